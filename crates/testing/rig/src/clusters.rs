//! The API servers of the clusters.

use std::{sync::Arc, time::Duration};

use kogge_apiserver::{ApiServer, Authorization, Config};
use kogge_sim::{SimMember, SimOptions};
use kogge_store::Embedded;

use crate::clock::now;

/// A cluster with controllers, a scheduler and a node group. A pod is ready after `start_delay`.
pub async fn simulated(name: &str, start_delay: Duration) -> SimMember {
    let options = SimOptions {
        name: name.to_owned(),
        store: Arc::new(Embedded::in_memory()),
        groups: vec![kogge_sim::default_group()],
        faults: kogge_sim::Faults::default(),
        start_delay,
        now,
        authorization: Authorization::Rbac,
    };
    SimMember::start(options).await.unwrap()
}

/// An API server without the controllers of workloads.
pub async fn bare() -> ApiServer {
    let config = Config {
        kinds: Vec::new(),
        admission: Vec::new(),
        authorization: Authorization::Rbac,
        now,
        audit: None,
        git_version: "v1.37.0".to_owned(),
        event_ttl: Duration::from_hours(1),
    };
    ApiServer::start(Arc::new(Embedded::in_memory()), config).await.unwrap()
}
