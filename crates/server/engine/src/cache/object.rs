//! One revision of a cached object.

use std::{
    any::Any,
    cell::Cell,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use kogge_api::Unreadable;
use kogge_model::Part;
use serde::de::DeserializeOwned;
use serde_json::Value;

thread_local!(static PARSED: Cell<usize> = const { Cell::new(0) });
thread_local!(static PARSES: Cell<usize> = const { Cell::new(0) });

/// The bytes of cached objects that this thread has parsed. Tests compare it between fleets.
pub fn parsed_bytes() -> usize {
    PARSED.get()
}

/// The number of times that this thread has parsed a cached object.
pub fn parses() -> usize {
    PARSES.get()
}

#[derive(Clone, Debug)]
pub struct Object {
    pub bytes: Bytes,
    pub revision: u64,
    derived: Arc<OnceLock<Arc<dyn Any + Send + Sync>>>,
}

impl Object {
    pub fn new(bytes: Bytes, revision: u64) -> Self {
        Self { bytes, revision, derived: Arc::default() }
    }

    /// Parses the object. Fields that are nested too deeply, which only older versions stored, are
    /// null.
    pub fn value(&self) -> Value {
        self.part(Part::Whole)
    }

    /// Parses at least this part of the object.
    pub fn part(&self, part: Part) -> Value {
        self.count_parse();
        kogge_apiserver::depth::read_part(&self.bytes, part)
    }

    /// Parses the object without its field managers, in about half the time of [`Object::value`].
    pub fn unmanaged(&self) -> Value {
        self.part(Part::UNMANAGED)
    }

    /// Reads the object through its type, which is quicker than [`Object::value`]. Logs a warning if
    /// the object does not fit the type.
    pub fn read<T: DeserializeOwned>(&self) -> Option<T> {
        self.count_parse();
        let read = serde_json::from_slice(&self.bytes).or_else(|_| kogge_api::read(&self.value()));
        let warn = |Unreadable { key, cause }| {
            tracing::warn!(target: "kogge_hub::state::cache", object = %key, error = cause, "could not read an object");
        };
        read.map_err(warn).ok()
    }

    /// Like [`Object::read`], but once for all readers of this revision. The result stays in memory.
    pub fn shared<T: DeserializeOwned + Send + Sync + 'static>(&self) -> Option<Arc<T>> {
        self.derive(Self::read)
    }

    /// Computes a value once for this revision. An object keeps only its first type of value.
    pub fn derive<T: Send + Sync + 'static>(
        &self,
        compute: impl FnOnce(&Self) -> Option<T>,
    ) -> Option<Arc<T>> {
        if let Some(known) = self.derived.get().and_then(|it| it.clone().downcast().ok()) {
            return Some(known);
        }
        let value = Arc::new(compute(self)?);
        self.derived.get_or_init(|| value.clone());
        Some(value)
    }

    fn count_parse(&self) {
        PARSED.set(PARSED.get() + self.bytes.len());
        PARSES.set(PARSES.get() + 1);
    }

    /// Whether the object's JSON contains a text. That is much quicker than parsing it.
    pub fn mentions(&self, text: &str) -> bool {
        kogge_model::json::mentions(&self.bytes, text)
    }

    pub fn is_deleting(&self) -> bool {
        self.mentions("\"deletionTimestamp\"") && kogge_model::object::is_deleting(&self.value())
    }
}
