//! The observed groups and nodes, and the writes that carry out their plans.

mod kubelets;

use std::{collections::BTreeMap, net::Ipv4Addr, time::Duration};

use futures::{FutureExt as _, StreamExt as _, stream};
use kogge_client::{DeleteOptions, Error};
use kogge_cloud::Registered;
use kogge_model::{
    Resource,
    object::{self, is_ready},
    well_known::NODE_GROUP_LABEL,
};
use serde_json::{Value, json};

use super::{
    Objects, PROVIDER, RETRY, behaviour,
    errors::{GroupError, LoggedErrors, check_template},
    first_taint::{self, Tainted},
    ignore_conflict,
    machines::{Machines, NewNode, Observed, Plan},
    objects, startup, status,
};
use crate::{
    config::NodesConfig,
    kinds,
    kubelet::{Kubelet, Recorder, SimulatedNodes},
};

/// Concurrent requests. To a real cluster each opens a connection, which then stays open.
const CONCURRENCY: usize = 8;

pub(super) struct State {
    pub config: NodesConfig,
    pub groups: Objects,
    pub nodes: Objects,
    simulated: SimulatedNodes,
    recorder: Recorder,
    /// The port of the kubelets, if they listen.
    port: Option<u16>,
    /// By the name and the uid of their group.
    machines: BTreeMap<(String, String), Machines>,
    logged: LoggedErrors,
    /// `None` on a real cluster, which taints its nodes itself.
    tainted: Option<Tainted>,
}

impl State {
    pub fn new(config: NodesConfig, kubelet: &Kubelet, port: Option<u16>) -> Self {
        Self {
            config,
            groups: None,
            nodes: None,
            simulated: kubelet.nodes(),
            recorder: kubelet.recorder(),
            port,
            machines: BTreeMap::new(),
            logged: LoggedErrors::default(),
            tainted: port.is_none().then(Tainted::default),
        }
    }

    pub fn is_synced(&self) -> bool {
        self.groups.is_some() && self.nodes.is_some()
    }

    /// Reconciles every group. Returns the time after which to do it again without an event.
    pub async fn reconcile(&mut self) -> Option<Duration> {
        let groups: Vec<Value> = self.groups.iter().flat_map(BTreeMap::values).cloned().collect();
        let mut recheck: Option<Duration> = None;
        let mut known = std::mem::take(&mut self.machines);
        for group in groups.iter().filter(|it| it["spec"]["provider"] == PROVIDER) {
            let key = (object::name(group).to_owned(), object::uid(group).to_owned());
            let mut machines =
                known.remove(&key).unwrap_or_else(|| Machines::new(group, (self.config.now)()));
            let after = match self.reconcile_group(group, &mut machines).await {
                Ok(after) => {
                    self.logged.clear(group);
                    after
                }
                Err(error) => {
                    if self.logged.record(group, &error) {
                        let group = object::name(group);
                        tracing::warn!(group, %error, "could not reconcile the nodes of a group");
                    }
                    error.retry_after()
                }
            };
            let change = machines.take_next_change().map(|time| {
                Duration::try_from(time.duration_since((self.config.now)())).unwrap_or_default()
            });
            recheck = [recheck, after, change].into_iter().flatten().min();
            self.machines.insert(key, machines);
        }
        for (key, machines) in known {
            let is_deleted = groups.iter().all(|group| object::name(group) != key.0);
            if is_deleted && self.delete_nodes_of(&key.0).await.is_err() {
                self.machines.insert(key, machines);
                recheck = [recheck, Some(RETRY)].into_iter().flatten().min();
            }
        }
        self.update_simulated();
        if let (Some(tainted), Some(nodes)) = (&mut self.tainted, &self.nodes) {
            let after = tainted.remove_due(&self.config.client, nodes).await;
            recheck = [recheck, after].into_iter().flatten().min();
        }
        recheck
    }

    /// Returns the time after which to repeat the report of the status.
    async fn reconcile_group(
        &mut self,
        group: &Value,
        machines: &mut Machines,
    ) -> Result<Option<Duration>, GroupError> {
        if machines.needs_current_nodes(group, self.nodes.get_or_insert_default()) {
            let selector = format!("{NODE_GROUP_LABEL}={}", object::name(group));
            for node in self.config.client.list(&Resource::nodes(), "", &selector).await? {
                self.record(node);
            }
        }
        let (behaviour, ignored) = behaviour::read(group, &self.config.faults.state());
        let now = (self.config.now)();
        let nodes = &*self.nodes.get_or_insert_default();
        let plan = machines.step(&Observed { now, group, behaviour: &behaviour, nodes });
        let applied = self.apply(&plan, group).await;
        let nodes = machines.record(group, self.nodes.get_or_insert_default()).into_values();
        let stays = |node: &Value| !plan.delete.iter().any(|it| it == object::name(node));
        let ready_nodes = nodes.filter(|it| is_ready(it) && stays(it)).count();
        let observed = status::Observed { now, group, machines, ready_nodes, ignored: &ignored };
        let is_stored = self.report_group(&observed).await?;
        applied.map(|()| (!is_stored).then_some(RETRY))
    }

    async fn apply(&mut self, plan: &Plan, group: &Value) -> Result<(), GroupError> {
        for name in &plan.delete {
            self.delete(name).await?;
        }
        check_template(group)?;
        for (name, start) in &plan.update {
            match self.continue_start(name, *start, group).await {
                // The watch will report the change of the node.
                Err(error) if error.is_conflict() || error.is_not_found() => {}
                continued => continued?,
            }
        }
        self.create(&plan.create, group).await?;
        Ok(self.complete(group).await?)
    }

    fn node(&self, name: &str) -> Option<&Value> {
        self.nodes.as_ref()?.get(name)
    }

    fn record(&mut self, node: Value) {
        self.nodes.get_or_insert_default().insert(object::name(&node).to_owned(), node);
    }

    /// A cloud ends the machines of a deleted group.
    async fn delete_nodes_of(&self, group: &str) -> Result<(), Error> {
        let nodes = self.nodes.iter().flat_map(BTreeMap::values);
        for node in nodes.filter(|it| object::label(it, NODE_GROUP_LABEL) == Some(group)) {
            self.delete(object::name(node)).await?;
        }
        Ok(())
    }

    /// Deletes a node and its pods, which must not live on in a later node of the same name. The
    /// name stays taken until the watch reports the deletion.
    async fn delete(&self, name: &str) -> Result<(), Error> {
        let Some(node) = self.node(name).filter(|it| !object::is_deleting(it)) else {
            return Ok(());
        };
        if !self.delete_now(&Resource::nodes(), node).await? {
            return Ok(());
        }
        tracing::info!(node = name, "deleted a node");
        for pod in self.config.client.pods_on(name).await? {
            self.delete_now(&Resource::pods(), &pod).await?;
        }
        Ok(())
    }

    /// Returns whether the object still existed.
    async fn delete_now(&self, resource: &Resource, item: &Value) -> Result<bool, Error> {
        let uid = Some(object::uid(item).to_owned());
        let options =
            DeleteOptions { uid, grace_period_seconds: Some(0), ..DeleteOptions::default() };
        let namespace = object::namespace(item);
        let name = object::name(item);
        match self.config.client.delete(resource, namespace, name, &options).await {
            Err(error) if error.is_not_found() || error.is_conflict() => Ok(false),
            deleted => deleted.map(|()| true),
        }
    }

    /// Removes the startup taints of a node and reports its devices, as far as they are due.
    async fn continue_start(
        &mut self,
        name: &str,
        start: Registered,
        group: &Value,
    ) -> Result<(), Error> {
        let Some(node) = self.node(name) else { return Ok(()) };
        let patches = [
            (None, startup::untaint(node, group).filter(|_| !start.has_startup_taint)),
            (Some("status"), startup::report_devices(node, group).filter(|_| start.has_devices)),
        ];
        for (subresource, patch) in patches {
            let Some(patch) = patch else { continue };
            let client = &self.config.client;
            let node = client.merge(&Resource::nodes(), "", name, subresource, &patch).await?;
            self.record(node);
        }
        Ok(())
    }

    /// Creates the nodes concurrently. Records those that succeed even if others fail.
    async fn create(&mut self, nodes: &[NewNode], group: &Value) -> Result<(), Error> {
        let first = self.free_address();
        let addresses = (u32::from(first)..).map(Ipv4Addr::from);
        let new: Vec<(&NewNode, String)> =
            nodes.iter().zip(addresses.map(|it| it.to_string())).collect();
        for (node, address) in &new {
            // Before the node exists, so that the kubelet does not miss its first pod.
            self.simulated.add(&node.name, address);
        }
        let requests: Vec<_> = new
            .iter()
            .map(|(node, address)| self.create_node(node, address, group).boxed())
            .collect();
        let results: Vec<Result<Value, Error>> =
            stream::iter(requests).buffered(CONCURRENCY).collect().await;
        let mut outcome = Ok(());
        for (node, result) in nodes.iter().zip(results) {
            match result {
                Ok(node) => self.record(node),
                Err(error) => {
                    // A node outside of all groups may have the name. The retry takes another.
                    if error.is_conflict()
                        && let Ok(taken) =
                            self.config.client.get(&Resource::nodes(), "", &node.name).await
                    {
                        self.record(taken);
                    }
                    outcome = Err(error);
                }
            }
        }
        outcome
    }

    async fn create_node(
        &self,
        new: &NewNode,
        address: &str,
        group: &Value,
    ) -> Result<Value, Error> {
        let client = &self.config.client;
        let now = (self.config.now)();
        let mut node = objects::node(new, address, group, now);
        if let Some(port) = self.port {
            objects::add_endpoint(&mut node, address, port);
        }
        // The first report of a group follows the nodes that it starts with.
        if self.tainted.is_some() && !group["status"].is_null() {
            first_taint::add(&mut node);
        }
        let node = client.create(&Resource::nodes(), &node).await?;
        let lease = objects::lease(&new.name, object::uid(&node), now);
        ignore_conflict(client.create(&kinds::leases(), &lease).await)?;
        self.recorder.node_ready(&node);
        tracing::info!(node = new.name, "created a node");
        Ok(node)
    }

    /// Reports the status of nodes that were created without one.
    async fn complete(&mut self, group: &Value) -> Result<(), Error> {
        let nodes = self.nodes.iter().flat_map(BTreeMap::values);
        let incomplete: Vec<String> = nodes
            .filter(|it| object::label(it, NODE_GROUP_LABEL) == Some(object::name(group)))
            .filter(|it| it["status"]["addresses"].is_null())
            .map(|it| object::name(it).to_owned())
            .collect();
        for name in incomplete {
            let address = self.free_address().to_string();
            let node = self.report_node(&name, &address, group).await?;
            self.nodes.get_or_insert_default().insert(name, node);
        }
        Ok(())
    }

    async fn report_node(&self, name: &str, address: &str, group: &Value) -> Result<Value, Error> {
        let status = objects::node_status(name, address, group, (self.config.now)());
        self.report_status(name, address, status).await
    }

    async fn report_status(
        &self,
        name: &str,
        address: &str,
        status: Value,
    ) -> Result<Value, Error> {
        let mut patch = json!({"status": status});
        // A node without an address must stay so until `complete` finds it.
        if let Some(port) = self.port.filter(|_| !address.is_empty()) {
            objects::add_endpoint(&mut patch, address, port);
        }
        self.config.client.merge(&Resource::nodes(), "", name, Some("status"), &patch).await
    }

    /// Returns false if the API server has pruned the instances. It uses a new schema a moment
    /// after the update of the definition.
    async fn report_group(&mut self, observed: &status::Observed<'_>) -> Result<bool, Error> {
        let Some(status) = status::decide(observed) else { return Ok(true) };
        let name = object::name(observed.group);
        let patch = json!({"status": status});
        let client = &self.config.client;
        let written = client.merge(&kinds::node_groups(), "", name, Some("status"), &patch).await?;
        // The spec comes only from the watch, so that a size never seems to fall back.
        if let Some(group) = self.groups.get_or_insert_default().get_mut(name) {
            group["status"] = written["status"].clone();
        }
        Ok(written["status"]["instances"].is_array())
    }

    /// Returns the names of simulated nodes whose kubelet runs.
    pub fn running_nodes(&self) -> impl Iterator<Item = &str> {
        let dead = self.config.faults.state().dead;
        let names = self.nodes.iter().flat_map(BTreeMap::keys);
        names
            .filter(move |it| self.simulated.address(it).is_some() && !dead.contains(*it))
            .map(String::as_str)
    }

    /// Passes the nodes of simulated groups to the kubelet.
    fn update_simulated(&self) {
        let groups = self.groups.iter().flat_map(BTreeMap::values);
        let groups: Vec<&str> =
            groups.filter(|it| it["spec"]["provider"] == PROVIDER).map(object::name).collect();
        let nodes = self.nodes.iter().flat_map(BTreeMap::values);
        let is_simulated = |node: &&Value| {
            object::label(node, NODE_GROUP_LABEL).is_some_and(|it| groups.contains(&it))
        };
        let simulated = nodes.filter(is_simulated);
        let addresses = simulated.map(|it| (object::name(it).to_owned(), address(it).to_owned()));
        self.simulated.set(addresses.collect());
    }

    /// Returns the address after the highest one in use, from 172.16.0.0/12.
    fn free_address(&self) -> Ipv4Addr {
        let taken = self.nodes.iter().flat_map(BTreeMap::values).map(address);
        let highest = taken.filter_map(|it| it.parse::<Ipv4Addr>().ok()).max();
        let base = u32::from(Ipv4Addr::new(172, 16, 0, 0));
        let next = highest.map_or(base, u32::from).max(base) + 1;
        Ipv4Addr::from(next)
    }
}

fn address(node: &Value) -> &str {
    object::text(node, "/status/addresses/0/address")
}
