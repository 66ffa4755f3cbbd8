//! Deletes the content of terminating namespaces, and removes their finalizer when they are empty.
//!
//! `decide` has the rules. This file observes and applies.

pub(super) mod decide;
#[cfg(test)]
mod tests;

use kogge_model::json::strings;
use serde_json::{Value, json};

use self::decide::{Effect, Observed};
use super::{
    caller::{Caller, ResponseError, ignore_missing},
    graph::Graph,
    watch::Kinds,
};
use crate::object;

pub(super) const USER: &str = "system:serviceaccount:kube-system:namespace-controller";
pub(super) const KIND: &str = "/core/namespaces/";

/// Counts the objects of a namespace in the graph. `None` if the namespace does not exist.
pub(super) fn observe(
    graph: &Graph,
    kinds: &Kinds,
    caller: &Caller,
    name: &str,
    failure: Option<String>,
) -> Option<Observed> {
    let entry = caller.server.store().get(&format!("{KIND}{name}"))?;
    let namespace: Value = serde_json::from_slice(&entry.value).ok()?;
    let mut seen = Observed {
        terminating: object::is_terminating(&namespace),
        finalizers: strings(&namespace["spec"]["finalizers"]),
        conditions: namespace["status"]["conditions"].as_array().cloned().unwrap_or_default(),
        now: object::time(caller.server.state.now()),
        failure,
        ..Observed::default()
    };
    for item in graph.in_namespace(name) {
        let Some(resource) = kinds.get(&item.key.kind) else { continue };
        let count = seen.content.entry(resource.qualified()).or_default();
        count.all += 1;
        count.unmarked += usize::from(!item.deleting);
        for finalizer in &item.finalizers {
            *seen.held_by.entry(finalizer.clone()).or_default() += 1;
        }
    }
    Some(seen)
}

pub(super) async fn apply(
    caller: &Caller,
    kinds: &Kinds,
    name: &str,
    effect: &Effect,
) -> Result<(), ResponseError> {
    let itself = format!("/api/v1/namespaces/{name}");
    match effect {
        Effect::Empty(kind) => {
            let Some(resource) = kinds.values().find(|it| it.qualified() == *kind) else {
                return Ok(());
            };
            let options = json!({
                "apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": "Background",
            });
            caller.delete(&resource.path(Some(name), ""), &options).await
        }
        Effect::SetConditions(conditions) => {
            let patch = json!({"status": {"conditions": conditions}});
            ignore_missing(caller.patch(&format!("{itself}/status"), &patch).await)
        }
        Effect::Finalize(remaining) => {
            let body = json!({
                "apiVersion": "v1", "kind": "Namespace",
                "metadata": {"name": name}, "spec": {"finalizers": remaining},
            });
            ignore_missing(caller.put(&format!("{itself}/finalize"), &body).await)
        }
    }
}
