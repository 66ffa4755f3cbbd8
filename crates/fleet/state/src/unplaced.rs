//! Pods, Namespaces and roles that the hub stores, but does not place.

use kogge_model::{
    ObjectKey, command, json, object,
    well_known::{RBAC_GROUP, UNPLACED},
};
use serde_json::Value;

/// Returns the message for such an object that must not be placed. `None` for all others.
pub fn explain(template: &Value) -> Option<String> {
    if object::group(template) == RBAC_GROUP || ObjectKey::of(template).is_namespace() {
        let reason = object::annotation(template, UNPLACED)?;
        let kind = json::text(&template["kind"]);
        return Some(format!(
            "the hub does not place a {kind} with the annotation {UNPLACED} ({reason:?}); to place \
             it, remove the annotation"
        ));
    }
    if !kogge_sync::pod::is_pod(template) {
        return None;
    }
    if !object::text(template, "/spec/nodeName").is_empty() {
        let message = "the hub does not place a Pod with spec.nodeName, since a node belongs to one \
                       cluster; use spec.nodeSelector, or create the Pod in the cluster's context \
                       (kogge kubeconfig)";
        return Some(message.to_owned());
    }
    let reason = object::annotation(template, UNPLACED)?;
    let namespace = object::namespace(template);
    let name = object::name(template);
    Some(format!(
        "the hub does not place a Pod with the annotation {UNPLACED} ({reason:?}); to start it, \
         run: {run}",
        run = command!("kubectl annotate pod {} -n {} {}-", name, namespace, UNPLACED)
    ))
}
