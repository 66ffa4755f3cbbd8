//! Finds the clusters generator of a set, also in a `matrix`, and as the first one of a `merge`.

use std::collections::BTreeSet;

use kogge_argo::set::values::merge;
use kogge_model::{
    Selector,
    object::{at, items},
};
use serde_json::{Value, json};

use super::condition::Condition;
use crate::argocd::{
    fields::{is_set, put, scalar},
    input::Input,
    output::fleet_selector,
    set::uses_cluster,
    variables::Words,
};

const PLACES: [&str; 3] = [
    "/spec/generators/0",
    "/spec/generators/0/matrix/generators/0",
    "/spec/generators/0/matrix/generators/1",
];

/// The parts of a template that can have variables. An Application's name is that of its release.
const CONTENT: [&str; 3] = ["spec/source", "spec/sources", "spec/destination/namespace"];
const NAME: &str = "metadata/name";

pub struct Generator {
    pub selector: Value,
    /// The original set without that selector.
    pub unfiltered: Value,
    /// The later clusters generators of a `merge`.
    pub merged: Vec<Condition>,
    /// Whether the sources or the namespace use parameters of the cluster.
    pub has_parameters: bool,
    /// The set with words for these parameters, and with the first generator in place of a `merge`.
    general: Value,
    place: &'static str,
    notes: BTreeSet<String>,
}

impl Generator {
    /// The set has one entry in `spec.generators`.
    pub fn read(set: &Value, input: &Input) -> Result<Self, String> {
        let mut paths = PLACES.into_iter().flat_map(|place| {
            ["clusters", "merge/generators/0/clusters"]
                .map(|rest| (place, format!("{place}/{rest}")))
        });
        let (place, path) = paths
            .find(|(_, path)| at(set, path).is_object())
            .ok_or("another generator than clusters chooses the clusters")?;
        let mut words = Words::new(input);
        let outer = at(set, place);
        let merged = later_generators(&outer["merge"], &mut words, input)?;
        let mut clusters = at(set, &path).clone();
        words.insert(&mut clusters["values"]);
        put(&mut clusters, "template", outer["merge"]["template"].clone());
        let mut general = set.clone();
        if let Some(generator) = general.pointer_mut(place) {
            *generator = json!({"clusters": clusters, "selector": outer["selector"]});
        }
        for part in CONTENT.into_iter().chain([NAME]) {
            if let Some(value) = general.pointer_mut(&format!("/spec/template/{part}")) {
                words.insert(value);
            }
        }
        let has_parameters =
            CONTENT.iter().any(|it| uses_cluster(at(set, &format!("/spec/template/{it}"))));
        let mut unfiltered = set.clone();
        let selector = unfiltered.pointer_mut(&format!("{path}/selector"));
        let selector = selector.map(Value::take).unwrap_or_default();
        Ok(Self {
            selector,
            unfiltered,
            merged,
            has_parameters,
            general,
            place,
            notes: words.notes,
        })
    }

    /// Returns the set for any cluster that meets these conditions. Later values win.
    pub fn with_values(&self, case: &[&Condition]) -> Value {
        let mut set = self.general.clone();
        if let Some(generator) = set.pointer_mut(self.place) {
            for condition in case.iter().filter(|it| it.values.is_object()) {
                merge(&mut generator["clusters"]["values"], condition.values.clone());
            }
        }
        set
    }

    /// Gives the notes about [`Self::with_values`] the fields of the original set, and adds its own.
    pub fn notes(&self, notes: &BTreeSet<String>) -> BTreeSet<String> {
        let is_merge = at(&self.unfiltered, self.place)["merge"].is_object();
        let field = if is_merge { "].merge.generators[0].clusters" } else { "].clusters" };
        notes.iter().map(|it| it.replace("].clusters", field)).chain(self.notes.clone()).collect()
    }
}

/// A list or a Git generator names single clusters, which get their rules as known clusters.
fn later_generators(
    generator: &Value,
    words: &mut Words<'_>,
    input: &Input,
) -> Result<Vec<Condition>, String> {
    let [first, later @ ..] = items(generator, "/generators") else { return Ok(Vec::new()) };
    let keys = items(generator, "/mergeKeys");
    let is_identity = |it: &Value| ["server", "name", "nameNormalized"].contains(&&*scalar(it));
    if keys.is_empty() || !keys.iter().all(is_identity) {
        return Err("its mergeKeys are not the server or the name".to_owned());
    }
    if later.iter().chain([first]).any(|it| is_set(&it["selector"])) {
        return Err("a generator of its merge filters its parameters".to_owned());
    }
    let mut conditions = Vec::new();
    for child in later {
        let clusters = &child["clusters"];
        if clusters.is_object() {
            let selector = Selector::from_value(&fleet_selector(&clusters["selector"]));
            let selector = selector.map_err(|it| it.to_string())?;
            let mut values = clusters["values"].clone();
            words.insert(&mut values);
            conditions.push(Condition { selector, values, ..Condition::default() });
        } else if !input.has_clusters() || child["list"].is_null() && child["git"].is_null() {
            return Err("its merge has another generator than clusters".to_owned());
        }
    }
    Ok(conditions)
}
