//! The rules: the clusters that a ClusterAutoscaler covers, and its status. Pure.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::{
    Condition, condition,
    nodes::{
        ClusterAutoscaler, ClusterAutoscalerSpec, ClusterAutoscalerStatus, ClusterNodeCounts, Mode,
        Share,
    },
    policy::ClusterAffinity,
    reason, set_condition,
};
use kogge_placement::Cluster;
use serde_json::{Value, json};

use super::shares::{self, HAS_HEADROOM, Load, WITHIN_BUDGET};

const ACTIVE: &str = "Active";
const NO_CLUSTERS: &str = "NoClusters";
const WAITING: &str = "Waiting";
const MOST_NAMED: usize = 5;

pub(super) struct Observed {
    pub now: Timestamp,
    pub autoscaler: ClusterAutoscaler,
    pub clusters: Arc<Vec<Cluster>>,
    /// The last report of each cluster's agent.
    pub reports: BTreeMap<String, Value>,
    /// The covered clusters. `None` while the headroom stays as it is.
    pub loads: Option<BTreeMap<String, Load>>,
}

/// Reasons in agents' reports that make the autoscaler unready, the worst first.
const UNREADY: [&str; 7] = [
    reason::INVALID_SPEC,
    reason::NODE_GROUPS_REFUSED,
    reason::OVERLAP,
    reason::CLUSTER_UNHEALTHY,
    reason::RIGHTS_MISSING,
    reason::MIN_AVAILABLE_NOT_REACHED,
    reason::ABOVE_MAX_AVAILABLE,
];

/// The clusters that an autoscaler covers. Without an affinity it covers all.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    affinity: Option<ClusterAffinity>,
    /// Only the mode Report works on a read-only cluster.
    only_reports: bool,
}

impl Coverage {
    /// Reads the affinity. An invalid one covers no cluster, and the error names the field and the
    /// cause.
    pub fn of(spec: &ClusterAutoscalerSpec) -> Result<Self, String> {
        let only_reports = spec.mode == Some(Mode::Report);
        let Some(affinity) = &spec.cluster_affinity else {
            return Ok(Self { affinity: None, only_reports });
        };
        match serde_path_to_error::deserialize(json!(affinity)) {
            Ok(affinity) => Ok(Self { affinity: Some(affinity), only_reports }),
            Err(error) => Err(format!("spec.clusterAffinity.{}: {}", error.path(), error.inner())),
        }
    }

    pub fn has(&self, cluster: &Cluster) -> bool {
        self.selects(cluster) && (self.only_reports || cluster.trust.may_write())
    }

    fn selects(&self, cluster: &Cluster) -> bool {
        self.affinity.as_ref().is_none_or(|it| kogge_placement::filter::matches(it, cluster))
    }
}

pub(super) fn decide(seen: &Observed) -> ClusterAutoscalerStatus {
    let autoscaler = &seen.autoscaler;
    let coverage = Coverage::of(&autoscaler.spec);
    let covers = |it: &&Cluster| coverage.as_ref().is_ok_and(|coverage| coverage.has(it));
    let covered: Vec<&Cluster> = seen.clusters.iter().filter(covers).collect();
    let counts: Vec<ClusterNodeCounts> = covered
        .iter()
        .filter_map(|cluster| {
            let report = seen.reports.get(&cluster.name)?.clone();
            let counts: ClusterNodeCounts = serde_json::from_value(report).ok()?;
            Some(ClusterNodeCounts { name: cluster.name.clone(), ..counts })
        })
        .collect();
    let silent: Vec<&str> = covered
        .iter()
        .map(|it| it.name.as_str())
        .filter(|name| !counts.iter().any(|it| it.name == *name))
        .collect();
    let mut conditions = autoscaler.status.conditions.clone();
    let ready = match &coverage {
        Err(message) => Condition::new(condition::READY, false, reason::INVALID_SPEC, message),
        Ok(coverage) => broken(&counts).unwrap_or_else(|| {
            let left_out =
                seen.clusters.iter().filter(|it| coverage.selects(it) && !coverage.has(it));
            let left_out: Vec<&str> = left_out.map(|it| it.name.as_str()).collect();
            with_read_only(ready(&autoscaler.spec, &covered, &silent), &left_out)
        }),
    };
    set_condition(&mut conditions, ready, seen.now);
    let managed: Vec<&Cluster> =
        covered.iter().copied().filter(|it| it.trust.may_write()).collect();
    let shares = divide(seen, &managed, &counts, &mut conditions);
    let sum =
        |of: fn(&ClusterNodeCounts) -> u32| counts.iter().map(of).fold(0, u32::saturating_add);
    ClusterAutoscalerStatus {
        observed_generation: autoscaler.metadata.generation,
        cluster_count: sum(|_| 1),
        current_node_count: sum(|it| it.current_node_count),
        new_node_count: sum(|it| it.new_node_count),
        clusters: counts,
        shares,
        conditions,
    }
}

/// Returns the shares of the covered clusters, and sets the conditions of budget and headroom.
fn divide(
    seen: &Observed,
    covered: &[&Cluster],
    counts: &[ClusterNodeCounts],
    conditions: &mut Vec<Condition>,
) -> Vec<Share> {
    let spec = &seen.autoscaler.spec;
    let stored = &seen.autoscaler.status.shares;
    let has_budget = spec.fleet_budget.is_some();
    let has_headroom = spec.fleet_headroom.is_some();
    conditions.retain(|condition| match condition.kind.as_str() {
        WITHIN_BUDGET => has_budget,
        HAS_HEADROOM => has_headroom,
        _ => true,
    });
    let stored: BTreeMap<&String, &Share> = stored.iter().map(|it| (&it.name, it)).collect();
    let share = |cluster: &&Cluster| {
        let last = stored.get(&cluster.name);
        Share {
            name: cluster.name.clone(),
            budget: last.and_then(|it| it.budget).filter(|_| has_budget),
            held: last.and_then(|it| it.held).filter(|_| has_budget),
            headroom: last.and_then(|it| it.headroom.clone()).filter(|_| has_headroom),
        }
    };
    let mut all = covered.iter().filter(|_| has_budget || has_headroom).map(share).collect();
    if let Some(budget) = spec.fleet_budget {
        let condition;
        (all, condition) = shares::budget(budget, covered, counts, all, seen.now);
        set_condition(conditions, condition, seen.now);
    }
    if let Some(loads) = &seen.loads {
        set_condition(conditions, shares::headroom(&mut all, loads), seen.now);
    }
    all
}

/// Returns the worst reason that clusters report, with the message of each of them.
fn broken(counts: &[ClusterNodeCounts]) -> Option<Condition> {
    UNREADY.into_iter().find_map(|reason| {
        let reporting = counts.iter().filter(|it| it.reason == reason);
        let messages: Vec<String> =
            reporting.map(|it| format!("{}: {}", it.name, it.message)).collect();
        (!messages.is_empty())
            .then(|| Condition::new(condition::READY, false, reason, messages.join("; ")))
    })
}

/// Names the selected clusters that the autoscaler leaves out.
fn with_read_only(mut ready: Condition, clusters: &[&str]) -> Condition {
    if !clusters.is_empty() {
        let names = kogge_model::text::list(clusters, MOST_NAMED);
        let note = format!("only mode: Report works on read-only clusters ({names})");
        let covers_none = ready.reason == NO_CLUSTERS;
        ready.message = if covers_none { note } else { format!("{}; {note}", ready.message) };
    }
    ready
}

fn ready(spec: &ClusterAutoscalerSpec, covered: &[&Cluster], silent: &[&str]) -> Condition {
    if covered.is_empty() {
        return Condition::new(
            condition::READY,
            false,
            NO_CLUSTERS,
            "spec.clusterAffinity selects no cluster",
        );
    }
    if silent.is_empty() && spec.mode == Some(Mode::Report) {
        let clusters = kogge_model::text::count(covered.len(), "cluster");
        let message = format!("only reports on {clusters}, and changes no node");
        return Condition::new(condition::READY, true, reason::REPORT, message);
    }
    if silent.is_empty() {
        let message = format!("active on {}", kogge_model::text::count(covered.len(), "cluster"));
        return Condition::new(condition::READY, true, ACTIVE, message);
    }
    let message = format!("waiting for the first report of {}", silent.join(", "));
    Condition::new(condition::READY, false, WAITING, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(name: &str) -> Cluster {
        Cluster { name: name.into(), ..Cluster::default() }
    }

    fn seen(affinity: Option<&Value>, reports: &Value) -> Observed {
        let object = json!({
            "metadata": {"name": "ca", "generation": 2},
            "spec": {"clusterAffinity": affinity.cloned()},
        });
        Observed {
            now: Timestamp::UNIX_EPOCH,
            autoscaler: serde_json::from_value(object).expect("an autoscaler"),
            clusters: Arc::new(vec![cluster("a"), cluster("b")]),
            reports: serde_json::from_value(reports.clone()).expect("reports by cluster"),
            loads: None,
        }
    }

    #[track_caller]
    fn check(affinity: Option<&Value>, reports: &Value, names: &[&str], reason: &str) {
        let status = decide(&seen(affinity, reports));
        let found: Vec<&str> = status.clusters.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(found, names);
        assert_eq!(status.conditions[0].reason, reason);
        assert_eq!(status.observed_generation, 2);
    }

    #[test]
    fn status_waits_for_the_reports_of_all_covered_clusters() {
        let both = json!({"a": {"currentNodeCount": 1, "newNodeCount": 1}, "b": {}});
        check(None, &both, &["a", "b"], "Active");
        check(None, &json!({"a": {}}), &["a"], "Waiting");
        check(Some(&json!({"clusterNames": ["b"]})), &both, &["b"], "Active");
        check(Some(&json!({"clusterNames": ["c"]})), &both, &[], "NoClusters");
    }

    #[test]
    fn autoscaler_that_only_reports_is_not_active() {
        let mut seen = seen(None, &json!({"a": {}, "b": {}}));
        seen.autoscaler.spec.mode = Some(Mode::Report);
        let ready = &decide(&seen).conditions[0];
        assert!(ready.is_true() && ready.reason == "ReportOnly", "{ready:?}");
    }

    #[test]
    fn node_counts_of_all_clusters_are_summed() {
        let counts = |now: u32, new: u32| json!({"currentNodeCount": now, "newNodeCount": new});
        let status = decide(&seen(None, &json!({"a": counts(2, 5), "b": counts(4, 3)})));
        let sums = (status.cluster_count, status.current_node_count, status.new_node_count);
        assert_eq!(sums, (2, 6, 8));
    }

    #[test]
    fn invalid_affinity_covers_no_cluster() {
        let odd = json!({"labelSelector": {"matchExpressions": [
            {"key": "env", "operator": "Is", "values": ["prod"]}]}});
        let both = json!({"a": {}, "b": {}});
        check(Some(&odd), &both, &[], "InvalidSpec");
        let message = &decide(&seen(Some(&odd), &both)).conditions[0].message;
        let path = "spec.clusterAffinity.labelSelector.matchExpressions[0].operator: ";
        assert!(message.starts_with(path) && message.contains("NotIn"), "{message}");
    }

    #[test]
    fn worst_reason_of_all_clusters_is_shown() {
        let few = json!({"reason": "MinAvailableNotReached", "message": "2 of 3"});
        let odd = json!({"reason": "InvalidSpec", "message": "no"});
        check(None, &json!({"a": few, "b": odd}), &["a", "b"], "InvalidSpec");
        check(None, &json!({"b": few}), &["b"], "MinAvailableNotReached");
        let blind = json!({"reason": "NodeGroupsRefused", "message": "no"});
        check(None, &json!({"a": few, "b": blind}), &["a", "b"], "NodeGroupsRefused");
        check(None, &json!({"a": {"reason": "ScaleDown"}, "b": {}}), &["a", "b"], "Active");
        let message = &decide(&seen(None, &json!({"a": few, "b": few}))).conditions[0].message;
        assert_eq!(message, "a: 2 of 3; b: 2 of 3");
    }
}
