//! Answers "what can reach this workload?" for each cluster that has it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
};

use kogge_api::Kind;
use kogge_model::ObjectKey;

use super::{
    flow::{Bound, Endpoint, Flow, KINDS, Network, Side, allowed, resolve},
    policy::{Direction, Peer},
    ports::{Port, Ports},
    workloads::{Pods, has_ended},
};
use crate::{
    Cluster, Object, Snapshot,
    answer::{Answer, Table},
    kinds, title,
};

/// More workloads of one namespace with the same result are counted instead of listed.
const LISTED_WORKLOADS: usize = 5;

const LIMITS: [&str; 3] = [
    "Whether the network plugin enforces NetworkPolicies.",
    "The plugin's own kinds of policy, AdminNetworkPolicies, service meshes and firewalls.",
    "Outside traffic that a Service or an Ingress forwards from the address of a node or a proxy.",
];

/// The kinds that can be a source or a destination, with their short names.
const SHORT_NAMES: [(Kind, &str); 6] = [
    (kinds::POD, "po"),
    (kinds::DEPLOYMENT, "deploy"),
    (kinds::STATEFUL_SET, "sts"),
    (kinds::DAEMON_SET, "ds"),
    (kinds::JOB, "job"),
    (kinds::CRON_JOB, "cj"),
];

#[derive(Clone, Debug)]
pub struct Question {
    pub to: ObjectKey,
    /// `None` for all sources.
    pub from: Option<Source>,
    pub port: Option<Port>,
    /// Whether each workload gets a row, however many have the same result.
    pub lists_all: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    Workload(ObjectKey),
    Address(IpAddr),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Allowed,
    DependsOnPlugin,
    Blocked,
}

/// A verdict, and the cells of its row after the source.
type Outcome = (Verdict, Vec<String>);

/// Reads `KIND/NAME` or `NAMESPACE/KIND/NAME`, with the names of kinds that kubectl accepts.
pub fn workload(text: &str, namespace: &str) -> Result<ObjectKey, String> {
    let (namespace, kind, name) = match text.split('/').collect::<Vec<_>>()[..] {
        [kind, name] if !name.is_empty() => (namespace, kind, name),
        [namespace, kind, name] if !name.is_empty() && !namespace.is_empty() => {
            (namespace, kind, name)
        }
        _ => return Err(format!("{text:?} is not KIND/NAME or NAMESPACE/KIND/NAME")),
    };
    let (word, group) =
        kind.split_once('.').map_or((kind, None), |(word, group)| (word, Some(group)));
    let found = SHORT_NAMES.into_iter().find(|(candidate, short)| {
        [candidate.name, candidate.plural, short].iter().any(|it| it.eq_ignore_ascii_case(word))
            && group.is_none_or(|group| group == candidate.group)
    });
    let (kind, _) = found.ok_or_else(|| {
        format!("{kind:?} is not pod, deployment, statefulset, daemonset, job or cronjob")
    })?;
    Ok(kind.key(namespace, name))
}

impl Source {
    /// Reads an IP address or a [`workload`].
    pub fn parse(text: &str, namespace: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(address) => Ok(Self::Address(address)),
            Err(_) => workload(text, namespace).map(Self::Workload),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Workload(key) => f.write_str(&title(key)),
            Self::Address(address) => address.fmt(f),
        }
    }
}

/// Fails with a sentence if all clusters were read and none has the objects of the question.
pub fn reach(snapshot: &Snapshot, question: &Question) -> Result<Answer, String> {
    if question.to.kind == kinds::POD.name
        && question.from == Some(Source::Workload(question.to.clone()))
    {
        return Err("source and destination are the same pod, which no policy can block".to_owned());
    }
    let mut answer = Answer::new(snapshot, &LIMITS);
    let mut tables = tables(question);
    let mut has_destination = false;
    for cluster in &snapshot.clusters {
        if !answer.require(cluster, KINDS) {
            continue;
        }
        let cluster = &*cluster.scratch();
        let network = match Network::read(cluster) {
            Ok(network) => network,
            Err(unread) => {
                answer.add_gap(cluster, unread);
                continue;
            }
        };
        let asking = Asking { cluster, network: &network, question };
        let destinations = asking.pods_of(&question.to);
        has_destination |= !destinations.is_empty();
        for (source, (verdict, cells)) in asking.rows(&destinations) {
            tables[verdict as usize].add(cluster, 0, [vec![source], cells].concat());
        }
    }
    if answer.gaps.is_empty() && tables.iter().all(Table::is_empty) {
        return Err(match &question.from {
            Some(from) if has_destination => {
                format!("no cluster has both {from} and {}", title(&question.to))
            }
            _ => format!("no cluster has {}", title(&question.to)),
        });
    }
    answer.tables = tables.into();
    Ok(answer)
}

/// The tables, in the order of `Verdict`.
fn tables(question: &Question) -> [Table; 3] {
    let port = question.port.as_ref().map(|it| format!(" on port {it}")).unwrap_or_default();
    let to = format!("{}{port}", title(&question.to));
    let columns = &["source", "ports", "policies"];
    [
        Table::new("allowed", format!("These sources can reach {to}"), columns),
        Table::new(
            "uncertain",
            format!("The network plugin decides whether these sources can reach {to}"),
            &["source", "ports", "reason"],
        ),
        Table::new("blocked", format!("These sources cannot reach {to}"), &["source", "reason"]),
    ]
}

/// A question in one cluster.
struct Asking<'a> {
    cluster: &'a Cluster,
    network: &'a Network<'a>,
    question: &'a Question,
}

impl Asking<'_> {
    fn pods_of(&self, key: &ObjectKey) -> Vec<Pods> {
        let object = self.cluster.find(key);
        if key.kind == kinds::POD.name {
            return object.map(Pods::of_pod).into_iter().collect();
        }
        // The pods of a Job count for its CronJob.
        let owner =
            object.and_then(Object::controller).filter(|it| it.kind == kinds::CRON_JOB.name);
        let key = owner.as_ref().unwrap_or(key);
        self.network.pods.iter().filter(|it| it.workload == *key).cloned().collect()
    }

    /// A pod with `hostNetwork` has the address of its node, so it does not count.
    fn pod_at(&self, address: IpAddr) -> Option<&Object> {
        let mut pods = self.cluster.all(kinds::POD).iter();
        pods.find(|pod| {
            !has_ended(pod)
                && pod["spec"]["hostNetwork"] != true
                && pod.head.addresses.contains(&address)
        })
    }

    fn rows(&self, destinations: &[Pods]) -> Vec<(String, Outcome)> {
        match &self.question.from {
            Some(Source::Workload(key)) => self.of_workloads(&self.pods_of(key), destinations),
            Some(Source::Address(address)) => {
                if let Some(pod) = self.pod_at(*address) {
                    return self.of_workloads(&[Pods::of_pod(pod)], destinations);
                }
                let outcomes = destinations
                    .iter()
                    .flat_map(|to| self.outcomes(Endpoint::Address(*address), to));
                outcomes.map(|it| (address.to_string(), it)).collect()
            }
            None => {
                let outside = destinations.iter().flat_map(|to| self.of_addresses(to));
                outside.chain(self.of_workloads(&self.network.pods, destinations)).collect()
            }
        }
    }

    fn of_workloads(&self, sources: &[Pods], destinations: &[Pods]) -> Vec<(String, Outcome)> {
        let mut results: BTreeMap<&ObjectKey, BTreeSet<Vec<Outcome>>> = BTreeMap::new();
        for from in sources {
            // No policy separates a pod from itself.
            let others = destinations
                .iter()
                .filter(|to| to.workload.kind != kinds::POD.name || to.workload != from.workload);
            results
                .entry(&from.workload)
                .or_default()
                .extend(others.map(|to| self.outcomes(Endpoint::Pods(from), to)));
        }
        let mut groups: BTreeMap<(&str, Outcome), BTreeSet<String>> = BTreeMap::new();
        for (workload, variants) in results {
            let suffix = if variants.len() > 1 { " (some pods)" } else { "" };
            for outcome in variants.into_iter().flatten() {
                groups
                    .entry((&workload.namespace, outcome))
                    .or_default()
                    .insert(title(workload) + suffix);
            }
        }
        let rows = groups.into_iter().flat_map(|((namespace, outcome), mut names)| {
            if names.len() > LISTED_WORKLOADS && !self.question.lists_all {
                names = [format!("{} workloads in {namespace}", names.len())].into();
            }
            names.into_iter().map(move |it| (it, outcome.clone()))
        });
        rows.collect()
    }

    /// The rows for addresses outside the cluster.
    fn of_addresses(&self, to: &Pods) -> Vec<(String, Outcome)> {
        const ANY: &str = "any outside address";
        let asked = self.asked(to);
        let policies = self.network.restricting(to, Direction::Ingress);
        let mut sources: BTreeMap<String, Side<'_>> = BTreeMap::new();
        for (policy, rules) in &policies {
            for rule in *rules {
                let blocks = rule.peers.iter().filter_map(|peer| match peer {
                    Peer::Block(block) => Some(block.to_string()),
                    Peer::Pods { .. } => None,
                });
                let ports = resolve(&rule.ports, to).intersection(&asked);
                for source in blocks
                    .chain(rule.peers.is_empty().then(|| ANY.to_owned()))
                    .filter(|_| !ports.is_empty())
                {
                    sources.entry(source).or_default().push((policy, ports.clone()));
                }
            }
        }
        if !sources.contains_key(ANY) {
            let name = if sources.is_empty() { ANY } else { "other outside addresses" };
            sources.insert(
                name.to_owned(),
                policies.iter().map(|(it, _)| (*it, Ports::default())).collect(),
            );
        }
        let rows = sources.into_iter().flat_map(|(source, ingress)| {
            let flow = Flow { egress: Side::new(), ingress };
            let possible = if to.host_network { Ports::all() } else { flow.ports() };
            outcomes(&flow, &possible, &asked, "the destination uses hostNetwork")
                .into_iter()
                .map(move |it| (source.clone(), it))
        });
        rows.collect()
    }

    fn outcomes(&self, from: Endpoint<'_>, to: &Pods) -> Vec<Outcome> {
        let reason = match from {
            _ if to.host_network => "the destination uses hostNetwork",
            Endpoint::Pods(from) if from.host_network => "the source uses hostNetwork",
            Endpoint::Address(_) => "a node reaches its own pods",
            Endpoint::Pods(_) => "an ipBlock may contain a pod's address",
        };
        let possible = self.network.flow(from, to, Bound::Possible).ports();
        outcomes(&self.network.flow(from, to, Bound::Certain), &possible, &self.asked(to), reason)
    }

    fn asked(&self, to: &Pods) -> Ports {
        resolve(self.question.port.as_slice(), to)
    }
}

fn outcomes(certain: &Flow<'_>, possible: &Ports, asked: &Ports, doubt: &str) -> Vec<Outcome> {
    let open = certain.ports().intersection(asked);
    let doubtful = possible.intersection(asked).without(&open);
    let mut outcomes = Vec::new();
    if !open.is_empty() {
        outcomes.push((Verdict::Allowed, vec![open.to_string(), allowing(certain, &open)]));
    }
    if !doubtful.is_empty() {
        outcomes.push((Verdict::DependsOnPlugin, vec![doubtful.to_string(), doubt.to_owned()]));
    }
    if outcomes.is_empty() {
        outcomes.push((Verdict::Blocked, vec![blocking(certain, asked)]));
    }
    outcomes
}

fn sides<'a, 'b>(flow: &'b Flow<'a>) -> impl Iterator<Item = (&'static str, &'b Side<'a>)> {
    [("egress", &flow.egress), ("ingress", &flow.ingress)]
        .into_iter()
        .filter(|(_, it)| !it.is_empty())
}

fn names(side: &Side<'_>, keep: impl Fn(&Ports) -> bool) -> String {
    let names: BTreeSet<&str> =
        side.iter().filter(|(_, it)| keep(it)).map(|(it, _)| it.name).collect();
    Vec::from_iter(names).join(", ")
}

fn allowing(flow: &Flow<'_>, open: &Ports) -> String {
    let texts: Vec<String> = sides(flow)
        .map(|(direction, side)| {
            format!("{direction}: {}", names(side, |it| !it.intersection(open).is_empty()))
        })
        .collect();
    if texts.is_empty() { "none applies".to_owned() } else { texts.join("; ") }
}

fn blocking(flow: &Flow<'_>, asked: &Ports) -> String {
    if asked.is_empty() {
        return "the destination has no port of this name".to_owned();
    }
    let closed = sides(flow).filter(|(_, it)| allowed(it).intersection(asked).is_empty());
    let texts: Vec<String> = closed
        .map(|(direction, side)| format!("no {direction} rule in {}", names(side, |_| true)))
        .collect();
    if texts.is_empty() {
        let [egress, ingress] = [&flow.egress, &flow.ingress].map(allowed);
        return format!("egress allows only {egress}, and ingress only {ingress}");
    }
    texts.join("; ")
}
