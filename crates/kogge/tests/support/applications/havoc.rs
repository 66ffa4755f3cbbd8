//! Random deletions and edits of objects on clusters. The agents must revert them all, and the hub
//! must report each with its author.

use std::{env, fmt};

use kogge_testkit::{SOON, wait_until};
use serde_json::Value;

use super::{
    BOUTIQUE, Member, PODINFO, Stage,
    snapshot::{Key, Snapshot},
};

/// The variable with the seed, to repeat a failed run.
const SEED: &str = "KOGGE_TEST_SEED";
const CHANGES: usize = 24;

/// Knuth's linear congruential generator, which gives the same numbers everywhere.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).expect("31 bits fit") % limit
    }
}

/// A change of one object on one cluster.
struct Change {
    cluster: String,
    key: Key,
    args: Vec<String>,
    /// A text in the event that reports the change.
    expected: &'static str,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "on {}: kubectl {}", self.cluster, self.args.join(" "))
    }
}

pub fn run(fleet: &Stage) {
    let seed = env::var(SEED).ok().and_then(|it| it.parse().ok());
    let seed = seed.unwrap_or_else(|| u64::from(std::process::id()));
    // Printed by the harness when the test fails.
    eprintln!("{SEED}={seed}");
    let snapshot = |it: &Member| Snapshot::of(|args| it.run(args)).expect("the cluster answers");
    let wanted: Vec<Snapshot> = fleet.members.iter().map(snapshot).collect();
    let mut random = Random(seed);
    let mut changes: Vec<Change> = Vec::new();
    while changes.len() < CHANGES {
        let index = random.below(fleet.members.len());
        let targets: Vec<(&Key, &Value)> =
            wanted[index].0.iter().filter(|(key, _)| is_target(key)).collect();
        let (key, content) = targets[random.below(targets.len())];
        let member = &fleet.members[index];
        if changes.iter().any(|it| it.cluster == member.name && it.key == *key) {
            continue;
        }
        let (args, expected) = change(&mut random, key, content);
        let change = Change { cluster: member.name.clone(), key: key.clone(), args, expected };
        eprintln!("{change}");
        member.ok(&change.args.iter().map(String::as_str).collect::<Vec<_>>());
        changes.push(change);
    }
    for (member, wanted) in fleet.members.iter().zip(&wanted) {
        wait_until(SOON, &format!("{} has all its objects again", member.name), || {
            let now = Snapshot::of(|args| member.run(args)).ok()?;
            now.differences(wanted).is_empty().then_some(())
        });
    }
    for change in &changes {
        wait_until(SOON, &format!("the hub reports {change}"), || {
            is_reported(fleet, change).then_some(())
        });
    }
    let available = ["wait", "--for=condition=Available", "deploy", "--all", "-A", "--timeout=90s"];
    fleet.members.iter().for_each(|it| drop(it.ok(&available)));
    fleet.hub.kubectl(available).ok();
}

fn is_target((kind, namespace, _): &Key) -> bool {
    let kinds = ["Deployment", "Service", "ConfigMap", "ServiceAccount"];
    let is_ours = PODINFO.contains(&namespace.as_str()) || BOUTIQUE.contains(&namespace.as_str());
    kinds.contains(&kind.as_str()) && is_ours
}

/// Returns the arguments for kubectl, and a text in the event.
fn change(random: &mut Random, key: &Key, content: &Value) -> (Vec<String>, &'static str) {
    let (kind, namespace, name) = key;
    let object = format!("{}/{name}", kind.to_lowercase());
    let command = |args: &[&str]| -> Vec<String> {
        args.iter().chain(&["-n", namespace.as_str()]).map(|it| (*it).to_owned()).collect()
    };
    let delete = (command(&["delete", &object, "--wait=false"]), "deleted at");
    if random.below(2) == 0 {
        return delete;
    }
    match kind.as_str() {
        "Deployment" if name == "loadgenerator" => {
            (command(&["scale", &object, "--replicas=3"]), "spec.replicas changed by kubectl")
        }
        "Deployment" => {
            (command(&["set", "image", &object, "*=other:1"]), "changed by kubectl-set")
        }
        "Service" => {
            let patch = r#"[{"op": "replace", "path": "/spec/ports/0/targetPort", "value": 4711}]"#;
            let args = command(&["patch", &object, "--type=json", "-p", patch]);
            (args, "changed by kubectl-patch")
        }
        "ConfigMap" => {
            let data = content["data"].as_object().and_then(|it| it.keys().next());
            let data = data.expect("each holds something");
            let patch = serde_json::json!({"data": {data: "other"}}).to_string();
            (command(&["patch", &object, "-p", &patch]), "changed by kubectl-patch")
        }
        _ => delete,
    }
}

fn is_reported(fleet: &Stage, change: &Change) -> bool {
    let (kind, namespace, name) = &change.key;
    let field = format!("involvedObject.kind={kind},involvedObject.name={name}");
    let messages = "jsonpath={range .items[*]}{.reason}: {.message}{\"\\n\"}{end}";
    let args = ["get", "events", "-n", namespace, "--field-selector", &field, "-o", messages];
    let expected = fleet.hub.kubectl(args).result().unwrap_or_default();
    let begin = format!("DriftHealed: on {}: ", change.cluster);
    expected.lines().any(|it| it.starts_with(&begin) && it.contains(change.expected))
}
