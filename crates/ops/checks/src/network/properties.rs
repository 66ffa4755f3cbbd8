//! Compares the evaluator with a naive model, which reads the JSON for one packet at a time.

use kogge_model::json::{items, text};
use proptest::{collection::vec, option, prelude::*, sample::select};
use serde_json::{Value, json};

use super::{
    flow::{Bound, Endpoint, Network},
    ports::{Ports, Protocol},
    workloads::Pods,
};
use crate::{Cluster, Object, Target, kinds};

const NAMESPACES: [&str; 2] = ["a", "b"];

fn labels() -> impl Strategy<Value = Value> {
    select(vec![json!({}), json!({"k": "x"}), json!({"k": "y"})])
}

fn selector() -> impl Strategy<Value = Value> {
    let not_x = json!({"matchExpressions": [{"key": "k", "operator": "NotIn", "values": ["x"]}]});
    prop_oneof![3 => labels().prop_map(|it| json!({"matchLabels": it})), 1 => Just(not_x)]
}

fn peer() -> impl Strategy<Value = Value> {
    let block = select(vec![
        json!({"cidr": "10.0.0.0/30"}),
        json!({"cidr": "10.0.0.0/29", "except": ["10.0.0.2/31"]}),
        json!({"cidr": "10.0.0.6/31"}),
    ]);
    prop_oneof![
        selector().prop_map(|it| json!({"podSelector": it})),
        selector().prop_map(|it| json!({"namespaceSelector": it})),
        (selector(), selector())
            .prop_map(|(a, b)| json!({"namespaceSelector": a, "podSelector": b})),
        block.prop_map(|it| json!({"ipBlock": it})),
    ]
}

fn protocol() -> impl Strategy<Value = Value> {
    select(vec![Value::Null, json!("TCP"), json!("UDP"), json!("SCTP")])
}

fn port() -> impl Strategy<Value = Value> {
    prop_oneof![
        protocol().prop_map(|it| json!({"protocol": it})),
        protocol().prop_map(|it| json!({"protocol": it, "port": "http"})),
        (protocol(), 1..5, option::of(0..3)).prop_map(|(it, port, more)| {
            json!({"protocol": it, "port": port, "endPort": more.map(|more| port + more)})
        }),
    ]
}

fn policy() -> impl Strategy<Value = Value> {
    let rules = |peers: &'static str| {
        vec(
            (vec(peer(), 0..3), vec(port(), 0..3))
                .prop_map(move |(a, b)| json!({peers: a, "ports": b})),
            0..3,
        )
    };
    let types = select(vec![
        Value::Null,
        json!(["Ingress"]),
        json!(["Egress"]),
        json!(["Ingress", "Egress"]),
    ]);
    (select(&NAMESPACES[..]), selector(), types, rules("from"), rules("to")).prop_map(|(namespace, pods, types, ingress, egress)| {
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"namespace": namespace},
            "spec": {"podSelector": pods, "policyTypes": types, "ingress": ingress, "egress": egress}})
    })
}

fn pod() -> impl Strategy<Value = Value> {
    (select(&NAMESPACES[..]), labels(), protocol(), 1..5, 0..8).prop_map(|(namespace, labels, protocol, port, host)| {
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": namespace, "labels": labels},
            "spec": {"containers": [{"ports": [{"name": "http", "protocol": protocol, "containerPort": port}]}]},
            "status": {"podIP": format!("10.0.0.{host}")}})
    })
}

fn cluster() -> impl Strategy<Value = Cluster> {
    (vec(pod(), 2..4), vec(policy(), 0..4), [labels(), labels()]).prop_map(|(pods, policies, labels)| {
        let namespaces = NAMESPACES.iter().zip(labels).map(|(name, labels)| {
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
        });
        let named = pods.into_iter().chain(policies).enumerate().map(|(at, mut object)| {
            object["metadata"]["name"] = format!("n{at}").into();
            object
        });
        let mut cluster = Cluster::new("test", Target::Cluster);
        cluster.extend(named.chain(namespaces).map(Object::from));
        cluster
    })
}

/// One packet in the naive model.
struct Packet<'a> {
    cluster: &'a Cluster,
    from: &'a Object,
    to: &'a Object,
    protocol: &'a str,
    port: u64,
    /// Whether the plugin compares an `ipBlock` with the addresses of pods.
    blocks_match_pods: bool,
}

fn selects(selector: &Value, object: &Object) -> bool {
    let label = &object["metadata"]["labels"]["k"];
    let wanted = &selector["matchLabels"]["k"];
    if selector["matchExpressions"].is_array() {
        label != "x"
    } else {
        wanted.is_null() || wanted == label
    }
}

fn in_cidr(cidr: &Value, pod: &Object) -> bool {
    let (first, prefix) = text(cidr).trim_start_matches("10.0.0.").split_once('/').unwrap();
    let first: u32 = first.parse().unwrap();
    let size = 2_u32.pow(32 - prefix.parse::<u32>().unwrap());
    (first..first + size).any(|it| pod["status"]["podIP"] == format!("10.0.0.{it}"))
}

impl Packet<'_> {
    fn passes(&self) -> bool {
        self.passes_side(self.from, self.to, ["Egress", "egress", "to"])
            && self.passes_side(self.to, self.from, ["Ingress", "ingress", "from"])
    }

    fn passes_side(&self, own: &Object, other: &Object, [name, rules, peers]: [&str; 3]) -> bool {
        let mut is_isolated = false;
        for policy in self.cluster.all(kinds::NETWORK_POLICY) {
            let spec = &policy["spec"];
            let applies = match spec["policyTypes"].as_array() {
                Some(types) => types.contains(&name.into()),
                None => name == "Ingress" || !items(&spec["egress"]).is_empty(),
            };
            if !applies
                || policy.namespace() != own.namespace()
                || !selects(&spec["podSelector"], own)
            {
                continue;
            }
            is_isolated = true;
            for rule in items(&spec[rules]) {
                let peers = items(&rule[peers]);
                let ports = items(&rule["ports"]);
                if (peers.is_empty() || peers.iter().any(|it| self.has_peer(it, policy, other)))
                    && (ports.is_empty() || ports.iter().any(|it| self.has_port(it)))
                {
                    return true;
                }
            }
        }
        !is_isolated
    }

    fn has_peer(&self, peer: &Value, policy: &Object, pod: &Object) -> bool {
        if let Some(block) = peer.get("ipBlock") {
            return self.blocks_match_pods
                && in_cidr(&block["cidr"], pod)
                && !items(&block["except"]).iter().any(|it| in_cidr(it, pod));
        }
        let in_namespace = match peer.get("namespaceSelector") {
            Some(it) => {
                selects(it, self.cluster.get(kinds::NAMESPACE, "", pod.namespace()).unwrap())
            }
            None => pod.namespace() == policy.namespace(),
        };
        in_namespace && selects(&peer["podSelector"], pod)
    }

    fn has_port(&self, port: &Value) -> bool {
        let has_protocol = |it: &Value| it["protocol"].as_str().unwrap_or("TCP") == self.protocol;
        let named = &self.to["spec"]["containers"][0]["ports"][0];
        has_protocol(port)
            && match port["port"].as_u64() {
                Some(first) => {
                    (first..=port["endPort"].as_u64().unwrap_or(first)).contains(&self.port)
                }
                None => {
                    port["port"].is_null()
                        || (has_protocol(named) && named["containerPort"] == self.port)
                }
            }
    }
}

fn contains(ports: &Ports, protocol: Protocol, port: u16) -> bool {
    !ports.intersection(&Ports::range(protocol, port, port)).is_empty()
}

fn port_set() -> impl Strategy<Value = Ports> {
    let edge = || select(&[1, 2, 3, 4, 65534, 65535][..]);
    let range =
        (select(&Protocol::ALL[..]), edge(), edge()).prop_map(|(it, a, b)| Ports::range(it, a, b));
    vec(range, 0..5).prop_map(Ports::from_iter)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1024))]

    #[test]
    fn flows_agree_with_the_naive_model(cluster in cluster()) {
        let network = Network::read(&cluster).unwrap();
        let group = |pod: &Object| -> &Pods { network.pods.iter().find(|it| it.workload == pod.key()).unwrap() };
        let from = &cluster.all(kinds::POD)[0];
        let to = &cluster.all(kinds::POD)[1];
        for bound in [Bound::Certain, Bound::Possible] {
            let open = network.flow(Endpoint::Pods(group(from)), group(to), bound).ports();
            for protocol in Protocol::ALL {
                for port in 1..9 {
                    let packet = Packet {
                        cluster: &cluster, from, to, protocol: &protocol.to_string(),
                        port: port.into(), blocks_match_pods: bound == Bound::Possible,
                    };
                    prop_assert_eq!(contains(&open, protocol, port), packet.passes());
                }
            }
        }
    }

    #[test]
    fn difference_and_intersection_split_a_set(a in port_set(), b in port_set()) {
        let outside = a.without(&b);
        let inside = a.intersection(&b);
        prop_assert!(outside.intersection(&b).is_empty());
        prop_assert_eq!(Ports::from_iter([outside, inside]), a);
    }
}
