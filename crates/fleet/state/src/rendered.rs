//! The generation from which the works of each template were rendered.
//!
//! Right after a change of a template, its old works and their reports still agree with each other.

use std::{collections::HashMap, sync::Mutex};

use kogge_model::{ObjectKey, locks, object};
use serde_json::Value;

#[derive(Default)]
pub struct Rendered(Mutex<HashMap<ObjectKey, i64>>);

impl Rendered {
    /// Call this after the works are set. `None` stands for a deleted template.
    pub fn record(&self, key: &ObjectKey, template: Option<&Value>) {
        let mut all = locks::lock(&self.0);
        match template.and_then(generation) {
            Some(generation) => all.insert(key.clone(), generation),
            None => all.remove(key),
        };
    }

    /// Whether the works are those of another generation. Call it before the works are read.
    pub fn is_outdated(&self, key: &ObjectKey, template: &Value) -> bool {
        locks::lock(&self.0).get(key).is_some_and(|it| Some(*it) != generation(template))
    }
}

fn generation(template: &Value) -> Option<i64> {
    object::number(template, "/metadata/generation")
}
