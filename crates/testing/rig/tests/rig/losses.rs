//! The prediction of a loss equals the outcome when those clusters are killed, on seeded fleets.
//! So does the plan of a drain.

use std::{collections::BTreeMap, env, ops::Range};

use kogge_api::kind::{AUTOSCALER, BINDING, NODE_GROUP};
use kogge_model::{
    ObjectKey, object,
    well_known::{APPROVE_FAILOVER, DEAD_AFTER},
};
use kogge_plan::{Impact, Loss, Move, Request, maintenance::Step};
use kogge_rig::{Dice, Rig};
use serde_json::{Value, json};

use crate::{
    capacity::{deployment, simulated},
    maintenance::{DRAIN, take},
    objects::{NAMESPACE, claim, cluster_key, namespace, plain, with_spec},
};

/// The seeds to play, as `FIRST..END`.
const SEEDS: &str = "KOGGE_LOSSES";
const CLUSTERS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
const REGIONS: [&str; 3] = ["asia", "eu", "us"];
const WORKLOADS: usize = 8;

type Targets = BTreeMap<String, Option<u32>>;

fn placement(dice: &mut Dice) -> Value {
    let mut some = || {
        Vec::from_iter(
            [0; 3]
                .map(|_| dice.pick(&CLUSTERS))
                .into_iter()
                .collect::<std::collections::BTreeSet<_>>(),
        )
    };
    let first = some();
    let second = some();
    let mut placement = match dice.below(4) {
        0 => json!({"clusterAffinity": {"clusterNames": first}}),
        1 => {
            json!({"clusterAffinities": [{"affinityName": "first", "clusterNames": first}, {"affinityName": "second", "clusterNames": second}]})
        }
        _ => {
            let groups = 1 + dice.below(2);
            json!({"spreadConstraints": [{"spreadByField": "cluster", "minGroups": groups, "maxGroups": groups}]})
        }
    };
    placement["replicaScheduling"] = match dice.below(4) {
        0 => json!({"replicaDivisionPreference": "Weighted"}),
        1 => json!({"replicaDivisionPreference": "Aggregated"}),
        2 => {
            json!({"replicaDivisionPreference": "Weighted", "weightPreference": {"dynamicWeight": "AvailableReplicas"}})
        }
        _ => json!({"replicaSchedulingType": "Duplicated"}),
    };
    placement
}

/// Returns a workload with its policy. One of six has data.
fn workload(name: &str, dice: &mut Dice) -> [Value; 2] {
    let mut workload = deployment(name, dice.pick(&[1, 1, 2, 3]));
    if dice.below(6) == 0 {
        workload["kind"] = "StatefulSet".into();
        workload["spec"]["volumeClaimTemplates"] =
            json!([{"metadata": {"name": "a"}, "spec": claim("a")["spec"]}]);
    }
    let selectors = json!([{"apiVersion": "apps/v1", "kind": workload["kind"], "name": name}]);
    let policy = plain("policy.karmada.io/v1alpha1", "PropagationPolicy", NAMESPACE, name);
    [
        with_spec(policy, json!({"resourceSelectors": selectors, "placement": placement(dice)})),
        workload,
    ]
}

fn start(dice: &mut Dice) -> (Rig, Vec<ObjectKey>) {
    let rig = simulated(&CLUSTERS);
    let mut keys = Vec::new();
    for (index, name) in CLUSTERS.into_iter().enumerate() {
        let region = REGIONS.get(index).copied().unwrap_or_else(|| dice.pick(&REGIONS));
        let mut patch = json!({"metadata": {"annotations": {DEAD_AFTER: "10s"}}});
        if index % 2 == 0 {
            patch["spec"]["region"] = region.into();
        } else {
            patch["metadata"]["labels"]["region"] = region.into();
        }
        rig.hub().merge(&cluster_key(name), None, &patch).unwrap();
    }
    rig.hub().apply(namespace());
    if dice.below(2) == 0 {
        let autoscaler = plain(&AUTOSCALER.api_version(), AUTOSCALER.name, "", "nodes");
        rig.hub().apply(with_spec(autoscaler, json!({"minAvailable": 1})));
    }
    rig.pass_seconds(10);
    for number in 0..WORKLOADS {
        let [policy, workload] = workload(&format!("w{number}"), dice);
        rig.hub().apply(&policy);
        rig.hub().apply(&workload);
        keys.push(ObjectKey::of(&workload));
        rig.pass_seconds(2);
    }
    rig.pass_seconds(60);
    // The dice stay as they are for the choices that follow.
    let name = CLUSTERS[usize::try_from(dice.0 % 6).unwrap()];
    let freeze = json!({"freezes": [{}]});
    rig.hub().merge(&cluster_key(name), None, &json!({"spec": {"changes": freeze}})).unwrap();
    rig.pass_seconds(3);
    (rig, keys)
}

struct State {
    targets: Targets,
    /// The ready replicas on each cluster.
    ready: BTreeMap<&'static str, i64>,
}

fn observe(rig: &Rig, keys: &[ObjectKey]) -> Vec<State> {
    let mut all = Vec::new();
    for key in keys {
        let name = format!("{}-{}", key.name, key.kind.to_lowercase());
        let binding = rig.hub().find(&BINDING.key(NAMESPACE, &name)).unwrap();
        let target = |it: &Value| {
            (
                object::text(it, "/name").to_owned(),
                serde_json::from_value(it["replicas"].clone()).unwrap(),
            )
        };
        let targets = object::items(&binding, "/spec/clusters").iter().map(target).collect();
        let mut ready = BTreeMap::new();
        for cluster in CLUSTERS {
            let found = rig.cluster(cluster).find(key).unwrap_or_default();
            ready.insert(cluster, object::count(&found, "/status/readyReplicas"));
        }
        all.push(State { targets, ready });
    }
    all
}

fn nodes(rig: &Rig, cluster: &str) -> i64 {
    object::count(
        &rig.cluster(cluster).find(&NODE_GROUP.key("", "default")).unwrap(),
        "/spec/desiredSize",
    )
}

/// Kills the clusters, and approves their failover if the guard holds it. Returns whether it did.
fn kill(rig: &mut Rig, lost: &[&'static str]) -> bool {
    for name in lost {
        rig.kill_agent(name);
    }
    rig.pass_seconds(45);
    let mut was_held = false;
    for key in lost.iter().map(|it| cluster_key(it)) {
        let cluster = rig.hub().find(&key).unwrap();
        if let Some(hold) =
            kogge_plan::Hold::all_of(&cluster).into_iter().find(|it| it.subject == "failover")
        {
            let patch = json!({"metadata": {"annotations": {APPROVE_FAILOVER: hold.approval(&cluster).unwrap().value}}});
            rig.hub().merge(&key, None, &patch).unwrap();
            was_held = true;
        }
    }
    rig.pass_seconds(45);
    was_held
}

fn term(dice: &mut Dice) -> String {
    if dice.below(3) == 0 {
        dice.pick(&CLUSTERS).to_owned()
    } else {
        format!("region={}", dice.pick(&REGIONS))
    }
}

fn seeds() -> Range<u64> {
    let seeds = env::var(SEEDS).unwrap_or_else(|_| "8..14".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    first.parse().unwrap()..end.parse().unwrap()
}

/// Returns the differences between the prediction and the outcome.
fn play(seed: u64) -> (Loss, Vec<String>) {
    let mut dice = Dice(seed);
    let (mut rig, keys) = start(&mut dice);
    let loss = rig.predict(&Request::Loss(vec![term(&mut dice)]));
    let (lost, living): (Vec<_>, Vec<_>) =
        CLUSTERS.into_iter().partition(|it| loss.clusters.iter().any(|name| name == it));
    let before = observe(&rig, &keys);
    let mut sizes = Vec::new();
    let mut faults = Vec::new();
    for it in &living {
        sizes.push(nodes(&rig, it));
    }
    let mut compare = |subject: String, predicted: String, real: String| {
        faults.extend(
            (predicted != real)
                .then(|| format!("seed {seed}, {subject}: predicted {predicted}, but got {real}")),
        );
    };
    compare("the guard".into(), loss.held.is_some().to_string(), kill(&mut rig, &lost).to_string());
    for ((key, before), after) in keys.iter().zip(&before).zip(observe(&rig, &keys)) {
        let moved = Move::between(key, &before.targets, &after.targets);
        compare(
            format!("{key} on {:?}", before.targets),
            format!("{:?}", loss.moves.iter().find(|it| it.object == *key)),
            format!("{moved:?}"),
        );
        let running: i64 = living.iter().map(|it| after.ready[it]).sum();
        let wanted: u32 = after.targets.values().flatten().sum();
        let real = match running {
            _ if lost.iter().all(|it| !before.targets.contains_key(*it)) => continue,
            0 => "down",
            _ if running < wanted.into() => "short",
            _ => "whole",
        };
        let is_empty = |key: &ObjectKey| {
            loss.stranded
                .iter()
                .any(|it| it.object == *key && it.reason.ends_with("without its data"))
        };
        let predicted = match loss.stranded.iter().find(|it| it.object == *key).map(|it| it.impact)
        {
            // It runs, without its data.
            Some(Impact::Down) if is_empty(key) && running > 0 => real,
            Some(Impact::Down) => "down",
            Some(_) => "short",
            None => "whole",
        };
        compare(
            format!("{key} on {:?} with {:?}", after.targets, after.ready),
            predicted.into(),
            real.into(),
        );
    }
    for (name, size) in living.iter().zip(sizes) {
        let bought = loss.purchases.iter().find(|it| it.cluster == *name).map_or(0, |it| it.nodes);
        compare(
            format!("the nodes of {name}"),
            bought.to_string(),
            (nodes(&rig, name) - size).to_string(),
        );
    }
    (loss, faults)
}

#[test]
fn prediction_equals_the_outcome_of_a_real_loss() {
    let mut faults = Vec::new();
    let mut counts = [0; 4];
    for seed in seeds() {
        let (loss, found) = play(seed);
        let seen =
            [loss.moves.len(), loss.stranded.len(), loss.purchases.len(), loss.held.iter().len()];
        counts = std::array::from_fn(|at| counts[at] + seen[at]);
        faults.extend(found);
    }
    eprintln!("moves, stranded workloads, purchases and holds: {counts:?}");
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert!(!counts.contains(&0), "the seeds must have each kind of outcome");
}

/// The replicas that each cluster has been given, by the cluster's own objects.
fn on_clusters(rig: &Rig, key: &ObjectKey) -> Targets {
    let replicas = |cluster: &str| {
        let count = object::count(&rig.cluster(cluster).find(key)?, "/spec/replicas");
        (count > 0).then(|| (cluster.to_owned(), u32::try_from(count).ok()))
    };
    CLUSTERS.into_iter().filter_map(replicas).collect()
}

#[test]
fn plan_of_a_drain_equals_its_effect_on_the_clusters() {
    let mut faults = Vec::new();
    let mut moves = 0;
    for seed in seeds() {
        let mut dice = Dice(seed);
        let (rig, keys) = start(&mut dice);
        let plan = rig.predict(&Request::Drain(vec![term(&mut dice)]));
        let before: Vec<Targets> = keys.iter().map(|key| on_clusters(&rig, key)).collect();
        for cluster in &plan.clusters {
            take(&rig, cluster, DRAIN);
        }
        rig.pass_seconds(120);
        // A drain stops nothing while a new copy lacks capacity, and its plan names that copy.
        if plan.stranded.iter().any(|it| plan.moves.iter().any(|moved| moved.object == it.object)) {
            plan.clusters.iter().for_each(|it| take(&rig, it, Step::Drain { is_forced: true }));
            rig.pass_seconds(60);
        }
        moves += plan.moves.len();
        for (key, before) in keys.iter().zip(before) {
            let after = on_clusters(&rig, key);
            let planned = plan.moves.iter().find(|it| it.object == *key);
            let is_as_planned = match planned {
                Some(planned) => Move::between(key, &before, &after).as_ref() == Some(planned),
                None => before == after,
            };
            if !is_as_planned {
                let stranded = plan.stranded.iter().find(|it| it.object == *key);
                faults.push(format!("seed {seed}, {key}: {before:?} became {after:?}; planned {planned:?}, {stranded:?}"));
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert!(moves > 0, "the seeds must have moves");
}
