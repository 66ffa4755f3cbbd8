//! The reason why an object was not restored, and whether a later round repeats it.

use kogge_api::reason;
use kogge_backup::Problem;
use kogge_model::secrets::without_values_of;
use serde_json::Value;

use super::checkpoint::{RefusedPolicy, Retry};
use crate::api::Refusal;

const POLICY_REFUSED: &str = "PolicyRefused";

#[derive(Clone, Debug)]
pub struct Failure {
    pub problem: Problem,
    pub retry: Retry,
    pub is_denied: bool,
}

impl Failure {
    pub fn new(problem: Problem, retry: Retry) -> Self {
        Self { problem, retry, is_denied: false }
    }

    /// `object` is the one that was sent. The values of a Secret are removed from the message.
    pub fn of(refusal: &Refusal, action: &str, object: &Value) -> Self {
        let message = format!("{action}: {}", without_values_of(object, refusal.message.clone()));
        let problem = Problem::new(&refusal.reason, message);
        Self { problem, retry: retry(refusal), is_denied: refusal.is_denied() }
    }

    /// The failure of an object that would be placed without a policy of the same restore.
    pub fn without(policy: &RefusedPolicy) -> Self {
        let message = format!("it was not restored, since {} has failed", policy.at);
        let retry = if policy.is_deferred { Retry::UntilLastRound } else { Retry::Never };
        Self::new(Problem::new(POLICY_REFUSED, message), retry)
    }

    pub fn unserved(problem: Problem) -> Self {
        let is_starting = problem.reason == reason::API_UNAVAILABLE;
        let retry = if is_starting { Retry::UntilLastRound } else { Retry::WhileOthersAdvance };
        Self::new(problem, retry)
    }
}

/// Admission may depend on other objects, but the validation of a kind does not. Webhooks and
/// admission policies can use the status of a failed validation too.
fn retry(refusal: &Refusal) -> Retry {
    let is_admission = ["admission webhook", "AdmissionPolicy"];
    let is_admission = is_admission.iter().any(|it| refusal.message.contains(it));
    match refusal.code {
        _ if refusal.is_unavailable() => Retry::UntilLastRound,
        _ if refusal.is_denied() => Retry::Never,
        Some(403 | 404 | 409) => Retry::WhileOthersAdvance,
        _ if is_admission => Retry::WhileOthersAdvance,
        _ => Retry::Never,
    }
}
