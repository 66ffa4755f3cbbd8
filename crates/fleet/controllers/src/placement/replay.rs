//! Runs the controller's decision on Karmada's objects, without a hub. Pure.
//!
//! docs/internals/placement.md describes the input and the output. Scripts depend on both.

mod defaults;
mod summary;

use std::{collections::BTreeMap, fmt::Display, sync::Arc};

use kogge_api::{
    condition, find_condition, fleet,
    policy::{Placement, PolicySpec},
    reason,
    work::ResourceBinding,
};
use kogge_model::{
    object::{annotation, name, namespace, text},
    well_known::AFFINITY_NAME,
};
use kogge_placement::{Cluster, Policy, PolicyIndex, audit};
use kogge_state::{peers::peer, policies, templates::recorded_policy};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::{
    binding::{PLACEMENT_RULES, group},
    decide::decide,
    observed::Observed,
    plan::Effect,
    preview::preview,
    rebalance::CURRENT_RULES,
};

/// Karmada's annotation with the placement of the last decision.
const APPLIED_PLACEMENT: &str = "policy.karmada.io/applied-placement";

#[derive(Debug, thiserror::Error)]
#[error("{field}: {reason}")]
pub struct InvalidCase {
    field: String,
    reason: String,
}

#[derive(Deserialize)]
struct Case {
    template: Value,
    policy: Value,
    clusters: Vec<Value>,
    binding: Option<Value>,
    #[serde(default)]
    peers: Vec<Value>,
}

/// Returns the decision for `{template, policy, clusters, binding}`.
pub fn replay(case: &Value) -> Result<Value, InvalidCase> {
    let mut case = case.clone();
    defaults::remove_unset(&mut case);
    let seen = observe(parse("case", &case)?)?;
    let plan = decide(&seen);
    let before = group(seen.binding.as_ref());
    let group = plan.effects.iter().fold(before, |before, effect| match effect {
        Effect::CreateBinding { annotations, .. } | Effect::UpdateBinding { annotations, .. } => {
            annotations.get(AFFINITY_NAME).map(String::as_str)
        }
        _ => before,
    });
    let mut output = json!(preview(&seen));
    if seen.template.as_ref().is_some_and(kogge_sync::pod::is_pod) {
        for it in output["clusters"].as_array_mut().into_iter().flatten() {
            it["replicas"] = 1.into();
        }
    }
    output["affinityName"] = json!(group);
    output["reason"] = plan.decision.as_ref().map_or(reason::NO_POLICY, |it| &it.reason).into();
    Ok(output)
}

fn observe(mut case: Case) -> Result<Observed, InvalidCase> {
    let mut template = case.template;
    if ["/apiVersion", "/kind"].iter().any(|it| text(&template, it).is_empty()) {
        return Err(invalid("template", "apiVersion and kind are required"));
    }
    let given = case.binding.filter(|it| *it != json!({}));
    let stub = given.as_ref().unwrap_or(&Value::Null);
    defaults::complete_template(&mut template, &case.policy, stub);
    defaults::complete_policy(&mut case.policy, &template);
    let binding = given.as_ref().map(binding).transpose()?;
    let index = PolicyIndex::new(vec![policy(&case.policy)?]);
    let recorded = binding.as_ref().and_then(|it| recorded_policy(it, &template));
    let (policy, passed_over) = policies::follow(&index, &template, recorded);
    let requirements = super::requirements::requirements(&template);
    let mut clusters = Vec::new();
    let mut available_replicas = BTreeMap::new();
    for (i, object) in case.clusters.into_iter().enumerate() {
        let field = format!("clusters[{i}]");
        let capacity = summary::capacity(&object, &requirements)
            .map_err(|error| invalid(format!("{field}.status.resourceSummary"), error))?;
        let cluster = cluster(&field, object)?;
        if available_replicas.insert(cluster.name.clone(), capacity).is_some() {
            return Err(invalid(field, format!("duplicate name {:?}", cluster.name)));
        }
        clusters.push(cluster);
    }
    // A case that was written by hand may leave out the APIs of all clusters.
    if clusters.iter().any(|it| it.apis.is_some()) {
        for it in &mut clusters {
            it.apis.get_or_insert_default();
        }
    }
    let peers = case.peers.iter().filter(|it| namespace(it) == namespace(&template));
    let peers = Arc::new(peers.filter_map(|it| Some((name(it).to_owned(), peer(it)?))).collect());
    let template = Some(template);
    let clusters = Arc::new(clusters);
    Ok(Observed {
        is_narrowed: false,
        replicas: super::observed::Replicas::default(),
        template,
        policy,
        quota: None,
        passed_over,
        clusters,
        available_replicas,
        binding,
        peers,
        closed: BTreeMap::new(),
        moving: super::observed::Moving::default(),
    })
}

fn policy(object: &Value) -> Result<Policy, InvalidCase> {
    let spec: PolicySpec = parse("policy.spec", &object["spec"])?;
    if let Some(it) = audit::contradictions(&spec).first() {
        return Err(invalid(format!("policy.{}", it.field), &it.message));
    }
    policies::policy(object).ok_or_else(|| invalid("policy", "not a propagation policy"))
}

fn cluster(field: &str, mut object: Value) -> Result<Cluster, InvalidCase> {
    defaults::set_default(&mut object, &["spec"], &json!({}));
    // Go writes an unset sync mode as an empty string, and people write quantities as numbers.
    // Placement reads neither from the typed object.
    for (parent, name) in [("spec", "syncMode"), ("status", "resourceSummary")] {
        if let Some(Value::Object(fields)) = object.get_mut(parent) {
            fields.remove(name);
        }
    }
    let typed: fleet::Cluster = parse(field, &object)?;
    let read = serde_json::from_value(object).map_err(|_| invalid(field, "not a Cluster"))?;
    let mut cluster = kogge_state::targets::cluster(read);
    cluster.ready |= find_condition(&typed.status.conditions, condition::READY).is_none();
    Ok(cluster)
}

/// Moves Karmada's record of the last decision to the fields in which the hub keeps it.
pub(super) fn binding(object: &Value) -> Result<ResourceBinding, InvalidCase> {
    let mut binding: ResourceBinding = parse("binding", object)?;
    let applied = annotation(object, APPLIED_PLACEMENT).map(serde_json::from_str::<Placement>);
    let field = format!("binding.metadata.annotations[{APPLIED_PLACEMENT}]");
    let applied = applied.transpose().map_err(|error| invalid(field, error))?;
    binding.spec.placement = applied;
    let scheduled = binding.status.last_scheduled_time;
    binding.spec.reschedule_triggered_at.take_if(|at| scheduled.is_none_or(|it| *at <= it));
    let annotations = &mut binding.metadata.annotations;
    annotations.insert(PLACEMENT_RULES.to_owned(), CURRENT_RULES.to_owned());
    let group = object["status"]["schedulerObservingAffinityName"].as_str();
    let group = group.unwrap_or(&binding.status.scheduler_observed_affinity_name);
    if !group.is_empty() {
        annotations.insert(AFFINITY_NAME.to_owned(), group.to_owned());
    }
    Ok(binding)
}

fn parse<T: DeserializeOwned>(field: &str, value: &Value) -> Result<T, InvalidCase> {
    serde_path_to_error::deserialize(value).map_err(|error| {
        invalid(format!("{field}.{}", error.path()).trim_end_matches('.'), error.inner())
    })
}

fn invalid(field: impl Into<String>, reason: impl Display) -> InvalidCase {
    InvalidCase { field: field.into(), reason: reason.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn case() -> Value {
        serde_json::from_str(include_str!("../../testdata/overflow.json")).unwrap()
    }

    #[test]
    fn output_keeps_its_form() {
        let want = json!({"scheduled": true, "reason": "Success", "affinityName": "own",
            "clusters": [{"name": "a", "replicas": 2}, {"name": "b", "replicas": 3}],
            "message": "PropagationPolicy default/web: placed on 2 of 2 clusters: a 2, b 3"});
        assert_eq!(replay(&case()).unwrap(), want);
    }

    #[test]
    fn karmadas_binding_stays_until_a_later_request_for_a_rebalance() {
        let mut case = case();
        let applied = case["policy"]["spec"]["placement"].to_string();
        let placed = json!([{"name": "b", "replicas": 5}]);
        let at = "2026-01-01T00:00:00Z";
        case["binding"] = json!({"metadata": {"annotations": {APPLIED_PLACEMENT: applied}},
            "spec": {"clusters": placed, "rescheduleTriggeredAt": at},
            "status": {"lastScheduledTime": at, "schedulerObservingAffinityName": "own"}});
        assert_eq!(replay(&case).unwrap()["clusters"], placed);
        case["binding"]["spec"]["rescheduleTriggeredAt"] = "2026-01-01T00:00:01Z".into();
        assert_eq!(replay(&case).unwrap()["clusters"][0], json!({"name": "a", "replicas": 2}));
    }

    #[test]
    fn stub_of_a_template_gets_its_size_from_the_binding() {
        let cluster = |name: &str, cpu: u32| {
            json!({"metadata": {"name": name}, "status": {"apiEnablements": null,
                "resourceSummary": {"allocatable": {"cpu": cpu, "pods": 110}}}})
        };
        let scheduling = json!({"replicaSchedulingType": "Divided",
            "replicaDivisionPreference": "Weighted",
            "weightPreference": {"dynamicWeight": "AvailableReplicas", "staticWeightList": null}});
        let case = json!({
            "template": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}},
            "policy": {"metadata": {"name": "all", "namespace": "shop"}, "spec": {"preemption": "",
                "resourceSelectors": null, "placement": {"replicaScheduling": scheduling}}},
            "clusters": [cluster("a", 2), cluster("b", 4), cluster("c", 12)],
            "binding": {"spec": {"replicas": 9, "clusters": null,
                "replicaRequirements": {"resourceRequest": {"cpu": "1"}}}}});
        let want = json!([{"name": "a", "replicas": 1}, {"name": "b", "replicas": 2},
            {"name": "c", "replicas": 6}]);
        assert_eq!(replay(&case).unwrap()["clusters"], want);
    }

    #[test]
    fn error_names_the_field() {
        let mut case = case();
        case["clusters"][1]["spec"]["region"] = 7.into();
        assert_eq!(replay(&case).unwrap_err().field, "clusters[1].spec.region");
    }
}
