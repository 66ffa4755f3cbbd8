//! Moves a workload to other clusters, with a policy that names them.

use std::collections::BTreeSet;

use kogge_api::{
    condition, find_condition, kind,
    policy::{ActivationPreference, PropagationPolicy},
    read,
    work::{ResourceBinding, Suspension},
};
use kogge_model::{
    ObjectKey, command,
    object::{self, items},
};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{
    placement::{autoscaler, binding, decide, effects, failure},
    plan::{Plan, Request, Write},
};
use crate::{
    problem::{Optional as _, Result},
    rows::{Cluster, omission, workload},
    text::natural,
};

/// The fields that a new policy takes from the present one, or from the binding.
const INHERITED: [&str; 5] =
    ["placement", "propagateDeps", "conflictResolution", "failover", "preserveResourcesOnDeletion"];

pub(super) async fn plan(request: &Request<'_>) -> Result<Plan> {
    let visit = request.visit;
    let binding = binding(request).await?;
    let present: BTreeSet<&str> = binding.spec.clusters.iter().map(|it| it.name.as_str()).collect();
    let mut chosen = BTreeSet::from_iter(visit.params.all("to"));
    if chosen.is_empty() && visit.param("edited").is_empty() {
        chosen.clone_from(&present);
    }
    let fields = choices(request, &binding, &present, &chosen).await?;
    if binding.spec.suspension.as_ref().is_some_and(Suspension::holds_any) {
        return Ok(Plan::nothing(fields, "Its policy suspends changes. End the suspension first."));
    }
    if chosen == present || chosen.is_empty() {
        return Ok(Plan::nothing(fields, "Choose other clusters to see the effect."));
    }
    let mut policy = own_policy(request, &binding).await?;
    pin(&mut policy["spec"]["placement"], &chosen, &present);
    if !chosen.is_subset(&present) {
        // Pods do not start on a cluster that lacks their ConfigMaps and Secrets.
        policy["spec"]["propagateDeps"] = true.into();
    }
    let decision = decide(request, json!({"template": request.object, "policy": policy})).await?;
    if let Some(reason) = failure(&decision) {
        return Ok(Plan::nothing(fields, reason));
    }
    let mut warnings = warnings(request).await?;
    for (start, lines) in [
        ("The present policy leaves out", reasons(&binding)),
        ("It will not run on", decision.message.as_str()),
    ] {
        let omitted =
            lines.lines().filter_map(omission).filter(|(cluster, _)| chosen.contains(*cluster));
        warnings.extend(omitted.take(3).map(|(cluster, why)| format!("{start} {cluster}: {why}.")));
    }
    Ok(Plan { fields, warnings, effects: effects(&binding, &decision), ..write(policy) })
}

/// Users who may not list clusters get those that the binding names.
async fn choices(
    request: &Request<'_>,
    binding: &ResourceBinding,
    present: &BTreeSet<&str>,
    chosen: &BTreeSet<&str>,
) -> Result<Markup> {
    let clusters = Cluster::all(request.visit).await.optional()?.unwrap_or_default();
    let omitted = reasons(binding)
        .lines()
        .filter_map(omission)
        .map(|(cluster, _)| cluster)
        .filter(|it| !it.contains(' '));
    let names =
        clusters.iter().map(|it| it.name.as_str()).chain(omitted).chain(present.iter().copied());
    Ok(html! {
        input type="hidden" name="edited" value="1";
        fieldset.tiles {
            legend { "Clusters" }
            @for (.., name) in names.map(natural).collect::<BTreeSet<_>>() {
                label {
                    input type="checkbox" name="to" value=(name) checked[chosen.contains(name)];
                    (name)
                }
            }
        }
    })
}

fn reasons(binding: &ResourceBinding) -> &str {
    find_condition(&binding.status.conditions, condition::SCHEDULED).map_or("", |it| &it.message)
}

/// Returns the workload's policy if the move may change it, or else a new one.
///
/// The result is JSON, since a write through the type would add defaults and lose other fields.
async fn own_policy(request: &Request<'_>, binding: &ResourceBinding) -> Result<Value> {
    let present = match kogge_api::work::policy_key(&binding.metadata) {
        Some(key) => request.visit.get(&key).await.optional()?,
        None => None,
    };
    let Some(present) = present else { return Ok(new_policy(&request.object, &json!(binding), 0)) };
    let typed: PropagationPolicy = read(&present)?;
    // A Kustomization would revert the change of a policy that it has applied.
    if is_own_policy(&typed, request.key) && workload::source(&present).is_none() {
        return Ok(present);
    }
    Ok(new_policy(&request.object, &present, typed.spec.priority))
}

/// Whether a change of the policy applies at once and only to this workload.
fn is_own_policy(policy: &PropagationPolicy, workload: &ObjectKey) -> bool {
    let is_only = matches!(&policy.spec.resource_selectors[..],
        [it] if it.kind == workload.kind && it.name == workload.name);
    is_only
        && policy.spec.activation_preference != Some(ActivationPreference::Lazy)
        && policy.kind == kind::POLICY.name
}

/// Returns a policy that takes only this workload over from `old`, which has this priority.
fn new_policy(workload: &Value, old: &Value, priority: i32) -> Value {
    let key = ObjectKey::of(workload);
    let mut spec = json!({
        "resourceSelectors": [
            {"apiVersion": workload["apiVersion"], "kind": key.kind, "name": key.name}],
        "preemption": "Always",
        "priority": i64::from(priority) + 1,
    });
    for field in INHERITED {
        if let Some(value) = old["spec"].get(field) {
            spec[field] = value.clone();
        }
    }
    if old["kind"] == kind::POLICY.name
        && let Some(names) = old["spec"].get("dependentOverrides")
    {
        spec["dependentOverrides"] = names.clone();
    }
    let name = format!("{}-{}-moved", key.name, key.kind.to_lowercase());
    json!({"apiVersion": kind::POLICY.api_version(), "kind": kind::POLICY.name,
        "metadata": {"name": name, "namespace": key.namespace}, "spec": spec})
}

/// Limits a placement to the chosen clusters. The division of replicas stays.
fn pin(placement: &mut Value, chosen: &BTreeSet<&str>, present: &BTreeSet<&str>) {
    placement["clusterAffinity"] = json!({"clusterNames": chosen});
    if let Some(fields) = placement.as_object_mut() {
        fields.remove("clusterAffinities");
        fields.remove("spreadConstraints");
    }
    // A cluster without a weight would get no replicas. The largest weight counts.
    let added: Vec<_> = chosen.difference(present).collect();
    let rule = json!({"targetCluster": {"clusterNames": added}, "weight": 1});
    if let Some(Value::Array(weights)) =
        placement.pointer_mut("/replicaScheduling/weightPreference/staticWeightList")
        && !added.is_empty()
        && !weights.is_empty()
        && !weights.contains(&rule)
    {
        weights.push(rule);
    }
}

fn write(policy: Value) -> Plan {
    let Some(generation) = object::number(&policy, "/metadata/generation") else {
        return Plan {
            summary: "A new policy places only this workload. Delete it to undo the move.".into(),
            command: command!("echo {} | kubectl create -f -", policy.to_string()).into(),
            writes: vec![Write::create(policy)],
            ..Plan::default()
        };
    };
    let steps = json!([
        {"op": "test", "path": "/metadata/generation", "value": generation},
        {"op": "replace", "path": "/spec", "value": policy["spec"]},
    ]);
    let key = ObjectKey::of(&policy);
    Plan {
        summary: "The workload's policy names these clusters from now on.".into(),
        command: command!("kubectl patch {} --type=json -p {}", key, steps.to_string()).into(),
        writes: vec![Write::json_patch(&key, steps)],
        ..Plan::default()
    }
}

async fn warnings(request: &Request<'_>) -> Result<Vec<String>> {
    const GENERAL: &str = "Old copies are deleted without waiting for the new ones. A failover \
        uses only the chosen clusters. Services keep their own placement.";
    const VOLUMES: &str = "The data of its volumes does not move. A cluster that loses the \
        workload may delete the PVCs with their data.";
    let has_volumes = !kogge_why::volume_claims(&request.object).is_empty()
        || !items(&request.object, "/spec/volumeClaimTemplates").is_empty();
    let mut warnings = vec![GENERAL.to_owned()];
    warnings.extend(has_volumes.then(|| VOLUMES.to_owned()));
    warnings.extend(autoscaler(request).await?.map(|it| format!("{it} keeps its own placement.")));
    Ok(warnings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_policy_is_not_changed() {
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        let policy = |selector| {
            let spec = json!({"resourceSelectors": [selector]});
            read::<PropagationPolicy>(&json!({"kind": "PropagationPolicy", "spec": spec})).unwrap()
        };
        assert!(is_own_policy(&policy(json!({"kind": "Deployment", "name": "web"})), &web));
        assert!(!is_own_policy(&policy(json!({"kind": "Deployment"})), &web));
    }

    #[test]
    fn new_cluster_gets_a_weight() {
        let weight =
            |name, weight| json!({"targetCluster": {"clusterNames": [name]}, "weight": weight});
        let division =
            |weights: &[Value]| json!({"weightPreference": {"staticWeightList": weights}});
        let mut placement =
            json!({"spreadConstraints": [], "replicaScheduling": division(&[weight("a", 3)])});
        pin(&mut placement, &["a", "b"].into(), &["a"].into());
        let want = json!({"clusterAffinity": {"clusterNames": ["a", "b"]},
            "replicaScheduling": division(&[weight("a", 3), weight("b", 1)])});
        assert_eq!(placement, want);
    }
}
