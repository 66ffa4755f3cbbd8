//! The `Connected` condition: hub and agent connect directly or through a member. Pure.

use kogge_api::{
    Condition,
    ConditionStatus::{False, True, Unknown},
    condition,
    fleet::{Cluster, SyncMode},
    reason, set_condition,
};
use kogge_state::reports::is_silent;

use super::decide::Observed;

const DIRECT: &str = "Direct";
const SILENT: &str = "Silent";

/// Updates the condition. A cluster that the hub dials has it only while a member relays the
/// traffic.
pub(super) fn update(conditions: &mut Vec<Condition>, seen: &Observed, cluster: &Cluster) {
    let condition = match cluster.spec.sync_mode {
        SyncMode::Pull => for_dialling_agent(seen, cluster),
        SyncMode::Push if seen.relay.is_none() => {
            conditions.retain(|it| it.kind != condition::CONNECTED);
            None
        }
        SyncMode::Push => seen.relay.as_ref().map(|member| {
            let name = &cluster.metadata.name;
            through_member(name, member, "the hub does not reach the cluster directly")
        }),
    };
    if let Some(condition) = condition {
        set_condition(conditions, condition, seen.now);
    }
}

fn through_member(cluster: &str, member: &str, why: &str) -> Condition {
    let message =
        format!("member {member} relays the traffic between the hub and {cluster}: {why}");
    Condition::new(condition::CONNECTED, False, reason::THROUGH_MEMBER, message)
}

/// The condition of a cluster whose agent dials the hub.
fn for_dialling_agent(seen: &Observed, cluster: &Cluster) -> Option<Condition> {
    let name = &cluster.metadata.name;
    let last = seen.last_contact.unwrap_or(seen.hub_started);
    if is_silent(last, seen.now) {
        let message = format!("the agent of {name} has not contacted the hub since {last:.0}");
        return Some(Condition::new(condition::CONNECTED, Unknown, SILENT, message));
    }
    // A hub that has just started keeps the stored condition.
    seen.last_contact?;
    let direct =
        || Condition::new(condition::CONNECTED, True, DIRECT, "its agent reaches the hub directly");
    let relayed =
        |member: &String| through_member(name, member, "its agent does not reach the hub directly");
    Some(seen.relay.as_ref().map_or_else(direct, relayed))
}
