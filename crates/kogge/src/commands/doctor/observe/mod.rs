//! Collects the facts for each of the three modes. Independent requests run at the same time.

pub mod agent;
pub mod connection;
pub mod hub;
pub mod machine;

use std::{path::Path, time::Duration};

use jiff::Timestamp;
use kogge_client::Error;
use tokio::time::timeout;

pub use self::{agent::agent, machine::Listen};
use self::{
    connection::Connection,
    hub::Hub,
    machine::{Machine, Program},
};
use crate::{clock, kubeconfig::Target};

/// The time limit of one step. It is longer than the hub's limit for a diagnosis.
const TIMEOUT: Duration = Duration::from_secs(12);

/// A value, or the reason why it is unknown.
pub type Fact<T> = Result<T, String>;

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

pub async fn user(target: &Target) -> User {
    let remote = async {
        let access = target.access().map_err(|it| format!("{it:#}"))?;
        let (connection, client) = connection::open(&access).await?;
        let namespace = access.namespace.as_deref().unwrap_or("default");
        let hub = match client {
            Ok(client) => Ok(hub::hub(&client, namespace).await),
            Err(reason) => Err(reason),
        };
        Ok((connection, hub))
    };
    let (remote, kubectl) = tokio::join!(remote, machine::kubectl("/clientVersion/gitVersion"));
    let (connection, hub) = match remote {
        Ok((connection, hub)) => (Ok(connection), hub),
        Err(error) => (Err(error), Err("the kubeconfig cannot be used".to_owned())),
    };
    User { now: clock::now(), connection, hub, kubectl }
}

/// Observes a hub's machine and, with the admin's kubeconfig by default, the hub that runs there.
pub async fn hub_machine(dir: &Path, listen: Listen, target: &Target) -> HubMachine {
    let machine = machine::machine(dir, listen).await;
    let kubeconfig = target.kubeconfig.clone().unwrap_or_else(|| dir.join("kubeconfig"));
    let target = Target::new(kubeconfig, target.context.clone());
    let user =
        if machine.directory.is_in_use == Ok(true) { Some(user(&target).await) } else { None };
    HubMachine { machine, user }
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
