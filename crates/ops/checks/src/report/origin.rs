//! Finds the workload of an object, the place where it is changed, and its commit.

use jiff::Timestamp;
use kogge_api::{
    Kind,
    flux::{self, Instance, Kustomization},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_model::{ObjectKey, object, well_known::MANAGED_LABEL};
use kogge_sync::inventory::Id;

use crate::kinds::{DEPLOYMENT, REPLICA_SET};
use crate::object::Object;
use crate::rule::Rule;
use crate::snapshot::{Cluster, Snapshot, Target};

/// The place where a change of an object lasts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    Cluster,
    Hub,
    Manifest,
    /// A Kustomization or a HelmRelease, on the hub or in a cluster's own Flux.
    Flux {
        owner: ObjectKey,
        on_hub: bool,
    },
}

/// Returns the workload that has created a Pod, ReplicaSet or Job, or else the object itself.
pub(super) fn workload(cluster: &Cluster, object: &ObjectKey) -> ObjectKey {
    let mut key = object.clone();
    // The longest chain is Pod, ReplicaSet, Deployment.
    for _ in 0..2 {
        match creator(cluster, &key) {
            Some(owner) => key = owner,
            None => break,
        }
    }
    key
}

fn creator(cluster: &Cluster, key: &ObjectKey) -> Option<ObjectKey> {
    if !matches!((&*key.group, &*key.kind), ("", "Pod") | ("apps", "ReplicaSet") | ("batch", "Job"))
    {
        return None;
    }
    let object = cluster.find(key)?;
    // A static pod belongs to its node, which is no workload.
    let owner = object.controller().filter(|it| it.kind != "Node")?;
    if owner.kind != REPLICA_SET.name || cluster.find(&owner).is_some() {
        return Some(owner);
    }
    // The ReplicaSet was not read. A Deployment names it after itself and the template's hash.
    let hash = object.label("pod-template-hash");
    let name = hash.and_then(|it| owner.name.strip_suffix(it)?.strip_suffix('-'));
    Some(name.map_or_else(|| owner.clone(), |it| DEPLOYMENT.key(&owner.namespace, it)))
}

pub(super) fn origin(snapshot: &Snapshot, cluster: &Cluster, key: &ObjectKey) -> Origin {
    let (object, on_hub) = match (cluster.target, cluster.find(key)) {
        (Target::Manifests, _) => return Origin::Manifest,
        (Target::Hub, object) => (object, true),
        (Target::Cluster, Some(object)) => {
            (Some(object), object.label(MANAGED_LABEL) == Some("true"))
        }
        // The caller may see a cluster's pods and the hub's templates, but not the cluster's copies.
        (Target::Cluster, None) => {
            if let Some(owner) = instance_with(snapshot, &cluster.name, key) {
                return Origin::Flux { owner, on_hub: false };
            }
            let template = snapshot.hub.as_ref().and_then(|it| it.find(key));
            (template, template.is_some())
        }
    };
    let owner =
        object.and_then(|it| flux_owner(it, HELM_RELEASE).or(flux_owner(it, KUSTOMIZATION)));
    match owner {
        Some(owner) => Origin::Flux { owner, on_hub },
        None if on_hub => Origin::Hub,
        None => Origin::Cluster,
    }
}

/// Returns the instance that has applied an object to a cluster, under its name on that cluster.
pub(super) fn instance_with(
    snapshot: &Snapshot,
    cluster: &str,
    key: &ObjectKey,
) -> Option<ObjectKey> {
    let hub = snapshot.hub.as_ref()?;
    let id = Id::of_key(key).to_string();
    let owners = [HELM_RELEASE, KUSTOMIZATION].into_iter().flat_map(|kind| hub.all(kind).iter());
    owners.filter(|it| it.may_mention(&id)).find_map(|owner| {
        let instance = Instance::of(owner).filter(|it| it.cluster == cluster)?;
        // During a first install only the agent's report has the workloads.
        let lists = ["/status/inventory/entries", "/status/workloads"];
        let mut entries = lists.into_iter().flat_map(|it| object::items(owner, it));
        let has_object = entries.any(|it| object::text(it, "/id") == id);
        has_object.then(|| ObjectKey { name: instance.name.to_owned(), ..owner.key() })
    })
}

fn flux_owner(object: &Object, kind: Kind) -> Option<ObjectKey> {
    if !object.may_mention(kind.group) {
        return None;
    }
    let label = |field| object.label(&format!("{}/{field}", kind.group));
    Some(kind.key(label("namespace")?, label("name")?))
}

/// Returns the Kustomization of an origin, if the hub has it and the caller may read it.
pub(super) fn owner<'a>(snapshot: &'a Snapshot, origin: &Origin) -> Option<&'a Kustomization> {
    let Origin::Flux { owner, on_hub: true } = origin else { return None };
    snapshot.hub.as_ref()?.typed().kustomizations.get(owner)
}

/// A revision of a Kustomization.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Commit<'a> {
    pub revision: &'a str,
    /// Whether the fault came with this revision. If not, the hub has only applied it last.
    pub is_start: bool,
}

impl<'a> Commit<'a> {
    pub fn applied(kustomization: &'a Kustomization) -> Option<Self> {
        let revision = &kustomization.status.last_applied_revision;
        (!revision.is_empty()).then_some(Self { revision, is_start: false })
    }

    /// Returns `since commit 1a2b3c4`, `from commit 1a2b3c4`, or `from revision v1@sha256:...`.
    pub fn phrase(&self) -> String {
        let word = if self.is_start { "since" } else { "from" };
        match self.revision.rsplit_once("sha1:") {
            Some((_, hash)) => format!("{word} commit {}", hash.get(..7).unwrap_or(hash)),
            None => format!("{word} revision {}", self.revision),
        }
    }
}

/// Returns the commit of a workload that a Kustomization applies.
///
/// The last change of the workload is the start of a fault in two cases. It created the workload,
/// and the rule reads only the manifest. Or it began a rollout that has never completed.
pub(super) fn commit<'a>(
    kustomization: &'a Kustomization,
    rule: &Rule,
    cluster: &Cluster,
    object: &ObjectKey,
    workload: &ObjectKey,
) -> Option<Commit<'a>> {
    let start = last_change(kustomization, workload).filter(|(entry, verb)| {
        if rule.targets.contains(&Target::Manifests) {
            *verb == "created" && rule.needs.iter().chain(rule.uses).all(has_pods)
        } else {
            began_stuck_rollout(entry, cluster, object, workload).unwrap_or(false)
        }
    });
    let Some((entry, _)) = start else { return Commit::applied(kustomization) };
    let revision = entry.metadata.get("revision").filter(|it| !it.is_empty())?;
    Some(Commit { revision, is_start: true })
}

/// If a rule also reads a kind without pods, a later change of such an object may be the cause.
fn has_pods(kind: &Kind) -> bool {
    object::pod_template_path(kind.group, kind.name).is_some()
}

/// Returns the newest entry of the history that lists an object, and the verb of its change.
fn last_change<'a>(
    kustomization: &'a Kustomization,
    key: &ObjectKey,
) -> Option<(&'a flux::Snapshot, &'a str)> {
    let id = format!("{}_{}_{}_{}", key.namespace, key.name, key.group, key.kind);
    for entry in &kustomization.status.history {
        let mut lines = entry.metadata.get("changes").map_or("", String::as_str).lines();
        if let Some(line) = lines.find(|it| it.split(' ').nth(1) == Some(&id)) {
            return Some((entry, line.split(' ').next()?));
        }
        // The entry does not list all its changes.
        if entry.metadata.contains_key("more") {
            return None;
        }
    }
    None
}

fn began_stuck_rollout(
    entry: &flux::Snapshot,
    cluster: &Cluster,
    pod: &ObjectKey,
    workload: &ObjectKey,
) -> Option<bool> {
    let replica_set = cluster.find(&cluster.find(pod)?.controller()?)?;
    let deployment = cluster.find(workload).filter(|it| it.is(DEPLOYMENT))?;
    let progress = object::condition(deployment, kogge_api::condition::PROGRESSING)?;
    let created: Timestamp =
        object::text(replica_set, "/metadata/creationTimestamp").parse().ok()?;
    Some(
        progress["reason"] != "NewReplicaSetAvailable"
            && entry.first_reconciled.as_second() <= created.as_second(),
    )
}
