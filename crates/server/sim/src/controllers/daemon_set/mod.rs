//! DaemonSet: runs one pod on every eligible node, and rolls out new templates.
//!
//! Reading order: `nodes` (finds the eligible nodes), `update` (the steps of a rollout), this file.

mod nodes;
mod update;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_model::{
    Node, PodSpec,
    object::{self, is_ready},
};
use kogge_scheduling::daemon_spec;
use serde_json::{Value, json};

use self::{
    nodes::{Fit, fit},
    update::{Change, NodePods, Strategy, step},
};
use super::{
    Effect, Plan,
    cache::Cache,
    claim::claim,
    kind::{Key, Kind},
    pods::{from_template, is_active, is_available, is_finished, next_available, status_patch},
    revision,
};

pub(super) fn decide(cache: &Cache, key: &Key, now: Timestamp) -> Plan {
    let Some(set) = cache.get(key) else { return Plan::default() };
    let claimed = claim(cache, Kind::Pod, set, is_active);
    if !claimed.effects.is_empty() {
        return claimed.effects.into();
    }
    if object::is_deleting(set) {
        return Plan::default();
    }
    let adoptions = claim(cache, Kind::ControllerRevision, set, |_| true).effects;
    if !adoptions.is_empty() {
        return adoptions.into();
    }
    let revisions = revision::of(cache, set);
    let mut pods: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for pod in &claimed.objects {
        pods.entry(target_node(pod)).or_default().push(pod);
    }
    let fits = fits(cache, set);
    let is_new = |it: &Value| object::label(it, revision::LABEL) == Some(revisions.hash.as_str());
    let mut plan = Plan::default();
    plan.recheck(next_available(claimed.objects.iter().copied(), set, now));
    let on = |node: &str| pods.get(node).map_or(&[][..], Vec::as_slice);
    let node_pods: BTreeMap<&str, NodePods> = fits
        .iter()
        .filter(|(_, fit)| **fit == Fit::Runs)
        .map(|(node, _)| (node.as_str(), observe(on(node), is_new, set, now)))
        .collect();

    plan.effects.extend(unwanted(&pods, &fits));
    for (node, change) in step(&node_pods, Strategy::of(set, node_pods.len())) {
        match change {
            Change::CreateNew => plan
                .effects
                .push(Effect::Create { kind: Kind::Pod, object: pod(set, node, &revisions.hash) }),
            Change::DeleteOld => {
                let old = on(node).iter().filter(|it| is_active(it) && !is_new(it));
                plan.effects.extend(old.map(|it| Effect::Delete(Key::of(Kind::Pod, it))));
            }
        }
    }
    plan.effects.splice(0..0, revisions.effects.iter().cloned());
    let live: BTreeSet<String> = claimed
        .objects
        .iter()
        .filter_map(|it| object::label(it, revision::LABEL).map(str::to_owned))
        .collect();
    plan.effects.extend(revisions.trim(set, &live));
    let status = status(set, &pods, &fits, &is_new, now);
    plan.effects.extend(status_patch(key, set, &status));
    plan
}

fn fits(cache: &Cache, set: &Value) -> BTreeMap<String, Fit> {
    let Ok(spec) = PodSpec::from_value(&daemon_spec(&set["spec"]["template"])) else {
        return BTreeMap::new();
    };
    let nodes = cache.all(Kind::Node).filter(|it| !object::is_deleting(it));
    let nodes = nodes.filter_map(|it| Node::from_value(it).ok());
    nodes.map(|it| (it.name.clone(), fit(&spec, &it))).collect()
}

/// Deletes pods on other nodes, finished pods, and all but the oldest pod of a template on a node.
fn unwanted(pods: &BTreeMap<&str, Vec<&Value>>, fits: &BTreeMap<String, Fit>) -> Vec<Effect> {
    let mut effects = Vec::new();
    for (node, pods) in pods {
        let is_excluded = !matches!(fits.get(*node), Some(Fit::Runs | Fit::Stays));
        let mut templates: BTreeSet<&str> = BTreeSet::new();
        let mut sorted: Vec<&&Value> = pods.iter().filter(|it| !object::is_deleting(it)).collect();
        sorted.sort_by_key(|it| object::text(it, "/metadata/creationTimestamp").to_owned());
        for pod in sorted {
            let is_duplicate = is_active(pod)
                && !templates.insert(object::label(pod, revision::LABEL).unwrap_or_default());
            if is_excluded || is_finished(pod) || is_duplicate {
                effects.push(Effect::Delete(Key::of(Kind::Pod, pod)));
            }
        }
    }
    effects
}

fn observe(
    pods: &[&Value],
    is_new: impl Fn(&Value) -> bool,
    set: &Value,
    now: Timestamp,
) -> NodePods {
    let active = |new: bool| {
        pods.iter().copied().filter(move |it| is_active(it)).filter({
            let is_new = &is_new;
            move |it| is_new(it) == new
        })
    };
    let available = |new: bool| active(new).any(|it| is_available(it, set, now));
    NodePods {
        old: active(false).next().is_some(),
        old_available: available(false),
        new: active(true).next().is_some(),
        new_available: available(true),
        terminating: pods.iter().any(|it| !is_active(it)),
    }
}

fn status(
    set: &Value,
    pods: &BTreeMap<&str, Vec<&Value>>,
    fits: &BTreeMap<String, Fit>,
    is_new: &dyn Fn(&Value) -> bool,
    now: Timestamp,
) -> Value {
    let count = |eligible: bool, matches: &dyn Fn(&Value) -> bool| {
        let on = |node: &str| {
            pods.get(node).into_iter().flatten().any(|it| is_active(it) && matches(it))
        };
        fits.iter()
            .filter(|(_, fit)| (**fit == Fit::Runs) == eligible)
            .filter(|(node, _)| on(node))
            .count()
    };
    let desired = fits.values().filter(|it| **it == Fit::Runs).count();
    let available = count(true, &|it| is_available(it, set, now));
    json!({
        "desiredNumberScheduled": desired,
        "currentNumberScheduled": count(true, &|_| true),
        "numberMisscheduled": count(false, &|_| true),
        "numberReady": count(true, &is_ready),
        "updatedNumberScheduled": count(true, is_new),
        "numberAvailable": available,
        "numberUnavailable": desired - available.min(desired),
        "observedGeneration": set["metadata"]["generation"],
    })
}

/// The path of the node's name in a pod that this controller created.
const TARGET_NODE: &str = "/spec/affinity/nodeAffinity\
                           /requiredDuringSchedulingIgnoredDuringExecution\
                           /nodeSelectorTerms/0/matchFields/0/values/0";

/// Returns the node for which a pod was created. An adopted pod counts for the node it runs on.
fn target_node(pod: &Value) -> &str {
    let target = pod.pointer(TARGET_NODE).and_then(Value::as_str);
    target.unwrap_or_else(|| object::text(pod, "/spec/nodeName"))
}

fn pod(set: &Value, node: &str, hash: &str) -> Value {
    let template = &set["spec"]["template"];
    let mut pod = from_template(set, template, None);
    pod["metadata"]["labels"][revision::LABEL] = hash.into();
    pod["metadata"]["labels"]["pod-template-generation"] =
        set["metadata"]["generation"].to_string().into();
    pod["spec"] = daemon_spec(template);
    let field = json!({"key": "metadata.name", "operator": "In", "values": [node]});
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let affinity = &mut pod["spec"]["affinity"]["nodeAffinity"][required];
    // A pod fits if one term matches, so every term needs the node's name.
    match affinity["nodeSelectorTerms"].as_array_mut() {
        Some(terms) => {
            for term in terms {
                term["matchFields"] = json!([field]);
            }
        }
        None => *affinity = json!({"nodeSelectorTerms": [{"matchFields": [field]}]}),
    }
    pod
}
