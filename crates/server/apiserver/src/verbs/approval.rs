//! Rules for the status of a CertificateSigningRequest.
//!
//! An approver writes the conditions Approved and Denied through `approval`. A signer writes the
//! certificate through `status`. Each also needs its verb on the signer: `approve` or `sign`.

use kogge_model::well_known::CERTIFICATES_GROUP;
use serde_json::Value;

use crate::{
    authz,
    call::Call,
    object,
    registry::Resource,
    request::RequestInfo,
    status::{Cause, Failure},
};

const DECISIONS: [&str; 2] = ["Approved", "Denied"];
/// Conditions that stay once they are set.
const FINAL: [&str; 3] = ["Approved", "Denied", "Failed"];

pub(super) fn is_signing_request(resource: &Resource) -> bool {
    resource.is(CERTIFICATES_GROUP, "certificatesigningrequests")
}

/// Checks a write to `approval` or `status`, and sets missing times of conditions.
pub(super) fn checked(call: &Call, mut request: Value, live: &Value) -> Result<Value, Failure> {
    let approves = call.info.subresource == "approval";
    if approves || request["status"] != live["status"] {
        let signer = live["spec"]["signerName"].as_str().unwrap_or_default();
        check_right(call, if approves { "approve" } else { "sign" }, signer)?;
    }
    // The embedder's own signer approves and signs in one write.
    let may_decide = approves || call.user.is_master();
    let faults = [
        ("status.conditions", fault_of_conditions(&request, live, may_decide)),
        ("status.certificate", fault_of_certificate(&request, live, approves)),
    ];
    let cause = |(field, why): (&str, Option<String>)| {
        let message = format!("Forbidden: {}", why?);
        Some(Cause { reason: "FieldValueForbidden", message, field: field.to_owned() })
    };
    let causes: Vec<Cause> = faults.into_iter().filter_map(cause).collect();
    if !causes.is_empty() {
        return Err(Failure::invalid(CERTIFICATES_GROUP, &call.resource.kind, call.name(), causes));
    }
    set_times(&mut request, &object::time(call.state.now()));
    Ok(request)
}

/// A role names the signer itself, or all signers of its domain: `example.com/*`.
fn check_right(call: &Call, verb: &str, signer: &str) -> Result<(), Failure> {
    let check = |name: &str| {
        let info = RequestInfo {
            is_resource: true,
            verb: verb.into(),
            group: CERTIFICATES_GROUP.into(),
            resource: "signers".into(),
            name: Some(name.to_owned()),
            ..RequestInfo::default()
        };
        authz::check(&*call.state.authorizer, &call.user, &info)
    };
    let domain = signer.split('/').next().unwrap_or_default();
    check(&format!("{domain}/*")).or_else(|_| check(signer))
}

fn fault_of_conditions(request: &Value, live: &Value, may_decide: bool) -> Option<String> {
    let has = |object: &Value, kind: &str| !conditions(object, kind).is_empty();
    if DECISIONS.iter().all(|it| has(request, it)) {
        return Some("a request cannot be both Approved and Denied".into());
    }
    FINAL.iter().find_map(|kind| {
        let why = match conditions(request, kind)[..] {
            [] if has(live, kind) => "cannot be removed",
            [_, _, ..] => "is listed twice",
            [one] if one["status"] != "True" => "must have the status True",
            [one] if !may_decide && DECISIONS.contains(kind) && conditions(live, kind) != [one] => {
                "can only be written through the subresource approval"
            }
            _ => return None,
        };
        Some(format!("the condition {kind} {why}"))
    })
}

fn fault_of_certificate(request: &Value, live: &Value, approves: bool) -> Option<String> {
    let [new, old] = [request, live].map(|it| it["status"]["certificate"].as_str().unwrap_or(""));
    if new == old {
        None
    } else if approves {
        Some("the certificate can only be written through the subresource status".into())
    } else {
        (!old.is_empty()).then(|| "an issued certificate cannot be changed".into())
    }
}

fn conditions<'a>(request: &'a Value, kind: &str) -> Vec<&'a Value> {
    let all = request["status"]["conditions"].as_array().into_iter().flatten();
    all.filter(|it| it["type"] == kind).collect()
}

fn set_times(request: &mut Value, now: &str) {
    let conditions = request.pointer_mut("/status/conditions").and_then(Value::as_array_mut);
    for condition in conditions.into_iter().flatten() {
        for field in ["lastUpdateTime", "lastTransitionTime"] {
            if condition[field].is_null() {
                condition[field] = now.into();
            }
        }
    }
}
