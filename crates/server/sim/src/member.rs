//! A whole cluster in this process: API server, scheduler, controllers, nodes and their kubelets.

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_apiserver::{ApiServer, Authorization, Config, User, resource_metrics};
use kogge_client::Client;
use kogge_store::Store;
use tokio::task::JoinSet;

use crate::{
    Faults, GroupSpec, NodesConfig,
    claim_protection::ClaimProtection,
    controllers,
    jobs::JobLabels,
    kubelet::Kubelet,
    kubelet_api::{InProcess, KubeletApi},
    node_lifecycle,
    node_ports::NodePorts,
    nodes,
    priority::PodPriority,
    raw_revisions::RawRevisions,
    scheduler, storage,
};

/// The version that `/version` reports.
pub const KUBERNETES_VERSION: &str = "v1.37.0+kogge-sim";
const EVENT_TTL: Duration = Duration::from_hours(1);

pub struct SimOptions {
    pub name: String,
    pub store: Arc<dyn Store>,
    pub groups: Vec<GroupSpec>,
    pub faults: Faults,
    /// Time from the binding of a pod until it runs.
    pub start_delay: Duration,
    pub now: fn() -> Timestamp,
    pub authorization: Authorization,
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("could not start the API server of {name}")]
    ApiServer { name: String, source: kogge_apiserver::StartError },
    #[error("could not create the storage class of {name}")]
    Storage { name: String, source: kogge_client::Error },
}

/// A running simulated cluster. It stops when it is dropped.
pub struct SimMember {
    name: String,
    server: ApiServer,
    client: Client,
    faults: Faults,
    _kubelet_api: Arc<KubeletApi>,
    _tasks: JoinSet<()>,
}

impl SimMember {
    pub async fn start(options: SimOptions) -> Result<Self, StartError> {
        Self::start_as(KUBERNETES_VERSION, options).await
    }

    /// Starts a cluster whose API server reports a version such as `v1.35.4`. It behaves the same.
    pub async fn start_as(version: &str, options: SimOptions) -> Result<Self, StartError> {
        let SimOptions { name, store, groups, faults, start_delay, now, authorization } = options;
        let config = Config {
            kinds: resource_metrics::rows(),
            admission: vec![
                Arc::new(JobLabels),
                Arc::new(ClaimProtection),
                Arc::new(RawRevisions::default()),
                Arc::new(NodePorts(store.clone())),
                Arc::new(PodPriority(store.clone())),
            ],
            authorization,
            now,
            audit: None,
            git_version: version.to_owned(),
            event_ttl: EVENT_TTL,
        };
        let server = ApiServer::start(store, config)
            .await
            .map_err(|source| StartError::ApiServer { name: name.clone(), source })?;
        let client_of = |user: &str| {
            kogge_client::from_service(server.local(User::system(user))).of_own_server()
        };
        let mut tasks = JoinSet::new();
        tasks.spawn(scheduler::run(client_of("system:kube-scheduler"), now));
        tasks.spawn(controllers::run(client_of("system:kube-controller-manager"), now));
        tasks.spawn(node_lifecycle::run(client_of("system:kube-controller-manager"), now));
        let client = client_of("system:nodes");
        let config = NodesConfig { client, groups, faults: faults.clone(), start_delay, now };
        let kubelet = Kubelet::new(&config);
        let api = KubeletApi::new(config.clone(), &kubelet);
        InProcess::connect(&server, &api);
        tasks.spawn(nodes::run(config, kubelet, None));
        let client = client_of("system:admin");
        storage::prepare(&client)
            .await
            .map_err(|source| StartError::Storage { name: name.clone(), source })?;
        Ok(Self { name, server, client, faults, _kubelet_api: api, _tasks: tasks })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// The cluster's API server. `kogge_apiserver::serve::listen` serves it on a socket.
    pub fn server(&self) -> &ApiServer {
        &self.server
    }

    /// Returns a client with all permissions.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    pub fn faults(&self) -> &Faults {
        &self.faults
    }
}
