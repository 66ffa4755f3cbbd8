//! Computes the status of a GitRepository from the result of a fetch. Pure.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Condition, find_condition,
    flux::{Artifact, GitRepository, GitRepositorySpec, GitObserved, SourceStatus},
    parse_duration, set_condition,
};
use kogge_client::chain;
use kogge_git::{FetchError, Revision};
use serde_json::json;

use super::unsupported::Unsupported;
use crate::tenancy;

/// The shortest interval between two requests to a remote.
const MIN_INTERVAL: Duration = Duration::from_millis(500);
/// The longest wait after a failure.
const MAX_RETRY_INTERVAL: Duration = Duration::from_secs(15);

const UNSUPPORTED: &str = "Unsupported";

/// Conditions that a success removes.
const FAILURES: [&str; 3] = ["FetchFailed", "Reconciling", "Stalled"];

/// The annotation that requests a reconcile now, as `flux reconcile` sets it.
pub(crate) const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";

/// Why nothing was fetched. The reason is one of Flux's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub reason: &'static str,
    pub message: String,
}

impl Failure {
    /// Whether only a change of the GitRepository helps.
    fn needs_a_change(&self) -> bool {
        [UNSUPPORTED, "URLInvalid"].contains(&self.reason)
    }
}

/// The result of a fetch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fetched {
    pub revision: Revision,
    /// Git's id of the commit's tree: `sha1:<hex>`. Empty if the tree is too large to be read.
    pub digest: String,
    /// Set if the GitRepository uses the hub's files or SSH keys, and loses this right when an
    /// administrator switches its namespace to the rights of a tenant.
    pub warning: Option<String>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    /// `None` if the status did not change.
    pub status: Option<SourceStatus<GitObserved>>,
    /// An event: whether it is a warning, its reason and its message.
    pub event: Option<(bool, &'static str, String)>,
}

pub(super) fn decide(
    before: &GitRepository,
    fetched: &Result<Fetched, Failure>,
    now: Timestamp,
) -> Plan {
    let mut status = before.status.clone();
    let generation = before.metadata.generation;
    status.observed_generation = generation;
    let requested = before.metadata.annotations.get(REQUESTED_AT);
    status.last_handled_reconcile_at = requested.cloned().or(status.last_handled_reconcile_at);
    let mut event = None;
    let failed = |it: &Failure, kind: &str, is_true: bool| {
        Condition::new(kind, is_true, it.reason, it.message.as_str()).observed(generation)
    };
    match fetched {
        Ok(Fetched { revision, digest, warning }) => {
            let message = format!("stored artifact for revision '{}'", revision.label);
            if status.artifact.as_ref().is_none_or(|it| it.revision != revision.label) {
                status.artifact = Some(Artifact {
                    revision: revision.label.clone(),
                    last_update_time: Some(now),
                    ..Artifact::default()
                });
                event = Some((false, "NewArtifact", message.clone()));
            }
            if let Some(artifact) = &mut status.artifact {
                artifact.digest.clone_from(digest);
            }
            status.conditions.retain(|it| !FAILURES.contains(&it.kind.as_str()));
            tenancy::report(&mut status.conditions, warning.as_deref(), generation, now);
            for kind in ["Ready", "ArtifactInStorage"] {
                let it = Condition::new(kind, true, "Succeeded", message.as_str());
                set_condition(&mut status.conditions, it.observed(generation), now);
            }
        }
        Err(failure) => {
            let known = find_condition(&before.status.conditions, "Ready");
            if known.is_none_or(|it| it.message != failure.message) {
                event = Some((true, failure.reason, failure.message.clone()));
            }
            set_condition(&mut status.conditions, failed(failure, "Ready", false), now);
            set_condition(&mut status.conditions, failed(failure, "FetchFailed", true), now);
            let [kind, other] = if failure.needs_a_change() {
                ["Stalled", "Reconciling"]
            } else {
                ["Reconciling", "Stalled"]
            };
            set_condition(&mut status.conditions, failed(failure, kind, true), now);
            status.conditions.retain(|it| it.kind != other);
        }
    }
    unsupported(&before.spec).report(&mut status.conditions, generation, now);
    Plan { status: Some(status).filter(|it| *it != before.status), event }
}

/// The time until the next fetch.
pub(super) fn time_until_fetch(spec: &GitRepositorySpec, failed: bool) -> Duration {
    let interval =
        parse_duration(&spec.interval).unwrap_or(Duration::from_mins(1)).max(MIN_INTERVAL);
    if failed { interval.min(MAX_RETRY_INTERVAL) } else { interval }
}

fn unsupported(spec: &GitRepositorySpec) -> Unsupported {
    Unsupported::of("GitRepository", &json!(spec))
}

/// Returns the reason why nothing may be fetched, if the GitRepository has unsupported fields.
pub(super) fn refusal(spec: &GitRepositorySpec) -> Option<Failure> {
    let message = unsupported(spec).refusal()?;
    Some(Failure { reason: UNSUPPORTED, message })
}

pub(super) fn failure(error: &FetchError) -> Failure {
    let reason = match error {
        FetchError::AuthRefused { .. }
        | FetchError::HostKey { .. }
        | FetchError::BadCredentials { .. } => "AuthenticationFailed",
        FetchError::BadUrl { .. } => "URLInvalid",
        FetchError::Store { .. } => "StorageOperationFailed",
        _ => "GitOperationFailed",
    };
    Failure { reason, message: chain(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fetched() -> Fetched {
        let revision = Revision { commit: "c0ffee".into(), label: "main@sha1:c0ffee".into() };
        Fetched { revision, digest: "sha1:7ea".into(), warning: None }
    }

    #[test]
    fn fetch_settles_in_one_round_with_one_event() {
        let now = Timestamp::UNIX_EPOCH;
        let mut it = GitRepository::default();
        let plan = decide(&it, &Ok(fetched()), now);
        assert!(plan.event.is_some());
        it.status = plan.status.unwrap();
        let artifact = it.status.artifact.as_ref().unwrap();
        assert_eq!((artifact.digest.as_str(), artifact.last_update_time), ("sha1:7ea", Some(now)));
        assert_eq!(decide(&it, &Ok(fetched()), now), Plan::default());
    }

    #[test]
    fn failure_keeps_the_artifact_and_success_clears_the_failure() {
        let now = Timestamp::UNIX_EPOCH;
        let mut it = GitRepository::default();
        it.status = decide(&it, &Ok(fetched()), now).status.unwrap();
        let gone = Failure { reason: "GitOperationFailed", message: "gone".into() };
        it.status = decide(&it, &Err(gone.clone()), now).status.unwrap();
        assert_eq!(it.status.artifact.as_ref().unwrap().revision, "main@sha1:c0ffee");
        assert!(!find_condition(&it.status.conditions, "Ready").unwrap().is_true());
        assert_eq!(decide(&it, &Err(gone), now), Plan::default());
        it.status = decide(&it, &Ok(fetched()), now).status.unwrap();
        assert!(find_condition(&it.status.conditions, "FetchFailed").is_none());
    }

    #[test]
    fn sub_minute_intervals_are_kept() {
        let every = |it: &str| GitRepositorySpec { interval: it.into(), ..Default::default() };
        assert_eq!(time_until_fetch(&every("1s"), false), Duration::from_secs(1));
        assert_eq!(time_until_fetch(&every("10m"), true), MAX_RETRY_INTERVAL);
    }

    #[test]
    fn unsupported_fields_are_named() {
        let mut it = GitRepository::default();
        it.spec.provider = Some("azure".into());
        it.spec.recurse_submodules = true;
        let refused = refusal(&it.spec).unwrap();
        let message =
            "spec.recurseSubmodules is not supported yet; nothing is fetched while it is set";
        assert_eq!((refused.reason, refused.message.as_str()), ("Unsupported", message));
        it.status = decide(&it, &Err(refused), Timestamp::UNIX_EPOCH).status.unwrap();
        for kind in ["Unsupported", "Stalled"] {
            assert!(find_condition(&it.status.conditions, kind).is_some_and(Condition::is_true));
        }
        it.spec = GitRepositorySpec { provider: Some("generic".into()), ..Default::default() };
        it.status = decide(&it, &Ok(fetched()), Timestamp::UNIX_EPOCH).status.unwrap();
        let kinds: Vec<&str> = it.status.conditions.iter().map(|it| it.kind.as_str()).collect();
        assert_eq!(kinds, ["Ready", "ArtifactInStorage"]);
    }
}
