//! The scheduling fields of pods (affinity, topology spread, tolerations), and the classes that set them.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    labels, resources, texts,
};
use crate::{names, path::Path};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
const PREEMPTION: [&str; 2] = ["PreemptLowerPriority", "Never"];
const HIGHEST_PRIORITY: i64 = 1_000_000_000;

/// The pod spec is at `path`.
pub fn of_pod(spec: &Value, path: &Path, causes: &mut Causes) {
    affinity(&spec["affinity"], &path.field("affinity"), causes);
    spread(spec, path, causes);
    tolerations(spec, path, causes);
    causes.one_of(spec, path, "preemptionPolicy", &PREEMPTION);
    causes.unique(spec, path, "schedulingGates", "name");
    causes.each(spec, path, "schedulingGates", |gate, path, causes| {
        causes.check(text(gate, "name"), path, texts::label_key);
    });
}

fn affinity(affinity: &Value, path: &Path, causes: &mut Causes) {
    let nodes = &affinity["nodeAffinity"];
    let at = path.field("nodeAffinity");
    if has(nodes, REQUIRED) {
        node_selector(&nodes[REQUIRED], &at.field(REQUIRED), causes);
    }
    let preferred = at.field(PREFERRED);
    for (index, term) in items(nodes, PREFERRED).iter().enumerate() {
        let path = preferred.index(index);
        weight(term, &path, causes);
        node_term(&term["preference"], &path.field("preference"), causes);
    }
    for kind in ["podAffinity", "podAntiAffinity"] {
        let pods = &affinity[kind];
        let at = path.field(kind);
        let required = at.field(REQUIRED);
        for (index, term) in items(pods, REQUIRED).iter().enumerate() {
            pod_term(term, &required.index(index), causes);
        }
        let preferred = at.field(PREFERRED);
        for (index, term) in items(pods, PREFERRED).iter().enumerate() {
            let path = preferred.index(index);
            weight(term, &path, causes);
            pod_term(&term["podAffinityTerm"], &path.field("podAffinityTerm"), causes);
        }
    }
}

fn weight(term: &Value, path: &Path, causes: &mut Causes) {
    if !term["weight"].as_i64().is_some_and(|it| (1..=100).contains(&it)) {
        causes.invalid(&path.field("weight"), &term["weight"], "must be in the range 1-100");
    }
}

pub fn node_selector(selector: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("nodeSelectorTerms");
    let terms = items(selector, "nodeSelectorTerms");
    if terms.is_empty() {
        causes.required(&path, "must have at least one node selector term");
    }
    for (index, term) in terms.iter().enumerate() {
        node_term(term, &path.index(index), causes);
        // A preference with another value has no effect, and Kubernetes accepts it.
        causes.each(term, &path.index(index), "matchExpressions", |it, path, causes| {
            causes.text(it, path, "values", texts::label_value);
        });
    }
}

fn node_term(term: &Value, path: &Path, causes: &mut Causes) {
    causes.each(term, path, "matchFields", |it, path, causes| {
        let is_odd = !matches!(text(it, "operator"), "In" | "NotIn");
        causes.refuse(is_odd, it, path, "operator", "not a valid selector operator");
        if !is_odd && items(it, "values").len() != 1 {
            let why =
                "must be only one value when `operator` is 'In' or 'NotIn' for node field selector";
            causes.required(&path.field("values"), why);
        }
        causes.refuse(
            it["key"] != "metadata.name",
            it,
            path,
            "key",
            "not a valid field selector key",
        );
        causes.text(it, path, "values", texts::subdomain);
    });
    let path = path.field("matchExpressions");
    for (index, expression) in items(term, "matchExpressions").iter().enumerate() {
        let path = path.index(index);
        let values = path.field("values");
        match (text(expression, "operator"), items(expression, "values").len()) {
            ("In" | "NotIn", 0) => {
                causes.required(&values, "must be specified when `operator` is 'In' or 'NotIn'");
            }
            ("Exists" | "DoesNotExist", 1..) => {
                let why = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
                causes.forbidden(&values, why);
            }
            ("Gt" | "Lt", 0 | 2..) => {
                let why = "must be specified single value when `operator` is 'Lt' or 'Gt'";
                causes.required(&values, why);
            }
            ("In" | "NotIn" | "Exists" | "DoesNotExist" | "Gt" | "Lt", _) => {}
            (other, _) => {
                let why = "not a valid selector operator";
                causes.invalid(&path.field("operator"), &other.into(), why);
            }
        }
        let key = text(expression, "key");
        if let Some(why) = names::label_key(key) {
            causes.invalid(&path.field("key"), &key.into(), why);
        }
    }
}

fn pod_term(term: &Value, path: &Path, causes: &mut Causes) {
    for field in ["labelSelector", "namespaceSelector"] {
        labels::selector(&term[field], &path.field(field), causes);
    }
    causes.text(term, path, "namespaces", texts::label);
    label_keys(term, path, causes);
    let key = text(term, "topologyKey");
    let at = path.field("topologyKey");
    if key.is_empty() {
        causes.required(&at, "can not be empty");
    }
    if let Some(why) = names::label_key(key) {
        causes.invalid(&at, &key.into(), why);
    }
}

/// The labels whose values the scheduler takes from the pod, and adds to `labelSelector`.
fn label_keys(holder: &Value, path: &Path, causes: &mut Causes) {
    let fields = ["matchLabelKeys", "mismatchLabelKeys"];
    if !has(holder, "labelSelector") {
        causes.absent(holder, path, &fields, "must not be specified when labelSelector is not set");
    }
    for field in fields {
        causes.text(holder, path, field, texts::label_key);
    }
    let mismatched: BTreeSet<_> = items(holder, fields[1]).iter().map(Value::as_str).collect();
    let mut selected: BTreeMap<_, usize> = BTreeMap::new();
    for it in items(holder, "/labelSelector/matchExpressions") {
        *selected.entry(it["key"].as_str()).or_default() += 1;
    }
    causes.each(holder, path, fields[0], |key, path, causes| {
        if mismatched.contains(&key.as_str()) {
            causes.invalid(path, key, "exists in both matchLabelKeys and mismatchLabelKeys");
        }
        // A pod has each key once in its selector, after the server has added it.
        let is_label = has(&holder["labelSelector"]["matchLabels"], kogge_model::json::text(key));
        if usize::from(is_label) + selected.get(&key.as_str()).unwrap_or(&0) > 1 {
            causes.invalid(path, key, "exists in both matchLabelKeys and labelSelector");
        }
    });
}

fn spread(spec: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("topologySpreadConstraints");
    let mut seen = BTreeSet::new();
    for (index, constraint) in items(spec, "topologySpreadConstraints").iter().enumerate() {
        let path = path.index(index);
        let skew = &constraint["maxSkew"];
        if skew.as_i64().is_none_or(|it| it < 1) {
            causes.invalid(&path.field("maxSkew"), skew, "must be greater than zero");
        }
        if text(constraint, "topologyKey").is_empty() {
            causes.required(&path.field("topologyKey"), "can not be empty");
        }
        let allowed = ["DoNotSchedule", "ScheduleAnyway"];
        let otherwise = text(constraint, "whenUnsatisfiable");
        if !allowed.contains(&otherwise) {
            causes.unsupported(&path.field("whenUnsatisfiable"), &otherwise.into(), &allowed);
        }
        if !seen.insert((text(constraint, "topologyKey"), otherwise)) {
            causes.duplicate(
                &path.field("{topologyKey, whenUnsatisfiable}"),
                &constraint["topologyKey"],
            );
        }
        causes.within(constraint, &path, "minDomains", 1, i64::MAX);
        let is_idle = has(constraint, "minDomains") && otherwise != "DoNotSchedule";
        let why = "can only use minDomains if whenUnsatisfiable=DoNotSchedule";
        causes.refuse(is_idle, constraint, &path, "minDomains", why);
        for field in ["nodeAffinityPolicy", "nodeTaintsPolicy"] {
            causes.one_of(constraint, &path, field, &["Honor", "Ignore"]);
        }
        label_keys(constraint, &path, causes);
        labels::selector(&constraint["labelSelector"], &path.field("labelSelector"), causes);
    }
}

fn tolerations(spec: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("tolerations");
    for (index, toleration) in items(spec, "tolerations").iter().enumerate() {
        let path = path.index(index);
        let key = text(toleration, "key");
        let operator = text(toleration, "operator");
        let value = text(toleration, "value");
        let effect = text(toleration, "effect");
        let at = path.field("operator");
        if !key.is_empty()
            && let Some(why) = names::label_key(key)
        {
            causes.invalid(&path.field("key"), &key.into(), why);
        }
        if key.is_empty() && operator != "Exists" {
            let why = "operator must be Exists when `key` is empty, which means \"match all values \
                       and all keys\"";
            causes.invalid(&at, &operator.into(), why);
        }
        if has(toleration, "tolerationSeconds") && effect != "NoExecute" {
            let why = "effect must be 'NoExecute' when `tolerationSeconds` is set";
            causes.invalid(&path.field("effect"), &effect.into(), why);
        }
        match operator {
            "Equal" | "" => {
                if let Some(why) = names::label_value(value) {
                    causes.invalid(&at, &value.into(), why);
                }
            }
            "Exists" if value.is_empty() => {}
            "Exists" => {
                causes.invalid(
                    &at,
                    &value.into(),
                    "value must be empty when `operator` is 'Exists'",
                );
            }
            "Lt" | "Gt" => {
                causes.unsupported(&at, &operator.into(), &["Equal", "Exists", "Lt", "Gt"]);
            }
            other => causes.unsupported(&at, &other.into(), &["Equal", "Exists"]),
        }
        let effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"];
        causes.one_of(toleration, &path, "effect", &effects);
    }
}

pub fn priority_class(object: &Value, causes: &mut Causes) {
    let is_system = text(&object["metadata"], "name").starts_with("system-");
    if !is_system && object["value"].as_i64().is_some_and(|it| it > HIGHEST_PRIORITY) {
        let why = format!("maximum allowed value of a user defined priority is {HIGHEST_PRIORITY}");
        causes.forbidden(&Path::Root.field("value"), &why);
    }
    causes.one_of(object, &Path::Root, "preemptionPolicy", &PREEMPTION);
}

pub fn runtime_class(object: &Value, causes: &mut Causes) {
    causes.required_text(object, &Path::Root, "handler", texts::label);
    let scheduling = &object["scheduling"];
    let path = Path::Root.field("scheduling");
    labels::labels(scheduling, "nodeSelector", &path.field("nodeSelector"), causes);
    tolerations(scheduling, &path, causes);
    causes.distinct(scheduling, &path, "tolerations");
    resources::overhead(&object["overhead"]["podFixed"], &Path::Root.field("overhead"), causes);
}
