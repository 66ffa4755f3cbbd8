//! Limits the memory of parsed values. A mapping needs 700 bytes, however short its text is.

use std::cell::Cell;

use serde_json::Value;

/// The memory that the values of one text or one build may need. That is about 20 MiB of
/// Deployments, or 40 MiB of CustomResourceDefinitions.
const LIMIT: usize = 256 << 20;
/// A value with its key, in a list or a mapping that is half empty.
const VALUE: usize = 64;
/// The first node of a B-tree.
const MAPPING: usize = 640;

thread_local! {
    /// The parser has no way to pass state to its values.
    static PARSED: Cell<Memory> = const { Cell::new(Memory(0)) };
}

/// The memory of the values so far.
#[derive(Debug, Clone, Copy, Default)]
pub struct Memory(usize);

impl Memory {
    /// Counts a value with all of its parts. The error is the reason why the sum is too large.
    pub fn add(&mut self, value: &Value) -> Result<(), String> {
        self.add_alone(value);
        match value {
            Value::Array(items) => items.iter().try_for_each(|it| self.add(it))?,
            Value::Object(fields) => fields.values().try_for_each(|it| self.add(it))?,
            _ => {}
        }
        self.check()
    }

    fn add_alone(&mut self, value: &Value) {
        self.0 += match value {
            Value::String(text) => VALUE + text.len(),
            Value::Object(fields) if !fields.is_empty() => {
                VALUE + MAPPING + fields.keys().map(String::len).sum::<usize>()
            }
            _ => VALUE,
        };
    }

    fn check(self) -> Result<(), String> {
        if self.0 > LIMIT {
            return Err(format!("the values need more than {} MiB of memory", LIMIT >> 20));
        }
        Ok(())
    }
}

/// Starts the count for a text.
pub(super) fn start() {
    PARSED.set(Memory(0));
}

/// Counts a value whose parts are counted.
pub(super) fn count(value: &Value) -> Result<(), String> {
    let mut memory = PARSED.get();
    memory.add_alone(value);
    PARSED.set(memory);
    memory.check()
}

/// Fails if the text has exceeded the limit.
pub(super) fn check() -> Result<(), String> {
    PARSED.get().check()
}
