//! Counts the managed objects of a leaving cluster, and cleans it up.

use kogge_agent::link::ClusterState;
use kogge_api::{condition, find_condition, fleet::Cluster, reason};
use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{
    Resource, object,
    well_known::{MANAGED_LABEL, RBAC_GROUP, SYSTEM_NAMESPACE},
};
use kogge_protocol::{
    ACCOUNT,
    account::{reader, removal},
};
use kogge_state::writes::ignore_not_found;
use serde_json::json;

use super::decide::Remaining;

/// Counts the objects with the fleet's label, of the kinds that the cluster's inventory names.
pub(super) async fn objects(member: &Client) -> Result<usize, Error> {
    let mut count = 0;
    for (api_version, kind) in kogge_agent::inventory_kinds(member).await? {
        let resource = match member.resource(&api_version, &kind).await {
            Ok(it) => it,
            // The definition was deleted, and its objects with it.
            Err(error) if matches!(error.fault, kogge_client::Fault::NoSuchKind { .. }) => continue,
            Err(error) => return Err(error),
        };
        count += member.list(&resource, "", &format!("{MANAGED_LABEL}=true")).await?.len();
    }
    Ok(count)
}

/// Reads the remaining objects from the last report of an agent that dials. The hub cannot query
/// such a cluster.
pub(super) fn from_report(state: Option<&ClusterState>, is_silent: bool) -> Remaining {
    let owned = state.and_then(|it| it.owned);
    match owned {
        _ if is_silent => Remaining::Unknown(
            "its agent is silent; check that kogge agent runs on the cluster and reaches the hub"
                .to_owned(),
        ),
        None => Remaining::Unknown("its agent has not reported it yet".to_owned()),
        Some(0) => Remaining::Nothing,
        Some(count) => Remaining::Objects(count),
    }
}

/// Removes the hub's namespace and account from the cluster. Returns the reason if the namespace stays.
///
/// The account cannot delete both itself and its rights. So the one that goes second gets the other as
/// its owner, and Kubernetes deletes it.
pub async fn clean(member: &Client) -> Result<Option<String>, Error> {
    let bindings =
        Resource::new(RBAC_GROUP, "v1", "ClusterRoleBinding", "clusterrolebindings", false);
    let binding = Place { resource: bindings, namespace: "", name: ACCOUNT };
    let home = Place { resource: Resource::namespaces(), namespace: "", name: SYSTEM_NAMESPACE };
    match binding.end_with(&home, member).await {
        // Only an account that a user has made for the hub lacks this right.
        Err(error) if error.is_forbidden() => {}
        tied => ignore_not_found(tied)?,
    }
    let kept = kogge_agent::vacate(member).await?;
    if kept.is_some() {
        let accounts = Resource::new("", "v1", "ServiceAccount", "serviceaccounts", true);
        let account = Place { resource: accounts, namespace: SYSTEM_NAMESPACE, name: ACCOUNT };
        ignore_not_found(account.end_with(&binding, member).await)?;
    }
    match member.delete(&binding.resource, "", ACCOUNT, &DeleteOptions::default()).await {
        // The account has already ended with its namespace.
        Err(error) if error.is_unauthorized() && kept.is_none() => Ok(None),
        deleted => ignore_not_found(deleted).map(|()| kept),
    }
}

/// The message for a read-only cluster that has left, since the hub may not clean it up.
pub(super) fn account_stays(cluster: &Cluster, hub_id: &str) -> String {
    let mode = find_condition(&cluster.status.conditions, condition::READ_ONLY);
    let has_rights = mode.is_some_and(|it| it.reason == reason::CLUSTER_NOT_ACCEPTED);
    let command = if has_rights { removal(ACCOUNT) } else { removal(&reader(hub_id)) };
    let name = &cluster.metadata.name;
    format!("{name} is read-only, so the hub's account stays; to delete it, run there: {command}")
}

struct Place {
    resource: Resource,
    namespace: &'static str,
    name: &'static str,
}

impl Place {
    async fn end_with(&self, owner: &Self, member: &Client) -> Result<(), Error> {
        let live = member.get(&owner.resource, owner.namespace, owner.name).await?;
        let reference = json!({"apiVersion": owner.resource.api_version(),
            "kind": owner.resource.kind, "name": owner.name, "uid": object::uid(&live)});
        let patch = json!({"metadata": {"ownerReferences": [reference]}});
        member.merge(&self.resource, self.namespace, self.name, None, &patch).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(owned: Option<usize>, is_silent: bool, want: &Result<Remaining, &str>) {
        let state = ClusterState { owned, ..ClusterState::default() };
        match (from_report(Some(&state), is_silent), want) {
            (Remaining::Unknown(why), Err(part)) => assert!(why.contains(part), "{why}"),
            (remaining, want) => assert_eq!(Ok(remaining), *want),
        }
    }

    #[test]
    fn report_of_a_silent_agent_does_not_count() {
        check(Some(0), false, &Ok(Remaining::Nothing));
        check(Some(7), false, &Ok(Remaining::Objects(7)));
        check(Some(0), true, &Err("its agent is silent"));
        check(None, false, &Err("has not reported it yet"));
        assert!(matches!(from_report(None, false), Remaining::Unknown(_)));
    }
}
