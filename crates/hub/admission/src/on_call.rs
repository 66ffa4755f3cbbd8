//! The verb `operate`: the part of `patch` that on-call duty needs.
//!
//! It cordons, drains, freezes, approves and undoes. It changes no other field, since a Cluster's
//! labels and credentials decide where the Secrets of the fleet go.

use kogge_api::{
    Kind,
    approval::ApprovalKind,
    kind::{CLUSTER, CLUSTER_ROLLOUT, FEDERATION, HELM_RELEASE, KUSTOMIZATION, ROLLOUT},
};
use kogge_apiserver::{AdmissionRequest, ApiServer, Operation, RequestInfo, status::Failure};
use kogge_model::{
    ObjectKey,
    well_known::{CORDON_TAINT, OPEN_UNTIL},
};
use kogge_state::{adopt::is_reapplied, rollouts::OPERATE};
use serde_json::{Map, Value};

pub const KINDS: [Kind; 6] =
    [CLUSTER, CLUSTER_ROLLOUT, FEDERATION, HELM_RELEASE, KUSTOMIZATION, ROLLOUT];

fn is_operated(group: &str, resource: &str, subresource: &str) -> bool {
    subresource.is_empty() && KINDS.iter().any(|it| it.group == group && it.plural == resource)
}

pub(super) fn lesser_verb(request: &RequestInfo) -> Option<&'static str> {
    let is_patch = request.is_resource && request.verb == "patch";
    (is_patch && is_operated(&request.group, &request.resource, &request.subresource))
        .then_some(OPERATE)
}

/// Checks the update of a user who has no other right to it.
pub(super) fn review(request: &AdmissionRequest, server: &ApiServer) -> Result<(), Failure> {
    let resource = &request.resource;
    let user = &request.user;
    let namespace = request.namespace.as_deref().unwrap_or_default();
    let may = |verb: &str| {
        let key = ObjectKey::new(&resource.group, &resource.kind, namespace, &request.name);
        server.allows(user, &RequestInfo::of_object(verb, &resource.plural, &key))
    };
    if request.operation != Operation::Update
        || !is_operated(&resource.group, &resource.plural, &request.subresource)
        || may("patch")
        || may("update")
    {
        return Ok(());
    }
    let old = &*request.old;
    let new = &request.object;
    // An apply gives its author fields, and accepts an adopted cluster.
    let is_applied = !request.is_partial || is_reapplied(old) != is_reapplied(new);
    let field = first_difference(&fixed(old), &fixed(new));
    let Some(field) = field.or(is_applied.then(|| ".metadata.managedFields".to_owned())) else {
        return Ok(());
    };
    Err(Failure::forbidden(format!(
        "{}: {} may cordon, drain, freeze, approve and undo; other changes need the right to patch {}",
        field.trim_start_matches('.'),
        user.name,
        resource.plural
    )))
}

/// An object without the fields that the verb may change.
fn fixed(object: &Value) -> Value {
    let is_request = |name: &str| name == OPEN_UNTIL || ApprovalKind::of(name).is_some();
    let mut rest = object.clone();
    let mut retain = |path: &str, stays: &dyn Fn(&str) -> bool| {
        if let Some(Value::Object(fields)) = rest.pointer_mut(path) {
            fields.retain(|name, _| stays(name));
        }
    };
    retain("/metadata", &|it| !["generation", "managedFields", "resourceVersion"].contains(&it));
    retain("/metadata/annotations", &|it| !is_request(it));
    if object["kind"] == CLUSTER.name {
        retain("/spec/changes", &|it| it != "freezes");
        if let Some(Value::Array(taints)) = rest.pointer_mut("/spec/taints") {
            taints.retain(|it| it["key"] != CORDON_TAINT);
        }
    }
    rest
}

/// A path such as `.spec.id`. An empty map or list is the same as none.
fn first_difference(old: &Value, new: &Value) -> Option<String> {
    if old.is_object() || new.is_object() {
        let mut names = [old, new].into_iter().filter_map(Value::as_object).flat_map(Map::keys);
        return names
            .find_map(|it| Some(format!(".{it}{}", first_difference(&old[it], &new[it])?)));
    }
    let is_empty = |it: &Value| it.is_null() || it.as_array().is_some_and(Vec::is_empty);
    (old != new && !(is_empty(old) && is_empty(new))).then(String::new)
}
