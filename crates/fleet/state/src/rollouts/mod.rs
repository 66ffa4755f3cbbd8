//! An index of the staged rollouts, with the revisions that they refer to.

pub mod revision;
pub mod storage;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, RwLock},
};

use jiff::Timestamp;
use kogge_api::{
    Awaited, Message, Object, ObjectMeta,
    rollout::{CLUSTER_KIND, FOR_WINDOWS, GROUP, KIND, Phase, RolloutStatus},
};
use kogge_engine::{bindings, cache::Cache};
pub use kogge_model::rbac::OPERATE;
use kogge_model::{
    ObjectKey, locks, object,
    secrets::is_secret,
    well_known::{HELM_HOOK, HELM_RELEASE_NAME, KUSTOMIZATION_NAME, UNSTAGED_HOOKS},
};
use kogge_placement::{Cluster, stages::RolloutSpec};
use kogge_sync::{gate, pod::runs_once};
use serde_json::Value;

use self::revision::Revision;
use crate::{policies, templates};

/// Each of these rights to a rollout is enough for its approvals.
pub const APPROVING_VERBS: [&str; 3] = [OPERATE, "patch", "update"];

#[derive(Clone)]
pub struct Rollout {
    pub key: ObjectKey,
    pub metadata: ObjectMeta,
    /// Every cluster has a stage in it.
    pub spec: RolloutSpec,
    pub status: RolloutStatus,
    /// A revision is missing if somebody has deleted its Secrets.
    pub revisions: BTreeMap<u32, Arc<Revision>>,
}

impl Rollout {
    pub fn has_approval(&self) -> bool {
        self.spec.stages.iter().any(|it| it.approval)
    }

    /// `before` is the rollout's last state. Its revisions are not read again.
    fn read(cache: &Cache, key: &ObjectKey, before: Option<&Self>) -> Option<Self> {
        let stored: Object<RolloutSpec, RolloutStatus> = cache.read(key)?;
        let Object { metadata, spec, status, .. } = stored;
        let before = before.filter(|it| {
            it.metadata.uid == metadata.uid && it.status.amendments == status.amendments
        });
        let revisions = numbers(&status).into_iter().filter_map(|number| {
            let known = before.and_then(|it| it.revisions.get(&number).cloned());
            Some((number, known.or_else(|| storage::read(cache, key, number).map(Arc::new))?))
        });
        let revisions = revisions.collect();
        let spec = if *key == windows_key() { RolloutSpec::default() } else { spec };
        Some(Self { key: key.clone(), metadata, spec: spec.with_others(), status, revisions })
    }

    pub fn revision(&self, number: u32) -> Option<&Revision> {
        self.revisions.get(&number).map(Arc::as_ref)
    }

    /// The objects of all stored revisions.
    pub fn versions(&self) -> impl Iterator<Item = &revision::Version> {
        self.revisions.values().flat_map(|it| it.objects.values())
    }

    pub fn is_for_windows(&self) -> bool {
        self.key.namespace.is_empty() && self.key.name == FOR_WINDOWS
    }

    /// Whether a cluster gets the hub's present objects, and no revision.
    pub fn passes(&self, cluster: &str) -> bool {
        self.is_for_windows()
            && self.status.stages.iter().all(|it| !it.waiting.contains_key(cluster))
    }

    /// Whether the rollout may select an object with this key.
    pub fn covers(&self, key: &ObjectKey) -> bool {
        may_be_staged(key)
            && ["", key.namespace.as_str()].contains(&self.key.namespace.as_str())
            && self.check_definitions().all(|it| it != *key)
    }

    /// The objects that define the checks of all stages. They are not staged themselves.
    pub fn check_definitions(&self) -> impl Iterator<Item = ObjectKey> {
        self.spec.stages.iter().flat_map(|it| it.verification.definitions(&self.key.namespace))
    }

    /// Whether a cluster with this revision keeps the objects that a later one has added.
    pub fn keeps_objects(&self, revision: u32) -> bool {
        let status = &self.status;
        status.keeps_objects && revision <= status.stable_revision
            || status
                .undo
                .as_ref()
                .is_some_and(|undo| undo.keeps_objects && undo.revision == revision)
    }

    /// A change of the template's labels is staged too. So the rollout selects a template as long as
    /// it selects a version that a stage runs.
    pub fn selects(&self, template: &Value) -> bool {
        let key = ObjectKey::of(template);
        let mut versions = self.in_use().filter_map(|it| it.objects.get(&key));
        self.covers(&key)
            && (self.matches(template) || versions.any(|it| self.matches(&it.object())))
    }

    fn matches(&self, template: &Value) -> bool {
        let runs_once = runs_once(&ObjectKey::of(template));
        if runs_once && !is_from_git_or_helm(template) {
            return false;
        }
        if self.is_for_windows() {
            return true;
        }
        let annotation = |name| object::annotation(template, name);
        if annotation(HELM_HOOK).is_some() && annotation(UNSTAGED_HOOKS) == Some("true") {
            return false;
        }
        let comes_with_workload = || {
            let mut revisions = self.in_use().chain(self.revision(self.status.revision));
            revisions.any(|it| it.has_owner_of(template))
        };
        if runs_once {
            return may_be_in_stages(template) && (self.names(template) || comes_with_workload());
        }
        self.names(template)
    }

    /// Whether one of the rollout's selectors matches.
    fn names(&self, template: &Value) -> bool {
        self.spec.selects(&policies::template(template, &policies::labels(template)))
    }

    /// The revisions that the stages run, and the stable one, which an undo restores.
    pub fn in_use(&self) -> impl Iterator<Item = &Revision> {
        self.status
            .running()
            .chain([self.status.stable_revision])
            .filter_map(|it| self.revision(it))
    }

    /// The number of the revision that a cluster runs.
    pub fn revision_on(&self, cluster: &Cluster) -> Option<u32> {
        let stage = &self.spec.stages[self.spec.stage_of(cluster)?];
        Some(self.status.revision_on(&stage.name, &cluster.name))
    }

    /// The stage of a cluster that has an older revision, for the gate. The rollout for windows has none.
    pub fn stage(&self, cluster: &Cluster, now: Timestamp) -> Option<gate::Stage> {
        let at = self.spec.stage_of(cluster).filter(|_| !self.is_for_windows())?;
        let stage = &self.spec.stages[at];
        Some(gate::Stage {
            rollout: self.key.clone(),
            times: stage.changes.state(&self.metadata, now),
            not_reached: Some(self.explain(&stage.name, self.revision_on(cluster)?)),
        })
    }

    fn explain(&self, stage: &str, revision: u32) -> Message {
        let Self { key, status, .. } = self;
        let state = match status.phase {
            Phase::WaitingForWindow | Phase::Complete => "waits for a window",
            Phase::Stopped => "has stopped",
            Phase::Undone => "was undone",
            Phase::WaitingForApproval => "waits for an approval",
            _ => "is in progress",
        };
        let has_turn = status.revision_of(stage) == revision;
        let subject = if has_turn { "stage" } else { "this cluster of stage" };
        let ObjectKey { kind, name, .. } = key;
        let cause = Message::from(format!(
            "{kind} {name} {state}, so {subject} {stage} lacks the newest change"
        ));
        match status.phase {
            Phase::WaitingForApproval => {
                cause.to_change(key, "go on", gate::rollout_command("approve", key))
            }
            Phase::Stopped => cause.to_change(key, "go on", gate::rollout_command("retry", key)),
            Phase::Undone => {
                cause.advice("revert or correct the change").awaiting(Awaited::Request)
            }
            _ => cause,
        }
    }

    /// The Secrets whose earlier version clusters get when they go from these revisions back to `target`.
    pub fn secrets_set_back(
        &self,
        from: impl Iterator<Item = u32>,
        target: u32,
    ) -> BTreeSet<&ObjectKey> {
        let Some(earlier) = self.revision(target) else { return BTreeSet::new() };
        let later = from.filter(|it| *it > target).filter_map(|it| self.revision(it));
        let changed = later.flat_map(|it| &it.objects).filter(|(key, version)| {
            is_secret(key) && earlier.objects.get(key).is_some_and(|it| it.differs_from(version))
        });
        changed.map(|(key, _)| key).collect()
    }

    /// The objects of all its revisions. A key may come several times.
    pub fn objects(&self) -> impl Iterator<Item = &ObjectKey> {
        self.revisions.values().flat_map(|it| it.objects.keys())
    }
}

/// The numbers of the revisions that a status refers to.
pub fn numbers(status: &RolloutStatus) -> BTreeSet<u32> {
    let named = [status.revision, status.stable_revision, status.previous_revision];
    // The rollout for windows has no stable revision, and needs only those of its clusters.
    let named = named.into_iter().filter(|_| status.stable_revision != 0);
    status.running().chain(named).filter(|it| *it != 0).collect()
}

pub fn windows_key() -> ObjectKey {
    ObjectKey::new(GROUP, CLUSTER_KIND, "", FOR_WINDOWS)
}

/// Objects of every revision need their Namespace, so that is in no stage.
pub fn may_be_staged(key: &ObjectKey) -> bool {
    bindings::may_be_placed(key) && !key.is_namespace()
        || policies::is_parent_kind(&key.group, &key.kind)
}

/// Whether a Job or a Pod can wait for a stage. Helm would wait for a hook on all clusters, before it
/// changes anything that the first stage could test.
pub fn may_be_in_stages(job: &Value) -> bool {
    is_from_git_or_helm(job) && object::annotation(job, HELM_HOOK).is_none()
}

pub fn is_from_git_or_helm(template: &Value) -> bool {
    [KUSTOMIZATION_NAME, HELM_RELEASE_NAME].iter().any(|it| object::label(template, it).is_some())
        || [HELM_HOOK, "meta.helm.sh/release-name"]
            .iter()
            .any(|it| object::annotation(template, it).is_some())
}

pub fn is_rollout(group: &str, kind: &str) -> bool {
    group == GROUP && [KIND, CLUSTER_KIND].contains(&kind)
}

/// The order of the keys is the precedence: cluster-wide rollouts first, then by name.
#[derive(Default)]
pub struct Rollouts(RwLock<BTreeMap<ObjectKey, Arc<Rollout>>>);

impl Rollouts {
    /// Reads all rollouts from the cache.
    pub fn read(&self, cache: &Cache) {
        for key in cache.keys(|(group, kind)| is_rollout(group, kind)) {
            self.refresh(cache, &key);
        }
    }

    /// Reads a changed rollout. Returns the templates that may have other works now.
    pub fn refresh(&self, cache: &Cache, key: &ObjectKey) -> BTreeSet<ObjectKey> {
        let before = self.get(key);
        let now = Rollout::read(cache, key, before.as_deref()).map(Arc::new);
        match &now {
            Some(it) => locks::write(&self.0).insert(key.clone(), it.clone()),
            None => locks::write(&self.0).remove(key),
        };
        let effect = |rollout: &Arc<Rollout>| {
            let RolloutStatus { stages, revision, phase, keeps_objects, .. } = &rollout.status;
            let versions = [*revision, rollout.status.amendments];
            (rollout.spec.clone(), stages.clone(), versions, *phase, *keeps_objects)
        };
        if before.as_ref().map(effect) == now.as_ref().map(effect) {
            return BTreeSet::new();
        }
        let both = || before.iter().chain(&now);
        let covered =
            templates::all(cache).into_iter().filter(|key| both().any(|it| it.covers(key)));
        covered.chain(both().flat_map(|it| it.objects().cloned())).collect()
    }

    pub fn get(&self, key: &ObjectKey) -> Option<Arc<Rollout>> {
        locks::read(&self.0).get(key).cloned()
    }

    pub fn all(&self) -> Vec<Arc<Rollout>> {
        locks::read(&self.0).values().cloned().collect()
    }

    /// The rollout of a template, which is `None` if it was deleted. That is the first rollout that
    /// selects it. Otherwise it is the first one that still runs it, or needs it as a dependency.
    /// The rollout for windows has all other templates.
    pub fn of(&self, key: &ObjectKey, template: Option<&Value>) -> Option<Arc<Rollout>> {
        let all = locks::read(&self.0);
        let covering = || all.values().filter(|it| it.covers(key) && !it.is_for_windows());
        let needs = |revision: &Revision| {
            let found = revision.objects.get(key);
            found.is_some_and(|it| it.is_dependency || template.is_none() && !it.expires)
        };
        // A new rollout must not release the changes that another one holds back.
        let is_busy = |rollout: &Rollout| {
            rollout.status.phase != Phase::Complete
                && rollout
                    .in_use()
                    .chain(rollout.revision(rollout.status.revision))
                    .any(|it| it.objects.contains_key(key))
        };
        let selecting = covering().filter(|it| template.is_some_and(|found| it.selects(found)));
        let is_relabelled = |it: &Rollout| template.is_some_and(|found| !it.matches(found));
        let only_by_owner = |it: &Rollout| template.is_some_and(|found| !it.names(found));
        let selecting =
            selecting.min_by_key(|it| (!is_busy(it) && !is_relabelled(it), only_by_owner(it)));
        let found = selecting.or_else(|| covering().find(|it| it.in_use().any(needs))).cloned();
        drop(all);
        found.or_else(|| self.for_windows(key, template))
    }

    /// The rollout for windows, if it may hold a template.
    pub fn for_windows(&self, key: &ObjectKey, template: Option<&Value>) -> Option<Arc<Rollout>> {
        let rollout = self.get(&windows_key()).filter(|it| it.covers(key))?;
        (template.is_some() || rollout.in_use().any(|it| it.objects.contains_key(key)))
            .then_some(rollout)
    }
}
