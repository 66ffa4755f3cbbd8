//! Keeps the copy on a cluster that a decision gives up, until the users of its names have left.

use std::collections::BTreeMap;

use kogge_api::work::{BindingSpec, TargetCluster};
use kogge_dns::moves::Presence;
use kogge_placement::{Cluster, changes::may_select};
use kogge_state::{context::Context, kinds::LEAVING};
use serde_json::Value;

use super::{binding::returns, observed::Observed, surplus::may_keep};
use crate::{copies, dns::waits};

pub(super) fn observe(hub: &Context, seen: &Observed) -> BTreeMap<String, String> {
    let Some(binding) = &seen.binding else { return BTreeMap::new() };
    waits::of_template(&hub.cache, binding, |name| {
        let pair = seen.clusters.iter().find(|it| it.name == name).zip(seen.policy.as_ref());
        pair.is_some_and(|(at, policy)| at.deleting || !may_select(&policy.spec.placement, at))
    })
}

/// Adds such copies to the surplus of a binding that gets `spec`. Returns a line for the condition
/// `Scheduled`.
pub(super) fn keep(
    seen: &Observed,
    template: &Value,
    spec: &BindingSpec,
    surplus: &mut Vec<TargetCluster>,
) -> Option<String> {
    if spec.replicas == Some(0) || spec.clusters.is_empty() {
        return None;
    }
    // A cluster gets all its requests until the withdrawal, but new pods may need the old ones' nodes.
    let lacks_nodes = seen.moving.running.values().any(|it| it.lacks_nodes);
    let mut cause = None;
    for (name, why) in &seen.moving.dns_waits {
        let cluster = seen.clusters.iter().find(|it| it.name == *name);
        let stays = Presence::of(spec, name) != Presence::Placed
            && cluster
                .is_some_and(|it| is_managed(it) && !it.is_dead() && may_keep(template, spec, it))
            && !(lacks_nodes && surplus.iter().any(|it| it.name == *name));
        if let Some(copy) = last_copy(seen, name).filter(|_| stays) {
            surplus.retain(|it| it.name != *name);
            surplus.push(copy);
            cause = Some(why);
        }
    }
    surplus.sort_by(|a, b| a.name.cmp(&b.name));
    let why = cause?;
    let command = copies::stop_first_command(&spec.resource.key());
    Some(format!("an old copy stays, since {why}; to stop it now, run: {command}"))
}

/// A cluster that a Federation no longer lists stays in the fleet until its objects are gone.
fn is_managed(cluster: &Cluster) -> bool {
    !cluster.deleting || cluster.taints.iter().any(|it| it.key == LEAVING)
}

/// The copy that runs on a cluster before the decision, also that of a drain which has just ended.
fn last_copy(seen: &Observed, cluster: &str) -> Option<TargetCluster> {
    let binding = seen.binding.as_ref()?;
    let returned = returns(Some(binding))
        .filter(|it| it.keeps_place())
        .map(|it| TargetCluster { name: it.from_cluster.clone(), replicas: it.replicas });
    let stored = binding.spec.surplus.iter().chain(&binding.spec.clusters).cloned();
    stored.chain(returned).find(|it| it.name == cluster && it.replicas != Some(0))
}
