//! Keeps the backup of a cluster from giving rights on the hub. The users of a cluster can write any
//! mark there, and its roles were never meant for the fleet.

use kogge_api::hub_annotations;
use kogge_model::{
    object::{self, namespace},
    well_known::{RBAC_GROUP, SYSTEM_NAMESPACE},
};
use serde_json::Value;

use crate::resources::{BINDINGS, CLUSTER_ROLES};

pub(super) fn remove_marks(object: &mut Value) {
    if let Some(Value::Object(all)) = object.pointer_mut("/metadata/annotations") {
        all.retain(|name, _| hub_annotations::may_copy(name));
    }
}

/// Whether an object would give rights in the whole fleet, or configure it. Flux's objects in a
/// `trusted` namespace act as the hub, and so does each user who may write them.
pub(super) fn reaches_fleet(resource: &str, object: &Value, trusted: &[String]) -> bool {
    let group = object::group(object);
    let is_trusted =
        namespace(object).starts_with("kube-") || trusted.iter().any(|it| it == namespace(object));
    let is_hub_kind = group.ends_with(".karmada.io")
        || ["kogge.dev", "federation.k8s.io"].contains(&group)
        || object["kind"] == "ClusterAutoscaler";
    let mut labels = object["metadata"]["labels"].as_object().into_iter().flat_map(|it| it.keys());
    resource == BINDINGS
        || resource == CLUSTER_ROLES && labels.any(|it| it.contains("aggregate-to"))
        || namespace(object) == SYSTEM_NAMESPACE
        || is_trusted && (group == RBAC_GROUP || group.ends_with(".fluxcd.io"))
        || namespace(object).is_empty() && is_hub_kind
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn backup_of_a_cluster_brings_none_of_the_hubs_annotations() {
        for name in hub_annotations::ALL.into_iter().chain(hub_annotations::GRANTS) {
            let mut object = json!({"metadata": {"annotations": {name: "a", "own": "b"}}});
            remove_marks(&mut object);
            assert_eq!(object["metadata"]["annotations"], json!({"own": "b"}));
        }
    }
}
