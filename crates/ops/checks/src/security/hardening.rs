//! Advice for workloads beyond the Pod Security Standards. It spares the system's namespaces.

use kogge_api::Kind;
use kogge_model::json::{items, text};
use serde_json::{Value, json};

use super::template::{Container, Part};
use super::workloads::{self, Workload, sentences};
use crate::finding::Finding;
use crate::kinds::SERVICE_ACCOUNT;
use crate::snapshot::{Cluster, Snapshot};

pub const LIMIT_RANGE: Kind = Kind::namespaced("", "v1", "LimitRange", "limitranges");

/// The containers that the user wrote and that the filter selects.
fn containers(workload: Workload<'_>, selects: impl Fn(&Value) -> bool) -> Vec<Part<'_>> {
    let is_selected = |it: &Container<'_>| it.list != "ephemeralContainers" && selects(it.value);
    workload.template.containers().filter(is_selected).map(Part::Container).collect()
}

pub fn writable_root(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    const FIELD: &str = "securityContext.readOnlyRootFilesystem";
    let check = |workload: Workload<'_>| {
        let writable =
            containers(workload, |it| it["securityContext"]["readOnlyRootFilesystem"] != true);
        let message =
            sentences(writable.iter().map(|it| format!("{it} does not set {FIELD}=true")));
        let patches = writable.iter().filter_map(|it| it.set(FIELD, true.into())).collect();
        let advice =
            "Mount an emptyDir at each folder that the program writes, and then set the field.";
        (!writable.is_empty()).then(|| {
            workload.finding(message, advice, patches).show(workload.show_containers(FIELD))
        })
    };
    workloads::of_users(cluster).filter(|it| !it.template.is_windows()).filter_map(check).collect()
}

pub fn no_memory_limit(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let has_limit = |it: &Value| !it["resources"]["limits"]["memory"].is_null();
    let check = |workload: Workload<'_>| {
        if has_limit(workload.template.spec)
            || has_default_limit(cluster, workload.object.namespace())
        {
            return None;
        }
        let unlimited = containers(workload, |it| !has_limit(it));
        let message = sentences(
            unlimited.iter().map(|it| format!("{it} does not set resources.limits.memory")),
        );
        let advice =
            "Set a limit above the peak use, so that one container cannot exhaust its node.";
        (!unlimited.is_empty()).then(|| {
            workload
                .finding(message, advice, Vec::new())
                .show(workload.show_containers("resources"))
        })
    };
    workloads::of_users(cluster).filter_map(check).collect()
}

/// A LimitRange's `max` is also its default limit.
fn has_default_limit(cluster: &Cluster, namespace: &str) -> bool {
    let ranges = cluster.within(LIMIT_RANGE, namespace).iter();
    let mut limits =
        ranges.flat_map(|it| items(&it["spec"]["limits"])).filter(|it| it["type"] == "Container");
    limits.any(|it| !it["default"]["memory"].is_null() || !it["max"]["memory"].is_null())
}

/// A workload with its own ServiceAccount presumably calls the API, so only `default` counts.
pub fn default_token(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    const FIELD: &str = "automountServiceAccountToken";
    let check = |workload: Workload<'_>| {
        let spec = workload.template.spec;
        let names = [text(&spec["serviceAccountName"]), text(&spec["serviceAccount"])];
        let account = cluster.get(SERVICE_ACCOUNT, workload.object.namespace(), "default");
        let is_mounted = spec[FIELD].is_null() && account.is_none_or(|it| it[FIELD] != false);
        (is_mounted && names.iter().all(|it| matches!(*it, "" | "default"))).then(|| {
            workload.finding(
                "The pod mounts a token of the ServiceAccount default.".to_owned(),
                "Turn the mount off. If the program calls the Kubernetes API, give it a ServiceAccount of its own instead.",
                vec![json!({"spec": {FIELD: false}})],
            )
        })
    };
    workloads::of_users(cluster).filter_map(check).collect()
}

pub fn latest_image(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let check = |workload: Workload<'_>| {
        let moving = containers(workload, |it| is_latest(text(&it["image"])));
        let message = sentences(
            moving
                .iter()
                .map(|it| format!("{it} runs the newest build of {}", text(it.get("image")))),
        );
        let advice =
            "Name a version or a digest, so that every cluster runs the image that you tested.";
        (!moving.is_empty()).then(|| {
            workload.finding(message, advice, Vec::new()).show(workload.show_containers("image"))
        })
    };
    workloads::of_users(cluster).filter_map(check).collect()
}

/// A colon before the last slash belongs to the registry's port. `$` starts a variable.
fn is_latest(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or_default();
    !name.is_empty()
        && !name.contains(['@', '$'])
        && name.split_once(':').is_none_or(|(_, tag)| tag == "latest")
}
