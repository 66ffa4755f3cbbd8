//! The clusters of a template, and its state on each.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::{
    Condition, condition, find_condition, kind, reason,
    work::{AggregatedStatusItem, BindingSpec, ResourceBinding, progress, rating},
};
pub use kogge_model::omissions::read as omission;
use kogge_model::{
    ObjectKey,
    object::{group, text},
};
use kogge_why::{OnCluster, State};
use serde_json::Value;

use super::{Status, Tone, status::read_or_default};
use crate::{
    data::{Query, Row, Visit},
    problem::Result,
    text::natural,
};

#[derive(Debug, PartialEq)]
pub struct Binding {
    pub key: ObjectKey,
    pub template: ObjectKey,
    pub policy: Option<ObjectKey>,
    /// False if the policy cannot be fulfilled. The template then stays where it is.
    pub is_scheduled: bool,
    /// The policy's rule for replicas, in words. Empty for kinds without replicas.
    pub division: &'static str,
    /// In the natural order of the clusters' names.
    pub shares: Vec<Share>,
    unreadable: Option<Status>,
}

/// A template, or the workload of an instance, on one cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Share {
    pub report: OnCluster,
    /// `None` for kinds without replicas.
    pub desired: Option<i64>,
    /// The hub has no current report, for example because the cluster is unreachable.
    pub is_unknown: bool,
    pub is_suspended: bool,
    /// A newer version waits for a stage or a window. `report` is about the running one.
    pub is_behind: bool,
    /// The revision of a rollout that an instance runs.
    pub stage_revision: Option<u32>,
    /// The images that an instance has applied. Empty for a template.
    pub images: Vec<String>,
}

impl Share {
    pub fn of_instance(report: OnCluster, images: Vec<String>) -> Self {
        let is_unknown = report.state == State::Unknown;
        Self {
            desired: report.replicas,
            is_unknown,
            is_suspended: false,
            is_behind: false,
            stage_revision: None,
            images,
            report,
        }
    }

    pub fn cluster(&self) -> &str {
        &self.report.name
    }

    pub fn tone(&self) -> Tone {
        match self.report.state {
            _ if self.report.is_refused => Tone::Bad,
            _ if self.is_unknown => Tone::Warn,
            State::Unhealthy => Tone::Bad,
            _ if self.is_suspended => Tone::Idle,
            // Every change passes through this state.
            State::NotApplied => Tone::Busy,
            state => state.into(),
        }
    }

    pub fn state(&self) -> &'static str {
        match self.tone() {
            _ if self.is_unknown => State::Unknown.text(),
            Tone::Idle => "suspended",
            _ => self.report.state.text(),
        }
    }

    /// False for a silent cluster, and for an instance whose agent has yet to report the last run.
    pub fn has_counts(&self) -> bool {
        !self.is_unknown && (self.images.is_empty() || self.report.ready.is_some())
    }

    /// Returns `2/3`, or the state for kinds without replicas.
    pub fn counts(&self) -> String {
        match self.desired {
            Some(desired) if !self.has_counts() => format!("?/{desired}"),
            Some(desired) => format!("{}/{desired}", self.report.ready.unwrap_or(0)),
            None => self.state().to_owned(),
        }
    }
}

impl Binding {
    /// Returns the binding of a template. Fails if the user may not list bindings.
    pub async fn find(visit: &Visit, template: &ObjectKey) -> Result<Option<Arc<Self>>> {
        let kind =
            if template.namespace.is_empty() { kind::CLUSTER_BINDING } else { kind::BINDING };
        let query = Query::all(kind.resource());
        // The overview pages have already listed the bindings of the whole fleet.
        let sees_all = visit.rights("").await?.allow("list", &kind::BINDING.resource(), "");
        let query = if sees_all { query } else { query.namespace(&template.namespace) };
        Ok(visit.list::<Self>(query).await?.into_iter().find(|it| it.template == *template))
    }

    pub fn on(&self, cluster: &str) -> Option<&Share> {
        let found = self.shares.binary_search_by_key(&natural(cluster), |it| natural(it.cluster()));
        found.ok().map(|it| &self.shares[it])
    }

    /// The shares with a problem come first.
    pub fn ranked(&self) -> Vec<&Share> {
        let mut shares: Vec<&Share> = self.shares.iter().collect();
        shares.sort_by_key(|it| it.tone().rank());
        shares
    }

    /// Whether a change waits for a stage or a window.
    pub fn is_waiting(&self) -> bool {
        self.shares.iter().any(|it| it.is_behind)
    }

    pub fn status(&self) -> Status {
        match self.shares.iter().max_by_key(|it| (it.tone(), it.report.state)) {
            None => self.unreadable.clone().unwrap_or_else(|| State::Nowhere.into()),
            Some(it) if !self.is_scheduled && !it.tone().is_problem() => {
                Status::new(Tone::Warn, "not scheduled")
            }
            Some(it) => Status::new(it.tone(), it.state()),
        }
    }
}

impl Row for Binding {
    fn of(object: &Value) -> Self {
        let (binding, unreadable) = read_or_default::<ResourceBinding>(object);
        let scheduled = find_condition(&binding.status.conditions, condition::SCHEDULED);
        Self {
            key: ObjectKey::of(object),
            // Not from the type, so that the template of an unreadable binding shows its status.
            template: reference(&object["spec"]["resource"]),
            policy: kogge_api::work::policy_key(&binding.metadata),
            is_scheduled: scheduled.is_none_or(Condition::is_true),
            division: division(&binding.spec),
            shares: shares(&binding),
            unreadable,
        }
    }
}

fn shares(ResourceBinding { spec, status, .. }: &ResourceBinding) -> Vec<Share> {
    let new = |report: OnCluster, is_unknown| {
        let is_suspended = spec.suspension.as_ref().is_some_and(|it| it.holds(&report.name));
        Share { is_unknown, is_suspended, ..Share::of_instance(report, Vec::new()) }
    };
    let applied = find_condition(&status.conditions, condition::FULLY_APPLIED);
    let waits = applied.is_some_and(|it| reason::is_at_gate(&it.reason));
    let mut shares = BTreeMap::new();
    for item in &status.aggregated_status {
        let is_behind = waits && item.state == progress::PENDING;
        let running = is_behind.then(|| without_wait(item));
        let report = OnCluster::of(&spec.resource.kind, running.as_ref().unwrap_or(item));
        let share = Share { is_behind, ..new(report, item.state == "Unknown") };
        shares.insert(natural(&item.cluster_name), share);
    }
    // The replicas of a Job or a Pod only reserve capacity.
    let has_replicas = !matches!(spec.resource.kind.as_str(), "Job" | "CronJob" | "Pod");
    for target in &spec.clusters {
        let unreported = || new(OnCluster::unreported(&target.name), false);
        let share = shares.entry(natural(&target.name)).or_insert_with(unreported);
        // A healthy copy has the replicas that it should have, also if an autoscaler has set them.
        if has_replicas && (share.desired.is_none() || share.report.state != State::Healthy) {
            share.desired = target.replicas.map(i64::from).or(share.desired);
        }
    }
    shares.into_values().collect()
}

/// The hub reports a wait in place of the state of the version that runs.
fn without_wait(item: &AggregatedStatusItem) -> AggregatedStatusItem {
    let mut running = item.clone();
    if item.health == rating::HEALTHY {
        progress::CURRENT.clone_into(&mut running.state);
    }
    "it lacks the newest change".clone_into(&mut running.applied_message);
    running
}

fn division(spec: &BindingSpec) -> &'static str {
    if spec.clusters.first().is_none_or(|it| it.replicas.is_none()) {
        return "";
    }
    match &spec.placement {
        Some(placement) if placement.is_divided() => "they share the replicas",
        _ => "each runs all replicas",
    }
}

/// Reads an ObjectReference.
pub fn reference(reference: &Value) -> ObjectKey {
    let [kind, namespace, name] = ["kind", "namespace", "name"].map(|it| text(reference, it));
    ObjectKey::new(group(reference), kind, namespace, name)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(mut report: Value, tone: Tone, counts: &str) {
        report["clusterName"] = "c2".into();
        let binding = Binding::of(&json!({"status": {"aggregatedStatus": [report]},
            "spec": {"resource": {"kind": "Deployment"},
                "clusters": [{"name": "c10", "replicas": 1}, {"name": "c2", "replicas": 3}]}}));
        let share = binding.on("c2").unwrap();
        assert_eq!((share.tone(), share.counts().as_str()), (tone, counts));
        assert_eq!(binding.shares[1].counts(), "0/1", "c10 has not reported");
    }

    #[test]
    fn share_has_ready_and_desired_replicas() {
        let report = |state, ready| {
            json!({"applied": true, "state": state,
            "status": {"replicas": 5, "readyReplicas": ready}})
        };
        check(report("InProgress", 2), Tone::Busy, "2/3");
        check(report("Unknown", 5), Tone::Warn, "?/3");
        check(report("Current", 5), Tone::Good, "5/5");
        check(json!({"applied": false, "health": "Unhealthy"}), Tone::Bad, "0/3");
    }

    #[test]
    fn unreadable_binding_gives_its_template_a_status() {
        let binding = Binding::of(&json!({"spec": {"resource": {"name": "web"}, "clusters": 1}}));
        assert_eq!(binding.template.name, "web");
        assert!(binding.status().text.starts_with("unreadable: invalid type"));
    }
}
