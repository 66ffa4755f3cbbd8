//! One cluster of a site: its nodes, and its addons.
//!
//! Reading order: `addresses`, `keys`, `node`, then `addons` with `cloud` and `metrics`, and `pool`.

mod addons;
mod addresses;
mod api;
mod cloud;
mod keys;
mod metrics;
mod node;
mod pool;

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context as _, ensure};

use self::addons::Addons;
use self::addresses::Addresses;
use self::api::{Api, has_condition};
use self::keys::Keys;
pub use self::{node::Node, pool::Pool};
use crate::run::{self, PATIENCE};
use crate::site::Site;
use crate::tools;

/// The description of a cluster to start.
#[derive(Clone, Debug)]
pub struct Shape {
    pub name: String,
    /// From 1 to 9.
    pub nodes: u8,
    /// A minor version of Kubernetes, such as `1.34`.
    pub version: String,
}

impl Shape {
    /// A cluster with the default version of Kubernetes.
    pub fn new(name: &str, nodes: u8) -> Self {
        Self { name: name.to_owned(), nodes, version: tools::NEWEST.to_owned() }
    }
}

pub struct Cluster {
    /// The first node runs the control plane, and also pods.
    pub nodes: Vec<Node>,
    shape: Shape,
    keys: Arc<Keys>,
    api: Api,
    addons: Addons,
    site: Arc<Site>,
}

impl Cluster {
    /// Boots the nodes of a new cluster, and does not wait for Kubernetes.
    pub(crate) fn boot(site: Arc<Site>, number: u8, shape: &Shape) -> anyhow::Result<Self> {
        ensure!(number <= 9, "a site has at most 9 clusters");
        let keys = Arc::new(Keys::create(site.dir(), &shape.name, Addresses(number))?);
        let api = Api::new(site.network.clone(), &keys)?;
        let addons = Addons::start(&site.network, &api, &keys)?;
        let mut cluster = Self { nodes: Vec::new(), shape: shape.clone(), keys, api, addons, site };
        for _ in 0..shape.nodes {
            cluster.add_node()?;
        }
        Ok(cluster)
    }

    pub(crate) fn install_addons(&self) -> anyhow::Result<()> {
        self.wait("the API server is ready", || self.api.text("/readyz").map(drop))?;
        let mut apply = self.kubectl();
        apply.args(["apply", "--server-side", "--validate=false", "--filename=-"]);
        self.wait("the addons are applied", || {
            run::output_with(&mut apply, &self.addons.manifests).map(drop)
        })
    }

    pub fn name(&self) -> &str {
        &self.shape.name
    }

    /// The administrator's kubeconfig. It works for [commands in the site](Site::command).
    pub fn kubeconfig(&self) -> PathBuf {
        self.keys.dir.join("kubeconfig")
    }

    /// kubectl in the site, as the administrator of this cluster.
    pub fn kubectl(&self) -> Command {
        let mut kubectl = self.site.command("kubectl");
        kubectl.env("KUBECONFIG", self.kubeconfig());
        kubectl
    }

    /// Boots a further node. [`Self::wait_ready`] waits for its kubelet.
    pub fn add_node(&mut self) -> anyhow::Result<()> {
        let number = u8::try_from(self.nodes.len() + 1)?;
        let mut node = Node::create(self.site.clone(), &self.keys, number, &self.shape.version)?;
        node.start()?;
        self.nodes.push(node);
        Ok(())
    }

    /// Starts a group of further nodes, from `node-6` on, which a provider of nodes can scale.
    pub fn start_pool(&self) -> anyhow::Result<Pool> {
        ensure!(self.nodes.len() <= 5, "a cluster with a pool has at most 5 other nodes");
        Pool::start(self.site.clone(), self.keys.clone(), &self.shape.version)
    }

    /// Boots the nodes that do not run, and waits until the cluster is ready.
    pub fn start(&mut self) -> anyhow::Result<()> {
        self.nodes.iter_mut().try_for_each(Node::start)?;
        self.wait_ready()
    }

    /// [Shuts down](Node::stop) all nodes.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        self.nodes.iter_mut().rev().try_for_each(Node::stop)
    }

    /// [Cuts the power](Node::kill) of all nodes.
    pub fn kill(&mut self) -> anyhow::Result<()> {
        self.nodes.iter_mut().try_for_each(Node::kill)
    }

    /// Waits for the running nodes, DNS, the metrics API and the default ServiceAccount.
    pub fn wait_ready(&self) -> anyhow::Result<()> {
        for node in self.nodes.iter().filter(|it| it.is_running()) {
            self.wait(&format!("{} is ready", node.name()), || {
                let found = self.api.get(&format!("/api/v1/nodes/{}", node.name()))?;
                let is_this_boot = found["status"]["nodeInfo"]["bootID"] == node.boot_id();
                ensure!(is_this_boot && has_condition(&found, "Ready"), "{}", found["status"]);
                Ok(())
            })?;
        }
        self.wait("CoreDNS is ready", || {
            let pods = self.api.list("/api/v1/pods?labelSelector=k8s-app%3Dkube-dns")?;
            ensure!(pods.iter().any(|it| has_condition(it, "Ready")), "{pods:?}");
            Ok(())
        })?;
        ["/apis/metrics.k8s.io/v1beta1", "/api/v1/namespaces/default/serviceaccounts/default"]
            .iter()
            .try_for_each(|path| self.wait("the API is complete", || self.api.get(path).map(drop)))
    }

    /// The last lines of each log of each node.
    pub fn log_tails(&self, lines: usize) -> String {
        let logs = self.nodes.iter().filter_map(|it| fs::read_dir(it.logs()).ok()).flatten();
        let tail = |path: PathBuf| {
            let log = fs::read_to_string(&path).unwrap_or_default();
            let all: Vec<&str> = log.lines().collect();
            format!(
                "--- {}\n{}\n",
                path.display(),
                all[all.len().saturating_sub(lines)..].join("\n")
            )
        };
        logs.filter_map(Result::ok).map(|it| tail(it.path())).collect()
    }

    fn wait(
        &self,
        condition: &str,
        check: impl FnMut() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        run::eventually(PATIENCE, condition, check)
            .with_context(|| format!("{}cluster {} is not ready", self.log_tails(8), self.name()))
    }
}
