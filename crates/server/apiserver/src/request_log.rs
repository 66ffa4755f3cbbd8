//! The log lines of requests, and the request behind each change of the store.
//!
//! The store publishes a change before its writer learns the revision. So each write is recorded
//! before its transaction, and the change finds it by its key, its predecessor and its size.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use http::{Method, StatusCode, Uri};
use kogge_model::locks;
use kogge_store::{Change, Event, Expect, Key, Op, Revision, Store, TxnError};

use crate::{
    options::asks_watch,
    registry::Resource,
    request::RequestInfo,
    request_id::RequestId,
    status::qualified,
    user::{ANONYMOUS, APISERVER, User},
};

/// The most writes that wait for the reader of changes. Beyond it they lose their ids.
const MAX_WAITING: usize = 10_000;

pub(crate) struct RequestLog {
    /// Whether a request to one of the embedder's kinds is logged only at the level debug.
    is_routine: fn(&RequestInfo) -> bool,
    writes: Mutex<Writes>,
}

/// The request behind a transaction.
pub(crate) struct Origin<'a> {
    pub id: &'a RequestId,
    pub user: &'a User,
    pub info: &'a RequestInfo,
    pub resource: &'a Resource,
}

impl RequestLog {
    pub fn new(is_routine: fn(&RequestInfo) -> bool) -> Self {
        Self { is_routine, writes: Mutex::default() }
    }

    /// Runs the transaction of a request, and logs it. The first operation changes the object.
    pub async fn commit(
        &self,
        store: &dyn Store,
        origin: Origin<'_>,
        ops: Vec<Op>,
    ) -> Result<Revision, TxnError> {
        let Some(op) = ops.first() else { return store.txn(ops).await };
        let key = op.key.clone();
        let write = Write::of(op, origin.id.text.clone(), store.revision());
        locks::lock(&self.writes).add(&key, write.clone());
        let result = store.txn(ops).await;
        match result {
            Ok(_) => self.written(&origin, &key),
            Err(_) => locks::lock(&self.writes).remove(&key, &write),
        }
        result
    }

    /// Returns the id of the request that made a change, once.
    pub fn take(&self, event: &Event) -> Option<Arc<str>> {
        locks::lock(&self.writes).take(event)
    }

    fn written(&self, origin: &Origin<'_>, key: &str) {
        let id = origin.id;
        let info = origin.info;
        let user = origin.user.name.as_str();
        // Garbage collection deletes the objects of users.
        let is_collected = user == APISERVER && info.verb.starts_with("delete");
        let is_own = info.is_local && !id.is_given && !is_collected;
        let verb = if info.is_apply { "apply" } else { info.verb.as_str() };
        let subresource = Some(info.subresource.as_str()).filter(|it| !it.is_empty());
        let request = &*id.text;
        macro_rules! line {
            ($level:ident) => {
                tracing::$level!(
                    object = object(origin, key),
                    subresource,
                    verb,
                    user,
                    request,
                    "stored a change"
                )
            };
        }
        if is_own || self.is_routine(info) { line!(debug) } else { line!(info) }
    }

    /// Logs the response to a request from the network, without its query and its message: both may
    /// contain a secret. `caller` is `None` if it could not be authenticated.
    pub fn answered(
        &self,
        method: &Method,
        uri: &Uri,
        id: &RequestId,
        caller: Option<&User>,
        status: StatusCode,
    ) {
        let path = uri.path();
        let code = status.as_u16();
        let request = &*id.text;
        // Most requests have no line, and parsing allocates.
        if code < 400 && !tracing::enabled!(tracing::Level::DEBUG) {
            return;
        }
        let info = RequestInfo::parse(method, path, asks_watch(uri.query().unwrap_or_default()));
        let user = caller.map(|it| it.name.as_str());
        let verb = info.verb.as_str();
        // Without this condition, everybody could fill the log.
        let is_known = user.is_some_and(|it| it != ANONYMOUS);
        let is_write = info.is_resource && !info.is_read_only() && !self.is_routine(&info);
        if code >= 400 && is_known && is_write {
            tracing::info!(path, verb, code, user, request, "a write failed");
        } else if code >= 400 || info.is_resource {
            tracing::debug!(path, verb, code, user, request, "answered a request");
        }
    }

    fn is_routine(&self, info: &RequestInfo) -> bool {
        info.subresource == "status"
            || matches!(info.resource.as_str(), "events" | "leases")
            || (self.is_routine)(info)
    }
}

/// The object like arguments of kubectl: `deployment.apps/web -n shop`.
fn object(origin: &Origin<'_>, key: &str) -> String {
    let kind = qualified(&origin.resource.kind.to_lowercase(), &origin.resource.group);
    let name = key.rsplit('/').next().unwrap_or(key);
    match origin.info.namespace.as_deref().filter(|_| origin.resource.is_namespaced()) {
        Some(namespace) => format!("{kind}/{name} -n {namespace}"),
        None => format!("{kind}/{name}"),
    }
}

#[derive(Clone, PartialEq)]
struct Write {
    request: Arc<str>,
    /// The store's revision before the transaction.
    after: Revision,
    /// The revision of the object that it replaces.
    replaces: Option<Revision>,
    /// `None` for a deletion.
    bytes: Option<usize>,
}

impl Write {
    fn of(op: &Op, request: Arc<str>, after: Revision) -> Self {
        let replaces = if let Expect::At(it) = op.expect { Some(it) } else { None };
        let bytes = if let Change::Put(it) = &op.change { Some(it.len()) } else { None };
        Self { request, after, replaces, bytes }
    }

    fn may_have_made(&self, event: &Event) -> bool {
        self.after < event.revision
            && self.replaces == event.previous.as_ref().map(|it| it.modified)
            && self.bytes == event.value.as_ref().map(Bytes::len)
    }
}

#[derive(Default)]
struct Writes {
    by_key: HashMap<Key, Vec<Write>>,
    count: usize,
}

impl Writes {
    fn add(&mut self, key: &Key, write: Write) {
        if self.count >= MAX_WAITING {
            *self = Self::default();
        }
        self.by_key.entry(key.clone()).or_default().push(write);
        self.count += 1;
    }

    fn remove(&mut self, key: &Key, write: &Write) {
        self.extract(key, |it| it == write);
    }

    /// If two requests raced with equal writes, the winner is unknown.
    fn take(&mut self, event: &Event) -> Option<Arc<str>> {
        let mut found = self.extract(&event.key, |it| it.may_have_made(event));
        found.pop().filter(|_| found.is_empty()).map(|it| it.request)
    }

    fn extract(&mut self, key: &Key, is_wanted: impl Fn(&Write) -> bool) -> Vec<Write> {
        let Some(writes) = self.by_key.get_mut(key) else { return Vec::new() };
        let found: Vec<Write> = writes.extract_if(.., |it| is_wanted(it)).collect();
        if writes.is_empty() {
            self.by_key.remove(key);
        }
        self.count -= found.len();
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn creation(request: &str, after: Revision, bytes: usize) -> Write {
        Write { request: request.into(), after, replaces: None, bytes: Some(bytes) }
    }

    /// Checks the request of a creation with two bytes at revision 5.
    #[track_caller]
    fn check(recorded: impl IntoIterator<Item = Write>, want: Option<&str>) {
        let mut writes = Writes::default();
        let key = Key::from("/a");
        for write in recorded {
            writes.add(&key, write);
        }
        assert!(writes.count <= MAX_WAITING);
        let event = Event { revision: 5, key, value: Some("{}".into()), previous: None };
        assert_eq!(writes.take(&event).as_deref(), want);
        assert_eq!(writes.take(&event), None);
    }

    #[test]
    fn change_gets_only_the_id_of_its_own_write() {
        check([creation("a", 4, 2), creation("other size", 4, 3)], Some("a"));
        check([creation("a", 4, 2), creation("later", 6, 2)], Some("a"));
        check([creation("a", 4, 2), creation("rival", 4, 2)], None);
        check([Write { replaces: Some(3), ..creation("update", 4, 2) }], None);
    }

    #[test]
    fn unread_writes_are_dropped() {
        let later = std::iter::repeat_n(creation("later", 6, 2), MAX_WAITING);
        check([creation("a", 4, 2)].into_iter().chain(later), None);
    }
}
