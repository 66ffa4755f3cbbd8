//! Finds an owner that may take the objects of a deleted instance over, and has not run yet.
//!
//! The objects of an owner are known only after its render. So a removal waits for all that the
//! same commit or apply has brought: new parents, new instances, and the Kustomizations that have
//! yet to apply their source's revision, since these may write further ones.
//!
//! A new owner that fails holds a removal only if it is a likely successor. Otherwise each broken
//! add-on, also that of a tenant, would hold all removals on its cluster.

use std::time::Duration;

use jiff::SignedDuration;
use kogge_api::{condition, flux::Instance, kind::KUSTOMIZATION, reason};
use kogge_model::{ObjectKey, object};
use kogge_placement::instances::selects;
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{dependencies, since_deletion, time};
use crate::{
    context::Context,
    instances::{is_parent, key_on, labels::may_have_data, leaving, stages},
    kinds,
    place::Place,
    rules::ownership::named,
};

/// An object that was created at most this long before a deletion may have come with it.
const TOGETHER: SignedDuration = SignedDuration::from_mins(5);
/// The time in which an older parent follows a changed label.
const FOLLOWING: Duration = Duration::from_secs(15);
/// The wait for an unlikely successor that has not begun its first run.
const STARTING: Duration = Duration::from_secs(30);
/// The longest wait for a first run that has begun, and for an older Kustomization, which may wait
/// for a broken dependency.
const CATCHING_UP: Duration = Duration::from_mins(10);

/// The reason for a wait. `neighbours` are the other instances of the cluster.
pub(super) fn awaited(hub: &Context, owner: &Value, neighbours: &[Value]) -> Option<String> {
    let search = Search {
        hub,
        owner,
        cluster: Instance::of(owner)?.cluster,
        waited: since_deletion(hub, owner),
    };
    let roots = leaving::owners_at(hub, &Place::Hub);
    let found = neighbours.iter().find(|it| search.awaits_instance(it));
    let found = found.or_else(|| roots.iter().find(|it| search.awaits_root(it)))?;
    Some(format!("until {} has run, since it may take objects over", named(&ObjectKey::of(found))))
}

struct Search<'a> {
    hub: &'a Context,
    owner: &'a Value,
    cluster: &'a str,
    waited: Duration,
}

impl Search<'_> {
    fn awaits_instance(&self, other: &Value) -> bool {
        // The cluster has just opened, and a suspended instance keeps its last reason.
        let is_due =
            ready_reason(other) == reason::WAITING_FOR_WINDOW && other["spec"]["suspend"] != true;
        let is_awaited = is_due
            || !has_applied(other) && self.awaits_first_run(other)
            || self.is_catching_up(other);
        is_awaited
            && !dependencies(other).contains(&ObjectKey::of(self.owner))
            && !leaving::is_leaving(self.hub, other)
    }

    /// `other` is a parent, or runs for the fleet.
    fn awaits_root(&self, other: &Value) -> bool {
        if object::is_deleting(other) {
            return false;
        }
        if is_parent(self.hub, other) {
            let is_awaited = self.waited < FOLLOWING || self.is_likely_successor(other);
            return is_awaited && self.lacks_instance(other);
        }
        // Its policy may still arrive.
        let is_undecided = ready_reason(other).is_empty() && other["spec"]["suspend"] != true;
        is_undecided && self.waited < FOLLOWING || self.is_catching_up(other)
    }

    fn awaits_first_run(&self, other: &Value) -> bool {
        let has_not_begun =
            matches!(ready_reason(other), "" | reason::SOURCE_NOT_READY | reason::ARTIFACT_FAILED);
        has_not_begun && self.waited < STARTING
            || ready_reason(other) == reason::PROGRESSING && self.waited < CATCHING_UP
            || self.is_likely_successor(other)
    }

    /// Whether a new owner of the same team has the same origin. If data is at stake, any origin counts.
    fn is_likely_successor(&self, other: &Value) -> bool {
        let deleted = time(self.owner, "/metadata/deletionTimestamp");
        let is_new = deleted.duration_since(time(other, "/metadata/creationTimestamp")) <= TOGETHER;
        let are_releases = [self.owner, other].iter().all(|it| it["kind"] != KUSTOMIZATION.name);
        let is_elsewhere = are_releases
            && other["spec"]["targetNamespace"] != self.owner["spec"]["targetNamespace"];
        is_new
            && !is_elsewhere
            && home(other) == home(self.owner)
            && (has_data(self.owner) || self.origin(other) == self.origin(self.owner))
    }

    /// The source of a Kustomization, or the chart of a release.
    fn origin<'a>(&self, owner: &'a Value) -> [&'a str; 3] {
        let suffix = Instance::name_on_hub("", self.cluster);
        let fields = ["sourceRef/name", "chartRef/name", "chart/spec/chart"];
        fields.map(|it| object::text(owner, &format!("/spec/{it}")).trim_end_matches(&suffix))
    }

    fn lacks_instance(&self, parent: &Value) -> bool {
        let clusters = self.hub.fleet.clusters();
        let cluster = clusters.iter().find(|it| it.name == self.cluster);
        let policy = self.hub.fleet.instance_policy(parent);
        self.hub.cache.get(&key_on(self.cluster, &ObjectKey::of(parent))).is_none()
            && policy.zip(cluster).is_some_and(|(policy, it)| selects(&policy, it, true))
    }

    /// Whether a sound Kustomization has yet to apply the revision of its source.
    fn is_catching_up(&self, other: &Value) -> bool {
        let is_sound = object::is_true(other, condition::READY)
            || ready_reason(other) == reason::DEPENDENCY_NOT_READY;
        let is_behind = || {
            let wanted = stages::revisions(&self.hub.cache, other);
            !wanted.is_empty() && wanted != object::text(other, "/status/lastAppliedRevision")
        };
        other["kind"] == KUSTOMIZATION.name
            && other["spec"]["suspend"] != true
            && self.waited < CATCHING_UP
            && is_sound
            && has_applied(other)
            && is_behind()
    }
}

/// The namespace of the object that a user has written.
fn home(owner: &Value) -> &str {
    Instance::of(owner).map_or(object::namespace(owner), |it| it.home)
}

/// Namespaces and definitions stay while they have content, and further instances wait by themselves.
fn has_data(owner: &Value) -> bool {
    let entries = object::items(owner, "/status/inventory/entries").iter();
    entries.filter_map(|it| Id::parse(object::text(it, "/id"))).map(|it| it.key()).any(|key| {
        may_have_data(&key)
            && !(key.is_namespace()
                || key.is_definition()
                || kinds::is_served(&key.group, &key.kind))
    })
}

fn ready_reason(owner: &Value) -> &str {
    object::condition(owner, condition::READY).map_or("", |it| object::text(it, "/reason"))
}

/// Whether an owner has written all its objects once. They need not be healthy.
fn has_applied(owner: &Value) -> bool {
    if owner["kind"] != KUSTOMIZATION.name {
        return !object::items(owner, "/status/history").is_empty();
    }
    !object::text(owner, "/status/lastAppliedRevision").is_empty()
        || object::condition(owner, "Healthy").is_some()
}
