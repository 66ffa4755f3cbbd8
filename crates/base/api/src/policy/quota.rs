//! `FederatedResourceQuota`: limits of a namespace in the whole fleet and on single clusters.

use crate::{
    Kind,
    kind::POLICIES,
    row::{Column, Row},
};
use crate::{
    condition::conditions,
    schema::{Schema, list, map, object, quantity, text},
};

pub(super) fn row() -> Row {
    let kind =
        Kind::namespaced(POLICIES, "v1alpha1", "FederatedResourceQuota", "federatedresourcequotas");
    let about = "Limits a namespace in the whole fleet.";
    Row {
        categories: &["karmada-io"],
        columns: vec![
            Column::text("OVERALL", ".status.overall"),
            Column::text("OVERALL_USED", ".status.overallUsed"),
        ],
        ..Row::new(kind, about, spec(), status())
    }
}

fn amounts(about: &str) -> Schema {
    map(about, quantity("Amount of the resource."))
}

fn spec() -> Schema {
    let assignment = [
        ("clusterName", text("Name of the cluster.")),
        ("hard", amounts("Limits of the ResourceQuota on this cluster.")),
    ];
    let assignment = object("A cluster's share.", assignment).required(&["clusterName", "hard"]);
    let fields = [
        ("overall", amounts("Limits for all clusters together. Placement enforces them.")),
        ("staticAssignments", list("Clusters that get a ResourceQuota.", assignment)),
    ];
    object("The limits.", fields).required(&["overall"])
}

fn status() -> Schema {
    let cluster = [
        ("clusterName", text("Name of the cluster.")),
        ("hard", amounts("Limits that the cluster enforces.")),
        ("used", amounts("Usage that the cluster reports.")),
    ];
    let cluster = object("A cluster's report.", cluster).required(&["clusterName"]);
    let fields = [
        ("overall", amounts("Limits in force.")),
        ("overallUsed", amounts("Usage in the whole fleet.")),
        ("aggregatedStatus", list("Status of the ResourceQuota on each cluster.", cluster)),
        ("conditions", conditions()),
    ];
    object("The usage.", fields)
}
