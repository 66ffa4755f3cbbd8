//! The resources that the pods of a placed workload need.

use std::collections::BTreeMap;

use kogge_model::{ResourceName, Resources};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::schema::{HasSchema, quantities, text};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(field("priorityClassName", text("Priority class.")))]
pub struct ReplicaRequirements {
    /// Resource requests of one replica.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(deserialize_with = "kogge_model::json::quantity_texts")]
    #[schema(with(quantities))]
    pub resource_request: BTreeMap<String, String>,
    /// Node selector, affinity and tolerations of a replica.
    #[serde(skip_serializing_if = "Option::is_none")]
    // Untyped, because kogge does not read the claim, and a stored binding must keep it unchanged.
    pub node_claim: Option<Value>,
    /// Namespace of the quota that applies.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
}

/// A kind of pods.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Component {
    /// Name of the component.
    pub name: String,
    /// Number of its pods.
    pub replicas: u32,
    /// Requirements of one pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica_requirements: Option<ReplicaRequirements>,
}

impl ReplicaRequirements {
    /// The requests of one pod. An invalid quantity leaves all out.
    pub fn requests(requirements: Option<&Self>) -> Resources {
        let list = serde_json::json!(requirements.map(|it| &it.resource_request));
        let mut one = Resources::from_value(&list).unwrap_or_default();
        one.set(&ResourceName::Pods, 1);
        one
    }
}

impl Component {
    /// The requests of one of its pods.
    pub fn requests(&self) -> Resources {
        ReplicaRequirements::requests(self.replica_requirements.as_ref())
    }

    /// The requests of all pods of the components.
    pub fn sum(all: &[Self]) -> Resources {
        let mut sum = Resources::default();
        for it in all {
            sum.add(&it.requests().times(it.replicas.into()));
        }
        sum
    }
}
