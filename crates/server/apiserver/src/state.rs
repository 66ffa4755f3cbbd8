//! The state that all requests share.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, OnceLock, RwLock},
    time::Duration,
};

use jiff::Timestamp;
use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_model::locks;
use kogge_store::{Key, Revision, Store};
use tokio::{sync::watch, task::JoinSet};

use crate::{
    admission::{Admission, Enforcer, configured::Configured},
    audit::Audit,
    authn::Authenticators,
    authz::{Authorizer, Rbac},
    crd::CustomKinds,
    delegate::Delegate,
    metrics::Metrics,
    openapi::OpenApi,
    registry::{Current, KindRow, Registry, Resource},
    request::RequestInfo,
    request_log::RequestLog,
    view::View,
};

/// The configuration by the embedder.
pub struct Config {
    /// Kinds in addition to the built-in ones.
    pub kinds: Vec<KindRow>,
    pub admission: Vec<Arc<dyn Admission>>,
    pub authorization: Authorization,
    pub now: fn() -> Timestamp,
    /// The version in `/version`, such as `v1.37.0`.
    pub git_version: String,
    /// The lifetime of Events.
    pub event_ttl: Duration,
    pub audit: Option<Arc<Audit>>,
}

/// The authorization mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Authorization {
    /// Requests need a role that allows them.
    #[default]
    Rbac,
    /// All requests are allowed. For servers that only their own process can reach.
    AllowAll,
}

pub(crate) struct State {
    pub store: Arc<dyn Store>,
    pub config: Config,
    pub metrics: Metrics,
    pub registry: Arc<Current>,
    /// The kinds that never change: built-in ones and those of the embedder.
    pub fixed: Vec<Arc<Resource>>,
    /// Set when the server starts to listen.
    pub authenticators: OnceLock<Arc<Authenticators>>,
    pub rbac: Rbac,
    pub configured: RwLock<Arc<Configured>>,
    /// Whether the store is a copy.
    pub is_fork: bool,
    pub authorizer: Box<dyn Authorizer>,
    pub openapi: OpenApi,
    pub views: OnceLock<Vec<Arc<dyn View>>>,
    pub delegate: OnceLock<Arc<dyn Delegate>>,
    pub request_log: OnceLock<Arc<RequestLog>>,
    pub followed: Mutex<Followed>,
    /// Notified after each change of roles, bindings or definitions.
    pub rights_changed: watch::Sender<()>,
    pub tasks: Mutex<JoinSet<()>>,
}

/// The memory of `follow`.
#[derive(Default)]
pub(crate) struct Followed {
    /// The known objects of each kind, by storage prefix.
    pub lists: BTreeMap<String, Listed>,
    pub custom: CustomKinds,
}

#[derive(Default)]
pub(crate) struct Listed {
    pub revision: Revision,
    pub objects: BTreeMap<Key, Revision>,
}

impl State {
    pub fn registry(&self) -> Arc<Registry> {
        self.registry.get()
    }

    /// Replaces the custom kinds.
    pub fn set_custom_kinds(&self, custom: impl Iterator<Item = Arc<Resource>>) {
        let custom: Vec<_> = custom.collect();
        let stays =
            |it: &&Arc<Resource>| !custom.iter().any(|by| it.is_replaced_by(&by.group, &by.plural));
        self.registry.set(Registry::new(self.fixed.iter().filter(stays).chain(&custom).cloned()));
        self.metrics.requests.retain(&self.registry());
    }

    pub fn enforcer(&self) -> Option<&dyn Enforcer> {
        self.config.admission.iter().find_map(|it| it.enforcer())
    }

    pub fn views(&self) -> impl Iterator<Item = &Arc<dyn View>> {
        self.views.get().into_iter().flatten()
    }

    pub fn now(&self) -> Timestamp {
        (self.config.now)()
    }

    /// The warnings of the embedder for a request.
    pub fn admission_warnings(&self, info: &RequestInfo) -> Vec<String> {
        self.config.admission.iter().filter_map(|it| it.warning(info)).collect()
    }

    /// Writes the server's series for a scrape.
    pub fn collect(&self, out: &mut DescriptorEncoder) -> fmt::Result {
        self.metrics.collect(&self.registry(), out)?;
        let (lost, failed) = self.config.audit.as_ref().map_or((0, 0), |it| it.faults());
        out.counter("apiserver_audit_error", "Audit events that were lost.", lost)?;
        out.counter("kogge_audit_write_failures", "Failed writes of the audit log.", failed)?;
        let Some(oidc) = self.authenticators.get().and_then(|it| it.oidc.as_ref()) else {
            return Ok(());
        };
        let help = "Whether the last fetch of the OIDC issuer's keys failed.";
        out.gauge("kogge_oidc_fetch_failing", help, u32::from(oidc.is_failing()))
    }

    /// Runs a task until it ends or the server is dropped.
    pub fn run(&self, task: impl Future<Output = ()> + Send + 'static) {
        locks::lock(&self.tasks).spawn(task);
    }
}
