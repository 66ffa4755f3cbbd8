//! A hub in memory that places and renders objects, and reaches no cluster.
//!
//! It has the admission and the controllers of a real hub, so its works are those that a real one
//! would send. It has no figures of free capacity. Takeovers and drills start it empty, and its
//! controllers run by themselves. A plan uses `plan/fork` instead, whose controllers run on call.

mod sources;

use std::sync::Arc;

use jiff::Timestamp;
use kogge_agent::link::Work;
use kogge_apiserver::User;
use kogge_client::Client;
use kogge_model::ObjectKey;
use kogge_store::{Embedded, Store as _};
use serde_json::{Value, json};

use super::{Hub, Options, StartError};

/// The controllers that run. None of them uses the network or the disk.
const CONTROLLERS: [&str; 3] = ["placement", "quota", "works"];

pub struct Sandbox {
    hub: Hub,
    store: Arc<Embedded>,
}

impl Sandbox {
    pub async fn start(now: fn() -> Timestamp) -> Result<Self, StartError> {
        let store = Arc::new(Embedded::in_memory());
        // The hub only searches this directory for the mark of a recovery.
        let unused = std::env::temp_dir().join(store.id().to_string());
        let options = Options::new(store.clone(), now, unused);
        let hub = Hub::start_only(options, None, |it| CONTROLLERS.contains(&it)).await?;
        Ok(Self { hub, store })
    }

    /// Returns a client with every right.
    pub fn client(&self) -> Client {
        kogge_client::from_service(self.hub.server.local(User::system("system:kogge:sandbox")))
    }

    /// Returns when all objects that were written until now are placed and rendered.
    pub async fn settled(&self) {
        let mut quiet_rounds = 0;
        // A key that changes while it is reconciled needs a second round.
        while quiet_rounds < 2 {
            let revision = self.store.revision();
            let newest = json!({"metadata": {"resourceVersion": revision.to_string()}});
            self.hub.context.revisions.reached(&newest).await;
            self.hub.dispatch.all_placed().await;
            quiet_rounds = if self.store.revision() == revision { quiet_rounds + 1 } else { 0 };
        }
    }

    pub fn works(&self, cluster: &str) -> Vec<Arc<Work>> {
        self.hub.context.works.of_cluster(cluster)
    }

    /// The fields of a template and of its policy that have no effect.
    pub fn unsupported(&self, template: &ObjectKey) -> Vec<String> {
        let status = self.hub.dispatch.placement_statuses.get(template);
        status.map(|it| it.unsupported).unwrap_or_default()
    }

    /// Adds the defaults of the object's kind. An invalid object stays as it is.
    pub fn with_defaults(&self, object: Value) -> Value {
        self.hub.context.written.with_defaults(&object).unwrap_or(object)
    }
}
