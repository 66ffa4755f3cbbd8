//! Each replica has the Events of the times when it led. So the leader's search asks the others.

use std::{sync::Arc, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::future::join_all;
use jiff::Timestamp;
use kogge_apiserver::{pki::CurrentAuthority, serve::REPLICA_NAME};
use kogge_archive::{Found, Query};
use kogge_client::kubeconfig;
use kogge_engine::HUB_USER;
use kogge_model::{chain, well_known::MASTERS};
use kogge_store::replica::Replica;
use serde_json::json;
use tokio::time::timeout;

use super::SEARCH_TIME;

/// The search of one follower's archive.
pub const PATH: &str = "/kogge/v1/replica/events";

/// The time for a connection and an answer, beyond that of the search.
const PATIENCE: Duration = Duration::from_secs(5);

pub struct Others {
    pub store: Arc<Replica>,
    pub authority: CurrentAuthority,
    pub now: fn() -> Timestamp,
}

/// Returns the result of each other replica. One that does not answer gives a warning.
pub(super) async fn ask(others: Option<&Others>, query: &Query) -> Vec<Found> {
    let Some(others) = others else { return Vec::new() };
    let path = &query.to_url().replacen(kogge_archive::PATH, PATH, 1);
    let answers = others.store.surroundings().others.into_iter().map(|replica| async move {
        let address = &replica.peer.address;
        let answer = if replica.is_running((others.now)()) {
            let answer = timeout(SEARCH_TIME + PATIENCE, others.get(address, path)).await;
            answer.unwrap_or_else(|_| Err("it has not answered in time".to_owned()))
        } else {
            Err("it does not run".to_owned())
        };
        answer.unwrap_or_else(|why| Found {
            warnings: vec![format!("the Events on the replica {address} are missing: {why}")],
            ..Found::default()
        })
    });
    join_all(answers).await
}

impl Others {
    async fn get(&self, address: &str, path: &str) -> Result<Found, String> {
        let own = self
            .authority
            .get()
            .client(HUB_USER, MASTERS, (self.now)())
            .map_err(|it| chain(&it))?;
        let cluster = json!({
            "server": format!("https://{address}"),
            "tls-server-name": REPLICA_NAME,
            "certificate-authority-data": STANDARD.encode(self.authority.certificate_pem()),
        });
        let user = json!({
            "client-certificate-data": STANDARD.encode(own.certificate_pem),
            "client-key-data": STANDARD.encode(own.key_pem),
        });
        let config = kubeconfig::single("replica", &cluster, &user).to_string();
        let client =
            kogge_client::from_kubeconfig_without_proxy(&config).await.map_err(|it| chain(&it))?;
        let text = client.raw(path).await.map_err(|it| it.chain())?;
        serde_json::from_str(&text).map_err(|it| it.to_string())
    }
}
