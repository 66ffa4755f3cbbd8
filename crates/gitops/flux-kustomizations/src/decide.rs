//! The status of a Kustomization after an attempt to apply it. Conditions and reasons are Flux's.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Condition, ConditionStatus, Message, condition, find_condition,
    flux::{
        Applied, ClusterLabels, Inventory, InventoryEntry, Kustomization, KustomizationSpec,
        KustomizationStatus, OpenRequest, SyncStatus,
    },
    reason, set_condition,
};
use kogge_flux_core::{
    caveats::{self, Caveats},
    rules::placeable::{NEVER_PLACED, PLACEABLE},
    stages,
};
use kogge_flux_removal as removal;
use kogge_model::{duration, well_known::REQUESTED_AT};
use kogge_owners::tenancy;

use super::{
    history::{self, Details},
    prune::Approval,
    spec::unsupported,
};

const MIN_INTERVAL: Duration = Duration::from_millis(500);
/// The longest wait after a failure, unless `retryInterval` is set.
const MAX_RETRY_INTERVAL: Duration = Duration::from_secs(15);
/// The wait after a failure that may pass in a moment.
const BLOCKED_RETRY: Duration = Duration::from_secs(1);
/// As in Flux, the default timeout ends this long before the interval, and is at least this long.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(30);

pub(super) const PRUNE_FAILED: &str = "PruneFailed";

/// The result of an attempt.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Attempt {
    /// Empty if the source has none yet.
    pub revision: String,
    /// The commit that an OCI artifact was built from, or empty.
    pub origin_revision: String,
    pub outcome: Outcome,
    /// The time until the next attempt, if a change of the awaited objects starts one earlier.
    /// After a failure, the shortest wait for the server of a remote base.
    pub recheck: Option<Duration>,
    /// The objects that the Kustomization owns after the attempt. `None` if they did not change.
    pub inventory: Option<Vec<InventoryEntry>>,
    pub approval: Approval,
    /// The attempt has neither read nor changed an object on its cluster.
    pub is_untouched: bool,
    /// The new `status.clusterLabels`.
    pub cluster_labels: Option<ClusterLabels>,
    /// The new `status.applied`, if all objects are applied.
    pub applied: Option<Applied>,
    /// The new `status.openRequest`. An attempt that has applied all objects may also end the request.
    pub open_request: Option<OpenRequest>,
    /// The condition about objects that left Git, and wait for another owner.
    pub prune_wait: Option<Condition>,
    /// An attempt that has failed earlier leaves that condition as it is.
    pub has_planned_prune: bool,
    /// Set if the Kustomization has the hub's rights only until its namespace is switched.
    pub warning: Option<String>,
    /// The message about an object that another Kustomization took, and renders in another way.
    pub overlap: Option<String>,
    /// The condition about objects that no cluster can get.
    pub unplaceable: Option<Condition>,
    /// The new `status.sync` of an Application.
    pub sync: Option<SyncStatus>,
    pub caveats: Caveats,
    pub details: Details,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Outcome {
    /// `checked`: some objects had to be healthy, and are.
    Applied {
        checked: bool,
    },
    /// Applied, and objects are not healthy yet.
    Waiting(String),
    Failed {
        reason: &'static str,
        message: Message,
    },
    /// A failure that may pass in a moment.
    Blocked {
        reason: &'static str,
        message: Message,
    },
}

impl Outcome {
    /// The reason of a failure.
    pub fn obstacle(&self) -> Option<&'static str> {
        match self {
            Self::Failed { reason, .. } | Self::Blocked { reason, .. } => Some(reason),
            Self::Applied { .. } | Self::Waiting(_) => None,
        }
    }
}

impl Attempt {
    pub fn failed(revision: &str, reason: &'static str, message: impl Into<Message>) -> Self {
        Self::of(revision, Outcome::Failed { reason, message: message.into() })
    }

    pub fn blocked(revision: &str, reason: &'static str, message: impl Into<Message>) -> Self {
        Self::of(revision, Outcome::Blocked { reason, message: message.into() })
    }

    /// An object that no cluster can get also explains a wait for its health.
    pub fn with_unplaceable(mut self, unplaceable: Option<Condition>) -> Self {
        let is_applied = matches!(
            self.outcome,
            Outcome::Applied { .. }
                | Outcome::Waiting(_)
                | Outcome::Failed { reason: reason::HEALTH_CHECK_FAILED, .. }
        );
        if let Some(it) = unplaceable.as_ref().filter(|it| is_applied && it.reason == NEVER_PLACED)
        {
            self.outcome = Outcome::Failed { reason: NEVER_PLACED, message: it.to_message() };
        }
        Self { unplaceable, ..self }
    }

    pub fn of(revision: &str, outcome: Outcome) -> Self {
        let revision = revision.to_owned();
        Self {
            revision,
            origin_revision: String::new(),
            outcome,
            recheck: None,
            inventory: None,
            approval: Approval::Stays,
            is_untouched: false,
            applied: None,
            open_request: None,
            cluster_labels: None,
            prune_wait: None,
            has_planned_prune: false,
            warning: None,
            overlap: None,
            unplaceable: None,
            sync: None,
            caveats: Caveats::new(),
            details: Details::default(),
        }
    }
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    /// `None` if the status did not change.
    pub status: Option<KustomizationStatus>,
    /// An event: whether it is a warning, its reason and its message.
    pub event: Option<(bool, &'static str, String)>,
    /// Events about new faults that leave the Kustomization ready: reason and message.
    pub warnings: Vec<(&'static str, String)>,
}

pub(super) fn decide(before: &Kustomization, attempt: &Attempt, now: Timestamp) -> Plan {
    let mut status = before.status.clone();
    let generation = before.metadata.generation;
    status.observed_generation = generation;
    let requested = before.metadata.annotations.get(REQUESTED_AT);
    status.last_handled_reconcile_at = requested.cloned().or(status.last_handled_reconcile_at);
    if !attempt.revision.is_empty() {
        status.last_attempted_revision.clone_from(&attempt.revision);
    }
    if let Some(entries) = &attempt.inventory {
        status.inventory = Some(Inventory { entries: entries.clone() });
    }
    status.cluster_labels = attempt.cluster_labels.clone().or(status.cluster_labels);
    if attempt.applied.is_some() || attempt.open_request.is_some() {
        status.open_request.clone_from(&attempt.open_request);
    }
    status.applied = attempt.applied.clone().or(status.applied);
    status.sync = attempt.sync.clone().or(status.sync);
    if matches!(attempt.outcome, Outcome::Applied { .. }) {
        status.last_applied_revision.clone_from(&attempt.revision);
        status.last_applied_origin_revision.clone_from(&attempt.origin_revision);
    }
    let (holds, reason, message) = ready(attempt);
    let known = find_condition(&before.status.conditions, condition::READY);
    // Each commit gets its status, even if it fails like the one before.
    let has_changed = known.is_none_or(|it| it.reason != reason || it.message != *message)
        || status.last_attempted_revision != before.status.last_attempted_revision
        || status.last_handled_reconcile_at != before.status.last_handled_reconcile_at;
    // Every new source lacks an artifact at first. It reports a failed fetch itself.
    let awaits_source =
        matches!(attempt.outcome, Outcome::Blocked { reason: reason::ARTIFACT_FAILED, .. });
    let is_warning = holds == ConditionStatus::False && !reason::is_wait(reason);
    let event = (has_changed && !awaits_source).then(|| (is_warning, reason, message.text.clone()));
    let ready = Condition::new(condition::READY, holds, reason, &message).observed(generation);
    set_condition(&mut status.conditions, ready, now);
    for (kind, holds) in other_conditions(&attempt.outcome) {
        let Some((holds, reason)) = holds else {
            status.conditions.retain(|it| it.kind != kind);
            continue;
        };
        let it = Condition::new(kind, holds, reason, &message).observed(generation);
        set_condition(&mut status.conditions, it, now);
    }
    if attempt.has_planned_prune {
        removal::report_prune(&mut status.conditions, attempt.prune_wait.clone(), generation, now);
    }
    unsupported(before).report(&mut status.conditions, generation, now);
    tenancy::report(&mut status.conditions, attempt.warning.as_deref(), generation, now);
    status.stage = stages::report(&mut status.conditions, &before.metadata, &attempt.revision, now);
    history::record(&mut status, before, &attempt.revision, &attempt.details, now);
    let mut warnings = set_faults(&mut status, attempt, now);
    warnings.extend(caveats::report(&mut status.conditions, &attempt.caveats, generation, now));
    Plan { status: Some(status).filter(|it| *it != before.status), event, warnings }
}

/// Sets the conditions about faults of single objects. Returns the events about new ones.
fn set_faults(
    status: &mut KustomizationStatus,
    attempt: &Attempt,
    now: Timestamp,
) -> Vec<(&'static str, String)> {
    const SOLE_OWNER: &str = "SoleOwner";
    let overlap = attempt
        .overlap
        .as_ref()
        .map(|it| Condition::new(SOLE_OWNER, false, reason::OBJECT_CONFLICT, it));
    let mut events = Vec::new();
    for (kind, reason, found) in [
        (SOLE_OWNER, reason::OBJECT_CONFLICT, overlap),
        (PLACEABLE, NEVER_PLACED, attempt.unplaceable.clone()),
    ] {
        let Some(found) = found else {
            status.conditions.retain(|it| it.kind != kind);
            continue;
        };
        let is_new =
            find_condition(&status.conditions, kind).is_none_or(|it| it.message != found.message);
        events.extend(
            (is_new && found.reason != NEVER_PLACED).then(|| (reason, found.message.clone())),
        );
        set_condition(&mut status.conditions, found.observed(status.observed_generation), now);
    }
    events
}

fn ready(attempt: &Attempt) -> (ConditionStatus, &'static str, Message) {
    match &attempt.outcome {
        Outcome::Applied { .. } => {
            let hint = caveats::hint(attempt.caveats.values().flatten());
            let message = format!("Applied revision: {}{hint}", attempt.revision);
            (ConditionStatus::True, reason::RECONCILIATION_SUCCEEDED, message.into())
        }
        Outcome::Waiting(message) => {
            (ConditionStatus::Unknown, reason::PROGRESSING, message.into())
        }
        Outcome::Failed { reason, message } | Outcome::Blocked { reason, message } => {
            (ConditionStatus::False, *reason, message.clone())
        }
    }
}

/// Status and reason of a condition. `None` removes it.
type Holds = Option<(ConditionStatus, &'static str)>;

/// The conditions beside Ready that an attempt changes. One that is not listed stays as it was.
fn other_conditions(outcome: &Outcome) -> Vec<(&'static str, Holds)> {
    use ConditionStatus::{False, True, Unknown};
    let progressing = (condition::RECONCILING, Some((True, reason::PROGRESSING)));
    let retrying = (condition::RECONCILING, Some((True, reason::PROGRESSING_WITH_RETRY)));
    let moves = (condition::STALLED, None);
    match outcome {
        Outcome::Applied { checked } => {
            vec![
                ("Healthy", checked.then_some((True, "Succeeded"))),
                (condition::RECONCILING, None),
                moves,
            ]
        }
        Outcome::Waiting(_) => {
            vec![("Healthy", Some((Unknown, reason::PROGRESSING))), progressing, moves]
        }
        Outcome::Failed {
            reason:
                reason @ (condition::UNSUPPORTED
                | reason::ACCESS_DENIED
                | reason::SYNC_FAILED
                | reason::INVALID_CEL_EXPRESSION),
            ..
        } => {
            vec![(condition::RECONCILING, None), (condition::STALLED, Some((True, *reason)))]
        }
        Outcome::Failed { reason: reason::HEALTH_CHECK_FAILED, .. } => {
            vec![("Healthy", Some((False, reason::HEALTH_CHECK_FAILED))), retrying, moves]
        }
        Outcome::Failed { .. } | Outcome::Blocked { .. } => vec![retrying, moves],
    }
}

/// The time until the next attempt.
pub(super) fn requeue_after(spec: &KustomizationSpec, attempt: &Attempt) -> Duration {
    let interval =
        duration::parse_go(&spec.interval).unwrap_or(Duration::from_mins(1)).max(MIN_INTERVAL);
    let retry = spec.retry_interval.as_deref().and_then(duration::parse_go);
    match attempt.outcome {
        Outcome::Applied { .. } => interval,
        // Each change of a dependency starts an attempt. The run of a restored writer does not.
        Outcome::Blocked { reason: reason::DEPENDENCY_NOT_READY, .. } => {
            attempt.recheck.unwrap_or(interval).min(interval)
        }
        Outcome::Waiting(_) | Outcome::Blocked { .. } => {
            attempt.recheck.unwrap_or(BLOCKED_RETRY).min(interval)
        }
        Outcome::Failed { .. } => {
            let usual = retry.unwrap_or(interval.min(MAX_RETRY_INTERVAL)).max(MIN_INTERVAL);
            attempt.recheck.map_or(usual, |it| it.max(usual))
        }
    }
}

/// The time that objects may take to become healthy, or to be deleted.
pub(super) fn timeout(spec: &KustomizationSpec) -> Duration {
    let timeout = spec.timeout.as_deref().and_then(duration::parse_go);
    let interval = duration::parse_go(&spec.interval).unwrap_or_default();
    timeout.unwrap_or(interval.saturating_sub(TIMEOUT_MARGIN).max(TIMEOUT_MARGIN))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(count: u32) -> Vec<InventoryEntry> {
        (0..count).map(|it| InventoryEntry { id: it.to_string(), v: "v1".into() }).collect()
    }

    fn kustomization() -> Kustomization {
        let mut it = Kustomization::default();
        it.spec.source_ref.kind = "GitRepository".into();
        it
    }

    fn failed(reason: &'static str) -> Outcome {
        Outcome::Failed { reason, message: "why".into() }
    }

    /// The conditions after these outcomes, one after the other.
    fn conditions(outcomes: impl IntoIterator<Item = Outcome>) -> String {
        let mut it = kustomization();
        for outcome in outcomes {
            let plan = decide(&it, &Attempt::of("main@sha1:1", outcome), Timestamp::UNIX_EPOCH);
            it.status = plan.status.unwrap_or(it.status);
        }
        let all = it.status.conditions.iter();
        all.map(|it| format!("{}={:?}:{}", it.kind, it.status, it.reason))
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn conditions_match_flux() {
        use Outcome::{Applied, Waiting};
        insta::assert_snapshot!(conditions([Applied { checked: false }]), @"Ready=True:ReconciliationSucceeded");
        insta::assert_snapshot!(conditions([Applied { checked: true }]), @"Ready=True:ReconciliationSucceeded Healthy=True:Succeeded");
        insta::assert_snapshot!(conditions([Waiting("a".into())]), @"Ready=Unknown:Progressing Healthy=Unknown:Progressing Reconciling=True:Progressing");
        insta::assert_snapshot!(conditions([Applied { checked: true }, failed("BuildFailed")]), @"Ready=False:BuildFailed Healthy=True:Succeeded Reconciling=True:ProgressingWithRetry");
        insta::assert_snapshot!(conditions([failed(reason::HEALTH_CHECK_FAILED)]), @"Ready=False:HealthCheckFailed Healthy=False:HealthCheckFailed Reconciling=True:ProgressingWithRetry");
        insta::assert_snapshot!(conditions([failed("BuildFailed"), failed(condition::UNSUPPORTED)]), @"Ready=False:Unsupported Stalled=True:Unsupported");
        insta::assert_snapshot!(conditions([failed(reason::INVALID_CEL_EXPRESSION)]), @"Ready=False:InvalidCELExpression Stalled=True:InvalidCELExpression");
        insta::assert_snapshot!(conditions([failed(reason::ACCESS_DENIED)]), @"Ready=False:AccessDenied Stalled=True:AccessDenied");
        insta::assert_snapshot!(conditions([failed(condition::UNSUPPORTED), Applied { checked: false }]), @"Ready=True:ReconciliationSucceeded");
    }

    #[test]
    fn attempt_settles_in_one_round_with_one_event() {
        let mut it = kustomization();
        let attempt = Attempt {
            inventory: Some(entries(2)),
            ..Attempt::of("main@sha1:1", Outcome::Applied { checked: true })
        };
        let plan = decide(&it, &attempt, Timestamp::UNIX_EPOCH);
        assert!(plan.event.is_some());
        it.status = plan.status.unwrap();
        assert_eq!(decide(&it, &attempt, Timestamp::UNIX_EPOCH), Plan::default());
    }

    #[test]
    fn each_revision_gets_an_event_even_with_the_same_failure() {
        let mut it = kustomization();
        let now = Timestamp::UNIX_EPOCH;
        let attempt = |revision| Attempt::of(revision, failed("BuildFailed"));
        it.status = decide(&it, &attempt("1"), now).status.unwrap();
        assert_eq!(decide(&it, &attempt("1"), now).event, None);
        assert_eq!(
            decide(&it, &attempt("2"), now).event,
            Some((true, "BuildFailed", "why".into()))
        );
    }

    #[test]
    fn waiting_is_no_busy_loop() {
        let spec = KustomizationSpec { interval: "10m".into(), ..KustomizationSpec::default() };
        let blocked = Attempt::blocked("1", reason::DEPENDENCY_NOT_READY, String::new());
        assert_eq!(requeue_after(&spec, &blocked), Duration::from_mins(10));
        let failed = Attempt::failed("1", "BuildFailed", String::new());
        let busy = Attempt { recheck: Some(Duration::from_hours(1)), ..failed };
        assert_eq!(requeue_after(&spec, &busy), Duration::from_hours(1));
        assert_eq!(timeout(&spec), Duration::from_secs(570));
    }

    #[test]
    fn waiting_for_the_first_fetch_causes_no_event() {
        let attempt = Attempt::blocked("", reason::ARTIFACT_FAILED, "no artifact yet");
        let plan = decide(&kustomization(), &attempt, Timestamp::UNIX_EPOCH);
        assert!(plan.status.is_some() && plan.event.is_none());
    }

    #[test]
    fn warning_of_a_trusted_namespace_ends_with_the_switch() {
        let mut it = kustomization();
        let mut attempt = Attempt::of("main@sha1:1", Outcome::Applied { checked: false });
        attempt.warning = Some("switch it".into());
        it.status = decide(&it, &attempt, Timestamp::UNIX_EPOCH).status.unwrap();
        let found = find_condition(&it.status.conditions, "HubRights").unwrap();
        assert!(found.is_true() && found.message == "switch it");
        attempt.warning = None;
        it.status = decide(&it, &attempt, Timestamp::UNIX_EPOCH).status.unwrap();
        assert!(find_condition(&it.status.conditions, "HubRights").is_none());
    }

    #[test]
    fn failed_build_keeps_the_applied_objects() {
        let mut it = kustomization();
        it.status.inventory = Some(Inventory { entries: entries(2) });
        it.status.last_applied_revision = "main@sha1:1".into();
        let attempt = Attempt::failed("main@sha1:2", "BuildFailed", "a.yaml:3: no");
        let status = decide(&it, &attempt, Timestamp::UNIX_EPOCH).status.unwrap();
        assert_eq!(status.last_applied_revision, "main@sha1:1");
        assert_eq!(status.last_attempted_revision, "main@sha1:2");
        assert_eq!(status.inventory, it.status.inventory);
        let ready = find_condition(&status.conditions, "Ready").unwrap();
        assert_eq!(
            (ready.reason.as_str(), ready.message.as_str()),
            ("BuildFailed", "a.yaml:3: no")
        );
    }
}
