//! The part of instances in a staged rollout: the content of a revision, and in `rating` its health.
//!
//! A revision holds a parent and the artifacts of its sources. Each instance gets these artifacts in
//! an annotation, and passes them on to the instances in its result. Its `status.stage` names
//! the revision and the artifacts of its last run, since neither changes its generation.

pub mod commits;
mod rating;
pub mod stuck_pods;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::{
    Condition, ObjectMeta, condition,
    flux::{
        Artifact, INSTANCE_PRESERVED, INSTANCES, Instance, InstanceStage, OpenRequest, StageRun,
    },
    kind::{ARTIFACT_GENERATOR, HELM_CHART, HELM_RELEASE, KUSTOMIZATION},
    reason, set_condition,
};
use kogge_engine::cache::{Cache, Changed, Object};
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    well_known::{
        APPROVE_DELETIONS, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE, LAST_APPLIED, REQUESTED_AT,
        SWITCH_TO_INSTANCES,
    },
};
use kogge_owners::{
    kinds,
    lineage::{has_instances, key_on},
    owner::Owner,
};
use kogge_sync::gate::Change;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::{
    artifacts::{chart_commit, sources::artifact_changed},
    bootstrap::{BOOTSTRAP_HELD, CONFIRMED},
    programs, upgrade,
};

pub use kogge_owners::lineage::{instances, top_parent};

pub use self::rating::{Health, health, health_after_undo, removal};

const BY_ROLLOUT: &str = "ByRollout";
pub const KEPT_BY_UNDO: &str =
    "its rollout has undone itself, and deletes nothing before you run kogge rollout undo";

/// The annotations with which users ask for a run. An instance gets each value once.
pub const REQUESTS: [&str; 3] =
    [REQUESTED_AT, "reconcile.fluxcd.io/forceAt", "reconcile.fluxcd.io/resetAt"];

/// The labels and annotations that only concern a parent itself.
const OWN: [&str; 9] = [
    SWITCH_TO_INSTANCES,
    KUSTOMIZATION_NAME,
    KUSTOMIZATION_NAMESPACE,
    LAST_APPLIED,
    APPROVE_DELETIONS,
    kogge_api::approval::APPROVE_SYNC,
    INSTANCES,
    INSTANCE_PRESERVED,
    BOOTSTRAP_HELD,
];

/// Whether an object has instances, and so can be in a revision.
pub fn is_staged_parent(object: &Value) -> bool {
    has_instances(object) && !object::is_deleting(object)
}

/// Whether a parent has left Git, and stays until its removal has passed the stages.
pub fn is_leaving_parent(object: &Value) -> bool {
    has_instances(object)
        && object::is_deleting(object)
        && OpenRequest::deserialize(&object["status"]["openRequest"]).is_ok_and(|it| it.is_from_git)
}

/// Whether a stage may run a parent.
pub fn may_run(parent: &Value) -> bool {
    is_staged_parent(parent) || is_leaving_parent(parent)
}

/// The part of a parent that its instances get. A suspension never waits for a rollout.
pub fn content(parent: &Value) -> Value {
    let name = object::name(parent);
    let namespace = object::namespace(parent);
    let mut content = json!({"apiVersion": parent["apiVersion"], "kind": parent["kind"],
        "metadata": {"name": name, "namespace": namespace}, "spec": parent["spec"]});
    content["spec"].as_object_mut().map(|it| it.remove("suspend"));
    for field in ["labels", "annotations"] {
        let mut all = parent["metadata"][field].as_object().cloned().unwrap_or_default();
        all.retain(|name, _| !OWN.contains(&name.as_str()) && !REQUESTS.contains(&name.as_str()));
        all.retain(|name, _| !name.starts_with(CONFIRMED));
        content["metadata"][field] = all.into();
    }
    content
}

/// The newest artifacts of the sources that the clusters of a parent share.
///
/// A source that is an instance itself is left out, since the rollout's own progress changes it. So
/// is a chart with one exact version.
pub fn sources(cache: &Cache, parent: &Value) -> BTreeMap<String, Artifact> {
    let readers = with_results(cache, instances(cache, &ObjectKey::of(parent)));
    let keys: BTreeSet<ObjectKey> = readers.iter().chain([parent]).flat_map(source_keys).collect();
    let staged = |key: &ObjectKey| {
        let source = cache.value(key)?;
        let mut artifact = Artifact::deserialize(&source["status"]["artifact"]).ok()?;
        let origins: Vec<_> =
            source_keys(&source).iter().filter_map(|it| cache.value(it)).collect();
        for origin in &origins {
            chart_commit::record(&mut artifact, &source, &ObjectKey::of(origin));
        }
        let is_shared = origins.iter().chain([&source]).all(|it| Instance::of(it).is_none());
        let is_exact = source["spec"]["version"] == artifact.revision.as_str();
        (is_shared && !is_exact).then(|| (InstanceStage::id(key), artifact))
    };
    keys.iter().filter_map(staged).collect()
}

/// The digest of the newest artifact of an owner's source.
pub fn source_digest(cache: &Cache, owner: &Value) -> Option<String> {
    let source = cache.unmanaged(source_keys(owner).first()?)?;
    source["status"]["artifact"]["digest"].as_str().map(str::to_owned)
}

/// The artifacts of one source that results of [`sources`] need, also as the commits of their charts.
pub fn artifacts_of<'a>(
    source: &ObjectKey,
    pinned: impl Iterator<Item = (&'a String, &'a Artifact)>,
) -> Vec<Artifact> {
    let own = InstanceStage::id(source);
    let needed = pinned.filter_map(|(id, artifact)| match id.split_once('/')? {
        _ if *id == own => Some(artifact.clone()),
        ("HelmChart", _) => chart_commit::read(artifact, source),
        _ => None,
    });
    let distinct: BTreeMap<_, _> =
        needed.map(|it| ([it.revision.clone(), it.digest.clone()], it)).collect();
    distinct.into_values().collect()
}

/// Whether a source has another artifact now than an earlier result of [`sources`].
pub fn has_newer_artifact(cache: &Cache, pinned: &BTreeMap<String, Artifact>) -> bool {
    let present = |id: &str| {
        let (kind, rest) = id.split_once('/')?;
        let (namespace, name) = rest.split_once('/')?;
        let source = cache.value(&ObjectKey::new(
            kinds::group_and_version(kind)?.0,
            kind,
            namespace,
            name,
        ))?;
        Artifact::deserialize(&source["status"]["artifact"]).ok()
    };
    pinned.iter().any(|(id, old)| present(id).is_some_and(|it| it.revision != old.revision))
}

/// Whether a change may add a parent or a source to a revision, or an artifact to a source.
pub fn is_input(change: &Changed) -> bool {
    let key = &change.key;
    if !reads_sources(key) {
        return kinds::is_served(&key.group, &key.kind) && artifact_changed(change);
    }
    let links = |stored: &Object| {
        let it = stored.value();
        (has_instances(&it), source_keys(&it), results(&it))
    };
    change.object.as_ref().map(links) != change.previous.as_ref().map(links)
}

/// Whether `parent` is a parent with an instance for the cluster.
pub fn has_instance(cache: &Cache, parent: &ObjectKey, cluster: &str) -> bool {
    reads_sources(parent) && cache.get(&key_on(cluster, parent)).is_some()
}

/// The reason why an instance deletes nothing that has left its directory or its chart.
pub fn reason_to_keep(instance: &ObjectMeta) -> Option<&'static str> {
    let keeps = InstanceStage::of_metadata(instance)?.keeps_objects
        && instance.deletion_timestamp.is_none();
    keeps.then_some(KEPT_BY_UNDO)
}

pub fn reads_sources(key: &ObjectKey) -> bool {
    [KUSTOMIZATION, HELM_RELEASE, ARTIFACT_GENERATOR].iter().any(|it| it.matches(key))
}

/// Whether an owner has yet to apply the present artifact of its source. A source without one has nothing new.
pub fn has_new_revision(cache: &Cache, owner: &Owner) -> bool {
    let status = &owner.status;
    let applied = status.applied.as_ref();
    let known = applied.map_or(&status.last_attempted_revision, |last| &last.revision);
    let wanted = revisions(cache, &owner.stored);
    !wanted.is_empty() && wanted != *known
}

/// Whether an instance has run with the revision in its annotation, if it has one.
pub fn is_handled(instance: &Value) -> bool {
    InstanceStage::of(instance).is_none_or(|stage| {
        reported(instance).is_some_and(|run| run == run_of(&stage, &run.sources))
    })
}

/// The kind of change that a new version of an object is. An undo counts only for an instance that has
/// run a later revision, and only until the earlier one is applied.
pub fn change_of(owner: &Value) -> Change {
    let Some(stage) = InstanceStage::of(owner).filter(|it| it.is_undo) else {
        return Change::Version;
    };
    let last = last_run(owner);
    let is_after_apply =
        [reason::WAITING_FOR_WINDOW, reason::WAITING_FOR_SYNC, reason::HEALTH_CHECK_FAILED];
    let has_failed = object::condition(owner, condition::READY).is_some_and(|it| {
        it["status"] == "False" && !is_after_apply.contains(&text(it, "/reason"))
    });
    let has_objects = !items(owner, "/status/inventory/entries").is_empty();
    if has_objects && (last > Some(stage.revision) || has_failed) {
        Change::Undo
    } else {
        Change::Version
    }
}

/// The revisions of the artifacts that an object gets from its sources.
pub fn revisions(cache: &Cache, reader: &Value) -> String {
    let InstanceStage { sources, kept_release, .. } = InstanceStage::of(reader).unwrap_or_default();
    if let Some(kept) = kept_release {
        return kept.chart_version;
    }
    let revision = |key: &ObjectKey| match sources.get(&InstanceStage::id(key)) {
        Some(pinned) => pinned.revision.clone(),
        None => text(&cache.value(key).unwrap_or_default(), "/status/artifact/revision").to_owned(),
    };
    source_keys(reader).iter().map(revision).collect::<Vec<_>>().join(", ")
}

/// The artifacts that an object gets, each with its source.
pub fn artifacts(cache: &Cache, reader: &Value) -> Vec<(ObjectKey, Artifact)> {
    let InstanceStage { sources, .. } = InstanceStage::of(reader).unwrap_or_default();
    let with_artifact = |key: ObjectKey| {
        let newest = || Artifact::deserialize(&cache.unmanaged(&key)?["status"]["artifact"]).ok();
        let artifact = sources.get(&InstanceStage::id(&key)).cloned().or_else(newest)?;
        Some((key, artifact))
    };
    source_keys(reader).into_iter().filter_map(with_artifact).collect()
}

/// The sources of an instance whose newest artifact it reads.
pub fn unpinned_sources(cache: &Cache, reader: &Value) -> Vec<Value> {
    let InstanceStage { sources, .. } = InstanceStage::of(reader).unwrap_or_default();
    let keys =
        source_keys(reader).into_iter().filter(|it| !sources.contains_key(&InstanceStage::id(it)));
    keys.filter_map(|it| cache.value(&it)).collect()
}

/// Sets or removes the condition `Staged`, after a run that has read these `revisions`. Returns the new
/// `status.stage`.
#[must_use]
pub fn report(
    conditions: &mut Vec<Condition>,
    reader: &ObjectMeta,
    revisions: &str,
    now: Timestamp,
) -> Option<StageRun> {
    let Some(stage) = InstanceStage::of_metadata(reader) else {
        conditions.retain(|it| it.kind != condition::STAGED);
        return None;
    };
    let terms = if stage.keeps_objects { " without deletions" } else { "" };
    let message = format!("revision {} of the rollout{terms}, with {revisions}", stage.revision);
    let staged = Condition::new(condition::STAGED, true, BY_ROLLOUT, message);
    set_condition(conditions, staged.observed(reader.generation), now);
    Some(run_of(&stage, revisions))
}

fn run_of(stage: &InstanceStage, revisions: &str) -> StageRun {
    let InstanceStage { revision, keeps_objects, .. } = *stage;
    StageRun { revision, keeps_objects, sources: revisions.to_owned() }
}

/// The revision of an instance's last run.
fn last_run(instance: &Value) -> Option<u32> {
    reported(instance).map(|run| run.revision)
}

fn reported(instance: &Value) -> Option<StageRun> {
    let recorded = StageRun::deserialize(&instance["status"]["stage"]).ok();
    recorded.or_else(|| upgrade::stage_run(instance))
}

/// These instances, and all that they have written. A suspended or held one in a result is left out.
fn with_results(cache: &Cache, found: Vec<Value>) -> Vec<Value> {
    with_results_that(cache, found, |it| {
        // An ApplicationSet, or an Application for another cluster, passes no stage of its writer.
        Instance::of(it).is_some() && it["spec"]["suspend"] != true && !programs::is_held(it)
    })
}

/// The instance of a parent on a cluster, and all that it has written.
pub fn instances_on(cache: &Cache, parent: &ObjectKey, cluster: &str) -> Vec<Value> {
    with_results_that(cache, Vec::from_iter(cache.value(&key_on(cluster, parent))), |_| true)
}

fn with_results_that(
    cache: &Cache,
    mut found: Vec<Value>,
    counts: fn(&Value) -> bool,
) -> Vec<Value> {
    let mut seen = BTreeSet::new();
    let mut next = 0;
    while let Some(instance) = found.get(next) {
        let keys = results(instance).into_iter().filter(|it| seen.insert(it.clone()));
        let children = keys.filter_map(|it| cache.value(&it));
        found.extend(children.filter(counts));
        next += 1;
    }
    found
}

fn results(instance: &Value) -> Vec<ObjectKey> {
    if instance["kind"] == ARTIFACT_GENERATOR.name {
        return Vec::new();
    }
    kogge_owners::lineage::inventory(instance)
        .filter(|it| kinds::is_served(&it.group, &it.kind))
        .collect()
}

pub fn source_keys(reader: &Value) -> Vec<ObjectKey> {
    if let Some((namespace, name)) = text(reader, "/status/helmChart").split_once('/') {
        return vec![HELM_CHART.key(namespace, name)];
    }
    let single = ["/spec/sourceRef", "/spec/chartRef"].map(|it| reader.pointer(it));
    let key = |reference: &Value| {
        let namespace = reference["namespace"].as_str().unwrap_or(object::namespace(reader));
        let kind = text(reference, "/kind");
        let name = text(reference, "/name");
        Some(ObjectKey::new(kinds::group_and_version(kind)?.0, kind, namespace, name))
    };
    single.into_iter().flatten().chain(items(reader, "/spec/sources")).filter_map(key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The instance has reported the revision `last`, and an undo gives it revision 1.
    #[track_caller]
    fn check(last: u32, ready: (&str, &str), objects: usize, want: Change) {
        let annotations = json!({"kogge.dev/instance-home": "shop",
            "kogge.dev/instance-stage": r#"{"revision": 1, "undo": true}"#});
        let conditions = json!([{"type": "Ready", "status": ready.0, "reason": ready.1}]);
        let instance = json!({
            "metadata": {"name": "a.eu", "labels": {"kogge.dev/cluster": "eu"}, "annotations": annotations},
            "status": {"stage": {"revision": last}, "conditions": conditions,
                "inventory": {"entries": vec![json!({}); objects]}}});
        assert_eq!(change_of(&instance), want);
    }

    #[test]
    fn undo_passes_only_until_it_is_applied() {
        check(2, ("True", ""), 1, Change::Undo);
        check(1, ("False", reason::DEPENDENCY_NOT_READY), 1, Change::Undo);
        check(1, ("True", ""), 1, Change::Version);
        check(1, ("False", reason::HEALTH_CHECK_FAILED), 1, Change::Version);
        check(1, ("False", reason::WAITING_FOR_WINDOW), 1, Change::Version);
        check(1, ("False", reason::ARTIFACT_FAILED), 0, Change::Version);
    }
}
