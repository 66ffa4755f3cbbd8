//! Replaces the works of a template with those of the revision that each cluster's stage runs.
//!
//! Only the content comes from the revision. Clusters and replicas come from the binding, so
//! scaling and failover never wait for a rollout. Pure.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_agent::link::Work;
use kogge_api::work::{BindingSpec, EvictionTask};
use kogge_model::ObjectKey;
use kogge_placement::Cluster;
use kogge_sync::{
    gate::{self, Request, Wait},
    pod::runs_once,
};
use serde_json::Value;

use super::{
    desired::{DesiredObjects, StagedCopy, Staging},
    overridden::{OverriddenWorks, held},
};
use crate::{
    overrides::Overrides,
    rollouts::{Rollout, revision::Revision},
};

#[derive(Default)]
pub struct Rendered {
    pub wanted: DesiredObjects,
    pub overridden: OverriddenWorks,
}

/// The input of a template's works. The objects are as their authors wrote them.
pub struct Content<'a> {
    pub template: Value,
    pub dependencies: Vec<Value>,
    /// The failure of the script that names the dependencies.
    pub unresolved: Option<String>,
    /// The uids of these objects on the hub.
    pub uids: BTreeMap<ObjectKey, String>,
    pub overrides: &'a Overrides,
}

pub struct StagingInput<'a> {
    pub key: &'a ObjectKey,
    /// As its author wrote it. `None` if it was deleted.
    pub template: Option<&'a Value>,
    pub binding: &'a BindingSpec,
    pub rollout: &'a Rollout,
    /// Sorted by name.
    pub clusters: &'a [Cluster],
    pub has_binding: &'a dyn Fn(&ObjectKey) -> bool,
    pub dependencies: &'a dyn Fn(&Value) -> Result<Vec<ObjectKey>, String>,
    /// The `dependentOverrides` of the template's policy.
    pub dependent_overrides: &'a [ObjectKey],
    /// The moves that have brought the template to a cluster, or a workload that it follows.
    pub arrivals: &'a dyn Fn(&str) -> Vec<EvictionTask>,
    /// The time at which a revision began.
    pub created_at: &'a dyn Fn(u32) -> Option<Timestamp>,
    /// Whether a cluster has reported a copy of the template.
    pub has_copy: &'a dyn Fn(&str) -> bool,
    /// The hash of the work that a cluster has now for an object.
    pub sent_hash: &'a dyn Fn(&str, &ObjectKey) -> Option<String>,
    /// Whether the times of a cluster or of its stage let no change in now.
    pub is_closed: &'a dyn Fn(&Cluster) -> bool,
    /// Whether the template is older than the freeze of a cluster.
    pub is_older_than_freeze: &'a dyn Fn(&str) -> bool,
    /// Returns a message if a version of the template does not fit into its quota.
    pub quota_refusal: &'a dyn Fn(&Value) -> Option<String>,
    /// Whether a cluster lacks the present version of an object that the template reads.
    pub reads_waiting_object: &'a dyn Fn(&Cluster) -> bool,
    /// Asks the gate why a cluster has an older revision. The text is the refusal of a quota.
    pub wait: &'a dyn Fn(&Cluster, Option<String>) -> Wait,
    /// Renders a revision, with a further hold.
    pub render: &'a dyn Fn(&Content<'_>, Option<Wait>) -> Rendered,
}

/// `rendered` starts with the works of the hub's present objects.
pub fn apply(input: &StagingInput<'_>, rendered: &mut Rendered) {
    let StagingInput { rollout, binding, .. } = input;
    let mut by_revision = BTreeMap::new();
    let mut other_specs = BTreeMap::new();
    let mut copies = BTreeMap::new();
    for name in clusters(binding) {
        if copies.contains_key(name) || rollout.passes(name) {
            continue;
        }
        let cluster = input.cluster(name);
        let revision = cluster.and_then(|it| rollout.revision_on(it)).unwrap_or(0);
        let newest = rendered.wanted.by_cluster.get(name).cloned().unwrap_or_default();
        // An undo must not delete a volume claim that the newest revision has added.
        rendered
            .wanted
            .kept
            .extend(newest.iter().map(|it| it.key.clone()).filter(ObjectKey::is_claim));
        let sent = input.revision_of_origin(name, revision).unwrap_or(revision);
        let staged = by_revision.entry(sent).or_insert_with(|| input.render_revision(sent));
        let quota_refusal = staged.as_ref().and_then(|(_, refusal)| refusal.clone());
        match staged {
            Some(_) if input.awaits_override(name, revision, &rendered.overridden) => {
                hold(name, rendered);
            }
            Some((staged, _)) if input.would_start_again(name, sent) => {
                transfer(name, staged, rendered);
                keep_as_it_is(name, rendered);
            }
            Some((staged, _)) if input.would_start(name) => {
                // A deleted Job has no work left to hold, and its removal has to wait as well.
                if input.template.is_none() {
                    transfer(name, staged, rendered);
                }
                keep_as_it_is(name, rendered);
                rendered.wanted.awaits_window = !rollout.is_for_windows();
            }
            Some((staged, _)) => transfer(name, staged, rendered),
            None if rollout.is_for_windows() && input.moves_to(name) => {}
            None if let Some((mut last, _)) = input.deleted_in_freeze(name, revision) => {
                transfer(name, &mut last, rendered);
                keep_as_it_is(name, rendered);
            }
            None => input.withhold(name, revision, rendered),
        }
        if let Some(cluster) = cluster {
            input.hold_unstaged(cluster, sent, &mut rendered.wanted);
        }
        let works = rendered.wanted.by_cluster.get(name).map_or(&[][..], Vec::as_slice);
        let is_behind = !works.iter().map(|it| &it.hash).eq(newest.iter().map(|it| &it.hash));
        let waiting = cluster.filter(|_| is_behind || quota_refusal.is_some());
        let is_outdated =
            is_behind && *other_specs.entry(sent).or_insert_with(|| input.has_other_spec(sent));
        let copy = StagedCopy {
            revision,
            objects: works.iter().map(|it| it.key.clone()).collect(),
            waits: waiting.map(|it| (input.wait)(it, quota_refusal)),
            behind: newest.iter().filter(|it| lacks(works, it)).map(|it| it.key.clone()).collect(),
            is_outdated,
            hold: rendered.wanted.hold.clone(),
        };
        copies.insert(name.clone(), copy);
    }
    let evictions = binding.graceful_eviction_tasks.clone();
    rendered.wanted.staging =
        Some(Arc::new(Staging { rollout: rollout.key.clone(), copies, evictions }));
}

fn lacks(works: &[Arc<Work>], newest: &Work) -> bool {
    works.iter().all(|it| it.key != newest.key || it.hash != newest.hash)
}

/// The clusters of a binding, and those that may keep an old copy.
pub fn clusters(binding: &BindingSpec) -> impl Iterator<Item = &String> {
    let evicted = binding.graceful_eviction_tasks.iter().map(|it| &it.from_cluster);
    binding.clusters.iter().map(|it| &it.name).chain(evicted)
}

/// Whether an object stays on its cluster after the undo of the revision that has added it.
pub fn outlasts_undo(key: &ObjectKey) -> bool {
    key.is_claim()
        || ["Namespace", "PersistentVolume", "CustomResourceDefinition"]
            .contains(&key.kind.as_str())
}

/// Moves the part of one cluster.
fn transfer(cluster: &str, from: &mut Rendered, to: &mut Rendered) {
    let Rendered { wanted: from, overridden: from_overridden } = from;
    let Rendered { wanted: to, overridden: to_overridden } = to;
    to.by_cluster.extend(from.by_cluster.remove_entry(cluster));
    to.evicted.extend(from.evicted.remove_entry(cluster));
    to.outdated.remove(cluster);
    to.outdated.extend(from.outdated.take(cluster));
    to_overridden.remove(cluster);
    to_overridden.extend(from_overridden.remove_entry(cluster));
}

/// Keeps the template off a new cluster. Its old copies on other clusters stay meanwhile.
fn hold(cluster: &str, Rendered { wanted, overridden }: &mut Rendered) {
    for work in wanted.by_cluster.get_mut(cluster).into_iter().flatten() {
        *work = held(work);
    }
    wanted.outdated.insert(cluster.to_owned());
    overridden.remove(cluster);
}

/// Neither creates, changes nor deletes the objects of a template on a cluster.
fn keep_as_it_is(cluster: &str, rendered: &mut Rendered) {
    hold(cluster, rendered);
    rendered.wanted.outdated.remove(cluster);
}

impl StagingInput<'_> {
    /// A failover or a drain may bring a workload to a frozen cluster, even one that was created after the
    /// freeze began. That also lets in the objects that the workload needs.
    /// No workload needs a Job, so that has to move itself.
    fn moves_to(&self, closed: &str) -> bool {
        // Its version there came from a user's rollout, which was deleted since.
        if (self.has_copy)(closed) && (self.is_older_than_freeze)(closed) {
            return false;
        }
        let BindingSpec { clusters, graceful_eviction_tasks: evictions, .. } = self.binding;
        let holds_it = |cluster: &Cluster| clusters.iter().any(|it| it.name == cluster.name);
        let mut others = self.clusters.iter().filter(|it| it.name != closed);
        evictions.iter().any(|it| it.from_cluster != closed)
            || !runs_once(self.key) && others.any(|it| it.evicts() && holds_it(it))
            || !(self.arrivals)(closed).is_empty()
    }

    /// The older revision of the cluster from which a copy has moved during a rollout. The new cluster's
    /// stage had no such copy, so its revision may never have run.
    fn revision_of_origin(&self, cluster: &str, own: u32) -> Option<u32> {
        let rollout = self.rollout;
        if rollout.is_for_windows() || own <= rollout.status.stable_revision {
            return None;
        }
        let later = (self.arrivals)(cluster)
            .into_iter()
            .filter(|it| it.creation_timestamp >= (self.created_at)(own));
        let origins = later.filter_map(|it| rollout.revision_on(self.cluster(&it.from_cluster)?));
        let has_it =
            |number| rollout.revision(number).is_some_and(|it| it.objects.contains_key(self.key));
        origins.min().filter(|it| *it < own && has_it(*it))
    }

    /// Whether a revision lacks the template's present spec. Scaling is in no revision.
    fn has_other_spec(&self, revision: u32) -> bool {
        let Some(spec) = self.template.map(|it| &it["spec"]) else { return false };
        let version = self.rollout.revision(revision).and_then(|it| it.objects.get(self.key));
        version.is_none_or(|it| it.with_replicas(spec["replicas"].as_u64())["spec"] != *spec)
    }

    /// Whether a Job from before a freeze would start only now, for example after an uncordon.
    fn would_start(&self, cluster: &str) -> bool {
        let waits = || {
            if self.rollout.is_for_windows() {
                return self.is_withheld(cluster);
            }
            !(self.has_copy)(cluster) && self.cluster(cluster).is_some_and(self.is_closed)
        };
        runs_once(self.key) && waits() && !self.moves_to(cluster)
    }

    /// The last works of a deleted template, if the cluster has no revision since it was closed before the rollout began.
    fn deleted_in_freeze(
        &self,
        cluster: &str,
        revision: u32,
    ) -> Option<(Rendered, Option<String>)> {
        let keeps_copy = revision == 0
            && self.template.is_none()
            && (self.has_copy)(cluster)
            && self.cluster(cluster).is_some_and(self.is_closed);
        keeps_copy.then(|| self.render_revision(self.rollout.status.stable_revision))?
    }

    /// Whether an undo would run the Job of an earlier revision, which a later one has removed or replaced.
    fn would_start_again(&self, cluster: &String, revision: u32) -> bool {
        let Rollout { status, .. } = self.rollout;
        let both = self.rollout.revision(revision).zip(self.rollout.revision(status.revision));
        runs_once(self.key)
            && status.undone_on.contains(cluster)
            && both.is_some_and(|(own, newest)| !own.has_same(newest, self.key))
    }

    /// An unstaged Secret or ConfigMap changes in all revisions, and still has to wait for a closed cluster.
    fn hold_unstaged(&self, cluster: &Cluster, revision: u32, wanted: &mut DesiredObjects) {
        let name = &cluster.name;
        let revision = self.rollout.revision(revision).filter(|_| !self.rollout.is_for_windows());
        for work in wanted.by_cluster.get_mut(name).into_iter().flatten() {
            let version = revision.and_then(|it| it.objects.get(&work.key));
            if version.is_some_and(|it| it.is_unstaged)
                && (self.sent_hash)(name, &work.key).as_ref() != Some(&work.hash)
                && (self.has_copy)(name)
                && (self.is_closed)(cluster)
            {
                *work = held(work);
                wanted.awaits_window = true;
            }
        }
    }

    /// Whether a new cluster needs one of the `dependentOverrides`, and its revision lacks that
    /// policy. `present` has the overrides of the hub's present objects.
    fn awaits_override(&self, cluster: &str, revision: u32, present: &OverriddenWorks) -> bool {
        let Some(revision) = self.rollout.revision(revision) else { return false };
        let is_needed = |policy: &ObjectKey| {
            present.get(cluster).into_iter().flatten().any(|copy| {
                let is_cluster_wide = policy.namespace.is_empty();
                let names = if is_cluster_wide { &copy.cluster_policies } else { &copy.policies };
                names.contains(&policy.name)
            })
        };
        let mut needed = self.dependent_overrides.iter().filter(|it| is_needed(it));
        needed.any(|it| !revision.policies.contains_key(it)) && !(self.has_copy)(cluster)
    }

    /// `None` for a cluster that is leaving the fleet.
    fn cluster(&self, name: &str) -> Option<&Cluster> {
        let at = self.clusters.binary_search_by(|it| it.name.as_str().cmp(name)).ok()?;
        Some(&self.clusters[at])
    }

    /// Whether the template stays off a cluster whose revision lacks it.
    fn is_withheld(&self, cluster: &str) -> bool {
        let is_selected = self.template.is_some_and(|it| self.rollout.selects(it));
        // Workloads outside of the rollout may need a dependency that is new in it. But the rollout for
        // windows no longer holds that, so a closed cluster keeps the copy that it has.
        if !runs_once(self.key) {
            let is_closed = || self.cluster(cluster).is_some_and(self.is_closed);
            return is_selected || (self.has_copy)(cluster) && is_closed();
        }
        let reads_waiting_object = || self.cluster(cluster).is_some_and(self.reads_waiting_object);
        // The next commit may delete a Job that has not begun. The cluster's revision still has it.
        let is_deleted = self.template.is_none();
        let is_added = is_selected && !self.rollout.is_for_windows() && self.is_new();
        is_added
            || !(self.has_copy)(cluster) && (is_selected || is_deleted || reads_waiting_object())
    }

    /// Whether the rollout itself has brought the template to its clusters.
    fn is_new(&self) -> bool {
        let newest = self.rollout.revision(self.rollout.status.revision);
        newest.and_then(|it| it.objects.get(self.key)).is_some_and(|it| it.is_new)
    }

    /// Returns the works for a stage with this revision, and the refusal of a quota. After a
    /// refusal, clusters stay on their version. `None` if the revision lacks the template.
    fn render_revision(&self, revision: u32) -> Option<(Rendered, Option<String>)> {
        let status = &self.rollout.status;
        let content = self.content(self.rollout.revision(revision)?)?;
        let refusal = (self.quota_refusal)(&content.template);
        if refusal.is_none() {
            return Some(((self.render)(&content, None), None));
        }
        // A cluster may run a revision in between, and must not be rolled back.
        let follows_stable = revision == status.revision && revision == status.stable_revision + 1;
        let stable = self.rollout.revision(status.stable_revision).filter(|_| follows_stable);
        if let Some(stable) = stable.and_then(|it| self.content(it))
            && (self.quota_refusal)(&stable.template).is_none()
        {
            return Some(((self.render)(&stable, None), refusal));
        }
        let hold = gate::obstacle(Request { over_limit: refusal.clone(), ..Request::default() });
        let Rendered { mut wanted, overridden } = (self.render)(&content, hold);
        // A new cluster gets no copy, so the old copies and their dependencies must stay.
        wanted.outdated.extend(wanted.by_cluster.keys().cloned());
        Some((Rendered { wanted, overridden }, refusal))
    }

    fn content<'a>(&self, revision: &'a Revision) -> Option<Content<'a>> {
        let version = revision.objects.get(self.key)?;
        let template = match (self.template, self.binding.replicas) {
            (Some(it), _) => version.with_replicas(it["spec"]["replicas"].as_u64()),
            (None, Some(last)) if version.has_replicas() || last != 1 => {
                version.with_replicas(Some(last.into()))
            }
            (None, _) => version.object(),
        };
        let dependency = |key: &ObjectKey| {
            let found = revision.objects.get(key)?;
            // An undo also restores a generated ConfigMap that Git has pruned.
            let is_pruned = found.has_binding && !(self.has_binding)(key);
            (self.binding.propagate_deps || is_pruned).then(|| found.object())
        };
        let needed = (self.dependencies)(&template);
        let unresolved = needed.as_ref().err().filter(|_| self.binding.propagate_deps).cloned();
        let keys = needed.unwrap_or_default();
        let dependencies = keys.iter().filter_map(dependency).collect();
        let uid = |key: &ObjectKey| Some((key.clone(), revision.objects.get(key)?.uid.clone()));
        let uids = keys.iter().chain([self.key]).filter_map(uid).collect();
        Some(Content { template, dependencies, unresolved, uids, overrides: &revision.overrides })
    }

    /// Changes the works on a cluster whose revision lacks the template. The cluster keeps a copy
    /// that it has, unless the rollout itself has created it.
    fn withhold(
        &self,
        cluster: &str,
        revision: u32,
        Rendered { wanted, overridden }: &mut Rendered,
    ) {
        let rollout = self.rollout;
        if !self.is_withheld(cluster) {
            return;
        }
        let is_removed = self.is_new()
            && !rollout.is_for_windows()
            && !rollout.keeps_objects(revision)
            && rollout.revision(revision).is_some();
        let withheld =
            |work: &Arc<Work>| (outlasts_undo(&work.key) || !is_removed).then(|| held(work));
        if let Some(works) = wanted.by_cluster.get_mut(cluster) {
            *works = works.iter().filter_map(withheld).collect();
        }
        wanted.outdated.remove(cluster);
        overridden.remove(cluster);
    }
}
