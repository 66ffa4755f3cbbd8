//! Reads the decisions of Karmada for a migration. Pure.

use kogge_model::{
    object::{annotation, text},
    well_known::{CLUSTER_POLICY_NAME, FOLLOWS_AUTOSCALERS, POLICY_NAME, POLICY_NAMESPACE},
};
use serde_json::{Value, json};

use super::replay::{self, InvalidCase};

/// Karmada removes the name of a deleted policy. The hub needs one to read the last placement.
const DELETED_POLICY: &str = "(deleted)";

/// Converts a binding of Karmada for [`super::handover::handed_over`]. Moves that are under way are left out.
pub fn from_karmada(original: &Value) -> Result<Value, InvalidCase> {
    let mut binding = json!(replay::binding(original)?);
    let spec = &mut binding["spec"];
    if spec["placement"].is_null() {
        spec["placement"] = original["spec"]["placement"].clone();
    }
    if let Some(fields) = spec.as_object_mut() {
        let unused = ["gracefulEvictionTasks", "replicaRequirements", "requiredBy"];
        fields.retain(|name, _| !unused.contains(&name.as_str()));
    }
    // Go omits a share of 0. A cluster without a share would get all replicas.
    if spec["replicas"].is_number() {
        for target in spec["clusters"].as_array_mut().into_iter().flatten() {
            target["replicas"] = target["replicas"].as_u64().unwrap_or(0).into();
        }
    }
    binding["metadata"]["labels"] = json!({FOLLOWS_AUTOSCALERS: "true"});
    if [POLICY_NAME, CLUSTER_POLICY_NAME].iter().all(|it| annotation(original, it).is_none()) {
        let annotations = &mut binding["metadata"]["annotations"];
        annotations[POLICY_NAME] = DELETED_POLICY.into();
        annotations[POLICY_NAMESPACE] = text(original, "/metadata/namespace").into();
    }
    Ok(binding)
}
