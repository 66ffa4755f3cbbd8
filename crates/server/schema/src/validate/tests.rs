//! Compares errors and warnings with those of a real server.

use kogge_testkit::golden::created;
use serde_json::{Value, json};

use super::*;
use crate::{
    Schema, builtin,
    intake::{intake, strict},
    status::Failure,
    warnings,
};

fn widget() -> Schema {
    let all = created();
    let definition = all.iter().find(|it| it.made["metadata"]["name"] == "widgets.x.io");
    let version = &definition.expect("it was created").made["spec"]["versions"][0];
    Schema::of_kind(&version["schema"]["openAPIV3Schema"])
}

/// Returns the warnings for a valid object.
fn verdict_of(schema: &Schema, object: &Value, is_strict: bool) -> Result<Vec<String>, Failure> {
    let text = |field: &str| object[field].as_str().unwrap_or_default();
    let api_version = text("apiVersion");
    let name = text("kind");
    let custom = api_version == "x.io/v1";
    let kind = Kind { api_version, kind: name, custom };
    let ty = if custom { schema.root() } else { builtin().kind(api_version, name).unwrap() };
    let mut object = object.clone();
    let unknown = intake(kind, ty, &mut object)?;
    if is_strict && !unknown.is_empty() {
        return Err(strict(kind, &unknown));
    }
    let causes = validate(kind, ty, &object, None);
    let group = api_version.rsplit_once('/').map_or("", |it| it.0);
    let object_name = object["metadata"]["name"].as_str().unwrap_or_default();
    if causes.is_empty() {
        return Ok(warnings::of(kind, &object));
    }
    Err(Failure::invalid(group, name, object_name, causes))
}

#[test]
fn validation_agrees_with_kubernetes() {
    let schema = widget();
    let mut wrong = Vec::new();
    let mut other = Vec::new();
    let mut total = 0;
    for line in include_str!("../../testdata/verdicts.jsonl").lines() {
        let record: Value = serde_json::from_str(line).unwrap();
        // The verbs validate the name and labels of the object itself.
        if record["causes"][0]["field"].as_str().is_some_and(|it| it.starts_with("metadata.")) {
            continue;
        }
        total += 1;
        let strict = record["strict"] == true;
        let theirs = record["warnings"].as_array().into_iter().flatten();
        let theirs = theirs.filter_map(Value::as_str).collect::<Vec<_>>().join("; ");
        let (code, actual) = match verdict_of(&schema, &record["in"], strict) {
            Ok(warnings) => (201, warnings.join("; ")),
            Err(failure) => (failure.code, failure.message),
        };
        let expected_message =
            record["message"].as_str().filter(|it| !it.is_empty()).unwrap_or(&theirs);
        if code != record["code"] {
            wrong.push(format!("{code} {actual}, not {} {expected_message}", record["code"]));
        } else if actual != expected_message {
            other.push(format!("{code} {actual}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(total > 300);
    // All other messages are equal. These name a field that Kubernetes omits, or do not print a Go
    // struct.
    insta::assert_snapshot!(other.join("\n"), @r#"
    400 Deployment in version "v1" cannot be handled as a Deployment: spec.template.spec.containers[0].resources.limits[cpu]: quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'
    400 Deployment in version "v1" cannot be handled as a Deployment: spec.template.spec.containers[0].resources.limits[cpu]: quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'
    422 Deployment.apps "x" is invalid: spec.strategy: Unsupported value: {"RollingUpdate":null,"Type":"Foo"}: supported values: "Recreate", "RollingUpdate"
    400 Deployment in version "v1" cannot be handled as a Deployment: metadata.creationTimestamp: parsing time "x" as "2006-01-02T15:04:05Z07:00": cannot parse it
    422 Service "x" is invalid: spec.ports[1]: Duplicate value: {"port":80,"protocol":"TCP"}
    400 ConfigMap in version "v1" cannot be handled as a ConfigMap: binaryData[a]: illegal base64 data at input byte 0
    400 Secret in version "v1" cannot be handled as a Secret: data[a]: illegal base64 data at input byte 0
    422 PodDisruptionBudget.policy "x" is invalid: spec: Invalid value: {"maxUnavailable":1,"minAvailable":1}: minAvailable and maxUnavailable cannot be both set
    422 Widget.x.io "w" is invalid: spec.size: Invalid value: "number": spec.size in body must be of type integer: "number"
    422 Deployment.apps "x" is invalid: spec.template.spec.containers[0].securityContext: Invalid value: {"allowPrivilegeEscalation":false,"privileged":true}: cannot set `allowPrivilegeEscalation` to false and `privileged` to true
    422 Deployment.apps "x" is invalid: [spec.template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey: Required value: can not be empty, spec.template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey: Invalid value: "": name part must be non-empty]
    422 Pod "x" is invalid: [spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey: Required value: can not be empty, spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey: Invalid value: "": name part must be non-empty]
    422 Deployment.apps "x" is invalid: spec.template.spec.restartPolicy: Unsupported value: "X": supported values: "Always"
    422 DaemonSet.apps "x" is invalid: spec.updateStrategy: Unsupported value: {"type":"X"}: supported values: "RollingUpdate", "OnDelete"
    422 StatefulSet.apps "x" is invalid: spec.updateStrategy: Invalid value: {"type":"X"}: must be 'RollingUpdate' or 'OnDelete'
    422 StatefulSet.apps "x" is invalid: spec.updateStrategy.rollingUpdate: Invalid value: {"partition":1}: only allowed for updateStrategy 'RollingUpdate'
    422 Job.batch "x" is invalid: spec.successPolicy: Invalid value: {"rules":[{"succeededCount":1}]}: requires indexed completion mode
    422 Job.batch "x" is invalid: spec.selector: Invalid value: {"matchLabels":{"a":"b"}}: `selector` not auto-generated
    422 Secret "x" is invalid: data[.dockerconfigjson]: Invalid value: "<secret contents redacted>": expected value at line 1 column 1
    422 LimitRange "x" is invalid: [spec.limits[0].defaultRequest[cpu]: Invalid value: "1": min value 2 is greater than default request value 1, spec.limits[0].default[cpu]: Invalid value: "1": min value 2 is greater than default value 1, spec.limits[0].min[cpu]: Invalid value: "2": min value 2 is greater than max value 1]
    422 LimitRange "x" is invalid: [spec.limits[0].defaultRequest[cpu]: Invalid value: "2": default request value 2 is greater than max value 1, spec.limits[0].default[cpu]: Invalid value: "2": default value 2 is greater than max value 1]
    422 LimitRange "x" is invalid: spec.limits[0].defaultRequest[cpu]: Invalid value: "2": default request value 2 is greater than default value 1
    422 Endpoints "x" is invalid: subsets[0].addresses[0].ip: Invalid value: "x": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)
    "#);
}

#[test]
fn objects_created_by_kubernetes_are_valid() {
    let schema = widget();
    for object in created() {
        let verdict = verdict_of(&schema, &object.sent, true);
        assert!(verdict.is_ok(), "{verdict:?} of {}", object.sent);
    }
}

#[track_caller]
fn changed(api_version: &str, kind: &str, old: &Value, new: &Value, expected: &[&str]) {
    wrong(api_version, kind, Some(old), new, expected);
}

#[track_caller]
fn wrong(api_version: &str, kind: &str, old: Option<&Value>, new: &Value, expected: &[&str]) {
    let ty = builtin().kind(api_version, kind).unwrap();
    let kind = Kind { api_version, kind, custom: false };
    let causes = validate(kind, ty, new, old);
    let messages: Vec<String> =
        causes.iter().map(|it| format!("{}: {}", it.field, it.message)).collect();
    assert_eq!(messages.len(), expected.len(), "{messages:?}");
    for (message, expected) in messages.iter().zip(expected) {
        assert!(message.contains(expected), "{message} lacks {expected}");
    }
}

#[test]
fn immutable_fields_are_protected() {
    let template = json!({"metadata": {"labels": {"a": "b"}},
        "spec": {"restartPolicy": "Always", "containers": [{"name": "c", "image": "i"}]}});
    let deployment = |selector: Value| {
        json!({"spec": {"selector": selector, "template": template,
        "strategy": {"type": "Recreate"}}})
    };
    let by = |key: &str| json!({"matchExpressions": [{"key": key, "operator": "DoesNotExist"}]});
    let one = deployment(by("x"));
    let two = deployment(by("y"));
    changed("apps/v1", "Deployment", &one, &two, &["spec.selector: Invalid value"]);
    changed("apps/v1", "Deployment", &one, &one, &[]);
    let sealed = json!({"data": {"a": "b"}, "immutable": true});
    let opened = json!({"data": {"a": "c"}});
    changed("v1", "ConfigMap", &sealed, &opened, &["data: Forbidden", "immutable: Forbidden"]);
    let volume = |path: &str| {
        json!({"spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
        "hostPath": {"path": path, "type": ""}}})
    };
    let fixed = ["spec.persistentvolumesource is immutable after creation"];
    changed("v1", "PersistentVolume", &volume("/a"), &volume("/b"), &fixed);
    let secret = |kind: &str| json!({ "type": kind });
    changed("v1", "Secret", &secret("Opaque"), &secret("x"), &["type: Invalid value: \"x\""]);
    let binding = |name: &str| {
        json!({"roleRef": {"apiGroup": "rbac.authorization.k8s.io",
        "kind": "ClusterRole", "name": name}})
    };
    changed(
        "rbac.authorization.k8s.io/v1",
        "ClusterRoleBinding",
        &binding("a"),
        &binding("b"),
        &["cannot change roleRef"],
    );
}

#[test]
fn faults_of_the_stored_object_are_ignored() {
    let schema = widget();
    let kind = Kind { api_version: "x.io/v1", kind: "Widget", custom: true };
    let old = json!({"spec": {"size": 99, "list": [{"k": 1}]}});
    let new = json!({"spec": {"size": 99, "mode": "a", "list": [{"k": 1}]}});
    assert_eq!(validate(kind, schema.root(), &new, Some(&old)), []);
    assert_eq!(validate(kind, schema.root(), &new, None).len(), 2);
}

#[track_caller]
fn of_metadata(meta: &Value, want: &[&str]) {
    let causes = metadata(&json!({ "metadata": meta }));
    let messages: Vec<String> =
        causes.iter().map(|it| format!("{} {}: {}", it.reason, it.field, it.message)).collect();
    assert_eq!(messages, want);
}

#[test]
fn annotations_are_limited_to_256_kib() {
    let largest = 256 * 1024;
    of_metadata(&json!({"annotations": {"ab": "x".repeat(largest - 2)}}), &[]);
    let more =
        "FieldValueTooLong metadata.annotations: Too long: may not be more than 262144 bytes";
    of_metadata(&json!({"annotations": {"ab": "x".repeat(largest - 1)}}), &[more]);
}

#[test]
fn owner_references_are_complete_with_one_controller() {
    let owner = |name: &str, controls: bool| {
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": name, "uid": "u",
            "controller": controls})
    };
    of_metadata(&json!({"ownerReferences": [owner("a", true), owner("b", false)]}), &[]);
    of_metadata(
        &json!({"ownerReferences": [owner("a", false), {}]}),
        &["apiVersion", "kind", "name", "uid"]
            .map(|it| {
                format!(
                    "FieldValueRequired metadata.ownerReferences[1].{it}: Required value: must not \
                     be empty"
                )
            })
            .each_ref()
            .map(String::as_str),
    );
    let mut odd = owner("a", true);
    odd["apiVersion"] = "a/b/c".into();
    of_metadata(
        &json!({ "ownerReferences": [odd] }),
        &["FieldValueInvalid metadata.ownerReferences[0].apiVersion: Invalid value: \"a/b/c\": \
           must be <group>/<version> or <version>"],
    );
    let two = [owner("a", true), owner("b", true)];
    let shown = json!(two);
    let actual = format!(
        "FieldValueInvalid metadata.ownerReferences: Invalid value: {shown}: Only one reference \
         can have Controller set to true. Found \"true\" in references for Deployment/a and \
         Deployment/b"
    );
    of_metadata(&json!({ "ownerReferences": two }), &[&actual]);
}

#[test]
fn pod_template_metadata_and_node_selector_are_validated() {
    let template = json!({
        "metadata": {"labels": {"a": "b"}, "annotations": {"c d": ""}},
        "spec": {"restartPolicy": "Always", "containers": [{"name": "c", "image": "i"}],
            "nodeSelector": {"e f": "g h"}}});
    let deployment = json!({"spec": {"selector": {"matchLabels": {"a": "b"}}, "template": template,
        "strategy": {"type": "Recreate"}}});
    let at = ["annotations", "spec.nodeSelector", "spec.nodeSelector"];
    let bad = ["c d", "e f", "g h"];
    let want: Vec<String> = at
        .iter()
        .zip(bad)
        .map(|(at, bad)| format!("spec.template.{at}: Invalid value: {bad:?}"))
        .collect();
    let want: Vec<&str> = want.iter().map(String::as_str).collect();
    wrong("apps/v1", "Deployment", None, &deployment, &want);
    // Objects that were stored before the rule existed can still be changed.
    let mut scaled = deployment.clone();
    scaled["spec"]["replicas"] = 2.into();
    changed("apps/v1", "Deployment", &deployment, &scaled, &[]);
}
