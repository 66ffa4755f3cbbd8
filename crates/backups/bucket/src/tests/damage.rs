//! Tarballs of other programs, damaged ones, and hostile ones.

use tar::{EntryType, Header};

use super::*;
use crate::gzip::compress;

const DB: &str = "resources/secrets/namespaces/shop/db.json";
const END: [u8; 1024] = [0; 1024];

/// A header without the checks of tar's builder.
fn header(path: &str, kind: EntryType, size: u64) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
    header.set_entry_type(kind);
    header.set_size(size);
    header.set_cksum();
    header.as_bytes().to_vec()
}

fn entry(path: &str, content: &[u8]) -> Vec<u8> {
    let mut entry = header(path, EntryType::Regular, content.len() as u64);
    entry.extend(content);
    entry.resize(entry.len().next_multiple_of(512), 0);
    entry
}

fn tarball(entries: &[Vec<u8>]) -> Vec<u8> {
    compress(&[&entries.concat()[..], &END].concat())
}

/// A backup without checksums, as Velero writes it.
fn foreign(tarball: &[u8]) -> Local {
    let local = Local::new();
    let mut marker = marker();
    marker["status"]["progress"] = json!({"itemsBackedUp": 1});
    fs::create_dir_all(local.path("")).unwrap();
    fs::write(local.path("velero-backup.json"), marker.to_string()).unwrap();
    fs::write(local.path("b.tar.gz"), tarball).unwrap();
    local
}

async fn unpack(tarball: &[u8], limits: &Limits) -> Result<Objects> {
    foreign(tarball).open().await.objects(limits).await
}

#[tokio::test]
async fn old_and_new_layouts_are_read() {
    let entries = [
        header("./resources/", EntryType::Directory, 0),
        entry("./resources/pods/namespaces/cluster/old.json", b"old"),
        entry("resources/pods/v1-preferredversion/namespaces/a/new.json", b"new"),
        entry("resources/pods/v2/namespaces/a/new.json", b"v2"),
        entry("resources/pods/v2/cluster/x.json", b"x"),
        entry("resources/pods/namespaces/a/new.json", b"new"),
    ];
    let objects = unpack(&tarball(&entries), &Limits::default()).await.unwrap();
    let text = |it: &Entry| {
        format!(
            "{}/{} {:?}",
            it.namespace(),
            it.name(),
            String::from_utf8(objects.read(it).unwrap()).unwrap()
        )
    };
    let preferred: Vec<_> = objects.entries("pods").iter().map(text).collect();
    assert_eq!(preferred, [r#"a/new "new""#, r#"cluster/old "old""#]);
    let (version, others) = objects.other_versions("pods").next().unwrap();
    assert_eq!((version, text(&others[0]), others.len()), ("v2", r#"/x "x""#.to_owned(), 2));
}

#[tokio::test]
async fn hostile_entries_are_refused() {
    let long_name = [header("x", EntryType::GNULongName, 1 << 40), vec![b'a'; 1 << 20]].concat();
    for (entry, message) in [
        (entry("resources/../../x", b""), r#"the entry "resources/../../x" leaves the archive"#),
        (entry("/x", b""), "leaves the archive"),
        (entry("../\u{1b}[2J", b""), r"\u{1b}[2J"),
        (header(DB, EntryType::Symlink, 0), "is a link"),
        (header(DB, EntryType::Link, 0), "is a link"),
        (header(DB, EntryType::Fifo, 0), "is not a regular file"),
        (header(DB, EntryType::Regular, 1 << 40), "has 1099511627776 bytes, and the limit is 16"),
        (long_name, "the header of an entry has more than 64 KiB"),
        (entry("metadata/version", b"2.0.0\n"), "its major version is not 1"),
        (b"hunter2 ".repeat(64), "is not a tar archive"),
    ] {
        assert_fails(unpack(&tarball(&[entry]), &Limits::default()).await, message);
    }
}

#[tokio::test]
async fn a_truncated_or_corrupt_tarball_gives_no_objects() {
    let limits = Limits::default();
    let db = entry(DB, &secret("db", "hunter2"));
    let whole = tarball(std::slice::from_ref(&db));
    for length in 0..whole.len() {
        assert_fails(
            unpack(&whole[..length], &limits).await,
            "b.tar.gz is damaged: it is truncated",
        );
    }
    // The gzip stream is whole here, and the archive inside is not.
    for length in [100, 520, db.len()] {
        assert_fails(unpack(&compress(&db[..length]), &limits).await, "it is truncated");
    }
    let mut changed = whole.clone();
    changed[whole.len() - 6] ^= 1;
    assert_fails(unpack(&changed, &limits).await, "does not have a matching checksum");
    assert_fails(unpack(b"<html>Not Found</html>", &limits).await, "invalid gzip header");
}

/// A backup whose tarball repeats one member of gzip until it has a terabyte.
struct Terabyte(bytes::Bytes);

#[async_trait::async_trait]
impl Files for Terabyte {
    async fn open(&self, file: &str) -> Result<Option<Chunks>> {
        let is_marker = file == "velero-backup.json";
        let (chunk, times) =
            if is_marker { (marker().to_string().into(), 1) } else { (self.0.clone(), 1 << 20) };
        Ok(Some(Box::pin(futures::stream::iter(std::iter::repeat_n(Ok(chunk), times)))))
    }
}

#[tokio::test]
async fn an_archive_of_a_terabyte_stops_at_a_limit() {
    let default = Limits::default;
    let names: Vec<_> =
        (0..1024).map(|it| entry(&format!("resources/a/cluster/{it}.json"), b"1")).collect();
    let mut best = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    std::io::Write::write_all(&mut best, &entry(DB, &vec![0; 1 << 20])).unwrap();
    let zeros = best.finish().unwrap();
    let names = compress(&names.concat());
    for (member, limits, message) in [
        (&zeros, Limits { repetitive_bytes: 4 << 20, ..default() }, "4 MiB and 250 times its size"),
        (&zeros, Limits { unpacked_bytes: 4 << 20, ..default() }, "unpacks to more than 4 MiB"),
        (&names, Limits { index_bytes: 1 << 20, ..default() }, "its names need more than 1 MiB"),
    ] {
        let files = std::sync::Arc::new(Terabyte(member.clone().into()));
        let stored = Stored::open(files, "b", Keys::default()).await.unwrap();
        assert_fails(stored.objects(&limits).await, message);
    }
}

#[tokio::test]
async fn verify_names_changed_and_missing_files() {
    let local = Local::new();
    small(&local.location).await.unwrap();
    let whole = fs::read(local.path("b.tar.gz")).unwrap();
    fs::write(
        local.path("b.tar.gz"),
        tarball(&[entry(DB, &secret("db", &"ab".repeat(900)))]).repeat(3),
    )
    .unwrap();
    assert_fails(local.open().await.objects(&Limits::default()).await, "its SHA-256 differs");

    fs::write(local.path("b.tar.gz"), &whole[..50]).unwrap();
    fs::remove_file(local.path("b-logs.gz")).unwrap();
    fs::write(local.path("b-volumeinfo.json.gz"), compress(b"{}")).unwrap();
    let report = local.open().await.verify(&Limits::default()).await.unwrap();
    let expected = [
        &format!("b.tar.gz is damaged: it is truncated to 50 of its {} bytes", whole.len()),
        "the backup is damaged: its file b-logs.gz is missing",
        "b-volumeinfo.json.gz is damaged: its SHA-256 differs from the recorded one",
    ];
    assert_eq!(report.problems, expected);
    assert!(report.checked.is_empty());
}

#[tokio::test]
async fn verify_reports_the_checks_that_a_backup_of_velero_allows() {
    let local = foreign(&tarball(&[entry(DB, &secret("db", ""))]));
    let list = compress(br#"{"v1/Secret":["shop/db"]}"#);
    fs::write(local.path("b-resource-list.json.gz"), list).unwrap();
    let report = local.open().await.verify(&Limits::default()).await.unwrap();
    assert_eq!((report.is_ok(), report.checked.len()), (true, 4), "{report:?}");
    assert_eq!(report.not_checked, ["SHA-256 of the files: Velero records none"]);
}

#[tokio::test]
async fn verify_compares_objects_with_their_paths_the_list_and_the_count() {
    let local = foreign(&tarball(&[
        entry(DB, &secret("db", "1")),
        entry("resources/secrets/v1-preferredversion/namespaces/shop/db.json", &secret("db", "2")),
        entry("resources/secrets/namespaces/shop/moved.json", &secret("other", "")),
        entry("resources/secrets/namespaces/shop/text.json", br#""hunter2""#),
    ]));
    let list = compress(br#"{"v1/Secret":["shop/db","shop/gone"]}"#);
    fs::write(local.path("b-resource-list.json.gz"), list).unwrap();
    let expected = [
        "entries that are no objects in JSON (1): secrets shop/text",
        "objects that do not match their path (1): secrets shop/moved",
        "objects whose copies differ (1): secrets shop/db",
        "listed objects that the tarball lacks (1): Secret shop/gone",
        "objects that the resource list lacks (1): secrets shop/moved",
        "the backup records 1 objects, but has 2",
    ];
    assert_eq!(local.open().await.verify(&Limits::default()).await.unwrap().problems, expected);
}
