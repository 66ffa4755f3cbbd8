//! The observed groups and nodes, and the writes that carry out their plans.

use std::{collections::BTreeMap, net::Ipv4Addr, time::Duration};

use futures::{FutureExt as _, StreamExt as _, stream};
use jiff::Timestamp;
use kogge_api::{Condition, nodes::NodeGroupStatus, set_condition};
use kogge_client::{DeleteOptions, Error};
use kogge_model::{
    Resource,
    object::{self, is_ready},
    well_known::{DELETE_NODE, KUBE_NODE_LEASE, NODE_GROUP_LABEL},
};
use serde_json::{Value, json};

use super::{
    Objects, PROVIDER,
    decide::{Observed, ObservedNode, decide},
    errors::{GroupError, LoggedErrors, check_template},
    first_taint::{self, Tainted},
    heartbeats::Due,
    ignore_conflict, objects,
};
use crate::{
    config::NodesConfig,
    kinds,
    kubelet::{Kubelet, Recorder, SimulatedNodes},
    time::micros,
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
    short_since: BTreeMap<String, Timestamp>,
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
            short_since: BTreeMap::new(),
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
        for group in groups.iter().filter(|it| it["spec"]["provider"] == PROVIDER) {
            let after = match self.reconcile_group(group).await {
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
            recheck = [recheck, after].into_iter().flatten().min();
        }
        self.update_simulated();
        if let (Some(tainted), Some(nodes)) = (&mut self.tainted, &self.nodes) {
            let after = tainted.remove_due(&self.config.client, nodes).await;
            recheck = [recheck, after].into_iter().flatten().min();
        }
        recheck
    }

    async fn reconcile_group(&mut self, group: &Value) -> Result<Option<Duration>, GroupError> {
        let name = object::name(group).to_owned();
        let nodes = self.nodes_of(&name);
        let faults = self.config.faults.state();
        let plan = decide(&Observed {
            now: (self.config.now)(),
            group: &name,
            desired: desired(group),
            nodes: &nodes,
            out_of_stock: faults.out_of_stock.contains(&name),
            delay: faults.node_delay.get(&name).copied().unwrap_or_default(),
            short_since: self.short_since.get(&name).copied(),
        });
        match plan.short_since {
            Some(since) => drop(self.short_since.insert(name.clone(), since)),
            None => drop(self.short_since.remove(&name)),
        }
        for name in &plan.delete {
            self.delete(name).await?;
        }
        let grown = self.grow(&plan.create, group).await;
        let out_of_stock = faults.out_of_stock.contains(&name);
        self.report_group(group, out_of_stock).await?;
        grown.map(|()| plan.recheck_after)
    }

    /// Creates nodes, and completes those of an earlier, interrupted creation.
    async fn grow(&mut self, names: &[String], group: &Value) -> Result<(), GroupError> {
        check_template(group)?;
        self.create(names, group).await?;
        Ok(self.complete(group).await?)
    }

    fn nodes_of(&self, group: &str) -> Vec<ObservedNode> {
        let nodes = self.nodes.iter().flat_map(BTreeMap::values);
        nodes
            .filter(|it| object::label(it, NODE_GROUP_LABEL) == Some(group))
            .map(|node| ObservedNode {
                name: object::name(node).to_owned(),
                ready: is_ready(node),
                deletable: object::annotation(node, DELETE_NODE) == Some("true"),
            })
            .collect()
    }

    async fn delete(&mut self, name: &str) -> Result<(), Error> {
        let deleted = self
            .config
            .client
            .delete(&Resource::nodes(), "", name, &DeleteOptions::default())
            .await;
        match deleted {
            Err(error) if !error.is_not_found() => return Err(error),
            _ => drop(self.nodes.get_or_insert_default().remove(name)),
        }
        tracing::info!(node = name, "deleted a node");
        Ok(())
    }

    /// Creates the nodes concurrently. Records those that succeed even if others fail.
    async fn create(&mut self, names: &[String], group: &Value) -> Result<(), Error> {
        let first = self.free_address();
        let addresses = (u32::from(first)..).map(Ipv4Addr::from);
        let new: Vec<(&String, String)> =
            names.iter().zip(addresses.map(|it| it.to_string())).collect();
        for (name, address) in &new {
            // Before the node exists, so that the kubelet does not miss its first pod.
            self.simulated.add(name, address);
        }
        let requests: Vec<_> = new
            .iter()
            .map(|(name, address)| self.create_node(name, address, group).boxed())
            .collect();
        let results: Vec<Result<Value, Error>> =
            stream::iter(requests).buffer_unordered(CONCURRENCY).collect().await;
        let nodes = self.nodes.get_or_insert_default();
        let mut outcome = Ok(());
        for result in results {
            match result {
                Ok(node) => drop(nodes.insert(object::name(&node).to_owned(), node)),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    async fn create_node(&self, name: &str, address: &str, group: &Value) -> Result<Value, Error> {
        let client = &self.config.client;
        let mut node = objects::node(name, group);
        // The first report of a group follows the nodes that it starts with.
        if self.tainted.is_some() && !group["status"].is_null() {
            first_taint::add(&mut node);
        }
        let node = match client.create(&Resource::nodes(), &node).await {
            Err(error) if error.is_conflict() => client.get(&Resource::nodes(), "", name).await?,
            created => created?,
        };
        let lease = objects::lease(name, object::uid(&node), (self.config.now)());
        ignore_conflict(client.create(&kinds::leases(), &lease).await)?;
        let node = self.report_node(name, address, group).await?;
        self.recorder.node_ready(&node);
        tracing::info!(node = name, "created a node");
        Ok(node)
    }

    /// Reports the status of nodes that have none, because their creation was interrupted.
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

    async fn report_group(&mut self, group: &Value, out_of_stock: bool) -> Result<(), Error> {
        let name = object::name(group);
        let nodes = self.nodes_of(name);
        let count = |nodes: usize| u32::try_from(nodes).unwrap_or(u32::MAX);
        let ready = nodes.iter().filter(|it| it.ready).count();
        let before: NodeGroupStatus =
            serde_json::from_value(group["status"].clone()).unwrap_or_default();
        let mut status = NodeGroupStatus {
            ready_nodes: count(ready),
            coming_nodes: count(desired(group).saturating_sub(ready)),
            ..before.clone()
        };
        let short = out_of_stock && nodes.len() < desired(group);
        let condition = if short {
            let message = format!("the provider has no more nodes of group {name}");
            Condition::new("OutOfStock", true, "NoCapacity", message)
        } else {
            Condition::new("OutOfStock", false, "Available", "")
        };
        if short || status.conditions.iter().any(|it| it.kind == "OutOfStock") {
            set_condition(&mut status.conditions, condition, (self.config.now)());
        }
        if status == before && !group["status"].is_null() {
            return Ok(());
        }
        let patch = json!({"status": status});
        let written = self
            .config
            .client
            .merge(&kinds::node_groups(), "", name, Some("status"), &patch)
            .await?;
        self.groups.get_or_insert_default().insert(name.to_owned(), written);
        Ok(())
    }

    /// Renews the leases of these nodes, and reports the status of some.
    pub async fn send_heartbeats(&self, due: Vec<Due>) {
        let requests = due.iter().filter_map(|it| {
            Some(self.send_heartbeat(self.nodes.as_ref()?.get(&it.node)?, it).boxed())
        });
        let requests: Vec<_> = requests.collect();
        stream::iter(requests).buffer_unordered(CONCURRENCY).collect::<()>().await;
    }

    async fn send_heartbeat(&self, node: &Value, due: &Due) {
        self.renew_lease(node).await;
        // A node of an earlier run has that run's port. Only the first heartbeat checks this, so
        // that two simulators on one cluster do not overwrite each other all the time.
        let reported = &node["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"];
        let has_old_port = due.is_first && self.port.is_some_and(|it| *reported != it);
        // A node that was marked as not ready reports at once that it is back.
        if due.with_status || has_old_port || !is_ready(node) {
            self.report_conditions(node).await;
        }
    }

    async fn renew_lease(&self, node: &Value) {
        let (name, now) = (object::name(node), (self.config.now)());
        let patch = json!({"spec": {"renewTime": micros(now)}});
        let client = &self.config.client;
        let renewed = client.merge(&kinds::leases(), KUBE_NODE_LEASE, name, None, &patch).await;
        let renewed = match renewed {
            Err(error) if error.is_not_found() => {
                let lease = objects::lease(name, object::uid(node), now);
                client.create(&kinds::leases(), &lease).await
            }
            renewed => renewed,
        };
        if let Err(error) = renewed {
            tracing::debug!(error = %error.chain(), "could not renew a lease");
        }
    }

    async fn report_conditions(&self, node: &Value) {
        let now = (self.config.now)();
        let since = node["metadata"]["creationTimestamp"].as_str().and_then(|it| it.parse().ok());
        let since = since.filter(|_| is_ready(node)).unwrap_or(now);
        let status = json!({"conditions": objects::conditions(now, since)});
        match self.report_status(object::name(node), address(node), status).await {
            Ok(_) if is_ready(node) => {}
            Ok(_) => self.recorder.node_ready(node),
            Err(error) => {
                tracing::debug!(error = %error.chain(), "could not report a node's status");
            }
        }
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

fn desired(group: &Value) -> usize {
    let number = |path: &str| object::number(group, path).and_then(|it| usize::try_from(it).ok());
    let min = number("/spec/minSize").unwrap_or(0);
    number("/spec/desiredSize").unwrap_or(min).min(number("/spec/maxSize").unwrap_or(usize::MAX))
}

fn address(node: &Value) -> &str {
    object::text(node, "/status/addresses/0/address")
}
