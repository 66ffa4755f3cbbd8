//! Builds bindings, and reads stored ones.

use std::collections::BTreeMap;

use kogge_api::{
    policy::{ConflictResolution, Placement},
    work::{BindingSpec, EvictionTask, ObjectReference, ReplicaRequirements},
};
use kogge_model::{
    Resources,
    object::{self, text},
    well_known::{AFFINITY_NAME, CLUSTER_POLICY_NAME, POLICY_NAME, POLICY_NAMESPACE},
};
use kogge_placement::{Policy, Target, workload_affinity::Groups};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::suspended;
use crate::{
    controllers::placement::available_replicas,
    state::{overrides, policies, quotas, templates},
};

/// The annotation with the hash of the template that a lazy policy placed last.
pub(super) const PLACED_TEMPLATE: &str = "kogge.dev/placed-template";

/// The annotation with the last `rescheduleTriggeredAt` that a decision has carried out.
pub(super) const REBALANCED: &str = "kogge.dev/rebalanced";

/// The annotation with the version of the rules that placed the template. Only placements whose
/// effect depends on the version have it.
pub(super) const PLACEMENT_RULES: &str = "kogge.dev/placement-rules";

/// Every annotation that a decision writes or removes.
const OWN_ANNOTATIONS: [&str; 10] = [
    templates::YIELDS,
    overrides::FROZEN,
    quotas::HELD,
    POLICY_NAME,
    POLICY_NAMESPACE,
    CLUSTER_POLICY_NAME,
    PLACED_TEMPLATE,
    AFFINITY_NAME,
    REBALANCED,
    PLACEMENT_RULES,
];

/// The policy of the last decision, as far as the binding has a copy of it.
pub(super) fn last_policy(binding: &Value) -> Option<Policy> {
    let recorded = |name: &str| object::annotation(binding, name).map(str::to_owned);
    let (namespace, name) = match recorded(POLICY_NAME) {
        Some(name) => (recorded(POLICY_NAMESPACE), name),
        None => (None, recorded(CLUSTER_POLICY_NAME)?),
    };
    let spec = &binding["spec"];
    let kept = json!({"placement": spec.get("placement")?,
        "propagateDeps": spec["propagateDeps"] == true,
        "failover": spec.get("failover"),
        "suspension": spec.get("suspension"),
        "preserveResourcesOnDeletion": spec.get("preserveResourcesOnDeletion"),
        "conflictResolution": spec.get("conflictResolution").cloned().unwrap_or("Abort".into())});
    Some(Policy { namespace, name, spec: serde_json::from_value(kept).ok()? })
}

/// Whether the binding was decided by the same placement.
pub(super) fn has_placement(binding: Option<&Value>, placement: &Placement) -> bool {
    last_placement(binding).is_some_and(|it| it == *placement)
}

pub(super) fn last_placement(binding: Option<&Value>) -> Option<Placement> {
    Placement::deserialize(&binding?["spec"]["placement"]).ok()
}

pub(super) fn previous(binding: Option<&Value>) -> BTreeMap<String, u32> {
    let clusters = binding.and_then(|it| it.pointer("/spec/clusters")?.as_array());
    let target = |it: &Value| {
        let replicas = it["replicas"].as_u64().and_then(|number| u32::try_from(number).ok());
        Some((it["name"].as_str()?.to_owned(), replicas.unwrap_or(0)))
    };
    clusters.into_iter().flatten().filter_map(target).collect()
}

/// The tasks that move the template off failed clusters. A decision does not change them.
pub(super) fn tasks(binding: Option<&Value>) -> Vec<EvictionTask> {
    let tasks = binding.and_then(|it| it.pointer("/spec/gracefulEvictionTasks")).cloned();
    tasks.and_then(|it| serde_json::from_value(it).ok()).unwrap_or_default()
}

/// The time of the last request for a rebalance. A decision does not change it.
pub(super) fn triggered_at(binding: &Value) -> Option<&str> {
    binding["spec"]["rescheduleTriggeredAt"].as_str()
}

pub(super) fn spec(
    template: &Value,
    policy: &Policy,
    targets: &[Target],
    binding: Option<&Value>,
) -> BindingSpec {
    let requirements = available_replicas::requirements(template);
    let suspension = suspended::of(policy);
    let labels = policies::labels(template);
    let groups = Groups::of(&policy.spec.placement, &policies::template(template, &labels));
    BindingSpec {
        resource: ObjectReference {
            api_version: text(template, "/apiVersion").to_owned(),
            kind: text(template, "/kind").to_owned(),
            namespace: object::namespace(template).to_owned(),
            name: object::name(template).to_owned(),
            uid: object::uid(template).to_owned(),
            resource_version: String::new(),
        },
        replicas: templates::replicas(template),
        replica_requirements: (requirements != Resources::default()).then(|| ReplicaRequirements {
            resource_request: available_replicas::as_quantities(&requirements),
            node_claim: None,
        }),
        clusters: suspended::clusters(targets, suspension.as_ref(), binding),
        placement: Some(without_nulls(json!(policy.spec.placement))),
        propagate_deps: policy.spec.brings_dependencies(),
        conflict_resolution: match policy.spec.conflict_resolution {
            ConflictResolution::Abort => "Abort".to_owned(),
            ConflictResolution::Overwrite => "Overwrite".to_owned(),
        },
        failover: policy.spec.failover.as_ref().map(|it| without_nulls(json!(it))),
        reschedule_triggered_at: binding.and_then(|it| triggered_at(it)?.parse().ok()),
        graceful_eviction_tasks: tasks(binding),
        suspension,
        preserve_resources_on_deletion: policy.spec.preserve_resources_on_deletion.filter(|it| *it),
        workload_affinity_groups: groups.map(|it| without_nulls(json!(it))),
        ..BindingSpec::default()
    }
}

/// Removes nulls and empty lists. The API server does not store nulls, so a binding with them would
/// always differ from the stored one.
fn without_nulls(mut value: Value) -> Value {
    if let Some(fields) = value.as_object_mut() {
        let before = std::mem::take(fields);
        let kept = before.into_iter().map(|(key, it)| (key, without_nulls(it)));
        fields.extend(kept.filter(|(_, it)| !it.is_null() && *it != json!([])));
    } else if let Some(items) = value.as_array_mut() {
        let before = std::mem::take(items);
        items.extend(before.into_iter().map(without_nulls));
    }
    value
}

/// The annotations that record a decision. `placed_template` is for a lazy policy.
pub(super) fn annotations(
    policy: &Policy,
    group: Option<&str>,
    placed_template: Option<String>,
) -> BTreeMap<&'static str, String> {
    let mut record = match &policy.namespace {
        Some(namespace) => BTreeMap::from([
            (POLICY_NAME, policy.name.clone()),
            (POLICY_NAMESPACE, namespace.clone()),
        ]),
        None => BTreeMap::from([(CLUSTER_POLICY_NAME, policy.name.clone())]),
    };
    record.extend(group.map(|it| (AFFINITY_NAME, it.to_owned())));
    record.extend(placed_template.map(|it| (PLACED_TEMPLATE, it)));
    record
}

/// The annotations that the last decision wrote.
pub(super) fn stored_annotations(binding: &Value) -> BTreeMap<&'static str, String> {
    let stored = |key: &&'static str| Some((*key, object::annotation(binding, key)?.to_owned()));
    OWN_ANNOTATIONS.iter().filter_map(stored).collect()
}

/// The group of clusters that is in use.
pub(super) fn group(binding: Option<&Value>) -> Option<&str> {
    object::annotation(binding?, AFFINITY_NAME)
}

/// Whether the binding records the same decision.
pub(super) fn has_annotations(
    binding: &Value,
    annotations: &BTreeMap<&'static str, String>,
) -> bool {
    let is_same =
        |key: &&str| object::annotation(binding, key) == annotations.get(key).map(String::as_str);
    OWN_ANNOTATIONS.iter().all(is_same)
}
