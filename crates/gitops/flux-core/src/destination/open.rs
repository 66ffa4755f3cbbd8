//! Opens the clients of a cluster, or finds the reason why it cannot be used.

use std::time::Duration;

use kogge_api::{Message, condition, reason};
use kogge_engine::cache::Object;
use kogge_fetch::Access;
use kogge_model::{ObjectKey, well_known::INACTIVE};
use kogge_owners::{lineage, owner::Owner, tenancy::Identity};
use kogge_sync::gate::{self, Change, Standing};
use serde_json::Value;

use super::{Clients, Place, Writer, kubeconfig};
use crate::{context::Context, reader::Reader, stages};

/// The time after the hub's start in which agents connect again.
const CONNECTING: Duration = Duration::from_secs(30);

/// The reason why a cluster cannot be used.
#[derive(Clone, Debug)]
pub struct Unavailable {
    pub reason: &'static str,
    pub message: Message,
    /// The hub is starting or recovering, so the owner keeps its status.
    pub is_pause: bool,
    /// No wait can help.
    pub is_final: bool,
}

impl Unavailable {
    fn new(reason: &'static str, message: impl Into<Message>) -> Self {
        Self { reason, message: message.into(), is_pause: false, is_final: false }
    }

    fn for_good(reason: &'static str, message: String) -> Self {
        Self { is_final: true, ..Self::new(reason, message) }
    }

    /// A client whose requests fail with this message.
    pub(super) fn client(&self) -> Reader {
        kogge_client::unreachable(self.message.text.clone()).into()
    }
}

pub(super) fn standing(hub: &Context, place: &Place, owner: &ObjectKey) -> Standing {
    match place {
        // The agents decide about the templates.
        Place::Hub => Standing::default(),
        Place::Cluster(name) => {
            let standing = hub.fleet.standing(name);
            if standing.ahead.is_empty() {
                return standing;
            }
            // An instance whose writer is gone may belong to any held parent.
            match lineage::made_by_policy(&hub.cache, owner).and_then(|it| lineage::parent_of(&it))
            {
                Some(parent) => standing.about([&parent]),
                None => standing.about_all(),
            }
        }
        Place::KubeConfig { .. } => {
            Standing { is_recovering: hub.recovery.is_active(), ..Standing::default() }
        }
    }
}

/// Passes the opened clients on, unless the owner waits for [its writer](crate::restored).
pub(super) fn after_writers(
    hub: &Context,
    owner: &Value,
    standing: &Standing,
    opened: Result<[Reader; 2], Unavailable>,
) -> Result<[Reader; 2], Unavailable> {
    let is_behind =
        |writer: &Owner| writer.has_new_spec() || stages::has_new_revision(&hub.cache, writer);
    let key = ObjectKey::of(owner);
    let restored_writer =
        opened.as_ref().ok().and_then(|_| hub.restored.awaited_by(&hub.cache, owner, is_behind));
    match gate::decide(standing, gate::Request { restored_writer, ..Change::Repair.into() }) {
        Err(wait @ gate::Wait::RestoredWriter(_)) => {
            // A removal would count the wait as its failure.
            let is_pause =
                kogge_model::object::is_deleting(owner) || !hub.restored.has_waited_long(&key);
            return Err(Unavailable {
                is_pause,
                ..Unavailable::new(wait.reason(), wait.message())
            });
        }
        Err(_) => hub.restored.record_hold(key),
        Ok(_) if opened.is_err() => hub.restored.record_outage(key),
        Ok(_) => {}
    }
    opened
}

impl Clients {
    /// Returns the client with the rights of `identity`, and the one that impersonates nobody.
    pub(super) async fn open(
        &self,
        hub: &Context,
        writer: Writer<'_>,
        identity: &Identity,
        standing: &Standing,
    ) -> Result<[Reader; 2], Unavailable> {
        if let Err(wait) = gate::decide(standing, Change::Repair) {
            let is_pause = standing.is_recovering;
            return Err(Unavailable {
                is_pause,
                ..Unavailable::new(wait.reason(), wait.message())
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

    pub fn of_cluster(&self, hub: &Context, name: &str, identity: &Identity) -> Reader {
        let id = (Place::Cluster(name.to_owned()), identity.user(), String::new());
        self.find(&id).unwrap_or_else(|| {
            self.keep(id, Reader::of_cluster(hub.fleet.client(name, identity.user()), name))
        })
    }

    async fn of_kubeconfig(
        &self,
        hub: &Context,
        writer: Writer<'_>,
        identity: &Identity,
    ) -> Result<[Reader; 2], Unavailable> {
        if let Some(why) = writer.metadata.annotations.get(INACTIVE) {
            let message =
                format!("it reaches no cluster until you remove its annotation {INACTIVE} ({why})");
            return Err(Unavailable::for_good(condition::UNSUPPORTED, message));
        }
        let namespace = &writer.metadata.namespace;
        let failed = |why: String| format!("spec.kubeConfig: {why}");
        if !hub.tenants.allows_kubeconfig(namespace) {
            let why = "the hub runs with --no-tenant-kubeconfigs; use a PropagationPolicy";
            return Err(Unavailable::for_good(reason::ACCESS_DENIED, failed(why.to_owned())));
        }
        let secret = |name: &str| hub.cache.get(&ObjectKey::new("", "Secret", namespace, name));
        let text =
            kubeconfig::text(writer.kube_config, |it| secret(it).as_ref().map(Object::value));
        let text =
            text.map_err(|it| Unavailable::for_good(reason::AUTHENTICATION_FAILED, failed(it)))?;
        let access = hub.tenants.access(namespace);
        let digest =
            format!("{} {}", kogge_fetch::digest(text.as_bytes()), access == Access::Machine);
        let open = async |user: Option<String>| {
            let id = (writer.place(), user.clone(), digest.clone());
            if let Some(client) = self.find(&id) {
                return Ok(client);
            }
            let client = Box::pin(kubeconfig::connect(&text, user.as_deref(), access)).await;
            let refused = |it| Unavailable::new(reason::AUTHENTICATION_FAILED, failed(it));
            client.map(|it| self.keep(id, it.into())).map_err(refused)
        };
        Ok([open(identity.user()).await?, open(None).await?])
    }
}
