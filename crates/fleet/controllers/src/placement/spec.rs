//! Builds the spec of a binding from a decision. Pure.

use kogge_api::{
    policy::ConflictResolution,
    work::{
        BindingSpec, DRAIN_ENDED, EvictionTask, ObjectReference, ReplicaRequirements,
        ResourceBinding,
    },
};
use kogge_model::object::{self, text};
use kogge_placement::{Policy, Target, workload_affinity::groups_of};
use kogge_state::{marks, policies};
use serde_json::Value;

use super::{
    binding::{returns, tasks},
    requirements::Size,
    suspended,
};

pub(super) fn spec(
    template: &Value,
    policy: &Policy,
    size: Size,
    targets: &[Target],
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
    let groups = groups_of(&policy.spec.placement, &policies::template(template, &labels));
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
        workload_affinity_groups: groups,
        ..BindingSpec::default()
    }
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
