//! Starts a server: creates the first objects, loads kinds and roles, and starts the controllers.

use std::{
    iter,
    sync::{Arc, Mutex, OnceLock},
};

use kogge_store::Store;
use tokio::sync::watch;

use crate::{
    authz::{AllowAll, Authorizer, Rbac},
    bootstrap, controllers, follow,
    openapi::OpenApi,
    registry,
    server::ApiServer,
    state::{Authorization, Config, State},
    status::Failure,
};

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("could not create the default objects")]
    Bootstrap(#[source] Failure),
}

impl ApiServer {
    /// Starts a server over `store`. Creates the namespaces and roles that every cluster has, if
    /// they are missing.
    pub async fn start(store: Arc<dyn Store>, config: Config) -> Result<Self, StartError> {
        let fixed = registry::fixed(&config.kinds);
        let rbac = Rbac::default();
        let authorizer: Box<dyn Authorizer> = match config.authorization {
            Authorization::Rbac => Box::new(rbac.clone()),
            Authorization::AllowAll => Box::new(AllowAll),
        };
        let state = State {
            store,
            config,
            metrics: Arc::default(),
            registry: Arc::default(),
            fixed,
            authenticators: OnceLock::new(),
            rbac,
            authorizer,
            openapi: OpenApi::default(),
            views: OnceLock::new(),
            delegate: OnceLock::new(),
            followed: watch::Sender::new(0),
            tasks: Mutex::default(),
        };
        state.set_custom_kinds(iter::empty());
        let server = Self { state: Arc::new(state) };
        follow::start(&server).await;
        bootstrap::run(&server).await.map_err(StartError::Bootstrap)?;
        server.state.caught_up().await;
        controllers::start(&server);
        Ok(server)
    }
}
