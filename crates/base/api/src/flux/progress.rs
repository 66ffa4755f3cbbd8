//! The records of an owner's runs. Removals learn from them what else a commit or a request has changed,
//! and rollouts which revision has run. A merge patch writes them, so no field is ever left out.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::schema::HasSchema;

/// The last run that has applied all objects, whether or not they are healthy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Applied {
    /// Generation of that run.
    pub generation: i64,
    /// Revision of its source, or version of its chart.
    pub revision: String,
    /// Hash of its objects.
    pub digest: String,
    /// End of the first run. Missing if an earlier version of kogge has made it.
    pub first_time: Option<Timestamp>,
    /// End of the last run that had other objects than the one before.
    pub change_time: Option<Timestamp>,
    /// Time of the commit or the request that has caused that change.
    pub request_time: Option<Timestamp>,
    /// Objects of an instance that are data.
    #[schema(each("Id in the inventory."))]
    pub data: Vec<String>,
}

/// The commit or the request that is not carried out yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct OpenRequest {
    /// Time at which it has reached the hub.
    pub time: Timestamp,
    /// Cause of its removals. Only those of Person delete data.
    pub cause: RequestCause,
    /// Whether it deletes this object itself.
    pub is_deletion: bool,
    /// Whether that deletion comes from Git or from a chart, and not from a person's request to the hub.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_from_git: bool,
    /// Kustomizations and HelmReleases that have written this object.
    #[schema(each("Kind, namespace and name."))]
    pub writers: Vec<String>,
}

/// The cause of a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum RequestCause {
    #[default]
    Person,
    Labels,
    NewRelease,
    Unknown,
    HeldBeforeUpgrade,
}

/// The revision of a staged rollout with which an instance has last run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StageRun {
    /// Number of the revision.
    pub revision: u32,
    /// Whether the run had to keep all objects, after an automatic undo.
    pub keeps_objects: bool,
    /// Revisions of the artifacts that the run has read.
    pub sources: String,
}

/// A switch from templates to instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Switch {
    /// Step that runs now.
    pub phase: SwitchPhase,
    /// Time of the request.
    pub start_time: Timestamp,
    /// Templates whose copies pass to the instances.
    #[schema(each("Id as in the inventory."))]
    pub objects: Vec<String>,
    /// Clusters that have copies.
    #[schema(each("Name of a cluster."))]
    pub clusters: Vec<String>,
    /// Hash of the spec, the source and the overrides at the request. Empty if the clusters are ahead of the hub.
    pub inputs: String,
    /// Release that the clusters keep until a rollout gives them another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<KeptRelease>,
}

/// A Helm release that instances take over as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KeptRelease {
    /// Number of its revision in Helm's history.
    pub version: i64,
    /// Digest of that revision. A new install has the same numbers again.
    pub digest: String,
    /// Version of its chart.
    pub chart_version: String,
    /// Clusters on which overrides have changed its templates. Helm's record lacks these changes.
    #[schema(each("Name of a cluster."))]
    pub overridden_on: Vec<String>,
    /// Digest of its chart. Empty if the spec or an override asks for another release.
    pub chart_digest: String,
}

/// The steps of a switch, in their order.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
pub enum SwitchPhase {
    #[default]
    Marking,
    Claiming,
    Releasing,
}
