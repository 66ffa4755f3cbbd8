//! The pods of a Job.

use std::collections::BTreeSet;

use kogge_model::object;
use serde_json::{Value, json};

use super::{
    indexes::{self, INDEX, Indexes},
    tally::TRACKING,
};
use crate::controllers::{
    Effect,
    kind::{Key, Kind},
    pods::{from_template, is_active},
};

/// Creates `many` pods. Pods of an indexed Job get the lowest indexes that are neither completed
/// nor in use.
pub(super) fn new_pods(
    job: &Value,
    pods: &[&Value],
    done: Option<&Indexes>,
    many: usize,
) -> Vec<Effect> {
    let create = |index: Option<i64>| Effect::Create { kind: Kind::Pod, object: pod(job, index) };
    let Some(done) = done else { return (0..many).map(|_| create(None)).collect() };
    let taken: BTreeSet<i64> =
        pods.iter().filter(|it| is_active(it)).filter_map(|it| indexes::of(it)).collect();
    let all = 0..job["spec"]["completions"].as_i64().unwrap_or(0);
    let free = all.filter(|it| !taken.contains(it) && !done.has(*it));
    free.take(many).map(|it| create(Some(it))).collect()
}

fn pod(job: &Value, index: Option<i64>) -> Value {
    let mut pod = from_template(job, &job["spec"]["template"], None);
    let name = object::name(job);
    let uid = object::uid(job);
    let mut finalizers = object::items(job, "/spec/template/metadata/finalizers").to_vec();
    finalizers.push(TRACKING.into());
    pod["metadata"]["finalizers"] = finalizers.into();
    for prefix in ["", "batch.kubernetes.io/"] {
        pod["metadata"]["labels"][format!("{prefix}job-name")] = name.into();
        pod["metadata"]["labels"][format!("{prefix}controller-uid")] = uid.into();
    }
    if let Some(index) = index {
        pod["metadata"]["generateName"] = format!("{name}-{index}-").into();
        pod["metadata"]["labels"][INDEX] = index.to_string().into();
        pod["metadata"]["annotations"][INDEX] = index.to_string().into();
        pod["spec"]["hostname"] = format!("{name}-{index}").into();
        for list in ["containers", "initContainers"] {
            for container in pod["spec"][list].as_array_mut().into_iter().flatten() {
                add_index_variable(container);
            }
        }
    }
    pod
}

fn add_index_variable(container: &mut Value) {
    let path = format!("metadata.labels['{INDEX}']");
    let variable =
        json!({"name": "JOB_COMPLETION_INDEX", "valueFrom": {"fieldRef": {"fieldPath": path}}});
    match container["env"].as_array_mut() {
        Some(env) => env.push(variable),
        None => container["env"] = json!([variable]),
    }
}

/// Removes the finalizer with which the Job tracks a pod.
pub(super) fn remove_finalizer(pod: &Value) -> Effect {
    let finalizers = pod["metadata"]["finalizers"].as_array().into_iter().flatten();
    let remaining: Vec<&Value> = finalizers.filter(|it| **it != TRACKING).collect();
    let remaining = if remaining.is_empty() { Value::Null } else { json!(remaining) };
    Effect::Patch {
        key: Key::of(Kind::Pod, pod),
        subresource: None,
        patch: json!({"metadata": {"uid": object::uid(pod), "finalizers": remaining}}),
    }
}
