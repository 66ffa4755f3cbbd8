//! The metrics of a server, in kube-apiserver's names where it has one. See
//! docs/reference/metrics.md.
//!
//! Reading order: this file, `requests`, `listener` (limits and certificates), `store`.

mod listener;
mod requests;
mod store;

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use kogge_metrics::{DescriptorEncoder, Registration, Registry, from_fn};
use kogge_store::Store;

pub(crate) use self::{listener::Limit, requests::Counted};
use self::{listener::Listener, requests::Requests, store::Measured};
use crate::registry;

pub(crate) struct Metrics {
    pub registry: Registry,
    pub requests: Requests,
    pub listener: Listener,
    /// The server's store. It measures each transaction.
    pub store: Arc<Measured>,
    registration: OnceLock<Registration>,
}

impl Metrics {
    pub fn new(store: Arc<dyn Store>) -> Self {
        Self {
            registry: Registry::default(),
            requests: Requests::default(),
            listener: Listener::default(),
            store: Arc::new(Measured::new(store)),
            registration: OnceLock::new(),
        }
    }

    /// Calls `collect` at each scrape, until these metrics are dropped.
    pub fn register(
        &self,
        collect: impl Fn(&mut DescriptorEncoder) -> fmt::Result + Send + Sync + 'static,
    ) {
        self.registration.get_or_init(|| self.registry.register(from_fn(collect)));
    }

    pub fn collect(&self, kinds: &registry::Registry, out: &mut DescriptorEncoder) -> fmt::Result {
        self.requests.collect(out)?;
        self.listener.collect(out)?;
        self.store.collect(kinds, out)
    }
}
