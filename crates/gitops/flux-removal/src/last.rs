//! Finds the objects of the hub that a staged removal still needs, so that they go last.
//!
//! A commit that removes a whole application also removes its rollout, its namespace and the roles of its
//! approvers. Without them the removal would reach all clusters at once, or nobody could approve it. A
//! parent also needs its policy, its source and its values for as long as a stage runs it.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    Condition, Message, condition,
    kind::{CLUSTER_ROLLOUT, ROLLOUT},
    reason,
};
use kogge_flux_core::{
    context::{Context, StagedObjects},
    destination::sharing::values_of,
    rules::ownership::named,
    stages,
};
use kogge_model::{ObjectKey, object, text::list, well_known::RBAC_GROUP};
use kogge_owners::{
    lineage::{MAX_DEPTH, kustomization_of, release_of},
    owner::{Owner, is_owner},
};
use serde_json::Value;

use super::MOST_NAMED;

/// The objects that have to stay, each with the rollout that needs it.
pub type Needed = BTreeMap<ObjectKey, ObjectKey>;

/// `deleted` has all objects of the hub that the owner `me` is about to delete.
pub fn needed(hub: &Context, me: &ObjectKey, deleted: &BTreeSet<ObjectKey>) -> Needed {
    let mut needed = Needed::new();
    if deleted.is_empty() {
        return needed;
    }
    // Most prunes have none of these kinds, and need no look at each staged template.
    let concerns_templates = deleted.iter().any(|key| key.is_namespace() || is_rollout(key));
    for staged in hub.fleet.staged_objects() {
        let relevant = staged.objects.iter().filter(|key| concerns_templates || is_owner(key));
        // The rights may wait themselves, and must not wait for each other.
        let leaving: Vec<_> = relevant
            .filter(|key| !grants_rights(key))
            .filter(|key| leaves(hub, me, key, deleted))
            .collect();
        let removal = StagedRemoval::of(hub, &staged, &leaving, deleted);
        let own = deleted.iter().filter(|key| !leaving.is_empty() && removal.needs(key));
        needed.extend(own.map(|key| (key.clone(), staged.rollout.clone())));
    }
    needed
}

/// The wait of the objects in a result of [`needed`].
pub fn wait(needed: &Needed) -> Option<Message> {
    let rollout = needed.values().next()?;
    Some(Message::from(format!(
        "these objects stay until the removal has passed the stages of {}: {}",
        named(rollout),
        list(needed.keys(), MOST_NAMED)
    )))
}

/// Like [`wait`], as the condition of an owner that stays itself.
pub fn condition(needed: &Needed) -> Option<Condition> {
    Some(Condition::new(condition::PRUNED, false, reason::WAITING_FOR_STAGE, wait(needed)?))
}

fn grants_rights(key: &ObjectKey) -> bool {
    key.group == RBAC_GROUP || key.group.is_empty() && key.kind == "ServiceAccount"
}

fn is_rollout(key: &ObjectKey) -> bool {
    ROLLOUT.matches(key) || CLUSTER_ROLLOUT.matches(key)
}

/// Whether an object is deleted, or may be: an owner above it is deleted, or has a prune that waits.
fn leaves(hub: &Context, me: &ObjectKey, key: &ObjectKey, deleted: &BTreeSet<ObjectKey>) -> bool {
    let Some(stored) = hub.cache.unmanaged(key) else { return true };
    let writer = |below: &Value| {
        let key = release_of(below).or_else(|| kustomization_of(below))?;
        hub.cache.unmanaged(&key).filter(|_| key != *me)
    };
    let goes = |stored: Value| {
        let key = ObjectKey::of(&stored);
        let waits = object::condition(&stored, condition::PRUNED)
            .is_some_and(|it| it["reason"] == reason::REMOVAL_WAITS);
        deleted.contains(&key) || object::is_deleting(&stored) || is_owner(&key) && waits
    };
    std::iter::successors(Some(stored), writer).take(MAX_DEPTH).any(goes)
}

/// The removal that one rollout has yet to carry out.
struct StagedRemoval<'a> {
    staged: &'a StagedObjects,
    /// The namespaces of the rollout, and of the objects that leave it.
    namespaces: BTreeSet<&'a str>,
    /// The policies, sources, values and rights of the parents that leave.
    inputs: BTreeSet<ObjectKey>,
    takes_rollout: bool,
}

impl<'a> StagedRemoval<'a> {
    fn of(
        hub: &Context,
        staged: &'a StagedObjects,
        leaving: &[&'a ObjectKey],
        deleted: &BTreeSet<ObjectKey>,
    ) -> Self {
        let keys = leaving.iter().copied().chain([&staged.rollout]);
        let parents = leaving.iter().filter(|key| is_owner(key));
        let parents = parents.filter_map(|key| Owner::find(&hub.cache, key));
        Self {
            staged,
            namespaces: keys.map(|key| key.namespace.as_str()).collect(),
            inputs: parents
                .flat_map(|parent| [inputs(hub, &parent), rights(hub, &parent, deleted)])
                .flatten()
                .collect(),
            takes_rollout: deleted.contains(&staged.rollout),
        }
    }

    fn needs(&self, key: &ObjectKey) -> bool {
        let StagedObjects { rollout, objects, checks } = self.staged;
        if grants_rights(key) {
            let is_near =
                key.namespace.is_empty() || self.namespaces.contains(key.namespace.as_str());
            return is_near && self.takes_rollout || self.inputs.contains(key);
        }
        key == rollout
            || key.is_namespace() && self.namespaces.contains(key.name.as_str())
            || self.takes_rollout && checks.contains(key)
            || self.inputs.contains(key) && !objects.contains(key)
    }
}

fn inputs(hub: &Context, parent: &Owner) -> Vec<ObjectKey> {
    let policy = hub.fleet.instance_policy(&parent.stored).map(|it| it.key());
    let sources = stages::source_keys(&parent.stored).into_iter().chain(parent.source());
    let is_allowed =
        |it: &ObjectKey| hub.tenants.allows_reference(&parent.key.namespace, &it.namespace);
    sources.filter(is_allowed).chain(policy).chain(values_of(&parent.stored)).collect()
}

/// An instance uninstalls with the rights of its ServiceAccount. Returns that, and its bindings and roles
/// among the `deleted` objects.
fn rights(hub: &Context, parent: &Owner, deleted: &BTreeSet<ObjectKey>) -> Vec<ObjectKey> {
    let name = parent.stored["spec"]["serviceAccountName"].as_str().unwrap_or("default");
    let home = parent.key.namespace.as_str();
    let mut rights = vec![ObjectKey::new("", "ServiceAccount", home, name)];
    for key in deleted.iter().filter(|it| it.group == RBAC_GROUP) {
        let binding = hub.cache.value(key).unwrap_or_default();
        let is_account = |subject: &Value| {
            subject["kind"] == "ServiceAccount"
                && subject["name"] == name
                && subject["namespace"].as_str().unwrap_or(&key.namespace) == home
        };
        if key.namespace == home && object::items(&binding, "/subjects").iter().any(is_account) {
            let role = object::text(&binding, "/roleRef/name");
            rights.extend([key.clone(), ObjectKey::new(RBAC_GROUP, "Role", home, role)]);
        }
    }
    rights
}
