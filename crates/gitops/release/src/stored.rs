//! Reads the Secrets in which Helm stores the revisions of a release.

use std::{collections::BTreeMap, io::Read as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_api::placing::origin;
use kogge_api::{ObjectMeta, flux::Instance};
use kogge_api::{
    flux::{ReleaseSnapshot, Test, TestHook},
    whole_seconds,
};
use kogge_fetch::archive;
use kogge_model::{
    object::{self, items, text},
    yaml::{self, Reading},
};
use serde_json::{Map, Value, json};

use crate::values;

/// The label of a revision with [`Wanted::inputs`](crate::Wanted::inputs). A rollback copies it.
pub(crate) const INPUTS: &str = "kogge.dev/inputs";

/// The label with the digest of the APIs that a revision's chart names, and that were withheld from it.
pub(crate) const WITHHELD: &str = "kogge.dev/withheld-apis";

/// The largest revision after decompression, in bytes.
const LARGEST: u64 = 64 << 20;
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// All revisions of a release.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Storage {
    pub latest: Option<Stored>,
    /// Helm's status of each revision, by its number.
    pub statuses: BTreeMap<i64, String>,
}

/// One revision, without its chart's files.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Stored {
    pub name: String,
    pub namespace: String,
    pub version: i64,
    /// Such as `deployed`, `failed` or `pending-upgrade`.
    pub status: String,
    pub chart_name: String,
    pub chart_version: String,
    pub app_version: String,
    pub values: Map<String, Value>,
    pub manifest: String,
    pub first_deployed: Timestamp,
    pub last_deployed: Timestamp,
    pub deleted: Option<Timestamp>,
    pub tests: BTreeMap<String, TestHook>,
    /// The hooks that are Jobs or Pods. Their namespaces may be missing.
    pub hooks: Vec<Value>,
    /// `None` if another program than the hub made the release.
    pub inputs: Option<String>,
    /// See [`Withheld::digest`](crate::Withheld::digest). `None` if the chart saw all APIs that it names.
    pub withheld: Option<String>,
    pub is_applied_on_server: bool,
}

/// The message has no part of the content, which includes the values.
#[derive(Debug, thiserror::Error)]
#[error("Secret {0} is not a release of Helm")]
pub struct StoredError(String);

/// Adds the label and the annotations with which Helm applies an object of a release.
pub fn mark(object: &mut Value, release: &str, namespace: &str) {
    let owner = json!({"metadata": {
        "labels": {"app.kubernetes.io/managed-by": "Helm"},
        "annotations": {
            "meta.helm.sh/release-name": release,
            "meta.helm.sh/release-namespace": namespace,
        },
    }});
    values::merge(object, &owner);
}

impl Storage {
    /// Decodes only the latest of a release's Secrets.
    pub fn of(secrets: &[Value]) -> Result<Self, StoredError> {
        let status = |it| object::label(it, "status").unwrap_or_default().to_owned();
        Ok(Self {
            latest: latest(secrets).map(Stored::decode).transpose()?,
            statuses: secrets.iter().map(|it| (version(it), status(it))).collect(),
        })
    }

    /// Returns the latest Secret with the status `failed`. Helm refuses to change a release while
    /// that revision is pending.
    pub fn unlocked(secrets: &[Value]) -> Option<Value> {
        let mut secret = latest(secrets)?.clone();
        let mut release = content(&secret)?;
        let info = release.get_mut("info")?.as_object_mut()?;
        let before = info.insert("status".into(), "failed".into())?;
        let description = format!("Release unlocked from stale '{}' state", before.as_str()?);
        info.insert("description".into(), description.into());
        let encoded = STANDARD.encode(archive::gzip(release.to_string().as_bytes()));
        secret["data"]["release"] = STANDARD.encode(encoded).into();
        secret["metadata"]["labels"]["status"] = "failed".into();
        Some(secret)
    }
}

fn version(secret: &Value) -> i64 {
    object::label(secret, "version").and_then(|it| it.parse().ok()).unwrap_or(0)
}

fn latest(secrets: &[Value]) -> Option<&Value> {
    secrets.iter().max_by_key(|it| version(it))
}

/// The release as JSON. Helm compresses and encodes it, and the Secret encodes it again.
fn content(secret: &Value) -> Option<Value> {
    let bytes = STANDARD.decode(STANDARD.decode(text(secret, "/data/release")).ok()?).ok()?;
    if !bytes.starts_with(&GZIP) {
        return serde_json::from_slice(&bytes).ok();
    }
    let mut plain = Vec::new();
    archive::gunzip(bytes.as_slice()).take(LARGEST).read_to_end(&mut plain).ok()?;
    serde_json::from_slice(&plain).ok()
}

/// `None` for the empty text and the year 1, which Go writes for a time that is not set.
fn time(object: &Value, pointer: &str) -> Option<Timestamp> {
    text(object, pointer).parse().ok().filter(|it| *it > Timestamp::UNIX_EPOCH)
}

fn tests(release: &Value) -> BTreeMap<String, TestHook> {
    let is_test = |hook: &&Value| items(hook, "/events").iter().any(|it| it == "test");
    let read = |hook: &Value| {
        let last_started = time(hook, "/last_run/started_at").map(whole_seconds);
        let last_completed = time(hook, "/last_run/completed_at").map(whole_seconds);
        let phase = text(hook, "/last_run/phase").to_owned();
        (text(hook, "/name").to_owned(), TestHook { last_started, last_completed, phase })
    };
    items(release, "/hooks").iter().filter(is_test).map(read).collect()
}

fn hooks(release: &Value) -> Vec<Value> {
    let read = |hook: &Value| {
        Some(yaml::objects(text(hook, "/manifest"), Reading::Helm).ok()?.pop()?.value)
    };
    let all = items(release, "/hooks").iter();
    all.filter(|it| ["Job", "Pod"].contains(&text(it, "/kind"))).filter_map(read).collect()
}

impl Stored {
    pub fn decode(secret: &Value) -> Result<Self, StoredError> {
        let name = || format!("{}/{}", object::namespace(secret), object::name(secret));
        let it = content(secret).ok_or_else(|| StoredError(name()))?;
        let field = |pointer| text(&it, pointer).to_owned();
        Ok(Self {
            name: field("/name"),
            namespace: field("/namespace"),
            version: object::number(&it, "/version").ok_or_else(|| StoredError(name()))?,
            status: field("/info/status"),
            chart_name: field("/chart/metadata/name"),
            chart_version: field("/chart/metadata/version"),
            app_version: field("/chart/metadata/appVersion"),
            values: it["config"].as_object().cloned().unwrap_or_default(),
            manifest: field("/manifest"),
            first_deployed: time(&it, "/info/first_deployed").unwrap_or_default(),
            last_deployed: time(&it, "/info/last_deployed").unwrap_or_default(),
            deleted: time(&it, "/info/deleted"),
            tests: tests(&it),
            hooks: hooks(&it),
            inputs: object::label(secret, INPUTS).map(str::to_owned),
            withheld: object::label(secret, WITHHELD).map(str::to_owned),
            is_applied_on_server: it["apply_method"] == "ssa",
        })
    }

    /// The objects of the revision without its hooks, with the metadata that Helm adds when it
    /// applies them. Their namespaces are as the chart wrote them, and may be missing.
    pub fn objects(&self) -> Vec<Value> {
        let documents = yaml::objects(&self.manifest, Reading::Helm).unwrap_or_default();
        let mut objects: Vec<Value> = documents.into_iter().map(|it| it.value).collect();
        for it in &mut objects {
            mark(it, &self.name, &self.namespace);
        }
        objects
    }

    /// Whether the hub or Flux made this revision for a HelmRelease.
    pub(crate) fn is_made_for(&self, release: &ObjectMeta) -> bool {
        let namespace = &release.namespace;
        let name = Instance::plain_name(release);
        self.maker().is_some_and(|it| it == format!("{namespace}/{name}"))
    }

    /// The HelmRelease for which this revision was made, as `NAMESPACE/NAME`.
    pub fn maker(&self) -> Option<String> {
        self.objects()
            .first()
            .and_then(origin)
            .map(|(namespace, name)| format!("{namespace}/{name}"))
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.status.starts_with("pending-")
    }

    /// Identifies the revision. Its status and its tests do not count.
    pub fn digest(&self) -> String {
        let all = json!([self.namespace, self.name, self.version, self.last_deployed]);
        kogge_fetch::digest(format!("{all}{}", self.manifest).as_bytes())
    }

    pub(crate) fn snapshot(&self, action: &str) -> ReleaseSnapshot {
        ReleaseSnapshot {
            digest: self.digest(),
            name: self.name.clone(),
            namespace: self.namespace.clone(),
            version: self.version,
            status: self.status.clone(),
            action: action.to_owned(),
            chart_name: self.chart_name.clone(),
            chart_version: self.chart_version.clone(),
            app_version: self.app_version.clone(),
            config_digest: values::digest(&self.values),
            first_deployed: whole_seconds(self.first_deployed),
            last_deployed: whole_seconds(self.last_deployed),
            deleted: self.deleted.map(whole_seconds),
            test_hooks: None,
            oci_digest: String::new(),
        }
    }

    /// The test hooks that the filters select.
    pub(crate) fn selected_tests(&self, test: &Test) -> BTreeMap<String, TestHook> {
        let mut all = self.tests.clone();
        all.retain(|name, _| test.selects(name));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(version: i64, status: &str) -> Value {
        let release = json!({"name": "web", "version": version, "config": {"password": "hunter2"},
            "info": {"status": status, "deleted": "0001-01-01T00:00:00Z"}});
        let encoded = STANDARD.encode(archive::gzip(release.to_string().as_bytes()));
        json!({"metadata": {"labels": {"version": version.to_string(), "status": status}},
            "data": {"release": STANDARD.encode(encoded)}})
    }

    #[test]
    fn unlock_fails_the_latest_revision_and_keeps_its_content() {
        let secrets = [secret(10, "pending-upgrade"), secret(9, "deployed")];
        let before = Storage::of(&secrets).unwrap().latest.unwrap();
        assert!(before.is_pending() && before.deleted.is_none());
        let after = Storage::of(&[Storage::unlocked(&secrets).unwrap()]).unwrap();
        assert_eq!(after.statuses[&10], "failed");
        assert_eq!(after.latest, Some(Stored { status: "failed".into(), ..before }));
    }

    #[test]
    fn secret_without_a_release_is_named() {
        let secret = json!({"metadata": {"namespace": "a", "name": "b"}, "data": {"release": "x"}});
        let error = Storage::of(&[secret]).unwrap_err();
        assert_eq!(error.to_string(), "Secret a/b is not a release of Helm");
    }
}
