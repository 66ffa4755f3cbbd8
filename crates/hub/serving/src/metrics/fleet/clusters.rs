//! The series of a Cluster: its properties, conditions and capacity. Pure.

use kogge_api::{
    Condition, condition, find_condition,
    fleet::{Cluster, ResourceSummary, SyncMode},
};

use super::series::{Family, Series, amount};

const INFO: Family = ("kogge_cluster_info", "Properties of a cluster.");
const READY: Family = ("kogge_cluster_ready", "Whether the condition Ready of a cluster is true.");
const CONDITION: Family =
    ("kogge_cluster_condition", "The present status and reason of each condition of a cluster.");
const ALLOCATABLE: Family =
    ("kogge_cluster_allocatable", "The capacity of a cluster's schedulable nodes.");
const REQUESTED: Family = ("kogge_cluster_requested", "The requests of a cluster's pods on nodes.");
const PENDING: Family =
    ("kogge_cluster_pending_requests", "The requests of a cluster's pods that wait for a node.");

pub(super) struct ClusterSummary {
    pub is_dead: bool,
    pub series: Series,
}

impl ClusterSummary {
    pub fn of(cluster: &Cluster) -> Self {
        let spec = &cluster.spec;
        let status = &cluster.status;
        let name = ("cluster", cluster.metadata.name.as_str());
        let holds = |kind| find_condition(&status.conditions, kind).is_some_and(Condition::is_true);
        let mode = match spec.sync_mode {
            SyncMode::Push => "Push",
            SyncMode::Pull => "Pull",
        };
        let info = [
            name,
            ("version", &status.kubernetes_version),
            ("mode", mode),
            ("provider", &spec.provider),
            ("region", &spec.region),
        ];
        let mut series = Series::default();
        series.add(INFO, &info, 1);
        series.add(READY, &[name], holds(condition::READY));
        for condition in &status.conditions {
            series.add_condition(CONDITION, &[name], condition);
        }
        if let Some(summary) = &status.resource_summary {
            add_capacity(&mut series, &cluster.metadata.name, summary);
        }
        Self { is_dead: holds(condition::DEAD), series }
    }
}

/// Each resource of the nodes is in all three families, so that a ratio of them has a result.
fn add_capacity(series: &mut Series, cluster: &str, summary: &ResourceSummary) {
    let families = [
        (ALLOCATABLE, &summary.allocatable),
        (REQUESTED, &summary.allocated),
        (PENDING, &summary.allocating),
    ];
    for (family, amounts) in families {
        let zeros = summary.allocatable.keys().map(|name| (name, 0.0));
        let amounts = amounts.iter().filter_map(|(name, it)| Some((name, amount(it)?)));
        for (name, value) in zeros.chain(amounts) {
            let resource = name.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
            let labels = [("cluster", cluster), ("resource", &resource), ("unit", unit(name))];
            series.add(family, &labels, value);
        }
    }
}

fn unit(resource: &str) -> &'static str {
    match resource {
        "cpu" => "core",
        "memory" | "storage" | "ephemeral-storage" => "byte",
        _ if resource.starts_with("hugepages-") => "byte",
        _ => "integer",
    }
}
