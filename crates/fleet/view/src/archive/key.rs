//! The key of the archive. It is a Secret in the hub's store, so the store's keys protect it, and
//! their rotation needs no change to the archive's files.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_archive::Key;
use kogge_client::Client;
use kogge_model::{Resource, object, well_known::KUBE_SYSTEM};
use serde_json::json;
use tokio::time::sleep;

const NAME: &str = kogge_model::well_known::EVENT_ARCHIVE_KEY;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Reads the key, or creates it. Retries until that succeeds.
pub(super) async fn obtain(client: &Client) -> Key {
    let mut logged = String::new();
    loop {
        match read_or_create(client).await {
            Ok(key) => return key,
            Err(error) if error != logged => {
                tracing::error!(target: "kogge_hub::archive::key", error, "could not open the event archive; the hub retries");
                logged = error;
            }
            Err(_) => {}
        }
        sleep(RETRY_INTERVAL).await;
    }
}

async fn read_or_create(client: &Client) -> Result<Key, String> {
    let secrets = Resource::secrets();
    let secret = match client.get(&secrets, KUBE_SYSTEM, NAME).await {
        Err(error) if error.is_not_found() => {
            let secret = json!({
                "apiVersion": "v1", "kind": "Secret",
                "metadata": {"namespace": KUBE_SYSTEM, "name": NAME},
                "data": {"key": STANDARD.encode(Key::generate())},
            });
            client.create(&secrets, &secret).await
        }
        found => found,
    };
    let secret = secret.map_err(|it| it.chain())?;
    let bytes = STANDARD.decode(object::text(&secret, "/data/key")).unwrap_or_default();
    Key::new(&bytes)
        .ok_or_else(|| format!("data.key of Secret {KUBE_SYSTEM}/{NAME} must have 32 bytes"))
}
