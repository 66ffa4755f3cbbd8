//! Finds common faults of an installation, and names a fix for each.
//!
//! Reading order: `observe` collects facts within time limits and changes nothing, `decide` turns
//! them into findings without IO, and [`report`] formats these.

mod decide;
mod observe;
pub mod report;

use std::path::Path;

use kogge_client::kubeconfig_files::Access;

pub use self::observe::{Clock, Kubeconfig, machine::HubSetup};
use self::report::Finding;

/// Checks a user's connection to a hub, the hub and its clusters. The error in `access` is the
/// reason why the user's kubeconfig cannot be read.
pub async fn user(access: Result<Access, String>, now: Clock) -> Vec<Finding> {
    decide::user(&observe::user(access, now).await)
}

/// Checks the machine of a hub, and the hub if it runs.
pub async fn hub_machine(
    setup: &HubSetup<'_>,
    kubeconfig: Kubeconfig<'_>,
    now: Clock,
) -> Vec<Finding> {
    decide::hub_machine(&observe::hub_machine(setup, kubeconfig, now).await)
}

/// Checks the agent with this data directory. `kubeconfig` is that of its cluster.
pub async fn agent(dir: &Path, kubeconfig: Kubeconfig<'_>, now: Clock) -> Vec<Finding> {
    decide::agent(&Box::pin(observe::agent(dir, kubeconfig, now)).await)
}
