//! Streams all changes of all resources to the embedder.

use std::{
    collections::{BTreeMap, VecDeque},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use futures::{Stream, StreamExt};
use kogge_store::{HistoryError, RangeQuery, Revision, Watch};

use crate::{
    registry::{Current, Resource, prefix_of},
    request_log::RequestLog,
    state::State,
};

/// An event of the stream.
#[derive(Clone, Debug)]
pub enum Change {
    Object(ObjectChange),
    /// All existing objects have been sent. Later events are live.
    Synced(Revision),
}

/// A created, changed or deleted object.
#[derive(Clone, Debug)]
pub struct ObjectChange {
    pub resource: Arc<Resource>,
    pub namespace: Option<Arc<str>>,
    pub name: Arc<str>,
    pub revision: Revision,
    /// The object as JSON with its resourceVersion. `None` if it was deleted.
    pub object: Option<Bytes>,
    /// The object before this change. `None` for objects that existed before the stream.
    pub previous: Option<Bytes>,
    /// The id of the request that made the change. See [`Changes::with_requests`].
    pub request: Option<Arc<str>>,
}

/// A stream of changes. It ends when its reader is too slow or the store closes. Then the reader
/// must open a new one.
pub struct Changes {
    registry: Arc<Current>,
    /// The custom kinds of the objects so far, by storage prefix. A reader that is behind gets the
    /// deletions of their objects also after their definition has gone.
    custom: BTreeMap<String, Arc<Resource>>,
    waiting: VecDeque<kogge_store::Entry>,
    synced: Option<Revision>,
    watch: Watch,
    request_log: Option<Arc<RequestLog>>,
    takes_requests: bool,
}

impl Changes {
    pub(crate) fn open(state: &State, after: Option<Revision>) -> Result<Self, HistoryError> {
        let (waiting, synced, from) = if let Some(revision) = after {
            (VecDeque::new(), None, revision)
        } else {
            let page =
                state.store.range(&RangeQuery { prefix: "/".into(), ..RangeQuery::default() })?;
            (page.entries.into(), Some(page.revision), page.revision)
        };
        let watch = state.store.watch("/", from)?;
        let registry = state.registry.clone();
        let request_log = state.request_log.get().cloned();
        let custom = BTreeMap::new();
        Ok(Self { registry, custom, waiting, synced, watch, request_log, takes_requests: false })
    }

    /// Adds the id of its request to each live change, if the server logs requests. Each id is
    /// passed on once, so only one stream of a server may do this.
    #[must_use]
    pub fn with_requests(self) -> Self {
        Self { takes_requests: true, ..self }
    }

    fn change(
        &mut self,
        key: &str,
        revision: Revision,
        object: Option<&Bytes>,
        previous: Option<(&Bytes, Revision)>,
    ) -> Option<ObjectChange> {
        let registry = self.registry.get();
        let prefix = prefix_of(key)?;
        let served = registry.locate(key).map(|(resource, ..)| resource);
        if let Some(resource) = served.filter(|it| it.custom)
            && !self.custom.get(prefix).is_some_and(|it| Arc::ptr_eq(it, resource))
        {
            self.custom.insert(prefix.to_owned(), resource.clone());
        }
        let resource = served.or_else(|| self.custom.get(prefix).filter(|_| object.is_none()))?;
        let (namespace, name) = resource.locate(key)?;
        Some(ObjectChange {
            namespace: namespace.map(Into::into),
            name: name.into(),
            revision,
            object: object.map(|it| resource.as_written(it, revision)),
            previous: previous.map(|(it, at)| resource.as_written(it, at)),
            resource: resource.clone(),
            request: None,
        })
    }
}

impl Stream for Changes {
    type Item = Change;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Change>> {
        while let Some(entry) = self.waiting.pop_front() {
            // Skips keys of kinds that are not served, or no longer.
            if let Some(it) = self.change(&entry.key, entry.modified, Some(&entry.value), None) {
                return Poll::Ready(Some(Change::Object(it)));
            }
        }
        if let Some(revision) = self.synced.take() {
            return Poll::Ready(Some(Change::Synced(revision)));
        }
        loop {
            let Some(event) = futures::ready!(self.watch.poll_next_unpin(cx)) else {
                return Poll::Ready(None);
            };
            let log = self.request_log.as_ref().filter(|_| self.takes_requests);
            let request = log.and_then(|it| it.take(&event));
            let previous = event.previous.as_ref().map(|it| (&it.value, it.modified));
            if let Some(it) =
                self.change(&event.key, event.revision, event.value.as_ref(), previous)
            {
                return Poll::Ready(Some(Change::Object(ObjectChange { request, ..it })));
            }
        }
    }
}
