//! Nodes, reduced to the fields that the planners use.

use crate::{
    Effect, Error, Labels, Resources, Taint, labels_of,
    well_known::{ARCH_LABEL, INSTANCE_TYPE_LABEL, OS_LABEL, ZONE_LABEL},
};
use jiff::Timestamp;
use serde_json::Value;

/// Old and new names of the same label.
const ALIASES: [(&str, &str); 5] = [
    ("beta.kubernetes.io/os", OS_LABEL),
    ("beta.kubernetes.io/arch", ARCH_LABEL),
    ("beta.kubernetes.io/instance-type", INSTANCE_TYPE_LABEL),
    ("failure-domain.beta.kubernetes.io/zone", ZONE_LABEL),
    ("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"),
];

/// Adds the other name of each well-known label, so that selectors match by the old and the new
/// name.
pub fn add_aliases(labels: &mut Labels) {
    for (old, new) in ALIASES {
        if let Some(value) = labels.get(new).cloned() {
            labels.entry(old.to_owned()).or_insert(value);
        } else if let Some(value) = labels.get(old).cloned() {
            labels.insert(new.to_owned(), value);
        }
    }
}

/// A node, or the template of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Node {
    /// `metadata.name`.
    pub name: String,
    /// Labels, well-known ones under both names.
    pub labels: Labels,
    /// `metadata.annotations`.
    pub annotations: Labels,
    /// `metadata.creationTimestamp`.
    pub created: Timestamp,
    /// `spec.providerID`, or empty.
    pub provider_id: String,
    /// `spec.taints`.
    pub taints: Vec<Taint>,
    /// `status.allocatable`.
    pub allocatable: Resources,
    /// The node is cordoned.
    pub unschedulable: bool,
    /// The node's condition `Ready` is True.
    pub ready: bool,
    /// The node's condition `Ready` is Unknown: its kubelet no longer reports.
    pub lost: bool,
    /// The node has the role or the taint of a control plane node.
    pub control_plane: bool,
}

impl Node {
    /// Reads a `v1.Node`.
    pub fn from_value(v: &Value) -> Result<Self, Error> {
        const ROLES: [&str; 2] =
            ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];
        let name = v["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        let mut labels = labels_of(&v["metadata"]["labels"]);
        add_aliases(&mut labels);
        let taints = v["spec"]["taints"].as_array().into_iter().flatten();
        let taints: Vec<_> = taints
            .map(|t| Taint::from_value(t).map_err(|e| e.within("spec.taints")))
            .collect::<Result<_, _>>()?;
        let ready = crate::object::condition(v, "Ready");
        let ready_is = |status: &str| ready.is_some_and(|it| it["status"] == status);
        let tainted = |role: &&str| {
            taints.iter().any(|t| t.key == **role && t.effect != Effect::PreferNoSchedule)
        };
        Ok(Self {
            control_plane: ROLES.iter().any(|r| labels.contains_key(*r) || tainted(r)),
            allocatable: Resources::from_value(&v["status"]["allocatable"])
                .map_err(|e| e.within("status.allocatable"))?,
            unschedulable: v["spec"]["unschedulable"].as_bool().unwrap_or(false),
            ready: ready_is("True"),
            lost: ready_is("Unknown"),
            annotations: labels_of(&v["metadata"]["annotations"]),
            created: crate::json::time(&v["metadata"]["creationTimestamp"]).unwrap_or_default(),
            provider_id: crate::json::text(&v["spec"]["providerID"]).to_owned(),
            name,
            labels,
            taints,
        })
    }
}
