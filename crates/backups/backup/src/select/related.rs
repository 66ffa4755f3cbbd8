//! The objects that an object needs. Velero calls them additional items.

use kogge_model::{
    json::{items, text},
    object::namespace,
};
use serde_json::Value;

use crate::{
    ObjectRef,
    resources::{BINDINGS, CLAIMS, CLUSTER_ROLES, PODS, PRIORITY_CLASSES, VOLUMES},
};

/// Returns a pod's claims and PriorityClass, a bound claim's volume, or a binding's ClusterRole.
pub(crate) fn related(resource: &str, object: &Value) -> Vec<ObjectRef> {
    let spec = &object["spec"];
    let mut all = match resource {
        PODS => {
            let claim = |volume: &Value| {
                let name = text(&volume["persistentVolumeClaim"]["claimName"]);
                ObjectRef::new(CLAIMS, namespace(object), name)
            };
            let class = ObjectRef::new(PRIORITY_CLASSES, "", text(&spec["priorityClassName"]));
            items(&spec["volumes"]).iter().map(claim).chain([class]).collect()
        }
        CLAIMS if object["status"]["phase"] == "Bound" => {
            vec![ObjectRef::new(VOLUMES, "", text(&spec["volumeName"]))]
        }
        BINDINGS => vec![ObjectRef::new(CLUSTER_ROLES, "", text(&object["roleRef"]["name"]))],
        _ => Vec::new(),
    };
    all.retain(|it| !it.name.is_empty());
    all
}
