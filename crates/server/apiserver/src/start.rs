//! Starts a server: creates the first objects, loads kinds and roles, and starts the controllers.

use std::{
    iter,
    sync::{Arc, Mutex, OnceLock, RwLock},
};

use kogge_store::{Embedded, HistoryError, Store, TxnError};
use tokio::sync::watch;

use crate::{
    admission::Admission,
    authz::{AllowAll, Authorizer, Rbac},
    bootstrap, controllers, convert, follow,
    metrics::Metrics,
    openapi::OpenApi,
    registry::{self, Resource},
    server::ApiServer,
    state::{Authorization, Config, State},
    status::Failure,
};

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("could not create the default objects")]
    Bootstrap(#[source] Failure),
    #[error("could not move the Events of an earlier release")]
    Events(#[source] TxnError),
}

impl ApiServer {
    /// Starts a server over `store`. Creates the namespaces and roles that every cluster has, if
    /// they are missing.
    pub async fn start(store: Arc<dyn Store>, config: Config) -> Result<Self, StartError> {
        convert::event::move_stored(&store).await.map_err(StartError::Events)?;
        let fixed = registry::fixed(&config.kinds);
        let server = Self::load(store, config, fixed, false);
        controllers::definitions::start(&server);
        bootstrap::run(&server).await.map_err(StartError::Bootstrap)?;
        controllers::start(&server);
        Ok(server)
    }

    /// Starts a server that writes nothing by itself, for a follower among several replicas. It
    /// needs a runtime.
    pub fn follower(store: Arc<dyn Store>, config: Config) -> Self {
        let fixed = registry::fixed(&config.kinds);
        Self::load(store, config, fixed, false)
    }

    /// Starts a server over a copy of the store in memory, with other admission hooks. It has no
    /// audit log, and its controllers run only in [`ApiServer::finish_deletions`].
    #[expect(clippy::unused_async, reason = "it starts tasks, so it needs a runtime")]
    pub async fn fork(&self, admission: Vec<Arc<dyn Admission>>) -> Result<Self, HistoryError> {
        let State { store, config, fixed, .. } = &*self.state;
        let kinds = config.kinds.clone();
        let git_version = config.git_version.clone();
        let config = Config { kinds, admission, git_version, audit: None, ..*config };
        let fork = Self::load(Arc::new(Embedded::copy_of(&**store)?), config, fixed.clone(), true);
        controllers::definitions::start(&fork);
        Ok(fork)
    }

    /// Deletes the content of terminating namespaces, and objects without owners, in a fork.
    pub async fn finish_deletions(&self) {
        controllers::run_until_idle(self).await;
    }

    fn load(
        store: Arc<dyn Store>,
        config: Config,
        fixed: Vec<Arc<Resource>>,
        is_fork: bool,
    ) -> Self {
        let rbac = Rbac::default();
        let authorizer: Box<dyn Authorizer> = match config.authorization {
            Authorization::Rbac => Box::new(rbac.clone()),
            Authorization::AllowAll => Box::new(AllowAll),
        };
        let metrics = Metrics::new(store);
        let state = State {
            store: metrics.store.clone(),
            config,
            metrics,
            registry: Arc::default(),
            fixed,
            authenticators: OnceLock::new(),
            rbac,
            configured: RwLock::default(),
            is_fork,
            authorizer,
            openapi: OpenApi::default(),
            views: OnceLock::new(),
            delegate: OnceLock::new(),
            request_log: OnceLock::new(),
            followed: Mutex::default(),
            rights_changed: watch::Sender::new(()),
            tasks: Mutex::default(),
        };
        state.set_custom_kinds(iter::empty());
        let server = Self { state: Arc::new(state) };
        let state = Arc::downgrade(&server.state);
        server
            .state
            .metrics
            .register(move |out| state.upgrade().map_or(Ok(()), |it| it.collect(out)));
        follow::start(&server.state);
        server
    }
}
