//! The ServiceAccounts of a hub on a cluster that the hub dials. Their roles and bindings have the
//! same names.

use kogge_model::{command, shell::Command, well_known::SYSTEM_NAMESPACE};
use kogge_sync::canonical;

use crate::ACCOUNT;

/// Returns the name of a hub's read-only account. Each hub has its own, so that it neither gets nor
/// changes the rights of another hub on the same cluster.
pub fn reader(hub_id: &str) -> String {
    format!("{ACCOUNT}-reader-{:.8}", canonical::hash(hub_id.as_bytes()))
}

/// Returns the command with which a cluster's admin deletes [`ACCOUNT`], or a [`reader`].
pub fn removal(account: &str) -> Command {
    let roles = if account == ACCOUNT { "" } else { "clusterrole,rolebinding,role," };
    let kinds = format!("clusterrolebinding,{roles}serviceaccount");
    command!("kubectl delete {} {} -n {}", kinds, account, SYSTEM_NAMESPACE)
}
