//! Builds bindings, and reads stored ones.

use std::collections::BTreeMap;

use kogge_api::{
    policy::{ConflictResolution, Placement, PolicySpec},
    work::{
        BindingSpec, DRAIN_ENDED, EvictionTask, ObjectReference, ReplicaRequirements,
        ResourceBinding, TargetCluster, policy_name, without_nulls,
    },
};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey,
    object::{self, text},
    well_known::{
        AFFINITY_NAME, CLUSTER_POLICY_NAME, FAILED_OVER_FROM, PARTED, POLICY_NAME, POLICY_NAMESPACE,
    },
};
use kogge_placement::{Policy, Target, workload_affinity::Groups};
use kogge_state::{marks, overrides, policies, quotas, templates};
use serde_json::{Value, json};

use super::{size::Size, suspended};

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
        suspension: stored.suspension.as_ref().map(|it| json!(it)),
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

/// The tasks after a decision. A cluster that gives its copy back gets one, so that the copy ends as
/// after any move.
fn next_tasks(binding: Option<&ResourceBinding>, targets: &[Target]) -> Vec<EvictionTask> {
    let mut all = tasks(binding);
    // Only a rebalance returns to such a cluster.
    all.retain(|task| {
        !task.only_delays_return() || targets.iter().all(|it| it.name != task.from_cluster)
    });
    let Some((task, binding)) = returns(binding).next().zip(binding) else { return all };
    for it in &binding.spec.clusters {
        let stays = targets.iter().any(|target| target.name == it.name);
        if !stays && all.iter().all(|other| other.from_cluster != it.name) {
            all.push(EvictionTask {
                from_cluster: it.name.clone(),
                purge_mode: task.purge_mode.clone(),
                replicas: it.replicas,
                reason: DRAIN_ENDED.to_owned(),
                message: format!("after the drain of {} has ended", task.from_cluster),
                producer: task.producer.clone(),
                creation_timestamp: task.returned_at,
                ..EvictionTask::default()
            });
        }
    }
    all
}

pub(super) fn spec(
    template: &Value,
    policy: &Policy,
    (size, targets): (Size, &[Target]),
    binding: Option<&ResourceBinding>,
) -> BindingSpec {
    // These two would make the hub write each binding of an earlier release.
    let shows_false = binding.is_none_or(|it| {
        it.metadata.labels.contains_key(marks::of_binding(&it.spec.resource.key()).0)
    });
    let stored = binding.and_then(|it| it.spec.replica_requirements.as_ref());
    let namespace =
        stored.is_none_or(|it| !it.namespace.is_empty()).then(|| object::namespace(template));
    let namespace = namespace.unwrap_or_default().to_owned();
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
        replicas: size.replicas,
        replica_requirements: size.requirements.map(|it| ReplicaRequirements { namespace, ..it }),
        components: size.components,
        clusters: suspended::clusters(targets, suspension.as_ref(), binding),
        placement: Some(policy.spec.placement.clone()),
        propagate_deps: policy.spec.brings_dependencies(),
        conflict_resolution: match policy.spec.conflict_resolution {
            ConflictResolution::Abort => "Abort".to_owned(),
            ConflictResolution::Overwrite => "Overwrite".to_owned(),
        },
        failover: policy.spec.failover.clone(),
        reschedule_triggered_at: binding.and_then(|it| it.spec.reschedule_triggered_at),
        graceful_eviction_tasks: next_tasks(binding, targets),
        moves_waiting_replicas: binding.is_some_and(|it| it.spec.moves_waiting_replicas),
        surplus: binding.map(|it| it.spec.surplus.clone()).unwrap_or_default(),
        suspension,
        preserve_resources_on_deletion: policy
            .spec
            .preserve_resources_on_deletion
            .filter(|it| *it || shows_false),
        workload_affinity_groups: groups.map(|it| without_nulls(json!(it))),
        ..BindingSpec::default()
    }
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
