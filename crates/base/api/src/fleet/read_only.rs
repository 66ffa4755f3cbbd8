//! Read-only clusters: the two sides that make one, and the way to end that.
//!
//! The cluster's side is its agent's flag, or the mark of its token. The condition `ReadOnly` reports it.
//! The hub's side is `spec.access`. kogge writes to a cluster only if both sides allow it.

use kogge_model::{command, object::secret_data};
use serde_json::Value;

use super::{Cluster, SyncMode, TOKEN_ACCESS, TOKEN_READ_ONLY};
use crate::{Condition, Message, condition::READ_ONLY, find_condition, reason};

/// The cause in a denial by the hub, which decides who reads a read-only cluster.
pub const HUB_DECIDES: &str = "HubDecides";

/// The cause in a denial that no right of the user would lift. Its message has the way out.
pub const OUTSIDE_ROLE: &str = "OutsideReadOnlyRole";

/// Whether the token in a cluster's Secret, or a join token, is marked as one that may not write.
pub fn is_read_only_token(secret: &Value) -> bool {
    secret_data(secret, TOKEN_ACCESS)
        .is_some_and(|it| it.trim_ascii() == TOKEN_READ_ONLY.as_bytes())
}

/// Whether a cluster has given kogge the rights to write, and waits for an admin to accept its plan.
pub fn awaits_acceptance(cluster: &Cluster) -> bool {
    let reported = find_condition(&cluster.status.conditions, READ_ONLY);
    reported.is_some_and(|it| it.reason == reason::CLUSTER_NOT_ACCEPTED)
}

/// The reason why kogge changes nothing on a cluster, with the next step that gives it the rights.
/// `None` for a managed cluster.
pub fn read_only(cluster: &Cluster) -> Option<Message> {
    let reported = find_condition(&cluster.status.conditions, READ_ONLY).map(|it| &it.reason);
    let has_rights = match reported {
        Some(it) => it == reason::CLUSTER_NOT_ACCEPTED,
        None => !cluster.spec.is_read_only(),
    };
    let (_, message) = explain(cluster, has_rights)?;
    Some(message)
}

/// The condition `ReadOnly`. `has_rights` is the cluster's side.
pub fn read_only_condition(cluster: &Cluster, has_rights: bool) -> Option<Condition> {
    let (reason, message) = explain(cluster, has_rights)?;
    Some(Condition::new(READ_ONLY, true, reason, message))
}

fn explain(cluster: &Cluster, has_rights: bool) -> Option<(&'static str, Message)> {
    let name = &cluster.metadata.name;
    if has_rights {
        let cause = format!("cluster {name} stays read-only until an admin has accepted its plan");
        let plan = command!("kogge approve cluster/{} --dry-run", name);
        let accept = command!("kogge approve cluster/{}", name);
        let message = Message::from(cause).admin_to("read it", plan).admin_to("accept it", accept);
        return cluster.spec.is_read_only().then_some((reason::CLUSTER_NOT_ACCEPTED, message));
    }
    let grant = match cluster.spec.sync_mode {
        SyncMode::Push => command!("kogge join {} --cluster-kubeconfig FILE --allow-writes", name),
        SyncMode::Pull => command!(
            "helm upgrade kogge-agent \"$(kogge chart agent)\" -n kogge-system --reset-then-reuse-values --set readOnly=false,readSecrets=false,readLogs=false"
        ),
    };
    if cluster.spec.is_read_only() {
        let cause = format!("cluster {name} is read-only, so kogge changes nothing there");
        let message = Message::from(cause).admin_to("give kogge the rights", grant);
        return Some((reason::CLUSTER_READ_ONLY, message));
    }
    let cause = format!(
        "cluster {name} has become read-only while it has objects of the fleet, which get no \
         changes and no repairs"
    );
    Some((reason::RIGHTS_MISSING, Message::from(cause).admin_to("give the rights back", grant)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fleet::ClusterAccess;

    #[test]
    fn either_side_keeps_a_cluster_read_only() {
        let check = |access, has_rights, want: Option<&str>| {
            let mut cluster = Cluster::named("eu");
            cluster.spec.access = access;
            let condition = read_only_condition(&cluster, has_rights);
            assert_eq!(condition.as_ref().map(|it| it.reason.as_str()), want);
            cluster.status.conditions.extend(condition.clone());
            assert_eq!(read_only(&cluster).map(|it| it.text), condition.map(|it| it.message));
        };
        check(None, true, None);
        check(None, false, Some(reason::RIGHTS_MISSING));
        check(Some(ClusterAccess::ReadOnly), false, Some(reason::CLUSTER_READ_ONLY));
        check(Some(ClusterAccess::ReadOnly), true, Some(reason::CLUSTER_NOT_ACCEPTED));
    }
}
