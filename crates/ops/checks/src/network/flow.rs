//! Decides which ports one endpoint may open on another.
//!
//! A connection needs the source's egress and the destination's ingress. A side without a policy
//! allows everything. Otherwise it allows the union of its policies' rules.
//!
//! Kubernetes leaves two cases to the network plugin: pods with `hostNetwork`, and an `ipBlock`
//! that contains a pod's address. So each flow is evaluated twice, once for each `Bound`.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use kogge_api::Kind;
use kogge_model::{
    Labels, labels_of,
    well_known::{KUBE_SYSTEM, NAMESPACE_NAME_LABEL},
};

use super::{
    policy::{Direction, Peer, Policy, Rule},
    ports::{Port, Ports},
    workloads::{self, Pods},
};
use crate::{Cluster, Object, Unread, kinds, title};

/// The kinds that the evaluation needs, in all namespaces.
pub const KINDS: &[Kind] = &[
    kinds::NETWORK_POLICY,
    kinds::NAMESPACE,
    kinds::POD,
    kinds::REPLICA_SET,
    kinds::DEPLOYMENT,
    kinds::STATEFUL_SET,
    kinds::DAEMON_SET,
    kinds::JOB,
    kinds::CRON_JOB,
];

const DNS_LABEL: &str = "k8s-app";
const DNS_APP: &str = "kube-dns";

/// The reading of the cases that depend on the network plugin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// Only traffic that each plugin allows.
    Certain,
    /// The certain traffic, and the traffic that only some network plugins allow.
    Possible,
}

#[derive(Clone, Copy, Debug)]
pub enum Endpoint<'a> {
    Pods(&'a Pods),
    /// The address of a node, or one outside the cluster.
    Address(IpAddr),
}

/// The policies of one cluster by namespace, its pods, and the labels of its namespaces.
#[derive(Debug)]
pub struct Network<'a> {
    pub policies: BTreeMap<&'a str, Vec<Policy<'a>>>,
    pub pods: Vec<Pods>,
    namespaces: BTreeMap<String, Labels>,
}

/// The policies that restrict one side of a flow, each with the ports that it allows.
pub type Side<'a> = Vec<(&'a Policy<'a>, Ports)>;

#[derive(Debug)]
pub struct Flow<'a> {
    pub egress: Side<'a>,
    pub ingress: Side<'a>,
}

impl Flow<'_> {
    pub fn ports(&self) -> Ports {
        allowed(&self.egress).intersection(&allowed(&self.ingress))
    }
}

pub fn allowed(side: &Side<'_>) -> Ports {
    if side.is_empty() { Ports::all() } else { side.iter().map(|(_, it)| it.clone()).collect() }
}

impl<'a> Network<'a> {
    /// Fails on an invalid policy, since no answer is right without it.
    pub fn read(cluster: &'a Cluster) -> Result<Self, Unread> {
        let mut policies: BTreeMap<&str, Vec<Policy<'_>>> = BTreeMap::new();
        for object in cluster.all(kinds::NETWORK_POLICY) {
            let policy = Policy::read(object).map_err(|error| Unread {
                reason: format!("{} is invalid: {error}.", title(&object.key())),
                fix: "Correct the policy.".to_owned(),
            })?;
            policies.entry(policy.namespace).or_default().push(policy);
        }
        let label_keys = policies.values().flatten().flat_map(Policy::label_keys);
        let pods = workloads::read(cluster, &label_keys.chain([DNS_LABEL]).collect());
        let names = pods.iter().map(|it| it.workload.namespace.as_str());
        let names: BTreeSet<&str> =
            names.chain(cluster.all(kinds::NAMESPACE).iter().map(Object::name)).collect();
        let labels = |name: &str| {
            let object = cluster.get(kinds::NAMESPACE, "", name);
            let mut labels =
                object.map(|it| labels_of(&it["metadata"]["labels"])).unwrap_or_default();
            labels.insert(NAMESPACE_NAME_LABEL.to_owned(), name.to_owned());
            (name.to_owned(), labels)
        };
        let namespaces = names.into_iter().map(labels).collect();
        Ok(Self { policies, pods, namespaces })
    }

    /// The pods of the cluster's DNS.
    pub fn dns(&self) -> impl Iterator<Item = &Pods> {
        let is_dns = |pods: &&Pods| pods.labels.get(DNS_LABEL).is_some_and(|it| it == DNS_APP);
        self.pods.iter().filter(|it| it.workload.namespace == KUBE_SYSTEM).filter(is_dns)
    }

    /// The policies that restrict these pods in a direction, with their rules.
    pub fn restricting(&self, pods: &Pods, direction: Direction) -> Vec<(&Policy<'_>, &[Rule])> {
        let policies = self.policies.get(pods.workload.namespace.as_str()).into_iter().flatten();
        let selecting = policies.filter(|it| it.selector.matches(&pods.labels));
        selecting.filter_map(|it| Some((it, it.rules(direction)?))).collect()
    }

    pub fn flow(&self, from: Endpoint<'_>, to: &Pods, bound: Bound) -> Flow<'_> {
        let egress = match from {
            Endpoint::Pods(from) => self.side(from, Direction::Egress, Endpoint::Pods(to), bound),
            Endpoint::Address(_) => Side::new(),
        };
        Flow { egress, ingress: self.side(to, Direction::Ingress, from, bound) }
    }

    pub fn side(
        &self,
        own: &Pods,
        direction: Direction,
        peer: Endpoint<'_>,
        bound: Bound,
    ) -> Side<'_> {
        // Traffic between a pod and its own node is always allowed.
        let is_own_node = match peer {
            Endpoint::Pods(it) => it.host_network && may_overlap(&it.nodes, &own.nodes),
            Endpoint::Address(address) => own.node_addresses.contains(&address),
        };
        if bound == Bound::Possible && (own.host_network || is_own_node) {
            return Side::new();
        }
        let destination = match (direction, peer) {
            (Direction::Egress, Endpoint::Pods(peer)) => peer,
            _ => own,
        };
        let policies = self.restricting(own, direction).into_iter();
        let ports = |policy: &Policy<'_>, rules: &[Rule]| {
            let matching = rules.iter().filter(|rule| {
                rule.peers.is_empty()
                    || rule.peers.iter().any(|it| self.selects(it, policy.namespace, peer, bound))
            });
            matching.map(|it| resolve(&it.ports, destination)).collect()
        };
        policies.map(|(policy, rules)| (policy, ports(policy, rules))).collect()
    }

    fn selects(&self, peer: &Peer, namespace: &str, endpoint: Endpoint<'_>, bound: Bound) -> bool {
        match (peer, endpoint) {
            (Peer::Block(block), Endpoint::Address(address)) => block.contains(address),
            (Peer::Block(block), Endpoint::Pods(it)) => {
                bound == Bound::Possible
                    && (it.addresses.is_empty()
                        || it.addresses.iter().any(|it| block.contains(*it)))
            }
            (Peer::Pods { .. }, Endpoint::Address(_)) => false,
            (Peer::Pods { namespaces, pods }, Endpoint::Pods(it)) => {
                let in_namespace =
                    namespaces.as_ref().map_or(it.workload.namespace == namespace, |selector| {
                        self.namespaces
                            .get(&it.workload.namespace)
                            .is_some_and(|labels| selector.matches(labels))
                    });
                in_namespace
                    && pods.matches(&it.labels)
                    && (bound == Bound::Possible || !it.host_network)
            }
        }
    }
}

/// The numbers of ports on a destination. An empty list means all ports.
pub fn resolve(ports: &[Port], destination: &Pods) -> Ports {
    if ports.is_empty() {
        return Ports::all();
    }
    let numbers = |port: &Port| match port {
        Port::Range(protocol, first, last) => Ports::range(*protocol, *first, *last),
        Port::Named(protocol, name) => {
            let named = destination.ports.iter().filter(|(own_name, own_protocol, _)| {
                (own_name, *own_protocol) == (name, *protocol)
            });
            named.map(|(_, protocol, number)| Ports::range(*protocol, *number, *number)).collect()
        }
    };
    ports.iter().map(numbers).collect()
}

/// An empty set means that the nodes are not known yet.
fn may_overlap(some: &BTreeSet<String>, others: &BTreeSet<String>) -> bool {
    some.is_empty() || others.is_empty() || !some.is_disjoint(others)
}
