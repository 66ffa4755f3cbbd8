//! Services in a cluster set. `faults` has restarts, deaths, drains and freezes, and `written` has
//! the objects of earlier releases.

mod faults;
mod written;

use kogge_api::services::{EXPORT, GROUP, IMPORT};
use kogge_model::{ObjectKey, object};
use kogge_rig::Rig;
use serde_json::{Value, json};

use crate::{
    capacity::{condition, deployment, simulated},
    objects::{CLUSTERS, NAMESPACE, cluster_key, namespace, plain, with_spec},
};

const BETA: &str = "multicluster.x-k8s.io/v1beta1";

fn join_set(rig: &Rig) {
    for name in CLUSTERS {
        rig.hub().label(["cluster", name], "kogge.dev/clusterset=main");
    }
    rig.pass_seconds(5);
}

/// Three clusters in one set, each with the namespace.
fn start() -> Rig {
    let rig = simulated(&CLUSTERS);
    for name in CLUSTERS {
        rig.cluster(name).apply(namespace());
    }
    join_set(&rig);
    rig
}

fn service(more: &Value) -> Value {
    let mut spec = json!({"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80}]});
    spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    with_spec(plain("v1", "Service", NAMESPACE, "web"), spec)
}

fn application(more: &Value) -> [Value; 3] {
    [deployment("web", 1), service(more), plain(BETA, EXPORT, NAMESPACE, "web")]
}

/// Runs and exports `web` on a cluster, without the hub's knowledge.
fn export(rig: &Rig, cluster: &str, more: &Value) {
    for object in application(more) {
        rig.cluster(cluster).apply(object);
    }
    rig.pass_seconds(5);
}

fn unexport(rig: &Rig, cluster: &str) {
    rig.cluster(cluster).delete("-n shop serviceexport web");
    rig.pass_seconds(2);
}

fn place(rig: &Rig, objects: &[Value], placement: &Value) {
    let selector = |it: &Value| json!({"apiVersion": it["apiVersion"], "kind": it["kind"]});
    let name = object::text(&objects[0], "/kind").to_lowercase();
    let policy = plain("policy.karmada.io/v1alpha1", "PropagationPolicy", NAMESPACE, &name);
    let selectors: Value = objects.iter().map(selector).collect();
    rig.hub().apply(namespace());
    rig.hub()
        .apply(with_spec(policy, json!({"resourceSelectors": selectors, "placement": placement})));
    for object in objects {
        rig.hub().apply(object);
    }
    rig.pass_seconds(8);
}

fn on(cluster: &str) -> Value {
    json!({"clusterAffinity": {"clusterNames": [cluster]}})
}

/// Null if the cluster lacks the export or import.
fn find(rig: &Rig, cluster: &str, kind: &str) -> Value {
    rig.cluster(cluster).find(&ObjectKey::new(GROUP, kind, NAMESPACE, "web")).unwrap_or_default()
}

fn derived(rig: &Rig, cluster: &str) -> Value {
    let key = ObjectKey::new("", "Service", NAMESPACE, "derived-web");
    rig.cluster(cluster).find(&key).unwrap_or_default()
}

fn importers(rig: &Rig) -> Vec<&'static str> {
    CLUSTERS.into_iter().filter(|it| !derived(rig, it).is_null()).collect()
}

/// A field of all slices that a cluster has imported from another one.
fn imported(rig: &Rig, cluster: &str, source: &str, path: &str) -> String {
    let selector = format!("multicluster.kubernetes.io/source-cluster={source}");
    rig.cluster(cluster)
        .get(format!("-n shop endpointslices -l {selector} -o jsonpath={{.items[*].{path}}}"))
}

/// The clusters to which `asia` sends requests.
fn sources(rig: &Rig) -> Vec<&'static str> {
    let serves =
        |it: &&str| imported(rig, "asia", it, "endpoints[*].conditions.ready").contains("true");
    CLUSTERS.into_iter().filter(serves).collect()
}

/// The reasons of an export's conditions.
fn reasons(rig: &Rig, cluster: &str) -> String {
    rig.cluster(cluster).get("-n shop serviceexport web -o jsonpath={.status.conditions[*].reason}")
}

#[test]
fn export_on_one_cluster_is_imported_on_all_until_it_ends() {
    let rig = start();
    let labelled = json!({"exportedLabels": {"team": "a"}});
    rig.cluster("eu").apply(with_spec(plain(BETA, EXPORT, NAMESPACE, "web"), labelled));
    rig.pass_seconds(1);
    assert_eq!(reasons(&rig, "eu"), "NoService Failed");
    assert!(importers(&rig).is_empty());

    rig.cluster("eu").apply(service(&json!({"trafficDistribution": "PreferClose"})));
    rig.cluster("eu").apply(deployment("web", 1));
    rig.pass_seconds(5);
    assert_eq!(reasons(&rig, "eu"), "Valid Exported NoConflicts");
    for cluster in CLUSTERS {
        let import = find(&rig, cluster, IMPORT);
        assert!(object::is_ready(&import), "{import}");
        assert_eq!(import["spec"]["ips"], json!([derived(&rig, cluster)["spec"]["clusterIP"]]));
        assert_eq!(import["spec"]["ipFamilies"], json!(["IPv4"]));
        assert_eq!(import["spec"]["trafficDistribution"], "PreferClose");
        assert_eq!(import["status"]["clusters"], json!([{"cluster": "eu"}]));
        assert_eq!(object::label(&import, "team"), Some("a"));
        let nodes = imported(&rig, cluster, "eu", "endpoints[*].nodeName");
        assert_eq!(nodes.is_empty(), cluster != "eu");
    }
    assert_eq!(sources(&rig), ["eu"]);

    unexport(&rig, "eu");
    assert!(importers(&rig).is_empty() && sources(&rig).is_empty());
    assert!(find(&rig, "asia", IMPORT).is_null());
}

#[test]
fn oldest_export_wins_and_a_new_type_replaces_the_service() {
    let rig = start();
    export(&rig, "us", &json!({}));
    let ports = json!([{"name": "http", "port": 81}, {"name": "admin", "port": 90}]);
    export(&rig, "eu", &json!({"clusterIP": "None", "ports": ports}));
    for cluster in ["eu", "us"] {
        assert_eq!(reasons(&rig, cluster), "Valid Exported PortConflict,TypeConflict");
    }
    let numbers = "-n shop service derived-web -o jsonpath={.spec.ports[*].port}";
    assert_eq!(rig.cluster("asia").get(numbers), "80 90");
    assert_eq!(imported(&rig, "asia", "eu", "ports[*].name"), "admin");

    unexport(&rig, "us");
    assert_eq!(derived(&rig, "asia")["spec"]["clusterIP"], "None");
    assert!(find(&rig, "asia", IMPORT)["spec"]["ips"].is_null());

    export(&rig, "us", &json!({}));
    unexport(&rig, "eu");
    assert!(object::text(&find(&rig, "asia", IMPORT), "/spec/ips/0").starts_with("10."));
}

#[test]
fn import_follows_its_namespace_and_keeps_none_alive() {
    let rig = simulated(&CLUSTERS);
    join_set(&rig);
    rig.cluster("eu").apply(namespace());
    export(&rig, "eu", &json!({}));
    assert_eq!(importers(&rig), ["eu"]);
    for (cluster, want) in [("asia", ["asia", "eu"]), ("us", ["eu", "us"])] {
        place(&rig, &[plain("v1", "ConfigMap", NAMESPACE, "client")], &on(cluster));
        assert_eq!(importers(&rig), want);
    }
    rig.cluster("asia").lacks("namespace shop");
}

#[test]
fn cluster_shares_only_with_its_set_and_within_a_tenants_limits() {
    let mut rig = start();
    export(&rig, "eu", &json!({}));
    export(&rig, "us", &json!({}));
    for (label, want) in [("=other", &["eu"][..]), ("=main", &["eu", "us"]), ("-", &["eu"])] {
        rig.hub().label("cluster us", format!("kogge.dev/clusterset{label}"));
        rig.pass_seconds(2);
        assert_eq!(sources(&rig), want);
    }
    assert_eq!((importers(&rig), reasons(&rig, "us")), (vec!["asia", "eu"], String::new()));

    let limits = json!({"namespaces": [NAMESPACE], "clusters": {"exclude": ["us"]}});
    rig.hub().apply(with_spec(plain("kogge.dev/v1alpha1", "TenantPolicy", "", "shop"), limits));
    join_set(&rig);
    assert_eq!((importers(&rig), sources(&rig)), (vec!["asia", "eu"], vec!["eu"]));
    assert!(find(&rig, "us", EXPORT).to_string().contains("does not allow cluster us"));
    rig.hub().delete("tenantpolicy shop");
    rig.pass_seconds(2);
    assert_ne!(imported(&rig, "eu", "us", "metadata.name"), "");

    rig.unjoin("eu");
    rig.pass_seconds(5);
    assert_eq!((importers(&rig), sources(&rig)), (CLUSTERS.to_vec(), vec!["us"]));

    unexport(&rig, "us");
    rig.join("eu");
    join_set(&rig);
    assert_eq!(imported(&rig, "eu", "us", "metadata.name"), "");
}

#[test]
fn objects_of_another_owner_stay_and_are_reported() {
    let rig = start();
    let spec = json!({"type": "Headless", "ports": []});
    rig.cluster("asia").apply(with_spec(plain(BETA, IMPORT, NAMESPACE, "web"), spec));
    let taken = plain("v1", "Service", NAMESPACE, "derived-web");
    rig.cluster("us").apply(with_spec(taken, json!({"clusterIP": "None"})));
    let before = [find(&rig, "asia", IMPORT), derived(&rig, "us")];
    export(&rig, "eu", &json!({}));
    assert_eq!([find(&rig, "asia", IMPORT), derived(&rig, "us")], before);
    assert!(sources(&rig).is_empty() && imported(&rig, "us", "eu", "metadata.name").is_empty());
    assert_eq!(reasons(&rig, "eu"), "Valid Exported ImportConflict");

    rig.cluster("asia").delete("-n shop serviceimport web");
    rig.pass_seconds(2);
    assert_eq!(sources(&rig), ["eu"]);
    assert!(condition(&rig, &cluster_key("asia"), "ServicesShared").contains("cluster set main"));
}

#[test]
fn exports_in_system_and_reserved_namespaces_give_no_import() {
    let rig = start();
    let closed = ["kube-system", "kogge-system", "istio-system"];
    for cluster in CLUSTERS {
        for name in closed {
            rig.cluster(cluster).apply(kogge_rig::instances::namespace(name));
        }
    }
    rig.hub().apply(kogge_rig::instances::namespace("istio-system"));
    rig.hub().annotate("namespace istio-system", "kogge.dev/reserved=true");
    for name in closed {
        for mut object in application(&json!({})) {
            object["metadata"]["namespace"] = name.into();
            rig.cluster("eu").apply(object);
        }
    }
    export(&rig, "eu", &json!({}));
    let imports = "serviceimports -A -o jsonpath={.items[*].metadata.namespace}";
    assert_eq!(rig.cluster("asia").get(imports), NAMESPACE);
}
