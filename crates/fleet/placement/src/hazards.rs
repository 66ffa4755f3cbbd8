//! Settings that work on one cluster, and break when the replicas are divided. Each cluster applies
//! them to its own share.

use kogge_model::{Selector, labels_of, object};
use serde_json::Value;

use crate::stages::RolloutSpec;

/// The lines of a StagedRollout that updates one cluster at a time.
const ONE_AT_A_TIME: &str = "spec: {stages: [{name: all, maxConcurrency: 1}]}";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hazard {
    pub effect: String,
    pub advice: String,
}

/// Whether a rollout gives each change to one cluster at a time.
pub fn is_one_at_a_time(rollout: &RolloutSpec) -> bool {
    let stages = rollout.clone().with_others().stages;
    stages
        .iter()
        .all(|it| it.max_concurrency == Some(1) || it.target_cluster.cluster_names.len() == 1)
}

/// The pods that an update stops on all clusters at once. `shares` has the replicas of each cluster.
pub fn of_update(workload: &Value, shares: &[u32]) -> Option<Hazard> {
    let clusters = shares.iter().filter(|it| **it > 0).count();
    if clusters < 2 || workload["apiVersion"] != "apps/v1" {
        return None;
    }
    let spec = &workload["spec"];
    let staged = format!("select it with a StagedRollout that has {ONE_AT_A_TIME}");
    if workload["kind"] == "StatefulSet" {
        let effect = format!("an update stops a pod on each of its {clusters} clusters at once");
        return (spec["updateStrategy"]["type"] != "OnDelete")
            .then_some(Hazard { effect, advice: staged });
    }
    let allowed =
        spec["strategy"]["rollingUpdate"]["maxUnavailable"].as_u64().filter(|it| *it > 0)?;
    Some(Hazard {
        effect: multiplied("spec.strategy.rollingUpdate.maxUnavailable", allowed, shares),
        advice: format!("write a percentage such as 25%, or {staged}"),
    })
}

/// The effect of a PodDisruptionBudget on a workload of its namespace.
pub fn of_budget(budget: &Value, workload: &Value, shares: &[u32]) -> Option<Hazard> {
    let spec = &budget["spec"];
    let selector = Selector::from_value(spec.get("selector")?).ok()?;
    let used: Vec<u32> = shares.iter().copied().filter(|it| *it > 0).collect();
    if used.len() < 2
        || !selector.matches(&labels_of(&object::pod_template(workload)["metadata"]["labels"]))
    {
        return None;
    }
    let name = object::name(budget);
    let total = used.iter().copied().map(u64::from).sum::<u64>();
    if let Some(allowed) = spec["maxUnavailable"].as_u64().filter(|it| *it > 0) {
        let field = format!("maxUnavailable of PodDisruptionBudget {name}");
        let effect = multiplied(&field, allowed, &used);
        return Some(Hazard {
            effect,
            advice: "drain the nodes of one cluster at a time".to_owned(),
        });
    }
    let needed = spec["minAvailable"].as_u64()?;
    let smallest = u64::from(*used.iter().min()?);
    // Such a budget would also block one cluster with all replicas, so its author wants that.
    (smallest <= needed && needed < total).then(|| Hazard {
        effect: format!(
            "minAvailable: {needed} of PodDisruptionBudget {name} counts on each cluster, so no node can be \
             drained where {} has only {smallest} of its {total} replicas",
            object::name(workload)
        ),
        advice: "write maxUnavailable: 25% instead".to_owned(),
    })
}

fn multiplied(field: &str, allowed: u64, shares: &[u32]) -> String {
    let all: u64 = shares.iter().map(|share| allowed.min((*share).into())).sum();
    format!("{field} counts on each cluster, so {all} pods may stop at once, and not {allowed}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn workload(kind: &str, mut spec: Value) -> Value {
        spec["template"] = json!({"metadata": {"labels": {"app": "web"}}, "spec": {}});
        json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "web"}, "spec": spec})
    }

    #[test]
    fn only_absolute_numbers_on_several_clusters_are_multiplied() {
        let allowing = |pods: Value| {
            workload("Deployment", json!({"strategy": {"rollingUpdate": {"maxUnavailable": pods}}}))
        };
        let effect = of_update(&allowing(json!(2)), &[3, 3, 1]).unwrap().effect;
        assert!(effect.ends_with("5 pods may stop at once, and not 2"), "{effect}");
        assert_eq!(of_update(&allowing(json!(2)), &[7, 0]), None);
        assert_eq!(of_update(&allowing(json!("25%")), &[3, 3]), None);
        assert_eq!(of_update(&allowing(json!(0)), &[3, 3]), None);
        assert!(of_update(&workload("StatefulSet", json!({})), &[1, 1, 1]).is_some());
    }

    #[test]
    fn budget_blocks_a_share_that_is_not_above_its_minimum() {
        let web = workload("Deployment", json!({}));
        let blocks = |app: &str, needed: Value| {
            let spec = json!({"selector": {"matchLabels": {"app": app}}, "minAvailable": needed});
            of_budget(&json!({"spec": spec}), &web, &[2, 2, 2]).is_some()
        };
        assert!(blocks("web", json!(4)) && blocks("web", json!(2)));
        assert!(
            !blocks("web", json!(1)) && !blocks("web", json!("50%")) && !blocks("other", json!(4))
        );
    }
}
