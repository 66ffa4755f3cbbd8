//! Reduces a snapshot to the facts that a plan needs. They do not depend on the plan's options.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use kogge_api::{Condition, Kind, condition::READY, find_condition, kind, work::ResourceBinding};
use kogge_model::{Labels, ObjectKey};

use super::{
    control_plane, drain,
    plan::{Level, Obstacle},
};
use crate::{
    Cluster, Command, OwnContext, Snapshot, kinds, title,
    versions::{self, ApiUse, Minor, Source, Tables, Usage},
};

/// The kinds to read from each cluster.
pub const KINDS: [Kind; 11] = [
    kinds::NODE,
    kinds::POD,
    kinds::DEPLOYMENT,
    kinds::STATEFUL_SET,
    kinds::DISRUPTION_BUDGET,
    kinds::VALIDATING_WEBHOOKS,
    kinds::MUTATING_WEBHOOKS,
    kinds::SERVICE,
    kinds::ENDPOINT_SLICE,
    kinds::CRD,
    kind::BACKUP,
];
pub const HUB_KINDS: [Kind; 4] = [kind::CLUSTER, kind::KUSTOMIZATION, kind::BINDING, kind::BACKUP];

const REMOVED: &str = "removed-api";

#[derive(Clone, Debug, Default)]
pub struct Observed {
    pub(super) today: Date,
    pub(super) tables: Tables,
    pub(super) clusters: Vec<State>,
    /// The version of each cluster of the fleet, also of those that the plan leaves out.
    pub(super) versions: Vec<Minor>,
    /// Sets of ready clusters that must not be in one wave, each with the name of a workload or a
    /// region. `None` if they are unknown.
    pub(super) groups: Option<Groups>,
    pub(super) obstacles: Vec<Obstacle>,
    /// The reader's context of each cluster. Empty with a hub.
    pub(super) contexts: BTreeMap<String, OwnContext>,
}

pub(super) type Groups = BTreeMap<BTreeSet<String>, String>;

#[derive(Clone, Debug)]
pub(super) struct State {
    pub name: String,
    pub version: Minor,
    pub labels: Labels,
    pub kubelets: Kubelets,
    /// The obstacles to the version that removes an API.
    pub removals: Vec<(Minor, Obstacle)>,
    /// The obstacles to the first upgrade of the control plane.
    pub start: Vec<Obstacle>,
    pub drain: Vec<Obstacle>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kubelets {
    Unknown,
    /// The cluster has no nodes.
    Absent,
    Oldest(Minor),
}

/// The clusters of each template that has a binding.
type Placed = BTreeMap<ObjectKey, BTreeSet<String>>;

/// The snapshot needs [`KINDS`], [`HUB_KINDS`] and a [`versions::Input`].
pub fn observe(snapshot: &Snapshot) -> Observed {
    let no_hub = Cluster::default();
    let hub = snapshot.hub.as_ref().unwrap_or(&no_hub);
    let input = versions::input(snapshot);
    let placed: Placed = hub.typed().bindings.values().map(placement).collect();
    let mut obstacles = unread(&input.hub, "on the hub");
    let mut kinds = [kind::BINDING, kind::CLUSTER].into_iter();
    let unknown = kinds.find_map(|it| hub.unread.get(&it).cloned().or(hub.unreadable(it)));
    obstacles.extend(unknown.as_ref().map(|it| Obstacle::unread("waves", "Shared workloads", it)));
    let mut clusters = Vec::new();
    for cluster in &snapshot.clusters {
        match versions::minor_of(cluster) {
            Some(version) => {
                clusters.push(state(snapshot, hub, &cluster.scratch(), version, &placed));
            }
            None => obstacles.push(Obstacle::unread(
                "version",
                &cluster.name,
                &versions::unknown_version(cluster),
            )),
        }
    }
    let context = |it: &Cluster| Some((it.name.clone(), it.own_context()?.clone()));
    Observed {
        today: versions::today(snapshot),
        tables: input.tables.clone(),
        clusters,
        versions: versions::fleet_versions(snapshot).collect(),
        groups: (unknown.is_none() && !snapshot.is_direct()).then(|| groups(hub)),
        obstacles,
        contexts: snapshot.clusters.iter().filter_map(context).collect(),
    }
}

fn placement(binding: &ResourceBinding) -> (ObjectKey, BTreeSet<String>) {
    let spec = &binding.spec;
    let is_divided = spec.replicas > Some(0);
    let running = spec.clusters.iter().filter(|it| !is_divided || it.replicas > Some(0));
    (spec.resource.key(), running.map(|it| it.name.clone()).collect())
}

/// A cluster that is not ready cannot stand in for another, so it is in no group.
fn groups(hub: &Cluster) -> Groups {
    let mut regions = BTreeMap::<_, BTreeSet<String>>::new();
    for (key, cluster) in &hub.typed().clusters {
        if find_condition(&cluster.status.conditions, READY).is_some_and(Condition::is_true) {
            regions.entry(&cluster.spec.region).or_default().insert(key.name.clone());
        }
    }
    let ready: BTreeSet<String> = regions.values().flatten().cloned().collect();
    let regions = regions.into_iter().filter(|(name, _)| !name.is_empty());
    let regions = regions.map(|(name, clusters)| (clusters, format!("region {name}")));
    let is_workload = |it: &&ResourceBinding| {
        it.spec.replicas > Some(0) || it.spec.resource.kind == kinds::DAEMON_SET.name
    };
    let workloads = hub.typed().bindings.values().filter(is_workload).map(placement);
    let workloads = workloads.map(|(key, clusters)| (&clusters & &ready, title(&key)));
    regions.chain(workloads).filter(|(clusters, _)| clusters.len() > 1).collect()
}

fn state(
    snapshot: &Snapshot,
    hub: &Cluster,
    cluster: &Cluster,
    version: Minor,
    placed: &Placed,
) -> State {
    let name = &cluster.name;
    let input = versions::input(snapshot);
    let usage = input.clusters.get(name);
    let own = usage.iter().flat_map(|it| &it.uses).map(|it| (it, cluster));
    // An object without a binding can be a dependency on any cluster.
    let reaches = |used: &&ApiUse| placed.get(&used.object).is_none_or(|it| it.contains(name));
    let uses = own.chain(input.hub.uses.iter().filter(reaches).map(|it| (it, hub)));
    let removals = uses.filter_map(|(used, place)| {
        let removed = used.api.removed.or(used.api.is_alpha().then_some(version.next()))?;
        Some((removed, removal(snapshot, used, place)))
    });
    let elsewhere =
        |key: &ObjectKey| placed.get(key).is_some_and(|it| it.len() > 1 && it.contains(name));
    let (start, drain) = if cluster.ready {
        let unread = usage.map(|it| unread(it, "on the cluster")).unwrap_or_default();
        let start = [control_plane::obstacles(hub, cluster, snapshot.now), unread].concat();
        (start, drain::obstacles(cluster, &elsewhere))
    } else {
        let message = "The cluster is not ready, so nothing on it was checked.".to_owned();
        let obstacle = Obstacle::new(Level::Blocker, "ready", message, "Bring it back first.");
        (vec![obstacle.shown_by(hub, &Command::line(["kogge", "doctor"]))], Vec::new())
    };
    State {
        name: name.clone(),
        version,
        labels: cluster.labels.clone(),
        kubelets: kubelets(cluster),
        removals: removals.collect(),
        start,
        drain,
    }
}

fn kubelets(cluster: &Cluster) -> Kubelets {
    // `None` is the least value, so one node without a version makes the result unknown.
    match cluster.all(kinds::NODE).iter().map(versions::kubelet_of).min() {
        Some(Some(oldest)) => Kubelets::Oldest(oldest),
        None if cluster.is_readable(kinds::NODE) => Kubelets::Absent,
        _ => Kubelets::Unknown,
    }
}

fn removal(snapshot: &Snapshot, used: &ApiUse, place: &Cluster) -> Obstacle {
    let tables = &versions::input(snapshot).tables;
    let fate = tables.fate(&used.api, versions::today(snapshot));
    let evidence = used.evidence(versions::revision(snapshot, used));
    // The metric stays set until the server restarts, so no user could clear a blocker.
    let (level, message) = match used.source {
        Source::Request => (Level::Warning, format!("{fate}. {evidence}")),
        _ if used.api.removed.is_none() => {
            (Level::Warning, format!("{}: {fate}. {evidence}", title(&used.object)))
        }
        _ => (Level::Blocker, format!("{}: {fate}. {evidence}", title(&used.object))),
    };
    let advice = format!("{} {}", tables.advice(&used.api), used.action());
    Obstacle::new(level, REMOVED, message, &advice).shown_by(place, &used.show(place))
}

fn unread(usage: &Usage, place: &str) -> Vec<Obstacle> {
    let subject = format!("Removed APIs {place}");
    let all = usage.unread.iter().map(|(_, reason)| Obstacle::unread(REMOVED, &subject, reason));
    all.collect::<BTreeSet<_>>().into_iter().collect()
}
