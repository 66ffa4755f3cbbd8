//! The labels and annotations in which Karmada keeps its state. Pure.

use kogge_api::policy::is_record;
use kogge_model::{
    object::label,
    well_known::{BOOTSTRAPPING_LABEL, CONFLICT_RESOLUTION},
};
use serde_json::Value;

use crate::adopt::tool::{Tool, Unplaced};

/// The label of each object that Karmada owns on a cluster.
pub const MANAGED: &str = "karmada.io/managed";

pub static KARMADA: Tool = Tool {
    name: "Karmada",
    owns: |it| label(it, MANAGED) == Some("true"),
    // The name of Karmada's field manager is that of its binary, so its label identifies it.
    is_manager: |it| it["fieldsV1"]["f:metadata"]["f:labels"][format!("f:{MANAGED}")].is_object(),
    is_record: is_karmadas,
    is_removed: is_karmadas,
    successors: |it| it["metadata"]["managedFields"].clone(),
    unplaced,
};

/// Whether Karmada writes this key to objects on clusters.
fn is_karmadas(key: &str) -> bool {
    is_record(key) || key == MANAGED || key == CONFLICT_RESOLUTION
}

/// Whether the object is a part of Karmada or of its API server.
pub fn is_system(object: &Value) -> bool {
    let labels = ["karmada.io/system", "karmada.io/bootstrapping", BOOTSTRAPPING_LABEL];
    labels.iter().any(|it| label(object, it).is_some())
}

/// Whether the object is an EndpointSlice that Karmada has copied for a ServiceImport.
pub fn is_imported_slice(object: &Value) -> bool {
    let (key, manager) = kogge_agent::IMPORTED_SLICE_LABEL;
    label(object, key) == Some(manager)
}

fn unplaced(live: &Value) -> Unplaced {
    // Karmada stores the slices of an exported Service as works. They have the Service's labels.
    if live["kind"] == "EndpointSlice" && live["metadata"]["ownerReferences"].is_array() {
        return Unplaced::Foreign;
    }
    // Karmada creates each namespace on all clusters. kogge uses it when a workload arrives.
    // The hub imports slices under the same names, but the sandbox cannot read their sources.
    if live["kind"] == "Namespace" || is_imported_slice(live) {
        return Unplaced::NeededLater;
    }
    if is_system(live) { Unplaced::Unneeded } else { Unplaced::Needed }
}
