//! Light agents. They have the real link to the hub, and keep only the hashes of their objects.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use anyhow::Context as _;
use futures::StreamExt as _;
use kogge_agent::{
    identity::Identity,
    link::{ClusterState, Desired, HubLink as _, Outcome, Report, Work},
    remote_link::{RecoveryHints, RemoteLink},
};
use kogge_apiserver::pki::{self, Authority, CertificateSubject};
use kogge_client::Client;
use kogge_model::locks;
use kogge_protocol::{CLUSTERS, IDENTITY_PATH, user_of};
use serde_json::{Value, json};
use tokio::{task::JoinSet, time::sleep};

use crate::pulled::now;

/// Each cluster reports another usage after this time.
const USAGE_INTERVAL: Duration = Duration::from_secs(10);
/// A new Deployment is available after this time.
const POD_START: Duration = Duration::from_secs(2);
const REDIAL: Duration = Duration::from_secs(1);
const LIFE: Duration = Duration::from_hours(24);
/// With these further kinds a cluster has about as many as a real one with some operators.
const CUSTOM_KINDS: usize = 30;

/// The number of clusters that have received an object, by its name.
pub type Arrivals = Arc<Mutex<BTreeMap<String, usize>>>;

pub struct Agents {
    authority: Authority,
    url: String,
    hub_id: String,
    state: ClusterState,
    pub arrivals: Arrivals,
    /// Dropping an entry kills its agent.
    pub running: BTreeMap<String, (Arc<RemoteLink>, JoinSet<()>)>,
}

impl Agents {
    pub async fn new(data: &Path, url: String, admin: &Client) -> anyhow::Result<Self> {
        let authority = Authority::load(&data.join("hub/pki"))?.context("the hub has no CA")?;
        let hub_id = admin.raw(IDENTITY_PATH).await?.trim().to_owned();
        let mut apis: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
        for it in admin.discover().await?.into_iter().filter(|it| !it.group.contains("flux")) {
            apis.entry(it.api_version()).or_default().push((it.plural, it.kind));
        }
        let custom = (0..CUSTOM_KINDS).map(|it| (format!("widgets{it}"), format!("Widget{it}")));
        apis.insert("example.com/v1".to_owned(), custom.collect());
        let state = ClusterState {
            ready: Some(Ok(())),
            kubernetes_version: "v1.34.1".to_owned(),
            api_enablements: apis.into(),
            nodes_total: 10,
            nodes_ready: 10,
            allocatable: amounts(80_000),
            free_capacity: Some(Vec::new()),
            workloads: Some(Vec::new()),
            owned: Some(0),
            accepts_slices: true,
            ..ClusterState::default()
        };
        Ok(Self {
            authority,
            url,
            hub_id,
            state,
            arrivals: Arc::default(),
            running: BTreeMap::new(),
        })
    }

    /// Starts the agent of a Cluster whose id is its name. `phase` spreads the reports of usage.
    pub async fn start(&mut self, name: &str, phase: u32) -> anyhow::Result<()> {
        let client = self.identity(name)?.access().client().await?;
        let link = Arc::new(RemoteLink::new(name, &self.hub_id, client, RecoveryHints::default()));
        let mut tasks = JoinSet::new();
        let state = ClusterState { uid: name.into(), ..self.state.clone() };
        tasks.spawn(report_usage(link.clone(), state, phase));
        tasks.spawn(follow(link.clone(), self.arrivals.clone()));
        self.running.insert(name.to_owned(), (link, tasks));
        Ok(())
    }

    /// Lets the hub reach this cluster through each agent.
    pub fn open_tunnels(&mut self, cluster: &Client) {
        for (link, tasks) in self.running.values_mut() {
            let link = link.clone();
            let cluster = cluster.clone();
            tasks.spawn(async move { link.serve_tunnel(&cluster, None).await });
        }
    }

    fn identity(&self, name: &str) -> anyhow::Result<Identity> {
        let request = pki::request(&user_of(name), CLUSTERS)?;
        let subject = CertificateSubject {
            user: user_of(name),
            group: CLUSTERS.to_owned(),
            uid: name.to_owned(),
            dns_name: name.to_owned(),
            uri: format!("kogge://{}/cluster/{name}", self.hub_id),
        };
        Ok(Identity {
            is_read_only: false,
            other_hubs: Vec::new(),
            name: name.to_owned(),
            cluster_id: name.to_owned(),
            hub: self.url.clone(),
            hub_id: self.hub_id.clone(),
            token_id: String::new(),
            authority: self.authority.certificate_pem().to_owned(),
            certificate: self.authority.certify(&request.request_pem, &subject, now(), LIFE)?,
            key: request.key_pem,
            issued: now(),
            expires: now() + LIFE,
        })
    }
}

fn amounts(milli_cpu: u32) -> BTreeMap<String, String> {
    let all = [("cpu", format!("{milli_cpu}m")), ("memory", "64Gi".into()), ("pods", "110".into())];
    all.into_iter().map(|(name, amount)| (name.to_owned(), amount)).collect()
}

async fn report_usage(link: Arc<RemoteLink>, mut state: ClusterState, phase: u32) {
    let mut wait = USAGE_INTERVAL * (phase % 100 + 1) / 100;
    for round in 1.. {
        state.allocated = amounts(20_000 + round % 999);
        link.report(Report::Cluster(Box::new(state.clone())));
        sleep(std::mem::replace(&mut wait, USAGE_INTERVAL)).await;
    }
}

async fn follow(link: Arc<RemoteLink>, arrivals: Arrivals) {
    let mut hashes = BTreeMap::new();
    let mut starting = JoinSet::new();
    loop {
        let mut desired = link.desired();
        while let Some(message) = desired.next().await {
            while starting.try_join_next().is_some() {}
            match message {
                Desired::Put(work) if hashes.get(&work.key) != Some(&work.hash) => {
                    if hashes.insert(work.key.clone(), work.hash.clone()).is_none() {
                        *locks::lock(&arrivals).entry(work.key.name.clone()).or_default() += 1;
                    }
                    starting.spawn(apply(link.clone(), work));
                }
                Desired::Remove { key, .. } | Desired::Release { key, .. } => {
                    hashes.remove(&key);
                    link.report(Report::Removed { key });
                }
                _ => {}
            }
        }
        sleep(REDIAL).await;
    }
}

/// A Deployment reports a status when it is created, and another when it is available.
async fn apply(link: Arc<RemoteLink>, work: Arc<Work>) {
    let key = work.key.clone();
    let hash = work.hash.clone();
    let outcome = Outcome::Applied;
    link.report(Report::Applied { key, hash, generation: 1, outcome, scaled: false });
    if work.key.kind != "Deployment" {
        return;
    }
    for available in [0, 1] {
        let key = work.key.clone();
        let status = status(available);
        link.report(Report::Status { key, generation: 1, replicas: None, status });
        sleep(POD_START).await;
    }
}

fn status(available: u32) -> Value {
    let time = format!("{:.0}", now());
    let condition = |kind: &str, holds: bool, reason: &str| {
        json!({"type": kind, "status": if holds { "True" } else { "False" }, "reason": reason,
            "message": "ReplicaSet \"web-5d9c7b6f8\" has successfully progressed.",
            "lastUpdateTime": time, "lastTransitionTime": time})
    };
    let reasons = if available == 0 {
        ["MinimumReplicasUnavailable", "ReplicaSetUpdated"]
    } else {
        ["MinimumReplicasAvailable", "NewReplicaSetAvailable"]
    };
    json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": available,
        "availableReplicas": available, "conditions": [
            condition("Available", available > 0, reasons[0]),
            condition("Progressing", true, reasons[1])]})
}
