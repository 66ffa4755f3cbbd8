//! Validates objects after their types have been checked. Each fault is a cause of a 422, worded as
//! in Kubernetes.
//!
//! `custom` checks against the schema. For built-in kinds, `workloads`, `pods`, `objects` and
//! others check the fields, with the helpers in `causes` and `texts`, and `updates` the immutable fields. Checks that need the
//! state of a cluster are left to the clusters. A fault that the stored object already has is not
//! reported, so that rules may become stricter.

mod admission;
mod autoscaling;
pub(super) mod causes;
mod containers;
pub(super) mod custom;
mod endpoints;
mod environment;
mod formats;
mod jobs;
mod labels;
mod metadata;
mod mounts;
mod networking;
mod objects;
mod pods;
mod rbac;
mod resources;
mod schedule;
mod scheduling;
mod security;
mod services;
mod storage;
#[cfg(test)]
mod tests;
pub(super) mod texts;
mod updates;
mod volumes;
mod workloads;

use kogge_model::{json::entries, object::group_of, well_known::RBAC_GROUP};
use serde_json::Value;

use self::causes::Causes;
use super::{Type, intake::Kind, path::Path};
use crate::status::Cause;

/// In these groups a finalizer needs a domain, unless it is one of Kubernetes.
const STRICT_FINALIZERS: [&str; 9] = [
    "",
    "apps",
    "autoscaling",
    "batch",
    "discovery.k8s.io",
    "networking.k8s.io",
    RBAC_GROUP,
    "scheduling.k8s.io",
    "storage.k8s.io",
];

/// Validates the metadata of any object, except its name.
pub fn metadata(object: &Value) -> Vec<Cause> {
    let mut causes = Causes::default();
    metadata::validate(&object["metadata"], &Path::Root.field("metadata"), &mut causes);
    causes.done()
}

/// Validates a resource list by the rules for `spec.hard` of a ResourceQuota.
pub fn quota_limits(limits: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Causes::default();
    resources::quota(limits, &Path::Root.field(field), &mut causes);
    causes.done()
}

/// Validates `object`. `old` is the object that it replaces, if any.
pub fn validate(kind: Kind, ty: Type, object: &Value, old: Option<&Value>) -> Vec<Cause> {
    if kind.custom {
        return custom::validate(ty, object, old);
    }
    if old.is_some_and(|old| checked_fields(object).eq(checked_fields(old))) {
        return Vec::new();
    }
    let group = group_of(kind.api_version);
    let mut found = faults(group, kind.kind, object);
    if let Some(old) = old {
        if !found.is_empty() {
            let known = faults(group, kind.kind, old);
            found.retain(|it| !known.contains(it));
        }
        let mut causes = Causes::default();
        updates::validate(group, kind.kind, object, old, &mut causes);
        found.extend(causes.done());
    }
    found
}

/// No rule of a built-in kind reads the status or the field managers.
fn checked_fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let content = entries(object).filter(|(field, _)| *field != "status" && *field != "metadata");
    content.chain(entries(&object["metadata"]).filter(|(field, _)| *field != "managedFields"))
}

/// Validates an object of a built-in kind, without regard to the stored one.
pub fn faults(group: &str, kind: &str, object: &Value) -> Vec<Cause> {
    let mut causes = Causes::default();
    let spec = Path::Root.field("spec");
    let is_strict = STRICT_FINALIZERS.contains(&group);
    let rule: texts::Rule = if is_strict { texts::finalizer } else { texts::label_key };
    causes.text(&object["metadata"], &Path::Root.field("metadata"), "finalizers", rule);
    match group {
        "" => objects::validate(kind, object, &mut causes),
        "apps" | "batch" => workloads::validate(kind, object, &mut causes),
        "networking.k8s.io" => networking::validate(kind, object, &mut causes),
        "admissionregistration.k8s.io" => admission::validate(kind, object, &mut causes),
        RBAC_GROUP => rbac::validate(kind, object, &mut causes),
        "autoscaling" | "policy" => autoscaling::validate(kind, object, &mut causes),
        "storage.k8s.io" if kind == "StorageClass" => storage::storage_class(object, &mut causes),
        "storage.k8s.io" if kind == "CSIDriver" => {
            storage::driver(&object["spec"], &spec, &mut causes);
        }
        "discovery.k8s.io" => endpoints::slice(object, &mut causes),
        "node.k8s.io" => scheduling::runtime_class(object, &mut causes),
        "coordination.k8s.io" => {
            causes.within(&object["spec"], &spec, "leaseDurationSeconds", 1, i64::MAX);
            causes.not_negative(&object["spec"], &spec, "leaseTransitions");
        }
        "scheduling.k8s.io" if kind == "PriorityClass" => {
            scheduling::priority_class(object, &mut causes);
        }
        _ => {}
    }
    causes.done()
}
