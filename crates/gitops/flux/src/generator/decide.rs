//! Computes the status of a generator, and the objects of its artifacts. Pure.

use std::{collections::BTreeSet, time::Duration};

use jiff::Timestamp;
use kogge_api::{
    Condition, condition, find_condition,
    flux::{
        Artifact, ArtifactGenerator, ArtifactGeneratorStatus, ExternalArtifactStatus,
        GeneratedArtifact,
    },
    hub_annotations,
    kind::{ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT},
    reason, set_condition, whole_seconds,
};
use kogge_flux_core::artifacts::{
    external::{GENERATOR_LABEL, NOT_GENERATED},
    sources::{ORIGIN_REVISION, SOURCE_NAMESPACES, SourceFiles},
};
use kogge_model::{text, well_known::REQUESTED_AT};
use serde_json::{Value, json};

use super::{failure::Failure, inputs::Inputs, outputs::Output, patterns::split_alias};

const SUCCEEDED: &str = "Succeeded";
const DISABLED: &str = "ReconciliationDisabled";

/// The time between two checks that the hub still has the files of the artifacts.
const CHECK: Duration = Duration::from_mins(10);
const RETRY: Duration = Duration::from_mins(1);

pub(super) enum Outcome {
    Suspended,
    /// The last build still holds.
    Unchanged,
    Built {
        inventory: Vec<GeneratedArtifact>,
        sources_digest: String,
    },
    Failed(Failure),
}

pub(super) struct Plan {
    pub status: ArtifactGeneratorStatus,
    /// Whether it is a warning, its reason and its message.
    pub event: Option<(bool, &'static str, String)>,
    pub next_check: Duration,
}

/// Whether the last build had this spec and these sources, and no other was requested since.
pub(super) fn is_built(generator: &ArtifactGenerator, sources_digest: &str) -> bool {
    let ArtifactGenerator { metadata, status, .. } = generator;
    let ready = ready(&status.conditions);
    let request = metadata.annotations.get(REQUESTED_AT);
    ready.is_some_and(|it| {
        it.reason == SUCCEEDED && it.observed_generation == Some(metadata.generation)
    }) && status.observed_sources_digest == sources_digest
        && (request.is_none() || request == status.last_handled_reconcile_at.as_ref())
}

fn ready(conditions: &[Condition]) -> Option<&Condition> {
    find_condition(conditions, condition::READY)
}

pub(super) fn decide(generator: &ArtifactGenerator, outcome: &Outcome, now: Timestamp) -> Plan {
    let ArtifactGenerator { metadata, status: old, .. } = generator;
    let status =
        ArtifactGeneratorStatus { observed_generation: metadata.generation, ..old.clone() };
    let mut plan = Plan { status, event: None, next_check: CHECK };
    let conditions = match outcome {
        Outcome::Suspended if old.conditions.is_empty() => {
            let message = format!("the annotation {} suspends it", ArtifactGenerator::RECONCILE);
            vec![Condition::new(condition::READY, true, DISABLED, message)]
        }
        Outcome::Suspended | Outcome::Unchanged => return plan,
        Outcome::Built { inventory, sources_digest } => {
            plan.status.inventory.clone_from(inventory);
            plan.status.observed_sources_digest.clone_from(sources_digest);
            let message = format!("generated {}", text::count(inventory.len(), "artifact"));
            let had_failed = ready(&old.conditions).is_some_and(|it| !it.is_true());
            let is_news = had_failed || *inventory != old.inventory;
            plan.event = is_news.then(|| (false, SUCCEEDED, message.clone()));
            vec![Condition::new(condition::READY, true, SUCCEEDED, message)]
        }
        Outcome::Failed(failure) => fail(&mut plan, failure),
    };
    if let Some(request) = metadata.annotations.get(REQUESTED_AT) {
        plan.status.last_handled_reconcile_at = Some(request.clone());
    }
    plan.status.conditions.retain(|it| find_condition(&conditions, &it.kind).is_some());
    for it in conditions {
        set_condition(&mut plan.status.conditions, it.observed(metadata.generation), now);
    }
    plan
}

fn fail(plan: &mut Plan, failure: &Failure) -> Vec<Condition> {
    let Failure { reason, message } = failure;
    let is_new = ready(&plan.status.conditions).is_none_or(|it| it.message != message.text);
    plan.event = is_new.then(|| (true, *reason, message.text.clone()));
    // Equal files fail again, and a change of a source starts a build anyway.
    if *reason != reason::BUILD_FAILED && !failure.is_stalled() {
        plan.next_check = RETRY;
    }
    let holds = |kind, reason| Condition::new(kind, true, reason, message);
    let mut conditions = vec![Condition::new(condition::READY, false, reason, message)];
    conditions.push(if failure.is_stalled() {
        holds(condition::STALLED, reason)
    } else {
        holds(condition::RECONCILING, reason::PROGRESSING_WITH_RETRY)
    });
    if *reason == condition::UNSUPPORTED {
        conditions.push(holds(condition::UNSUPPORTED, reason::FIELDS_NOT_SUPPORTED));
    }
    conditions
}

/// The ExternalArtifact without its status. The API server deletes it together with its generator.
pub(super) fn artifact_object(generator: &ArtifactGenerator, output: &Output) -> Value {
    let owner = &generator.metadata;
    let api_version = ARTIFACT_GENERATOR.api_version();
    let mut common = generator.spec.common_metadata.clone().unwrap_or_default();
    common.annotations.retain(|name, _| hub_annotations::may_copy(name));
    common.labels.extend(output.labels.clone());
    common.labels.insert("app.kubernetes.io/managed-by".to_owned(), "source-watcher".to_owned());
    common.labels.insert(GENERATOR_LABEL.to_owned(), owner.uid.clone());
    json!({
        "apiVersion": EXTERNAL_ARTIFACT.api_version(), "kind": EXTERNAL_ARTIFACT.name,
        "metadata": {"name": output.spec.name, "namespace": owner.namespace,
            "labels": common.labels, "annotations": common.annotations,
            "ownerReferences": [{"apiVersion": api_version, "kind": ARTIFACT_GENERATOR.name,
                "name": owner.name, "uid": owner.uid}]},
        "spec": {"sourceRef": {"apiVersion": api_version, "kind": ARTIFACT_GENERATOR.name,
            "name": owner.name, "namespace": owner.namespace}},
    })
}

/// Describes the tree `digest` of an output in the namespace `home`.
pub(super) fn artifact(output: &Output, home: &str, inputs: &Inputs, digest: String) -> Artifact {
    let source = |text: &str| inputs.get(split_alias(text).0);
    let revision = source(&output.spec.revision).map_or_else(
        || format!("latest@{}", kogge_fetch::digest(digest.as_bytes())),
        |it| it.artifact.revision.clone(),
    );
    let mut artifact = Artifact { revision, digest, ..Artifact::default() };
    if let Some(SourceFiles { artifact: it, .. }) = source(&output.spec.origin_revision) {
        let origin = it.metadata.get(ORIGIN_REVISION).filter(|it| !it.is_empty());
        artifact.metadata.insert(ORIGIN_REVISION.into(), origin.unwrap_or(&it.revision).clone());
    }
    let used = output.spec.copy.iter().filter_map(|it| source(&it.from));
    let others: BTreeSet<&str> =
        used.flat_map(SourceFiles::namespaces).filter(|it| *it != home).collect();
    if !others.is_empty() {
        artifact.metadata.insert(SOURCE_NAMESPACES.into(), Vec::from_iter(others).join(","));
    }
    artifact
}

/// The status of an ExternalArtifact after a build. `was_lost` if the hub lacked its old files.
pub(super) fn artifact_status(
    mut status: ExternalArtifactStatus,
    artifact: Artifact,
    was_lost: bool,
    now: Timestamp,
) -> ExternalArtifactStatus {
    let is_same = |it: &Artifact| it.revision == artifact.revision && it.digest == artifact.digest;
    // A new time starts the readers that wait for a lost copy.
    let known = status.artifact.take().filter(|it| is_same(it) && !was_lost);
    let since = known.and_then(|it| it.last_update_time).unwrap_or(whole_seconds(now));
    let message = format!("stored artifact for revision '{}'", artifact.revision);
    let ready = Condition::new(condition::READY, true, SUCCEEDED, message);
    set_condition(&mut status.conditions, ready, now);
    status.artifact = Some(Artifact { last_update_time: Some(since), ..artifact });
    status
}

/// The status of an ExternalArtifact that no generator made. `None` if it has a condition `Ready`,
/// since another controller may write it.
pub(super) fn foreign_status(
    mut status: ExternalArtifactStatus,
    now: Timestamp,
) -> Option<ExternalArtifactStatus> {
    if ready(&status.conditions).is_some() {
        return None;
    }
    let ready = Condition::new(condition::READY, false, condition::UNSUPPORTED, NOT_GENERATED);
    set_condition(&mut status.conditions, ready, now);
    Some(status)
}
