//! A hub with its clusters, and the measurement of its process.

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use kogge_api::{
    condition,
    kind::{BINDING, CLUSTER, CLUSTER_POLICY},
};
use kogge_client::Client;
use kogge_model::{Resource, locks, object};
use kogge_testkit::{Hub, usage};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::{agents::Agents, etcd::Etcd, pulled::Member};

pub const NAMESPACE: &str = "shop";
/// The clusters with the same label `group`.
pub const GROUP_SIZE: usize = 10;
const AT_ONCE: usize = 16;
const TIMEOUT: Duration = Duration::from_mins(10);
const POLL: Duration = Duration::from_millis(250);
/// The hub counts as idle after this time with fewer writes than that.
const QUIET: (Duration, u64) = (Duration::from_secs(7), 350);

pub struct Rig {
    pub hub: Hub,
    pub admin: Client,
    pub agents: Agents,
    dialled: Vec<Member>,
    etcd: Option<Etcd>,
}

/// The counters of the hub at one moment.
pub struct Mark {
    at: Instant,
    cpu_ms: f64,
    revision: u64,
}

pub fn name(number: usize) -> String {
    format!("cluster-{number:04}")
}

pub fn deployment(name: &str, policy: &str, replicas: usize) -> Value {
    let labels = json!({"app": name});
    let container = json!({"name": "web", "image": "registry.example/web:1.2.3",
        "ports": [{"containerPort": 8080}], "resources": {"requests": {"cpu": "1m"}}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": {"policy": policy}},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}}}})
}

impl Rig {
    pub async fn start(etcd: Option<Etcd>) -> anyhow::Result<Self> {
        let flag = etcd.as_ref().map(Etcd::flag);
        let hub = Hub::start(flag.as_deref().as_slice());
        let kubeconfig = fs::read_to_string(&hub.api.kubeconfig)?;
        let admin = kogge_client::from_kubeconfig(&kubeconfig, None).await?;
        let url = format!("https://127.0.0.1:{}", hub.port());
        let agents = Agents::new(&hub.data(), url, &admin).await?;
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
        admin.create(&Resource::namespaces(), &namespace).await?;
        Ok(Self { hub, admin, agents, dialled: Vec::new(), etcd })
    }

    /// Adds clusters with light agents, and waits until they are ready.
    pub async fn join(&mut self, numbers: std::ops::Range<usize>) -> anyhow::Result<()> {
        let cluster = |number: usize| {
            let labels = json!({"group": (number / GROUP_SIZE).to_string()});
            json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
                "metadata": {"name": name(number), "labels": labels},
                "spec": {"id": name(number), "syncMode": "Pull"}})
        };
        for number in numbers.clone() {
            self.admin.create(&CLUSTER.resource(), &cluster(number)).await?;
            self.agents.start(&name(number), u32::try_from(number)?).await?;
        }
        self.until(&CLUSTER.resource(), numbers.map(name), object::is_ready).await
    }

    /// Adds a simulated cluster, whose agent runs in the hub.
    pub fn dial(&mut self, dir: &Path, number: usize) -> anyhow::Result<()> {
        let hub = &self.hub;
        let name = name(number);
        let start = || Member::start(dir, &name);
        let member = std::thread::scope(|it| it.spawn(start).join()).ok().context("no cluster")?;
        let kubeconfig = member.api.kubeconfig.to_string_lossy().into_owned();
        hub.api.kogge(["join", &name, "--cluster-kubeconfig", &kubeconfig]).ok();
        hub.api.label(["cluster", &name], format!("group={}", number / GROUP_SIZE));
        self.dialled.push(member);
        Ok(())
    }

    /// Places the Deployments with the label `policy=NAME` on the clusters of an affinity.
    pub async fn policy(&self, name: &str, affinity: Value) -> anyhow::Result<()> {
        let selector = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "labelSelector": {"matchLabels": {"policy": name}}});
        let policy = json!({"apiVersion": CLUSTER_POLICY.api_version(), "kind": CLUSTER_POLICY.name,
            "metadata": {"name": name},
            "spec": {"resourceSelectors": [selector], "placement": {"clusterAffinity": affinity}}});
        Ok(self.admin.create(&CLUSTER_POLICY.resource(), &policy).await.map(drop)?)
    }

    /// Creates Deployments, each with its name and its policy.
    pub async fn deploy(&self, all: impl Iterator<Item = (String, String)>) -> anyhow::Result<()> {
        let resource = &Resource::new("apps", "v1", "Deployment", "deployments", true);
        let create = async |(name, policy): (String, String)| {
            self.admin.create(resource, &deployment(&name, &policy, 1)).await.map(drop)
        };
        Ok(stream::iter(all).map(create).buffer_unordered(AT_ONCE).try_collect().await?)
    }

    /// Waits until the bindings of these Deployments report that `count` clusters have them.
    pub async fn applied(
        &self,
        names: impl Iterator<Item = String>,
        count: usize,
    ) -> anyhow::Result<()> {
        let message = format!("applied on {count} of {count} clusters");
        let is_applied = |binding: &Value| {
            object::condition(binding, condition::FULLY_APPLIED)
                .is_some_and(|it| it["message"] == message)
        };
        self.until(&BINDING.resource(), names.map(|it| format!("{it}-deployment")), is_applied)
            .await
    }

    pub async fn until(
        &self,
        resource: &Resource,
        names: impl Iterator<Item = String>,
        holds: impl Fn(&Value) -> bool,
    ) -> anyhow::Result<()> {
        let start = Instant::now();
        let namespace = if resource.namespaced { NAMESPACE } else { "" };
        for name in names {
            while !self.admin.get(resource, namespace, &name).await.is_ok_and(|it| holds(&it)) {
                ensure!(start.elapsed() < TIMEOUT, "{name} is not done after {TIMEOUT:?}");
                sleep(POLL).await;
            }
        }
        Ok(())
    }

    /// Waits until `count` light agents have an object.
    pub async fn arrived(&self, name: &str, count: usize) -> anyhow::Result<()> {
        let start = Instant::now();
        while locks::lock(&self.agents.arrivals).get(name).is_none_or(|it| *it < count) {
            ensure!(start.elapsed() < TIMEOUT, "{name} has not arrived after {TIMEOUT:?}");
            sleep(Duration::from_millis(2)).await;
        }
        Ok(())
    }

    /// Waits until the hub has written its delayed statuses, or for a minute.
    pub async fn settle(&self) -> anyhow::Result<()> {
        let start = Instant::now();
        while start.elapsed() < Duration::from_mins(1) {
            let before = self.mark().await?.revision;
            sleep(QUIET.0).await;
            if self.mark().await?.revision - before < QUIET.1 {
                break;
            }
        }
        Ok(())
    }

    pub async fn mark(&self) -> anyhow::Result<Mark> {
        let list: Value = serde_json::from_str(&self.admin.raw("/api/v1/namespaces").await?)?;
        let revision = object::resource_version(&list).parse()?;
        Ok(Mark { at: Instant::now(), cpu_ms: usage::cpu_ms(self.hub.process.pid())?, revision })
    }

    /// Prints the cost of a step for the hub.
    pub async fn print(&self, step: &str, before: &Mark) -> anyhow::Result<()> {
        let now = self.mark().await?;
        let pid = self.hub.process.pid();
        let seconds = (now.at - before.at).as_secs_f64();
        let cpu = (now.cpu_ms - before.cpu_ms) / 1e3;
        let (memory, peak) = usage::memory_mib(pid)?;
        let files = fs::read_dir(format!("/proc/{pid}/fd"))?;
        println!(
            "{step}: {seconds:.1} s; CPU {cpu:.1} s ({:.0} % of a core), {} writes, {memory} MiB \
             (peak {peak}), {} open files",
            100.0 * cpu / seconds,
            now.revision - before.revision,
            files.count()
        );
        if let Some(etcd) = &self.etcd {
            let status = etcd.call("maintenance/status", "{}");
            let mib = |field: &str| status[field].as_str()?.parse::<u64>().ok().map(|it| it >> 20);
            let [size, used] = ["dbSize", "dbSizeInUse"].map(|it| mib(it).unwrap_or_default());
            println!("  etcd: {size} MiB, of which {used} are in use");
        }
        Ok(())
    }
}
