//! The charts' LoadBalancers have one protocol each, as AWS and Google require.
//!
//! `charts-0.4` has the output of `kogge chart` in that version, whose LoadBalancers had both.

use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    yaml::{Reading, documents},
};
use kogge_testkit::kube::{self, Cluster, Options};
use serde_json::{Value, json};

use crate::install::Shell;

const OLD_CHARTS: &str = "$ROOT/crates/kogge/tests/kube/install/charts-0.4";

struct Chart {
    name: &'static str,
    /// The path of the values of its Service.
    section: &'static str,
    /// The values that give it a LoadBalancer.
    values: &'static str,
    service: &'static str,
    tcp: &'static str,
    udp: &'static str,
}

const CHARTS: [Chart; 2] = [
    Chart {
        name: "hub",
        section: "service",
        values: "service.type=LoadBalancer",
        service: "kogge-hub",
        tcp: "6443/TCP 7946/TCP",
        udp: "7946/UDP",
    },
    Chart {
        name: "agent",
        section: "gossip.service",
        values: "hub=https://hub.example.com,cluster.name=eu,gossip.service.enabled=true",
        service: "kogge-agent-gossip",
        tcp: "7947/TCP",
        udp: "7947/UDP",
    },
];

fn ports(service: &Value) -> String {
    let name = |it: &Value| format!("{}/{}", it["port"], it["protocol"].as_str().unwrap_or("TCP"));
    items(service, "/spec/ports").iter().map(name).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_load_balancer_has_one_protocol() {
    let Some(shell) = Shell::or_skip() else { return };
    for Chart { name, section, values, tcp, udp, .. } in CHARTS {
        let of_type = |kind: &str, more: &str| -> Vec<String> {
            let line =
                format!("helm template $(kogge chart {name}) --set {values},{section}.{more}");
            let all = documents(&shell.ok(&line), Reading::Kubectl).unwrap();
            let services = all.iter().filter(|it| text(&it.value, "/spec/type") == kind);
            services.map(|it| ports(&it.value)).collect()
        };
        assert_eq!(of_type("LoadBalancer", "type=LoadBalancer"), [tcp]);
        assert_eq!(of_type("LoadBalancer", "udp.enabled=true"), [tcp, udp]);
        assert_eq!(of_type("NodePort", "type=NodePort"), [format!("{tcp} {udp}")]);
    }
}

#[test]
fn upgrade_takes_udp_only_from_a_load_balancer_without_an_address() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(mut shell) = Shell::or_skip() else { return };
    let cluster = Cluster::start(&binary, &Options::named("balancers")).unwrap();
    shell.kubeconfig = cluster.kubeconfig().to_owned();
    let api = cluster.api();
    // Helm 3 has applied on the client, which merges the ports of a Service by their numbers.
    let ways = [(true, "reuse-values"), (true, "reset-then-reuse-values"), (false, "reuse-values")];
    for Chart { name, values, service, tcp, .. } in CHARTS {
        for (is_server_side, reuse) in ways {
            for has_address in [true, false] {
                let namespace = format!("{name}-{is_server_side}-{reuse}-{has_address}");
                let release = format!("kogge-{name} -n {namespace}");
                shell.ok(&format!(
                    "helm install {release} {OLD_CHARTS}/kogge-{name}-0.4.0.tgz --create-namespace \
                     --server-side={is_server_side} --set {values}"
                ));
                let key = ObjectKey::new("", "Service", &namespace, service);
                if has_address {
                    let status =
                        json!({"loadBalancer": {"ingress": [{"hostname": "lb.example.com"}]}});
                    api.merge(&key, Some("status"), &json!({"status": status})).unwrap();
                }
                let before = api.find(&key).unwrap();
                assert!(ports(&before).contains("UDP"));

                shell.ok(&format!("helm upgrade {release} $(kogge chart {name}) --{reuse}"));

                let after = api.find(&key).unwrap();
                assert_eq!(object::uid(&after), object::uid(&before), "{namespace}");
                if has_address {
                    assert_eq!(after["spec"], before["spec"], "{namespace}");
                } else {
                    assert_eq!(ports(&after), tcp, "{namespace}");
                }
                // The agent's roles have no namespace.
                shell.ok(&format!("helm uninstall {release}"));
            }
        }
    }
}
