//! The controllers of each cluster: they report statuses, and create claims, pods and copies of
//! labels.

use kogge_model::{ObjectKey, object};
use kogge_rig::Rig;
use kogge_testkit::Api;
use serde_json::{Value, json};

use super::{
    promises::{Promises, Protection},
    steps::Story,
};
use crate::objects::{self, CLUSTERS, DATABASE, NAMESPACE, key, plain, with_spec};

pub fn run(rig: &Rig, story: &Story, promises: &mut Promises) {
    for name in CLUSTERS {
        let api = &rig.cluster(name);
        let is_broken = story.broken.contains(name);
        for template in ["web", "set", "pg", "files"] {
            let Some(live) = api.find(&key(template)) else { continue };
            if object::is_deleting(&live) {
                continue;
            }
            let status = json!({"status": status(&live, is_broken)});
            if template != "files" && live["status"] != status["status"] {
                drop(api.merge(&key(template), Some("status"), &status));
            }
            let data = Protection::Data { template, life: objects::life(&live) };
            match template {
                "web" => drop(ensure(api, &pods_of(&live))),
                "files" => promises.protect(name, Some(live), data),
                _ => {
                    let claim = owned(objects::claim(&format!("{template}-0")), &live);
                    let claim = ensure(api, &claim);
                    let is_own = |it: &Value| {
                        it["metadata"]["ownerReferences"][0]["uid"] == object::uid(&live)
                    };
                    promises.protect(name, claim.filter(is_own), data);
                    if template == "pg" {
                        copy_labels(name, api, &live, promises);
                    }
                }
            }
        }
    }
}

/// Creates objects with the labels of a database, and without an owner.
fn copy_labels(cluster: &'static str, api: &Api, database: &Value, promises: &mut Promises) {
    let all = match cluster {
        "asia" => Vec::new(),
        "eu" => vec![objects::claim("kept"), plain("v1", "Secret", NAMESPACE, "password")],
        _ => vec![plain("example.com/v1", DATABASE, NAMESPACE, "replica")],
    };
    for mut copy in all {
        copy["metadata"]["labels"] = database["metadata"]["labels"].clone();
        promises.protect(cluster, ensure(api, &copy), Protection::Foreign);
    }
}

/// The ReplicaSet of a Deployment. It stands for the pods.
pub fn pods_of(deployment: &Value) -> Value {
    let name = format!("web-{}", object::uid(deployment));
    owned(with_spec(plain("apps/v1", "ReplicaSet", NAMESPACE, &name), objects::pods(0)), deployment)
}

fn owned(mut object: Value, owner: &Value) -> Value {
    object["metadata"]["ownerReferences"] = json!([{"apiVersion": owner["apiVersion"],
        "kind": owner["kind"], "name": object::name(owner), "uid": object::uid(owner)}]);
    object
}

fn ensure(api: &Api, object: &Value) -> Option<Value> {
    match api.find(&ObjectKey::of(object)) {
        None => api.try_apply(object).ok(),
        found => found,
    }
}

/// On a broken cluster an old pod keeps serving, and a database has no status.
fn status(live: &Value, is_broken: bool) -> Value {
    let generation = &live["metadata"]["generation"];
    if live["kind"] == DATABASE {
        let ready = json!({"type": "Ready", "status": "True", "observedGeneration": generation});
        return if is_broken { Value::Null } else { json!({"conditions": [ready]}) };
    }
    let wanted = object::number(live, "/spec/replicas").unwrap_or(1);
    let old = i64::from(is_broken && wanted > 0);
    json!({"observedGeneration": generation, "replicas": wanted + old, "updatedReplicas": wanted,
        "readyReplicas": wanted, "availableReplicas": wanted})
}
