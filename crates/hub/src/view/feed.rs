//! Lists and watches one kind on one cluster, and writes its objects to the mirror.
//!
//! Unlike `kogge_client::watch`, a feed never holds a whole list, and limits all sizes: the hub must
//! survive any answer of a cluster.

use std::{collections::BTreeMap, convert::Infallible, pin::pin, sync::Arc, time::Duration};

use futures::StreamExt as _;
use http_body_util::BodyExt as _;
use kogge_apiserver::{Mirror, Resource, status::Failure};
use kogge_client::{chain, encode, object};
use serde::Deserialize;
use serde_json::{Value, value::RawValue};
use tokio::{
    sync::watch,
    task::coop::consume_budget,
    time::{Instant, sleep_until, timeout},
};

use super::responses::{self, MAX_PAGE, Page};
use crate::access::ClusterApi;

/// The objects of a failed cluster stay for this long, so that a short fault disturbs no watcher.
/// Later they leave, so that kubectl chooses no pod of a dead cluster.
const GRACE: Duration = Duration::from_secs(30);

/// The most bytes of one kind and cluster: about 100,000 pods.
const MAX_BYTES: usize = 512 << 20;

const PAGE_ITEMS: usize = 500;

/// The cluster ends a watch after this time. A watch that lasts much longer has a dead connection.
const WATCH_TIME: Duration = Duration::from_mins(4);

const FIRST_RETRY: Duration = Duration::from_millis(250);
const LONGEST_RETRY: Duration = Duration::from_secs(10);

/// The state of one cluster in a mirror.
#[derive(Clone, Debug)]
pub(super) enum Progress {
    /// The first list has been running since this time.
    Listing(Instant),
    Live,
    /// The mirror has the objects from before the failure.
    Outdated(String),
    Missing(String),
}

pub(super) type ProgressByCluster = watch::Sender<BTreeMap<String, Progress>>;

pub(super) struct Feed {
    pub api: Arc<ClusterApi>,
    pub resource: Arc<Resource>,
    pub mirror: Arc<Mirror>,
    pub progress: ProgressByCluster,
}

#[derive(Deserialize)]
struct Event<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    object: &'a RawValue,
}

impl Feed {
    /// Follows the cluster through all failures. Never returns.
    pub async fn run(&self) {
        self.report(Progress::Listing(Instant::now()));
        let mut version = self.list_until_done().await;
        let mut delay = FIRST_RETRY;
        loop {
            self.report(Progress::Live);
            let started = Instant::now();
            let Err(failure) = self.follow(version).await;
            // An expired resourceVersion is normal. It only requires a new list.
            if failure.code != 410 {
                self.report(Progress::Outdated(failure.message.clone()));
            }
            if LONGEST_RETRY < started.elapsed() {
                delay = FIRST_RETRY;
            }
            self.back_off(&mut delay).await;
            let mut listed = pin!(self.list_until_done());
            version = if let Ok(version) = timeout(GRACE, &mut listed).await {
                version
            } else {
                // A list that is under way keeps the objects that it has received.
                self.mirror.remove_stale(&self.api.name);
                self.report(Progress::Missing(failure.message));
                listed.await
            };
        }
    }

    /// Lists until that succeeds. Returns the resourceVersion of the list.
    async fn list_until_done(&self) -> String {
        let (cluster, mut delay) = (&self.api.name, FIRST_RETRY);
        self.mirror.mark_stale(cluster);
        loop {
            let failure = match self.list().await {
                Ok(version) => {
                    self.mirror.remove_stale(cluster);
                    return version;
                }
                Err(failure) => failure,
            };
            self.mirror.mark_stale(cluster);
            let before = self.progress.borrow().get(cluster).cloned();
            if matches!(before, Some(Progress::Live | Progress::Outdated(_))) {
                self.report(Progress::Outdated(failure.message));
            } else {
                self.mirror.remove_stale(cluster);
                self.report(Progress::Missing(failure.message));
            }
            self.back_off(&mut delay).await;
        }
    }

    async fn list(&self) -> Result<String, Failure> {
        let base = responses::collection(&self.resource, None);
        let (mut limit, mut next) = (PAGE_ITEMS, String::new());
        loop {
            let path = format!("{base}?limit={limit}&continue={}", encode(&next));
            let json = match responses::get(&self.api, &path, MAX_PAGE).await {
                Err(failure) if failure.code == 413 && 10 < limit => {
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

    /// Watches from a resourceVersion until that fails.
    async fn follow(&self, mut version: String) -> Result<Infallible, Failure> {
        loop {
            let (opened, limit) = (Instant::now(), WATCH_TIME + GRACE);
            timeout(limit, self.watch(&mut version))
                .await
                .map_err(|_| self.api.too_slow(limit))??;
            // A proxy may end every watch at once.
            sleep_until(opened + FIRST_RETRY).await;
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
        let body = responses::success(&self.api, self.api.read(&path).await?).await?;
        let (mut chunks, mut line) = (body.into_data_stream(), Vec::new());
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|it| self.api.unavailable(&chain(&it)))?;
            for piece in chunk.split_inclusive(|it| *it == b'\n') {
                line.extend_from_slice(piece);
                if MAX_PAGE < line.len() {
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
            "DELETED" => {
                // Watchers get the last state of the object with its deletion.
                self.upsert(event.object)?.inspect(|it| self.mirror.remove(&self.api.name, it))
            }
            _ => Some(responses::parse(&self.api, event.object.get().as_bytes())?),
        };
        let Some(object) = object else { return Ok(()) };
        if event.kind == "ERROR" {
            let code = object::number(&object, "/code").and_then(|it| it.try_into().ok());
            return Err(responses::refusal(&self.api, code.unwrap_or(500), &object));
        }
        object::resource_version(&object).clone_into(version);
        Ok(())
    }

    fn upsert(&self, json: &RawValue) -> Result<Option<Value>, Failure> {
        let Some(object) = self.convert(json) else { return Ok(None) };
        if MAX_BYTES < self.mirror.upsert(&self.api.name, &object) {
            return Err(self.api.too_large(MAX_BYTES));
        }
        Ok(Some(object))
    }

    /// Skips an unreadable object, so that one user cannot hide a whole cluster from the others.
    fn convert(&self, json: &RawValue) -> Option<Value> {
        let converted = responses::object(&self.api, &self.resource, json.get().as_bytes());
        let (cluster, kind) = (&self.api.name, &self.resource.kind);
        converted
            .inspect_err(|_| tracing::warn!(cluster, kind, "skipped an unreadable object"))
            .ok()
    }

    /// Waits for the delay and doubles it. Returns early if the cluster may be back.
    async fn back_off(&self, delay: &mut Duration) {
        let _ = timeout(*delay, self.api.changed()).await;
        *delay = (*delay * 2).min(LONGEST_RETRY);
    }

    fn report(&self, progress: Progress) {
        self.progress.send_modify(|all| drop(all.insert(self.api.name.clone(), progress)));
    }
}
