//! Measures whole decisions of the planner on one core, and compares its prices with the optimum.
//!
//! The inputs have the shapes of the benches of cluster-autoscaler and Karpenter. Equal specs are
//! shared, as in the agent.
#![expect(
    clippy::print_stdout,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "a bench reads the clock, prints, and may panic"
)]

#[path = "../tests/autoscale/cases.rs"]
#[expect(dead_code, reason = "the tests use the rest")]
mod cases;
#[path = "../tests/autoscale/objects.rs"]
#[expect(dead_code, reason = "the tests use the rest")]
mod objects;

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use kogge_autoscale::{Effect, Objects, Observed, Plan, Spec, decide};
use kogge_model::{Node, Pod, object};
use serde_json::{Value, json};

use self::{
    cases::Random,
    objects::{HOST, ZONE, affinity, group, in_zone, pod, spread, with},
};

fn sized(name: &str, capacity: &Value, price: &str, size: u64) -> Value {
    with(
        group(name, 1, price, size),
        &json!({"spec": {"maxSize": 5000, "template": {"capacity": capacity}}}),
    )
}

fn requesting(mut pod: Value, memory: &str) -> Value {
    pod["spec"]["containers"][0]["resources"]["requests"]["memory"] = memory.into();
    pod
}

/// Pods without a node count as unschedulable.
fn observe(groups: &[Value], nodes: Vec<Arc<Node>>, pods: impl Iterator<Item = Pod>) -> Observed {
    let mut objects = Objects::default();
    let mut specs = BTreeSet::new();
    for group in groups {
        objects.update(group, true);
    }
    let share = |(mut pod, number): (Pod, u32)| {
        specs.insert(pod.spec.clone());
        pod.spec = specs.get(&pod.spec).unwrap().clone();
        Arc::new(Pod {
            name: format!("{}-{number}", pod.name),
            unschedulable: pod.node.is_none(),
            ..pod
        })
    };
    Observed {
        now: Timestamp::constant(1_800_000_000, 0),
        autoscalers: [("all".to_owned(), Spec::read(&json!({})).unwrap())].into(),
        nodes,
        pods: pods.zip(0..).map(share).collect(),
        objects: objects.into(),
        ..Observed::default()
    }
}

/// Returns the plan, and the median time of nine decisions.
fn measure(observed: &Observed) -> (Plan, Duration) {
    let time = |_| {
        let start = Instant::now();
        drop(decide(observed));
        start.elapsed()
    };
    let mut times: Vec<Duration> = (0..9).map(time).collect();
    times.sort();
    (decide(observed), times[4])
}

/// Returns the price of the requested nodes, after it has checked that all pods have a place.
fn price(plan: &Plan, groups: &[Value]) -> f64 {
    assert!(plan.verdicts.iter().all(|it| it.target.is_some()));
    let of = |(_, effect): &(_, Effect)| {
        let Effect::Grow { group, from, to } = effect else { return 0.0 };
        let group = groups.iter().find(|it| object::name(it) == group).unwrap();
        object::text(group, "/spec/price").parse::<f64>().unwrap()
            * f64::from(u32::try_from(to - from).unwrap())
    };
    plan.effects.iter().map(of).sum()
}

fn scale_down() {
    let capacity = json!({"cpu": "10", "memory": "10000Mi", "pods": "110"});
    let node = |number| {
        let name = format!("node-{number}");
        let node = json!({"metadata": {"name": name, "labels": {"kogge.dev/node-group": "g", HOST: name}},
            "status": {"allocatable": capacity, "conditions": [{"type": "Ready", "status": "True"}]}});
        Arc::new(Node::from_value(&node).unwrap())
    };
    // 400 workloads of 200 replicas, each on 200 nodes.
    let replica = |number: u32| {
        let spec = json!({"nodeName": format!("node-{}", number % 2000)});
        Pod::read(&requesting(pod(&format!("app-{}", number / 200), 100, &spec), "100Mi"))
    };
    let groups = [sized("g", &capacity, "1", 2000)];
    let (plan, time) =
        measure(&observe(&groups, (0..2000).map(node).collect(), (0..80_000).map(replica)));
    let unneeded = plan.outcomes["all"].unneeded;
    assert_eq!(unneeded, 1200);
    println!("scale-down of 2,000 nodes with 40 pods each: {unneeded} are unneeded, {time:.1?}");
}

fn equal_pods() {
    let groups = [sized("g", &json!({"cpu": "1", "memory": "5000Mi", "pods": "100"}), "1", 0)];
    let replicas = |app, milli_cpu, memory, count| {
        std::iter::repeat_n(Pod::read(&requesting(pod(app, milli_cpu, &json!({})), memory)), count)
    };
    let pods = replicas("a", 50, "100", 50_000).chain(replicas("b", 95, "190", 1000));
    let (plan, time) = measure(&observe(&groups, Vec::new(), pods));
    let nodes = plan.outcomes["all"].status.up;
    assert_eq!(nodes, 2595);
    println!("51,000 pods: {nodes} nodes, {time:.1?}");
}

/// Five equal parts: plain pods, spread over zones and over hosts, an affinity by zone, and an
/// anti-affinity by host. The last part alone needs 1,000 nodes.
fn mixed_pods() {
    let of_size = |(cpu, zone): (u64, &str)| {
        let capacity = json!({"cpu": format!("{}m", cpu * 1000 - 100), "memory": format!("{}Mi", cpu * 2048 - 10), "pods": 10 * cpu});
        let price = format!("{}.{}", 3 * cpu / 10, 3 * cpu % 10);
        in_zone(sized(&format!("{zone}-{cpu}"), &capacity, &price, 0), zone)
    };
    let groups: Vec<Value> =
        (1..=400).flat_map(|cpu| ["a", "b", "c"].map(|zone| (cpu, zone))).map(of_size).collect();
    let random = &mut Random(42);
    let labels = ["a", "b", "c", "d", "e", "f", "g"];
    let any = |number: u32| {
        let own = random.pick(&labels);
        let other = random.pick(&labels);
        let none = json!({});
        let (app, spec) = match number / 1000 {
            0 => (own.to_owned(), none),
            1 => (own.to_owned(), spread(ZONE, other, &none)),
            2 => (own.to_owned(), spread(HOST, other, &none)),
            3 => (
                format!("near-{own}"),
                affinity("podAffinity", ZONE, &format!("near-{own}"), &none),
            ),
            _ => ("nginx".to_owned(), affinity("podAntiAffinity", HOST, "nginx", &none)),
        };
        let memory = random.pick(&["100Mi", "256Mi", "512Mi", "1024Mi", "2048Mi", "4096Mi"]);
        Pod::read(&requesting(pod(&app, random.pick(&[100, 250, 500, 1000, 1500]), &spec), memory))
    };
    let observed = observe(&groups, Vec::new(), (0..5000).map(any));
    let (plan, time) = measure(&observed);
    let nodes = plan.outcomes["all"].status.up;
    let rate = 5000.0 / time.as_secs_f64();
    let price = price(&plan, &groups);
    println!(
        "5,000 mixed pods on 400 types in 3 zones: {nodes} nodes for {price:.1}, {time:.1?}, {rate:.0} pods/s"
    );
}

/// Returns the lowest price in thousandths, by a search over all partitions of the pods.
fn optimum(pods: &[(u64, u64)], types: &[(u64, u64, u32)]) -> u32 {
    let one_node = |set: usize| {
        let chosen = pods.iter().enumerate().filter(|it| set >> it.0 & 1 == 1);
        let (cpu, memory) = chosen.fold((0, 0), |sum, (_, pod)| (sum.0 + pod.0, sum.1 + pod.1));
        types
            .iter()
            .filter(|it| cpu <= it.0 && memory <= it.1)
            .map(|it| it.2)
            .min()
            .unwrap_or(u32::MAX)
    };
    let mut best: Vec<u32> = (0..1 << pods.len()).map(one_node).collect();
    for set in 1..best.len() {
        let mut part = (set - 1) & set;
        while set ^ part < part {
            best[set] = best[set].min(best[part].saturating_add(best[set ^ part]));
            part = (part - 1) & set;
        }
    }
    best[best.len() - 1]
}

/// Each case has 6 to 12 pods and 3 to 6 types, with prices within 25 % of their size.
fn prices() {
    let random = &mut Random(7);
    let excess = |_| {
        let mut types = Vec::new();
        for number in 0..3 + random.below(4) {
            let cpu = if number == 0 { 8 } else { random.pick(&[1, 2, 4, 8, 16]) };
            let gib = cpu * random.pick(&[2, 4, 8]);
            let price = (30 * cpu + 4 * gib) * (75 + random.below(51)) / 100;
            types.push((cpu * 1000, gib * 1024, u32::try_from(price).unwrap()));
        }
        let pods: Vec<_> = (0..6 + random.below(7))
            .map(|_| (100 + random.below(3900), 128 + random.below(8064)))
            .collect();
        let of_type = |(&(cpu, memory, price), number): (&(u64, u64, u32), u32)| {
            let capacity = json!({"cpu": format!("{cpu}m"), "memory": format!("{memory}Mi")});
            sized(
                &format!("g{number}"),
                &capacity,
                &format!("{}.{:03}", price / 1000, price % 1000),
                0,
            )
        };
        let groups: Vec<Value> = types.iter().zip(0..).map(of_type).collect();
        let read = |(cpu, memory): &(u64, u64)| {
            Pod::read(&requesting(pod("a", *cpu, &json!({})), &format!("{memory}Mi")))
        };
        let plan = decide(&observe(&groups, Vec::new(), pods.iter().map(read)));
        100.0 * (1000.0 * price(&plan, &groups) / f64::from(optimum(&pods, &types)) - 1.0)
    };
    let all: Vec<f64> = (0..1000).map(excess).collect();
    assert!(all.iter().all(|it| -1e-6 < *it), "no plan is cheaper than the optimum");
    let mean = all.iter().sum::<f64>() / 1000.0;
    let worst = all.iter().copied().fold(0.0, f64::max);
    let exact = all.iter().filter(|it| **it < 1e-6).count();
    println!(
        "price above the optimum in 1,000 cases: {mean:.2} % on average, {worst:.1} % at most, {exact} are optimal"
    );
}

fn main() {
    scale_down();
    equal_pods();
    mixed_pods();
    prices();
}
