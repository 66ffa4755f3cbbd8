use kogge_model::well_known::LAST_APPLIED;
use kogge_testkit::golden::{created, without_identity};
use serde_json::json;

use super::*;
use crate::registry::{Registry, fixed};

const INTERNAL: &str = "hub";

fn resource(object: &Value) -> std::sync::Arc<Resource> {
    let api_version = object["apiVersion"].as_str().unwrap();
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let registry = Registry::new(fixed(&[]));
    registry.find_kind(group, version, object["kind"].as_str().unwrap()).unwrap().clone()
}

/// The object as it is stored, with defaults.
fn stored(mut object: Value) -> Value {
    let resource = resource(&object);
    intake::intake(resource.kind_named(), resource.ty().unwrap(), &mut object).unwrap();
    object
}

#[track_caller]
fn check(sent: &Value, want: &Value) {
    let stored = stored(sent.clone());
    let mut stripped = strip_defaults(&resource(sent), &stored, INTERNAL);
    stripped.as_object_mut().unwrap().remove("status");
    assert_eq!(stripped, *want);
}

/// Removes nulls, since a real server writes null for some empty lists.
fn remove_nulls(object: &mut Value) {
    for field in object.as_object_mut().into_iter().flat_map(|it| it.values_mut()) {
        remove_nulls(field);
    }
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, it| !it.is_null());
    }
}

#[test]
fn stripped_object_with_defaults_equals_the_stored_one() {
    for it in created() {
        let mut made = without_identity(it.made);
        remove_nulls(&mut made);
        let resource = resource(&made);
        let mut rest = strip_defaults(&resource, &made, INTERNAL);
        made.as_object_mut().unwrap().remove("status");
        rest = completed(resource.kind_named(), resource.ty().unwrap(), &rest);
        let lost = compare(resource.ty(), &rest, &made);
        assert!(lost.added.is_empty() && lost.modified.is_empty(), "{lost:?} of {made}");
    }
}

#[test]
fn secret_keeps_its_data() {
    let meta = json!({"name": "db"});
    let data =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": meta, "data": {"a": "eA=="}});
    let plain =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": meta, "stringData": {"a": "x"}});
    check(&plain, &data);
    let mut applied = stored(plain.clone());
    applied["metadata"]["annotations"] = json!({LAST_APPLIED: plain.to_string()});
    applied["metadata"]["managedFields"] = json!([{"manager": "kubectl-client-side-apply",
        "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1",
        "fieldsV1": {"f:data": {".": {}, "f:a": {}}, "f:type": {}}}]);
    assert_eq!(strip_defaults(&resource(&plain), &applied, INTERNAL)["data"], data["data"]);
}

#[test]
fn ports_with_equal_numbers_keep_their_fields() {
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "dns"}, "spec": {
        "ports": [{"name": "tcp", "port": 53}, {"name": "udp", "port": 53, "protocol": "UDP", "targetPort": 5353}]}});
    let mut want = service.clone();
    want["spec"]["ports"][0]["protocol"] = "TCP".into();
    check(&service, &want);
}

fn deployment(spec: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec})
}

#[test]
fn only_defaults_are_removed() {
    let template = json!({"spec": {"containers": [{"name": "web", "image": "w:1", "imagePullPolicy": "IfNotPresent",
        "ports": [{"containerPort": 80, "name": "http"}],
        "livenessProbe": {"httpGet": {"port": 80, "path": "/live"}}}]}});
    let spec = json!({"replicas": 3, "strategy": {"rollingUpdate": {"maxSurge": 1}}, "template": template});
    let mut want = deployment(&spec);
    want["spec"]["template"]["spec"]["containers"][0]["ports"][0]["protocol"] = "TCP".into();
    check(&deployment(&spec), &want);
    check(
        &deployment(&json!({"replicas": 1, "strategy": {"type": "Recreate"}})),
        &deployment(&json!({"strategy": {"type": "Recreate"}})),
    );
}

/// The stripped `spec` of a Deployment with these owners.
fn owned(entries: &[(&str, &str, &str, Value)], annotations: &Value) -> Value {
    let mut object = stored(deployment(
        &json!({"replicas": 1, "paused": true, "template": {"spec": {"containers": [{"name": "web"}]}}}),
    ));
    let entries = entries.iter().map(|(manager, operation, subresource, fields)| {
        json!({"manager": manager, "operation": operation, "subresource": subresource,
            "apiVersion": "apps/v1", "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": fields}})
    });
    object["metadata"]["managedFields"] = entries.collect();
    object["metadata"]["annotations"] = annotations.clone();
    let mut spec = strip_defaults(&resource(&object), &object, INTERNAL)["spec"].take();
    spec.as_object_mut().unwrap().retain(|name, _| name != "template");
    spec
}

#[test]
fn requested_default_stays() {
    let replicas = || json!({"f:replicas": {}});
    let none = json!({});
    let one = json!({"replicas": 1, "paused": true});
    let rest = json!({"paused": true});
    assert_eq!(owned(&[("kubectl", "Apply", "", replicas())], &none), one);
    assert_eq!(owned(&[("kubectl", "Update", "scale", replicas())], &none), one);
    // `kubectl create deployment` sends 1 replica without a record of its configuration.
    assert_eq!(owned(&[("client", "Update", "", replicas())], &none), one);
    let applied = deployment(&json!({"paused": true})).to_string();
    let config = json!({LAST_APPLIED: applied});
    assert_eq!(owned(&[("client", "Update", "", replicas())], &config), rest);
    let applied = deployment(&json!({"replicas": 1})).to_string();
    assert_eq!(owned(&[], &json!({LAST_APPLIED: applied})), one);
    assert_eq!(owned(&[], &json!({LAST_APPLIED: "no JSON"})), rest);
}

#[test]
fn internal_fields_are_removed() {
    let paused = || json!({"f:paused": {}});
    let none = json!({});
    assert_eq!(owned(&[(INTERNAL, "Update", "", paused())], &none), json!({}));
    let shared = [(INTERNAL, "Update", "", paused()), ("kubectl", "Update", "", paused())];
    assert_eq!(owned(&shared, &none), json!({"paused": true}));
    assert_eq!(owned(&[(INTERNAL, "Apply", "", paused())], &none), json!({"paused": true}));
}

#[test]
fn last_duplicate_wins() {
    let env = |values: &[&str]| {
        let env: Vec<Value> =
            values.iter().map(|it| json!({"name": "LEVEL", "value": it})).collect();
        deployment(&json!({"template": {"spec": {"containers": [{"name": "web", "env": env}]}}}))
    };
    check(&env(&["info", "debug"]), &env(&["debug"]));
}

#[test]
fn defaults_of_custom_kinds_are_removed() {
    let schema = json!({"type": "object", "properties": {"spec": {"type": "object", "properties": {
        "size": {"type": "integer", "default": 3}, "mode": {"type": "string"},
        "free": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}}});
    let row = crate::KindRow {
        group: "acme.io".into(),
        kind: "Widget".into(),
        plural: "widgets".into(),
        versions: vec![crate::VersionRow { name: "v1".into(), schema, ..Default::default() }],
        ..Default::default()
    };
    let widget = Resource::of(&row, true).remove(0);
    let object = |spec: Value| json!({"apiVersion": "acme.io/v1", "kind": "Widget", "spec": spec});
    let free = json!({"a": null, "b": {}});
    let got =
        strip_defaults(&widget, &object(json!({"size": 3, "mode": "x", "free": free})), INTERNAL);
    assert_eq!(got, object(json!({"mode": "x", "free": free})));
    let got = strip_defaults(&widget, &object(json!({"size": 4})), INTERNAL);
    assert_eq!(got, object(json!({"size": 4})));
}
