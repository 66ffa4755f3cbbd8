//! Pods and their templates.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{fraction, volumes};
use crate::path::Path;

/// Deprecated node labels.
const DEPRECATED_LABELS: [(&str, &str); 8] = [
    ("beta.kubernetes.io/arch", "deprecated since v1.14; use \"kubernetes.io/arch\" instead"),
    ("beta.kubernetes.io/os", "deprecated since v1.14; use \"kubernetes.io/os\" instead"),
    (
        "failure-domain.beta.kubernetes.io/region",
        "deprecated since v1.17; use \"topology.kubernetes.io/region\" instead",
    ),
    (
        "failure-domain.beta.kubernetes.io/zone",
        "deprecated since v1.17; use \"topology.kubernetes.io/zone\" instead",
    ),
    (
        "beta.kubernetes.io/instance-type",
        "deprecated since v1.17; use \"node.kubernetes.io/instance-type\" instead",
    ),
    ("app.kubernetes.io/created-by", "deprecated since v1.9"),
    (
        "scheduler.alpha.kubernetes.io/preferAvoidPods",
        "deprecated since v1.22; use Taints and Tolerations instead",
    ),
    ("node-role.kubernetes.io/master", "use \"node-role.kubernetes.io/control-plane\" instead"),
];
const DEPRECATED_ANNOTATIONS: [(&str, &str); 3] = [
    (
        "scheduler.alpha.kubernetes.io/critical-pod",
        "non-functional in v1.16+; use the \"priorityClassName\" field instead",
    ),
    (
        "security.alpha.kubernetes.io/sysctls",
        "non-functional in v1.11+; use the \"sysctls\" field instead",
    ),
    (
        "security.alpha.kubernetes.io/unsafe-sysctls",
        "non-functional in v1.11+; use the \"sysctls\" field instead",
    ),
];
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

fn deprecated_label(key: &str) -> Option<&'static str> {
    DEPRECATED_LABELS.into_iter().find(|(label, _)| *label == key).map(|(_, advice)| advice)
}

/// Warnings about the pod or pod template at `path`.
pub fn warn(pod: &Value, path: &Path, found: &mut Vec<String>) {
    let spec = &pod["spec"];
    let at = path.field("spec");
    nodes(spec, &at, found);
    let meta = &pod["metadata"]["annotations"];
    let annotations = path.field("metadata");
    let annotations = annotations.field("annotations");
    for (key, why) in DEPRECATED_ANNOTATIONS.into_iter().filter(|(key, _)| !meta[*key].is_null()) {
        found.push(format!("{}: {why}", annotations.key(key)));
    }
    volumes::warn(spec, &at, found);
    duplicates(spec, "hostAliases", "ip", &at, found);
    duplicates(spec, "imagePullSecrets", "name", &at, found);
    let secrets = at.field("imagePullSecrets");
    for (index, _) in items(spec, "imagePullSecrets")
        .iter()
        .enumerate()
        .filter(|(_, secret)| text(secret, "name").is_empty())
    {
        found.push(format!("{}: invalid empty name \"\"", secrets.index(index).field("name")));
    }
    for kind in ["initContainers", "containers", "ephemeralContainers"] {
        let path = at.field(kind);
        for (index, container) in items(spec, kind).iter().enumerate() {
            let path = path.index(index);
            fractions(container, &path, found);
            environment(container, &path, found);
        }
    }
    ports(spec, &at, found);
    // For pods, the server corrects the value before it stores them.
    let is_template = !matches!(path, Path::Root);
    if is_template && spec["terminationGracePeriodSeconds"].as_i64().is_some_and(|it| it < 0) {
        found.push(format!(
            "{}: must be >= 0; negative values are invalid and will be treated as 1",
            at.field("terminationGracePeriodSeconds")
        ));
    }
    affinity(&spec["affinity"], &at.field("affinity"), found);
}

/// Deprecated labels in node selectors, node affinity and topology spread constraints.
fn nodes(spec: &Value, path: &Path, found: &mut Vec<String>) {
    let selector = path.field("nodeSelector");
    for key in spec["nodeSelector"].as_object().into_iter().flatten().map(|(key, _)| key) {
        if let Some(why) = deprecated_label(key) {
            found.push(format!("{}: {why}", selector.key(key)));
        }
    }
    let nodes = &spec["affinity"]["nodeAffinity"];
    let affinity = path.field("affinity");
    let affinity = affinity.field("nodeAffinity");
    let required = affinity.field(REQUIRED);
    let terms = required.field("nodeSelectorTerms");
    for (index, term) in items(&nodes[REQUIRED], "nodeSelectorTerms").iter().enumerate() {
        node_term(term, &terms.index(index), found);
    }
    let preferred = affinity.field(PREFERRED);
    for (index, term) in items(nodes, PREFERRED).iter().enumerate() {
        node_term(&term["preference"], &preferred.index(index).field("preference"), found);
    }
    let spread = path.field("topologySpreadConstraints");
    for (index, constraint) in items(spec, "topologySpreadConstraints").iter().enumerate() {
        let path = spread.index(index);
        let key = text(constraint, "topologyKey");
        if let Some(why) = deprecated_label(key) {
            found.push(format!("{}: {key} is {why}", path.field("topologyKey")));
        }
        no_selector(constraint, &path, found);
    }
}

fn node_term(term: &Value, path: &Path, found: &mut Vec<String>) {
    let path = path.field("matchExpressions");
    for (index, expression) in items(term, "matchExpressions").iter().enumerate() {
        let key = text(expression, "key");
        if let Some(why) = deprecated_label(key) {
            found.push(format!("{}: {key} is {why}", path.index(index).field("key")));
        }
    }
}

fn no_selector(holder: &Value, path: &Path, found: &mut Vec<String>) {
    if holder["labelSelector"].is_null() {
        let path = path.field("labelSelector");
        found.push(format!("{path}: a null labelSelector results in matching no pod"));
    }
}

fn affinity(affinity: &Value, path: &Path, found: &mut Vec<String>) {
    for kind in ["podAffinity", "podAntiAffinity"] {
        let pods = &affinity[kind];
        let path = path.field(kind);
        let required = path.field(REQUIRED);
        let preferred = path.field(PREFERRED);
        for (index, term) in items(pods, REQUIRED).iter().enumerate() {
            no_selector(term, &required.index(index), found);
        }
        for (index, term) in items(pods, PREFERRED).iter().enumerate() {
            let path = preferred.index(index);
            no_selector(&term["podAffinityTerm"], &path.field("podAffinityTerm"), found);
        }
    }
}

/// List items with equal values in `field`.
fn duplicates(spec: &Value, list: &str, field: &str, path: &Path, found: &mut Vec<String>) {
    let path = path.field(list);
    let mut seen = BTreeSet::new();
    for (index, item) in items(spec, list).iter().enumerate() {
        let value = text(item, field);
        if !seen.insert(value) {
            found.push(format!("{}: duplicate {field} {value:?}", path.index(index).field(field)));
        }
    }
}

fn fractions(container: &Value, path: &Path, found: &mut Vec<String>) {
    let path = path.field("resources");
    for resource in ["memory", "ephemeral-storage"] {
        for kind in ["limits", "requests"] {
            let amount = &container["resources"][kind][resource];
            fraction(amount, &path.field(kind).key(resource), found);
        }
    }
}

/// A repeated variable hides the previous one, unless its value refers to it.
fn environment(container: &Value, path: &Path, found: &mut Vec<String>) {
    let path = path.field("env");
    let mut seen = BTreeSet::new();
    for (index, variable) in items(container, "env").iter().enumerate() {
        let name = text(variable, "name");
        let value = text(variable, "value");
        let reference = format!("$({name})");
        let refers_to_previous =
            variable["valueFrom"].is_null() && value != reference && value.contains(&reference);
        if !seen.insert(name) && !refers_to_previous {
            found.push(format!(
                "{}: hides previous definition of {name:?}, which may be dropped when using apply",
                path.index(index)
            ));
        }
    }
}

/// Port conflicts between all containers, since they share one address.
fn ports(spec: &Value, path: &Path, found: &mut Vec<String>) {
    let mut known: BTreeMap<(i64, &str), Vec<(&Value, String)>> = BTreeMap::new();
    let mut names: BTreeMap<&str, String> = BTreeMap::new();
    let mut name_conflicts = Vec::new();
    for kind in ["initContainers", "containers", "ephemeralContainers"] {
        let path = path.field(kind);
        for (index, container) in items(spec, kind).iter().enumerate() {
            let path = path.index(index);
            let path = path.field("ports");
            for (index, port) in items(container, "ports").iter().enumerate() {
                let here = path.index(index).to_string();
                let number = port["containerPort"].as_i64().unwrap_or(0);
                let same = known.entry((number, text(port, "protocol"))).or_default();
                let overlaps = same.iter().filter_map(|(other, place)| {
                    Some(format!("{here}: {} port definition with {place}", conflict(port, other)?))
                });
                found.extend(overlaps);
                same.push((port, here.clone()));
                let name = text(port, "name");
                match names.get(name).filter(|_| !name.is_empty()) {
                    Some(other) => name_conflicts.push(format!(
                        "{here}: duplicate port name {name:?} with {other}, services and probes \
                         that select ports by name will use {other}"
                    )),
                    None => drop(names.insert(name, here)),
                }
            }
        }
    }
    found.extend(name_conflicts);
}

/// The type of conflict between two ports with equal number and protocol.
fn conflict(port: &Value, other: &Value) -> Option<&'static str> {
    let host = |it: &Value| it["hostPort"].as_i64().unwrap_or(0);
    let address = text(port, "hostIP");
    let others = text(other, "hostIP");
    if address == others && host(port) == host(other) {
        Some("duplicate")
    } else if host(port) == 0 || host(other) == 0 {
        Some("overlapping")
    } else if host(port) == host(other) && address.is_empty() != others.is_empty() {
        Some("dangerously ambiguous")
    } else {
        None
    }
}
