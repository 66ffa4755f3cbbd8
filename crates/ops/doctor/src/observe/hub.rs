//! Asks a hub about itself and its clusters, with the user's rights.

use std::collections::BTreeMap;

use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use kogge_api::{
    fleet::Cluster,
    gossip::FleetReport,
    kind::{CLUSTER, POLICY},
};
use kogge_client::{Client, Error, Fault, encode};
use kogge_engine::recovery::Recovering;
use kogge_model::{Resource, object};
use kogge_protocol::{
    GOSSIP_PATH, RECOVERY_PATH,
    diagnosis::{self, Diagnosis},
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{Clock, Fact, ask, limited, replicas::Replicas};

/// The number of clusters that are examined at the same time.
const CONCURRENCY: usize = 16;

const AGENT_EXPIRY: &str = "kogge_agent_certificate_expiration_timestamp_seconds{cluster=\"";

/// The answers that every API server gives to every user.
pub struct Server {
    pub login: Login,
    /// The version of Kubernetes.
    pub version: Fact<String>,
    /// The error of `/readyz`, if it has one.
    pub readiness: Fact<Option<String>>,
    /// Positive if the server's clock is ahead of this machine's, in seconds.
    pub clock_offset: Fact<i64>,
}

pub enum Login {
    As { name: String, groups: Vec<String> },
    Refused(String),
    Unknown(String),
}

pub struct Hub {
    pub server: Server,
    pub missing_rights: Fact<Vec<String>>,
    pub recovery: Fact<Option<Recovering>>,
    pub gossip: Fact<FleetReport>,
    pub clusters: Fact<Vec<(Cluster, Fact<Diagnosis>)>>,
    /// The expiry of the certificate of each connected agent, by cluster.
    pub agent_certificates: Fact<BTreeMap<String, Timestamp>>,
    /// `None` for a hub with the embedded store.
    pub replicas: Fact<Option<Replicas>>,
}

pub async fn server(client: &Client, now: Clock) -> Server {
    let readiness = limited(async {
        match client.raw("/readyz").await.map_err(|it| it.fault) {
            Ok(_) => Ok(None),
            Err(Fault::Server(message)) => Ok(Some(message)),
            Err(fault) => Err(fault.to_string()),
        }
    });
    let (login, version, readiness, clock_offset) = tokio::join!(
        limited(async { Ok(login(client).await) }),
        get::<Value>(client, "/version"),
        readiness,
        limited(diagnosis::clock_offset(client, "/version", now)),
    );
    let version = version.map(|it| object::text(&it, "/gitVersion").to_owned());
    Server { login: login.unwrap_or_else(Login::Unknown), version, readiness, clock_offset }
}

async fn login(client: &Client) -> Login {
    const GROUP: &str = "authentication.k8s.io";
    let reviews = Resource::new(GROUP, "v1", "SelfSubjectReview", "selfsubjectreviews", false);
    let review = json!({"apiVersion": format!("{GROUP}/v1"), "kind": "SelfSubjectReview"});
    match client.create(&reviews, &review).await {
        Ok(review) => {
            let groups = object::items(&review, "/status/userInfo/groups").iter();
            Login::As {
                name: object::text(&review, "/status/userInfo/username").to_owned(),
                groups: groups.filter_map(Value::as_str).map(str::to_owned).collect(),
            }
        }
        // Only anonymous users may not ask. TLS ends a connection with a bad client certificate.
        Err(Error {
            fault: Fault::Unauthorized(why) | Fault::Forbidden(why) | Fault::Unreachable(why),
            ..
        }) => Login::Refused(why),
        Err(error) => Login::Unknown(error.fault.to_string()),
    }
}

pub async fn hub(client: &Client, namespace: &str, now: Clock) -> Hub {
    let needed = [
        ("list", CLUSTER.group, CLUSTER.plural, ""),
        ("create", "apps", "deployments", namespace),
        ("create", POLICY.group, POLICY.plural, namespace),
        ("list", "", "pods", namespace),
    ];
    let (server, missing_rights, recovery, gossip, clusters, metrics) = tokio::join!(
        server(client, now),
        ask(diagnosis::missing_rights(client, &needed)),
        get(client, RECOVERY_PATH),
        get(client, GOSSIP_PATH),
        clusters(client),
        ask(client.raw("/metrics?leader=true")),
    );
    let replicas = metrics.as_deref().map(Replicas::of).map_err(Clone::clone);
    let agent_certificates = metrics.map(|it| it.lines().filter_map(agent_expiry).collect());
    Hub { server, missing_rights, recovery, gossip, clusters, agent_certificates, replicas }
}

async fn clusters(client: &Client) -> Fact<Vec<(Cluster, Fact<Diagnosis>)>> {
    let listed = ask(client.list(&CLUSTER.resource(), "", "")).await?;
    let clusters: Vec<Cluster> =
        serde_json::from_value(listed.into()).map_err(|it| format!("invalid Cluster: {it}"))?;
    let examined = stream::iter(clusters).map(|cluster| async move {
        let path = format!("{}{}", diagnosis::PATH, encode(&cluster.metadata.name));
        let diagnosis = get(client, &path).await;
        (cluster, diagnosis)
    });
    let mut examined: Vec<_> = examined.buffer_unordered(CONCURRENCY).collect().await;
    examined.sort_by(|a, b| a.0.metadata.name.cmp(&b.0.metadata.name));
    Ok(examined)
}

/// Reads a line of the hub's metrics.
fn agent_expiry(line: &str) -> Option<(String, Timestamp)> {
    let (cluster, value) = line.strip_prefix(AGENT_EXPIRY)?.split_once("\"} ")?;
    let seconds = value.split('.').next()?.parse().ok()?;
    Some((cluster.to_owned(), Timestamp::from_second(seconds).ok()?))
}

async fn get<T: DeserializeOwned>(client: &Client, path: &str) -> Fact<T> {
    // The reason omits a cluster's name, so that clusters share a line.
    let route = if path.starts_with(diagnosis::PATH) { "/kogge/v1/diagnosis/*" } else { path };
    let text = limited(async {
        client.raw(path).await.map_err(|error| match error.fault {
            Fault::Forbidden(_) => format!("the user may not get {route}"),
            Fault::NotFound(_) => format!("the server lacks {route}; it may be an older release"),
            fault => fault.to_string(),
        })
    });
    serde_json::from_str(&text.await?).map_err(|_| format!("the response of {route} is invalid"))
}
