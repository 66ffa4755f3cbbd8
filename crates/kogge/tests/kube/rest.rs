//! A fleet at rest: kogge writes none of its objects on a real cluster, although controllers and
//! policies of the cluster set fields there.

use std::{env, time::Duration};

use kogge_testkit::{
    Api, Hub, SOON,
    kube::{self, Cluster, Options},
    wait::Deadline,
    wait_until,
};
use serde_json::{Value, json};

/// The variable with the seconds that must pass without a write. `cargo xtask soak` sets more than
/// a minute.
const REST: &str = "KOGGE_REST_SECONDS";

fn rest() -> Duration {
    let seconds = env::var(REST).ok().and_then(|it| it.parse().ok());
    Duration::from_secs(seconds.unwrap_or(60))
}

fn deployment(name: &str, replicas: Option<u32>) -> Value {
    let labels = json!({"app": name});
    let mut object = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"revisionHistoryLimit": 5, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels},
                "spec": {"containers": [{"name": "web", "image": "nginx"}]}}}});
    if let Some(replicas) = replicas {
        object["spec"]["replicas"] = replicas.into();
    }
    object
}

fn autoscaler(of: &str) -> Value {
    json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": of, "namespace": "shop"},
        "spec": {"minReplicas": 3, "maxReplicas": 5, "scaleTargetRef":
            {"apiVersion": "apps/v1", "kind": "Deployment", "name": of}}})
}

fn role(name: &str, more: &Value) -> Value {
    let mut role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": name}, "rules": []});
    if let (Some(role), Some(more)) = (role.as_object_mut(), more.as_object()) {
        role.extend(more.clone());
    }
    role
}

fn named(kind: &str, name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "shop"}})
}

/// Returns all objects of the fleet. The hub has autoscalers for `given` and `missing`. `theirs`
/// gets one on the cluster only.
fn objects() -> Vec<Value> {
    let aggregates = json!({"aggregationRule":
        {"clusterRoleSelectors": [{"matchLabels": {"to-ops": "true"}}]}});
    let part = json!({"metadata": {"name": "ops-pods", "labels": {"to-ops": "true"}},
        "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]});
    vec![
        json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "ClusterPropagationPolicy",
            "metadata": {"name": "all"}, "spec": {"placement": {"clusterAffinity": {}},
                "resourceSelectors": [{"apiVersion": "*", "kind": "*"}]}}),
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}),
        deployment("given", Some(1)),
        deployment("missing", None),
        deployment("theirs", Some(1)),
        autoscaler("given"),
        autoscaler("missing"),
        role("ops", &aggregates),
        role("ops-pods", &part),
        json!({"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"type": "LoadBalancer", "externalTrafficPolicy": "Local",
                "selector": {"app": "given"}, "ports": [{"port": 80}]}}),
        named("ServiceAccount", "bare"),
        named("ConfigMap", "bare"),
    ]
}

/// Returns an admission policy of the cluster that overrides a field of the hub.
fn admission() -> Vec<Value> {
    let api_version = "admissionregistration.k8s.io/v1";
    vec![
        json!({"apiVersion": api_version, "kind": "MutatingAdmissionPolicy",
            "metadata": {"name": "history"},
            "spec": {"failurePolicy": "Fail", "reinvocationPolicy": "Never",
                "matchConstraints": {"resourceRules": [{"apiGroups": ["apps"],
                    "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
                    "resources": ["deployments"]}]},
                "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration":
                    {"expression": "Object{spec: Object.spec{revisionHistoryLimit: 3}}"}}]}}),
        json!({"apiVersion": api_version, "kind": "MutatingAdmissionPolicyBinding",
            "metadata": {"name": "history"}, "spec": {"policyName": "history"}}),
    ]
}

fn apply(to: &Api, items: &[Value]) {
    to.kubectl_with("apply", json!({"apiVersion": "v1", "kind": "List", "items": items})).ok();
}

/// Returns the resource versions of kogge's objects on a cluster, one on each line.
fn versions(member: &Api) -> String {
    let columns = "custom-columns=K:.kind,N:.metadata.name,V:.metadata.resourceVersion";
    let kinds = "deploy,hpa,clusterrole,service,serviceaccount,configmap,namespace";
    let marked = ["get", kinds, "-A", "-l", "kogge.dev/managed=true", "-o", columns];
    let own = ["get", "configmap,secret,serviceaccount", "-n", "kogge-system", "-o", columns];
    member.kubectl(marked).ok() + &member.kubectl(own).ok()
}

/// The time without writes after which a cluster counts as settled. Kubernetes' autoscaler updates
/// its status at each [`SYNC_PERIOD`] until nothing changes any more.
const QUIET: Duration = Duration::from_secs(10);
const SYNC_PERIOD: &str = "--horizontal-pod-autoscaler-sync-period=2s";

/// Returns when `time` has passed.
fn pass(time: Duration) {
    let end = Deadline::after(time);
    wait_until(time + SOON, "time passes", || end.is_over().then_some(()));
}

fn joined(cluster: &Cluster) -> Option<Hub> {
    let fleet = Hub::or_skip(&[])?;
    fleet.join("cluster1", cluster.kubeconfig());
    fleet.api.kubectl("wait --for=condition=Ready cluster/cluster1 --timeout=60s").ok();
    Some(fleet)
}

#[test]
fn idle_cluster_gets_no_writes() {
    let Some(binary) = kube::or_skip() else { return };
    let options =
        Options { controllers: vec![SYNC_PERIOD.to_owned()], ..Options::named("cluster1") };
    let cluster = Cluster::start(&binary, &options.with_scheduler()).expect("a cluster");
    let Some(fleet) = joined(&cluster) else { return };
    let nodes = cluster.sim_nodes(&["--nodes=2"]);
    let hub = &fleet.api;
    let member = cluster.api();
    apply(&member, &admission());
    let probe = ["create", "deploy", "probe", "--image=nginx", "--dry-run=server", "-o", "yaml"];
    member.shows(probe, "revisionHistoryLimit: 3");
    apply(hub, &objects());
    member.shows("get deploy theirs -n shop", "1/1");
    apply(&member, &[autoscaler("theirs")]);
    for name in ["given", "missing", "theirs"] {
        member.shows(["get", "deploy", name, "-n", "shop"], "3/3");
    }
    member.shows("get clusterrole ops -o yaml", "pods");
    hub.shows("get events -n shop", "spec.revisionHistoryLimit changed on admission");

    let mut last = String::new();
    let at_rest = wait_until(SOON * 3, "the cluster is at rest", || {
        pass(QUIET);
        let before = std::mem::replace(&mut last, versions(&member));
        (before == last).then(|| last.clone())
    });
    pass(rest());
    let events = ["get", "events", "-A"];
    assert_eq!(versions(&member), at_rest, "{}", hub.kubectl(events).ok());
    assert!(!hub.kubectl(events).ok().contains("DriftHealed"), "{}", hub.kubectl(events).ok());
    for name in ["given", "missing", "theirs"] {
        let why = hub.why(&format!("deploy/{name}"), "shop");
        assert!(why.contains("healthy") && !why.contains("unhealthy"), "{why}");
    }
    drop(nodes);
}

#[test]
fn bare_objects_are_recognised_after_a_second_join() {
    let Some(binary) = kube::or_skip() else { return };
    let cluster = Cluster::start(&binary, &Options::named("cluster1")).expect("a cluster");
    let Some(fleet) = joined(&cluster) else { return };
    let hub = &fleet.api;
    let member = cluster.api();
    apply(hub, &objects());
    let bare = ["get", "serviceaccount/bare", "configmap/bare", "-n", "shop", "-o", "yaml"];
    let marks = |it: &str| it.matches("kogge.dev/managed: \"true\"").count();
    let is_marked = |count: usize| {
        wait_until(SOON, &format!("{count} bare objects are marked"), || {
            member.kubectl(bare).result().ok().filter(|it| marks(it) == count)
        });
    };
    is_marked(2);
    fleet.api.kogge("unjoin cluster1").ok();
    is_marked(0);
    // Kubernetes needs some time to delete the namespace, and accepts no new objects there
    // meanwhile.
    member.wait_gone(["get", "namespace", "kogge-system"]);
    fleet.join("cluster1", cluster.kubeconfig());
    is_marked(2);
    hub.delete("serviceaccount/bare configmap/bare -n shop");
    for kind in ["serviceaccount", "configmap"] {
        member.wait_gone(["get", kind, "bare", "-n", "shop"]);
    }
}
