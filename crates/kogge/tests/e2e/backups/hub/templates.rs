//! Velero's objects as templates for clusters that run Velero, in the store of an earlier release.

use std::{path::Path, sync::Arc, time::Duration};

use kogge_apiserver::{ApiServer, Config, User};
use kogge_store::Embedded;
use kogge_testkit::{Api, SOON, Setup, wait_until_async};
use serde_json::{Value, json};

use super::Vault;
use crate::pulled::{POLICY, now};

fn definition(kind: &str) -> Value {
    let plural = format!("{}s", kind.to_lowercase());
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.velero.io")},
        "spec": {"group": "velero.io", "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema":
                    {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}})
}

/// It has fields that the hub does not support, and one that it does not know.
fn backup_spec() -> Value {
    json!({"snapshotVolumes": true, "hooks": {"resources": [{"name": "freeze"}]},
        "newer": {"a": 1}})
}

fn schedule_spec() -> Value {
    json!({"schedule": "@every 1s", "template": backup_spec()})
}

fn template(kind: &str, spec: &Value) -> Value {
    json!({"apiVersion": "velero.io/v1", "kind": kind, "spec": spec,
        "metadata": {"name": "nightly", "namespace": "velero"}})
}

/// Writes a store with an API server that has none of Velero's kinds built in.
async fn write_earlier_store(dir: &Path) {
    let store = Embedded::open(dir, kogge_store::Options::default()).unwrap();
    let config = Config {
        kinds: Vec::new(),
        admission: Vec::new(),
        authorization: kogge_apiserver::Authorization::Rbac,
        now,
        git_version: "v1.37.0".to_owned(),
        event_ttl: Duration::from_hours(1),
        audit: None,
    };
    let server = ApiServer::start(Arc::new(store), config).await.unwrap();
    let client = kogge_client::from_service(server.local(User::system("earlier")));
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "velero"}});
    for object in [namespace, definition("Schedule"), template("Schedule", &schedule_spec())] {
        let [version, kind] = ["apiVersion", "kind"].map(|it| object[it].as_str().unwrap());
        wait_until_async(SOON, "the kind is served", async || {
            client.create(&client.resource(version, kind).await.ok()?, &object).await.ok()
        })
        .await;
    }
}

#[track_caller]
fn check_spec(on: &Api, kind: &str, want: &Value) {
    let found = on.shows(["get", kind, "nightly", "-n", "velero", "-o", "jsonpath={.spec}"], "{");
    assert_eq!(serde_json::from_str::<Value>(&found).unwrap(), *want);
}

#[test]
fn veleros_objects_outside_kogge_system_are_placed_unchanged() {
    let Some(earlier) = Setup::or_skip(&[]) else { return };
    let store = earlier.data().join("hub/store");
    tokio::runtime::Runtime::new().unwrap().block_on(write_earlier_store(&store));
    let setup = Vault::of(earlier.hub());
    let hub = &setup.hub.api;
    let eu = setup.join("eu");
    hub.apply(POLICY);
    check_spec(&eu.api, "schedules.velero.io", &schedule_spec());

    hub.apply(definition("Backup").to_string());
    hub.kubectl("wait --for=condition=Established crd/backups.velero.io").ok();
    hub.apply(template("Backup", &backup_spec()).to_string());
    check_spec(&eu.api, "backups.velero.io", &backup_spec());

    setup.apply("Backup own", &json!({}), &json!({"includedNamespaces": ["velero"]})).ok();
    setup.ends("backup own", "Completed");
    let all = "get backups -A -o jsonpath={range.items[*]}{.metadata.name}={.status.phase},{end}";
    assert_eq!(hub.kubectl(all).ok(), "own=Completed,nightly=,", "the hub has run no template");
    hub.delete("crd backups.velero.io");
    assert_eq!(hub.kubectl(all).ok(), "own=Completed,", "the templates go with their definition");

    let other = definition("Backup").to_string().replace("velero.io", "zoo.example.com");
    hub.apply(&other);
    hub.kubectl("wait --for=condition=Established crd/backups.zoo.example.com").ok();
    let groups: Value = serde_json::from_str(&hub.kubectl("get --raw /apis").ok()).unwrap();
    let last = groups["groups"].as_array().unwrap().last().unwrap();
    assert_eq!(last["name"], "velero.io", "kubectl takes the first group with `backups`");
}
