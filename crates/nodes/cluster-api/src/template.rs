//! Describes the next node of a group, from its annotations and its infrastructure template. Pure.

use kogge_api::{fleet::Taint, nodes::NodeTemplate};
use kogge_model::{
    Labels, Quantity, labels_of, object,
    well_known::{ARCH_LABEL, OS_LABEL},
};
use kogge_provider::taints;
use serde_json::Value;

const PREFIX: &str = "capacity.cluster-autoscaler.kubernetes.io/";
const OPTIONS_PREFIX: &str = "cluster.x-k8s.io/autoscaling-options-";

/// The annotations with a quantity, and their resources.
const RESOURCES: [(&str, &str); 4] = [
    ("cpu", "cpu"),
    ("memory", "memory"),
    ("ephemeral-disk", "ephemeral-storage"),
    ("maxPods", "pods"),
];
const OTHER_ANNOTATIONS: [&str; 4] = ["gpu-type", "gpu-count", "labels", "taints"];

/// The labels that `status.nodeInfo` of a template sets, with cluster-autoscaler's defaults.
const PLATFORM: [(&str, &str, &str); 2] =
    [(ARCH_LABEL, "architecture", "amd64"), (OS_LABEL, "operatingSystem", "linux")];

/// The kubelet's default.
const PODS: &str = "110";

/// `infrastructure` is the status of the infrastructure template. Annotations override all else.
pub(crate) fn read(group: &Value, infrastructure: &Value) -> Result<NodeTemplate, String> {
    Ok(NodeTemplate {
        labels: labels(group, infrastructure)?,
        taints: read_taints(group)?,
        capacity: capacity(group, infrastructure)?,
    })
}

/// Returns a warning for each annotation of cluster-autoscaler that has no effect.
pub(crate) fn warnings(group: &Value) -> Vec<String> {
    let is_known = |name: &str| {
        OTHER_ANNOTATIONS.contains(&name) || RESOURCES.iter().any(|(known, _)| *known == name)
    };
    let is_unsupported = |key: &String| {
        key.starts_with(OPTIONS_PREFIX) || key.strip_prefix(PREFIX).is_some_and(|it| !is_known(it))
    };
    let keys = labels_of(object::at(group, "/metadata/annotations")).into_keys();
    let warn = |key| format!("the annotation {key} is unsupported, and has no effect");
    let mut warnings: Vec<String> = keys.filter(is_unsupported).map(warn).collect();
    if capacity_setting(group, "gpu-type").is_some()
        != capacity_setting(group, "gpu-count").is_some()
    {
        warnings.push(format!("the annotations {PREFIX}gpu-type and gpu-count work only together"));
    }
    warnings
}

fn capacity_setting<'a>(group: &'a Value, name: &str) -> Option<&'a str> {
    object::annotation(group, &format!("{PREFIX}{name}")).filter(|value| !value.is_empty())
}

fn entries<'a>(group: &'a Value, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    capacity_setting(group, name)
        .unwrap_or("")
        .split(',')
        .map(str::trim)
        .filter(|it| !it.is_empty())
}

fn wrong(name: &str, value: &str, form: &str) -> String {
    format!("correct the annotation {PREFIX}{name}: {value:?} is not {form}")
}

fn capacity(group: &Value, infrastructure: &Value) -> Result<Labels, String> {
    let mut capacity = Labels::from([("pods".to_owned(), PODS.to_owned())]);
    for (name, amount) in infrastructure["capacity"].as_object().into_iter().flatten() {
        capacity.insert(name.clone(), amount.as_str().map_or(amount.to_string(), str::to_owned));
    }
    let gpus = capacity_setting(group, "gpu-type").map(|resource| ("gpu-count", resource));
    for (name, resource) in RESOURCES.into_iter().chain(gpus) {
        let Some(text) = capacity_setting(group, name) else { continue };
        let amount = text.parse::<Quantity>().ok().filter(|it| Quantity::default() <= *it);
        // For cluster-autoscaler, zero is the same as no annotation.
        if amount.ok_or_else(|| wrong(name, text, "a quantity"))? != Quantity::default() {
            capacity.insert(resource.to_owned(), text.to_owned());
        }
    }
    Ok(capacity)
}

fn labels(group: &Value, infrastructure: &Value) -> Result<Labels, String> {
    let mut labels = labels_of(object::at(group, "/spec/template/metadata/labels"));
    labels.retain(|key, _| reaches_node(key));
    for (key, field, default) in PLATFORM {
        let value = infrastructure["nodeInfo"][field].as_str().filter(|it| !it.is_empty());
        labels.insert(key.to_owned(), value.unwrap_or(default).to_owned());
    }
    for entry in entries(group, "labels") {
        let (key, value) =
            entry.split_once('=').ok_or_else(|| wrong("labels", entry, "KEY=VALUE"))?;
        labels.insert(key.to_owned(), value.to_owned());
    }
    Ok(labels)
}

/// Whether Cluster API copies a label from a Machine to its Node.
fn reaches_node(key: &str) -> bool {
    let domain = key.split_once('/').map_or(key, |(domain, _)| domain);
    let is_within = |parent: &str| {
        domain.strip_suffix(parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    domain == "node-role.kubernetes.io"
        || is_within("node-restriction.kubernetes.io")
        || is_within("node.cluster.x-k8s.io")
}

fn read_taints(group: &Value) -> Result<Vec<Taint>, String> {
    let read = |of| {
        let [key, value, effect] =
            ["/key", "/value", "/effect"].map(|it| object::text(of, it).into());
        Taint { key, value, effect, time_added: None }
    };
    let mut all = object::items(group, "/spec/template/spec/taints").iter().map(read).collect();
    for entry in entries(group, "taints") {
        let taint =
            taints::parse(entry).ok_or_else(|| wrong("taints", entry, "KEY=VALUE:EFFECT"))?;
        taints::set(&mut all, taint);
    }
    Ok(all)
}
