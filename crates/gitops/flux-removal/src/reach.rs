//! Finds the owners of other tenants that cannot take the objects of a removal over. These neither delay it nor
//! make it leave data.
//!
//! Any ServiceAccount of a tenant counts, since an override or a nested owner may choose another one.

use std::collections::BTreeSet;

use kogge_client::{Access, Error};
use kogge_flux_core::{context::Context, destination::Destination};
use kogge_model::{ObjectKey, Resource, object};
use kogge_owners::{
    owner::Owner,
    tenancy::{Action, Identity},
};
use kogge_sync::removal::{Candidate, OtherOwner, Progress, Wait};

use super::others::is_foreign;

/// A tenant with more ServiceAccounts counts without a question to the cluster.
const MOST_ACCOUNTS: usize = 50;

/// An object of a removal, with its resource if that is known.
pub type Removed = (ObjectKey, Option<Resource>);

/// Whether the hub knows a reason why `other` may take objects over from `owner`. A plan has only this answer. It
/// also covers rights that have yet to reach the cluster.
pub fn may_take_over(hub: &Context, owner: &Owner, other: &Owner, removed: &[Removed]) -> bool {
    if !is_foreign(hub, owner, other) || !hub.tenants.is_tenant(&other.key.namespace) {
        return true;
    }
    let mut namespaces: BTreeSet<String> = other.objects().map(|key| key.namespace).collect();
    let named = [other.home(), &other.key.namespace].into_iter().chain(other.target_namespace());
    namespaces.extend(named.map(str::to_owned));
    let actions = actions(removed);
    let is_allowed = |name: String| {
        hub.tenants.refused(&account(hub, other, &name), &actions).len() < actions.len()
    };
    removed.iter().any(|(key, _)| namespaces.contains(scope(key)))
        || accounts_on_hub(hub, other).into_iter().any(is_allowed)
}

/// Drops the owners that the cluster would refuse each of the objects. Without its answer, an owner stays.
pub(super) async fn drop_unable(
    to: &Destination,
    others: &mut Vec<OtherOwner>,
    objects: &[Candidate],
) {
    let hub = &to.hub;
    let (Some(cluster), Some(owner)) = (to.cluster(), Owner::find(&hub.cache, to.owner())) else {
        return;
    };
    let is_open = |it: &&OtherOwner| it.progress != Progress::Unchanged || it.wait != Wait::No;
    let open = others.iter().filter(is_open).filter_map(|it| Owner::find(&hub.cache, &it.key));
    let foreign: Vec<Owner> = open.filter(|other| is_foreign(hub, &owner, other)).collect();
    if foreign.is_empty() || objects.is_empty() {
        return;
    }
    let mut removed = Vec::new();
    for Candidate { key, .. } in objects {
        let Ok(Some(resource)) = to.resource_of(key).await else { return };
        removed.push((key.clone(), Some(resource)));
    }
    for other in foreign {
        if !may_take_over(hub, &owner, &other, &removed)
            && matches!(has_rights_on(hub, cluster, &other, &removed).await, Ok(false))
        {
            others.retain(|it| it.key != other.key);
        }
    }
}

async fn has_rights_on(
    hub: &Context,
    cluster: &str,
    other: &Owner,
    removed: &[Removed],
) -> Result<bool, Error> {
    let agent = hub.clients.of_cluster(hub, cluster, &Identity::Hub);
    let listed = agent.list(&Resource::service_accounts(), &other.key.namespace, "").await?;
    let mut accounts = accounts_on_hub(hub, other);
    accounts.extend(listed.iter().map(|it| object::name(it).to_owned()));
    if accounts.len() > MOST_ACCOUNTS {
        return Ok(true);
    }
    let mut questions = BTreeSet::new();
    for (key, resource) in removed {
        // A role may name single objects. That is worth a question for those with data.
        let name = if kogge_sync::data::may_be_data(key) { key.name.as_str() } else { "" };
        questions.extend(resource.as_ref().map(|it| (&it.group, &it.plural, scope(key), name)));
    }
    for name in accounts {
        let client = hub.clients.of_cluster(hub, cluster, &account(hub, other, &name));
        for &(group, resource, namespace, name) in &questions {
            if client.can_i(Access { verb: "patch", group, resource, namespace, name }).await? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// The names of the accounts in an owner's namespace. An empty one stands for the default.
fn accounts_on_hub(hub: &Context, owner: &Owner) -> BTreeSet<String> {
    let stored = hub.cache.all("", "ServiceAccount").into_iter().map(|(key, _)| key);
    let near = stored.filter(|key| key.namespace == owner.key.namespace).map(|key| key.name);
    near.chain([object::text(&owner.stored, "/spec/serviceAccountName").to_owned()]).collect()
}

fn account(hub: &Context, owner: &Owner, name: &str) -> Identity {
    hub.tenants.identity_in(&owner.key.namespace, Some(name))
}

fn actions(removed: &[Removed]) -> Vec<Action<'_>> {
    let known = removed.iter().filter_map(|(key, resource)| Some((key, resource.as_ref()?)));
    known.map(|(key, resource)| Action::new("patch", resource, key)).collect()
}

/// The namespace whose roles decide about an object.
fn scope(key: &ObjectKey) -> &str {
    if key.is_namespace() { &key.name } else { &key.namespace }
}
