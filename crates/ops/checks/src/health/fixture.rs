//! Healthy objects for tests, which each test changes into a faulty one.

use jiff::SignedDuration;
use kogge_api::Kind;
use serde_json::{Value, json};

use crate::{Command, Finding, Fix, Object, Rule, Snapshot, Target, fixture, kinds, title};

pub fn ago(minutes: i64) -> String {
    (fixture::now() - SignedDuration::from_mins(minutes)).to_string()
}

/// Applies a JSON merge patch.
pub fn with(mut object: Value, patch: Value) -> Value {
    let Value::Object(fields) = patch else {
        return patch;
    };
    for (name, value) in fields {
        object[&name] = with(object[&name].take(), value);
    }
    object
}

/// Returns an object that is a day old. Its namespace is `shop`.
pub fn object(kind: Kind, name: &str, fields: Value) -> Value {
    let namespace = if kind.namespaced { "shop" } else { "" };
    let metadata = json!({"name": name, "namespace": namespace, "creationTimestamp": ago(1440)});
    let head = json!({"apiVersion": kind.api_version(), "kind": kind.name, "metadata": metadata,
        "spec": {}});
    with(head, fields)
}

pub fn young(object: Value) -> Value {
    with(object, json!({"metadata": {"creationTimestamp": ago(0)}}))
}

pub fn owned(object: Value, kind: Kind, name: &str) -> Value {
    let owner = json!({"apiVersion": kind.api_version(), "kind": kind.name, "name": name,
        "controller": true});
    with(object, json!({"metadata": {"ownerReferences": [owner]}}))
}

/// Sets the only condition, given as `Type=Status Reason: message`.
pub fn conditioned(object: Value, condition: &str, minutes: i64) -> Value {
    let (head, message) = condition.split_once(": ").unwrap_or((condition, ""));
    let mut words = head.split(['=', ' ']);
    let condition = json!({"type": words.next(), "status": words.next(),
        "reason": words.next().unwrap_or_default(), "message": message,
        "lastTransitionTime": ago(minutes)});
    with(object, json!({"status": {"conditions": [condition]}}))
}

/// Returns a ready pod of the Deployment `web`.
pub fn pod() -> Value {
    let container = json!({"name": "app", "image": "registry.example.com/web:2",
        "ports": [{"name": "http", "containerPort": 8080}],
        "resources": {"requests": {"cpu": "4"}, "limits": {"memory": "256Mi"}}});
    let status =
        json!({"name": "app", "ready": true, "state": {"running": {"startedAt": ago(60)}}});
    let pod = json!({"metadata": {"labels": {"app": "web", "pod-template-hash": "7d4"}},
        "spec": {"nodeName": "node-1", "containers": [container]},
        "status": {"phase": "Running", "containerStatuses": [status]}});
    let pod = owned(object(kinds::POD, "web-7d4-a", pod), kinds::REPLICA_SET, "web-7d4");
    conditioned(pod, "Ready=True", 60)
}

/// Returns the pod with these changes of its container's status. It is not ready.
pub fn unready(status: Value) -> Value {
    let mut pod = conditioned(pod(), "Ready=False", 30);
    let old = with(pod["status"]["containerStatuses"][0].take(), json!({"ready": false}));
    pod["status"]["containerStatuses"][0] = with(old, status);
    pod
}

pub fn waiting(reason: &str, message: &str) -> Value {
    let state = json!({"running": null, "waiting": {"reason": reason, "message": message}});
    with(unready(json!({"state": state})), json!({"status": {"phase": "Pending"}}))
}

/// Returns the pod between two crashes.
pub fn crashing(reason: &str, code: i64) -> Value {
    let last =
        json!({"reason": reason, "exitCode": code, "startedAt": ago(2), "finishedAt": ago(1)});
    let state = json!({"running": null, "waiting": {"reason": "CrashLoopBackOff"}});
    unready(json!({"restartCount": 5, "state": state, "lastState": {"terminated": last}}))
}

pub fn node(condition: &str, minutes: i64) -> Value {
    let node = object(kinds::NODE, "node-1", json!({"status": {"allocatable": {"cpu": "8"}}}));
    conditioned(node, condition, minutes)
}

/// Returns the Deployment `web` with one replica.
pub fn deployment(ready: i64) -> Value {
    let template = json!({"metadata": {"labels": {"app": "web"}}, "spec": pod()["spec"]});
    let spec = json!({"replicas": 1, "template": template});
    object(kinds::DEPLOYMENT, "web", json!({"spec": spec, "status": {"readyReplicas": ready}}))
}

pub fn service() -> Value {
    let spec = json!({"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": "http"}]});
    object(kinds::SERVICE, "web", json!({"spec": spec}))
}

pub fn slice() -> Value {
    let metadata = json!({"labels": {"kubernetes.io/service-name": "web"}});
    let fields = json!({"metadata": metadata, "endpoints": [{"conditions": {"ready": true}}]});
    object(kinds::ENDPOINT_SLICE, "web-x", fields)
}

pub fn ingress(port: u16) -> Value {
    let path = json!({"backend": {"service": {"name": "web", "port": {"number": port}}}});
    object(kinds::INGRESS, "shop", json!({"spec": {"rules": [{"http": {"paths": [path]}}]}}))
}

pub fn warning(about: &Value, reason: &str, message: &str) -> Value {
    let subject =
        json!({"kind": about["kind"], "namespace": "shop", "name": about["metadata"]["name"]});
    let fields = json!({"type": "Warning", "involvedObject": subject, "reason": reason,
        "message": message, "lastTimestamp": ago(1)});
    object(kinds::EVENT, "event", fields)
}

pub fn normal(about: &Value, reason: &str, message: &str) -> Value {
    with(warning(about, reason, message), json!({"type": "Normal"}))
}

/// Returns a fleet whose hub or only cluster has the objects.
pub fn snapshot(target: Target, objects: &[Value]) -> Snapshot {
    let mut snapshot = fixture::cluster("");
    let hub = snapshot.hub.as_mut().filter(|_| target == Target::Hub);
    hub.unwrap_or(&mut snapshot.clusters[0]).extend(objects.iter().cloned().map(Object::from));
    snapshot
}

pub fn findings(rule: &Rule, objects: &[Value]) -> Vec<Finding> {
    fixture::findings(rule, &snapshot(rule.targets[0], objects))
}

/// Returns the command or the patch of the first finding, or else the variant of its fix.
pub fn fix(rule: &Rule, objects: &[Value]) -> String {
    match findings(rule, objects).remove(0).fix {
        Fix::Run(Command::Kubectl(it) | Command::Line(it)) => it.into(),
        Fix::Run(Command::On(it)) if it.cluster.is_none() => it.arguments().into(),
        Fix::Run(on_cluster) => on_cluster.in_context(None),
        Fix::Patch(it) | Fix::PodSpec(it) => it.to_string(),
        other => format!("{other:?}"),
    }
}

/// Compares the findings with lines of the form `message` or `message <- Kind cause`.
#[track_caller]
pub fn check(rule: &Rule, objects: &[Value], want: &str) {
    let line = |finding: &Finding| match &finding.caused_by {
        Some(cause) => format!("{} <- {}", finding.message, title(cause)),
        None => finding.message.clone(),
    };
    let found = findings(rule, objects);
    assert_eq!(found.iter().map(line).collect::<Vec<_>>().join("\n"), want);
    assert!(found.iter().all(|it| it.show.is_some() && it.advice.ends_with('.')), "{found:?}");
}
