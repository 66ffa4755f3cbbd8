//! The clients of clusters, and the limits that keep a slow cluster from using all workers.
//!
//! A client remembers the kinds of its cluster, so it is kept between attempts.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_api::{condition, reason};
use kogge_client::Client;
use kogge_engine::cache::Object;
use kogge_fetch::Access;
use kogge_model::{ObjectKey, locks, well_known::INACTIVE};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::Instant,
};

use super::{Place, Writer, kubeconfig};
use crate::{context::Context, tenancy::Identity};

/// The attempts, and the runs of Helm, that one cluster may have at the same time.
const IN_CLUSTER: usize = 4;
/// The time after the hub's start in which agents connect again.
const CONNECTING: Duration = Duration::from_secs(30);
/// The time for which an unused client is kept.
const KEPT: Duration = Duration::from_mins(15);

/// The reason why a cluster cannot be used.
#[derive(Clone, Debug)]
pub(crate) struct Unavailable {
    pub reason: &'static str,
    pub message: String,
    /// The hub is starting or recovering, so the owner keeps its status.
    pub is_pause: bool,
    /// No wait can help.
    pub is_final: bool,
}

impl Unavailable {
    fn new(reason: &'static str, message: String) -> Self {
        Self { reason, message, is_pause: false, is_final: false }
    }

    fn for_good(reason: &'static str, message: String) -> Self {
        Self { is_final: true, ..Self::new(reason, message) }
    }

    /// A client whose requests fail with this message.
    pub(super) fn client(&self) -> Client {
        kogge_client::unreachable(self.message.clone())
    }
}

/// A place, a user, and the digest of the kubeconfig.
type Id = (Place, Option<String>, String);

pub(crate) struct Clients {
    started: Instant,
    all: Mutex<BTreeMap<Id, (Client, Instant)>>,
    limits: Mutex<BTreeMap<(Place, bool), Arc<Semaphore>>>,
}

impl Default for Clients {
    fn default() -> Self {
        Self { started: Instant::now(), all: Mutex::default(), limits: Mutex::default() }
    }
}

impl Clients {
    /// The wait of an owner that has got no turn.
    pub const NEXT_TURN: Duration = Duration::from_millis(250);
    /// The wait of an owner whose cluster is unavailable.
    pub const NEXT_TRY: Duration = Duration::from_secs(5);

    /// Allows an attempt until it is dropped. `None` if the cluster has enough of them.
    pub fn turn(&self, place: &Place) -> Option<OwnedSemaphorePermit> {
        self.limit(place, false).try_acquire_owned().ok()
    }

    /// Has a permit for each run of Helm that a place may have.
    pub fn runs(&self, place: &Place) -> Arc<Semaphore> {
        self.limit(place, true)
    }

    fn limit(&self, place: &Place, is_helm: bool) -> Arc<Semaphore> {
        let mut all = locks::lock(&self.limits);
        all.retain(|_, it| 1 < Arc::strong_count(it));
        let size = if *place == Place::Hub { Semaphore::MAX_PERMITS } else { IN_CLUSTER };
        all.entry((place.clone(), is_helm))
            .or_insert_with(|| Arc::new(Semaphore::new(size)))
            .clone()
    }

    /// Returns the client with the rights of `identity`, and the one that impersonates nobody.
    pub(super) async fn open(
        &self,
        hub: &Context,
        writer: Writer<'_>,
        identity: &Identity,
    ) -> Result<[Client; 2], Unavailable> {
        if hub.recovery.is_active() {
            let message = "the hub recovers, and changes no cluster until that ends".to_owned();
            return Err(Unavailable {
                is_pause: true,
                ..Unavailable::new(reason::PROGRESSING, message)
            });
        }
        let Place::Cluster(name) = writer.place() else {
            return self.of_kubeconfig(hub, writer, identity).await;
        };
        if !writer.kube_config.is_null() {
            let message = "an instance has its cluster, so spec.kubeConfig is not supported";
            return Err(Unavailable::for_good(condition::UNSUPPORTED, message.to_owned()));
        }
        if let Some(why) = hub.fleet.outage(&name).await {
            let is_pause = self.started.elapsed() < CONNECTING;
            return Err(Unavailable {
                is_pause,
                ..Unavailable::new(reason::CLUSTER_NOT_REACHABLE, why)
            });
        }
        Ok([identity, &Identity::Hub].map(|it| self.of_cluster(hub, &name, it)))
    }

    pub fn of_cluster(&self, hub: &Context, name: &str, identity: &Identity) -> Client {
        let id = (Place::Cluster(name.to_owned()), identity.user(), String::new());
        self.find(&id).unwrap_or_else(|| self.keep(id, hub.fleet.client(name, identity.user())))
    }

    async fn of_kubeconfig(
        &self,
        hub: &Context,
        writer: Writer<'_>,
        identity: &Identity,
    ) -> Result<[Client; 2], Unavailable> {
        if let Some(why) = writer.metadata.annotations.get(INACTIVE) {
            let message =
                format!("it reaches no cluster until you remove its annotation {INACTIVE} ({why})");
            return Err(Unavailable::for_good(condition::UNSUPPORTED, message));
        }
        let namespace = &writer.metadata.namespace;
        let failed = |why: String| format!("spec.kubeConfig: {why}");
        let secret = |name: &str| hub.cache.get(&ObjectKey::new("", "Secret", namespace, name));
        let text =
            kubeconfig::text(writer.kube_config, |it| secret(it).as_ref().map(Object::value));
        let text =
            text.map_err(|it| Unavailable::for_good(reason::AUTHENTICATION_FAILED, failed(it)))?;
        let access = hub.tenants.access(namespace);
        let digest =
            format!("{} {}", kogge_fetch::digest(text.as_bytes()), access == Access::Machine);
        let open = async |user: Option<String>| {
            let id = (writer.place(), user, digest.clone());
            if let Some(client) = self.find(&id) {
                return Ok(client);
            }
            let client = Box::pin(kubeconfig::connect(&text, id.1.as_deref(), access)).await;
            let refused = |it| Unavailable::new(reason::AUTHENTICATION_FAILED, failed(it));
            client.map(|it| self.keep(id, it)).map_err(refused)
        };
        Ok([open(identity.user()).await?, open(None).await?])
    }

    fn find(&self, id: &Id) -> Option<Client> {
        let mut all = locks::lock(&self.all);
        let (client, used) = all.get_mut(id)?;
        *used = Instant::now();
        Some(client.clone())
    }

    fn keep(&self, id: Id, client: Client) -> Client {
        let mut all = locks::lock(&self.all);
        all.retain(|_, it| it.1.elapsed() < KEPT);
        all.insert(id, (client.clone(), Instant::now()));
        client
    }
}
