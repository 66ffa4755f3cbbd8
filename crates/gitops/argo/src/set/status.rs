//! The status of an ApplicationSet, in Argo CD's fields, from that of its Kustomization.

use kogge_api::{
    Condition, argo::APPLICATION, condition, find_condition, flux::Kustomization,
    kind::KUSTOMIZATION, reason,
};
use kogge_sync::inventory;
use serde_json::{Value, json};

const UP_TO_DATE: &str = "ApplicationSetUpToDate";

/// The reasons of `Ready` with which the generators have given no result.
const UNGENERATED: [&str; 3] =
    [reason::ARTIFACT_FAILED, reason::BUILD_FAILED, condition::UNSUPPORTED];

/// The status of a set that the hub cannot run.
pub fn stopped(why: &str) -> Value {
    json!({"conditions": conditions(&Condition::new(condition::READY, false, reason::BUILD_FAILED, why))})
}

/// `None` until the Kustomization has run with its present spec.
pub fn of(kustomization: &Kustomization) -> Option<Value> {
    let Kustomization { metadata, status, .. } = kustomization;
    let ready = find_condition(&status.conditions, condition::READY)?;
    let waiting = find_condition(&status.conditions, condition::PRUNED).filter(|_| ready.is_true());
    let keys = status.inventory.iter().flat_map(|it| &it.entries).filter_map(inventory::key);
    let resources = keys.filter(|it| KUSTOMIZATION.matches(it)).map(|key| {
        json!({"group": APPLICATION.group, "version": APPLICATION.version, "kind": APPLICATION.name,
            "namespace": key.namespace, "name": key.name})
    });
    let resources: Vec<Value> = resources.collect();
    let conditions = conditions(waiting.unwrap_or(ready));
    let is_current = status.observed_generation == metadata.generation || !ready.is_true();
    is_current.then(|| json!({"conditions": conditions, "resourcesCount": resources.len(), "resources": resources}))
}

fn conditions(ready: &Condition) -> Value {
    let (reason, message) = if ready.is_true() {
        (UP_TO_DATE, "all Applications are generated")
    } else {
        (ready.reason.as_str(), ready.message.as_str())
    };
    let condition = |kind: &str, holds: bool| {
        let status = if holds { "True" } else { "False" };
        json!({"type": kind, "status": status, "reason": reason, "message": message})
    };
    json!([
        condition("ErrorOccurred", !ready.is_true()),
        condition("ParametersGenerated", !UNGENERATED.contains(&reason)),
        condition("ResourcesUpToDate", ready.is_true()),
    ])
}
