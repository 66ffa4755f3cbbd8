//! Gets the token of the hub's ServiceAccount on a cluster.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kogge_client::{
    Client,
    command_error::{Context as _, Result},
};
use kogge_model::{
    Resource, chain, object,
    well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE, SYSTEM_NAMESPACE},
};
use kogge_protocol::ACCOUNT;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::{Options, account::Account, changes::Changes};

/// The requested lifetime of the hub's token. The cluster may issue a shorter one.
const TOKEN_SECONDS: u32 = 365 * 24 * 3600;

/// A shorter token would expire in a backup of the hub, or while the hub is down.
const SHORTEST: SignedDuration = SignedDuration::from_hours(90 * 24);

/// The Secret with a token that does not expire.
const SECRET: &str = "kogge-token";

/// The time for the cluster's controller to fill that Secret.
const FILLING: Duration = Duration::from_secs(15);

const RENEWAL: &str = "The hub renews its token. After a longer outage of the hub, or its restore \
    from an older backup, run kogge join again.";

/// A read-only account gets no lasting token, since a review of its manifests would not show that.
pub(super) async fn request(
    cluster: &Client,
    account: &Account,
    options: Options,
    changes: &mut Changes,
) -> Result<String> {
    let accounts = Resource::service_accounts();
    let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
        "spec": {"expirationSeconds": TOKEN_SECONDS}});
    let response =
        cluster.post(&accounts, SYSTEM_NAMESPACE, &account.name, "token", &request).await;
    let response = response.context("could not get a token for the hub's account")?;
    let token = response["status"]["token"].as_str();
    let token = token.context("the cluster's response contains no token")?.to_owned();
    let expires = object::text(&response, "/status/expirationTimestamp").parse::<Timestamp>();
    let lifetime = expires.map_or(SHORTEST, |it| it.duration_since((options.now)()));
    if lifetime >= SHORTEST {
        return Ok(token);
    }
    let hours = (lifetime.as_mins() + 30) / 60;
    if account.role.is_some() {
        (options.report)(&format!("The cluster limits tokens to {hours}h. {RENEWAL}"));
        return Ok(token);
    }
    Ok(match from_secret(cluster, changes).await {
        Ok(lasting) => {
            (options.report)(&format!(
                "The cluster limits tokens to {hours}h, so the hub uses the lasting token of \
                 Secret {SYSTEM_NAMESPACE}/{SECRET}."
            ));
            lasting
        }
        Err(error) => {
            (options.report)(&format!(
                "warning: the cluster limits tokens to {hours}h, and issues no lasting one: \
                 {}. {RENEWAL}",
                chain(&error)
            ));
            token
        }
    })
}

/// Returns the token that Kubernetes writes into a Secret for the account.
async fn from_secret(cluster: &Client, changes: &mut Changes) -> Result<String> {
    let secrets = Resource::secrets();
    let secret = json!({"apiVersion": "v1", "kind": "Secret",
        "type": ACCOUNT_TOKEN_TYPE,
        "metadata": {"name": SECRET, "namespace": SYSTEM_NAMESPACE,
            "annotations": {ACCOUNT_NAME: ACCOUNT}}});
    changes.apply(cluster, &secrets, &secret).await?;
    let filled = async {
        loop {
            if let Some(token) = token_of(&cluster.get(&secrets, SYSTEM_NAMESPACE, SECRET).await?) {
                return Ok(token);
            }
            sleep(Duration::from_millis(200)).await;
        }
    };
    timeout(FILLING, filled).await.ok().context("no controller has filled its Secret")?
}

fn token_of(secret: &Value) -> Option<String> {
    String::from_utf8(object::secret_data(secret, "token")?).ok()
}
