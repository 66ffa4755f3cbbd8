//! Protects the limits of a namespace from its own users: its FederatedResourceQuotas, its Pod
//! Security level, and the annotations that give more rights on clusters.
//!
//! A user may have every right in a namespace, and in Kubernetes that includes the Namespace object
//! itself. So these changes need the right in the whole fleet.

use kogge_api::tenant::{self, TenantPolicy};
use kogge_apiserver::{AdmissionRequest, Operation, RequestInfo, status::Failure};
use kogge_model::object;
use kogge_placement::reserved::{ALLOW_OVERWRITE, RESERVED};
use kogge_state::{context::Context, policies};

/// The labels that Pod Security admission enforces, each with its strictest value.
const POD_SECURITY: [(&str, &str); 2] = [
    ("pod-security.kubernetes.io/enforce", "restricted"),
    ("pod-security.kubernetes.io/enforce-version", "latest"),
];

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let resource = &request.resource;
    let effect = match (resource.group.as_str(), resource.kind.as_str()) {
        _ if request.user.is_master() => None,
        ("", "Namespace") => namespace_change(request).or_else(|| policy_left(request, hub)),
        (policies::GROUP, "FederatedResourceQuota") => quota_change(request),
        _ => None,
    };
    let Some(effect) = effect else { return Ok(()) };
    let verb = if request.operation == Operation::Delete { "delete" } else { "patch" };
    let everywhere = RequestInfo {
        is_resource: true,
        verb: verb.to_owned(),
        group: resource.group.clone(),
        resource: resource.plural.clone(),
        ..RequestInfo::default()
    };
    if hub.server.allows(&request.user, &everywhere) {
        return Ok(());
    }
    let name = &request.user.name;
    let plural = &resource.plural;
    Err(Failure::forbidden(format!(
        "{effect}; to change it, {name} needs the right to {verb} {plural} in the whole fleet"
    )))
}

fn namespace_change(request: &AdmissionRequest) -> Option<String> {
    let old = &*request.old;
    let new = &request.object;
    let is_changed = |name: &&str| object::annotation(new, name) != object::annotation(old, name);
    let annotation = [RESERVED, ALLOW_OVERWRITE].into_iter().find(is_changed);
    let annotation = annotation.filter(|_| request.operation != Operation::Delete).map(|it| {
        format!("annotation {it} gives the users of a namespace more rights on clusters")
    });
    // An absent label is no lower bound, since a cluster may have a stricter default.
    let may_loosen = |(name, strictest): &(&str, &str)| {
        ![object::label(old, name), Some(*strictest)].contains(&object::label(new, name))
    };
    let label = POD_SECURITY.into_iter().find(may_loosen);
    let label = label.filter(|_| request.operation == Operation::Update);
    annotation.or(label.map(|it| format!("label {} limits the pods of a namespace", it.0)))
}

/// New labels must not take a namespace out of its TenantPolicy.
fn policy_left(request: &AdmissionRequest, hub: &Context) -> Option<String> {
    let selects = |policy: &TenantPolicy, namespace| {
        policy.spec.selects(&request.name, &policies::labels(namespace))
    };
    let all = hub.cache.shared_all::<TenantPolicy>(tenant::KIND);
    let left = all.iter().find(|it| selects(it, &request.old) && !selects(it, &request.object))?;
    (request.operation == Operation::Update)
        .then(|| format!("TenantPolicy {} selects this namespace by a label", left.metadata.name))
}

fn quota_change(request: &AdmissionRequest) -> Option<String> {
    // With an owner, the garbage collector would delete the quota.
    let is_changed = ["/spec", "/metadata/ownerReferences"]
        .iter()
        .any(|it| request.object.pointer(it) != request.old.pointer(it));
    (request.operation != Operation::Create && is_changed)
        .then(|| "a FederatedResourceQuota limits the users of its namespace".to_owned())
}
