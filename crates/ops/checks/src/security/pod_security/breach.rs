//! A field that a control forbids, with the patch that corrects it.

use serde_json::Value;

use crate::security::template::Part;
use crate::security::workloads::sentences;

#[derive(Clone, Debug)]
pub struct Breach {
    /// A clause that names the field, such as `the field hostPID is true`.
    pub fault: String,
    /// The container or pod that has the field. It is empty if the clause needs none.
    pub place: String,
    /// A strategic merge patch of the template. `None` if a person must choose the replacement.
    pub patch: Option<Value>,
}

impl Breach {
    /// A fault in the part's field. The patch sets the field to `correct`, and null removes it.
    pub(super) fn new(part: Part<'_>, fault: String, field: &str, correct: Value) -> Self {
        Self { fault, place: part.to_string(), patch: part.set(field, correct) }
    }

    /// The part sets a field to a forbidden value.
    pub(super) fn sets(part: Part<'_>, field: &str, correct: Value) -> Self {
        Self::new(part, format!("the field {field} is {}", part.get(field)), field, correct)
    }

    /// The part lacks a required value.
    pub(super) fn lacks(part: Part<'_>, field: &str, required: Value) -> Self {
        Self::new(part, format!("the field {field} must be {required}"), field, required)
    }

    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.fault == other.fault && self.place == other.place
    }
}

/// Writes one sentence for each fault, with all its places.
pub fn describe<'a>(breaches: impl Iterator<Item = &'a Breach>) -> String {
    let mut faults: Vec<(&str, Vec<&str>)> = Vec::new();
    for breach in breaches {
        match faults.iter_mut().find(|(fault, _)| *fault == breach.fault) {
            Some((_, places)) => places.push(&breach.place),
            None => faults.push((&breach.fault, vec![&breach.place])),
        }
    }
    sentences(faults.into_iter().map(|(fault, places)| match places[..] {
        [] | [""] => fault.to_owned(),
        [only] => format!("{fault} in {only}"),
        [ref first @ .., last] => format!("{fault} in {} and {last}", first.join(", ")),
    }))
}
