//! Repeats the steps of an agent with its credentials: it connects to its hub and to its cluster.

use std::path::Path;

use jiff::Timestamp;
use kogge_agent::identity::Identity;
use kogge_api::gossip::FleetReport;
use kogge_client::{
    Client, NamedWrite,
    command_error::refuse,
    kubeconfig_files::{Access, Loaded, in_pod},
};
use kogge_model::{Resource, chain, object, well_known::KUBE_SYSTEM};
use kogge_protocol::{
    GOSSIP_PATH,
    diagnosis::{self, Rights},
};

use super::{
    Clock, Fact, Kubeconfig, ask,
    connection::{self, Connection},
    hub::{self, Server},
    limited,
    machine::{self, Directory},
};

pub struct Agent {
    pub now: Timestamp,
    pub directory: Directory,
    pub identity: Fact<Option<Identity>>,
    /// `None` without an identity.
    pub hub: Option<Peer<Hub>>,
    pub cluster: Peer<Cluster>,
}

/// A server that the agent connects to.
pub struct Peer<T> {
    /// `None` for the cluster of a pod, which has no kubeconfig.
    pub connection: Option<Fact<Connection>>,
    pub answers: Fact<T>,
}

pub struct Hub {
    pub server: Server,
    pub membership: Fact<Membership>,
}

pub enum Membership {
    Member(FleetReport),
    Refused(String),
}

pub struct Cluster {
    pub server: Server,
    /// The uid of namespace kube-system.
    pub id: Fact<String>,
    pub rights: Fact<Rights>,
}

pub async fn agent(dir: &Path, kubeconfig: Kubeconfig<'_>, now: Clock) -> Agent {
    let directory = machine::directory(dir, "lock", &["identity.json", "kept.key"]);
    // The errors of a parser may quote a part of the key.
    let identity = Identity::read(dir).map_err(|it| it.to_string());
    let hub = async { Some(hub(identity.as_ref().ok()?.as_ref()?, now).await) };
    let is_read_only = matches!(&identity, Ok(Some(it)) if it.is_read_only);
    let (hub, cluster) = tokio::join!(hub, cluster(kubeconfig, is_read_only, now));
    Agent { now: now(), directory, identity, hub, cluster }
}

async fn hub(identity: &Identity, now: Clock) -> Peer<Hub> {
    connect(Ok(identity.access()), async |client| {
        let (server, membership) =
            tokio::join!(hub::server(client, now), limited(membership(client)));
        Hub { server, membership }
    })
    .await
}

/// The hub gives its gossip report only to agents that it accepts.
async fn membership(hub: &Client) -> Fact<Membership> {
    match hub.raw(GOSSIP_PATH).await {
        Ok(text) => {
            serde_json::from_str(&text).map(Membership::Member).map_err(|it| it.to_string())
        }
        Err(error) if error.is_forbidden() => Ok(Membership::Refused(error.fault.to_string())),
        Err(error) => Err(error.fault.to_string()),
    }
}

async fn cluster(
    Kubeconfig { file, context }: Kubeconfig<'_>,
    is_read_only: bool,
    now: Clock,
) -> Peer<Cluster> {
    let access = match Loaded::find(file, None).transpose() {
        Some(loaded) => loaded.and_then(|it| Access::read(&it.direct(context)?, context)),
        None => match in_pod().await {
            Ok(Some(client)) => {
                return Peer {
                    connection: None,
                    answers: Ok(ask_cluster(&client, is_read_only, now).await),
                };
            }
            Ok(None) => refuse("the cluster's kubeconfig was not found"),
            Err(error) => Err(error),
        },
    };
    connect(access.map_err(|it| chain(&it)), async |client| {
        ask_cluster(client, is_read_only, now).await
    })
    .await
}

async fn ask_cluster(client: &Client, is_read_only: bool, now: Clock) -> Cluster {
    let locked = is_read_only.then(|| client.read_only_except(vec![NamedWrite::Reviews]));
    let namespaces = Resource::namespaces();
    let (server, system, rights) = tokio::join!(
        hub::server(client, now),
        ask(client.get(&namespaces, "", KUBE_SYSTEM)),
        ask(diagnosis::agent_rights(locked.as_ref().unwrap_or(client))),
    );
    Cluster { server, id: system.map(|it| object::uid(&it).to_owned()), rights }
}

async fn connect<T>(access: Fact<Access>, ask: impl AsyncFnOnce(&Client) -> T) -> Peer<T> {
    let (connection, answers) = match async { connection::open(&access?).await }.await {
        Ok((connection, Ok(client))) => (Ok(connection), Ok(ask(&client).await)),
        Ok((connection, Err(reason))) => (Ok(connection), Err(reason)),
        Err(error) => (Err(error), Err("there is no connection".to_owned())),
    };
    Peer { connection: Some(connection), answers }
}
