//! The promises that every history must keep.

use std::{collections::BTreeMap, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kogge_engine::bindings;
use kogge_model::{ObjectKey, object, well_known};
use kogge_rig::Rig;
use serde_json::Value;

use super::operators::pods_of;
use crate::{
    objects::{self, CLUSTERS, TEMPLATES, cluster_key, key},
    tally::{Floor, Tally},
};

const FOREIGN: &str = "an object that kogge did not apply stays";
const DATA: &str = "data stays without a request";
const ORPHANS: &str = "orphaned pods stay";
const DELETED: &str = "a deleted object goes";
const ALLOWED: &str = "an object runs only where its policy allows it";
const GREEN: &str = "the hub is not greener than a cluster";
pub const FLOORS: [Floor; 6] =
    [(FOREIGN, 60), (DATA, 60), (ORPHANS, 2), (DELETED, 2), (ALLOWED, 6), (GREEN, 12)];

/// The time in which the hub stores a deletion.
const UNSTORED: SignedDuration = SignedDuration::from_millis(1_500);

#[derive(Clone, Copy)]
pub enum Protection {
    Foreign,
    /// It may go once a user has deleted this life of the template, or a later one.
    Data {
        template: &'static str,
        life: usize,
    },
    Orphaned,
}

/// A cluster, a key and a uid.
type Place = (&'static str, ObjectKey, String);

#[derive(Default)]
pub struct Promises {
    protected: BTreeMap<Place, Protection>,
    /// The last life of each template that a user has deleted. After a recovery the hub may have an
    /// earlier life than the clusters, so a deletion covers all lives up to its time.
    requested: BTreeMap<&'static str, usize>,
    /// The copies of deleted templates, with the time of the deletion.
    doomed: Vec<(Place, Timestamp)>,
    pub tally: Tally,
}

fn copy(cluster: &'static str, live: &Value) -> Place {
    (cluster, ObjectKey::of(live), object::uid(live).to_owned())
}

/// Whether the cluster has this very object, and is not deleting it.
fn has(rig: &Rig, cluster: &str, key: &ObjectKey, uid: &str) -> bool {
    let live = rig.cluster(cluster).find(key);
    live.is_some_and(|it| object::uid(&it) == uid && !object::is_deleting(&it))
}

/// The objects of a cluster that has left the fleet keep running, without this label.
fn is_managed(live: &Value) -> bool {
    object::label(live, well_known::MANAGED_LABEL).is_some()
}

impl Promises {
    pub fn protect(&mut self, cluster: &'static str, live: Option<Value>, protection: Protection) {
        let living = live.filter(|it| !object::is_deleting(it));
        self.protected.extend(living.map(|it| (copy(cluster, &it), protection)));
    }

    /// A user deletes the namespace, and so each template up to this life.
    pub fn request_all(&mut self, life: usize) {
        self.requested.extend(TEMPLATES.map(|it| (it, life)));
    }

    /// A hub that stops before it has stored a deletion leaves the data.
    pub fn excuse_recent_deletions(&mut self, now: Timestamp) {
        self.doomed.retain(|(_, deleted)| now.duration_since(*deleted) > UNSTORED);
    }

    /// A recovery forgets the pending deletions of all clusters, and a removal those of its cluster.
    pub fn forget_deletions(&mut self, clusters: &[&str]) {
        self.doomed.retain(|it| !clusters.contains(&it.0.0));
        self.protected.retain(|place, it| {
            !matches!(it, Protection::Orphaned) || !clusters.contains(&place.0)
        });
    }

    /// Deletes a template as a user.
    pub fn delete(
        &mut self,
        rig: &Rig,
        name: &'static str,
        propagation: &'static str,
        last_life: usize,
    ) -> Option<()> {
        if propagation == "Orphan" {
            // An agent may be deleting pods that have just moved.
            rig.pass(Duration::from_secs(3));
        }
        let hub = rig.hub();
        let key = key(name);
        let life = objects::life(&hub.find(&key).filter(|it| !object::is_deleting(it))?);
        let mut copies = Vec::new();
        for cluster in CLUSTERS {
            let live = rig.cluster(cluster).find(&key).filter(|it| objects::life(it) == life);
            copies.extend(live.filter(is_managed).map(|it| (cluster, it)));
        }
        // The hub may have moved the object during these requests.
        copies.retain(|it| rig.inside(|hub| hub.is_desired(it.0, &key)));
        hub.remove(&key, propagation).ok()?;
        self.requested.insert(name, last_life);
        for (cluster, live) in copies {
            self.doomed.extend(rig.is_working().then(|| (copy(cluster, &live), rig.now())));
            if propagation == "Orphan" && !object::is_deleting(&live) {
                let pods = rig.cluster(cluster).find(&ObjectKey::of(&pods_of(&live)));
                self.protect(cluster, pods, Protection::Orphaned);
            }
        }
        // kubectl waits for the finalizers of the propagation.
        if propagation != "Background" {
            rig.pass(Duration::from_millis(600));
        }
        Some(())
    }

    pub fn check_survivors(&mut self, rig: &Rig) {
        for ((cluster, key, uid), protection) in self.protected.clone() {
            let promise = match protection {
                Protection::Data { template, life }
                    if Some(&life) <= self.requested.get(template) =>
                {
                    continue;
                }
                Protection::Data { .. } => DATA,
                Protection::Foreign => FOREIGN,
                Protection::Orphaned => ORPHANS,
            };
            let stays = has(rig, cluster, &key, &uid);
            self.tally.expect(promise, stays, || format!("{key} is gone from {cluster}"));
        }
    }

    /// Call it after a quiet time.
    pub fn check_status(&mut self, rig: &Rig) {
        let hub = rig.hub();
        for key in ["web", "pg"].map(key) {
            let Some(template) = hub.find(&key).filter(is_green) else { continue };
            let binding = hub.find(&bindings::key_for(&key)).unwrap_or_default();
            for target in object::items(&binding, "/spec/clusters") {
                let cluster = object::text(target, "/name");
                let live = rig.cluster(cluster).find(&key).unwrap_or_default();
                let version = |it: &Value| {
                    [it.pointer("/spec/template/spec/containers/0/image"), it.pointer("/spec/v")]
                        .map(Option::<&Value>::cloned)
                };
                let holds = is_green(&live) && version(&live) == version(&template);
                let here = &template["status"];
                let there = &live["status"];
                self.tally
                    .expect(GREEN, holds, || format!("{key} has {here}, and on {cluster} {there}"));
            }
        }
    }

    /// Call it after a quiet time in which everything runs.
    pub fn check_end(&mut self, rig: &Rig) {
        for ((cluster, key, uid), _) in self.doomed.clone() {
            let stays = has(rig, cluster, &key, &uid);
            self.tally.expect(DELETED, !stays, || format!("{key} is still on {cluster}"));
        }
        self.check_placement(rig);
    }

    /// Call it after a quiet time in which everything runs.
    pub fn check_placement(&mut self, rig: &Rig) {
        let hub = rig.hub();
        let mut allowed = Vec::new();
        let mut open = Vec::new();
        let Some(policy) = hub.find(&ObjectKey::of(&objects::policy(&[], false, None))) else {
            return;
        };
        let named = object::items(&policy, "/spec/placement/clusterAffinity/clusterNames");
        for name in named {
            let cluster = hub.find(&cluster_key(name.as_str().unwrap())).unwrap();
            if object::label(&cluster, "tier") == Some("gold") {
                open.extend(object::items(&cluster, "/spec/taints").is_empty().then_some(name));
                allowed.push(object::name(&cluster).to_owned());
            }
        }
        let forbidden = CLUSTERS.into_iter().filter(|it| !allowed.iter().any(|name| name == it));
        for (cluster, key) in
            forbidden.flat_map(|it| ["web", "set", "key"].map(|name| (it, key(name))))
        {
            let live = rig.cluster(cluster).find(&key).filter(is_managed);
            let runs = live.is_some_and(|it| key.name != "set" || it["spec"]["replicas"] != 0);
            // After a failover the old copy runs until the new one is healthy.
            let binding = hub.find(&bindings::key_for(&key)).unwrap_or_default();
            let tasks = object::items(&binding, "/spec/gracefulEvictionTasks");
            // If no cluster fits, the copies stay. One that has just failed does not fit yet.
            if open.iter().all(|name| tasks.iter().any(|it| it["fromCluster"] == **name)) {
                continue;
            }
            let is_leaving = tasks.iter().any(|it| it["fromCluster"] == cluster)
                || awaits_new_pods(rig, &key, &binding, cluster);
            // As in Karmada, a cluster with other labels keeps its share until the next division.
            let keeps_share = key.name != "key"
                && binding["spec"]["placement"]["replicaScheduling"].is_object()
                && named.iter().any(|it| it == cluster)
                && object::items(&binding, "/spec/clusters").iter().any(|it| it["name"] == cluster);
            let follows = key.name == "key" && has_workload(rig, cluster);
            let facts =
                || format!("{key} is on {cluster}: {} {}", binding["spec"], binding["status"]);
            self.tally.expect(ALLOWED, !runs || is_leaving || keeps_share || follows, facts);
        }
    }
}

/// Whether a planned move keeps the old copy on a cluster, and a new one really lacks pods.
fn awaits_new_pods(rig: &Rig, key: &ObjectKey, binding: &Value, cluster: &str) -> bool {
    let lacks_pods = |target: &Value| {
        let copy = rig.cluster(object::text(target, "/name")).find(key).unwrap_or_default();
        object::count(&copy, "/status/availableReplicas") < object::count(target, "/replicas")
    };
    object::items(binding, "/spec/surplus").iter().any(|it| it["name"] == cluster)
        && object::items(binding, "/spec/clusters").iter().any(lacks_pods)
}

/// Whether a workload of the policy is on a cluster, or is placed there and cannot arrive.
fn has_workload(rig: &Rig, cluster: &str) -> bool {
    ["web", "set", "pg"].map(key).iter().any(|workload| {
        let binding = rig.hub().find(&bindings::key_for(workload)).unwrap_or_default();
        object::items(&binding, "/spec/clusters").iter().any(|it| it["name"] == cluster)
            || rig.cluster(cluster).find(workload).as_ref().is_some_and(is_managed)
    })
}

/// Whether `kubectl rollout status`, or `kubectl wait` for `Ready`, would succeed.
fn is_green(it: &Value) -> bool {
    let number = |path| object::number(it, path).unwrap_or(0);
    let generation = number("/metadata/generation");
    if it["kind"] != "Deployment" {
        let is_current = |it: &Value| {
            object::number(it, "/observedGeneration").is_none_or(|it| generation <= it)
        };
        return object::condition(it, "Ready")
            .is_some_and(|it| it["status"] == "True" && is_current(it));
    }
    let updated = number("/status/updatedReplicas");
    generation <= number("/status/observedGeneration")
        && number("/spec/replicas").max(number("/status/replicas")) <= updated
        && updated <= number("/status/availableReplicas")
}
