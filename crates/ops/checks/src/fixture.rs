//! Snapshots from YAML, for tests.

use jiff::Timestamp;
use kogge_model::yaml::{Reading, documents};

use crate::{Cluster, Finding, Location, Object, Rule, Snapshot, Target, title, trim};

/// Returns the time of every snapshot.
pub fn now() -> Timestamp {
    "2026-06-01T12:00:00Z".parse().unwrap()
}

fn objects(yaml: &str, file: Option<&str>) -> Vec<Object> {
    let found = documents(yaml, Reading::Kubectl).unwrap().into_iter().map(|mut document| {
        trim(&mut document.value);
        let location = file.map(|file| Location { file: file.to_owned(), line: document.line });
        Object::from(document.value).located(location)
    });
    found.collect()
}

/// Returns a fleet of ready clusters at v1.37.0, each with its documents. `hub` names the hub.
pub fn fleet(clusters: &[(&str, &str)]) -> Snapshot {
    let hub = Some(Cluster::new("hub", Target::Hub));
    let mut snapshot = Snapshot { now: now(), hub, ..Snapshot::default() };
    for (name, yaml) in clusters {
        if let ("hub", Some(hub)) = (*name, &mut snapshot.hub) {
            hub.extend(objects(yaml, None));
            continue;
        }
        let mut cluster = Cluster::new(name, Target::Cluster);
        cluster.version = Some("v1.37.0".to_owned());
        cluster.extend(objects(yaml, None));
        snapshot.clusters.push(cluster);
    }
    snapshot
}

/// Returns a fleet with the one cluster `eu-1`.
pub fn cluster(yaml: &str) -> Snapshot {
    fleet(&[("eu-1", yaml)])
}

/// Returns the manifests of the file `app.yaml`.
pub fn manifests(yaml: &str) -> Snapshot {
    Snapshot::of_manifests(objects(yaml, Some("app.yaml")), now())
}

/// Returns the findings of a rule on all its targets.
pub fn findings(rule: &Rule, snapshot: &Snapshot) -> Vec<Finding> {
    let all = snapshot.clusters.iter().chain(&snapshot.hub);
    let targets = all.filter(|it| rule.targets.contains(&it.target));
    targets.flat_map(|it| (rule.check)(snapshot, it)).collect()
}

/// Returns each finding as `Pod shop/web: message`.
pub fn messages(rule: &Rule, snapshot: &Snapshot) -> Vec<String> {
    findings(rule, snapshot)
        .iter()
        .map(|it| format!("{}: {}", title(&it.object), it.message))
        .collect()
}
