//! Random writes for `kube_writes`: objects with random fields, and the verbs that write them.
//!
//! Reading order: this file has the writes and the comparison, `objects` the generator.

mod objects;
mod tests;

use std::{cell::Cell, collections::BTreeMap};

use kogge_testkit::Api;
use serde_json::{Map, Value, json};

/// The number of writes for each group of objects. The first write creates them.
pub const ROUNDS: usize = 4;

const SEED: &str = "KOGGE_SEED";

/// Splitmix64: one seed, one run.
pub struct Random {
    seed: u64,
    state: Cell<u64>,
}

impl Random {
    /// Reads the seed from `KOGGE_SEED`, to repeat a failed run. The default seed is fixed.
    pub fn from_environment() -> Self {
        let given = std::env::var(SEED).ok().and_then(|it| it.parse().ok());
        let seed = given.unwrap_or(20_261_218);
        Self { seed, state: Cell::new(seed) }
    }

    pub fn seed(&self) -> u64 {
        self.seed
    }

    pub fn below(&self, end: usize) -> usize {
        let mut it = self.state.get().wrapping_add(0x9E37_79B9_7F4A_7C15);
        self.state.set(it);
        it = (it ^ (it >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        it = (it ^ (it >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        it ^= it >> 31;
        usize::try_from(it % end as u64).expect("less than `end`")
    }

    pub fn one_in(&self, many: usize) -> bool {
        self.below(many) == 0
    }

    pub fn pick<T: Clone>(&self, from: &[T]) -> T {
        from[self.below(from.len())].clone()
    }
}

/// A call of kubectl: its arguments, and the objects that it sends.
pub struct Step {
    pub args: Vec<&'static str>,
    pub objects: Value,
}

/// Objects that are written together, and the verbs that may write them.
pub struct Group {
    name: &'static str,
    first: &'static [&'static str],
    later: &'static [&'static [&'static str]],
    is_there: bool,
}

const APPLY: &[&str] = &["apply"];
const SERVER_SIDE: &[&str] = &["apply", "--server-side", "--force-conflicts"];
const REPLACE: &[&str] = &["replace"];
const PATCH: &[&str] =
    &["patch", "--type=merge", "-p", r#"{"metadata": {"labels": {"touched": "yes"}}}"#];

/// Returns a group for each way to manage objects, and one that mixes all ways.
pub fn groups() -> [Group; 4] {
    let group = |name, first, later| Group { name, first, later, is_there: false };
    [
        group("applied", APPLY, &[APPLY, APPLY, PATCH]),
        group("server", SERVER_SIDE, &[SERVER_SIDE, SERVER_SIDE, PATCH]),
        group("created", &["create"], &[REPLACE, PATCH]),
        group("mixed", APPLY, &[APPLY, SERVER_SIDE, REPLACE, PATCH]),
    ]
}

impl Group {
    pub fn next(&mut self, random: &Random) -> Step {
        let args = if self.is_there { random.pick(self.later) } else { self.first };
        self.is_there = true;
        let items = objects::all(self.name, random);
        Step {
            args: args.to_vec(),
            objects: json!({"apiVersion": "v1", "kind": "List", "items": items}),
        }
    }
}

const KINDS: &str = "secrets,configmaps,services,deployments,statefulsets,cronjobs,ingresses,\
    horizontalpodautoscalers,serviceaccounts,poddisruptionbudgets,networkpolicies,roles";

/// Returns the objects in a namespace, without fields that differ between two clusters or owners.
pub fn contents(api: &Api, namespace: &str) -> BTreeMap<String, Value> {
    let list = api.get([KINDS, "-n", namespace, "-o", "json"]);
    let list: Value = serde_json::from_str(&list).expect("kubectl prints JSON");
    let items = list["items"].as_array().cloned().unwrap_or_default();
    let key = |it: &Value| format!("{} {}", it["kind"], it["metadata"]["name"]);
    let ours = |it: &Value| it["metadata"]["name"].as_str().is_some_and(|name| name.contains('-'));
    let made = |it: &Value| it["metadata"]["name"] == "kube-root-ca.crt";
    let items = items.into_iter().filter(|it| ours(it) && !made(it));
    items.map(|it| (key(&it), content(it))).collect()
}

/// Fields with addresses and ports that a cluster allocates.
const ALLOCATED: [&str; 4] = ["clusterIP", "clusterIPs", "nodePort", "healthCheckNodePort"];

fn content(mut object: Value) -> Value {
    let metadata = object["metadata"].take();
    let mut kept = Map::new();
    for field in ["labels", "annotations"] {
        let own = |key: &str| {
            ["kogge.dev/", "kubectl.kubernetes.io/last-", "deployment.kubernetes.io/"]
                .iter()
                .any(|it| key.contains(it))
        };
        let fields = metadata[field].as_object().into_iter().flatten();
        let fields: Map<String, Value> =
            fields.filter(|(key, _)| !own(key)).map(|(k, v)| (k.clone(), v.clone())).collect();
        if !fields.is_empty() {
            kept.insert(field.to_owned(), fields.into());
        }
    }
    object["metadata"] = kept.into();
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
    }
    without_allocated(&mut object["spec"]);
    object
}

fn without_allocated(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            // The value "None" comes from the user.
            fields.retain(|key, it| !ALLOCATED.contains(&key.as_str()) || it == "None");
            fields.values_mut().for_each(without_allocated);
        }
        Value::Array(items) => items.iter_mut().for_each(without_allocated),
        _ => {}
    }
}

/// Returns a line for each object that differs from `want`.
pub fn differences(have: &BTreeMap<String, Value>, want: &BTreeMap<String, Value>) -> Vec<String> {
    let mut found = Vec::new();
    for (key, want) in want {
        match have.get(key) {
            None => found.push(format!("{key} is missing")),
            Some(have) if have != want => {
                found.push(format!("{key}\n  have {have}\n  want {want}"));
            }
            Some(_) => {}
        }
    }
    let more = have.keys().filter(|it| !want.contains_key(*it));
    found.extend(more.map(|it| format!("{it} should not be there")));
    found
}
