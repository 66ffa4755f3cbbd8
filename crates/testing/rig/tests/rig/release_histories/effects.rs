//! The changes of the application on a cluster: as they have happened, and as a preview prints them.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{ObjectKey, object};
use kogge_testkit::Api;
use serde_json::{Value, json};

use crate::mixed_histories::{
    census,
    host::{CLUSTERS, Host},
};

const KINDS: [&str; 4] = ["configmap", "deployment", "job", "persistentvolumeclaim"];

/// Lines such as `create job.batch/migrate-2 -n default`.
pub type Effects = BTreeSet<String>;

/// The objects of the application on one cluster.
pub struct Objects(BTreeMap<ObjectKey, Version>);

struct Version {
    uid: String,
    content: Value,
}

impl Objects {
    pub fn of(cluster: &Api) -> Self {
        let all = KINDS.into_iter().flat_map(|kind| census::list(cluster, kind));
        let own = all.filter(|it| {
            object::namespace(it) == "default" && object::name(it) != "kube-root-ca.crt"
        });
        // The generation also shows a change that was taken back.
        let version = |live: &Value| Version {
            uid: object::uid(live).to_owned(),
            content: json!([
                live["metadata"]["generation"],
                live["data"],
                object::is_deleting(live)
            ]),
        };
        Self(own.map(|it| (ObjectKey::of(&it), version(&it))).collect())
    }

    pub fn of_both(host: &Host) -> [Self; 2] {
        [0, 1].map(|at| Self::of(&host.cluster(at)))
    }

    pub fn since(&self, earlier: &Self) -> Effects {
        let deleted = earlier.0.keys().filter(|key| !self.0.contains_key(key));
        let mut effects: Effects = deleted.map(|key| format!("delete {key}")).collect();
        for (key, now) in &self.0 {
            match earlier.0.get(key).filter(|it| it.uid == now.uid) {
                None => effects.insert(format!("create {key}")),
                Some(before) if before.content != now.content => {
                    effects.insert(format!("change {key}"))
                }
                Some(_) => false,
            };
        }
        effects
    }
}

/// Reads the text of a plan as a person would. A hook that runs is a new Job.
pub fn previewed(text: &str, at: usize) -> Effects {
    let cluster = CLUSTERS[at];
    let mut effects = Effects::new();
    let mut title = "";
    for line in text.lines() {
        let Some(entry) = line.strip_prefix("  ") else {
            title = line;
            continue;
        };
        if title == "Hooks that will run" {
            let (hook, clusters) = entry.split_once(" on ").unwrap();
            effects.extend(clusters.contains(cluster).then(|| format!("create {hook}")));
        } else if title.split(", ").any(|it| it == cluster)
            && !entry.starts_with(' ')
            && !entry.contains("(waits: ")
        {
            let change = entry[2..].split(" (").next().unwrap();
            let is_own = |kind: &str| change.split(' ').nth(1).unwrap().starts_with(kind);
            effects.extend(KINDS.into_iter().any(is_own).then(|| change.to_owned()));
        }
    }
    effects
}
