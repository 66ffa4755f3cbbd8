//! Decides about one request for a user's client certificate. Pure.
//!
//! Admission applies the same rules to a new request, so that its author gets the error at once.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_apiserver::{
    pki::{Authority, KeyUsage, UserRequest},
    status::{Cause, Failure},
};
use kogge_model::{object, well_known::CERTIFICATES_GROUP};
use serde_json::{Value, json};

use super::KIND;
use crate::reserved_users::check_name;

const SIGNER: &str = "kubernetes.io/kube-apiserver-client";

/// The lifetimes of kube-controller-manager's certificates. The longest is the default.
const MIN_LIFE: Duration = Duration::from_mins(10);
const MAX_LIFE: Duration = Duration::from_hours(365 * 24);

/// The checked spec of a request.
struct Spec {
    request: UserRequest,
    usages: Vec<KeyUsage>,
    life: Duration,
}

impl Spec {
    fn of(object: &Value) -> Result<Self, Failure> {
        let name = object::name(object);
        let spec = &object["spec"];
        let invalid = |field: &str, why: &str| {
            let message = format!("Invalid value: {why}");
            let cause = Cause { reason: "FieldValueInvalid", message, field: field.to_owned() };
            Failure::invalid(CERTIFICATES_GROUP, KIND, name, vec![cause])
        };
        let pem = STANDARD.decode(object::text(spec, "/request")).unwrap_or_default();
        let request = UserRequest::parse(&pem).map_err(|why| invalid("spec.request", why))?;
        let is_free = request.user.check_unreserved().and_then(|()| check_name(&request.user));
        is_free.map_err(|why| {
            Failure::forbidden(format!("{KIND} {name:?} is forbidden: spec.request: {why}"))
        })?;
        let usages = usages(&spec["usages"]).map_err(|why| invalid("spec.usages", &why))?;
        let seconds = spec["expirationSeconds"].as_i64().map(|it| u64::try_from(it).unwrap_or(0));
        let life = seconds.map_or(MAX_LIFE, Duration::from_secs);
        if life < MIN_LIFE {
            return Err(invalid("spec.expirationSeconds", "must be at least 600 (10 minutes)"));
        }
        Ok(Self { request, usages, life })
    }
}

fn usages(listed: &Value) -> Result<Vec<KeyUsage>, String> {
    const CLIENT: &str = "client auth";
    let listed = listed.as_array().into_iter().flatten().filter_map(Value::as_str);
    if !listed.clone().any(|it| it == CLIENT) {
        return Err(format!("must contain {CLIENT:?}"));
    }
    let usage = |name| match name {
        "digital signature" => Ok(KeyUsage::DigitalSignature),
        "key encipherment" => Ok(KeyUsage::KeyEncipherment),
        other => Err(format!("{other:?}: must be {CLIENT}, digital signature or key encipherment")),
    };
    listed.filter(|it| *it != CLIENT).map(usage).collect()
}

/// Checks a new request. Returns a warning if the hub will not sign it as it is written.
pub fn review(request: &Value) -> Result<Option<String>, Failure> {
    let signer = object::text(request, "/spec/signerName");
    if signer != SIGNER {
        let warning = format!("the hub does not sign for {signer}; users need the signer {SIGNER}");
        return Ok(signer.starts_with("kubernetes.io/").then_some(warning));
    }
    let warning = "spec.expirationSeconds: the certificate will be valid for 365 days only";
    Ok((Spec::of(request)?.life > MAX_LIFE).then(|| warning.to_owned()))
}

/// The patch for the status of an approved request: its certificate, or the condition Failed.
/// `None` for all other requests. `issued` returns the time of issue for a user.
pub(super) fn decide(
    request: &Value,
    authority: &Authority,
    issued: impl Fn(&str) -> Timestamp,
) -> Option<Value> {
    let mut conditions = request.pointer("/status/conditions")?.as_array()?.clone();
    let has = |kind: &str| conditions.iter().any(|it| it["type"] == kind && it["status"] == "True");
    let is_answered =
        has("Denied") || has("Failed") || !object::text(request, "/status/certificate").is_empty();
    if request["spec"]["signerName"] != SIGNER || !has("Approved") || is_answered {
        return None;
    }
    let certificate = Spec::of(request).map_err(|it| it.message).and_then(|spec| {
        let now = issued(&spec.request.user.name);
        let signed =
            authority.certify_user(&spec.request, &spec.usages, now, spec.life.min(MAX_LIFE));
        signed.map_err(|error| kogge_model::chain(&error))
    });
    let status = match certificate {
        Ok(pem) => json!({"certificate": STANDARD.encode(pem)}),
        Err(message) => {
            conditions.push(json!({"type": "Failed", "status": "True",
                "reason": "SignerValidationFailure", "message": message}));
            json!({"conditions": conditions})
        }
    };
    // Another request may have taken the name meanwhile.
    Some(json!({"metadata": {"uid": object::uid(request)}, "status": status}))
}

#[cfg(test)]
mod tests {
    use kogge_apiserver::pki;

    use super::*;

    /// The new status of a stored request for a group. Checks that it is the last one.
    fn status(group: &str, conditions: &[&str]) -> Option<Value> {
        let now = Timestamp::from_second(1_800_000_000).unwrap();
        let authority = Authority::create("test", now).unwrap();
        let pem = STANDARD.encode(pki::request("jane", group).unwrap().request_pem);
        let conditions: Value =
            conditions.iter().map(|it| json!({"type": it, "status": "True"})).collect();
        let mut request = json!({"status": {"conditions": conditions},
            "spec": {"signerName": SIGNER, "request": pem, "usages": ["client auth"]}});
        let status = decide(&request, &authority, |_| now)?["status"].take();
        request["status"].as_object_mut().unwrap().extend(status.as_object().unwrap().clone());
        assert_eq!(decide(&request, &authority, |_| now), None);
        Some(status)
    }

    #[test]
    fn only_approved_requests_are_signed() {
        assert!(status("team", &["Approved"]).unwrap()["certificate"].is_string());
        for conditions in [&[][..], &["Denied"], &["Approved", "Denied"], &["Approved", "Failed"]] {
            assert_eq!(status("team", conditions), None, "{conditions:?}");
        }
    }

    #[test]
    fn request_of_an_older_release_for_a_reserved_group_fails() {
        let status = status("system:masters", &["Approved"]).unwrap();
        assert_eq!(status["conditions"][1]["type"], "Failed");
        assert!(status["certificate"].is_null());
    }
}
