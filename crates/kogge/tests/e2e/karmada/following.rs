//! Placement follows the clusters: their quotas, their autoscalers and their ports.

use kogge_testkit::{
    Api, SOON,
    manifests::{deployment, policy},
};

use crate::karmada::shop::Shop;

const REPLICAS: &str = "-n shop get deploy web -o jsonpath=<{.spec.replicas}>";

#[test]
fn replicas_go_where_a_resource_quota_admits_them() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    for (name, pods) in [("member1", 1), ("member2", 3)] {
        let member = hub.member(name);
        member.shows("get namespaces", "shop");
        member.kubectl(format!("-n shop create quota team --hard=pods={pods}")).ok();
    }
    let by_capacity = policy("web").on(&["member1", "member2"]).divided().to_string().replace(
        "Divided}",
        "Divided, replicaDivisionPreference: Weighted, weightPreference: {dynamicWeight: AvailableReplicas}}",
    );
    // No cluster has the nodes for these, so the explanation proves that both quotas are known.
    hub.apply(by_capacity + &deployment("web", 100_000));
    shop.reports("ResourceQuota team on member1 admits 1 more replica");
    shop.reports("ResourceQuota team on member2 admits 3 more replicas");
    hub.scale("-n shop deploy/web", 4);
    shop.runs("member1", 1);
    shop.runs("member2", 3);
    hub.member("member2").shows("-n shop get quota team", "pods: 3/3");
}

#[test]
fn workloads_that_arrive_together_share_a_quota_of_pods() {
    let Some(shop) = Shop::with_threads() else { return };
    let hub = &shop.hub;
    for name in ["member1", "member2"] {
        hub.member(name).shows("get namespaces", "shop");
        hub.member(name).kubectl("-n shop create quota team --hard=pods=3").ok();
    }
    let aggregated = |name: &str, replicas: u32| {
        let policy = policy(name).on(&["member1", "member2"]).divided().to_string();
        policy.replace("Divided}", "Divided, replicaDivisionPreference: Aggregated}")
            + &deployment(name, replicas)
    };
    hub.apply(aggregated("web", 100_000));
    for name in ["member1", "member2"] {
        shop.reports(&format!("ResourceQuota team on {name} admits 3 more replicas"));
    }
    hub.apply(aggregated("a", 3) + &aggregated("b", 3));
    hub.kubectl("-n shop wait deploy/a deploy/b --for=condition=Available --timeout=60s").ok();
    for name in ["member1", "member2"] {
        hub.member(name).shows("-n shop get quota team", "pods: 3/3");
    }
}

#[test]
fn divided_replicas_follow_the_autoscalers_of_the_clusters() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let divided = policy("web").on(&["member1", "member2"]).divided();
    hub.apply(format!("{divided}{}", deployment("web", 2)));
    for (name, replicas) in [("member1", 2), ("member2", 4)] {
        shop.runs(name, 1);
        let bounds = format!("--min={replicas} --max={replicas}");
        hub.member(name).kubectl(format!("-n shop autoscale deploy/web {bounds}")).ok();
    }
    hub.shows(REPLICAS, "<6>");
    hub.shows("-n shop get deploy web -o yaml --show-managed-fields", "manager: kogge-autoscaler");
    hub.scale("-n shop deploy/web", 10);
    hub.shows(REPLICAS, "<6>");
    shop.runs("member1", 2);
    shop.runs("member2", 4);

    // A write of the sum would put a lazy policy into effect.
    let follows = "-n shop get resourcebindings -l kogge.dev/follows-autoscalers -o jsonpath=<{..resource.name}>";
    hub.shows(follows, "<web>");
    hub.patch("-n shop pp web", r#"{"spec":{"activationPreference":"Lazy"}}"#);
    hub.shows(follows, "<>");
}

fn node_port(api: &Api, name: &str) -> String {
    let line = format!("-n shop get service {name} -o jsonpath={{.spec.type}}{{..nodePort}}");
    api.wait_for(&line, "has a node port", |it| it.starts_with("NodePort3"));
    api.kubectl(&line).ok().replace("NodePort", "")
}

#[test]
fn node_port_is_the_same_on_all_clusters_that_accept_it() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let member = shop.hub.member("member1");
    hub.kubectl("-n shop create service nodeport web --tcp=80").ok();
    let port = node_port(hub, "web");
    for name in ["member1", "member2", "member3"] {
        assert_eq!(node_port(&hub.member(name), "web"), port);
    }

    let insisting = format!(
        "apiVersion: v1\nkind: Service\nmetadata: {{name: web, namespace: shop}}\n\
         spec: {{type: NodePort, ports: [{{name: '80', port: 80, nodePort: {port}}}]}}"
    );
    hub.apply(&insisting);
    assert_eq!(node_port(hub, "web"), port);
    let stored = hub.get("-n shop service web -o yaml");
    assert!(!stored.contains(kogge_model::well_known::ASSIGNED_NODE_PORTS), "{stored}");

    hub.kubectl("-n shop create service clusterip old --tcp=80").ok();
    member.shows("-n shop get services", "old");
    hub.patch("-n shop service old", r#"{"spec":{"type":"NodePort"}}"#);
    let other = node_port(hub, "old");
    assert_ne!(other, port);
    assert_eq!(node_port(&member, "old"), other);
    hub.patch("-n shop service old", r#"{"spec":{"type":"ClusterIP"}}"#);
    member.shows("-n shop get service old -o jsonpath=<{.spec.type}{..nodePort}>", "<ClusterIP>");
}

#[test]
fn why_names_the_clusters_that_keep_an_unused_claim() {
    let mut shop = Shop::start();
    shop.hub.delete("clusterpropagationpolicy everywhere");
    let claim = "---\napiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data, namespace: shop}\n\
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
    let policy = policy("web")
        .on(&["member1"])
        .to_string()
        .replace("spec:\n", "spec:\n  propagateDeps: true\n");
    let volume =
        "spec: {volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], containers";
    let mounting = deployment("web", 1).replace("spec: {containers", volume);
    shop.hub.apply(format!("{policy}{claim}{mounting}"));
    let shows = |shop: &Shop, text: &str| {
        let says = || Some(shop.hub.why("pvc/data", "shop")).filter(|it| it.contains(text));
        kogge_testkit::wait_until(SOON, text, says);
    };
    shows(&shop, "with deployment.apps/web on member1");
    shop.hub.member("member1").shows("-n shop get pvc data", "Bound");
    shop.hub.apply(deployment("web", 1));
    shows(&shop, "stays on member1, although no workload needs it");
    shop.running.restart();
    shows(&shop, "stays on member1, although no workload needs it");
}
