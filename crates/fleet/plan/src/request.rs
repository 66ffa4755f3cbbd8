//! The request for a plan.

use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The hub's route. It takes a [`Request`] by POST.
pub const PATH: &str = "/kogge/v1/plan";

/// `O` is the type of an object. The hub keeps each object as text until it needs the object.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request<O = Value> {
    Files(Files<O>),
    Revision(Revision),
    Approval(Approval),
    /// The switch of a Kustomization or a HelmRelease from templates to instances.
    Switch(ObjectKey),
    /// The end of the read-only mode of this cluster.
    Acceptance(String),
    /// The end of the hub's recovery.
    Recovery,
    /// The loss of the clusters that these terms select, such as `region=eu`.
    Loss(Vec<String>),
    /// The drain of such clusters.
    Drain(Vec<String>),
    /// The loss of each cluster, each zone and each region.
    Resilience,
}

/// An annotation that approves a held change, or that is another request to a staged rollout.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Approval {
    /// One object, or the Clusters of a failover.
    pub objects: Vec<ObjectKey>,
    pub annotation: String,
    pub value: String,
}

/// Objects that the caller would apply.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Files<O = Value> {
    pub manifests: Vec<Manifest<O>>,
    /// The namespace of objects that specify none.
    pub namespace: String,
    /// `None` selects kubectl for objects that it has applied, and `kogge apply` for the others.
    pub field_manager: Option<String>,
}

/// An object, and its file and line as `web.yaml:12`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest<O = Value> {
    pub value: O,
    pub place: String,
}

/// A revision that the hub's Kustomizations would apply.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revision {
    /// A branch, a tag, a full reference or a commit.
    pub name: String,
    /// `NAME` or `NAMESPACE/NAME`. `None` selects all that the caller may read.
    pub kustomization: Option<String>,
}
