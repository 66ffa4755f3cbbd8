//! Tests of whole backups. The fixtures are here.

mod damage;
mod directory;
mod s3;

use std::{fs, io::Read as _, path::PathBuf};

use flate2::read::GzDecoder;
use jiff::Timestamp;
use kogge_backup::names::FILESYSTEM;
use kogge_testkit::TempDir;
use serde_json::{Value, json};

use super::*;

const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

/// A location in a temporary directory.
struct Local {
    dir: TempDir,
    location: Location,
}

impl Local {
    fn new() -> Self {
        let dir = TempDir::new().unwrap();
        let spec = json!({"provider": FILESYSTEM, "objectStorage": {"bucket": dir.path()}});
        Self { location: Location::from_spec(&spec, &Secrets::default()).unwrap(), dir }
    }

    /// A file of the backup `b`.
    fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join("backups/b").join(file)
    }

    fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.path("")).into_iter().flatten();
        let mut names: Vec<_> =
            entries.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    async fn open(&self) -> Stored {
        self.location.open("b", Keys::default()).await.unwrap()
    }
}

fn marker() -> Value {
    let metadata = json!({"name": "b"});
    let status = json!({"phase": "Completed"});
    json!({"apiVersion": "velero.io/v1", "kind": "Backup", "metadata": metadata, "status": status})
}

fn secret(name: &str, value: &str) -> Vec<u8> {
    let metadata = json!({"namespace": "shop", "name": name});
    let object =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"a": value}});
    object.to_string().into_bytes()
}

fn item(name: &str) -> Item<'_> {
    Item { resource: "secrets", api_version: "v1", kind: "Secret", namespace: "shop", name }
}

/// Writes the backup `b` with one Secret.
async fn small(location: &Location) -> Result<Value> {
    let mut writer = location.write("b", NOW).await?;
    writer.add(&item("db"), &secret("db", "hunter2")).await?;
    writer.finish(marker()).await
}

/// Starts the backup `b` with 12 MiB that gzip cannot shrink. The first of its two parts is stored
/// when this returns.
async fn large(location: &Location) -> Result<Writer> {
    let mut writer = location.write("b", NOW).await?;
    let noise = noise();
    for number in 0..8 {
        writer.add(&item(&format!("s{number}")), &noise).await?;
    }
    Ok(writer)
}

fn noise() -> Vec<u8> {
    let next = |it: &u64| Some(it.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    std::iter::successors(Some(1), next).take(768 << 10).map(|it| it.to_be_bytes()[0]).collect()
}

fn gunzip(bytes: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    GzDecoder::new(bytes).read_to_end(&mut plain).unwrap();
    plain
}

#[track_caller]
fn assert_fails<T>(result: Result<T>, part: &str) {
    let error = result.err().unwrap_or_else(|| panic!("no error with {part:?}")).to_string();
    assert!(error.contains(part), "{error:?} lacks {part:?}");
    for secret in ["hunter2", "test-secret-key", "test-token"] {
        assert!(!error.contains(secret), "{error}");
    }
}
