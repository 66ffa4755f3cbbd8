//! Keeps a template on a closed cluster that its policy no longer selects, until that cluster opens.
//! Scaling, failover and drains still take it away.

use std::{collections::BTreeMap, time::Duration};

use kogge_placement::{Cluster, Decision, Target, changes::may_select};
use kogge_state::{context::Context, rollouts::windows_key};
use kogge_sync::gate::{self, Change};

use super::{binding::tasks, observed::Observed};

/// The time between two questions to the gate.
pub(super) const CHECK: Duration = Duration::from_secs(5);

/// Finds nothing in the copy for a plan, which has no rollouts and shows the final state.
pub(super) fn observe(hub: &Context, seen: &Observed) -> BTreeMap<String, String> {
    let (Some(policy), Some(binding)) = (&seen.policy, &seen.binding) else {
        return BTreeMap::new();
    };
    let Some(windows) = hub.rollouts.get(&windows_key()) else { return BTreeMap::new() };
    let is_given_up = |cluster: &&Cluster| {
        !windows.passes(&cluster.name)
            && !cluster.deleting
            && binding
                .spec
                .clusters
                .iter()
                .chain(&binding.spec.surplus)
                .any(|it| it.name == cluster.name)
            && !may_select(&policy.spec.placement, cluster)
    };
    let with_wait = |cluster: &Cluster| {
        let wait = gate::decide(&hub.standing(&cluster.name), Change::Removal).err()?;
        Some((cluster.name.clone(), wait.message().text))
    };
    seen.clusters.iter().filter(is_given_up).filter_map(with_wait).collect()
}

/// Adds the closed clusters to a decision, with the replicas that they have. The other clusters get all
/// replicas, so a closed one is scaled down only to that total.
pub(super) fn keep(seen: &Observed, decided: &mut Decision) {
    let Some(binding) = seen.binding.as_ref().filter(|_| !seen.closed.is_empty()) else { return };
    let evictions = tasks(Some(binding));
    let total: u32 =
        decided.targets.iter().filter_map(|it| it.replicas).fold(0, u32::saturating_add);
    for placed in &binding.spec.clusters {
        let Some(why) = seen.closed.get(&placed.name) else { continue };
        if evictions.iter().all(|it| it.from_cluster != placed.name)
            && decided.targets.iter().all(|it| it.name != placed.name)
        {
            decided.omitted.remove(&placed.name);
            decided.message += &format!("; it stays on {}, since {why}", placed.name);
            decided.targets.push(Target {
                name: placed.name.clone(),
                replicas: placed.replicas.map(|it| it.min(total)),
            });
        }
    }
    decided.targets.sort_by(|a, b| a.name.cmp(&b.name));
}
