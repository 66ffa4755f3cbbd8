//! The marks of an instance: an object of Flux's kinds that the hub runs for one cluster.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_model::{
    ObjectKey, object,
    well_known::{CLUSTER_LABEL, HELM_RELEASE_NAME, KUSTOMIZATION_NAME},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Artifact, KeptRelease};
use crate::ObjectMeta;
use crate::schema::HasSchema;

/// With `true` on a Kustomization or a HelmRelease, the hub never runs it for the fleet. With
/// `false` on a policy, the policy makes no instances.
pub const INSTANCES: &str = "kogge.dev/instances";
/// The annotation that makes an object an instance. See [`Instance::home`].
pub const INSTANCE_HOME: &str = "kogge.dev/instance-home";
/// The name of the parent, on an instance that a policy has made.
pub const INSTANCE_OF: &str = "kogge.dev/instance-of";
/// The annotation with an [`InstanceStage`], as JSON.
pub const INSTANCE_STAGE: &str = "kogge.dev/instance-stage";
/// With `true`, the last policy of an instance's parent had `preserveResourcesOnDeletion`.
pub const INSTANCE_PRESERVED: &str = "kogge.dev/instance-preserved";
/// The annotation of a parent with the clusters whose root only names the settings of Git. It has names or
/// patterns, separated by commas.
pub const BOOTSTRAP_HELD: &str = "kogge.dev/bootstrap-held";
/// The annotation of a HelmRelease with the clusters that have run the hooks of its install.
pub const HOOKS_RAN_ON: &str = "kogge.dev/hooks-ran-on";
/// The annotation of a root with the settings that it has read from Git.
pub const BOOTSTRAP_FOUND: &str = "kogge.dev/bootstrap-found";

/// Labels of a cluster, as an instance has last seen them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterLabels {
    /// Hash of the labels.
    pub hash: String,
    /// Instance at the top of those that have written this one. Another one counts as a change too.
    pub root: String,
    /// Time of a change that may yet change the instance's objects. Data that it removes is left.
    pub changed_at: Option<Timestamp>,
}

/// The revision of a staged rollout that an instance runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct InstanceStage {
    pub revision: u32,
    /// The artifacts that replace the newest ones of their sources, by [`InstanceStage::id`].
    pub sources: BTreeMap<String, Artifact>,
    /// Later artifacts, from which the unstaged Secrets and ConfigMaps come.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unstaged: BTreeMap<String, Artifact>,
    /// The rollout was undone, so this revision also reaches a closed cluster.
    #[serde(rename = "undo", skip_serializing_if = "std::ops::Not::not")]
    pub is_undo: bool,
    /// No person has agreed to the undo yet, so objects that this revision lacks stay.
    #[serde(rename = "keep", skip_serializing_if = "std::ops::Not::not")]
    pub keeps_objects: bool,
    /// The cluster has run a later revision, so the Jobs of this one must not start again.
    #[serde(rename = "back", skip_serializing_if = "std::ops::Not::not")]
    pub has_gone_back: bool,
    /// The release that the instance has taken over from templates. It counts instead of the spec.
    #[serde(rename = "release", skip_serializing_if = "Option::is_none")]
    pub kept_release: Option<KeptRelease>,
}

impl InstanceStage {
    pub fn kept_release(metadata: &ObjectMeta) -> Option<KeptRelease> {
        Self::of_metadata(metadata)?.kept_release
    }

    pub fn of(object: &Value) -> Option<Self> {
        Instance::of(object)?;
        serde_json::from_str(object::annotation(object, INSTANCE_STAGE)?).ok()
    }

    pub fn of_metadata(metadata: &ObjectMeta) -> Option<Self> {
        Instance::of_metadata(metadata)?;
        serde_json::from_str(metadata.annotations.get(INSTANCE_STAGE)?).ok()
    }

    pub fn id(source: &ObjectKey) -> String {
        format!("{}/{}/{}", source.kind, source.namespace, source.name)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Instance<'a> {
    /// The name without the cluster. Releases and labels on the cluster have it.
    pub name: &'a str,
    pub cluster: &'a str,
    /// The only namespace of the hub in which the instance reads ConfigMaps and Secrets.
    pub home: &'a str,
}

impl<'a> Instance<'a> {
    pub fn of(object: &'a Value) -> Option<Self> {
        let home = object::annotation(object, INSTANCE_HOME)?;
        Self::new(object::name(object), object::label(object, CLUSTER_LABEL)?, home)
    }

    pub fn of_metadata(metadata: &'a ObjectMeta) -> Option<Self> {
        let home = metadata.annotations.get(INSTANCE_HOME)?;
        Self::new(&metadata.name, metadata.labels.get(CLUSTER_LABEL)?, home)
    }

    fn new(on_hub: &'a str, cluster: &'a str, home: &'a str) -> Option<Self> {
        Some(Self { name: on_hub.strip_suffix(cluster)?.strip_suffix('.')?, cluster, home })
    }

    /// Whether the hub could write this instance again. That excludes one that a takeover from Flux
    /// has made from an object outside Git, and a suspended one.
    pub fn is_derived(object: &Value) -> bool {
        Self::has_writer(object) && object["spec"]["suspend"] != true
    }

    /// Whether a parent, a Kustomization, a chart or a generator writes this instance.
    pub fn has_writer(object: &Value) -> bool {
        let Some(instance) = Instance::of(object) else { return false };
        // Flux on a cluster has set this label to a plain name.
        let release = object::label(object, HELM_RELEASE_NAME);
        object::annotation(object, INSTANCE_OF).is_some()
            || object::label(object, KUSTOMIZATION_NAME).is_some()
            || release.is_some_and(|it| Instance::new(it, instance.cluster, "").is_some())
            || object["kind"] == "ExternalArtifact"
    }

    /// `NAME.CLUSTER`
    pub fn name_on_hub(name: &str, cluster: &str) -> String {
        format!("{name}.{cluster}")
    }

    /// The name of any object on its cluster.
    pub fn plain_name(metadata: &'a ObjectMeta) -> &'a str {
        Self::of_metadata(metadata).map_or(&metadata.name, |it| it.name)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_active_instance_with_a_writer_is_derived() {
        let mut it = json!({"metadata": {"name": "dns.eu", "labels": {CLUSTER_LABEL: "eu"},
            "annotations": {INSTANCE_HOME: "addons"}}});
        assert!(!Instance::is_derived(&it));
        it["metadata"]["labels"][KUSTOMIZATION_NAME] = "root.eu".into();
        assert!(Instance::is_derived(&it));
        it["spec"]["suspend"] = true.into();
        assert!(!Instance::is_derived(&it));
    }
}
