//! Published manifests. Each must be accepted or rejected as by a real kube-apiserver.

use std::{collections::BTreeMap, fs, path::PathBuf};

use kogge_model::yaml::{Reading, objects};
use kogge_testkit::apps;
use serde_json::Value;

use crate::common::TestServer;

/// The directory with the manifests and `accepted.json`. That file has the results of `kubectl
/// create --dry-run=server --validate=strict -n default` on kube-apiserver 1.37.
fn folder() -> Option<PathBuf> {
    let found = apps::folder().map(|it| it.join("kubernetes-examples"));
    let missing = format!("{} names no folder with kubernetes-examples", apps::FOLDER);
    kogge_testkit::skip::unless_given(found.filter(|it| it.is_dir()), &missing)
}

/// The manifest as kubectl sends it: with the last of duplicate keys. kogge's own parser rejects
/// duplicates.
fn as_sent(manifest: &str) -> String {
    let options = serde_saphyr::options! {
        duplicate_keys: serde_saphyr::options::DuplicateKeyPolicy::LastWins,
        legacy_octal_numbers: true,
    };
    let found = serde_saphyr::from_multiple_with_options::<Value>(manifest, options);
    let found = found.unwrap_or_default();
    found.iter().map(Value::to_string).collect::<Vec<_>>().join("\n")
}

/// The reason why a manifest is rejected. `None` if all its objects are accepted.
async fn refusal(server: &TestServer, manifest: &str) -> Option<String> {
    let read = objects(manifest, Reading::Kubectl);
    let is_twice = |reason: &str| reason.starts_with("duplicate mapping key");
    let read = match read {
        Err(error) if is_twice(&error.reason) => objects(&as_sent(manifest), Reading::Kubectl),
        read => read,
    };
    let documents = match read {
        Ok(documents) => documents,
        Err(error) => return Some(error.to_string()),
    };
    for document in documents {
        let object = document.value;
        let text = |field: &str| object[field].as_str().unwrap_or_default().to_owned();
        let version = text("apiVersion");
        let kind = text("kind");
        let (group, number) = version.rsplit_once('/').unwrap_or(("", &version));
        let registry = server.server.registry();
        let Some(resource) = registry.find_kind(group, number, &kind) else {
            return Some(format!("no matches for kind {kind:?} in version {version:?}"));
        };
        let path = resource.path(Some("default"), "");
        let path = format!("{path}?dryRun=All&fieldValidation=Strict&fieldManager=kubectl-create");
        let answer = server.post(&path, &object).await;
        if answer.code != 201 {
            return Some(answer.body["message"].to_string());
        }
    }
    None
}

#[tokio::test]
async fn published_manifests_are_handled_as_by_kubernetes() {
    let Some(folder) = folder() else { return };
    let verdicts = fs::read_to_string(folder.join("accepted.json")).unwrap();
    let verdicts: BTreeMap<String, bool> = serde_json::from_str(&verdicts).unwrap();
    assert!(verdicts.len() > 200, "{}", verdicts.len());
    let server = TestServer::start().await;
    let mut wrong = Vec::new();
    for (name, accepted) in &verdicts {
        let manifest = fs::read_to_string(folder.join(name)).unwrap();
        match (refusal(&server, &manifest).await, accepted) {
            (Some(why), true) => wrong.push(format!("{name} is refused: {why}")),
            (None, false) => wrong.push(format!("{name} is taken, and Kubernetes refuses it")),
            _ => {}
        }
    }
    assert!(wrong.is_empty(), "{} differ:\n{}", wrong.len(), wrong.join("\n"));
}

#[tokio::test]
async fn initial_status_matches_kubernetes() {
    let server = TestServer::start().await;
    let mut wrong = Vec::new();
    for line in include_str!("../../../../testing/testkit/testdata/created.jsonl").lines() {
        let record: Value = serde_json::from_str(line).unwrap();
        let mut sent = record["in"].clone();
        let made = &record["out"];
        if let Some(meta) = sent["metadata"].as_object_mut() {
            meta.remove("namespace");
        }
        let version = sent["apiVersion"].as_str().unwrap().to_owned();
        let (group, number) = version.rsplit_once('/').unwrap_or(("", &version));
        let registry = server.server.registry();
        let kind = sent["kind"].as_str().unwrap().to_owned();
        let Some(resource) = registry.find_kind(group, number, &kind) else { continue };
        let path = format!("{}?dryRun=All", resource.path(Some("default"), ""));
        let answer = server.post(&path, &sent).await;
        let ours = [&answer.body["status"], &answer.body["metadata"]["generation"]];
        // For clients, null equals a missing field. Times differ.
        let mut theirs = made["status"].clone();
        if let Some(fields) = theirs.as_object_mut() {
            fields.retain(|key, value| !value.is_null() && key != "lastPhaseTransitionTime");
        }
        let theirs = [&theirs, &made["metadata"]["generation"]];
        if answer.code != 201 || ours != theirs {
            wrong.push(format!("{kind} {}: {ours:?}, not {theirs:?}", answer.code));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
