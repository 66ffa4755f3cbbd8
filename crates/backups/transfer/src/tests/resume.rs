//! Restores that are interrupted, and go on from their checkpoints.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

use futures::FutureExt as _;
use kogge_bucket::{File, read_restore_file};
use kogge_client::Client;
use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::sync::Notify;

use super::fixture::{
    Bucket, Cluster, Play, config_map, contents_of, messages, refuse, restoring, widgets,
};
use crate::{Contents, Error, Restored, Restoring, restore};

/// The stored JSON of the last checkpoint.
pub type Slot = Arc<Mutex<Option<String>>>;

pub fn options(slot: &Slot) -> Restoring {
    let resume = slot.lock().unwrap().as_deref().map(|it| serde_json::from_str(it).unwrap());
    let slot = slot.clone();
    let save = move |checkpoint: crate::Checkpoint| {
        let progress = checkpoint.progress();
        assert!(progress.done <= progress.total);
        *slot.lock().unwrap() = Some(serde_json::to_string(&checkpoint).unwrap());
        async { Ok(()) }.boxed()
    };
    let options = restoring(json!({"existingResourcePolicy": "update"}));
    Restoring { resume, save: Arc::new(save), ..options }
}

/// Returns a target at which the Namespace and one ConfigMap need an update.
async fn target() -> Cluster {
    let target = Cluster::empty().await;
    let metadata = json!({"name": "shop"});
    target.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})).await;
    target.apply(config_map(0, "new")).await;
    target
}

/// Refuses one object in each round, and leaves the other requests to `play`.
fn client(target: &Cluster, play: impl Fn(usize) -> Play + Send + Sync + 'static) -> Client {
    target.faulty(move |number, _, object| match play(number) {
        Play::Pass | Play::LoseResponse if object::name(object) == "b" => {
            refuse(403, "Forbidden", "exceeded quota")
        }
        play => play,
    })
}

/// Returns everything that must not depend on interruptions.
async fn outcome(target: &Cluster, restored: &Restored) -> Value {
    let bucket = Bucket::new();
    restored.store(&bucket.location).await.unwrap();
    let files = bucket.location.restore_files("again").unwrap();
    let list = read_restore_file(&files, "again", File::ResourceList).await.unwrap().unwrap();
    let mut objects = Vec::new();
    for (resource, name) in [
        (Resource::config_maps(), "map-00"),
        (Resource::config_maps(), "map-01"),
        (Resource::deployments(), "web"),
        (widgets(), "a"),
    ] {
        let it = target.get(&resource, name).await;
        objects.push(json!([it["data"], it["spec"], it["metadata"]["managedFields"]]));
    }
    json!({"status": restored.status, "counts": restored.report.counts, "objects": objects,
        "messages": messages(&restored.report), "list": String::from_utf8(list).unwrap()})
}

/// The target carries out the request `cut`, and then goes away or the restore is dropped. Returns
/// `None` if the restore needs fewer requests.
async fn interrupted(contents: &Contents, cut: usize, is_dropped: bool) -> Option<Value> {
    let target = target().await;
    let slot = Slot::default();
    let hangs = Arc::new(Notify::new());
    let notify = hangs.clone();
    let faulty = client(&target, move |number| match number {
        _ if number < cut => Play::Pass,
        _ if number == cut => Play::LoseResponse,
        _ if is_dropped => {
            notify.notify_one();
            Play::Hang
        }
        _ => Play::Unreachable,
    });
    let first = options(&slot);
    tokio::select! {
        ended = restore(&faulty, contents, &first) => {
            assert!(matches!(ended.err()?, Error::Unreachable { .. }));
        }
        () = hangs.notified() => {}
    }
    let healthy = client(&target, |_| Play::Pass);
    let restored = restore(&healthy, contents, &options(&slot)).await.unwrap();
    Some(outcome(&target, &restored).await)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_that_is_interrupted_after_any_request_ends_like_one_that_is_not() {
    let contents = contents_of(&Cluster::shop(2).await).await;
    let target = target().await;
    let client = client(&target, |_| Play::Pass);
    let options = options(&Slot::default());
    let restored = restore(&client, &contents, &options).await.unwrap();
    let counts = &restored.report.counts;
    assert_eq!((counts.created, counts.updated, counts.failed), (5, 2, 1));
    let expected = outcome(&target, &restored).await;
    let mut cut = 0_usize;
    while let Some(outcome) = interrupted(&contents, cut, cut.is_multiple_of(2)).await {
        assert_eq!(outcome, expected, "after request {cut}");
        cut += 1;
    }
    assert!(cut > 25, "only {cut} requests");
}

#[tokio::test]
async fn a_resumed_restore_does_not_repeat_the_objects_before_its_checkpoint() {
    let contents = contents_of(&Cluster::shop(40).await).await;
    let target = Cluster::empty().await;
    let slot = Slot::default();
    let mut first = options(&slot);
    let save = first.save.clone();
    first.save = Arc::new(move |checkpoint| match checkpoint.progress().done {
        ..=30 => save(checkpoint),
        _ => async { Err("the Restore was deleted".to_owned()) }.boxed(),
    });
    let error = restore(&target.client, &contents, &first).await.err().unwrap();
    assert!(matches!(error, Error::Checkpoint(_)), "{error}");

    let posts = Arc::new(AtomicUsize::new(0));
    let count = posts.clone();
    let client = target.faulty(move |_, request, _| {
        count.fetch_add(usize::from(request.starts_with("POST")), SeqCst);
        Play::Pass
    });
    let restored = restore(&client, &contents, &options(&slot)).await.unwrap();
    assert_eq!((restored.report.counts.created, posts.load(SeqCst)), (46, 16));
}
