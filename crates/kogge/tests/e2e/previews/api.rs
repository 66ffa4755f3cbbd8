//! Rights, limits and warnings of the hub's API.

use std::fs;

use kogge_testkit::{Api, Fleet, Hub, Printed, Process, SOON, process::Leash};
use serde_json::{Value, json};

use super::assert_has;

const POOLS: &str = "pools.example.com";

fn definition(storage: &str, conversion: &Value) -> String {
    let versions = [("v1beta1", "maxNodes", "string"), ("v1", "nodes", "integer")];
    let versions = versions.map(|(name, count, size)| {
        let text = json!({"type": "string"});
        let fields =
            json!({count: {"type": "integer"}, "size": {"type": size}, "text": text, "more": text});
        let spec = json!({"type": "object", "properties": fields});
        let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}});
        json!({"name": name, "served": true, "storage": name == storage, "schema": schema})
    });
    let spec = json!({"group": "example.com", "scope": "Namespaced", "versions": versions,
        "names": {"plural": "pools", "kind": "Pool"}, "conversion": conversion});
    let kind = "CustomResourceDefinition";
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": kind, "metadata": {"name": POOLS}, "spec": spec})
        .to_string()
}

fn pool(version: &str, name: &str, spec: &Value) -> String {
    let version = format!("example.com/{version}");
    json!({"apiVersion": version, "kind": "Pool", "metadata": {"name": name}, "spec": spec})
        .to_string()
}

/// Runs a line in which `FILE` stands for a file with `content`.
fn with_file(hub: &Api, line: &str, content: &str) -> Printed {
    let file = hub.kubeconfig.with_file_name("input");
    fs::write(&file, content).unwrap();
    hub.kubectl(line.replace("FILE", file.to_str().unwrap()))
}

#[test]
fn revoked_right_ends_at_once_also_behind_many_deletions() {
    let dir = tempfile::tempdir().unwrap();
    let Some(running) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let hub = &running.api;
    hub.kubectl("create clusterrolebinding ada --clusterrole=cluster-admin --user=ada").ok();
    hub.kubectl_with("create", definition("v1", &Value::Null)).ok();
    // Their deletions exceed the store's history.
    let large = pool("v1", "", &json!({"text": "x".repeat(1_900_000)}));
    let large = large.replace(r#""name":"""#, r#""generateName":"a""#);
    let create = "create --raw /apis/example.com/v1/namespaces/default/pools -f FILE";
    for _ in 0..20 {
        with_file(hub, create, &large).ok();
    }
    let mut watch = hub.kubectl_command();
    watch.args(["--as=ada", "get", "--raw", "/api/v1/namespaces?watch=true"]);
    let log = dir.path().join("watch.log");
    let mut watch = Process::spawn("watch", watch, &log, Leash::Watchdog).unwrap();
    watch.wait_log("kube-system", SOON);

    hub.kubectl(format!("delete crd/{POOLS} clusterrolebinding/ada --wait=false")).ok();
    hub.kubectl("--as=ada get secrets").fails("Forbidden");
    hub.kubectl("create namespace later").ok();
    assert!(watch.wait_exit(SOON).unwrap().is_some(), "the watch stays open");
    assert!(watch.log().contains("cannot watch") && !watch.log().contains("later"));
    hub.wait_gone(["get", "crd", POOLS]);
    with_file(hub, create, &pool("v1", "late", &json!({}))).fails("NotFound");
}

#[test]
fn open_shell_ends_with_the_right_to_create_it() {
    let dir = tempfile::tempdir().unwrap();
    let Some(fleet) = Fleet::or_skip(&["--members=1"]) else { return };
    let hub = fleet.hub.clone();
    for verb in ["get", "create"] {
        hub.kubectl(format!("create clusterrole {verb} --verb={verb} --resource=pods,pods/exec"))
            .ok();
        hub.kubectl(format!("create clusterrolebinding {verb} --clusterrole={verb} --user=ada"))
            .ok();
    }
    let member = hub.member("member1");
    member.kubectl("create clusterrolebinding ada --clusterrole=cluster-admin --user=ada").ok();
    member.kubectl("run web --image=web").ok();
    hub.shows("get pod web.member1", "Running");
    let mut shell = hub.kubectl_command();
    shell.args(["--as=ada", "exec", "web.member1", "--", "sh", "-c", "echo open; sleep 600"]);
    let log = dir.path().join("shell.log");
    let mut shell = Process::spawn("shell", shell, &log, Leash::Watchdog).unwrap();
    shell.wait_log("open", SOON);
    hub.kubectl("delete clusterrolebinding create").ok();
    assert!(shell.wait_exit(SOON).unwrap().is_some(), "the shell stays open");
}

#[test]
fn patches_cannot_add_up_to_any_size() {
    let Some(running) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let hub = &running.api;
    hub.kubectl_with("create", definition("v1", &Value::Null)).ok();
    hub.kubectl_with("create", pool("v1", "a", &json!({}))).ok();
    let patch = |field: &str| {
        let patch = json!({"spec": {field: "x".repeat(2_000_000)}}).to_string();
        with_file(hub, "patch pool a --type=merge --patch-file FILE", &patch)
    };
    patch("text").ok();
    patch("more").fails("is too large");
}

#[test]
fn write_in_another_version_loses_no_field() {
    let Some(running) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let hub = &running.api;
    let apply = |content: &str| with_file(hub, "apply -f FILE", content);
    let service = json!({"namespace": "default", "name": "converter"});
    let webhook = json!({"strategy": "Webhook",
        "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": {"service": service}}});
    let cause = "the hub cannot call the conversion webhook";
    apply(&definition("v1beta1", &webhook)).ok();
    apply(&pool("v1beta1", "old", &json!({"maxNodes": 1}))).ok();
    apply(&pool("v1", "new", &json!({"nodes": 1}))).ok();
    let shows = |name: &str, text: &str| {
        let fields = r"{.spec}{.metadata.annotations.kogge\.dev/written-as}";
        assert_eq!(hub.get(format!("pool {name} -o jsonpath={fields}")), text);
    };
    // kubectl prefers v1, which lacks `maxNodes`.
    hub.kubectl("label pool old a=b").ok();
    hub.kubectl(r#"patch pool old --type=merge -p {"spec":{"text":"b"}}"#).fails(cause);
    hub.kubectl(r#"patch pool old --type=merge -p {"spec":{"nodes":2}}"#).fails(cause);
    shows("old", r#"{"maxNodes":1}example.com/v1beta1"#);
    shows("new", r#"{"nodes":1}example.com/v1"#);
    // Clusters have always accepted a change that fits both versions.
    apply(&pool("v1beta1", "plain", &json!({"text": "a"}))).ok();
    hub.kubectl(r#"patch pool plain --type=merge -p {"spec":{"text":"b"}}"#).warns(cause);
    shows("plain", r#"{"text":"b"}example.com/v1beta1"#);

    apply(&definition("v1", &webhook)).ok();
    apply(&pool("v1beta1", "old", &json!({"maxNodes": 2}))).ok();
    shows("old", r#"{"maxNodes":2}example.com/v1beta1"#);
    apply(&pool("v1", "old", &json!({"nodes": 2}))).ok();
    shows("old", r#"{"nodes":2}example.com/v1"#);
}

const DATABASE: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 1
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {initContainers: [{name: migrate, image: db}], containers: [{name: db, image: db}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";

const MIRROR: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: OverridePolicy
metadata: {name: mirror}
spec:
  overrideRules:
  - overriders: {imageOverrider: [{component: Registry, operator: replace, value: mirror.test}]}
";

#[test]
fn plan_after_kubectl_scale_needs_no_force() {
    let Some(running) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let hub = &running.api;
    with_file(hub, "apply -f FILE", DATABASE).ok();
    hub.kubectl("scale sts db --replicas=3").ok();
    let plan = hub.kogge("plan -f input").ok();
    assert_has(&plan, &["spec.replicas: 3 -> 1"]);
    assert!(!plan.contains("--force-conflicts"), "{plan}");
}

#[test]
fn image_override_warns_about_init_containers() {
    let Some(running) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let apply = |content: &str| with_file(&running.api, "apply -f FILE", content);
    let warning = "does not change the image of init container migrate of StatefulSet db";
    apply(DATABASE).ok();
    apply(MIRROR).warns(warning);
    apply(&DATABASE.replace("replicas: 1", "replicas: 2")).warns(warning);
    let own = ", {predicate: {path: /spec/template/spec/initContainers/0/image}, \
               component: Tag, operator: replace, value: a}]}";
    assert!(!apply(&MIRROR.replace("]}", own)).err.contains(warning));
}
