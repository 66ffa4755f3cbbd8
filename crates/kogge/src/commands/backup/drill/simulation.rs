//! The target of a drill: a simulated cluster, or a hub in memory. Neither opens a connection.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kogge_apiserver::Authorization;
use kogge_backup::{Backup, Skip, Source};
use kogge_bucket::Objects;
use kogge_client::{Client, DeleteOptions};
use kogge_hub::{Hub, Sandbox};
use kogge_model::{Resource, labels_of, well_known::NODE_GROUP_LABEL};
use kogge_sim::{Faults, GroupSpec, SimMember, SimOptions};
use kogge_store::Embedded;
use serde_json::Value;

use crate::clock;

const NAME: &str = "drill";
const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// Each node costs memory, and a pod of each DaemonSet.
const MOST_NODES: usize = 50;

/// A drill does not test capacity, so every pod fits on a node.
const CAPACITY: [(&str, &str); 4] =
    [("cpu", "100000"), ("memory", "1Pi"), ("ephemeral-storage", "1Pi"), ("pods", "100000")];

pub enum Simulation {
    Cluster(Box<SimMember>),
    Hub(Box<Sandbox>),
}

impl Simulation {
    /// Starts the same kind of server as the source of a backup.
    pub async fn start(backup: &Backup, objects: &Objects) -> anyhow::Result<Self> {
        if backup.source() == Source::Hub && !backup.is_from_velero() {
            return Ok(Self::Hub(Box::new(Hub::empty_sandbox(clock::now).await?)));
        }
        let nodes = objects.entries("nodes").iter().take(MOST_NODES);
        let nodes = nodes.map(|it| Ok(serde_json::from_slice(&objects.read(it)?)?));
        let cluster = SimMember::start(SimOptions {
            name: NAME.to_owned(),
            store: Arc::new(Embedded::in_memory()),
            groups: groups(&nodes.collect::<anyhow::Result<Vec<_>>>()?),
            faults: Faults::default(),
            start_delay: Duration::ZERO,
            now: clock::now,
            authorization: Authorization::Rbac,
        });
        let cluster = cluster.await?;
        // The simulator's storage class could not be updated to that of the backup.
        if objects.find("storageclasses.storage.k8s.io", "", "standard").is_some() {
            let classes =
                Resource::new("storage.k8s.io", "v1", "StorageClass", "storageclasses", false);
            cluster.client().delete(&classes, "", "standard", &DeleteOptions::default()).await?;
        }
        Ok(Self::Cluster(Box::new(cluster)))
    }

    pub fn client(&self) -> Client {
        match self {
            Self::Cluster(cluster) => cluster.client(),
            Self::Hub(hub) => hub.client(),
        }
    }

    /// Runs a task that writes to the simulation.
    pub async fn run<T>(&mut self, task: impl Future<Output = T>) -> T {
        match self {
            Self::Cluster(_) => task.await,
            Self::Hub(hub) => hub.run(task).await,
        }
    }

    pub fn target(&self) -> Source {
        match self {
            Self::Cluster(_) => Source::Cluster(NAME.to_owned()),
            Self::Hub(_) => Source::Hub,
        }
    }

    /// Counts the objects of each resource that neither the simulation nor the backup defines.
    /// Objects that no restore creates do not count, such as the default FlowSchemas.
    pub async fn lacking(&self, objects: &Objects) -> anyhow::Result<BTreeMap<String, u64>> {
        let id =
            |it: &Resource| format!("{}.{}", it.plural, it.group).trim_end_matches('.').to_owned();
        let served: BTreeSet<String> = self.client().discover().await?.iter().map(id).collect();
        let is_known =
            |it: &str| served.contains(it) || objects.find(DEFINITIONS, "", it).is_some();
        let mut lacking = BTreeMap::new();
        for resource in objects.resources().filter(|it| !is_known(it)) {
            for entry in objects.entries(resource) {
                if !Skip::is_certain(resource, &serde_json::from_slice(&objects.read(entry)?)?) {
                    *lacking.entry(resource.to_owned()).or_default() += 1;
                }
            }
        }
        Ok(lacking)
    }
}

/// Returns a group for each node of the backup, with its labels and its resources such as GPUs.
/// Without nodes it returns three plain ones.
fn groups(nodes: &[Value]) -> Vec<GroupSpec> {
    let plain = [Value::Null, Value::Null, Value::Null];
    let nodes = if nodes.is_empty() { &plain[..] } else { nodes };
    let group = |(number, node): (usize, &Value)| {
        let mut labels = labels_of(&node["metadata"]["labels"]);
        labels.remove(NODE_GROUP_LABEL);
        let mut capacity = labels_of(&node["status"]["capacity"]);
        capacity.extend(CAPACITY.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let name = format!("{NAME}-{number}");
        GroupSpec { name, initial: 1, min: 1, max: 1, labels, capacity, price: None }
    };
    nodes.iter().enumerate().map(group).collect()
}
