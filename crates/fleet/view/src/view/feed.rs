//! Lists and watches one kind on one cluster, and writes its objects to a [`Sink`].
//!
//! Unlike `kogge_client::watch`, a feed never holds a whole list, and limits all sizes: the hub must
//! survive any answer of a cluster.

use std::{convert::Infallible, pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::StreamExt as _;
use http_body_util::BodyExt as _;
use kogge_apiserver::{Body, Resource, status::Failure};
use kogge_client::encode;
use kogge_model::{backoff::Backoff, chain, object};
use serde::Deserialize;
use serde_json::{Value, value::RawValue};
use tokio::{
    task::coop::consume_budget,
    time::{Instant, sleep_until, timeout, timeout_at},
};

use super::{
    budget::{Budget, Lease},
    instances,
    responses::{self, MAX_PAGE, Page},
};
use crate::access::ClusterApi;

/// The objects of a failed cluster stay for this long, so that a short fault disturbs no watcher.
/// Later they leave, so that kubectl chooses no pod of a dead cluster.
const GRACE: Duration = Duration::from_secs(30);

/// The most bytes of one kind and cluster: about 100,000 pods.
pub(super) const MAX_BYTES: usize = 512 << 20;

const PAGE_ITEMS: usize = 500;

/// The cluster ends a watch after this time. A watch that lasts much longer has a dead connection.
const WATCH_TIME: Duration = Duration::from_mins(4);

const RETRY: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));

/// The state of one cluster in a mirror.
#[derive(Clone, Debug)]
pub enum Progress {
    /// The first list has been running since this time.
    Listing(Instant),
    Live,
    /// The mirror has the objects from before the failure.
    Outdated(String),
    Missing(String),
}

/// Holds the objects of one feed.
pub trait Sink {
    /// Whether the last state of an object is upserted before its removal.
    const UPSERTS_DELETED: bool = true;

    /// Converts an object for the other methods. `None` if it is invalid.
    fn convert(object: Value, resource: &Resource, cluster: &str) -> Option<Value>;

    /// Returns the bytes of all objects.
    fn upsert(&self, object: &Value) -> usize;

    fn remove(&self, object: &Value);

    /// Marks all objects. An upsert clears the mark.
    fn mark_stale(&self);

    fn remove_stale(&self);

    fn report(&self, progress: Progress);

    /// Whether the sink has left out objects and now has space for them. Only a new list brings them back.
    fn needs_list(&self) -> bool {
        false
    }

    /// Receives each failure of a list or a watch.
    fn failed(&self, _: &Failure) {}
}

pub struct Feed<S> {
    pub api: Arc<ClusterApi>,
    pub resource: Arc<Resource>,
    pub sink: S,
    lease: Option<Lease>,
}

#[derive(Deserialize)]
struct Event<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    object: &'a RawValue,
}

impl<S: Sink> Feed<S> {
    /// A sink that holds objects in memory needs a budget.
    pub fn new(
        api: Arc<ClusterApi>,
        resource: Arc<Resource>,
        sink: S,
        budget: Option<&Budget>,
    ) -> Self {
        let lease = budget.map(|it| it.lease(&api.name));
        Self { api, resource, sink, lease }
    }

    /// Follows the cluster through all failures. Never returns.
    pub async fn run(&self) {
        self.sink.report(Progress::Listing(Instant::now()));
        let mut version = self.list_until_done(Instant::now()).await;
        let mut backoff = RETRY;
        loop {
            self.sink.report(Progress::Live);
            let started = Instant::now();
            let Err(failure) = self.follow(version).await;
            self.sink.failed(&failure);
            // An expired resourceVersion is normal. It only requires a new list.
            if failure.code != 410 {
                self.sink.report(Progress::Outdated(failure.message.clone()));
            }
            if started.elapsed() > RETRY.longest {
                backoff.reset();
            }
            self.back_off(&mut backoff).await;
            let deadline = Instant::now() + GRACE;
            let mut listed = pin!(self.list_until_done(deadline));
            version = if let Ok(version) = timeout_at(deadline, &mut listed).await {
                version
            } else {
                // A list that is under way keeps the objects that it has received.
                self.sink.remove_stale();
                self.sink.report(Progress::Missing(failure.message));
                listed.await
            };
        }
    }

    /// Lists until that succeeds. Returns the resourceVersion of the list.
    /// Earlier objects outlast failures until `keep_until`.
    async fn list_until_done(&self, keep_until: Instant) -> String {
        let mut backoff = RETRY;
        self.sink.mark_stale();
        loop {
            let failure = match self.list().await {
                Ok(version) => {
                    self.sink.remove_stale();
                    return version;
                }
                Err(failure) => failure,
            };
            self.sink.failed(&failure);
            self.sink.mark_stale();
            if Instant::now() < keep_until {
                self.sink.report(Progress::Outdated(failure.message));
            } else {
                self.sink.remove_stale();
                self.lease.iter().for_each(Lease::clear);
                self.sink.report(Progress::Missing(failure.message));
            }
            self.back_off(&mut backoff).await;
        }
    }

    async fn list(&self) -> Result<String, Failure> {
        let base = responses::collection(&self.resource, None);
        let mut limit = PAGE_ITEMS;
        let mut next = String::new();
        loop {
            let path = format!("{base}?limit={limit}&continue={}", encode(&next));
            let json = match self.page(&path).await {
                Err(failure) if failure.code == 413 && limit > 10 => {
                    limit /= 10;
                    continue;
                }
                other => other?,
            };
            let page: Page = responses::parse(&self.api, &json)?;
            for item in page.items.into_iter().flatten() {
                self.upsert(item)?;
                consume_budget().await;
            }
            next = page.metadata.next;
            if next.is_empty() {
                return Ok(page.metadata.resource_version);
            }
        }
    }

    async fn page(&self, path: &str) -> Result<Bytes, Failure> {
        self.api.collect(self.request(path).await?, MAX_PAGE).await
    }

    async fn request(&self, path: &str) -> Result<Body, Failure> {
        let response = if instances::is_read_through(&self.resource.group, &self.resource.kind) {
            self.api.read_as_agent(path).await?
        } else {
            self.api.read(path).await?
        };
        responses::success(&self.api, response).await
    }

    /// Watches from a resourceVersion until that fails.
    async fn follow(&self, mut version: String) -> Result<Infallible, Failure> {
        loop {
            let opened = Instant::now();
            let limit = WATCH_TIME + GRACE;
            timeout(limit, self.watch(&mut version))
                .await
                .map_err(|_| self.api.too_slow(limit))??;
            // A proxy may end every watch at once.
            sleep_until(opened + RETRY.first).await;
        }
    }

    /// Runs one watch request to its end. Sets `version` to that of the last event.
    async fn watch(&self, version: &mut String) -> Result<(), Failure> {
        let path = format!(
            "{}?watch=true&allowWatchBookmarks=true&timeoutSeconds={}&resourceVersion={}",
            responses::collection(&self.resource, None),
            WATCH_TIME.as_secs(),
            encode(version)
        );
        let body = self.request(&path).await?;
        let mut chunks = body.into_data_stream();
        let mut line = Vec::new();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|it| self.api.unavailable(&chain(&it)))?;
            for piece in chunk.split_inclusive(|it| *it == b'\n') {
                line.extend_from_slice(piece);
                if line.len() > MAX_PAGE {
                    return Err(self.api.too_large(MAX_PAGE));
                }
                if piece.ends_with(b"\n") {
                    self.handle(&std::mem::take(&mut line), version)?;
                }
            }
        }
        Ok(())
    }

    fn handle(&self, line: &[u8], version: &mut String) -> Result<(), Failure> {
        let event: Event = responses::parse(&self.api, line)?;
        let object = match event.kind {
            "ADDED" | "MODIFIED" => self.upsert(event.object)?,
            "DELETED" if !S::UPSERTS_DELETED => {
                self.convert(event.object).inspect(|it| self.sink.remove(it))
            }
            "DELETED" => {
                // Watchers get the last state of the object with its deletion.
                self.upsert(event.object)?.inspect(|it| self.sink.remove(it))
            }
            _ => Some(responses::value(&self.api, event.object.get().as_bytes())?),
        };
        let Some(object) = object else { return Ok(()) };
        if event.kind == "ERROR" {
            let code = object::number(&object, "/code").and_then(|it| it.try_into().ok());
            return Err(responses::refusal(&self.api, code.unwrap_or(500), &object));
        }
        object::resource_version(&object).clone_into(version);
        if self.sink.needs_list() {
            return Err(responses::refusal(&self.api, 410, &Value::Null));
        }
        Ok(())
    }

    fn upsert(&self, json: &RawValue) -> Result<Option<Value>, Failure> {
        let Some(object) = self.convert(json) else { return Ok(None) };
        let bytes = self.sink.upsert(&object);
        self.lease.iter().try_for_each(|it| it.set(bytes))?;
        if bytes > MAX_BYTES {
            return Err(self.api.too_large(MAX_BYTES));
        }
        Ok(Some(object))
    }

    /// Skips an unreadable object, so that one user cannot hide a whole cluster from the others.
    fn convert(&self, json: &RawValue) -> Option<Value> {
        let cluster = &self.api.name;
        let kind = &self.resource.kind;
        let json = Some(json.get()).filter(|it| responses::is_small(it.as_bytes()));
        let converted =
            json.and_then(|it| S::convert(serde_json::from_str(it).ok()?, &self.resource, cluster));
        if converted.is_none() {
            tracing::warn!(target: "kogge_hub::view::feed", cluster, kind, "skipped an unreadable object");
        }
        converted
    }

    /// Waits before the next attempt. Returns early if the cluster may be back.
    async fn back_off(&self, backoff: &mut Backoff) {
        let _ = timeout(backoff.next_wait(), self.api.changed()).await;
    }
}
