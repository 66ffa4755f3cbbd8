//! The desired objects of one template: the template, its namespace and its dependencies on each of
//! its clusters. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_agent::link::{Data, Handling, Mode, Propagation, Work};
use kogge_api::work::{BindingSpec, EvictionTask, Suspension};
use kogge_model::{ObjectKey, object};
use kogge_placement::webster::{Party, Tie, divide};
use kogge_sync::gate::Wait;
use serde_json::Value;

use super::render::{self, Labels, Variant};
use crate::templates;

/// Works by cluster name.
pub type WorksByCluster = BTreeMap<String, Vec<Arc<Work>>>;

/// The works that a template desires on clusters.
#[derive(Debug, Default)]
pub struct DesiredObjects {
    pub by_cluster: WorksByCluster,
    /// Objects that failover moved off a cluster, by cluster. Failover has its own guard, so their
    /// deletion needs no approval.
    pub evicted: BTreeMap<String, BTreeMap<ObjectKey, Data>>,
    /// Objects that are no longer desired are released, not deleted.
    pub preserved: bool,
    /// Earlier works on clusters that the suspension covers stay.
    pub suspension: Option<Suspension>,
    /// The gate's answer for each cluster on which earlier works stay.
    pub holds: BTreeMap<String, Wait>,
    /// The answer for all clusters, also for those that the template has left.
    pub hold: Option<Wait>,
    /// Earlier works of these objects stay wherever the template itself stays.
    pub kept: BTreeSet<ObjectKey>,
    /// Clusters that keep an older version since an override failed or a quota is full. Earlier
    /// works stay there, because that version may need other dependencies.
    pub outdated: BTreeSet<String>,
    /// New copies wait for an old one to end.
    pub awaits_old_copy: bool,
    /// A closed cluster has the revision of a work, and does not get that work yet.
    pub awaits_window: bool,
    pub staging: Option<Arc<Staging>>,
}

/// The state of a template in its staged rollout.
#[derive(Debug, PartialEq)]
pub struct Staging {
    pub rollout: ObjectKey,
    /// By cluster.
    pub copies: BTreeMap<String, StagedCopy>,
    pub evictions: Vec<EvictionTask>,
}

#[derive(Debug, PartialEq)]
pub struct StagedCopy {
    pub revision: u32,
    /// The template, its namespace and its dependencies.
    pub objects: Vec<ObjectKey>,
    /// The reason why the copy differs from the hub's present objects.
    pub waits: Option<Wait>,
    /// The objects that the cluster lacks in their present version.
    pub behind: Vec<ObjectKey>,
    /// The spec of the template differs, and not only a label, an override or a dependency.
    pub is_outdated: bool,
    /// The reason why the cluster gets no version at all.
    pub hold: Option<Wait>,
}

impl StagedCopy {
    /// The reason why a quota keeps the revision off the cluster.
    pub fn quota_refusal(&self) -> Option<&str> {
        match &self.waits {
            Some(Wait::OverQuota(why)) => Some(why),
            _ => None,
        }
    }
}

/// A template with its placement, at one instant.
pub struct Placed<'a> {
    /// As its author wrote it.
    pub template: &'a Value,
    pub binding: &'a BindingSpec,
    /// The namespace's name, and the namespace as the hub has it. None for `default` and for kinds
    /// without a namespace.
    pub namespace: Option<(&'a str, Option<&'a Value>)>,
    /// The dependencies as their authors wrote them.
    pub dependencies: &'a [Value],
    /// Clusters where an autoscaler sets its replicas.
    pub autoscaled: &'a BTreeSet<String>,
    /// A copy that has to end first still runs elsewhere.
    pub awaits_old_copy: bool,
    /// Copies may take over objects of other owners.
    pub takes_over: bool,
    /// The gate's answer, if the clusters keep the version that they have.
    pub hold: Option<&'a Wait>,
}

impl Placed<'_> {
    /// The replicas of the template. A binding changes them together with its shares.
    pub fn total(&self) -> Option<u32> {
        let divided = self.binding.replicas.filter(|_| templates::is_divided(self.binding));
        (self.template["kind"] == "StatefulSet" && self.template["apiVersion"] == "apps/v1")
            .then(|| divided.or_else(|| templates::replicas(self.template)))?
    }
}

impl DesiredObjects {
    /// Whether a quota holds back the revision of a cluster's stage.
    pub fn awaits_quota(&self) -> bool {
        self.staging.iter().flat_map(|it| it.copies.values()).any(|it| it.quota_refusal().is_some())
    }

    /// Changes the handling of the works. Clusters that share a work still share it afterwards.
    pub fn update_handling(&mut self, update: impl Fn(&ObjectKey, &mut Handling)) {
        let mut updated = BTreeMap::new();
        for work in self.by_cluster.values_mut().flatten() {
            // The entry keeps the old work alive, so that no other one gets its address.
            let (_, new) = updated.entry(Arc::as_ptr(work)).or_insert_with(|| {
                let mut new = (**work).clone();
                update(&new.key, &mut new.handling);
                (work.clone(), Arc::new(new))
            });
            work.clone_from(new);
        }
    }

    /// Whether an earlier work stays although the template no longer desires it.
    pub fn keeps(&self, cluster: &str, key: &ObjectKey) -> bool {
        let is_suspended = self.suspension.as_ref().is_some_and(|it| it.holds(cluster));
        let is_here = self.by_cluster.is_empty() || self.by_cluster.contains_key(cluster);
        // The copy that should replace this one may be missing, since its override failed.
        let is_unreplaced = !self.outdated.is_empty() && !is_here;
        is_suspended
            || self.hold.is_some()
            || self.holds.contains_key(cluster)
            || is_unreplaced
            || self.outdated.contains(cluster)
            || (is_here && self.kept.contains(key))
    }
}

/// Returns the works for the template's clusters, and on clusters that still keep an old copy.
pub fn desired_objects(placed: &Placed<'_>) -> DesiredObjects {
    let binding = placed.binding;
    let mut copies = Copies::new(placed);
    let mut by_cluster = WorksByCluster::new();
    for target in &binding.clusters {
        let labels = preserved_state(binding, &target.name);
        let variant = copies.variant(&target.name, target.replicas, labels);
        let suspended = variant.suspended || placed.awaits_old_copy;
        by_cluster.insert(target.name.clone(), copies.works(Variant { suspended, ..variant }));
    }
    // A copy that moved off a failed cluster stays there until the new one is healthy. The data of
    // its pods stays longer.
    let mut evicted = BTreeMap::new();
    for task in &binding.graceful_eviction_tasks {
        let from = &task.from_cluster;
        if by_cluster.contains_key(from) {
            continue;
        }
        let variant = copies.variant(from, task.replicas, Labels::new());
        let goes_now = !task.keeps_place() && !variant.suspended;
        let mut stays = copies.works(variant);
        if goes_now {
            let goes;
            (stays, goes) = split_data(stays);
            let data = if task.purge_mode == "Directly" { Data::Purged } else { Data::Kept };
            evicted.insert(from.clone(), goes.into_iter().map(|it| (it, data)).collect());
        }
        by_cluster.insert(from.clone(), stays);
    }
    DesiredObjects {
        by_cluster,
        evicted,
        preserved: is_preserved(binding),
        suspension: binding.suspension.clone(),
        hold: placed.hold.cloned(),
        awaits_old_copy: placed.awaits_old_copy,
        ..DesiredObjects::default()
    }
}

fn is_preserved(binding: &BindingSpec) -> bool {
    binding.preserve_resources_on_deletion == Some(true)
}

fn is_suspended(binding: &BindingSpec, cluster: &str) -> bool {
    binding.suspension.as_ref().is_some_and(|it| it.holds(cluster))
}

/// The desired objects of a deleted template. Clusters that its policy suspends keep it, and its
/// namespace.
pub fn desired_after_deletion(key: &ObjectKey, binding: &BindingSpec) -> DesiredObjects {
    let mut held = vec![render::held(key, &binding.resource.api_version)];
    if let Some(namespace) = templates::namespace_of(key) {
        let namespace = (*render::held(&namespace, "v1")).clone();
        held.push(Arc::new(Work { mode: Mode::Ensure, ..namespace }));
    }
    let clusters = binding.clusters.iter().map(|it| &it.name);
    let clusters = clusters.filter(|it| is_suspended(binding, it));
    DesiredObjects {
        by_cluster: clusters.map(|it| (it.clone(), held.clone())).collect(),
        preserved: is_preserved(binding),
        suspension: binding.suspension.clone(),
        ..DesiredObjects::default()
    }
}

/// The copies of one template. Clusters with equal ones share their works.
struct Copies<'a> {
    placed: &'a Placed<'a>,
    completions: Option<BTreeMap<String, u32>>,
    own: BTreeMap<Variant, Arc<Work>>,
    companions: BTreeMap<bool, Vec<Arc<Work>>>,
}

impl<'a> Copies<'a> {
    fn new(placed: &'a Placed<'a>) -> Self {
        let completions = completions(placed);
        Self { placed, completions, own: BTreeMap::new(), companions: BTreeMap::new() }
    }

    fn variant(&self, cluster: &str, replicas: Option<u32>, labels: Labels) -> Variant {
        let Placed { binding, autoscaled, hold, .. } = self.placed;
        // A Job that was moved away already has its share there, so any value will do.
        let share = |all: &BTreeMap<String, u32>| all.get(cluster).copied().or(replicas);
        Variant {
            replicas: replicas.filter(|_| templates::is_divided(binding)),
            total: self.placed.total(),
            completions: self.completions.as_ref().map(|it| share(it).unwrap_or(0)),
            labels,
            autoscaled: autoscaled.contains(cluster),
            suspended: hold.is_some() || is_suspended(binding, cluster),
            preserved: is_preserved(binding),
            holds_data: false,
        }
    }

    fn works(&mut self, variant: Variant) -> Vec<Arc<Work>> {
        let placed = self.placed;
        let companions = self.companions.entry(variant.suspended);
        let companions = companions.or_insert_with(|| companions_of(placed, &variant)).clone();
        let mode = mode(placed, placed.template);
        let own = self.own.entry(variant);
        let own = own.or_insert_with_key(|it| render::render(placed.template, mode, it)).clone();
        companions.into_iter().chain([own]).collect()
    }
}

pub(super) fn mode(placed: &Placed<'_>, object: &Value) -> Mode {
    let is_overwrite = placed.binding.conflict_resolution == "Overwrite";
    match render::mode(object, if is_overwrite { Mode::Overwrite } else { Mode::Abort }) {
        Mode::Overwrite if !placed.takes_over => Mode::Abort,
        mode => mode,
    }
}

/// The namespace, and the dependencies if they are placed too.
fn companions_of(placed: &Placed<'_>, own: &Variant) -> Vec<Arc<Work>> {
    let suspended = own.suspended;
    let preserved = own.preserved;
    let variant = Variant { suspended, preserved, ..Variant::default() };
    let namespace = placed.namespace.map(|(name, it)| render::namespace(name, it, &variant));
    let dependencies = placed.dependencies.iter().map(|dependency| {
        let holds_data = !preserved && ObjectKey::of(dependency).is_claim();
        render::render(
            dependency,
            mode(placed, dependency),
            &Variant { holds_data, ..variant.clone() },
        )
    });
    namespace.into_iter().chain(dependencies).collect()
}

/// Divides the completions of a Job by the pods that each cluster runs at a time, so that all
/// clusters finish at about the same time.
fn completions(placed: &Placed<'_>) -> Option<BTreeMap<String, u32>> {
    let Placed { template, binding, .. } = placed;
    let key = ObjectKey::of(template);
    let is_divided = key.group == "batch" && key.kind == "Job" && templates::is_divided(binding);
    let all = template.pointer("/spec/completions").and_then(Value::as_u64)?;
    if !is_divided {
        return None;
    }
    let votes = |it: Option<u32>| u64::from(it.unwrap_or(0));
    let parties: Vec<Party<'_>> = binding
        .clusters
        .iter()
        .map(|it| Party { name: &it.name, votes: votes(it.replicas) })
        .collect();
    let shares = divide(all, &parties, Tie::of(&binding.resource.uid));
    let share = |it: u64| u32::try_from(it).unwrap_or(u32::MAX);
    Some(parties.iter().zip(shares).map(|(it, seats)| (it.name.to_owned(), share(seats))).collect())
}

/// Separates the volume claims and their namespace from the keys of all other objects.
fn split_data(works: Vec<Arc<Work>>) -> (Vec<Arc<Work>>, BTreeSet<ObjectKey>) {
    let has_data = works.iter().any(|it| it.key.is_claim());
    let stays = |it: &Arc<Work>| it.key.is_claim() || (has_data && it.key.is_namespace());
    let (data, rest): (Vec<_>, Vec<_>) = works.into_iter().partition(stays);
    (data, rest.iter().map(|it| it.key.clone()).collect())
}

/// Labels with the preserved state of a failed copy, for a cluster that is new to the template.
fn preserved_state(binding: &BindingSpec, cluster: &str) -> Labels {
    let tasks = binding.graceful_eviction_tasks.iter();
    let is_new =
        |it: &&EvictionTask| !it.clusters_before_failover.iter().any(|before| before == cluster);
    tasks.filter(is_new).flat_map(|it| it.preserved_label_state.clone()).collect()
}

/// The way to delete a template's pods, as its deletion on the hub requested it.
pub fn propagation(last: &Value) -> Propagation {
    let finalizers = last.pointer("/metadata/finalizers").and_then(Value::as_array);
    let has = |name: &str| finalizers.is_some_and(|all| all.iter().any(|it| it == name));
    match object::is_deleting(last) {
        true if has("orphan") => Propagation::Orphan,
        true if has("foregroundDeletion") => Propagation::Foreground,
        _ => Propagation::Background,
    }
}

#[cfg(test)]
mod tests;
