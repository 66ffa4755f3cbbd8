//! Custom workloads: divided by their scale subresource or by scripts, and sent in their own version.

use kogge_testkit::Api;
use serde_json::{Value, json};

use crate::karmada::shop::{Shop, block};

const GUIDE: &str = include_str!("../../../../../docs/guide/custom-workloads.md");
const BINDING: &str = "-n shop get resourcebinding work-pool.example.com -o yaml";

fn definition(versions: &[Value], conversion: &Value) -> String {
    let spec = json!({"group": "example.com", "scope": "Namespaced", "versions": versions,
        "names": {"plural": "pools", "kind": "Pool"}, "conversion": conversion});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "pools.example.com"}, "spec": spec})
    .to_string()
}

fn version(name: &str, scale: &Value) -> Value {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({"name": name, "served": true, "storage": name == "v1", "schema": {"openAPIV3Schema": schema},
        "subresources": {"status": {}, "scale": scale}})
}

fn install(hub: &Api, definition: &str) {
    hub.apply(definition);
    for name in ["member1", "member2"] {
        hub.shows(format!("get cluster {name} -o yaml"), "kind: Pool");
    }
}

fn policy(api_version: &str, kind: &str) -> String {
    format!(
        "---\napiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\n\
         metadata: {{name: pools, namespace: shop}}\nspec:\n  propagateDeps: true\n  \
         resourceSelectors: [{{apiVersion: '{api_version}', kind: '{kind}'}}]\n  placement:\n    \
         clusterAffinity: {{clusterNames: [member1, member2]}}\n    \
         replicaScheduling: {{replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}}\n"
    )
}

fn pool(version: &str, spec: &Value) -> String {
    format!(
        "---\napiVersion: example.com/{version}\nkind: Pool\nmetadata: {{name: work, namespace: shop}}\nspec: {spec}\n"
    )
}

#[track_caller]
fn has(hub: &Api, field: &str, value: &str) {
    hub.shows(format!("-n shop get pool work -o jsonpath=<{{{field}}}>"), &format!("<{value}>"));
}

fn report(member: &Api, status: &Value) {
    let patch = json!({"status": status});
    member
        .kubectl(format!("-n shop patch pool work --subresource=status --type=merge -p {patch}"))
        .ok();
}

#[test]
fn scale_subresource_divides_only_for_a_policy_that_names_the_kind() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let members = ["member1", "member2"].map(|it| shop.hub.member(it));
    let scale =
        json!({"specReplicasPath": ".spec.workers", "statusReplicasPath": ".status.workers"});
    install(hub, &definition(&[version("v1", &scale)], &Value::Null));
    hub.apply(policy("*", "*") + &pool("v1", &json!({"workers": 4})));
    has(&members[0], ".spec", r#"{"workers":4}"#);

    // The same placement asks for no division of the whole copies.
    hub.apply(policy("example.com/v1", "Pool"));
    hub.shows(BINDING, "create a WorkloadRebalancer");
    has(&members[1], ".spec", r#"{"workers":4}"#);
    hub.apply("apiVersion: apps.karmada.io/v1alpha1\nkind: WorkloadRebalancer\nmetadata: {name: now}\n\
         spec: {workloads: [{apiVersion: example.com/v1, kind: Pool, namespace: shop, name: work}]}");
    for member in &members {
        has(member, ".spec", r#"{"workers":2}"#);
        report(member, &json!({"workers": 2, "readyReplicas": 1}));
    }
    has(hub, ".status", r#"{"readyReplicas":2,"workers":4}"#);
    hub.kubectl("-n shop scale pool work --replicas=6").ok();
    has(&members[0], ".spec", r#"{"workers":3}"#);

    hub.delete("-n shop pool work");
    hub.apply(pool("v1", &json!({"cpu": 1})));
    has(&members[1], ".spec", r#"{"cpu":1}"#);
    let mut newer = version("v1", &scale);
    let workers = json!({"workers": {"type": "integer", "default": 3}});
    newer["schema"]["openAPIV3Schema"]["properties"]["spec"] = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true, "properties": workers});
    hub.apply(definition(&[newer], &Value::Null));
    has(hub, ".spec.workers", "3");
    // This write stores the default.
    hub.label("-n shop pool work", "tier=gold");
    for member in &members {
        has(member, ".metadata.labels.tier", "gold");
        has(member, ".spec.workers", "3");
    }
    hub.shows(BINDING, "kogge.dev/awaits-replicas");
    hub.apply(pool("v1", &json!({"workers": 10})));
    for member in &members {
        has(member, ".spec", r#"{"workers":5}"#);
    }
}

#[test]
fn scripts_of_the_guide_divide_judge_and_bring_dependencies() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let members = ["member1", "member2"].map(|it| shop.hub.member(it));
    install(hub, &definition(&[version("v1", &Value::Null)], &Value::Null));
    hub.apply(block(GUIDE, "yaml"));
    hub.kubectl("-n shop create secret generic queue").ok();
    let spec = json!({"workers": 4, "cpu": "100m", "secretName": "queue"});
    hub.apply(policy("example.com/v1", "Pool") + &pool("v1", &spec));
    for (member, ready) in members.iter().zip([2, 1]) {
        has(member, ".spec.workers", "2");
        member.shows("-n shop get secret queue -o yaml", "kogge.dev/managed");
        report(member, &json!({"ready": ready}));
    }
    has(hub, ".status.ready", "3");
    hub.shows(BINDING, "unhealthy by its script");
    hub.shows(BINDING, r#"cpu: "100m""#);

    // A script that fails changes nothing on the clusters.
    hub.patch("-n shop pool work", r#"{"spec":{"workers":"many","secretName":null}}"#);
    hub.shows(BINDING, "GetReplicas of customization pools failed");
    hub.shows(BINDING, "GetDependencies of customization pools failed");
    hub.delete("resourceinterpretercustomization pools");
    hub.shows(BINDING, "its kind has lost");
    has(&members[0], ".spec.workers", "2");
    members[0].get("-n shop secret queue");
}

#[test]
fn faulty_scripts_are_refused_and_retention_is_unsupported() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let file = tempfile::NamedTempFile::new().unwrap();
    let apply = |name: &str, field: &str, script: &str| {
        let target = json!({"apiVersion": "example.com/v1", "kind": "Pool"});
        let object = json!({"apiVersion": "config.karmada.io/v1alpha1", "metadata": {"name": name},
            "kind": "ResourceInterpreterCustomization",
            "spec": {"target": target, "customizations": {field: {"luaScript": script}}}});
        std::fs::write(&file, object.to_string()).unwrap();
        hub.kubectl(format!("apply -f {}", file.path().display()))
    };
    let health = "healthInterpretation";
    apply("a", health, "function (")
        .fails("spec.customizations.healthInterpretation.luaScript: line 1");
    apply("a", health, "while true do end").fails("it ran ");
    apply("a", health, "function InterpretHealth() return true end").ok();
    apply("b", "retention", "function Retain(it) return it end").warns("without effect");
    hub.shows("get ric b -o yaml", "type: Unsupported");
    apply("b", health, "function InterpretHealth() end").fails("customization a has this script");
}

#[test]
fn object_reaches_the_clusters_and_a_restore_in_its_own_version() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let member = shop.hub.member("member1");
    let versions = [("v1beta1", "maxNodes"), ("v1", "nodes")].map(|(name, field)| {
        let spec = json!({"type": "object", "properties": {field: {"type": "integer"}}});
        let mut version = version(name, &Value::Null);
        version["schema"]["openAPIV3Schema"] =
            json!({"type": "object", "properties": {"spec": spec}});
        version
    });
    let service = json!({"namespace": "default", "name": "converter"});
    let webhook = json!({"conversionReviewVersions": ["v1"], "clientConfig": {"service": service}});
    install(hub, &definition(&versions, &json!({"strategy": "Webhook", "webhook": webhook})));
    let old = pool("v1beta1", &json!({"maxNodes": 3}));
    hub.apply(policy("example.com/v1beta1", "Pool") + &old);
    let written = ".metadata.managedFields[0].apiVersion}{.spec";
    has(&member, written, r#"example.com/v1beta1{"maxNodes":3}"#);
    hub.shows(BINDING, "placed on 2 of 3 clusters");
    let patch = r#"{"apiVersion":"example.com/v1","kind":"Pool","spec":{"nodes":1}}"#;
    hub.kubectl(format!("-n shop patch pool work --type=merge -p {patch}"))
        .fails("conversion webhook");
    let export = hub.kubectl("-n shop get pool work -o yaml").ok();
    hub.kubectl_with("apply --validate=false", export).fails("conversion webhook");

    let backups = tempfile::tempdir().unwrap();
    hub.kogge(format!("backup create one --to {}", backups.path().display())).ok();
    hub.delete("-n shop pool work");
    member.wait_gone(["-n", "shop", "get", "pool", "work"]);
    hub.kogge("restore one --include-resources pools.example.com").ok();
    has(&member, written, r#"example.com/v1beta1{"maxNodes":3}"#);
}

#[test]
fn kind_of_a_cluster_needs_no_definition_on_the_hub() {
    let Some(mut shop) = Shop::or_skip() else { return };
    let [member1, member2] = ["member1", "member2"].map(|it| shop.hub.member(it));
    let definition =
        definition(&[version("v1", &Value::Null), version("v1beta1", &Value::Null)], &Value::Null);
    member1.kubectl_with("create", &definition).ok();
    shop.hub.shows("get learntdefinitions", "pools.example.com");
    shop.hub.apply(policy("example.com/v1beta1", "Pool") + &pool("v1beta1", &json!({"a": 1})));
    has(&member1, ".spec.a", "1");
    shop.hub.shows(BINDING, "not on member2");
    member2.lacks("crd pools.example.com");
    shop.hub.kubectl("delete learntdefinition pools.example.com").fails("delete them first");

    let backups = tempfile::tempdir().unwrap();
    let place = backups.path().display();
    shop.hub.kogge(format!("backup create one --to {place}")).ok();
    let Some(other) = Shop::or_skip() else { return };
    let kinds = "learntdefinitions,pools.example.com";
    other
        .hub
        .kogge(format!(
            "restore one --from {place} --include-resources {kinds},propagationpolicies"
        ))
        .ok();
    has(&other.hub, ".spec.a", "1");
    drop(other);

    // Without this mark, the store looks like that of an earlier release.
    shop.hub.annotate("namespace kube-system", "kogge.dev/learning-recorded-");
    shop.running.restart();
    shop.hub.shows("get cluster member1 -o yaml", r#"kogge.dev/learn-kinds: "false""#);
    has(&shop.hub, ".spec.a", "1");
    shop.hub.kubectl_with("create", &definition).ok();
    shop.hub.wait_gone(["get", "learntdefinition", "pools.example.com"]);
    has(&shop.hub.member("member2"), ".spec.a", "1");
}

#[test]
fn schema_of_another_cluster_takes_no_field_from_an_object() {
    let Some(shop) = Shop::or_skip() else { return };
    let with = |name: &str, fields: &Value| {
        let mut version = version(name, &Value::Null);
        let spec = json!({"type": "object", "properties": fields});
        version["schema"]["openAPIV3Schema"] =
            json!({"type": "object", "properties": {"spec": spec}});
        version
    };
    let hub = &shop.hub;
    let number = json!({"type": "integer"});
    let newer = json!({"a": number, "size": number});
    let older = json!({"a": number});
    hub.member("member1")
        .kubectl_with("create", definition(&[with("v1", &newer)], &Value::Null))
        .ok();
    hub.shows("get learntdefinitions", "pools.example.com");
    hub.apply(pool("v1", &json!({"size": 100})));
    let older = definition(&[with("v1", &older), with("v1beta1", &older)], &Value::Null);
    hub.member("member2").kubectl_with("create", &older).ok();
    // The hub asks member2 first, so a schema from member3 proves that it has passed it over.
    hub.shows("get cluster member2 -o yaml", "example.com/v1beta1");
    let newest = definition(&[with("v1", &newer), with("v2", &newer)], &Value::Null);
    hub.member("member3").kubectl_with("create", &newest).ok();
    hub.shows("get learntdefinitions", "member3");
    hub.label("-n shop pool work", "a=b");
    has(hub, ".spec.size", "100");

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, newest.replace("Pool", "Other")).unwrap();
    hub.kubectl(format!("create -f {}", file.path().display())).fails("another kind or scope");
}

#[test]
fn components_stay_on_one_cluster_without_their_script() {
    let shop = Shop::start();
    let hub = &shop.hub;
    install(hub, &definition(&[version("v1", &Value::Null)], &Value::Null));
    let script = "function GetComponents() return {{name = 'a', replicas = 1}} end";
    let target = json!({"apiVersion": "example.com/v1", "kind": "Pool"});
    let scripts = json!({"apiVersion": "config.karmada.io/v1alpha1", "metadata": {"name": "a"},
        "kind": "ResourceInterpreterCustomization",
        "spec": {"target": target, "customizations": {"componentResource": {"luaScript": script}}}});
    hub.apply(scripts.to_string());
    hub.apply(policy("example.com/v1", "Pool") + &pool("v1", &json!({})));
    hub.shows(BINDING, "placed on 1 of 3 clusters");
    hub.delete("ric a");
    hub.patch("-n shop pp pools", r#"{"spec":{"conflictResolution":"Overwrite"}}"#);
    hub.shows(BINDING, "conflictResolution: Overwrite");
    let clusters = hub
        .get("-n shop resourcebinding work-pool.example.com -o jsonpath={.spec.clusters[*].name}");
    assert!(!clusters.contains(' '), "{clusters}");
}
