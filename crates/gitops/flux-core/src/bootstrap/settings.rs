//! Merges the settings of Git into the spec of a root. Pure.
//!
//! Git fills in the fields that the parent lacks. Lists and maps get the entries of both, and otherwise
//! the parent wins, so a commit cannot lift a limit that was set on the hub.

use std::collections::BTreeMap;

use kogge_api::{ObjectMeta, flux::InstanceStage};
use kogge_model::{json::is_set, object};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{FOUND, TAKEN, Variant};

const MAX_SWITCHES: usize = 10;

/// The settings that a root has read in Git.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// The parent's source and path. The settings are void once the parent names others.
    pub start: String,
    /// See [`super::Found::digest`].
    pub digest: String,
    /// Fields of a Kustomization's spec.
    pub fields: Map<String, Value>,
    pub variant: Option<Variant>,
    /// The spec of the source in Git, for controllers on the cluster.
    pub source: Value,
    /// By revision of a rollout: the variant that the root has left with it. An undo returns there.
    pub switches: BTreeMap<u32, Option<Variant>>,
}

/// The record of a merge.
#[derive(Serialize, Deserialize)]
pub struct Taken {
    /// The spec from the parent and the override policies.
    written: Value,
    pub settings: Settings,
}

impl Taken {
    /// Whether Git lists health checks for a root. They count even if the parent sets `spec.wait`.
    pub fn has_checks(root: &ObjectMeta) -> bool {
        let taken =
            root.annotations.get(TAKEN).and_then(|it| serde_json::from_str::<Self>(it).ok());
        let fields = taken.map(|it| it.settings.fields).unwrap_or_default();
        fields.contains_key("healthChecks") && !fields.get("wait").is_some_and(is_set)
    }

    pub fn of(root: &Value) -> Option<Self> {
        serde_json::from_str(object::annotation(root, TAKEN)?).ok()
    }
}

/// An instance without the settings of Git.
pub fn as_written(instance: &Value) -> Value {
    let mut written = instance.clone();
    if let Some(taken) = Taken::of(instance) {
        written["spec"] = taken.written;
        if let Some(all) = written["metadata"]["annotations"].as_object_mut() {
            all.retain(|name, _| name != TAKEN && name != super::VARIANT);
        }
    }
    written
}

impl Settings {
    /// Settings that change nothing.
    pub fn none(written: &Value) -> Self {
        let fields = ["/sourceRef/kind", "/sourceRef/namespace", "/sourceRef/name", "/path"];
        Self {
            start: fields.map(|it| object::text(&written["spec"], it)).join("/"),
            ..Self::default()
        }
    }

    pub fn recorded(root: &Value) -> Option<Self> {
        serde_json::from_str(object::annotation(root, FOUND)?).ok()
    }

    /// The start of a search in this stage.
    #[must_use]
    pub fn at(mut self, stage: Option<&InstanceStage>) -> Self {
        let Some(stage) = stage else { return Self { switches: BTreeMap::new(), ..self } };
        // Without an undo, later revisions are those of a former rollout.
        let mut later = self.switches.split_off(&stage.revision.saturating_add(1));
        if let Some((_, before)) = later.pop_first().filter(|_| stage.is_undo) {
            self.variant = before;
        }
        self
    }

    /// `start` is the result of [`Self::at`].
    pub fn record_switch(&mut self, start: Self, stage: Option<&InstanceStage>) {
        self.switches = start.switches;
        if let Some(stage) = stage.filter(|_| self.variant != start.variant) {
            self.switches.entry(stage.revision).or_insert(start.variant);
        }
        if self.switches.len() > MAX_SWITCHES {
            self.switches.pop_first();
        }
    }

    /// Changes the manifest of a root, unless the settings are void.
    pub fn merge_into(self, root: &mut Value) {
        if self.start != Self::none(root).start {
            return;
        }
        let written = root["spec"].clone();
        root["spec"] = self.merged(&written);
        if let Some(variant) = &self.variant {
            root["spec"]["sourceRef"]["name"] = variant.key().name.into();
            variant.mark(root);
        }
        let taken = Taken { written, settings: self };
        root["metadata"]["annotations"][TAKEN] = json!(taken).to_string().into();
    }

    fn merged(&self, written: &Value) -> Value {
        let mut spec = written.clone();
        for (name, value) in &self.fields {
            let deletes_more = name == "deletionPolicy" && written["prune"] != true;
            if name == "prune" {
                spec[name] = (spec[name] == true && *value == true).into();
            } else if is_set(value) && !deletes_more {
                fill(&mut spec[name], value);
            }
        }
        spec
    }

    /// The settings that change this spec, for a message.
    pub fn changes(&self, written: &Value) -> Vec<String> {
        let merged = self.merged(written);
        let changed = self.fields.keys().filter(|it| merged[*it] != written[*it]);
        let of_source = self.variant.iter().map(Variant::describe);
        of_source.chain(changed.map(|it| format!("spec.{it}"))).collect()
    }

    /// The fields in which this spec overrules a value of Git.
    pub fn overruled(&self, written: &Value) -> Vec<String> {
        let merged = self.merged(written);
        let lost = self.fields.iter().filter(|(name, value)| !covers(&merged[*name], value));
        lost.map(|(name, _)| format!("spec.{name}")).collect()
    }
}

/// The entries of Git come first in a list, since a later patch or variable wins.
fn fill(own: &mut Value, from_git: &Value) {
    match (own, from_git) {
        (own @ Value::Null, _) => *own = from_git.clone(),
        (Value::Array(own), Value::Array(others)) => {
            let new = others.iter().filter(|other| !own.iter().any(|it| covers(it, other)));
            *own = new.chain(own.iter()).cloned().collect();
        }
        (Value::Object(own), Value::Object(others)) => {
            for (name, other) in others {
                fill(own.entry(name).or_insert(Value::Null), other);
            }
        }
        _ => {}
    }
}

/// Whether a value has all that Git sets. It may have more, such as defaults.
fn covers(own: &Value, from_git: &Value) -> bool {
    match (own, from_git) {
        (Value::Array(own), Value::Array(others)) => {
            others.iter().all(|other| own.iter().any(|it| covers(it, other)))
        }
        (Value::Object(_), Value::Object(others)) => {
            others.iter().all(|(name, other)| covers(&own[name], other))
        }
        _ => own == from_git || own.is_null() && !is_set(from_git),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(root: &Value, fields: &Value) -> Settings {
        Settings { fields: fields.as_object().unwrap().clone(), ..Settings::none(root) }
    }

    #[test]
    fn git_adds_to_the_parent_and_lifts_none_of_its_limits() {
        let written = json!({"prune": false, "serviceAccountName": "small", "patches": ["hub", "both"],
            "postBuild": {"substitute": {"A": "hub"}}});
        let mut root = json!({"spec": written});
        let in_git = json!({"prune": true, "serviceAccountName": "large", "patches": ["git", "both"],
            "force": false, "postBuild": {"substitute": {"A": "git", "B": "git"}}});
        let found = settings(&root, &in_git);
        let mut overruled = found.overruled(&written);
        overruled.sort();
        assert_eq!(overruled, ["spec.postBuild", "spec.prune", "spec.serviceAccountName"]);

        found.merge_into(&mut root);
        let merged = json!({"prune": false, "serviceAccountName": "small", "patches": ["git", "hub", "both"],
            "postBuild": {"substitute": {"A": "hub", "B": "git"}}});
        assert_eq!(root["spec"], merged);
        assert_eq!(as_written(&root)["spec"], written);
    }

    #[test]
    fn settings_of_another_directory_are_void() {
        let found = settings(&json!({"spec": {"path": "staging"}}), &json!({"wait": true}));
        let mut root = json!({"spec": {"path": "production"}});
        found.merge_into(&mut root);
        assert_eq!(root, json!({"spec": {"path": "production"}}));
    }
}
