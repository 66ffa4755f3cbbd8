//! The spec of Karmada's override policies. Deserializes from `.spec` unchanged.

use std::collections::BTreeMap;

use kogge_api::policy::{ClusterAffinity, ResourceSelector};
use serde::Deserialize;
use serde_json::Value;

use crate::variables::texts_mut;

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OverrideSpec {
    /// An empty list selects every object.
    pub resource_selectors: Vec<ResourceSelector>,
    pub(super) override_rules: Vec<OverrideRule>,
    /// This field and the next are the deprecated form of a single rule.
    pub(super) target_cluster: Option<ClusterAffinity>,
    pub(super) overriders: Overriders,
}

impl OverrideSpec {
    /// The clusters and the overriders of each rule, in order.
    pub(super) fn rules(&self) -> impl Iterator<Item = (Option<&ClusterAffinity>, &Overriders)> {
        let single = (self.target_cluster.as_ref(), &self.overriders);
        let listed = self.override_rules.iter();
        let listed = listed.map(|it| (it.target_cluster.as_ref(), &it.overriders));
        listed.chain(self.override_rules.is_empty().then_some(single))
    }

    /// The field path of a rule, for messages.
    pub(super) fn rule_path(&self, index: usize) -> String {
        if self.override_rules.is_empty() {
            "spec".to_owned()
        } else {
            format!("spec.overrideRules[{index}]")
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct OverrideRule {
    target_cluster: Option<ClusterAffinity>,
    overriders: Overriders,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Overriders {
    pub image_overrider: Vec<ImageOverrider>,
    pub command_overrider: Vec<ListOverrider>,
    pub args_overrider: Vec<ListOverrider>,
    pub labels_overrider: Vec<MapOverrider>,
    pub annotations_overrider: Vec<MapOverrider>,
    pub field_overrider: Vec<FieldOverrider>,
    pub plaintext: Vec<PathOverrider>,
}

impl Overriders {
    /// The texts that may have variables of the cluster.
    pub fn values_mut(&mut self) -> Vec<&mut String> {
        let lists = self.command_overrider.iter_mut().chain(&mut self.args_overrider);
        let maps = self.labels_overrider.iter_mut().chain(&mut self.annotations_overrider);
        let documents = self.field_overrider.iter_mut();
        let patches = documents.flat_map(|it| it.json.iter_mut().chain(&mut it.yaml));
        let images = self.image_overrider.iter_mut().map(|it| &mut it.value);
        images
            .chain(lists.flat_map(|it| &mut it.value))
            .chain(maps.flat_map(|it| it.value.values_mut()))
            .chain(patches.chain(&mut self.plaintext).flat_map(|it| texts_mut(&mut it.value)))
            .collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum PatchOperator {
    Add,
    Remove,
    Replace,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
pub(super) struct ImageOverrider {
    pub predicate: Option<ImagePredicate>,
    pub component: ImageComponent,
    pub operator: PatchOperator,
    #[serde(default)]
    pub value: String,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
pub(super) struct ImagePredicate {
    pub path: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
pub(super) enum ImageComponent {
    Registry,
    Repository,
    /// The tag or the digest.
    Tag,
}

/// Changes the command or the arguments of a container.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ListOverrider {
    pub container_name: String,
    pub operator: PatchOperator,
    #[serde(default)]
    pub value: Vec<String>,
}

/// Changes labels or annotations.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub(super) struct MapOverrider {
    pub operator: PatchOperator,
    #[serde(default)]
    pub value: BTreeMap<String, String>,
}

/// Changes the JSON or YAML document in a string.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct FieldOverrider {
    pub field_path: String,
    pub json: Vec<PathOverrider>,
    pub yaml: Vec<PathOverrider>,
}

/// One operation of a JSON patch.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub(super) struct PathOverrider {
    #[serde(alias = "subPath")]
    pub path: String,
    pub operator: PatchOperator,
    #[serde(default)]
    pub value: Value,
}
