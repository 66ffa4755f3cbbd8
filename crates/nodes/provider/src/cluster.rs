//! Runs the rounds of a driver on a cluster: observes its Nodes and NodeGroups, and writes them.

use std::{collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use futures::StreamExt as _;
use jiff::Timestamp;
use kogge_api::{kind::NODE_GROUP, nodes::NodeGroup};
use kogge_autoscale::others;
use kogge_client::{
    Apply, Client, DeleteOptions, Error,
    watch::{Scope, WatchEvent, watch_as},
};
use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::{
    sync::watch::{Receiver, Sender},
    time::{sleep, timeout},
};

use crate::{Driver, Node, Observed, Provider, Round, Settings, Update};

/// The shortest time between two rounds.
const PAUSE: Duration = Duration::from_millis(500);

/// The time until the next attempt if the cluster has failed.
const RETRY: Duration = Duration::from_secs(5);

/// The objects of a kind by name. `None` while their watch is broken.
type Watched<T> = Option<BTreeMap<String, T>>;

/// Keeps a NodeGroup for each group of the provider, and carries out its changes. Never returns.
pub async fn run(
    client: Client,
    provider: Arc<dyn Provider>,
    settings: Settings,
    now: fn() -> Timestamp,
) {
    let driver = Driver::new(provider.clone(), settings, Arc::new(now));
    let nodes = Sender::default();
    let groups = Sender::default();
    let cluster = Cluster {
        client: client.clone(),
        provider: provider.name(),
        now,
        nodes: nodes.subscribe(),
        groups: groups.subscribe(),
        generations: BTreeMap::new(),
        logged: String::new(),
    };
    let node = |node: Value| (object::name(&node).to_owned(), Node::read(&node));
    let group = |group: Value| {
        let provider = object::text(&group, "/spec/provider").to_owned();
        (object::name(&group).to_owned(), (provider, generation(&group)))
    };
    tokio::join!(
        follow(&client, Resource::nodes(), node, &nodes),
        follow(&client, NODE_GROUP.resource(), group, &groups),
        Box::pin(cluster.run(driver)),
    );
}

async fn follow<T: Send + 'static>(
    client: &Client,
    resource: Resource,
    read: fn(Value) -> (String, T),
    watched: &Sender<Watched<T>>,
) {
    let mut events = pin!(watch_as(client.clone(), resource, Scope::default(), read));
    while let Some(event) = events.next().await {
        watched.send_modify(|all| match event {
            WatchEvent::Reset { items, .. } => *all = Some(items.into_iter().collect()),
            WatchEvent::Applied(item) => all.get_or_insert_default().extend([item]),
            WatchEvent::Deleted((name, _)) => drop(all.get_or_insert_default().remove(&name)),
            WatchEvent::Broken(_) => *all = None,
        });
    }
}

fn generation(group: &Value) -> i64 {
    object::count(group, "/metadata/generation")
}

struct Cluster {
    client: Client,
    provider: &'static str,
    now: fn() -> Timestamp,
    nodes: Receiver<Watched<Node>>,
    /// The provider and the generation of each NodeGroup.
    groups: Receiver<Watched<(String, i64)>>,
    /// The generations that the last round has seen or written.
    generations: BTreeMap<String, i64>,
    /// The last error in the log.
    logged: String,
}

impl Cluster {
    async fn run(mut self, mut driver: Driver) {
        self.define().await;
        loop {
            let _ = self.nodes.wait_for(Option::is_some).await;
            let listed = driver.list().await;
            let observed = match self.observe().await {
                Ok(Some(observed)) => observed,
                failed => {
                    self.log(failed.map(drop), "could not read the node groups of the cluster");
                    sleep(RETRY).await;
                    continue;
                }
            };
            let round = driver.reconcile(listed, &observed).await;
            let applied = self.apply(&round).await;
            let interval = if applied.is_ok() { round.interval } else { RETRY.min(round.interval) };
            self.log(applied, "could not write a node group of the cluster");
            sleep(if round.has_failed { round.interval } else { PAUSE }).await;
            if !round.has_failed {
                let _ = timeout(interval.saturating_sub(PAUSE), self.changed()).await;
            }
        }
    }

    async fn define(&mut self) {
        let kind = NODE_GROUP.resource();
        let definition = kogge_api::nodes::definition();
        let definitions = Resource::definitions();
        let name = object::name(&definition);
        loop {
            // A role can limit the right to create to one name only for a server-side apply.
            if self.client.get(&definitions, "", name).await.is_err_and(|it| it.is_not_found()) {
                let options = Apply { manager: "kogge", force: false, dry_run: false };
                // `define` reports a failure.
                _ = self.client.apply(&definitions, &definition, options).await;
                sleep(PAUSE).await;
            }
            match self.client.define(&kind, &definition).await {
                Ok(updated) => {
                    return self.log(updated, "could not update the CRD of node groups");
                }
                Err(error) => self.log(Err(error), "could not define node groups"),
            }
            sleep(RETRY).await;
        }
    }

    /// Logs a lasting error once.
    fn log(&mut self, result: Result<(), Error>, action: &str) {
        let error = result.err().map(|error| error.chain()).unwrap_or_default();
        if !error.is_empty() && error != self.logged {
            tracing::warn!(error, "{action}");
        }
        self.logged = error;
    }

    /// Returns when somebody else has written the spec of one of the provider's groups.
    async fn changed(&mut self) {
        let is_new = |(name, (provider, generation)): (&String, &(String, i64))| {
            provider == self.provider && self.generations.get(name) < Some(generation)
        };
        let _ = self.groups.wait_for(|all| all.iter().flatten().any(is_new)).await;
    }

    /// Returns `None` while the watch of the nodes is broken.
    async fn observe(&mut self) -> Result<Option<Observed>, Error> {
        let kind = Resource::config_maps();
        let statuses = self.client.list_with_node_rights(&kind, others::STATUS_CONFIG_MAP).await?;
        let scaled_by_others = others::scaled_groups(&statuses, (self.now)());
        let groups = self.client.list(&NODE_GROUP.resource(), "", "").await?;
        self.generations =
            groups.iter().map(|it| (object::name(it).to_owned(), generation(it))).collect();
        let groups = groups.iter().map(read).collect();
        let nodes = self.nodes.borrow().as_ref().map(|all| all.values().cloned().collect());
        Ok(nodes.map(|nodes| Observed { groups, nodes, scaled_by_others }))
    }

    /// Returns the last error. One group's error stops no other.
    async fn apply(&mut self, round: &Round) -> Result<(), Error> {
        let mut outcome = Ok(());
        for update in &round.updates {
            match self.update(update).await {
                // The change that has caused the conflict starts the next round.
                Err(error) if !error.is_conflict() => outcome = Err(error),
                _ => {}
            }
        }
        for NodeGroup { metadata, .. } in &round.deletions {
            let deleted = self.delete(&NODE_GROUP.resource(), &metadata.name, &metadata.uid).await;
            outcome = deleted.and(outcome);
        }
        outcome
    }

    async fn update(&mut self, update: &Update) -> Result<(), Error> {
        for node in &update.ended {
            self.delete(&Resource::nodes(), &node.name, &node.uid).await?;
        }
        let kind = NODE_GROUP.resource();
        let before = &update.before;
        let name = &before.metadata.name;
        let generation = if before.metadata.generation == 0 {
            let new = json!({"apiVersion": before.api_version, "kind": before.kind,
                "metadata": before.metadata, "spec": update.spec});
            generation(&self.client.create(&kind, &new).await?)
        } else if before.spec == update.spec {
            before.metadata.generation
        } else {
            generation(&self.client.json_patch(&kind, "", name, &spec_patch(update)).await?)
        };
        self.generations.insert(name.clone(), generation);
        if let Some(status) = update.status(generation) {
            self.client.merge(&kind, "", name, Some("status"), &json!({"status": status})).await?;
        }
        Ok(())
    }

    async fn delete(&self, resource: &Resource, name: &str, uid: &str) -> Result<(), Error> {
        let options = DeleteOptions { uid: Some(uid.to_owned()), ..DeleteOptions::default() };
        match self.client.delete(resource, "", name, &options).await {
            Err(error) if error.is_not_found() || error.is_conflict() => Ok(()),
            deleted => deleted,
        }
    }
}

/// A NodeGroup that cannot be read keeps its name and its provider, which writes its other fields.
fn read(group: &Value) -> NodeGroup {
    kogge_api::read(group).unwrap_or_else(|_| {
        let spec = json!({"provider": group["spec"]["provider"]});
        kogge_api::read(&json!({"metadata": group["metadata"], "spec": spec})).unwrap_or_default()
    })
}

/// A merge patch would keep the labels that the template has lost.
fn spec_patch(update: &Update) -> Value {
    let set = |path: String, value: &Value| json!({"op": "add", "path": path, "value": value});
    let mut spec = json!(update.spec);
    spec["removeInstances"] = json!(update.spec.remove_instances);
    let fields = spec.as_object().into_iter().flatten();
    let version = json!(update.before.metadata.resource_version);
    let unchanged = set("/metadata/resourceVersion".to_owned(), &version);
    fields.map(|(name, value)| set(format!("/spec/{name}"), value)).chain([unchanged]).collect()
}
