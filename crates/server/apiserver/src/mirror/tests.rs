use kogge_store::{Change, Expect, HistoryError, Op};
use serde_json::json;

use super::*;
use crate::registry;

fn mirror_at(store: &Arc<dyn Store>, second: i64) -> Arc<Mirror> {
    let pods = registry::fixed(&[]).into_iter().find(|it| it.is("", "pods")).unwrap();
    Mirror::new(pods, store.clone(), Timestamp::from_second(1_800_000_000 + second).unwrap())
}

fn empty() -> (Arc<dyn Store>, Arc<Mirror>) {
    let store: Arc<dyn Store> = Arc::new(Embedded::in_memory());
    (store.clone(), mirror_at(&store, 0))
}

fn pod(name: &str, uid: &str) -> Value {
    json!({"kind": "Pod",
        "metadata": {"namespace": "shop", "name": name, "uid": uid, "resourceVersion": "7"}})
}

async fn write(store: &Arc<dyn Store>, name: &str, uid: Option<&str>) {
    let put = |uid| Change::Put(object::to_stored(&pod(name, uid), "v1"));
    let key = format!("/core/pods/shop/{name}").into();
    let change = uid.map_or(Change::Delete, put);
    store.txn(vec![Op { key, expect: Expect::Anything, change }]).await.unwrap();
}

fn uids(mirror: &Arc<Mirror>) -> Vec<String> {
    let entries = mirror.reader().store().range(&RangeQuery::default()).unwrap().entries;
    let objects = entries.iter().map(|it| object::parse(&it.value, 0, "v1"));
    objects.map(|it| object::meta(&it, "uid").to_owned()).collect()
}

#[tokio::test]
async fn stored_object_hides_a_mirrored_one_until_it_is_deleted() {
    let (store, mirror) = empty();
    write(&store, "db.eu", Some("stored")).await;
    assert_eq!(uids(&mirror), ["stored"]);
    mirror.upsert("eu", &pod("db.eu", "mirrored"));
    assert_eq!(uids(&mirror), ["stored"]);
    write(&store, "db.eu", None).await;
    assert_eq!(uids(&mirror), ["mirrored"]);
}

#[tokio::test]
async fn mirror_catches_up_with_a_compacted_store() {
    let (store, mirror) = empty();
    write(&store, "a", Some("a")).await;
    assert_eq!(uids(&mirror), ["a"]);
    write(&store, "a", None).await;
    write(&store, "b", Some("b")).await;
    store.compact(store.revision()).await.unwrap();
    assert_eq!(uids(&mirror), ["b"]);
}

#[tokio::test]
async fn new_list_of_an_origin_publishes_only_the_differences() {
    let (_, mirror) = empty();
    let one = mirror.upsert("eu", &pod("a.eu", "kept"));
    mirror.upsert("eu", &pod("b.eu", "gone"));
    mirror.upsert("us", &pod("c.us", "other"));
    let before = mirror.merged.revision();
    mirror.mark_stale("eu");
    mirror.upsert("eu", &pod("a.eu", "kept"));
    mirror.remove_stale("eu");
    assert_eq!(uids(&mirror), ["kept", "other"]);
    assert_eq!(mirror.merged.revision(), before + 1);
    assert_eq!(mirror.upsert("eu", &pod("a.eu", "kept")), one, "removed bytes no longer count");
}

#[tokio::test]
async fn only_the_newest_version_translates() {
    let (_, mirror) = empty();
    mirror.upsert("eu", &pod("a.eu", "1"));
    let version = mirror.merged.revision().to_string();
    assert_eq!(mirror.origin_version(Some("shop"), "a.eu", &version).as_deref(), Some("7"));
    mirror.upsert("eu", &pod("a.eu", "2"));
    assert_eq!(mirror.origin_version(Some("shop"), "a.eu", &version), None);
}

#[tokio::test]
async fn version_of_an_earlier_mirror_is_too_old() {
    let (store, earlier) = empty();
    earlier.upsert("eu", &pod("a.eu", "1"));
    let watch = mirror_at(&store, 1).merged.watch("/", earlier.merged.revision());
    assert!(matches!(watch, Err(HistoryError::Compacted { .. })));
}

#[tokio::test]
async fn pages_of_one_origin_show_one_revision_and_skip_other_origins() {
    let (store, mirror) = empty();
    for (origin, name) in [("eu", "a.eu"), ("us", "b.us"), ("eu", "c.eu"), ("eu", "e.eu")] {
        mirror.upsert(origin, &pod(name, name));
    }
    write(&store, "b", Some("stored")).await;
    write(&store, "f", Some(CLUSTER_LABEL)).await;
    let selector = Selector::parse(&format!("{CLUSTER_LABEL}=eu"), "", |_| false).unwrap();
    let read = |query: &RangeQuery| {
        let page = mirror.reader().range_of_origins(&selector, query).unwrap();
        let objects = page.entries.iter().map(|it| object::parse(&it.value, 0, "v1"));
        (objects.map(|it| object::meta(&it, "uid").to_owned()).collect::<Vec<_>>(), page)
    };
    let (uids, first) = read(&RangeQuery { limit: 1, ..RangeQuery::default() });
    assert_eq!((uids, first.remaining), (vec!["a.eu".to_owned()], 3));
    mirror.remove("eu", &pod("c.eu", ""));
    mirror.upsert("eu", &pod("d.eu", "new"));
    mirror.upsert("eu", &pod("e.eu", "changed"));
    let after = Some(first.entries[0].key.clone());
    let at = Some(first.revision);
    assert_eq!(
        read(&RangeQuery { after, at, ..RangeQuery::default() }).0,
        ["c.eu", "e.eu", CLUSTER_LABEL]
    );
    assert_eq!(read(&RangeQuery::default()).0, ["a.eu", "new", "changed", CLUSTER_LABEL]);
}

#[tokio::test]
async fn namespace_with_too_many_objects_leaves_space_for_the_others() {
    const LIMIT: usize = 8 << 10;
    let (_, mirror) = empty();
    mirror.share_bytes(LIMIT);
    let add = |namespace: &str, name: &str| {
        let mut object = pod(name, name);
        object["metadata"]["namespace"] = namespace.into();
        mirror.upsert("eu", &object)
    };
    for number in 0..500 {
        add("ads", &number.to_string());
    }
    assert!(add("shop", "web") <= LIMIT && uids(&mirror).contains(&"web".to_owned()));
    assert_eq!(mirror.cut("eu"), ["ads".to_owned()].into());

    assert!(!mirror.has_space_again("eu"));
    for number in 0..500 {
        let mut object = pod(&number.to_string(), "");
        object["metadata"]["namespace"] = "ads".into();
        mirror.remove("eu", &object);
    }
    assert!(mirror.has_space_again("eu"));
    mirror.mark_stale("eu");
    assert!(!mirror.has_space_again("eu"));
}
