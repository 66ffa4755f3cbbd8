//! Tells staging from production where one parent serves both.
//!
//! Only a label with the name of an environment counts. An approval or any other label also stands between a canary
//! or a region and the rest of production, and these do cover each other.

use kogge_model::ObjectKey;
use kogge_owners::lineage;
use kogge_placement::{Cluster, stages::RolloutSpec};
use kogge_state::HubState;

/// The names of such labels, after any prefix.
const LABELS: [&str; 2] = ["env", "environment"];

/// The environment of an instance's cluster, if its rollout has stages for environments.
pub(super) fn of(state: &HubState, instance: &ObjectKey, cluster: &str) -> Option<String> {
    let cache = &state.hub.cache;
    let parent = lineage::parent_of(&lineage::made_by_policy(cache, instance)?)?;
    let rollout = state.hub.rollouts.of(&parent, cache.value(&parent).as_ref())?;
    let clusters = state.policies.clusters();
    in_stages(&rollout.spec, clusters.iter().find(|it| it.name == cluster)?).cloned()
}

fn in_stages<'a>(spec: &RolloutSpec, cluster: &'a Cluster) -> Option<&'a String> {
    let selectors = spec.stages.iter().filter_map(|it| it.target_cluster.label_selector.as_ref());
    let keys = selectors.flat_map(|selector| {
        selector.match_labels.keys().chain(selector.match_expressions.iter().map(|it| &it.key))
    });
    let names_environment =
        |key: &&String| key.rsplit('/').next().is_some_and(|it| LABELS.contains(&it));
    keys.filter(names_environment).find_map(|key| cluster.labels.get(key))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[track_caller]
    fn check(first_stage: &Value, labels: [Value; 2], are_apart: bool) {
        let stages = json!([{"targetCluster": {"labelSelector": {"matchLabels": first_stage}}}, {"approval": true}]);
        let spec = serde_json::from_value(json!({"stages": stages})).unwrap();
        let [one, other] = labels.map(|it| Cluster {
            labels: serde_json::from_value(it).unwrap(),
            ..Cluster::default()
        });
        assert_eq!(in_stages(&spec, &one) != in_stages(&spec, &other), are_apart);
    }

    #[test]
    fn staging_is_apart_from_production_but_a_canary_is_not() {
        let staging = json!({"env": "staging"});
        let canary = json!({"env": "production", "ring": "canary"});
        let main = json!({"env": "production", "ring": "main"});
        check(&staging, [staging.clone(), main.clone()], true);
        check(&staging, [staging.clone(), json!({})], true);
        check(&canary, [canary.clone(), main.clone()], false);
        check(&json!({"ring": "canary"}), [canary, main], false);
    }
}
