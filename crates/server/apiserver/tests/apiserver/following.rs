//! Readers that are behind the store, and objects that another server has stored.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture};
use kogge_apiserver::{
    ApiServer, Change, Mirror, Reading, Source, User, View, ViewRequest, status::Failure,
};
use kogge_store::{
    Embedded, Entry, Expect, HistoryError, Op, Options, Page, RangeQuery, Revision, Store,
    TxnError, Watch,
};
use serde_json::json;

use crate::common::{TestServer, config, now};

const DEFINITION: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/toys.example.com";
const TOYS: &str = "/apis/example.com/v1/toys";

async fn server() -> TestServer {
    let server = TestServer::start().await;
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let definition = json!({"metadata": {"name": "toys.example.com"}, "spec": {
        "group": "example.com", "scope": "Cluster", "names": {"plural": "toys", "kind": "Toy"},
        "versions": [{"name": "v1", "served": true, "storage": true,
            "schema": {"openAPIV3Schema": schema}}]}});
    let all = DEFINITION.rsplit_once('/').unwrap().0;
    assert_eq!(server.post(all, &definition).await.code, 201);
    server
}

#[tokio::test]
async fn slow_readers_get_the_deletions_of_a_deleted_kind() {
    let server = server().await;
    let mut changes = server.server.changes(Some(server.server.store().revision())).unwrap();
    let mut watch = server.watch(&format!("{TOYS}?watch=true")).await;
    let toy = |name: &str| json!({"metadata": {"name": name, "finalizers": ["example.com/a"]}});
    assert_eq!(server.post(TOYS, &toy("a")).await.code, 201);
    while changes.next().now_or_never().is_some() {}
    assert_eq!(server.delete(DEFINITION).await.code, 200);
    assert_eq!(server.post(TOYS, &toy("b")).await.code, 405);
    assert_eq!([watch.brief().await, watch.brief().await], ["ADDED a", "MODIFIED a"]);
    server.merge(&format!("{TOYS}/a"), &json!({"metadata": {"finalizers": null}})).await;
    assert_eq!([watch.brief().await, watch.brief().await], ["DELETED a", "end"]);

    let waiting = std::iter::from_fn(|| changes.next().now_or_never().flatten());
    let mut waiting =
        waiting.filter_map(|it| if let Change::Object(it) = it { Some(it) } else { None });
    assert!(waiting.any(|it| &*it.name == "a" && it.object.is_none()));
}

#[tokio::test]
async fn large_stored_object_stays_writable_unless_it_grows() {
    let server = server().await;
    let path = format!("{TOYS}/a");
    let object = format!(
        r#"{{"kind":"Toy","apiVersion":"example.com/v1","metadata":{{"name":"a","uid":"1","generation":9}},"a":"{}","b":"bb"}}"#,
        "x".repeat(4 << 20)
    );
    let change = kogge_store::Change::Put(object.into());
    let op = Op { key: "/example.com/toys/a".into(), expect: Expect::Absent, change };
    server.server.store().txn(vec![op]).await.unwrap();
    for (patch, code) in
        [(json!({"b": "cc"}), 200), (json!({"b": "ccc"}), 413), (json!({"b": "c"}), 200)]
    {
        assert_eq!(server.merge(&path, &patch).await.code, code, "{patch}");
    }
    assert_eq!(server.delete(&path).await.code, 200);
}

/// Counts the lists of ClusterRoleBindings.
struct Counted(Embedded, AtomicUsize);

impl Store for Counted {
    fn id(&self) -> uuid::Uuid {
        self.0.id()
    }

    fn txn(&self, ops: Vec<Op>) -> BoxFuture<'_, Result<Revision, TxnError>> {
        self.0.txn(ops)
    }

    fn revision(&self) -> Revision {
        self.0.revision()
    }

    fn get(&self, key: &str) -> Option<Entry> {
        self.0.get(key)
    }

    fn range(&self, query: &RangeQuery) -> Result<Page, HistoryError> {
        self.1.fetch_add(query.prefix.ends_with("/clusterrolebindings/").into(), Relaxed);
        self.0.range(query)
    }

    fn watch(&self, prefix: &str, after: Revision) -> Result<Watch, HistoryError> {
        self.0.watch(prefix, after)
    }

    fn compact(&self, revision: Revision) -> BoxFuture<'_, Result<(), TxnError>> {
        self.0.compact(revision)
    }
}

#[tokio::test]
async fn bindings_are_listed_only_after_a_gap_in_the_history() {
    let store = Arc::new(Counted(Embedded::in_memory(), AtomicUsize::new(0)));
    let mut server = TestServer::start().await;
    server.server = ApiServer::start(store.clone(), config()).await.unwrap();
    let bind = async |name: &str| {
        let group = "rbac.authorization.k8s.io";
        let binding = json!({"metadata": {"name": name},
            "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"apiGroup": group, "kind": "User", "name": name}]});
        let path = format!("/apis/{group}/v1/clusterrolebindings");
        assert_eq!(server.post(&path, &binding).await.code, 201);
    };
    let code = async |name: &str| {
        let user = User::new(name, []);
        server.as_user(user).get("/api/v1/secrets").await.code
    };
    bind("ada").await;
    tokio::task::yield_now().await;
    store.1.store(0, Relaxed);
    bind("bob").await;
    assert_eq!((code("ada").await, code("bob").await, store.1.load(Relaxed)), (200, 200, 0));

    let key = "/rbac.authorization.k8s.io/clusterrolebindings/ada".into();
    let op = Op { key, expect: Expect::Anything, change: kogge_store::Change::Delete };
    let deleted = store.txn(vec![op]).now_or_never().unwrap().unwrap();
    store.compact(deleted).now_or_never().unwrap().unwrap();
    bind("eve").await;
    assert_eq!([code("ada").await, code("bob").await, code("eve").await], [403, 200, 200]);
}

struct Mirrored(Arc<Mirror>);

impl View for Mirrored {
    fn serves(&self, request: &ViewRequest<'_>) -> bool {
        request.info.verb == "watch"
    }

    fn read<'a>(&'a self, _: ViewRequest<'a>) -> BoxFuture<'a, Result<Reading, Failure>> {
        async { Ok(Source::Mirror(self.0.reader()).into()) }.boxed()
    }
}

#[tokio::test]
async fn mirror_is_watched_from_a_version_of_a_restored_store() {
    let restored = u64::try_from(now().as_microsecond()).unwrap() - 1_000_000;
    let server =
        TestServer::over(Embedded::in_memory_at(restored, Options::default()), config()).await;
    let resource = server.server.registry().find("", "v1", "configmaps").cloned().unwrap();
    let mirror = Mirror::new(resource, server.server.store().clone(), now());
    server.server.serve_views(vec![Arc::new(Mirrored(mirror))]);
    let maps = "/api/v1/namespaces/default/configmaps";
    let created = server.post(maps, &json!({"metadata": {"name": "a"}})).await.body;
    let version = created["metadata"]["resourceVersion"].as_str().unwrap();
    let query = format!("watch=true&fieldSelector=metadata.name%3Da&resourceVersion={version}");
    assert_eq!(server.watch(&format!("{maps}?{query}")).await.brief().await, "ADDED a");
}
