//! Checks Velero's kinds in `kogge-system`.

use kogge_api::velero::{BACKUP, GROUP, LOCATION, RESTORE};
use kogge_apiserver::{
    AdmissionRequest, Operation,
    status::{Cause, Failure},
};
use kogge_backup::names::FILESYSTEM;
use kogge_bucket::{Error, Location, Secrets};
use kogge_engine::HUB_USER;
use kogge_model::{object, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;

use crate::{faults::Faults, objects};

/// Whether the hub acts on the object of a request.
pub fn applies_to(request: &AdmissionRequest) -> bool {
    request.resource.group == GROUP && request.namespace.as_deref() == Some(SYSTEM_NAMESPACE)
}

pub fn review(request: &AdmissionRequest) -> Result<Vec<String>, Failure> {
    let kind = request.resource.kind.as_str();
    // The hub also stores the Backups of Velero, with any fields.
    if request.user.name == HUB_USER {
        return Ok(Vec::new());
    }
    let phase = object::text(&request.old, "/status/phase");
    if request.operation == Operation::Delete {
        let warning = "the files stay, and the Backup returns with the next listing of its \
                       location; to delete them, run: kogge backup delete NAME";
        let has_files = kind == BACKUP && matches!(phase, "Completed" | "PartiallyFailed");
        return Ok(Vec::from_iter(has_files.then(|| warning.to_owned())));
    }
    if [BACKUP, RESTORE].contains(&kind) && !objects::is_new(phase) {
        let warning = format!("this {kind} has begun and does not run again; create a new one");
        let has_changed = request.object["spec"] != request.old["spec"];
        return Ok(Vec::from_iter(has_changed.then_some(warning)));
    }
    let faults = Faults::of(kind, &request.object);
    if !faults.invalid.is_empty() {
        let cause = |fault: kogge_backup::FieldError| Cause {
            reason: "FieldValueInvalid",
            message: format!("Invalid value: {}", fault.reason),
            field: fault.field,
        };
        let causes = faults.invalid.into_iter().map(cause).collect();
        return Err(Failure::invalid(GROUP, kind, object::name(&request.object), causes));
    }
    let provider = (kind == LOCATION).then(|| unsupported_storage(&request.object["spec"]));
    Ok(faults.messages().into_iter().chain(provider.flatten()).collect())
}

/// Names an unsupported provider or setting. Other faults of a bucket may depend on its Secrets.
fn unsupported_storage(spec: &Value) -> Option<String> {
    // Without a credential the check would read those of the hub's process.
    let placeholder = b"[default]\naws_access_key_id=a\naws_secret_access_key=b\n".to_vec();
    let credential = (spec["provider"] != FILESYSTEM).then_some(placeholder);
    match Location::from_spec(spec, &Secrets { credential, ca: None }) {
        Err(error @ Error::Unsupported { .. }) => Some(error.to_string()),
        _ => None,
    }
}

/// The advice for a new object of Velero that no policy places.
pub fn advise(request: &AdmissionRequest) -> Option<String> {
    let kind = &request.resource.kind;
    (request.resource.group == GROUP && request.operation == Operation::Create).then(|| {
        format!("the hub itself acts on a {kind} only in the namespace {SYSTEM_NAMESPACE}")
    })
}
