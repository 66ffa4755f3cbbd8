//! An administrator's consent that a configuration of admission, or Pod Security, acts on the hub.
//!
//! Without the annotation these objects are only templates for clusters.

use kogge_apiserver::{
    AdmissionRequest, ApiServer, Operation, RequestInfo, admission::GROUP, status::Failure,
};
use kogge_model::{
    json::{items, text},
    object,
};
use serde_json::Value;

use super::{invalid, invalid_value};

pub const ENFORCE: &str = kogge_model::well_known::ENFORCE_ON_HUB;

/// The annotation with the cluster that has the Services of a configuration's webhooks.
pub(super) const WEBHOOK_CLUSTER: &str = "kogge.dev/webhook-cluster";

pub(super) fn is_given(object: &Value) -> bool {
    object::annotation(object, ENFORCE) == Some("true")
}

/// Refuses changes by other users, and a consent that could have no effect. Returns warnings.
pub(super) fn review(
    request: &AdmissionRequest,
    server: &ApiServer,
) -> Result<Vec<String>, Failure> {
    let resource = &request.resource;
    let new = &request.object;
    let old = &*request.old;
    let mark = object::annotation(new, ENFORCE);
    let is_new_mark =
        request.operation != Operation::Delete && mark != object::annotation(old, ENFORCE);
    let needs_admin = match (resource.group.as_str(), resource.kind.as_str()) {
        (GROUP, _) => is_given(new) || is_given(old),
        ("", "Namespace") => is_new_mark,
        _ => return Ok(Vec::new()),
    };
    let all = || "*".to_owned();
    let everything = RequestInfo {
        is_resource: true,
        verb: all(),
        group: all(),
        resource: all(),
        ..RequestInfo::default()
    };
    if needs_admin && !server.allows(&request.user, &everything) {
        let why = format!(
            "the annotation {ENFORCE} decides on the writes of all users, so this change needs the role cluster-admin"
        );
        return Err(resource.forbidden(&request.name, &why));
    }
    if let Some((annotation, why)) = fault(new, is_new_mark) {
        let value = object::annotation(new, annotation).unwrap_or_default();
        return Err(invalid(
            request,
            vec![invalid_value(format!("metadata.annotations[{annotation}]"), value, why)],
        ));
    }
    Ok(if is_given(new) { warnings(new, server) } else { Vec::new() })
}

fn services(configuration: &Value) -> impl Iterator<Item = &Value> {
    items(&configuration["webhooks"])
        .iter()
        .map(|it| &it["clientConfig"])
        .filter(|it| it["service"].is_object())
}

fn fault(object: &Value, is_new_mark: bool) -> Option<(&'static str, &'static str)> {
    match object::annotation(object, ENFORCE)? {
        "true" if object::text(object, "/kind").starts_with("MutatingAdmissionPolicy") => {
            Some((ENFORCE, "the hub cannot run a MutatingAdmissionPolicy; use a mutating webhook"))
        }
        "true" => (services(object).next().is_some()
            && object::annotation(object, WEBHOOK_CLUSTER).is_none())
        .then_some((
            WEBHOOK_CLUSTER,
            "the hub runs no Services; name the cluster that has that of the webhook",
        )),
        "false" => None,
        _ => is_new_mark.then_some((ENFORCE, "must be true or false")),
    }
}

fn warnings(object: &Value, server: &ApiServer) -> Vec<String> {
    let stored = |group: &str, plural: &str, name: &str| {
        let key = server
            .registry()
            .stored()
            .find(|it| it.group == group && it.plural == plural)?
            .key(None, name);
        serde_json::from_slice::<Value>(&server.store().get(&key)?.value).ok()
    };
    let mut all = Vec::new();
    if let Some(name) = object["spec"]["policyName"].as_str()
        && !stored(GROUP, "validatingadmissionpolicies", name).is_some_and(|it| is_given(&it))
    {
        all.push(format!(
            "the binding has no effect on the hub until the policy {name} has {ENFORCE}=true too"
        ));
    }
    if let Some(name) = object::annotation(object, WEBHOOK_CLUSTER)
        && stored(kogge_api::kind::CLUSTER.group, "clusters", name).is_none()
    {
        all.push(format!(
            "{WEBHOOK_CLUSTER}: the fleet has no cluster {name:?}, so calls of its webhooks fail"
        ));
    }
    let webhooks = items(&object["webhooks"]).iter().flat_map(|it| items(&it["rules"]));
    let rules = webhooks.chain(items(&object["spec"]["matchConstraints"]["resourceRules"]));
    if rules.flat_map(|it| items(&it["resources"])).any(|it| text(it).starts_with("pods/")) {
        all.push("a request for a running pod, such as exec or an eviction, passes only the rules of its cluster".to_owned());
    }
    if services(object).any(|it| it.get("caBundle").is_some()) {
        all.push("clientConfig.caBundle has no effect for a Service, which the hub reaches through the API server of its cluster".to_owned());
    }
    all
}
