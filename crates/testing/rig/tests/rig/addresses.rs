//! The addresses and node ports of Services on simulated clusters.

use kogge_model::ObjectKey;
use kogge_rig::{
    Rig,
    dns::{DEFINITION, give_address, targets},
};

fn service(name: &str, spec: &str, port: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: default}},
          spec: {{{spec}, selector: {{app: web}}, ports: [{{port: 80, {port}}}]}}}}"
    )
}

#[test]
fn balancer_gets_an_address_for_its_name_and_keeps_a_written_one() {
    let rig = Rig::up(1);
    let hub = rig.hub();
    let [cluster] = rig.members();
    hub.apply(DEFINITION);
    hub.apply(crate::going_back::web("1"));
    hub.apply(service("web", "type: LoadBalancer", ""));
    hub.annotate("service web", "kogge.dev/dns-names=shop.example.com");
    rig.pass_seconds(30);
    let address = || cluster.get("service web -o jsonpath={.status.loadBalancer.ingress[*].ip}");
    assert!(
        ["198.51.100.", "203.0.113."].iter().any(|it| address().starts_with(it)),
        "{}",
        address()
    );
    assert_eq!(targets(&hub, "shop.example.com"), [address()]);

    give_address(&cluster, &ObjectKey::new("", "Service", "default", "web"), "192.0.2.1");
    rig.pass_seconds(30);
    assert_eq!(address(), "192.0.2.1");
}

#[test]
fn cluster_refuses_a_node_port_that_is_taken_or_out_of_range() {
    let rig = Rig::up(1);
    let [cluster] = rig.members();
    let apply = |name, port| cluster.try_apply(service(name, "type: NodePort", port));
    apply("first", "nodePort: 30080").unwrap();
    apply("first", "nodePort: 30080, name: http").unwrap();
    assert!(apply("second", "nodePort: 30080").unwrap_err().contains("already allocated"));
    assert!(apply("second", "nodePort: 80").unwrap_err().contains("valid ports is 30000-32767"));
}

#[test]
fn fixed_address_of_a_template_is_named() {
    let rig = Rig::up(1);
    let hub = rig.hub();
    hub.apply(service("dns", "clusterIP: 10.96.0.10", ""));
    hub.shows(
        "get resourcebinding dns-service -o jsonpath={.status.conditions[*].message}",
        "spec.clusterIP",
    );
    assert!(!rig.cluster("member1").shows("get service dns", "ClusterIP").contains("10.96.0.10"));
}
