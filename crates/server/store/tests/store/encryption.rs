//! Encryption of values on disk: older stores, rotation of keys, and missing keys.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use futures::executor::block_on;
use kogge_store::{
    Change, Embedded, Entry, Expect, Op, OpenError, Options, RangeQuery, Store, encryption::Keys,
};
use tracing::{
    Event, Metadata, Subscriber,
    span::{Attributes, Id, Record},
};
use uuid::Uuid;

/// The variable with the directory for a child process.
const CHILD: &str = "KOGGE_STORE_TEST_CHILD";
/// The variable with the number of the log message at which a child stops.
const MESSAGE: &str = "KOGGE_STORE_TEST_MESSAGE";
/// The exit code of a child that stopped at the message.
const STOPPED: i32 = 77;

/// The file to which a store is rewritten.
const NEW: &str = "store.redb.new";

/// A text in every Secret and in no other object.
const MARK: &str = "hunter2";

/// aesgcm keys for Secrets, of which the first one encrypts. `identity` permits plain values as
/// well.
fn keys(names: &[&str], identity: bool) -> Keys {
    let key = |name: &&str| format!("{{name: {name}, secret: {name:A<43}=}}");
    let named = names.iter().map(key).collect::<Vec<_>>().join(", ");
    let identity = if identity { ", {identity: {}}" } else { "" };
    parse(&format!("{{aesgcm: {{keys: [{named}]}}}}{identity}"))
}

/// Writes plain values, and can also read values that the key encrypted.
fn identity_first(name: &str) -> Keys {
    let key = format!("{{name: {name}, secret: {name:A<43}=}}");
    parse(&format!("{{identity: {{}}}}, {{aesgcm: {{keys: [{key}]}}}}"))
}

fn parse(providers: &str) -> Keys {
    let file = format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n\
         resources: [{{resources: [secrets], providers: [{providers}]}}]"
    );
    Keys::parse(&file).unwrap()
}

fn open(directory: &Path, keys: Keys) -> Result<Embedded, OpenError> {
    Embedded::open_encrypted(directory, Options::default(), |_| Ok(keys))
}

fn put(store: &Embedded, key: &str, value: &str) {
    let change = Change::Put(Bytes::from(value.to_owned()));
    block_on(store.txn(vec![Op { key: key.into(), expect: Expect::Anything, change }])).unwrap();
}

fn delete(store: &Embedded, key: &str) {
    let op = Op { key: key.into(), expect: Expect::Anything, change: Change::Delete };
    block_on(store.txn(vec![op])).unwrap();
}

fn all(store: &Embedded) -> Vec<Entry> {
    store.range(&RangeQuery::default()).unwrap().entries
}

/// Creates a store as version 0.1 does, with unchanged, changed and deleted Secrets.
fn fill_plain(directory: &Path, secrets: usize) -> Vec<Entry> {
    let store = Embedded::open(directory, Options::default()).unwrap();
    for i in 0..secrets {
        put(&store, &format!("/core/secrets/shop/{i}"), &format!("{MARK} first {i}"));
        put(&store, &format!("/core/configmaps/shop/{i}"), "public");
    }
    put(&store, "/core/secrets/shop/0", &format!("{MARK} changed"));
    delete(&store, "/core/secrets/shop/1");
    all(&store)
}

/// Whether any file of a store contains a text.
fn contains(directory: &Path, text: &str) -> bool {
    let has =
        |path: PathBuf| fs::read(path).unwrap().windows(text.len()).any(|it| it == text.as_bytes());
    directory.read_dir().unwrap().any(|it| has(it.unwrap().path()))
}

#[test]
fn secrets_of_an_older_store_are_encrypted_and_leave_no_plain_copy() {
    let dir = tempfile::tempdir().unwrap();
    let before = fill_plain(dir.path(), 50);
    assert!(contains(dir.path(), MARK));
    let store = open(dir.path(), keys(&["one"], true)).unwrap();
    assert_eq!(all(&store), before);
    assert!(!contains(dir.path(), MARK) && contains(dir.path(), "public"));
    put(&store, "/core/secrets/shop/new", MARK);
    let now = (store.id(), store.revision(), all(&store));
    drop(store);
    assert!(!contains(dir.path(), MARK));
    let store = open(dir.path(), keys(&["one"], false)).unwrap();
    assert_eq!((store.id(), store.revision(), all(&store)), now);
}

#[test]
fn a_rotation_ends_without_the_old_key() {
    let dir = tempfile::tempdir().unwrap();
    let before = fill_plain(dir.path(), 5);
    for names in [&["old"][..], &["old", "new"], &["new", "old"], &["new"]] {
        let store = open(dir.path(), keys(names, true)).unwrap();
        assert_eq!(all(&store), before, "{names:?}");
    }
    assert!(contains(dir.path(), "new") && !contains(dir.path(), "aesgcm\x03old"));
}

#[test]
fn a_store_with_a_missing_key_is_refused_and_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let before = fill_plain(dir.path(), 5);
    drop(open(dir.path(), keys(&["old"], true)).unwrap());
    let refused = |keys| match open(dir.path(), keys) {
        Err(OpenError::Key { source, .. }) => source.to_string(),
        Err(error) => panic!("{error}"),
        Ok(_) => panic!("opened"),
    };
    let missing = refused(keys(&["new"], true));
    let want =
        r#"is encrypted with the key "old" of aesgcm, which the encryption configuration lacks"#;
    assert!(missing.starts_with("/core/secrets/shop/") && missing.ends_with(want), "{missing}");
    let changed =
        refused(parse("{aesgcm: {keys: [{name: old, secret: QUFBQUFBQUFBQUFBQUFBQQ==}]}}"));
    assert!(changed.contains("the key's secret has changed"), "{changed}");
    let none = Embedded::open(dir.path(), Options::default()).err().unwrap();
    assert!(matches!(none, OpenError::Keys { .. }), "{none}");
    assert_eq!(all(&open(dir.path(), keys(&["old"], false)).unwrap()), before);
}

#[test]
fn plain_values_are_refused_without_an_identity_provider() {
    let dir = tempfile::tempdir().unwrap();
    let before = fill_plain(dir.path(), 5);
    let error = open(dir.path(), keys(&["one"], false)).err().unwrap();
    assert!(matches!(error, OpenError::Key { .. }), "{error}");
    assert_eq!(all(&Embedded::open(dir.path(), Options::default()).unwrap()), before);
}

#[test]
fn with_identity_first_an_older_version_can_read_the_store_again() {
    let dir = tempfile::tempdir().unwrap();
    let before = fill_plain(dir.path(), 5);
    drop(open(dir.path(), keys(&["one"], true)).unwrap());
    drop(open(dir.path(), identity_first("one")).unwrap());
    // Without keys, a store is opened only if it has the layout of version 0.1.
    assert_eq!(all(&Embedded::open(dir.path(), Options::default()).unwrap()), before);
}

#[test]
fn a_store_with_another_identity_is_refused_and_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let before = fill_plain(dir.path(), 5);
    let options = Options { id: Some(Uuid::from_u128(1)), ..Options::default() };
    let opened = Embedded::open_encrypted(dir.path(), options, |_| panic!("no keys are needed"));
    let error = opened.err().unwrap();
    assert!(matches!(error, OpenError::Foreign { .. }), "{error}");
    // Without keys, only a plain store can be opened.
    assert_eq!(all(&Embedded::open(dir.path(), Options::default()).unwrap()), before);
}

#[test]
fn a_full_disk_postpones_the_encryption_of_a_plain_store() {
    const NEW_MARK: &str = "swordfish";
    let dir = tempfile::tempdir().unwrap();
    let before = fill_plain(dir.path(), 50);
    let new = dir.path().join(NEW);
    let open_full = |encrypts_later| {
        let options = Options { encrypts_later, ..Options::default() };
        let store = Embedded::open_encrypted(dir.path(), options, |_| {
            // The new file exists already, and writing to it fails.
            symlink("/dev/full", &new)?;
            Ok(keys(&["one"], true))
        });
        assert!(new.symlink_metadata().is_err(), "the new file is removed");
        store
    };
    let error = open_full(false).err().unwrap();
    assert!(matches!(error, OpenError::Rewrite { .. }), "{error}");

    let store = open_full(true).unwrap();
    assert_eq!(all(&store), before);
    put(&store, "/core/secrets/shop/new", NEW_MARK);
    let now = all(&store);
    drop(store);
    assert!(contains(dir.path(), MARK) && !contains(dir.path(), NEW_MARK));
    let plain = Embedded::open(dir.path(), Options::default()).err().unwrap();
    assert!(matches!(plain, OpenError::Keys { .. }), "{plain}");

    assert_eq!(all(&open_full(true).unwrap()), now, "there is still no space");
    assert_eq!(all(&open(dir.path(), keys(&["one"], true)).unwrap()), now);
    assert!(!contains(dir.path(), MARK));
}

#[test]
fn a_store_with_plain_and_encrypted_values_can_become_plain_again() {
    let dir = tempfile::tempdir().unwrap();
    fill_plain(dir.path(), 5);
    let options = Options { encrypts_later: true, ..Options::default() };
    let store = Embedded::open_encrypted(dir.path(), options, |_| {
        symlink("/dev/full", dir.path().join(NEW))?;
        Ok(keys(&["one"], true))
    });
    let store = store.unwrap();
    put(&store, "/core/secrets/shop/new", MARK);
    let now = all(&store);
    drop(store);
    drop(open(dir.path(), identity_first("one")).unwrap());
    assert_eq!(all(&Embedded::open(dir.path(), Options::default()).unwrap()), now);
}

/// Ends this process at the log message of a migration with this number, as a kill would.
struct StopAt(AtomicUsize);

impl Subscriber for StopAt {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "kogge_store::log"
    }

    fn event(&self, _: &Event<'_>) {
        if self.0.fetch_sub(1, Ordering::Relaxed) == 0 {
            std::process::exit(STOPPED);
        }
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

/// Starts this test again as a child, which encrypts a store and stops at a message.
#[track_caller]
fn encrypt_until(directory: &Path, message: usize) {
    let ended = Command::new(std::env::current_exe().unwrap())
        .args(["encryption::an_interrupted_migration_loses_nothing", "--exact"])
        .env(CHILD, directory)
        .env(MESSAGE, message.to_string())
        .stdout(Stdio::null())
        .status();
    assert_eq!(ended.unwrap().code(), Some(STOPPED), "message {message}");
}

#[test]
fn an_interrupted_migration_loses_nothing() {
    if let Some(directory) = std::env::var_os(CHILD) {
        let message = std::env::var(MESSAGE).unwrap().parse().unwrap();
        tracing::subscriber::set_global_default(StopAt(AtomicUsize::new(message))).unwrap();
        drop(open(Path::new(&directory), keys(&["one"], true)).unwrap());
        return;
    }
    // Before the new file is written, before it replaces the old one, and after that.
    for (message, is_moved) in [(0, false), (1, false), (2, true)] {
        let dir = tempfile::tempdir().unwrap();
        let before = fill_plain(dir.path(), 50);
        encrypt_until(dir.path(), message);
        assert_eq!(dir.path().join(NEW).exists(), !is_moved, "message {message}");
        assert_eq!(contains(dir.path(), MARK), !is_moved, "message {message}");
        assert_eq!(all(&open(dir.path(), keys(&["one"], true)).unwrap()), before);
        assert!(!contains(dir.path(), MARK));
        assert_eq!(dir.path().read_dir().unwrap().count(), 2, "the store and its lock");
    }
}
