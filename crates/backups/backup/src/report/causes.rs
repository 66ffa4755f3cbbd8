//! Folds the objects of a section by their cause, within a budget of bytes.

use serde::{Deserialize, Serialize};

use crate::{
    Difference, ObjectRef, Problem,
    text::{message_line, start_of},
};

/// The bytes of JSON after which a section takes no further cause. Examples end earlier.
const CAUSE_BUDGET: usize = 14 << 10;
const EXAMPLE_BUDGET: usize = 10 << 10;

const LONGEST_MESSAGE: usize = 600;
const LONGEST_NAME: usize = 253;
const MOST_DIFFERENCES: usize = 8;

/// Replaces the object's name in a message, so that the messages of many objects are equal.
const PLACEHOLDER: &str = "\"<name>\"";

/// The reason of the cause that counts all for which the budget has no space.
const OTHER: &str = "Other";

/// The objects that share a problem, a reason for a skip, or in other sections a resource.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cause {
    /// The reason, or the id of the resource.
    pub reason: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    pub count: u64,
    pub examples: Vec<Example>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Example {
    pub object: ObjectRef,
    /// The object's first differences.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<Difference>,
    #[serde(skip_serializing_if = "is_zero")]
    pub more_differences: usize,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl Cause {
    pub(super) fn new(
        problem: Problem,
        at: Option<&ObjectRef>,
        mut differences: Vec<Difference>,
    ) -> Self {
        let Problem { reason, mut message } = problem;
        if let Some(at) = at.filter(|_| !message.is_empty()) {
            message = message.replace(&format!("\"{}\"", at.name), PLACEHOLDER);
        }
        let more_differences = differences.len().saturating_sub(MOST_DIFFERENCES);
        differences.truncate(MOST_DIFFERENCES);
        let short = |text: &str| start_of(text, LONGEST_NAME);
        let example = at.map(|at| {
            let resource = short(&at.resource);
            let namespace = short(&at.namespace);
            let name = short(&at.name);
            Example {
                object: ObjectRef { resource, namespace, name },
                differences,
                more_differences,
            }
        });
        let message = message_line(&message, LONGEST_MESSAGE);
        Self { reason: short(&reason), message, count: 1, examples: example.into_iter().collect() }
    }

    /// Returns the message. That of a single object contains its name again.
    pub fn text(&self) -> String {
        match self.examples.as_slice() {
            [only] if self.count == 1 => {
                self.message.replace(PLACEHOLDER, &format!("\"{}\"", only.object.name))
            }
            _ => self.message.clone(),
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Cause>", into = "Vec<Cause>")]
pub(super) struct Causes {
    pub all: Vec<Cause>,
    /// The size of `all` as JSON, without counts and commas.
    bytes: usize,
}

impl Causes {
    pub fn add(&mut self, mut new: Cause, most_examples: usize) {
        let mut examples = std::mem::take(&mut new.examples);
        if self.position(&new).is_none() && self.bytes > CAUSE_BUDGET {
            OTHER.clone_into(&mut new.reason);
            "the report has no space for further causes".clone_into(&mut new.message);
            examples.clear();
        }
        let count = std::mem::take(&mut new.count);
        let at = self.position(&new).unwrap_or_else(|| {
            self.bytes += size(&new);
            self.all.push(new);
            self.all.len() - 1
        });
        let cause = &mut self.all[at];
        for example in examples {
            let budget = if cause.count == 0 { CAUSE_BUDGET } else { EXAMPLE_BUDGET };
            if cause.examples.len() < most_examples && self.bytes <= budget {
                self.bytes += size(&example);
                cause.examples.push(example);
            }
        }
        cause.count += count;
    }

    /// Takes an object out of a section whose causes are resources. Returns whether that was counted.
    pub fn remove(&mut self, object: &ObjectRef) -> bool {
        let Some(cause) = self.all.iter_mut().find(|it| it.reason == object.resource) else {
            return false;
        };
        cause.count -= 1;
        cause.examples.retain(|it| it.object != *object);
        self.all.retain(|it| it.count > 0);
        *self = std::mem::take(&mut self.all).into();
        true
    }

    fn position(&self, cause: &Cause) -> Option<usize> {
        self.all.iter().position(|it| it.reason == cause.reason && it.message == cause.message)
    }
}

fn size(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).map_or(0, |it| it.len())
}

impl From<Vec<Cause>> for Causes {
    fn from(all: Vec<Cause>) -> Self {
        let of_cause = |cause: &Cause| {
            let head = Cause { count: 0, examples: Vec::new(), ..cause.clone() };
            size(&head) + cause.examples.iter().map(size).sum::<usize>()
        };
        Self { bytes: all.iter().map(of_cause).sum(), all }
    }
}

impl From<Causes> for Vec<Cause> {
    fn from(causes: Causes) -> Self {
        causes.all
    }
}
