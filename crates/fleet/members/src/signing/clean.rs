//! Decides when CertificateSigningRequests for other signers are removed. Pure.
//!
//! The times are those of the cleaner in kube-controller-manager.

use jiff::{SignedDuration, Timestamp};
use kogge_model::object;
use serde_json::Value;

/// The time after which an answered request is removed: approved and signed, denied or failed.
const ANSWERED_TTL: SignedDuration = SignedDuration::from_hours(1);

/// The time after which a request without an answer is removed.
const PENDING_TTL: SignedDuration = SignedDuration::from_hours(24);

/// Whether the request is old enough to be removed.
pub(super) fn is_outdated(request: &Value, now: Timestamp) -> bool {
    let conditions = request.pointer("/status/conditions").and_then(Value::as_array);
    let time = |it: &Value, field: &str| object::text(it, field).parse::<Timestamp>().ok();
    let is_refusal = |it: &Value| it["type"] == "Denied" || it["type"] == "Failed";
    let is_signed = !object::text(request, "/status/certificate").is_empty();
    let answer = conditions.into_iter().flatten().find(|it| is_refusal(it) || is_signed);
    let made = time(request, "/metadata/creationTimestamp");
    let (since, kept) = match answer {
        Some(it) => (time(it, "/lastUpdateTime").or(made), ANSWERED_TTL),
        None => (made, PENDING_TTL),
    };
    since.is_some_and(|it| kept < now.duration_since(it))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Whether a request that was made at the hour 0 and answered at the hour 10 is outdated.
    #[track_caller]
    fn check(kind: Option<&str>, certificate: &str, hour: i64, want: bool) {
        let condition = |it| json!({"type": it, "lastUpdateTime": "1970-01-01T10:00:00Z"});
        let request = json!({
            "metadata": {"creationTimestamp": "1970-01-01T00:00:00Z"},
            "status": {"certificate": certificate,
                "conditions": kind.into_iter().map(condition).collect::<Vec<_>>()},
        });
        let now = Timestamp::from_second(hour * 3600 + 1).expect("small");
        assert_eq!(is_outdated(&request, now), want, "{request}");
    }

    #[test]
    fn answered_request_is_kept_for_an_hour_and_an_open_one_for_a_day() {
        for (kind, certificate) in [("Approved", "pem"), ("Denied", ""), ("Failed", "")] {
            check(Some(kind), certificate, 10, false);
            check(Some(kind), certificate, 11, true);
        }
        check(None, "", 23, false);
        check(None, "", 24, true);
        // A signer may still be at work.
        check(Some("Approved"), "", 23, false);
        check(Some("Approved"), "", 24, true);
    }
}
