//! Writes the policies that keep each object on the clusters where it runs. Pure.
//!
//! A policy selects by the labels of an owner, so it also places the objects of later commits. An
//! object that runs on other clusters than its owner is selected by its name.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::placing::{PRIORITY, owner_labels, owner_selector, policy};
use kogge_model::ObjectKey;
use kogge_sync::canonical::hash;
use serde_json::{Value, json};

use super::marks::{KUSTOMIZATION, RELEASE};

type Clusters = BTreeSet<String>;

#[derive(Default)]
pub struct Placements {
    owners: BTreeMap<ObjectKey, Clusters>,
    objects: BTreeMap<ObjectKey, (Value, Clusters)>,
    /// The owners of each object, on all clusters together.
    parents: BTreeMap<ObjectKey, BTreeSet<ObjectKey>>,
}

impl Placements {
    pub fn add_owner(&mut self, cluster: &str, owner: ObjectKey) {
        self.owners.entry(owner).or_default().insert(cluster.to_owned());
    }

    pub fn add_object(&mut self, cluster: &str, manifest: &Value, owner: ObjectKey) {
        let key = ObjectKey::of(manifest);
        self.add_parent(&key, owner);
        let (_, clusters) =
            self.objects.entry(key).or_insert((manifest["apiVersion"].clone(), Clusters::new()));
        clusters.insert(cluster.to_owned());
    }

    pub fn add_parent(&mut self, key: &ObjectKey, parent: ObjectKey) {
        self.parents.entry(key.clone()).or_default().insert(parent);
    }

    pub fn policies(&self) -> Vec<Value> {
        let mut groups: BTreeMap<(&Clusters, bool), Vec<Value>> = BTreeMap::new();
        for (owner, clusters) in &self.owners {
            let selector = owner_selector(&owner.kind, &owner.namespace, &owner.name);
            groups.entry((clusters, false)).or_default().push(selector);
        }
        for (key, (version, clusters)) in &self.objects {
            if self.parents[key].iter().any(|it| self.owners.get(it) != Some(clusters)) {
                let mut selector =
                    json!({"apiVersion": version, "kind": key.kind, "name": key.name});
                if !key.namespace.is_empty() {
                    selector["namespace"] = key.namespace.clone().into();
                }
                groups.entry((clusters, true)).or_default().push(selector);
            }
        }
        let policies = groups.iter().map(|((clusters, is_by_name), selectors)| {
            let (suffix, priority) =
                if *is_by_name { ("-objects", PRIORITY + 1) } else { ("", PRIORITY) };
            with_priority(&format!("{}{suffix}", name(clusters)), selectors, clusters, priority)
        });
        policies.chain(self.common_clusters().map(for_later_owners)).collect()
    }

    /// Returns the clusters of all owners, if these are the same for each.
    fn common_clusters(&self) -> Option<&Clusters> {
        self.owners.values().next().filter(|first| self.owners.values().all(|it| it == *first))
    }

    pub fn notes(&self) -> Vec<String> {
        let shared =
            self.parents.iter().filter(|(_, owners)| owners.len() > 1).map(|(key, owners)| {
                let names: Vec<&str> = owners.iter().map(|it| it.name.as_str()).collect();
                format!(
                    "{key} belongs to {}; a change by one reaches all its clusters, unless you add \
                 --instances",
                    names.join(" and ")
                )
            });
        let later = "the clusters run different objects, so a new Kustomization or HelmRelease \
                     needs a policy";
        shared.chain(self.common_clusters().is_none().then(|| later.to_owned())).collect()
    }
}

/// Places the objects of Kustomizations and HelmReleases that are added after the takeover.
fn for_later_owners(clusters: &Clusters) -> Value {
    let selectors = [KUSTOMIZATION, RELEASE].map(|kind| {
        let exists = json!({"key": owner_labels(kind)[1], "operator": "Exists"});
        json!({"apiVersion": "*", "kind": "*", "labelSelector": {"matchExpressions": [exists]}})
    });
    with_priority("flux", &selectors, clusters, 0)
}

fn with_priority(name: &str, selectors: &[Value], clusters: &Clusters, priority: i64) -> Value {
    let mut policy = policy(name, selectors, &json!({"clusterNames": clusters}));
    policy["spec"]["priority"] = priority.into();
    policy
}

fn name(clusters: &Clusters) -> String {
    let names = clusters.iter().map(String::as_str).collect::<Vec<_>>().join(".");
    match clusters.len() {
        ..=2 => format!("flux-{names}"),
        count => format!("flux-{count}-clusters-{}", &hash(names.as_bytes())[..6]),
    }
}
