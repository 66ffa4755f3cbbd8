//! Computes the status of a HelmRepository or a HelmChart from the result of a fetch. Pure.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_api::{
    Condition, ObjectMeta, condition, find_condition,
    flux::{Artifact, HelmChartStatus},
    reason, set_condition, whole_seconds,
};
use kogge_cosign::Proof;
use kogge_model::well_known::REQUESTED_AT;

use super::failure::{CONDITIONS, Failure};
use crate::source::{SOURCE_VERIFIED, Unsupported, time_until_fetch};

const SUCCEEDED: &str = "Succeeded";

/// The shortest interval between two requests to a server.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

const PROGRESS: [&str; 2] = [condition::RECONCILING, condition::STALLED];

pub(super) struct Observed<'a> {
    pub metadata: &'a ObjectMeta,
    pub status: &'a HelmChartStatus,
    /// `spec.interval`
    pub interval: Option<&'a str>,
    pub unsupported: &'a Unsupported,
    pub outcome: Result<Outcome, Failure>,
    pub now: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "one value for each reconcile")]
pub(super) enum Outcome {
    /// A registry has no index to fetch.
    Registry,
    Stored {
        /// `None` if the artifact of the status is still the right one.
        new: Option<NewArtifact>,
        /// The revision of a chart's source, or empty.
        source_revision: String,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NewArtifact {
    pub revision: String,
    pub digest: String,
    pub size: u64,
    /// The reason and the message of the Ready condition.
    pub reason: &'static str,
    pub message: String,
    /// Empty for an index.
    pub chart_name: String,
    pub values_files: Vec<String>,
    pub proof: Option<Proof>,
    /// Further metadata of the artifact.
    pub metadata: BTreeMap<String, String>,
}

#[derive(Debug, PartialEq)]
pub(super) struct Plan {
    pub status: HelmChartStatus,
    /// Whether the event is a warning, its reason and its message.
    pub event: Option<(bool, String, String)>,
    pub next_check: Option<Duration>,
}

pub(super) fn decide(seen: &Observed<'_>) -> Plan {
    let generation = seen.metadata.generation;
    let now = seen.now;
    let mut status = seen.status.clone();
    match &seen.outcome {
        Ok(Outcome::Registry) => status = HelmChartStatus::default(),
        Ok(Outcome::Stored { new, source_revision }) => {
            status.observed_source_artifact_revision.clone_from(source_revision);
            record_artifact(&mut status, new.as_ref(), generation, now);
        }
        Err(failure) => {
            record_failure(&mut status.conditions, failure, generation, now);
            if let Some(it) = status.artifact.as_mut().filter(|_| failure.distrusts_artifact) {
                Proof::record(None, &mut it.metadata);
            }
        }
    }
    status.observed_generation = generation;
    let requested = seen.metadata.annotations.get(REQUESTED_AT).cloned();
    status.last_handled_reconcile_at = requested.or(status.last_handled_reconcile_at);
    seen.unsupported.report(&mut status.conditions, generation, now);
    Plan { event: event(seen, &status), next_check: next_check(seen, &status), status }
}

/// The artifact, if it was built for the current spec.
pub(super) fn current<'a>(
    status: &'a HelmChartStatus,
    metadata: &ObjectMeta,
) -> Option<&'a Artifact> {
    let stored = find_condition(&status.conditions, condition::ARTIFACT_IN_STORAGE)?;
    status.artifact.as_ref().filter(|_| stored.observed_generation == Some(metadata.generation))
}

fn record_artifact(
    status: &mut HelmChartStatus,
    new: Option<&NewArtifact>,
    generation: i64,
    now: Timestamp,
) {
    if let Some(new) = new {
        let same = status.artifact.take().filter(|it| it.digest == new.digest);
        let mut metadata = new.metadata.clone();
        Proof::record(new.proof.as_ref(), &mut metadata);
        status.artifact = Some(Artifact {
            metadata,
            revision: new.revision.clone(),
            digest: new.digest.clone(),
            size: new.size.try_into().ok(),
            last_update_time: same.and_then(|it| it.last_update_time).or(Some(whole_seconds(now))),
            ..Artifact::default()
        });
        status.observed_chart_name.clone_from(&new.chart_name);
        status.observed_values_files.clone_from(&new.values_files);
    }
    let conditions = &mut status.conditions;
    let stored = new.map(|it| {
        Condition::new(condition::ARTIFACT_IN_STORAGE, true, it.reason, it.message.as_str())
    });
    let Some(stored) =
        stored.or_else(|| find_condition(conditions, condition::ARTIFACT_IN_STORAGE).cloned())
    else {
        return;
    };
    conditions.retain(|it| !CONDITIONS.iter().chain(&PROGRESS).any(|kind| it.kind == *kind));
    for kind in [condition::READY, condition::ARTIFACT_IN_STORAGE] {
        let it = Condition::new(kind, true, stored.reason.as_str(), stored.message.as_str());
        set_condition(conditions, it.observed(generation), now);
    }
    match status.artifact.as_ref().filter(|it| Proof::of(&it.metadata).is_some()) {
        Some(artifact) => {
            let message = format!("verified signature of version {}", artifact.revision);
            let it = Condition::new(SOURCE_VERIFIED, true, SUCCEEDED, message);
            set_condition(conditions, it.observed(generation), now);
        }
        None => conditions.retain(|it| it.kind != SOURCE_VERIFIED),
    }
}

fn record_failure(
    conditions: &mut Vec<Condition>,
    failure: &Failure,
    generation: i64,
    now: Timestamp,
) {
    let holding = [failure.condition(), PROGRESS[usize::from(failure.is_stalled())]];
    let ended = || CONDITIONS.iter().chain(&PROGRESS).filter(|it| !holding.contains(it));
    conditions.retain(|it| !ended().any(|kind| it.kind == *kind));
    // An earlier verdict stays only while it is true for the artifact.
    let is_verified = |it: &Condition| it.is_true() && !failure.distrusts_artifact;
    conditions.retain(|it| {
        it.kind != SOURCE_VERIFIED || holding.contains(&SOURCE_VERIFIED) || is_verified(it)
    });
    for kind in [condition::READY].into_iter().chain(holding) {
        let it = Condition::new(
            kind,
            ![condition::READY, SOURCE_VERIFIED].contains(&kind),
            failure.reason,
            failure.to_message(),
        );
        set_condition(conditions, it.observed(generation), now);
    }
}

/// Reports a new artifact, a new failure, and the end of a failure.
fn event(seen: &Observed<'_>, after: &HelmChartStatus) -> Option<(bool, String, String)> {
    let ready = find_condition(&after.conditions, condition::READY)?;
    let before = find_condition(&seen.status.conditions, condition::READY);
    let digest = |status: &HelmChartStatus| status.artifact.as_ref().map(|it| it.digest.clone());
    let is_new = digest(seen.status) != digest(after);
    let is_index = after.observed_chart_name.is_empty();
    let reason = if is_new && is_index { reason::NEW_ARTIFACT } else { &ready.reason };
    let is_warning = seen.outcome.as_ref().is_err_and(|it| !it.waits_for_source());
    (is_new || before.is_none_or(|it| it.message != ready.message))
        .then(|| (is_warning, reason.to_owned(), ready.message.clone()))
}

/// `None` for a registry, which has no conditions.
fn next_check(seen: &Observed<'_>, after: &HelmChartStatus) -> Option<Duration> {
    find_condition(&after.conditions, condition::READY)?;
    let retry = seen.outcome.as_ref().err().map(|it| it.retry);
    Some(
        time_until_fetch(
            seen.interval,
            retry,
            seen.metadata,
            seen.status.conditions.as_slice(),
            seen.now,
        )
        .max(MIN_INTERVAL),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[derive(Default)]
    struct Chart {
        metadata: ObjectMeta,
        status: HelmChartStatus,
    }

    impl Chart {
        fn run(&mut self, second: i64, outcome: Result<Outcome, Failure>) -> Plan {
            let plan = decide(&Observed {
                metadata: &self.metadata,
                status: &self.status,
                interval: Some("10m"),
                unsupported: &Unsupported::of("HelmChart", &json!({})),
                outcome,
                now: Timestamp::from_second(second).unwrap(),
            });
            self.status = plan.status.clone();
            plan
        }

        fn holding(&self) -> Vec<&str> {
            let holding = self.status.conditions.iter().filter(|it| it.is_true());
            holding.map(|it| it.kind.as_str()).collect()
        }
    }

    fn stored(digest: Option<&str>) -> Outcome {
        let new = digest.map(|it| NewArtifact {
            digest: it.to_owned(),
            reason: "ChartPullSucceeded",
            message: "pulled".to_owned(),
            chart_name: "web".to_owned(),
            ..NewArtifact::default()
        });
        Outcome::Stored { new, source_revision: String::new() }
    }

    fn failure(reason: &'static str) -> Failure {
        Failure::new(reason, format!("failed with {reason}"))
    }

    #[test]
    fn every_outcome_settles_in_one_round() {
        let outcomes = [
            Ok(stored(Some("a"))),
            Ok(stored(Some("b"))),
            Ok(Outcome::Registry),
            Err(failure("ChartPullError")),
            Err(failure("InvalidChartReference")),
            Err(failure("ChartVerificationError")),
        ];
        for (first, second) in outcomes.iter().flat_map(|a| outcomes.iter().map(move |b| (a, b))) {
            let mut chart = Chart::default();
            chart.run(0, first.clone());
            let settled = chart.run(1, second.clone()).status;
            let again = chart.run(2, second.clone());
            assert_eq!((again.status, again.event), (settled, None), "{first:?} {second:?}");
        }
    }

    #[test]
    fn failure_keeps_the_artifact_and_its_end_is_reported() {
        let mut chart = Chart::default();
        let ready = chart.run(0, Ok(stored(Some("a"))));
        chart.run(1, Err(failure("ValuesFilesError")));
        assert_eq!(chart.holding(), ["ArtifactInStorage", "BuildFailed", "Reconciling"]);
        let stalled = chart.run(2, Err(failure("InvalidChartReference")));
        assert_eq!(chart.holding(), ["ArtifactInStorage", "FetchFailed", "Stalled"]);
        assert_eq!(stalled.status.artifact, ready.status.artifact);
        assert_eq!(chart.run(3, Ok(stored(None))).event, ready.event);
        assert_eq!(chart.holding(), ["Ready", "ArtifactInStorage"]);
    }

    #[test]
    fn artifact_of_an_earlier_spec_is_not_current_after_a_failure() {
        let mut chart = Chart::default();
        chart.run(0, Ok(stored(Some("a"))));
        assert!(current(&chart.status, &chart.metadata).is_some());
        chart.metadata.generation += 1;
        chart.run(1, Err(failure("ChartPullError")));
        assert!(current(&chart.status, &chart.metadata).is_none());
    }

    #[test]
    fn retries_slow_down_to_the_interval() {
        let mut chart = Chart::default();
        let mut wait = |at| chart.run(at, Err(failure("Failed"))).next_check.unwrap().as_secs();
        assert_eq!([0, 1, 2, 4, 9000].map(&mut wait), [1, 1, 2, 4, 600]);
    }
}
