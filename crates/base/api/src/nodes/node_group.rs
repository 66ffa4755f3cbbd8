//! `NodeGroup`: equal nodes that a provider can add and remove. Stored on the member clusters.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::share::DECIMAL;
use crate::{
    Condition,
    fleet::Taint,
    kind,
    meta::{Object, is_zero},
    row::{Column, Row},
    schema::{HasSchema, quantities},
};

pub type NodeGroup = Object<NodeGroupSpec, NodeGroupStatus>;

/// The types of the conditions that are True while the provider cannot start a requested instance.
pub const OUT_OF_STOCK: &str = "OutOfStock";
pub const OUT_OF_QUOTA: &str = "OutOfQuota";

/// The type of the condition that is True while the provider replaces the nodes of the group.
pub const UPDATING: &str = "Updating";

/// Size and nodes of the group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["provider", "maxSize", "template"]))]
pub struct NodeGroupSpec {
    /// Provider of the nodes: simulator, program, cluster-api, aws or grpc.
    pub provider: String,
    /// Smallest number of nodes.
    #[schema(default(0))]
    pub min_size: u32,
    /// Largest number of nodes.
    pub max_size: u32,
    /// Requested number of nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub desired_size: Option<u32>,
    /// Properties of a new node.
    pub template: NodeTemplate,
    /// Price of one node for an hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(pattern(DECIMAL))]
    pub price: Option<String>,
    /// With the expander Priority, groups with a higher number are used first. The default is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<i64>,
    /// Instances that the provider removes. They do not count towards desiredSize.
    ///
    /// A lower size alone leaves the choice to the provider, so both change in one write.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Id of an instance."))]
    pub remove_instances: Vec<String>,
}

/// A node of the group before it exists.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["capacity"]))]
pub struct NodeTemplate {
    /// Labels of the node.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("Value."))]
    pub labels: BTreeMap<String, String>,
    /// Taints of the node.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub taints: Vec<Taint>,
    /// Capacity of the node.
    #[serde(deserialize_with = "kogge_model::json::quantity_texts")]
    #[schema(with(quantities))]
    pub capacity: BTreeMap<String, String>,
}

/// Present nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeGroupStatus {
    /// Last generation whose size the provider has reached.
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    /// Number of ready nodes.
    pub ready_nodes: u32,
    /// Number of requested nodes that are not ready yet.
    pub coming_nodes: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// All instances, also those that are only requested.
    ///
    /// `None` if the provider does not list them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instances: Option<Vec<Instance>>,
}

/// A machine of the group, or the request for one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["id", "state"]))]
pub struct Instance {
    /// The spec.providerID of its Node. No later instance has the same.
    pub id: String,
    /// Requested until the machine exists, then Running, then Deleting.
    pub state: InstanceState,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum InstanceState {
    #[default]
    Requested,
    Running,
    Deleting,
}

pub(super) fn row() -> Row {
    let about = "Equal nodes that a provider can add and remove.";
    Row {
        short_names: &["ng"],
        categories: &["fleet"],
        columns: vec![
            Column::text("Provider", ".spec.provider"),
            Column::integer("Min", ".spec.minSize"),
            Column::integer("Max", ".spec.maxSize"),
            Column::integer("Desired", ".spec.desiredSize"),
            Column::integer("Ready", ".status.readyNodes"),
            Column::age(),
            Column::status(),
            Column::text("Price", ".spec.price").wide(),
        ],
        ..Row::new(kind::NODE_GROUP, about, NodeGroupSpec::schema(), NodeGroupStatus::schema())
    }
}

/// Returns the CustomResourceDefinition that a cluster needs for NodeGroups.
pub fn definition() -> Value {
    let row = row();
    let columns: Vec<Value> = row
        .columns
        .iter()
        .map(|column| {
            json!({"name": column.name, "type": column.kind.as_str(), "jsonPath": column.path,
                "priority": column.priority})
        })
        .collect();
    let mut version = json!({
        "name": row.version, "served": true, "storage": true,
        "schema": {"openAPIV3Schema": row.schema}, "additionalPrinterColumns": columns,
    });
    if row.has_status {
        version["subresources"] = json!({"status": {}});
    }
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{}.{}", row.plural, row.group)},
        "spec": {
            "group": row.group, "scope": if row.namespaced { "Namespaced" } else { "Cluster" },
            "names": {"kind": row.kind, "listKind": format!("{}List", row.kind),
                "plural": row.plural, "singular": row.singular,
                "shortNames": row.short_names, "categories": row.categories},
            "versions": [version],
        },
    })
}
