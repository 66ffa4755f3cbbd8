//! The capacity of a context's nodes, and the requests of its pods.

use std::{collections::BTreeMap, future::ready, sync::Mutex, time::Duration};

use futures::StreamExt as _;
use kogge_agent::link::ClusterState;
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch_as},
};
use kogge_model::{Node, Phase, Pod, Resource, Resources, locks, object};
use serde_json::Value;
use tokio::time::sleep;

/// Each refusal is a line in the cluster's audit log.
const AFTER_REFUSAL: Duration = Duration::from_mins(1);

#[derive(Default)]
pub struct Usage {
    nodes: Mutex<Amounts>,
    pods: Mutex<Amounts>,
}

/// The objects of one kind.
#[derive(Default)]
struct Amounts {
    /// By uid. `None` for an object that does not count.
    all: BTreeMap<String, Option<Resources>>,
    is_forbidden: bool,
    has_changed: bool,
}

type Entry = (String, Option<Resources>);

impl Usage {
    /// Never returns.
    pub async fn follow(&self, client: &Client) {
        tokio::join!(
            follow(client, Resource::nodes(), of_node, &self.nodes),
            follow(client, Resource::pods(), of_pod, &self.pods),
        );
    }

    /// Writes the changes since the last call into a state.
    pub fn fill(&self, state: &mut ClusterState) {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let mut nodes = locks::lock(&self.nodes);
        if std::mem::take(&mut nodes.has_changed) {
            state.nodes_total = count(nodes.all.len());
            state.nodes_ready = count(nodes.all.values().flatten().count());
            state.allocatable = nodes.sum();
            state.cuts.forbids_nodes = nodes.is_forbidden;
        }
        let mut pods = locks::lock(&self.pods);
        if std::mem::take(&mut pods.has_changed) {
            state.allocated = pods.sum();
            state.cuts.forbids_pods = pods.is_forbidden;
        }
    }
}

impl Amounts {
    fn record(&mut self, event: WatchEvent<Entry>) {
        self.has_changed = true;
        match event {
            WatchEvent::Reset { items, .. } => {
                self.all = items.into_iter().collect();
                self.is_forbidden = false;
            }
            WatchEvent::Applied((uid, amount)) => drop(self.all.insert(uid, amount)),
            WatchEvent::Deleted((uid, _)) => drop(self.all.remove(&uid)),
            WatchEvent::Broken(error) => self.is_forbidden = error.is_forbidden(),
        }
    }

    fn sum(&self) -> BTreeMap<String, String> {
        let mut sum = Resources::default();
        self.all.values().flatten().for_each(|it| sum.add(it));
        let names = sum.iter().map(|(name, _)| name);
        names.map(|it| (it.as_str().to_owned(), sum.quantity(&it).to_string())).collect()
    }
}

async fn follow(
    client: &Client,
    resource: Resource,
    convert: fn(Value) -> Entry,
    amounts: &Mutex<Amounts>,
) {
    loop {
        let events = watch_as(client.clone(), resource.clone(), Scope::default(), convert);
        let is_refused = events.any(|event| {
            let mut amounts = locks::lock(amounts);
            amounts.record(event);
            ready(amounts.is_forbidden)
        });
        is_refused.await;
        sleep(AFTER_REFUSAL).await;
    }
}

#[expect(clippy::needless_pass_by_value, reason = "a watch hands its objects over")]
fn of_node(node: Value) -> Entry {
    let allocatable = Node::from_value(&node).map(|it| it.allocatable).unwrap_or_default();
    (object::uid(&node).to_owned(), object::is_ready(&node).then_some(allocatable))
}

#[expect(clippy::needless_pass_by_value, reason = "a watch hands its objects over")]
fn of_pod(pod: Value) -> Entry {
    let Pod { uid, spec, node, phase, .. } = Pod::read(&pod);
    (uid, (node.is_some() && phase != Phase::Finished).then(|| spec.requests.clone()))
}
