//! Converts the strategy RollingSync to a StagedRollout.
//!
//! Argo CD's steps select Applications, and kogge's stages select clusters. So the Applications of one
//! cluster must be in one step.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    argo::{Destination, ROLLING_SYNC},
    kind::{KUSTOMIZATION, ROLLOUT},
};
use kogge_model::{Selector, json::unquoted, labels_of};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{
    Error, Set,
    convert::kustomization_name,
    spec::{Step, Strategy},
};

const STEPS: &str = "spec.strategy.rollingSync.steps";

/// Returns the rollout, and gives the Applications the label that it selects. As in Argo CD, those of a step
/// sync automatically, and the others only by hand.
pub(super) fn rollout(
    set: &Set<'_>,
    strategy: &Strategy,
    applications: &mut [Value],
) -> Result<Option<Value>, Error> {
    if !["", "AllAtOnce"].contains(&strategy.deletion_order.as_str()) {
        return Err(Error::Unsupported(
            "spec.strategy.deletionOrder is not supported; deletions pass the steps in their order"
                .into(),
        ));
    }
    let steps = &strategy.rolling_sync.steps;
    match strategy.kind.as_str() {
        "RollingSync" if !steps.is_empty() => {}
        "" | "AllAtOnce" | "RollingSync" => return Ok(None),
        _ => return Err(Error::at("spec.strategy.type", "use AllAtOnce or RollingSync")),
    }
    let selectors = steps
        .iter()
        .map(|step| Selector::from_value(&json!({"matchExpressions": step.match_expressions})));
    let selectors: Vec<_> =
        selectors.collect::<Result<_, _>>().map_err(|it| Error::at(STEPS, it))?;
    let mut step_of = BTreeMap::new();
    for application in applications {
        let labels = labels_of(&application["metadata"]["labels"]);
        let index = selectors.iter().position(|it| it.matches(&labels));
        set_automation(&mut application["spec"], index.is_some());
        let Some(index) = index else { continue };
        application["metadata"]["labels"][ROLLING_SYNC] = set.name.into();
        let destination = Destination::deserialize(&application["spec"]["destination"]);
        let Some(cluster) = destination.ok().and_then(|it| (set.find)(&it)) else { continue };
        if let Some(other) = step_of.insert(cluster.clone(), index).filter(|it| *it != index) {
            return Err(Error::Unsupported(format!(
                "{STEPS}: [{other}] and [{index}] both have Applications on cluster {cluster}, and \
                 kogge's stages consist of whole clusters; write one set for each of the steps"
            )));
        }
    }
    let mut stages = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let own = step_of.iter().filter(|(_, it)| **it == index).map(|(cluster, _)| cluster);
        stages.extend(stage(index, step, &own.collect())?);
    }
    let selector = json!({"apiVersion": KUSTOMIZATION.api_version(), "kind": KUSTOMIZATION.name,
        "labelSelector": {"matchLabels": {ROLLING_SYNC: set.name}}});
    let rollout = json!({"apiVersion": ROLLOUT.api_version(), "kind": ROLLOUT.name,
        "metadata": {"name": kustomization_name(set.name), "namespace": set.namespace},
        "spec": {"resourceSelectors": [selector], "stages": stages}});
    Ok(Some(rollout).filter(|_| !stages.is_empty()))
}

fn set_automation(spec: &mut Value, is_in_step: bool) {
    if !spec["syncPolicy"].is_object() {
        spec["syncPolicy"] = json!({});
    }
    let prunes = spec["syncPolicy"]["automated"]["prune"] == true;
    spec["syncPolicy"]["automated"] =
        json!({"enabled": is_in_step, "prune": prunes, "selfHeal": is_in_step});
}

/// `None` for a step without clusters, since a stage without names would have all others.
fn stage(index: usize, step: &Step, clusters: &BTreeSet<&String>) -> Result<Option<Value>, Error> {
    let mut stage =
        json!({"name": format!("step-{}", index + 1), "targetCluster": {"clusterNames": clusters}});
    if !step.max_update.is_null() {
        let limit = unquoted(&step.max_update);
        let number: usize = limit.trim_end_matches('%').parse().map_err(|_| {
            Error::at(&format!("{STEPS}[{index}].maxUpdate"), "use a number or a percentage")
        })?;
        let at_a_time =
            if limit.ends_with('%') { clusters.len() * number.min(100) / 100 } else { number };
        if number == 0 {
            stage["approval"] = true.into();
        } else if at_a_time < clusters.len() {
            stage["maxConcurrency"] = at_a_time.max(1).into();
        }
    }
    Ok(Some(stage).filter(|_| !clusters.is_empty()))
}
