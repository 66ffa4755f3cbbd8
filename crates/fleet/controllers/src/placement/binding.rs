//! Builds bindings, and reads stored ones.

use std::collections::BTreeMap;

use kogge_api::{
    policy::{ConflictResolution, Placement, PolicySpec},
    work::{EvictionTask, ResourceBinding, TargetCluster, policy_name},
};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey,
    well_known::{
        AFFINITY_NAME, CLUSTER_POLICY_NAME, FAILED_OVER_FROM, PARTED, POLICY_NAME, POLICY_NAMESPACE,
    },
};
use kogge_placement::Policy;
use kogge_state::{overrides, quotas, templates};
use serde_json::json;

/// The annotation with the hash of the template that a lazy policy placed last.
pub(super) const PLACED_TEMPLATE: &str = "kogge.dev/placed-template";

/// The annotation with the last `rescheduleTriggeredAt` that a decision has carried out.
pub(super) const REBALANCED: &str = "kogge.dev/rebalanced";

/// The annotation with the version of the rules that placed the template. Only placements whose
/// effect depends on the version have it.
pub(super) const PLACEMENT_RULES: &str = "kogge.dev/placement-rules";

/// The annotation with the hash of a template that was there before its lazy policy.
pub(super) const AWAITS_CHANGE: &str = "kogge.dev/awaits-change";

/// The annotation for a custom resource that is divided as soon as it has a number of replicas.
pub(super) const AWAITS_REPLICAS: &str = "kogge.dev/awaits-replicas";

/// Every annotation that a decision writes or removes.
const OWN_ANNOTATIONS: [&str; 14] = [
    PARTED,
    FAILED_OVER_FROM,
    AWAITS_CHANGE,
    AWAITS_REPLICAS,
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

/// Reads the binding of a template. An unreadable one keeps its clusters, and the next decision
/// replaces the other fields of its spec.
pub(super) fn read(cache: &Cache, template: &ObjectKey) -> Option<ResourceBinding> {
    let stored = cache.stored_binding(template)?;
    stored.read().or_else(|| {
        let mut object = stored.value();
        object["spec"] = json!({"clusters": object["spec"]["clusters"]});
        object["status"] = json!({});
        kogge_api::read(&object).ok()
    })
}

pub(super) fn annotation<'a>(binding: &'a ResourceBinding, key: &str) -> Option<&'a str> {
    binding.metadata.annotations.get(key).map(String::as_str)
}

/// The policy of the last decision, as far as the binding has a copy of it.
pub(super) fn last_policy(binding: &ResourceBinding) -> Option<Policy> {
    let (namespace, name) = policy_name(&binding.metadata)?;
    let stored = &binding.spec;
    let overwrites = stored.conflict_resolution == "Overwrite";
    let spec = PolicySpec {
        placement: last_placement(Some(binding))?,
        propagate_deps: Some(stored.propagate_deps),
        failover: stored.failover.clone(),
        suspension: stored.suspension.clone().map(Into::into),
        preserve_resources_on_deletion: stored.preserve_resources_on_deletion,
        conflict_resolution: if overwrites {
            ConflictResolution::Overwrite
        } else {
            ConflictResolution::Abort
        },
        ..PolicySpec::default()
    };
    Some(Policy { namespace: namespace.map(str::to_owned), name: name.to_owned(), spec })
}

/// Whether the binding was decided by the same placement.
pub(super) fn has_placement(binding: Option<&ResourceBinding>, placement: &Placement) -> bool {
    last_placement(binding).is_some_and(|it| it == *placement)
}

pub(super) fn last_placement(binding: Option<&ResourceBinding>) -> Option<Placement> {
    binding?.spec.placement.clone()
}

pub(super) fn previous(binding: Option<&ResourceBinding>) -> BTreeMap<String, u32> {
    shares(binding.map_or(&[], |it| &it.spec.clusters))
}

/// The replicas by cluster. A cluster without a number has 0.
pub(super) fn shares(clusters: &[TargetCluster]) -> BTreeMap<String, u32> {
    clusters.iter().map(|it| (it.name.clone(), it.replicas.unwrap_or(0))).collect()
}

/// The tasks that move the template off failed clusters. A decision does not change them.
pub(super) fn tasks(binding: Option<&ResourceBinding>) -> Vec<EvictionTask> {
    let all = binding.iter().flat_map(|it| &it.spec.graceful_eviction_tasks);
    all.filter(|it| it.returned_at.is_none()).cloned().collect()
}

/// The tasks whose clusters get their replicas back after a drain. A decision removes them.
pub(super) fn returns(binding: Option<&ResourceBinding>) -> impl Iterator<Item = &EvictionTask> {
    let all = binding.into_iter().flat_map(|it| &it.spec.graceful_eviction_tasks);
    all.filter(|it| it.returned_at.is_some())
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
pub(super) fn stored_annotations(binding: &ResourceBinding) -> BTreeMap<&'static str, String> {
    let stored = |key: &&'static str| Some((*key, annotation(binding, key)?.to_owned()));
    OWN_ANNOTATIONS.iter().filter_map(stored).collect()
}

/// The group of clusters that is in use.
pub(super) fn group(binding: Option<&ResourceBinding>) -> Option<&str> {
    annotation(binding?, AFFINITY_NAME)
}

/// Whether the binding records the same decision.
pub(super) fn has_annotations(
    binding: &ResourceBinding,
    annotations: &BTreeMap<&'static str, String>,
) -> bool {
    let is_same = |key: &&str| annotation(binding, key) == annotations.get(key).map(String::as_str);
    OWN_ANNOTATIONS.iter().all(is_same)
}
