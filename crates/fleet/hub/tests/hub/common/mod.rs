//! A hub in memory.

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_apiserver::User;
use kogge_client::Client;
use kogge_hub::{Hub, Options};
use kogge_store::{Embedded, Store};
use tempfile::TempDir;

/// A time limit that also suffices on a machine that is busy with other tests.
pub const SOON: Duration = Duration::from_mins(1);

#[expect(clippy::disallowed_methods, reason = "a test is its own main")]
pub fn now() -> Timestamp {
    Timestamp::now()
}

/// A hub without clusters, and a client with every right.
pub struct Fleet {
    pub hub: Hub,
    pub client: Client,
    _dir: TempDir,
}

impl Fleet {
    pub async fn start() -> Self {
        Self::start_with(Arc::new(Embedded::in_memory()), now).await
    }

    pub async fn start_with(store: Arc<dyn Store>, now: fn() -> Timestamp) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let options = Options::new(store, now, dir.path().to_owned());
        let hub = Hub::start(options).await.unwrap();
        let client = kogge_client::from_service(hub.server().local(User::system("test")));
        Self { hub, client, _dir: dir }
    }
}
