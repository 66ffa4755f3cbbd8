//! Collects the facts for each of the three modes. Independent requests run at the same time.

pub mod agent;
pub mod connection;
pub mod hub;
pub mod machine;
pub mod replicas;

use std::{path::Path, time::Duration};

use jiff::Timestamp;
use kogge_client::{
    Error,
    kubeconfig_files::{Access, Loaded},
};
use kogge_model::chain;
use tokio::time::timeout;

pub use self::agent::agent;
use self::{
    connection::Connection,
    hub::Hub,
    machine::{HubSetup, Machine, Program},
};

/// The time limit of one step. It is longer than the hub's limit for a diagnosis.
const TIMEOUT: Duration = Duration::from_secs(12);

/// A value, or the reason why it is unknown.
pub type Fact<T> = Result<T, String>;

pub type Clock = fn() -> Timestamp;

/// The flags `--kubeconfig` and `--context`.
#[derive(Clone, Copy)]
pub struct Kubeconfig<'a> {
    pub file: Option<&'a Path>,
    pub context: Option<&'a str>,
}

/// The facts for a user of a hub.
pub struct User {
    pub now: Timestamp,
    /// Unknown if the kubeconfig cannot be used.
    pub connection: Fact<Connection>,
    pub hub: Fact<Hub>,
    pub kubectl: Program,
}

pub struct HubMachine {
    pub machine: Machine,
    /// `None` if no hub runs on the data directory.
    pub user: Option<User>,
}

pub async fn user(access: Fact<Access>, now: Clock) -> User {
    let remote = async {
        let access = access?;
        let (connection, client) = connection::open(&access).await?;
        let namespace = access.namespace.as_deref().unwrap_or("default");
        let hub = match client {
            Ok(client) => Ok(hub::hub(&client, namespace, now).await),
            Err(reason) => Err(reason),
        };
        Ok((connection, hub))
    };
    let (remote, kubectl) = tokio::join!(remote, machine::kubectl("/clientVersion/gitVersion"));
    let (connection, hub) = match remote {
        Ok((connection, hub)) => (Ok(connection), hub),
        Err(error) => (Err(error), Err("the kubeconfig cannot be used".to_owned())),
    };
    User { now: now(), connection, hub, kubectl }
}

/// Observes a hub's machine and, with the admin's kubeconfig by default, the hub that runs there.
pub async fn hub_machine(
    setup: &HubSetup<'_>,
    kubeconfig: Kubeconfig<'_>,
    now: Clock,
) -> HubMachine {
    let machine = machine::machine(setup, now).await;
    if machine.directory.is_in_use != Ok(true) {
        return HubMachine { machine, user: None };
    }
    let loaded = Loaded::file(kubeconfig.file.unwrap_or(&setup.dir.join("kubeconfig")));
    let access = loaded.and_then(|it| Access::read(&it, kubeconfig.context));
    HubMachine { machine, user: Some(user(access.map_err(|it| chain(&it)), now).await) }
}

/// Runs a step within the time limit. The step is boxed, since callers join many large ones.
fn limited<T>(step: impl Future<Output = Fact<T>>) -> impl Future<Output = Fact<T>> {
    let step = Box::pin(step);
    let late = |_| Err(format!("no answer within {} s", TIMEOUT.as_secs()));
    async move { timeout(TIMEOUT, step).await.unwrap_or_else(late) }
}

/// Sends a request within the time limit.
fn ask<T>(request: impl Future<Output = Result<T, Error>>) -> impl Future<Output = Fact<T>> {
    limited(async { request.await.map_err(|it| it.fault.to_string()) })
}
