use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

use jiff::Timestamp;
use serde_json::json;
use tempfile::TempDir;

use super::*;

const NOW: i64 = 1_800_000_000;
const DAY: i64 = 86_400;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// An Event about the pod `name`. Its version is also its count.
fn event(name: &str, version: u64, last: i64) -> Event {
    let object = json!({
        "metadata": {"name": name, "namespace": "shop", "resourceVersion": version.to_string()},
        "involvedObject": {"kind": "Pod", "name": name}, "type": "Warning", "reason": "BackOff",
        "message": "Back-off restarting failed container", "count": version,
        "firstTimestamp": at(last - 60), "lastTimestamp": at(last),
    });
    Event::of(&object).unwrap()
}

struct Fixture {
    dir: TempDir,
    archive: Archive,
}

impl Fixture {
    fn new() -> Self {
        Self::within(Bounds::default().max_bytes)
    }

    fn within(max_bytes: u64) -> Self {
        let dir = TempDir::new().unwrap();
        let bounds = Bounds { max_bytes, ..Bounds::default() };
        Self { archive: Archive::open(dir.path(), Key::new(&[1; 32]).unwrap(), bounds), dir }
    }

    fn restart(&mut self) {
        let key = Key::new(&[1; 32]).unwrap();
        self.archive = Archive::open(self.dir.path(), key, self.archive.bounds);
    }

    fn list(&self, cluster: &str, events: impl IntoIterator<Item = Event>) {
        let source = self.archive.source(cluster);
        source.start_list();
        events.into_iter().for_each(|it| source.add(it));
        source.end_list();
        self.flush(NOW);
    }

    fn watch(&self, event: Event) {
        self.archive.source("eu").add(event);
        self.flush(NOW);
    }

    fn flush(&self, now: i64) {
        while self.archive.flush(at(now)).unwrap() {}
    }

    fn search(&self, query: &str) -> Found {
        self.archive.search(&Query::parse(query).unwrap(), at(NOW), || false)
    }

    fn names(&self, query: &str) -> String {
        self.search(query).items.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(" ")
    }

    fn files(&self, cluster: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.dir.path().join(cluster)).into_iter().flatten();
        entries.map(|it| it.unwrap().path()).collect()
    }

    fn bytes(&self, cluster: &str) -> u64 {
        self.files(cluster).iter().map(|it| it.metadata().unwrap().len()).sum()
    }
}

#[test]
fn repeats_fold_into_a_count_across_files() {
    let it = Fixture::new();
    (1..=50).for_each(|version| it.watch(event("a", version, NOW)));
    let open = it.bytes("eu");
    it.flush(NOW + 2 * DAY);
    assert!(it.bytes("eu") < open / 25, "the sealed file has one record");
    it.watch(event("a", 51, NOW));
    assert_eq!(it.files("eu").len(), 2);
    assert_eq!(it.search("").items.iter().map(|it| it.count).collect::<Vec<_>>(), [51]);
}

#[test]
fn a_list_after_a_restart_writes_only_new_events() {
    let mut it = Fixture::new();
    let old = [event("b", 2, NOW - 8), event("a", 1, NOW - 9)];
    it.list("eu", old.clone());
    let bytes = it.bytes("eu");
    it.restart();
    it.list("eu", old.clone());
    assert_eq!(it.bytes("eu"), bytes);
    it.list("eu", [event("c", 3, NOW - 8)].into_iter().chain(old));
    assert_eq!((it.archive.stats().written_events, it.names("").as_str()), (1, "a b c"));
}

#[test]
fn an_interrupted_list_hides_no_event() {
    let mut it = Fixture::new();
    it.archive.source("eu").start_list();
    it.watch(event("b", 2, NOW));
    it.restart();
    it.list("eu", [event("b", 2, NOW), event("a", 1, NOW)]);
    assert_eq!(it.names(""), "a b");
}

#[test]
fn a_new_cluster_of_the_same_name_is_archived() {
    let it = Fixture::new();
    it.list("eu", [event("a", 900, NOW - 60)]);
    it.list("eu", [event("b", 1, NOW)]);
    assert_eq!(it.names(""), "a b");
}

#[test]
fn a_torn_end_loses_only_its_frame_and_the_next_list_restores_it() {
    let mut it = Fixture::new();
    let events = [event("a", 1, NOW), event("b", 2, NOW)];
    it.watch(events[0].clone());
    let path = it.files("eu").remove(0);
    let first = usize::try_from(it.bytes("eu")).unwrap();
    it.watch(events[1].clone());
    let whole = fs::read(&path).unwrap();
    for length in 0..whole.len() {
        fs::write(&path, &whole[..length]).unwrap();
        it.restart();
        assert_eq!(it.names(""), if length < first { "" } else { "a" }, "{length}");
        it.list("eu", events.clone());
        assert_eq!((it.names("").as_str(), it.search("").warnings), ("a b", vec![]), "{length}");
    }
}

#[test]
fn a_search_skips_and_reports_damage() {
    let it = Fixture::new();
    it.watch(event("a", 1, NOW));
    it.watch(event("b", 2, NOW));
    let path = it.files("eu").remove(0);
    let mut bytes = fs::read(&path).unwrap();
    bytes[40] ^= 1;
    fs::write(&path, bytes).unwrap();
    assert_eq!(it.names(""), "b");
    assert_eq!(it.search("").warnings, ["damaged or unreadable files in the archive: 1"]);
}

#[test]
fn events_wait_for_a_failing_disk_and_dropped_ones_return_with_a_list() {
    let it = Fixture::new();
    let source = it.archive.source("eu");
    let blocker = it.dir.path().join("eu");
    fs::write(&blocker, "").unwrap();
    let large = |n| Event { message: "x".repeat(4000), ..event(&format!("p{n}"), n, NOW) };
    (1..=4500).for_each(|n| source.add(large(n)));
    assert!(it.archive.flush(at(NOW)).is_err() && !source.needs_list());
    let Stats { dropped_events, write_errors, .. } = it.archive.stats();
    assert!(dropped_events > 0 && write_errors == 1);
    fs::remove_file(&blocker).unwrap();
    it.flush(NOW);
    assert!(source.needs_list());
    it.list("eu", (1..=4500).map(large));
    assert_eq!(it.archive.stats().written_events, 4500);
    assert!(it.search("limit=5000").items.len() == 4500 && !source.needs_list());
}

#[test]
fn events_expire_even_with_a_time_in_the_future() {
    let it = Fixture::new();
    let times = [("old", NOW - 31 * DAY), ("kept", NOW - 29 * DAY), ("future", NOW + 999 * DAY)];
    it.list("eu", times.map(|(name, last)| event(name, 1, last)));
    assert_eq!(it.names(""), "kept future");
    assert_eq!(it.archive.search(&Query::default(), at(NOW + 2 * DAY), || false).items.len(), 1);
    it.flush(NOW + 31 * DAY);
    assert!(!it.dir.path().join("eu").exists() && it.archive.stats().clusters.is_empty());
}

#[test]
fn events_from_a_slow_clock_share_a_file() {
    let it = Fixture::new();
    (1..=20).for_each(|n| it.watch(event(&format!("p{n}"), n, NOW - 2 * DAY)));
    assert_eq!((it.files("eu").len(), it.search("").items.len()), (1, 20));
}

#[test]
fn a_noisy_cluster_loses_only_its_own_history() {
    let it = Fixture::within(64 << 10);
    it.list("quiet", [event("rare", 1, NOW - 20 * DAY)]);
    for round in 0..100 {
        let versions = 100 * round + 1..=100 * round + 100;
        it.list("noisy", versions.map(|n| event(&format!("p{n}"), n, NOW)));
        assert!(it.bytes("noisy") + it.bytes("quiet") <= 64 << 10);
    }
    assert_eq!(it.archive.stats().clusters["noisy"].bytes, it.bytes("noisy"));
    assert!(it.archive.stats().evicted_bytes > 0);
    let kept = ["name=rare", "name=p1", "name=p10000"].map(|query| it.names(query));
    assert_eq!(kept, ["rare", "", "p10000"]);
}

#[test]
fn each_parameter_narrows_the_search() {
    let it = Fixture::new();
    let reason = "Pulled".into();
    let message = "Image nginx is PRÉSENT".into();
    let other = Event { reason, message, severity: "Normal".into(), ..event("b", 2, NOW - DAY) };
    it.list("eu", [event("a", 1, NOW - 2 * DAY), other]);
    it.flush(NOW + 2 * DAY);
    it.list("us", [Event { namespace: "bank".into(), kind: "Job".into(), ..event("c", 1, NOW) }]);
    for (query, names) in [
        ("text=présent+NGINX", "b"),
        ("text=job/c+backoff", "c"),
        ("cluster=us,gone", "c"),
        ("namespace=shop", "a b"),
        ("kind=pod&name=a", "a"),
        ("name=a.eu", "a"),
        ("name=a.us", ""),
        ("reason=pulled,Killing", "b"),
        ("type=Warning", "a c"),
        (&format!("since={}", at(NOW - DAY)), "b c"),
        (&format!("until={}", at(NOW - DAY - 30)), "a b"),
        ("limit=2", "b c"),
    ] {
        assert_eq!(it.names(query), names, "{query}");
    }
    assert!(it.search("limit=2").truncated && !it.search("limit=3").truncated);
    let late = it.archive.search(&Query::default(), at(NOW), || true);
    assert!(late.warnings[0].starts_with("the search took too long"));
}

#[test]
fn files_are_private_and_need_their_key() {
    let it = Fixture::new();
    it.list("eu", [event("a", 1, NOW)]);
    it.flush(NOW + 2 * DAY);
    it.watch(event("b", 2, NOW));
    assert_eq!(it.files("eu").len(), 2);
    for path in it.files("eu").into_iter().chain([it.dir.path().join("eu")]) {
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0, "{path:?}");
    }
    let other = Archive::open(it.dir.path(), Key::new(&[2; 32]).unwrap(), Bounds::default());
    let found = other.search(&Query::default(), at(NOW), || false);
    assert!(found.items.is_empty() && found.warnings.len() == 1);
}
