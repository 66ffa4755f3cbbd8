use std::{collections::BTreeMap, os::unix::fs::PermissionsExt as _};

use kogge_model::ObjectKey;
use serde_json::json;

use super::*;
use crate::link::{Data, Handling, Mode, Propagation, Work};

fn key(name: &str) -> ObjectKey {
    ObjectKey::new("", "Secret", "shop", name)
}

fn put(name: &str, text: &str) -> Desired {
    Desired::Put(Arc::new(Work {
        key: key(name),
        api_version: "v1".into(),
        manifest: text.to_owned().into(),
        hash: text.into(),
        mode: Mode::Abort,
        handling: Handling::default(),
    }))
}

fn begin() -> Desired {
    Desired::Begin { hub: "one".into() }
}

fn autoscalers() -> Desired {
    Desired::Autoscalers(BTreeMap::from([("a".to_owned(), json!({"minPods": 1}))]))
}

fn set(messages: &[Desired]) -> DesiredSet {
    let mut set = DesiredSet::new("one");
    for desired in messages {
        set.apply(desired);
    }
    set
}

#[test]
fn a_damaged_file_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let file = StateFile::open(dir.path()).unwrap();
    let whole = set(&[begin(), put("a", "1"), autoscalers(), Desired::Complete]);
    file.write(&whole.to_stored().unwrap()).unwrap();
    let path = dir.path().join("kept");
    let bytes = std::fs::read(&path).unwrap();
    assert_eq!(file.read().unwrap().unwrap().messages(), whole.messages());
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1 << (at % 8);
        for bytes in [&changed[..], &bytes[..at]] {
            std::fs::write(&path, bytes).unwrap();
            assert!(matches!(file.read(), Err(CacheError::Sealed { .. })), "{at}");
        }
    }
}

#[test]
fn an_incomplete_set_is_neither_stored_nor_sent() {
    let set = set(&[begin(), put("a", "1"), autoscalers()]);
    assert!(set.messages().is_empty() && set.to_stored().is_none());
}

#[test]
fn an_incomplete_new_set_replaces_works_and_removes_none() {
    let all = [begin(), put("a", "1"), put("b", "1"), autoscalers(), Desired::Complete];
    let mut set = set(&all);
    assert_eq!(set.messages(), all);
    set.apply(&begin());
    let before = set.changes();
    set.apply(&put("a", "2"));
    assert_eq!(set.changes(), before + 1);
    set.apply(&put("a", "2"));
    assert_eq!(set.changes(), before + 1);
    let newer = [begin(), put("a", "2"), put("b", "1"), autoscalers(), Desired::Complete];
    assert_eq!(set.messages(), newer);
    set.apply(&Desired::Complete);
    assert_eq!(set.messages(), [begin(), put("a", "2"), autoscalers(), Desired::Complete]);
}

#[test]
fn the_file_cannot_be_read_without_its_key() {
    let dir = tempfile::tempdir().unwrap();
    let set = set(&[begin(), put("a", "hunter2"), autoscalers(), Desired::Complete]);
    let file = StateFile::open(dir.path()).unwrap();
    assert!(file.read().unwrap().is_none());
    file.write(&set.to_stored().unwrap()).unwrap();
    let read = StateFile::open(dir.path()).unwrap().read().unwrap().map(|it| it.messages());
    assert_eq!(read, Some(set.messages()));
    let bytes = std::fs::read(dir.path().join("kept")).unwrap();
    assert!(!bytes.windows(7).any(|it| it == b"hunter2"), "it can be read");
    for name in ["kept", "kept.key"] {
        let mode = std::fs::metadata(dir.path().join(name)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
    }
    std::fs::write(dir.path().join("kept.key"), [7; 32]).unwrap();
    let error = StateFile::open(dir.path()).unwrap().read().unwrap_err();
    assert!(error.to_string().ends_with("cannot be decrypted with the key beside it"), "{error}");
}

/// Each stream sends one script and ends. The last one stays open.
struct Scripted(Mutex<Vec<Vec<Desired>>>);

impl HubLink for Scripted {
    fn desired(&self) -> BoxStream<'static, Desired> {
        let mut remaining = self.0.lock().unwrap();
        if remaining.is_empty() {
            return stream::pending().boxed();
        }
        // One at a time, as over a network.
        let messages = stream::iter(remaining.remove(0)).then(|it| async {
            tokio::task::yield_now().await;
            it
        });
        if remaining.is_empty() {
            messages.chain(stream::pending()).boxed()
        } else {
            messages.boxed()
        }
    }

    fn report(&self, _: Report) {}
}

async fn receive(dir: &Path, hub: &str, script: Vec<Vec<Desired>>, count: usize) -> Vec<Desired> {
    let link = CachedLink::open(Arc::new(Scripted(Mutex::new(script))), dir, hub).unwrap();
    link.desired().take(count).collect().await
}

#[tokio::test(start_paused = true)]
async fn an_agent_without_its_hub_starts_with_the_last_desired_state() {
    let dir = tempfile::tempdir().unwrap();
    let all = vec![begin(), put("a", "1"), autoscalers(), Desired::Complete];
    let first = receive(dir.path(), "one", vec![all.clone()], 4).await;
    assert_eq!(first, all);
    // The hub is away, then another one has its address, then it is back.
    let other = vec![Desired::Begin { hub: "two".into() }, put("z", "1"), Desired::Complete];
    let now = vec![begin(), put("b", "1"), Desired::Complete];
    let script = vec![Vec::new(), other, now.clone()];
    let second = receive(dir.path(), "one", script, 7).await;
    assert_eq!(second, [all.clone(), now].concat());
    // The stored set of another hub is ignored.
    let third = vec![Desired::Begin { hub: "two".into() }, Desired::Complete];
    assert_eq!(receive(dir.path(), "two", vec![Vec::new(), third.clone()], 2).await, third);
}

#[test]
fn stored_set_repeats_an_orphaning_deletion_until_a_new_set_lacks_it() {
    let propagation = Propagation::Orphan;
    let data = Data::Deleted;
    let orphan = Desired::Remove { key: key("a"), asked: true, propagation, data };
    let mut messages = vec![begin(), put("a", "1"), Desired::Complete, orphan.clone()];
    assert!(set(&messages).messages().contains(&orphan));
    messages.extend([begin(), Desired::Complete]);
    assert!(!set(&messages).messages().contains(&orphan));
}

#[tokio::test]
async fn each_message_is_on_disk_before_the_agent_receives_it() {
    let dir = tempfile::tempdir().unwrap();
    let whole = [begin(), put("a", "1"), Desired::Complete];
    let changes = [
        put("b", "1"),
        Desired::Remove {
            key: key("a"),
            asked: true,
            propagation: Propagation::default(),
            data: Data::Deleted,
        },
        put("b", "2"),
    ];
    let script = [&whole[..], &changes].concat();
    let inner = Scripted(Mutex::new(vec![script.clone()]));
    let link = CachedLink::open(Arc::new(inner), dir.path(), "one").unwrap();
    let mut desired = link.desired();
    for received in 0..script.len() {
        assert_eq!(desired.next().await.as_ref(), Some(&script[received]));
        if received < whole.len() - 1 {
            continue;
        }
        let on_disk = StateFile::open(dir.path()).unwrap().read().unwrap().expect("a set");
        // The hub may have sent more meanwhile.
        let mut as_of = (received..script.len()).map(|last| set(&script[..=last]).messages());
        assert!(as_of.any(|it| it == on_disk.messages()), "after {received}: {on_disk:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_deletes_the_older_set_and_is_repeated() {
    let dir = tempfile::tempdir().unwrap();
    let read = || StateFile::open(dir.path()).unwrap().read().unwrap().map(|it| it.messages());
    let all = vec![begin(), put("a", "1"), Desired::Complete];
    receive(dir.path(), "one", vec![all.clone()], 3).await;
    assert!(read().is_some());
    // A directory blocks the path of the new file.
    std::fs::create_dir(dir.path().join("kept.part")).unwrap();
    let newer = vec![begin(), put("a", "2"), Desired::Complete];
    let script = Scripted(Mutex::new(vec![newer.clone()]));
    let link = CachedLink::open(Arc::new(script), dir.path(), "one").unwrap();
    let mut desired = link.desired();
    for it in &newer {
        assert_eq!(desired.next().await.as_ref(), Some(it));
    }
    assert!(read().is_none());
    std::fs::remove_dir(dir.path().join("kept.part")).unwrap();
    assert!(timeout(RETRY * 3, desired.next()).await.is_err(), "the hub sends nothing more");
    assert_eq!(read(), Some(set(&newer).messages()));
}

#[tokio::test]
async fn a_cancelled_write_is_finished_before_the_next_message() {
    let dir = tempfile::tempdir().unwrap();
    let cache =
        DesiredCache::new("one", DesiredSet::new("one"), StateFile::open(dir.path()).unwrap());
    *cache.set() = set(&[begin(), put("a", "1"), Desired::Complete]);
    let cache = Arc::new(cache);
    assert!(cache.is_behind());
    // An unchanged work, so that only the earlier changes are written.
    cache.store(&[put("a", "1")]).await;
    assert!(!cache.is_behind());
    let on_disk = StateFile::open(dir.path()).unwrap().read().unwrap().unwrap();
    assert_eq!(on_disk.messages(), cache.set().messages());
}
