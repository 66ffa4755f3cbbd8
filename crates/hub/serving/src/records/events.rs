//! Karmada's events of success, for a client that asks for the events of one object.
//!
//! Each states a fact that holds now. Written ones would cost five writes for each template, and four
//! for each of its clusters.

use kogge_api::{
    condition, find_condition,
    kind::{BINDING, CLUSTER_BINDING},
    policy::FederatedResourceQuota,
    work::{ResourceBinding, Work},
};
use kogge_engine::{
    bindings,
    events::{self, Event},
};
use kogge_model::{
    ObjectKey,
    object::{self, text},
    text::{count, list},
};
use kogge_state::{interpreters, quotas::is_quota, templates};
use serde_json::Value;

use super::Records;

const APPLY_OVERRIDE_POLICY_SUCCEED: &str = "ApplyOverridePolicySucceed";
const APPLY_POLICY_SUCCEED: &str = "ApplyPolicySucceed";
const COLLECT_OVERALL_STATUS_SUCCEED: &str = "CollectOverallStatusSucceed";
const EVICT_WORKLOAD_FROM_CLUSTER_SUCCEED: &str = "EvictWorkloadFromClusterSucceed";
const GET_DEPENDENCIES_SUCCEED: &str = "GetDependenciesSucceed";
const GET_REPLICAS_SUCCEED: &str = "GetReplicasSucceed";
const INTERPRET_HEALTH_SUCCEED: &str = "InterpretHealthSucceed";
const REFLECT_STATUS_SUCCEED: &str = "ReflectStatusSucceed";
const SYNC_SCHEDULE_RESULT_TO_DEPENDENCIES_SUCCEED: &str =
    "SyncScheduleResultToDependenciesSucceed";
const SYNC_SUCCEED: &str = "SyncSucceed";
const WORK_DISPATCHING: &str = "WorkDispatching";

const SYNCED: &str = "SyncWorkSucceed";
const AGGREGATED: &str = "AggregateStatusSucceed";

/// The most names in a message.
const MOST_NAMED: usize = 10;

/// A reason and a message.
type Fact = Option<(&'static str, String)>;

impl Records {
    /// The events in a namespace about all objects with this name.
    pub(super) fn events(&self, namespace: &str, name: &str) -> Vec<Value> {
        let mut all = Vec::new();
        if let Some(work) = self.work(namespace, name) {
            all.extend(objects(&work, &work, of_work(&kogge_api::read(&work).unwrap_or_default())));
        }
        // The events of objects without a namespace are in `default`.
        for place in [namespace, ""].into_iter().take(1 + usize::from(namespace == "default")) {
            let binding = if place.is_empty() { CLUSTER_BINDING } else { BINDING }.key(place, name);
            if let Some(it) = self.unstored_binding(&binding) {
                let conflict = (!it.conflicts.is_empty())
                    .then(|| ("DependencyPolicyConflict", it.conflicts.join("; ")));
                all.extend(objects(&it.object, &it.object, vec![conflict]));
                all.extend(self.of_template(&it.object, &it.template));
            }
            for (group, kind) in self.cache.kinds() {
                let key = ObjectKey::new(&group, &kind, place, name);
                let Some(stored) = self.cache.value(&key) else { continue };
                if is_quota(&key) {
                    all.extend(objects(
                        &stored,
                        &stored,
                        of_quota(&kogge_api::read(&stored).unwrap_or_default()),
                    ));
                }
                let template = bindings::is_binding(&key).then(|| bindings::template_of(&stored));
                all.extend(self.of_template(&stored, &template.flatten().unwrap_or(key)));
            }
        }
        all
    }

    /// `about` is the template or its binding. Karmada has no policy for `*`, so its objects get none.
    fn of_template(&self, about: &Value, template: &ObjectKey) -> Vec<Value> {
        let stored = self.cache.stored_binding(template).map(|it| it.value()).unwrap_or_default();
        let Ok(binding) = kogge_api::read::<ResourceBinding>(&stored) else { return Vec::new() };
        if binding.metadata.annotations.contains_key(templates::YIELDS) {
            return Vec::new();
        }
        let mut facts = of_binding(&binding);
        let copies = self.works.overridden_copies(template);
        let applied = copies.iter().flat_map(|it| it.cluster_policies.iter().chain(&it.policies));
        let applied: std::collections::BTreeSet<_> = applied.collect();
        let message = || format!("overridden by {}", list(&applied, MOST_NAMED));
        facts.push((!applied.is_empty()).then(|| (APPLY_OVERRIDE_POLICY_SUCCEED, message())));
        let found = self
            .hub
            .upgrade()
            .zip(self.cache.value(template))
            .filter(|_| binding.spec.propagate_deps);
        if let Some(needed) =
            found.and_then(|(hub, object)| interpreters::dependencies(&hub, &object).ok())
        {
            let named = needed.iter().filter(|it| self.cache.get(it).is_some()).count();
            let is_binding = bindings::is_binding(&ObjectKey::of(about));
            let reason = if is_binding {
                SYNC_SCHEDULE_RESULT_TO_DEPENDENCIES_SUCCEED
            } else {
                GET_DEPENDENCIES_SUCCEED
            };
            facts.push(Some((reason, format!("placed together with {}", count(named, "object")))));
        }
        objects(about, &stored, facts)
    }
}

fn of_binding(binding: &ResourceBinding) -> Vec<Fact> {
    let ResourceBinding { metadata, spec, status, .. } = binding;
    let holds = |kind: &str| find_condition(&status.conditions, kind).filter(|it| it.is_true());
    let is_selected =
        status.conditions.iter().all(|it| it.reason != kogge_api::reason::POLICY_GONE);
    let policy = kogge_api::work::policy_key(metadata).filter(|_| is_selected);
    let evicted = spec.graceful_eviction_tasks.iter().map(|it| &it.from_cluster);
    let evicted: Vec<_> =
        evicted.filter(|name| spec.clusters.iter().all(|it| it.name != **name)).collect();
    let reported = status.aggregated_status.iter().filter(|it| it.applied).count();
    vec![
        policy.map(|it| (APPLY_POLICY_SUCCEED, format!("selected by {it}"))),
        spec.replicas.map(|it| (GET_REPLICAS_SUCCEED, count(it, "replica"))),
        holds(condition::FULLY_APPLIED).map(|it| (SYNCED, it.message.clone())),
        (reported > 0).then(|| (AGGREGATED, format!("reported by {}", count(reported, "cluster")))),
        (!evicted.is_empty()).then(|| {
            (
                EVICT_WORKLOAD_FROM_CLUSTER_SUCCEED,
                format!("moved off {}", list(&evicted, MOST_NAMED)),
            )
        }),
    ]
}

fn of_work(work: &Work) -> Vec<Fact> {
    let applied = find_condition(&work.status.conditions, "Applied").filter(|it| it.is_true());
    let has_status = work.status.manifest_statuses.iter().any(|it| it.status.is_some());
    // Karmada's tools compare these two messages.
    let dispatching = match work.spec.suspend_dispatching {
        Some(true) => "Work dispatching is in a suspended state.",
        _ => "Work is being dispatched to member clusters.",
    };
    vec![
        Some((WORK_DISPATCHING, dispatching.to_owned())),
        applied.map(|it| (SYNC_SUCCEED, it.message.clone())),
        applied.map(|_| (INTERPRET_HEALTH_SUCCEED, "the binding shows its health".to_owned())),
        has_status
            .then(|| (REFLECT_STATUS_SUCCEED, "the cluster has reported its status".to_owned())),
    ]
}

fn of_quota(quota: &FederatedResourceQuota) -> Vec<Fact> {
    let assigned = quota.spec.static_assignments.len();
    let status = &quota.status;
    let is_applied =
        find_condition(&status.conditions, "Applied").is_some_and(kogge_api::Condition::is_true);
    let reported = status.aggregated_status.len();
    vec![
        (is_applied && assigned > 0)
            .then(|| (SYNCED, format!("applied on {}", count(assigned, "cluster")))),
        (reported > 0).then(|| (AGGREGATED, format!("reported by {}", count(reported, "cluster")))),
        (!status.overall.is_empty()).then(|| {
            (COLLECT_OVERALL_STATUS_SUCCEED, "the usage of the fleet is counted".to_owned())
        }),
    ]
}

/// The events get the time of the last decision in `dated`, or else of its creation.
fn objects(about: &Value, dated: &Value, facts: Vec<Fact>) -> Vec<Value> {
    let times = ["/status/lastScheduledTime", "/metadata/creationTimestamp"];
    let time = times.iter().find_map(|it| text(dated, it).parse().ok()).unwrap_or_default();
    let event = |(reason, message): (&'static str, String)| {
        let is_warning = !reason.ends_with("Succeed") && reason != WORK_DISPATCHING;
        let mut event = events::object(&Event::about(about, is_warning, reason, message), 1, time);
        let name =
            format!("{}.{}.{reason}", object::name(about), text(about, "/kind")).replace(':', "-");
        let metadata = serde_json::json!({"name": name.to_lowercase(), "namespace": event["metadata"]["namespace"],
            "creationTimestamp": event["firstTimestamp"]});
        event["metadata"] = metadata;
        event
    };
    facts.into_iter().flatten().map(event).collect()
}
