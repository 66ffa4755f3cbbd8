//! Computes the status of a source from the result of a fetch, with Flux's conditions. Pure.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Condition, ConditionStatus, ObjectMeta, condition, find_condition,
    flux::{Artifact, SourceStatus, VerificationMode},
    reason, set_condition,
};
use kogge_cosign::Proof;
use kogge_fetch::Retry;
use kogge_model::{duration, well_known::REQUESTED_AT};
use kogge_owners::tenancy;

use super::{
    failure::{Failure, INCLUDE_UNAVAILABLE, SOURCE_VERIFIED},
    unsupported::Unsupported,
};

const NEW_REVISION: &str = "NewRevision";

/// The shortest interval between two requests to a remote.
const MIN_INTERVAL: Duration = Duration::from_millis(500);

const OUTDATED: &str = "ArtifactOutdated";
const SUCCEEDED: &str = "Succeeded";

/// The conditions that describe only the last fetch.
const TRANSIENT: [&str; 6] = [
    condition::FETCH_FAILED,
    INCLUDE_UNAVAILABLE,
    reason::STORAGE_OPERATION_FAILED,
    OUTDATED,
    condition::RECONCILING,
    condition::STALLED,
];

/// The result of a fetch.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Fetched<Settings> {
    /// The artifact has no time yet.
    pub artifact: Artifact,
    pub settings: Settings,
    /// The checks of signatures that have passed, with their message. Only Git has a mode.
    pub verified: Option<(Option<VerificationMode>, String)>,
    /// Whether the local copy lacked the earlier artifact.
    pub was_lost: bool,
    /// Set if the GitRepository uses the hub's files or SSH keys, and loses this right when an
    /// administrator switches its namespace to the rights of a tenant.
    pub warning: Option<String>,
}

pub(super) struct Observed<'a, Settings> {
    pub metadata: &'a ObjectMeta,
    pub status: &'a SourceStatus<Settings>,
    pub unsupported: Unsupported,
    pub fetched: &'a Result<Fetched<Settings>, Failure>,
    pub now: Timestamp,
}

/// Whether the event is a warning, its reason and its message.
type Event = (bool, &'static str, String);

#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan<Settings> {
    /// `None` if the status did not change.
    pub status: Option<SourceStatus<Settings>>,
    pub event: Option<Event>,
}

pub(super) fn decide<S: Clone + PartialEq>(observed: &Observed<'_, S>) -> Plan<S> {
    let generation = observed.metadata.generation;
    let now = observed.now;
    let mut status = observed.status.clone();
    status.observed_generation = generation;
    let requested = observed.metadata.annotations.get(REQUESTED_AT);
    status.last_handled_reconcile_at = requested.cloned().or(status.last_handled_reconcile_at);
    let (conditions, event) = match observed.fetched {
        Ok(fetched) => succeed(&mut status, fetched, now),
        Err(failure) => fail(&mut status, failure),
    };
    // `SourceVerified` stays after a failure if it is true, since the artifact stays too.
    let is_stale = |condition: &Condition| {
        let is_verdict =
            condition.kind == SOURCE_VERIFIED && (observed.fetched.is_ok() || !condition.is_true());
        is_verdict || TRANSIENT.contains(&condition.kind.as_str())
    };
    status.conditions.retain(|it| !is_stale(it) || find_condition(&conditions, &it.kind).is_some());
    for it in conditions {
        set_condition(&mut status.conditions, it.observed(generation), now);
    }
    if let Ok(fetched) = observed.fetched {
        tenancy::report(&mut status.conditions, fetched.warning.as_deref(), generation, now);
    }
    observed.unsupported.report(&mut status.conditions, generation, now);
    Plan { status: Some(status).filter(|it| it != observed.status), event }
}

fn succeed<S: Clone>(
    status: &mut SourceStatus<S>,
    fetched: &Fetched<S>,
    now: Timestamp,
) -> (Vec<Condition>, Option<Event>) {
    let Artifact { revision, digest, .. } = &fetched.artifact;
    let known =
        status.artifact.take().filter(|it| it.revision == *revision && it.digest == *digest);
    let message = format!("stored artifact for revision '{revision}'");
    let had_failed = find_condition(&status.conditions, condition::READY)
        .is_some_and(|it| it.status == ConditionStatus::False);
    let event = match known {
        None => Some((false, reason::NEW_ARTIFACT, message.clone())),
        Some(_) => had_failed.then(|| (false, SUCCEEDED, message.clone())),
    };
    // A new time starts the Kustomizations that wait for a lost copy.
    let since = known.filter(|_| !fetched.was_lost).and_then(|it| it.last_update_time);
    let last_update_time = since.or(Some(now));
    status.artifact = Some(Artifact { last_update_time, ..fetched.artifact.clone() });
    status.observed = fetched.settings.clone();
    status.source_verification_mode = fetched.verified.as_ref().and_then(|(mode, _)| *mode);
    let holds = |kind, message: &str| Condition::new(kind, true, SUCCEEDED, message);
    let mut conditions =
        vec![holds(condition::READY, &message), holds(condition::ARTIFACT_IN_STORAGE, &message)];
    conditions.extend(fetched.verified.iter().map(|(_, text)| holds(SOURCE_VERIFIED, text)));
    (conditions, event)
}

fn fail<S>(status: &mut SourceStatus<S>, failure: &Failure) -> (Vec<Condition>, Option<Event>) {
    let Failure { condition, reason, message, revision, .. } = failure;
    let is_unverified = *condition == SOURCE_VERIFIED;
    let failed = |kind, holds: bool| Condition::new(kind, holds, reason, message);
    let mut conditions = vec![failed(condition::READY, false), failed(condition, !is_unverified)];
    conditions.push(if failure.is_stalled() {
        failed(condition::STALLED, true)
    } else {
        Condition::new(condition::RECONCILING, true, reason::PROGRESSING_WITH_RETRY, message)
    });
    if let Some((artifact, revision)) = status.artifact.as_mut().zip(revision.as_ref()) {
        if !is_unverified {
            conditions.extend(outdated(artifact, revision, failure.has_new_includes));
        } else if artifact.revision == *revision {
            // The key of the artifact in use is no longer trusted.
            status.source_verification_mode = None;
            Proof::record(None, &mut artifact.metadata);
        }
    }
    let is_new = find_condition(&status.conditions, condition::READY)
        .is_none_or(|it| it.message != *message);
    (conditions, is_new.then(|| (true, *reason, message.clone())))
}

/// The condition of an artifact that `revision` could not replace.
fn outdated(artifact: &Artifact, revision: &str, has_new_includes: bool) -> Option<Condition> {
    let (reason, message) = if artifact.revision != revision {
        (NEW_REVISION, format!("new upstream revision '{revision}'"))
    } else if has_new_includes {
        ("IncludeChange", "an included source has changed".to_owned())
    } else {
        return None;
    };
    Some(Condition::new(OUTDATED, true, reason, message))
}

/// The status during a slow fetch. `None` unless the spec is new.
pub(super) fn progressing<S: Clone>(
    metadata: &ObjectMeta,
    status: &SourceStatus<S>,
    now: Timestamp,
) -> Option<SourceStatus<S>> {
    let generation = metadata.generation;
    let mut status = (status.observed_generation < generation).then(|| status.clone())?;
    status.conditions.retain(|it| it.kind != condition::STALLED);
    for (kind, holds) in [
        (condition::READY, ConditionStatus::Unknown),
        (condition::RECONCILING, ConditionStatus::True),
    ] {
        let it = Condition::new(kind, holds, reason::PROGRESSING, "fetching the source");
        set_condition(&mut status.conditions, it.observed(generation), now);
    }
    Some(status)
}

/// The time until the next fetch of any kind of source. `retry` is set if the last one has failed,
/// and `conditions` are those from before it.
pub fn time_until_fetch(
    interval: Option<&str>,
    retry: Option<Retry>,
    metadata: &ObjectMeta,
    conditions: &[Condition],
    now: Timestamp,
) -> Duration {
    let interval = interval.and_then(duration::parse_go).unwrap_or(Duration::from_mins(1));
    let interval = interval.max(MIN_INTERVAL);
    let failed = find_condition(conditions, condition::READY)
        .filter(|it| it.status == ConditionStatus::False);
    let since = failed.and_then(|it| it.last_transition_time).unwrap_or(now);
    let lasted = now.duration_since(since).try_into().unwrap_or_default();
    retry.map_or(interval, |it| {
        it.wait(lasted, interval, (&metadata.namespace, &metadata.name, now))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    type Outcome = Result<Fetched<()>, Failure>;

    fn fetched(revision: &str, digest: &str) -> Fetched<()> {
        let artifact =
            Artifact { revision: revision.into(), digest: digest.into(), ..Artifact::default() };
        Fetched { artifact, ..Fetched::default() }
    }

    fn failure(condition: &'static str, reason: &'static str) -> Failure {
        Failure::new(condition, reason, "it failed".into())
    }

    fn plan(status: &SourceStatus<()>, fetched: &Outcome, second: i64) -> Plan<()> {
        let unsupported = Unsupported::of("GitRepository", &json!({}));
        let metadata = &ObjectMeta::default();
        let now = Timestamp::from_second(second).unwrap();
        decide(&Observed { metadata, status, unsupported, fetched, now })
    }

    /// Checks the conditions and the event after a fetch, and that a second such fetch changes
    /// nothing.
    #[track_caller]
    fn check(status: &mut SourceStatus<()>, fetched: &Outcome, want: &str, event: &str) {
        let first = plan(status, fetched, 1);
        *status = first.status.unwrap();
        let shown = |it: &Condition| format!("{}{}", if it.is_true() { "" } else { "!" }, it.kind);
        assert_eq!(status.conditions.iter().map(shown).collect::<Vec<_>>().join(" "), want);
        assert_eq!(first.event.map_or("", |it| it.1), event);
        assert_eq!(plan(status, fetched, 2), Plan::default());
    }

    const STORED: &str = "Ready ArtifactInStorage";

    #[test]
    fn failure_keeps_the_artifact_and_success_clears_the_failure() {
        let mut it = SourceStatus::default();
        check(&mut it, &Ok(fetched("v1", "a")), STORED, "NewArtifact");
        let gone = Err(failure(condition::FETCH_FAILED, "Gone"));
        check(&mut it, &gone, "!Ready ArtifactInStorage FetchFailed Reconciling", "Gone");
        assert_eq!(it.artifact.as_ref().unwrap().revision, "v1");
        let refused = Err(Failure::unsupported("no".into()));
        check(&mut it, &refused, "!Ready ArtifactInStorage FetchFailed Stalled", "Unsupported");
        check(&mut it, &Ok(fetched("v1", "a")), STORED, "Succeeded");
    }

    #[test]
    fn new_include_makes_a_new_artifact_or_outdates_the_old_one() {
        let mut it = SourceStatus::default();
        check(&mut it, &Ok(fetched("v1", "a")), STORED, "NewArtifact");
        let failed = Failure {
            has_new_includes: true,
            ..failure(reason::STORAGE_OPERATION_FAILED, "Copy").at("v1")
        };
        let want = "!Ready ArtifactInStorage StorageOperationFailed Reconciling ArtifactOutdated";
        check(&mut it, &Err(failed), want, "Copy");
        check(&mut it, &Ok(fetched("v1", "b")), STORED, "NewArtifact");
    }

    #[test]
    fn artifact_stays_verified_until_its_own_signature_fails() {
        let mut it = SourceStatus::default();
        let verified = Some((Some(VerificationMode::Head), String::new()));
        let good = Ok(Fetched { verified, ..fetched("v1", "a") });
        check(&mut it, &good, "Ready ArtifactInStorage SourceVerified", "NewArtifact");
        let bad = |revision| Err(failure(SOURCE_VERIFIED, "Bad").at(revision));
        check(&mut it, &bad("v2"), "!Ready ArtifactInStorage !SourceVerified Reconciling", "Bad");
        assert_eq!(it.source_verification_mode, Some(VerificationMode::Head));
        assert_eq!(plan(&it, &bad("v1"), 3).status.unwrap().source_verification_mode, None);
        check(&mut it, &Ok(fetched("v1", "a")), STORED, "Succeeded");
    }

    #[test]
    fn restored_copy_gets_a_new_time_without_an_event() {
        let status = plan(&SourceStatus::default(), &Ok(fetched("v1", "a")), 1).status.unwrap();
        let restored = plan(&status, &Ok(Fetched { was_lost: true, ..fetched("v1", "a") }), 5);
        let time = restored.status.unwrap().artifact.unwrap().last_update_time.unwrap();
        assert_eq!((time.as_second(), restored.event), (5, None));
    }

    #[test]
    fn only_the_fetch_of_a_new_spec_reports_progress() {
        let mut status = SourceStatus::<()>::default();
        let metadata = ObjectMeta { generation: 1, ..ObjectMeta::default() };
        let during = progressing(&metadata, &status, Timestamp::UNIX_EPOCH).unwrap();
        assert!(find_condition(&during.conditions, condition::RECONCILING).unwrap().is_true());
        status.observed_generation = 1;
        assert_eq!(progressing(&metadata, &status, Timestamp::UNIX_EPOCH), None);
    }

    #[test]
    fn failed_source_waits_as_long_as_it_has_failed() {
        let failed = Err(failure(condition::FETCH_FAILED, "Gone"));
        let status = plan(&SourceStatus::default(), &failed, 0).status.unwrap();
        let wait = |interval, retry, second| {
            let now = Timestamp::from_second(second).unwrap();
            time_until_fetch(
                Some(interval),
                retry,
                &ObjectMeta::default(),
                status.conditions.as_slice(),
                now,
            )
            .as_secs()
        };
        assert_eq!(wait("1s", None, 100), 1);
        assert_eq!(wait("10m", Some(Retry::Soon), 0), 1);
        assert!((100..125).contains(&wait("10m", Some(Retry::Soon), 100)));
        assert!((60..75).contains(&wait("1s", Some(Retry::Late), 0)));
    }
}
