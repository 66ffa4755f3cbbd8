//! `GET /kogge/v1/diagnosis/NAME`: a cluster's clock, and the hub's rights and token there.

use std::time::Duration;

use http::Response;
use kogge_api::fleet::{Cluster, SyncMode};
use kogge_apiserver::Body;
use kogge_members::cluster::{reviewing_client, secret_key};
use kogge_model::object::secret_data;
use kogge_protocol::diagnosis::{self, Diagnosis, Measured, Validity};
use kogge_state::kinds::cluster_key;
use tokio::time::timeout;

use super::{
    Routes,
    response::{Refusal, error, json_answer},
};

const TIMEOUT: Duration = Duration::from_secs(8);

/// A small read that an agent's tunnel allows. The object need not exist.
const CLOCK_PATH: &str = "/api/v1/nodes/kogge-doctor";

impl Routes {
    pub(super) async fn diagnosis(&self, name: &str) -> Result<Response<Body>, Refusal> {
        let cluster = self.hub.cache.read::<Cluster>(&cluster_key(name));
        let Some((cluster, api)) = cluster.zip(self.hub.apis.get(name)) else {
            return Err(error(404, "NotFound", &format!("cluster {name:?} does not exist")));
        };
        let client = api.client().await.map_err(|it| it.message);
        let clock = limited(async {
            diagnosis::clock_offset(&client.clone()?, CLOCK_PATH, self.hub.now).await
        });
        let rights = limited(async {
            if cluster.spec.sync_mode == SyncMode::Pull {
                // The tunnel refuses such requests without a user.
                return Err("run kogge doctor --agent beside the agent".to_owned());
            }
            let mut client = client.clone()?;
            if client.is_read_only() {
                client = Box::pin(reviewing_client(&self.hub, &cluster)).await?;
            }
            diagnosis::agent_rights(&client).await.map_err(|it| it.fault.to_string())
        });
        let (clock_offset_seconds, rights) = tokio::join!(clock, rights);
        Ok(json_answer(&Diagnosis { clock_offset_seconds, rights, token: self.token(&cluster) }))
    }

    fn token(&self, cluster: &Cluster) -> Option<Validity> {
        let key = secret_key(cluster.spec.secret_ref.as_ref()?);
        let token = secret_data(&self.hub.cache.value(&key)?, "token")?;
        Validity::of_token(str::from_utf8(&token).ok()?)
    }
}

async fn limited<T>(measure: impl Future<Output = Result<T, String>>) -> Measured<T> {
    let late = |_| Err(format!("the cluster did not answer within {} s", TIMEOUT.as_secs()));
    timeout(TIMEOUT, measure).await.unwrap_or_else(late).into()
}
