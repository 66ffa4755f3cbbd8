//! Lets twins share one fetch. Twins are instances of a source in one namespace, with equal specs,
//! credentials and rights.
//!
//! The first twin that is due sends the requests. The others take its result, copy its files, and
//! are due again together with it. Each keeps its own files, so any of them can be deleted.

use std::{
    any::Any,
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::{Condition, ObjectMeta, flux::Instance};
use kogge_engine::runner::Requeue;
use kogge_fetch::{Access, Retry};
use kogge_flux_core::{context::Context, destination::credentials::Credentials};
use kogge_model::{ObjectKey, locks, object, well_known::REQUESTED_AT};
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::time_until_fetch;

/// The error of a fetch.
pub trait Retries: Clone + Send + 'static {
    fn retry(&self) -> Retry;
}

/// One object that is about to fetch.
pub struct Twin {
    /// Equal for all twins.
    id: String,
    key: ObjectKey,
    /// The time at which the object was found with a new request for a fetch.
    requested: Option<Instant>,
    interval: Option<String>,
    metadata: ObjectMeta,
    /// The conditions before the fetch.
    conditions: Vec<Condition>,
    now: Timestamp,
}

/// The last fetch of a set of twins.
struct Last {
    by: ObjectKey,
    started: Instant,
    ended: Instant,
    retry: Option<Retry>,
    result: Box<dyn Any + Send>,
}

/// It is locked during a fetch.
type Slot = Arc<Mutex<Option<Last>>>;

/// Clones share the results. Each slot has the time at which it is forgotten.
#[derive(Clone, Default)]
pub(crate) struct Twins(Arc<Mutex<BTreeMap<String, (Slot, Instant)>>>);

/// All that decides on the content of a source. `None` unless it is an instance. An include has the
/// files of one cluster's source.
pub fn identity(hub: &Context, source: &Value, credentials: &Credentials) -> Option<Value> {
    Instance::of(source).filter(|_| source["spec"]["include"][0].is_null())?;
    // The message about missing credentials names the cluster.
    let digest = credentials.digest()?;
    let namespace = object::namespace(source);
    let is_trusted = hub.tenants.access(namespace) == Access::Machine;
    Some(json!([source["kind"], namespace, is_trusted, source["spec"], digest]))
}

/// Shortens the time until the next fetch by the age of a shared result.
pub fn due(next: Requeue, age: Duration) -> Requeue {
    next.map(|it| it.saturating_sub(age))
}

impl Twin {
    pub fn new(object: &Value, identity: &Value, now: Timestamp) -> Self {
        let request = object::annotation(object, REQUESTED_AT);
        let status = &object["status"];
        let is_requested = request.is_some_and(|it| status["lastHandledReconcileAt"] != it);
        Self {
            id: kogge_fetch::digest(&kogge_sync::canonical::bytes(identity)),
            key: ObjectKey::of(object),
            requested: is_requested.then(Instant::now),
            interval: object["spec"]["interval"].as_str().map(str::to_owned),
            metadata: ObjectMeta::deserialize(&object["metadata"]).unwrap_or_default(),
            conditions: Vec::deserialize(&status["conditions"]).unwrap_or_default(),
            now,
        }
    }

    fn wait(&self, retry: Option<Retry>) -> Duration {
        time_until_fetch(
            self.interval.as_deref(),
            retry,
            &self.metadata,
            &self.conditions,
            self.now,
        )
    }

    /// A request needs a fetch that began after it, since it may announce a new commit.
    fn accepts(&self, last: &Last) -> bool {
        last.ended.elapsed() < self.wait(last.retry)
            && self.requested.is_none_or(|it| it < last.started)
    }
}

impl Twins {
    /// Returns the result of `fetch` or of a twin's fetch, and its age. `adopt` gets that twin with
    /// its result, and returns `None` if it cannot copy the files. Blocks.
    pub fn fetch<T: Clone + Send + 'static, E: Retries>(
        &self,
        twin: Option<&Twin>,
        adopt: impl FnOnce(&ObjectKey, T) -> Option<T>,
        fetch: impl FnOnce() -> Result<T, E>,
    ) -> (Result<T, E>, Duration) {
        let Some(twin) = twin else { return (fetch(), Duration::ZERO) };
        let slot = self.slot(twin);
        let mut slot = locks::lock(&slot);
        let shared = slot.as_ref().filter(|it| twin.accepts(it)).and_then(|last| {
            let result = match last.result.downcast_ref::<Result<T, E>>()?.clone() {
                Ok(it) => Ok(adopt(&last.by, it)?),
                failed => failed,
            };
            Some((result, last.ended.elapsed()))
        });
        shared.unwrap_or_else(|| {
            let started = Instant::now();
            let result = fetch();
            *slot = Some(Last {
                by: twin.key.clone(),
                started,
                ended: Instant::now(),
                retry: result.as_ref().err().map(E::retry),
                result: Box::new(result.clone()),
            });
            (result, Duration::ZERO)
        })
    }

    fn slot(&self, twin: &Twin) -> Slot {
        let mut all = locks::lock(&self.0);
        let now = Instant::now();
        all.retain(|_, (slot, until)| now < *until || Arc::strong_count(slot) > 1);
        let until = now + twin.wait(None).max(twin.wait(Some(Retry::Late)));
        let (slot, kept_until) =
            all.entry(twin.id.clone()).or_insert_with(|| (Slot::default(), until));
        *kept_until = until;
        slot.clone()
    }
}
