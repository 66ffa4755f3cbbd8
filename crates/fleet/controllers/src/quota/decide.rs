//! Decides the ResourceQuotas and the status of a FederatedResourceQuota. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_agent::link::{Mode, Outcome};
use kogge_api::{
    Condition, ObjectMeta, condition,
    policy::{ClusterQuotaStatus, FederatedResourceQuota, QuotaStatus, ResourceList},
    reason, set_condition,
};
use kogge_model::Resources;
use kogge_placement::{Cluster, trust::Exclusion};
use kogge_state::{
    quotas::usage::{self, Amounts},
    reports::ObjectReport,
    works::{
        desired::WorksByCluster,
        render::{self, Variant},
    },
};
use serde::Deserialize as _;
use serde_json::{Value, json};

const NOT_APPLIED: &str = "NotApplied";
const SUCCESS: &str = "Success";
const UNCOUNTED_OVERRIDES: &str = "UncountedOverrides";

/// The most clusters or workloads that a condition names.
const MAX_NAMED: usize = 10;

#[derive(Default)]
pub(super) struct Observed<'a> {
    pub quota: FederatedResourceQuota,
    /// As its author wrote it.
    pub namespace: Option<Value>,
    /// No object of this namespace may put a ResourceQuota on a cluster.
    pub is_reserved: bool,
    pub clusters: &'a [Cluster],
    /// The reports about the ResourceQuota, by cluster.
    pub reports: BTreeMap<String, ObjectReport>,
    /// The usage of all bindings in the namespace.
    pub used: Resources,
    /// Copies that overrides make larger than their binding, such as `Deployment shop/web on eu`.
    pub enlarged: Vec<String>,
    pub now: Timestamp,
}

pub(super) struct Plan {
    pub by_cluster: WorksByCluster,
    pub status: QuotaStatus,
}

pub(super) fn decide(seen: &Observed<'_>) -> Plan {
    let ObjectMeta { name, namespace, .. } = &seen.quota.metadata;
    let mut by_cluster = WorksByCluster::new();
    let mut problems = Vec::new();
    for assignment in &seen.quota.spec.static_assignments {
        let cluster = assignment.cluster_name.as_str();
        if let Some(why) = exclusion(seen, cluster) {
            problems.push(format!("{cluster}: {why}"));
            continue;
        }
        let manifest = json!({"apiVersion": "v1", "kind": "ResourceQuota",
            "metadata": {"name": name, "namespace": namespace},
            "spec": {"hard": canonical(&usage::amounts(&assignment.hard))}});
        let work = render::render(&manifest, Mode::Abort, &Variant::default());
        let report = seen.reports.get(cluster).filter(|it| it.hash == work.hash);
        problems.extend(match report.and_then(|it| it.outcome.as_ref()) {
            Some(Outcome::Applied) => None,
            Some(Outcome::Conflict(why) | Outcome::Failed(why)) => {
                Some(format!("{cluster}: {why}"))
            }
            None => Some(format!("{cluster}: no report yet")),
        });
        let companion = (namespace != "default")
            .then(|| render::namespace(namespace, seen.namespace.as_ref(), &Variant::default()));
        by_cluster.insert(cluster.to_owned(), companion.into_iter().chain([work]).collect());
    }
    let clusters: Vec<_> = by_cluster.keys().filter_map(|it| cluster_status(seen, it)).collect();
    let overall = usage::amounts(&seen.quota.spec.overall);
    let status = QuotaStatus {
        overall: canonical(&overall),
        overall_used: canonical(&used(seen, &overall, &clusters)),
        aggregated_status: clusters,
        conditions: conditions(seen, &problems),
    };
    Plan { by_cluster, status }
}

/// The reason why a cluster gets no ResourceQuota.
fn exclusion(seen: &Observed<'_>, cluster: &str) -> Option<&'static str> {
    let Some(cluster) = seen.clusters.iter().find(|it| it.name == cluster && !it.deleting) else {
        return Some("it is not in the fleet");
    };
    let exclusion = cluster.exclusion(Some(&seen.quota.metadata.namespace));
    let is_reserved = seen.is_reserved || matches!(exclusion, Some(Exclusion::Reserved(_)));
    is_reserved.then_some("the namespace is reserved")
}

fn canonical(amounts: &Amounts) -> ResourceList {
    amounts.iter().map(|(name, it)| (name.clone(), it.to_string())).collect()
}

/// A cluster keeps its stored entry until it reports to this hub.
fn cluster_status(seen: &Observed<'_>, cluster: &str) -> Option<ClusterQuotaStatus> {
    let mut stored = seen.quota.status.aggregated_status.iter();
    let reported = seen.reports.get(cluster).and_then(|it| it.status.as_ref());
    let reported = reported.map(|it| ClusterQuotaStatus::deserialize(it).unwrap_or_default());
    let status = reported.as_ref().or_else(|| stored.find(|it| it.cluster_name == cluster))?;
    let [hard, used] = [&status.hard, &status.used].map(|it| canonical(&usage::amounts(it)));
    Some(ClusterQuotaStatus { cluster_name: cluster.to_owned(), hard, used })
}

/// The hub's own count of each resource, or else the sum of the clusters' reports.
fn used(seen: &Observed<'_>, overall: &Amounts, clusters: &[ClusterQuotaStatus]) -> Amounts {
    let reported = usage::sum(clusters.iter().map(|it| &it.used));
    let amount = |name: &String| {
        let counted = usage::counted(name).map(|it| seen.used.quantity(&it));
        Some((name.clone(), counted.or_else(|| reported.get(name).copied())?))
    };
    overall.keys().filter_map(amount).collect()
}

fn conditions(seen: &Observed<'_>, problems: &[String]) -> Vec<Condition> {
    let list = |all: &[String]| all[..all.len().min(MAX_NAMED)].join("; ");
    let reason = if problems.is_empty() { SUCCESS } else { NOT_APPLIED };
    let mut wanted = vec![Condition::new("Applied", problems.is_empty(), reason, list(problems))];
    if !seen.enlarged.is_empty() {
        let message = format!("overrides add uncounted pods or requests: {}", list(&seen.enlarged));
        wanted.push(Condition::new("Bypassed", true, UNCOUNTED_OVERRIDES, message));
    }
    let unenforced = usage::unenforced(&seen.quota.spec);
    wanted.extend(
        unenforced.map(|it| Condition::new(condition::UNSUPPORTED, true, reason::NOT_ACTED_ON, it)),
    );
    let mut all = seen.quota.status.conditions.clone();
    all.retain(|old| wanted.iter().any(|it| it.kind == old.kind));
    for condition in wanted {
        set_condition(&mut all, condition, seen.now);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(clusters: &[Cluster]) -> Observed<'_> {
        let share = |name| json!({"clusterName": name, "hard": {"services": 2}});
        let quota = json!({"metadata": {"name": "team", "namespace": "shop"}, "spec": {
            "overall": {"cpu": 2, "services": 4}, "staticAssignments": [share("us"), share("eu")]}});
        let quota = kogge_api::read(&quota).unwrap();
        Observed { quota, clusters, used: Resources::new(500, 1), ..Observed::default() }
    }

    fn cluster(name: &str) -> Cluster {
        Cluster { name: name.into(), ..Cluster::default() }
    }

    #[test]
    fn reported_usage_is_added_up_and_outlasts_a_restart() {
        let clusters = ["eu", "us"].map(cluster);
        let mut seen = seen(&clusters);
        let status = Some(json!({"used": {"services": "1", "cpu": "9"}}));
        let report = ObjectReport { status, ..ObjectReport::default() };
        seen.reports = ["eu", "us"].map(|it| (it.to_owned(), report.clone())).into();
        seen.quota.status = decide(&seen).status;
        assert_eq!(json!(seen.quota.status.overall_used), json!({"cpu": "500m", "services": "2"}));
        seen.reports.clear();
        assert_eq!(decide(&seen).status, seen.quota.status);
    }

    #[test]
    fn unknown_cluster_and_reserved_namespace_get_no_resource_quota() {
        let clusters = [Cluster { trust: cluster("eu").trust.reserving("shop"), ..cluster("eu") }];
        let plan = decide(&seen(&clusters));
        assert!(plan.by_cluster.is_empty());
        let want = "us: it is not in the fleet; eu: the namespace is reserved";
        assert_eq!(plan.status.conditions[0].message, want);
    }
}
