//! The instructions that travel beside a manifest.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::well_known;
use kogge_sync::node_ports::NodePort;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Instructions for the agent beside the manifest. Agents of older releases ignore them and apply
/// the manifest as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Handling {
    /// Fields of `spec` that are set only when the object is created, such as `replicas`. Later
    /// applies omit them, and the cluster keeps its own value.
    pub initial: Vec<String>,
    /// The agent neither creates nor changes nor deletes the object.
    pub suspended: bool,
    /// If a complete set lacks the object, the agent releases it ([`Release`](super::Desired::Release)) instead of
    /// deleting it. A [`Remove`](super::Desired::Remove) still deletes it.
    pub preserved: bool,
    /// `preserved` is set only for older agents, which would delete the object's data otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub holds_data: bool,
    /// JSON pointers of fields that others on the cluster may change, from Flux's `ignore` rules.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marks: Option<Arc<Marks>>,
    /// The ports that the hub has chosen for a Service. A port that the cluster has assigned stays.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub node_ports: Vec<NodePort>,
    /// The uid of the object on the hub, if it has one. Only the hub reads it.
    #[serde(skip)]
    pub uid: String,
}

/// Karmada's labels and annotations that name the object's policy and binding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Marks {
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
}

impl Marks {
    pub const LABELS: [&str; 4] = [
        well_known::POLICY_ID,
        well_known::CLUSTER_POLICY_ID,
        well_known::BINDING_ID,
        well_known::CLUSTER_BINDING_ID,
    ];
    pub const ANNOTATIONS: [&str; 3] =
        [well_known::POLICY_NAME, well_known::POLICY_NAMESPACE, well_known::CLUSTER_POLICY_NAME];
}

impl Handling {
    pub fn is_plain(&self) -> bool {
        self.initial.is_empty()
            && !self.suspended
            && !self.preserved
            && self.applies_like(&Self::default())
    }

    /// Compares the instructions that change the applied object, and are no part of its hash.
    pub fn applies_like(&self, other: &Self) -> bool {
        (&self.ignored, &self.marks, &self.node_ports)
            == (&other.ignored, &other.marks, &other.node_ports)
    }

    /// Whether the object's policy preserves it.
    pub fn is_preserved(&self) -> bool {
        self.preserved && !self.holds_data
    }

    /// Adds the labels and annotations that each applied object gets.
    pub(crate) fn mark(&self, object: &mut Value) {
        let metadata = &mut object["metadata"];
        metadata["labels"][well_known::MANAGED_LABEL] = "true".into();
        if self.is_preserved() {
            metadata["annotations"][well_known::PRESERVE_ON_DELETION] = "true".into();
        }
        let Some(Marks { labels, annotations }) = self.marks.as_deref() else { return };
        for (field, marks) in [("labels", labels), ("annotations", annotations)] {
            for (key, value) in marks {
                metadata[field][key] = value.as_str().into();
            }
        }
    }
}
