//! ResourceQuota: reports its limits, and the usage of pods.

use kogge_model::{
    Quantity,
    json::entries,
    quota::{Demand, Quota},
};
use serde_json::{Map, Value, json};

use super::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
};

pub(super) fn decide(cache: &Cache, key: &Key) -> Vec<Effect> {
    let Some(stored) = cache.get(key) else { return Vec::new() };
    let quota = Quota::read(stored);
    let has_ended =
        |it: &Value| matches!(it["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    let pods = cache.in_namespace(Kind::Pod, &key.namespace).filter(|it| !has_ended(it));
    let pods: Vec<Demand> =
        pods.map(|it| Demand::of(&it["spec"])).filter(|it| quota.counts(it)).collect();
    let sum = |name: &String| {
        let amounts = pods.iter().filter_map(|it| it.amount(name));
        (name.clone(), amounts.fold(Quantity::default(), Quantity::plus).to_string().into())
    };
    let hard = entries(&stored["spec"]["hard"]).map(|(name, it)| (name.clone(), it.clone()));
    let lists: [(&str, Map<String, Value>); 2] =
        [("hard", hard.collect()), ("used", quota.left.keys().map(sum).collect())];
    let mut status = Map::new();
    for (field, mut list) in lists {
        let before = &stored["status"][field];
        if !entries(before).eq(&list) {
            // A merge patch removes a resource only if it is null.
            for (name, _) in entries(before) {
                list.entry(name).or_insert(Value::Null);
            }
            status.insert(field.to_owned(), list.into());
        }
    }
    let patch = (!status.is_empty()).then(|| json!({"status": status}));
    Vec::from_iter(patch.map(|patch| Effect::Patch {
        key: key.clone(),
        subresource: Some("status"),
        patch,
    }))
}
