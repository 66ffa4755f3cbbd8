//! One rendering of a page. It records the data that the page reads, and so its next change.

use std::{
    collections::BTreeSet,
    future::pending,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::{
    FutureExt as _,
    future::{BoxFuture, select_all, try_join_all},
};
use jiff::Timestamp;
use kogge_client::Client;
use kogge_model::{ObjectKey, Resource, locks, object, rbac::OWN_NAMESPACES_PATH};
use kogge_survey::contexts::Contexts;
use serde_json::Value;
use tokio::{
    sync::watch::{Receiver, Sender},
    time::{sleep, timeout},
};

use super::{
    api,
    list::{self, Listed, Query, Row, Rows},
    rights::Rights,
    viewer::{MAX_NAMESPACES, Viewer},
};
use crate::{
    link::{self, Params},
    problem::{Optional as _, Problem, Result},
};

/// A list stays for this long after its last use, so that a return to a page is fast.
const LIST_IDLE: Duration = Duration::from_mins(2);
const OBJECT_IDLE: Duration = Duration::from_secs(15);

const RETRY: Duration = Duration::from_secs(5);

/// The time that a page waits for data that it can show later, as a live update.
pub(super) const FIRST_WAIT: Duration = Duration::from_millis(30);

/// The most namespaces that are checked for rights. Each costs a request.
const MAX_REVIEWS: usize = 50;

pub struct Visit {
    pub viewer: Arc<Viewer>,
    pub params: Params,
    pub now: Timestamp,
    /// The session's token against forged requests. Each form that posts must contain it.
    pub form_token: String,
    /// The application to which the actions of this page return.
    pub application: OnceLock<ObjectKey>,
    changes: Mutex<Vec<BoxFuture<'static, ()>>>,
    /// The objects that the page has read with [`Visit::get`].
    objects: Mutex<Vec<Query>>,
    omits_namespaces: AtomicBool,
}

impl Visit {
    pub fn new(viewer: Arc<Viewer>, params: Params, now: Timestamp, form_token: String) -> Self {
        Self {
            viewer,
            params,
            now,
            form_token,
            application: OnceLock::new(),
            changes: Mutex::default(),
            objects: Mutex::default(),
            omits_namespaces: AtomicBool::default(),
        }
    }

    pub fn param(&self, name: &str) -> &str {
        self.params.get(name)
    }

    /// The link to an action. `hold` is the subject of an approval, or empty.
    pub fn action(&self, name: &str, key: &ObjectKey, hold: &str) -> String {
        let from = self.application.get().map(link::path).unwrap_or_default();
        let query = link::query(&[("hold", hold), ("from", &from)]);
        link::action(name, key) + query.trim_end_matches('?')
    }

    pub fn client(&self) -> &Client {
        &self.viewer.client
    }

    /// Returns the contexts of a read-only trial. `None` on a lasting hub.
    pub fn trial(&self) -> Option<&Contexts> {
        self.viewer.source.contexts()
    }

    /// Returns a client that reaches a cluster as the user, or the hub for an empty name.
    pub fn client_of(&self, cluster: &str) -> Client {
        match cluster {
            "" => self.client().clone(),
            _ => kogge_client::through_hub(self.client(), cluster, |_| ()),
        }
    }

    pub async fn rights(&self, namespace: &str) -> Result<Arc<Rights>> {
        self.viewer.rights(namespace).await
    }

    /// Returns `false` for a user who may not read that state.
    pub async fn is_recovering(&self) -> bool {
        api::get::<Value>(self.client(), api::RECOVERY_PATH).await.is_ok_and(|it| it.is_object())
    }

    pub async fn resource(&self, key: &ObjectKey) -> Result<Resource> {
        api::with_timeout(async {
            Ok(self.client().resource_of_kind(&key.group, &key.kind).await?)
        })
        .await
    }

    /// Returns the link to an object, if the user may open it.
    pub async fn link_to(&self, key: &ObjectKey) -> Option<String> {
        let resource = self.resource(key).await.ok()?;
        for namespace in ["", &key.namespace] {
            if self.rights(namespace).await.ok()?.allow("get", &resource, &key.name) {
                return Some(link::to(key));
            }
        }
        None
    }

    /// Reads an object from the hub itself, so a page shows the user's last write.
    pub async fn get(&self, key: &ObjectKey) -> Result<Value> {
        let resource = self.resource(key).await?;
        let path = api::path(&resource, &key.namespace, &key.name);
        let query = Query::all(resource).namespace(&key.namespace);
        locks::lock(&self.objects).push(query.field("metadata.name", &key.name));
        api::get(self.client(), &path).await
    }

    /// Reads an object from a cluster, as the user.
    pub async fn get_on(&self, cluster: &str, key: &ObjectKey) -> Result<Value> {
        let client = self.client_of(cluster);
        let own = async { Ok(client.resource_of_kind(&key.group, &key.kind).await?) };
        let resource = match self.resource(key).await.optional()? {
            Some(resource) => resource,
            None => api::with_timeout(own).await?,
        };
        api::get(&client, &api::path(&resource, &key.namespace, &key.name)).await
    }

    /// Lists from the cache. A user who may not list in the whole fleet gets the objects of their
    /// [namespaces](Self::namespaces).
    pub async fn list<R: Row>(&self, query: Query) -> Result<Rows<R>> {
        self.list_if_ready(query, api::TIMEOUT).await?.ok_or_else(api::late)
    }

    /// Like [`Self::list`], but `None` while a large list fills. The page then renders again.
    pub async fn list_or_later<R: Row>(&self, query: Query) -> Result<Option<Rows<R>>> {
        self.list_if_ready(query, FIRST_WAIT).await
    }

    async fn list_if_ready<R: Row>(&self, query: Query, wait: Duration) -> Result<Option<Rows<R>>> {
        if !query.resource.namespaced || !query.scope.namespace.is_empty() {
            return self.list_in_scope(query, wait).await;
        }
        let namespaces = self.namespaces(&query.resource).await?;
        if namespaces.is_empty() {
            return Err(may_not_list(&query));
        }
        let lists =
            namespaces.iter().map(|it| self.list_in_scope(query.clone().namespace(it), wait));
        let lists: Option<Vec<_>> = try_join_all(lists).await?.into_iter().collect();
        Ok(lists.map(|it| it.concat()))
    }

    /// Like [`Self::list`], but empty if the user may not list.
    pub async fn visible<R: Row>(&self, query: Query) -> Result<Rows<R>> {
        Ok(self.list(query).await.optional()?.unwrap_or_default())
    }

    /// Returns the namespaces in which the user may list a kind, or one empty name for all. The
    /// candidates are the namespaces that the user has opened, and then those with a role of theirs.
    pub async fn namespaces(&self, resource: &Resource) -> Result<Vec<String>> {
        if self.rights("").await?.allow("list", resource, "") {
            return Ok(vec![String::new()]);
        }
        if !resource.namespaced {
            return Ok(Vec::new());
        }
        let names = self.own_namespaces().await?;
        let mut allowed = BTreeSet::new();
        for (index, name) in self.viewer.remembered().into_iter().chain(names).enumerate() {
            if !allowed.contains(&name) && (index >= MAX_REVIEWS || allowed.len() >= MAX_NAMESPACES)
            {
                self.omits_namespaces.store(true, Ordering::Relaxed);
                break;
            }
            if self.rights(&name).await?.allow("list", resource, "") {
                allowed.insert(name);
            }
        }
        Ok(allowed.into_iter().collect())
    }

    /// The namespaces with a RoleBinding of the user. An older hub reports none.
    async fn own_namespaces(&self) -> Result<Vec<String>> {
        let client = self.client().clone();
        let read = move || {
            let client = client.clone();
            async move { api::get(&client, OWN_NAMESPACES_PATH).await.optional() }
        };
        Ok(self.polled(OWN_NAMESPACES_PATH.to_owned(), RETRY, read).await?.unwrap_or_default())
    }

    /// Whether a list has reached a limit of [`Self::namespaces`].
    pub fn omits_namespaces(&self) -> bool {
        self.omits_namespaces.load(Ordering::Relaxed)
    }

    async fn list_in_scope<R: Row>(&self, query: Query, wait: Duration) -> Result<Option<Rows<R>>> {
        let rights = self.rights(&query.scope.namespace).await?;
        if !rights.allow("list", &query.resource, "") {
            return Err(may_not_list(&query));
        }
        if !query.scope.namespace.is_empty() {
            self.viewer.remember(&query.scope.namespace);
        }
        if !rights.allow("watch", &query.resource, "") {
            return list::once(self.client(), &query).await.map(Some);
        }
        let mut list = self.watch::<R>(query, LIST_IDLE);
        self.follow(&list);
        let Ok(listed) = timeout(wait, list.wait_for(Option::is_some)).await else {
            return Ok(None);
        };
        match listed.as_deref() {
            Ok(Some(Ok(rows))) => Ok(Some(rows.values().cloned().collect())),
            Ok(Some(Err(problem))) => Err(problem.clone()),
            _ => Err(Problem::unavailable("too many pages are open at once")),
        }
    }

    fn watch<R: Row>(&self, query: Query, max_idle: Duration) -> Receiver<Listed<R>> {
        let client = self.client().clone();
        self.viewer.cache.subscribe(query.path(), max_idle, |it| list::follow(client, query, it))
    }

    /// Returns a value that has no watch. A task reads it again while pages show it.
    pub async fn polled<T, F>(
        &self,
        name: String,
        interval: Duration,
        read: impl Fn() -> F + Send + 'static,
    ) -> Result<T>
    where
        T: Clone + PartialEq + Send + Sync + 'static,
        F: Future<Output = Result<T>> + Send + 'static,
    {
        let poll = move |sender: Sender<Option<Result<T>>>| async move {
            loop {
                let next = read().await;
                let is_new =
                    !matches!((&*sender.borrow(), &next), (Some(Ok(old)), Ok(new)) if old == new);
                let pause = if next.is_ok() { interval } else { interval.min(RETRY) };
                if is_new {
                    sender.send_replace(Some(next));
                }
                sleep(pause).await;
            }
        };
        let mut value = self.viewer.cache.subscribe(name, OBJECT_IDLE, poll);
        self.follow(&value);
        let value = value.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        value.unwrap_or_else(|| Err(api::late()))
    }

    /// Renders the page again at the next change of a value. Call it before reading the value.
    pub(super) fn follow<T: Send + Sync + 'static>(&self, value: &Receiver<T>) {
        let mut value = value.clone();
        value.mark_unchanged();
        let changed = async move {
            if value.changed().await.is_err() {
                pending::<()>().await;
            }
        };
        locks::lock(&self.changes).push(changed.boxed());
    }

    /// Renders the page again after this time, for data without a watch.
    pub fn expire_after(&self, time: Duration) {
        locks::lock(&self.changes).push(sleep(time).boxed());
    }

    /// Starts to follow the single objects that an earlier rendering of the same page has read.
    /// Only live pages call this, so a plain request starts no watch for them.
    pub async fn follow_objects_of(&self, earlier: &Self) {
        let queries = locks::lock(&earlier.objects).clone();
        for query in queries {
            let Ok(rights) = self.rights(&query.scope.namespace).await else { return };
            if ["list", "watch"].iter().all(|it| rights.allow(it, &query.resource, "")) {
                self.follow(&self.watch::<Version>(query, OBJECT_IDLE));
            }
        }
    }

    /// Returns when the page may have changed, or after `at_most`.
    pub async fn changed(&self, at_most: Duration) {
        self.expire_after(at_most);
        let changes = std::mem::take(&mut *locks::lock(&self.changes));
        select_all(changes).await;
    }
}

#[derive(PartialEq)]
struct Version(String);

impl Row for Version {
    fn of(object: &Value) -> Self {
        Self(object::resource_version(object).to_owned())
    }
}

fn may_not_list(query: &Query) -> Problem {
    Problem::forbidden(format!("your roles do not allow you to list {}", query.resource.plural))
}
