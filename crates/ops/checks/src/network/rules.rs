//! The findings on NetworkPolicies. A policy that denies everything is never one.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{ObjectKey, text, well_known::SYSTEM_NAMESPACE};

use super::{
    flow::{Bound, Endpoint, KINDS, Network, allowed},
    policy::{Direction, Peer},
    ports::{Port, Ports, Protocol},
    workloads::Pods,
};
use crate::{Cluster, Command, Finding, Fix, Group, Rule, Severity, Snapshot, Target, kinds};

/// The number of workloads that a message names.
const NAMED: usize = 3;

pub const UNPROTECTED: Rule = Rule {
    id: "network-unprotected",
    group: Group::Security,
    title: "Workloads accept connections from everywhere",
    severity: Severity::Info,
    targets: &[Target::Cluster],
    needs: KINDS,
    uses: &[],
    check: |_, cluster| with_network(cluster, unprotected),
};

pub const UNUSED: Rule = Rule {
    id: "network-policy-unused",
    title: "A NetworkPolicy selects no pod",
    severity: Severity::Warning,
    check: |_, cluster| with_network(cluster, unused),
    ..UNPROTECTED
};

pub const DNS_BLOCKED: Rule = Rule {
    id: "network-dns-blocked",
    title: "NetworkPolicies block DNS",
    severity: Severity::Warning,
    check: |_, cluster| with_network(cluster, dns_blocked),
    ..UNPROTECTED
};

pub const ENFORCEMENT: Rule = Rule {
    id: "network-enforcement",
    title: "The network plugin does not enforce NetworkPolicies",
    needs: &[kinds::NETWORK_POLICY],
    check: enforcement,
    ..UNPROTECTED
};

fn with_network(cluster: &Cluster, check: fn(&Network<'_>) -> Vec<Finding>) -> Vec<Finding> {
    match Network::read(cluster) {
        Ok(network) => check(&network),
        Err(unread) => vec![Finding::not_assessable(unread.reason, unread.fix)],
    }
}

fn enforcement(_: &Snapshot, _: &Cluster) -> Vec<Finding> {
    vec![Finding::manual(
        "The API does not show whether the network plugin enforces NetworkPolicies, and kogge does \
         not read the plugin's own kinds of policy.",
        "Try a connection that kogge check reach calls blocked.",
    )]
}

fn unprotected(network: &Network<'_>) -> Vec<Finding> {
    let mut namespaces: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for pods in &network.pods {
        let ObjectKey { namespace, name, .. } = &pods.workload;
        let is_system = namespace.starts_with("kube-") || namespace == SYSTEM_NAMESPACE;
        if !is_system && !pods.host_network && is_open(network, pods) {
            namespaces.entry(namespace).or_default().insert(name);
        }
    }
    let finding = |(namespace, names): (&str, BTreeSet<&str>)| {
        let list = text::list(&Vec::from_iter(names), NAMED);
        Finding::about(kinds::NAMESPACE.key("", namespace), format!("No NetworkPolicy restricts ingress to {list}."))
            .cause("ingress")
            .show(Command::kubectl(["get", "networkpolicies", "-n", namespace]))
            .advice("Allow the connections that these workloads need, then add a policy that denies all other ingress.")
            .fix(Fix::Advice)
    };
    namespaces.into_iter().map(finding).collect()
}

/// Whether no policy selects the pods, or one rule allows every port from everywhere.
fn is_open(network: &Network<'_>, pods: &Pods) -> bool {
    let policies = network.restricting(pods, Direction::Ingress);
    let mut rules = policies.iter().flat_map(|(_, rules)| *rules);
    policies.is_empty() || rules.any(|it| it.peers.is_empty() && it.ports.is_empty())
}

fn unused(network: &Network<'_>) -> Vec<Finding> {
    let mut namespaces: BTreeMap<&str, Vec<&Pods>> = BTreeMap::new();
    for pods in &network.pods {
        namespaces.entry(&pods.workload.namespace).or_default().push(pods);
    }
    let mut findings = Vec::new();
    for (namespace, policies) in &network.policies {
        let pods = namespaces.remove(namespace).unwrap_or_default();
        // A policy for all pods is in place before the first pod starts.
        let specific = policies.iter().filter(|it| !it.selector.0.is_empty());
        let unused =
            specific.filter(|policy| !pods.iter().any(|it| policy.selector.matches(&it.labels)));
        findings.extend(unused.map(|policy| {
            Finding::new(
                policy.object,
                "Its podSelector matches no pod and no workload's template.",
            )
            .show(Command::kubectl(["get", "pods", "-n", namespace, "--show-labels"]))
            .advice("Correct the selector, or delete the policy.")
        }));
    }
    findings
}

fn dns_blocked(network: &Network<'_>) -> Vec<Finding> {
    let servers: Vec<&Pods> = network.dns().collect();
    let mut blocked: BTreeMap<ObjectKey, String> = BTreeMap::new();
    for pods in network.pods.iter().filter(|it| it.uses_cluster_dns && !it.host_network) {
        let policies = network.restricting(pods, Direction::Egress);
        let denies_all = policies.iter().all(|(_, rules)| rules.is_empty());
        if !denies_all && !may_resolve(network, pods, &servers) {
            let names: Vec<&str> = policies.iter().map(|(it, _)| it.name).collect();
            blocked.insert(pods.workload.clone(), names.join(", "));
        }
    }
    let finding = |(workload, policies): (ObjectKey, String)| {
        let show = Command::kubectl(["describe", "networkpolicies", "-n", &workload.namespace]);
        let message =
            format!("No egress rule in {policies} allows UDP port 53 of the cluster's DNS.");
        Finding::about(workload, message)
            .show(show)
            .advice("Allow egress on UDP and TCP port 53 to the pods with k8s-app=kube-dns in kube-system.")
            .fix(Fix::Advice)
    };
    blocked.into_iter().map(finding).collect()
}

fn may_resolve(network: &Network<'_>, pods: &Pods, servers: &[&Pods]) -> bool {
    let dns = Ports::range(Protocol::Udp, 53, 53);
    let reaches_server = servers.iter().any(|server| {
        let side = network.side(pods, Direction::Egress, Endpoint::Pods(server), Bound::Possible);
        !allowed(&side).intersection(&dns).is_empty()
    });
    // An address may be that of a cache on the node. Without known servers, any peer may be one,
    // and OpenShift's listen on 5353.
    let is_dns_port = |port: &Port| match port {
        Port::Range(Protocol::Udp, first, last) => {
            [53, 5353].iter().any(|it| (first..=last).contains(&it))
        }
        Port::Range(..) => false,
        Port::Named(protocol, _) => *protocol == Protocol::Udp && servers.is_empty(),
    };
    let policies = network.restricting(pods, Direction::Egress);
    let mut rules = policies.iter().flat_map(|(_, rules)| *rules);
    reaches_server
        || rules.any(|rule| {
            let has_address = rule.peers.iter().any(|it| matches!(it, Peer::Block(_)));
            (servers.is_empty() || has_address)
                && (rule.ports.is_empty() || rule.ports.iter().any(is_dns_port))
        })
}
