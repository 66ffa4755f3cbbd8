//! Predicts the fields that the first apply after a takeover removes.
//!
//! No dry run can show them, because the takeover and the apply are two requests.

use kogge_model::object;
use serde_json::Value;

use super::{Takeover, position};
use crate::fields::{Path, entries, paths};

impl Takeover {
    /// Returns `live` with the owners that it has after the takeover.
    pub fn applied_to(&self, live: &Value) -> Value {
        let mut taken = live.clone();
        let operations = self.patch.as_array().into_iter().flatten();
        for operation in operations {
            if let Some(field) = taken.pointer_mut(object::text(operation, "/path")) {
                *field = operation["value"].clone();
            }
        }
        taken
    }
}

/// Removes the fields that `manager` owns in `taken`, and that nobody owns after its apply.
///
/// `taken` is the [live object after the takeover](Takeover::applied_to), and `applied` the result of the dry run of the
/// apply without it. The API server would give some of these fields their defaults again.
pub fn without_dropped(applied: &Value, taken: &Value, manager: &str) -> Value {
    let others = entries(taken).filter(|it| it.manager != manager);
    let renewed = entries(applied).filter(|it| it.manager == manager);
    let staying: Vec<&Value> = others.chain(renewed).map(|it| it.fields).collect();
    let stays = |path: &Path<'_>| {
        let reaches = |set: &Value| path.iter().try_fold(set, |at, key| at.get(*key)).is_some();
        // An empty map in a manifest, such as `resources: {}`, keeps no field below it.
        staying.iter().any(|set| reaches(set))
    };
    let mut result = applied.clone();
    for own in entries(taken).filter(|it| it.manager == manager) {
        for path in paths(own.fields).iter().filter(|it| !stays(it)) {
            remove(path, &mut result);
        }
    }
    result
}

fn remove(path: &[&str], object: &mut Value) -> Option<Value> {
    let (key, rest) = path.split_first()?;
    match key.strip_prefix("f:") {
        Some(name) if rest.is_empty() => object.as_object_mut()?.remove(name),
        Some(name) => remove(rest, object.get_mut(name)?),
        None => {
            let index = position(key, object)?;
            let items = object.as_array_mut().filter(|it| index < it.len())?;
            if rest.is_empty() {
                Some(items.remove(index))
            } else {
                remove(rest, &mut items[index])
            }
        }
    }
}
