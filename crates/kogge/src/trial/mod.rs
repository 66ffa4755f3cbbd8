//! The hub behind `kogge console --contexts`. It is in memory, and listens on no port.
//!
//! Each context is a read-only Cluster, whose state a `reporter` sends with its `usage`. The hub
//! reads it through a `lean` client, so no credential becomes an object of the hub.

mod lean;
mod reporter;
mod usage;

use std::{convert::Infallible, sync::Arc, time::Duration};

use anyhow::{Context as _, ensure};
use futures::FutureExt as _;
use http::Request;
use kogge_api::{
    fleet::{ClusterAccess, SyncMode},
    kind::CLUSTER,
};
use kogge_apiserver::User;
use kogge_client::{Client, forward::ResponseBody};
use kogge_hub::{Hub, Options};
use kogge_model::{
    Resource,
    well_known::{KNOWN_AS, RBAC_GROUP},
};
use kogge_store::Embedded;
use kogge_survey::contexts::Contexts;
use serde_json::json;
use tempfile::TempDir;
use tokio::{sync::mpsc, task::JoinSet, time::timeout};
use tower::service_fn;

use crate::clock;

/// The console's user on the hub, and the name of its role.
const READER: &str = "trial";

/// The start waits this long for the contexts, so that the first page has the quick ones.
const PATIENCE: Duration = Duration::from_secs(1);

/// It ends when it is dropped. The fields are dropped in their order.
pub struct Trial {
    reporters: JoinSet<()>,
    hub: Hub,
    /// A hub needs a directory. It gets only the names of removed Clusters.
    _directory: TempDir,
}

impl Trial {
    pub async fn start(contexts: &Contexts) -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("kogge-trial-").tempdir();
        let directory = directory.context("could not create a temporary directory")?;
        let store = Arc::new(Embedded::in_memory());
        let hub = Hub::start(Options::new(store, clock::now, directory.path().to_owned())).await?;
        hub.listed().await;
        let admin = client_of(&hub, User::system("trial-admin"));
        allow_reading(&admin).await?;
        let (starting, mut started) = mpsc::channel::<()>(1);
        let mut reporters = JoinSet::new();
        for context in contexts.all().iter().filter(|it| !contexts.is_left_out(it)) {
            let cluster = json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
                "metadata": {"name": context.name, "annotations": {KNOWN_AS: context.known_as()}},
                "spec": {"syncMode": SyncMode::Pull, "access": ClusterAccess::ReadOnly}});
            admin.create(&CLUSTER.resource(), &cluster).await?;
            let reporter = reporter::Reporter {
                contexts: contexts.clone(),
                context: context.clone(),
                hub: hub.in_process(),
                admin: admin.clone(),
            };
            reporters.spawn(reporter.run(starting.clone()));
        }
        drop(starting);
        // The channel closes when each context has answered or failed.
        let _ = timeout(PATIENCE, started.recv()).await;
        ensure!(contexts.clusters().next().is_some(), kogge_survey::Error::OnlyHubs);
        Ok(Self { reporters, hub, _directory: directory })
    }

    /// Also ends the credential plugins that still run, which a dropped trial may leave behind.
    pub async fn stop(mut self) {
        self.reporters.shutdown().await;
    }

    /// Returns a client that may only read, so the console offers no action.
    pub fn client(&self) -> Client {
        client_of(&self.hub, User::new(READER, []))
    }
}

async fn allow_reading(admin: &Client) -> Result<(), kogge_client::Error> {
    let version = format!("{RBAC_GROUP}/v1");
    let role = json!({"apiVersion": version, "kind": "ClusterRole", "metadata": {"name": READER},
        "rules": [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["get", "list", "watch"]}]});
    let binding = json!({"apiVersion": version, "kind": "ClusterRoleBinding",
        "metadata": {"name": READER},
        "roleRef": {"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": READER},
        "subjects": [{"apiGroup": RBAC_GROUP, "kind": "User", "name": READER}]});
    let of = |kind, plural| Resource::new(RBAC_GROUP, "v1", kind, plural, false);
    admin.create(&of("ClusterRole", "clusterroles"), &role).await?;
    admin.create(&of("ClusterRoleBinding", "clusterrolebindings"), &binding).await.map(drop)
}

/// Returns a client in this process. The hub answers it as its listener would: with the fleet view,
/// which the hub's own clients lack, and with the paths `/clusters/NAME/`.
fn client_of(hub: &Hub, user: User) -> Client {
    let server = hub.server().clone();
    let user = Arc::new(user);
    let alias = hub.extensions().alias;
    let send = move |mut request: Request<ResponseBody>| {
        if let Some(uri) = alias.and_then(|expand| expand(request.uri())) {
            *request.uri_mut() = uri;
        }
        let server = server.clone();
        let user = user.clone();
        async move { Ok::<_, Infallible>(server.handle(user, request).await) }.boxed()
    };
    kogge_client::from_service(service_fn(send)).of_own_server()
}
