//! A day of ten clusters in virtual time, with the fleet's rules and with each cluster for itself.
//!
//! The planners of nodes and placement, the reports and the claims are the product's. The clouds,
//! schedulers and controllers are those of the tests, and a loop stands in for the hub.
#![expect(dead_code, reason = "the world of the tests has more than this bench uses")]
#![expect(clippy::print_stdout, clippy::unwrap_used, reason = "a bench prints, and may panic")]
#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "all numbers are small and positive"
)]

#[path = "../tests/autoscale/cases.rs"]
mod cases;
#[path = "../tests/autoscale/objects.rs"]
mod objects;
#[path = "../tests/autoscale/world/mod.rs"]
mod world;

use std::{collections::BTreeMap, f64::consts::TAU, sync::Arc};

use kogge_api::{
    nodes::{FreeCapacity, WorkloadPods},
    policy::Placement,
    work::CapacityMove,
};
use kogge_model::{ObjectKey, Pod};
use kogge_placement::{
    Cluster, Mode, Request, Template,
    claims::{Capacity, Claimant},
    decide,
    spill::{Pods, RETURN_TIME, Spill, adjust, before_return},
};
use serde_json::{Value, json};

use self::{
    cases::Random,
    objects::{group, plain, with},
    world::{TICK, World},
};

const CLUSTERS: u32 = 10;
const NODE_PRICE: f64 = 0.4;
const TICKS_PER_HOUR: u32 = 360;

/// The hours before the day, in which the clusters reach their load.
const WARM_UP: u32 = 3;

/// The CPU of a replica in millicores, and the replicas at the peak. Each cluster has these
/// workloads, which need ten nodes of 8 CPUs at the peak, or a part of them.
const WORKLOADS: [(u64, f64); 3] = [(500, 48.0), (1_000, 32.0), (2_000, 12.0)];

/// The cluster whose cloud has no further machine, and the hours. Its load rises in that time.
const STOCK_OUT: (usize, std::ops::Range<u32>) = (5, 8..11);

struct Workload {
    home: usize,
    peak: f64,
    pod: Value,
    claimant: Claimant,
    placement: Placement,
    replicas: u32,
    shares: BTreeMap<String, u32>,
    last: Option<CapacityMove>,
}

struct Fleet {
    clusters: Vec<Cluster>,
    worlds: Vec<World>,
    capacities: Vec<Capacity>,
    reported: Vec<Vec<WorkloadPods>>,
}

fn workloads(rules: &Value, nodes: u32) -> Vec<Workload> {
    let workload = |home: usize, (milli_cpu, peak): (u64, f64)| {
        let name = format!("app-{home}-{milli_cpu}");
        let pod = plain(&name, milli_cpu);
        let key = ObjectKey::new("apps", "ReplicaSet", "shop", &name);
        let placement = json!({"capacity": rules,
            "clusterAffinities": [{"affinityName": "home", "clusterNames": [format!("c{home}")],
                "overflowAffinities": [{}]}],
            "replicaScheduling": {"weightPreference": {"dynamicWeight": "AvailableReplicas"}}});
        Workload {
            home,
            peak: peak * f64::from(nodes) / 10.0,
            claimant: Arc::new((
                key,
                kogge_model::quota::Demand::of_requests(Pod::read(&pod).spec.requests.clone()),
            )),
            pod,
            placement: serde_json::from_value(placement).unwrap(),
            replicas: 0,
            shares: BTreeMap::new(),
            last: None,
        }
    };
    (0..CLUSTERS as usize).flat_map(|home| WORKLOADS.map(|it| workload(home, it))).collect()
}

/// A wave from 20 % to 100 % of the peak that goes round the clusters, with 10 % of noise.
fn demand(workload: &Workload, hour: f64, random: &mut Random) -> u32 {
    let phase = hour / 24.0 - workload.home as f64 / f64::from(CLUSTERS);
    let noise = 0.9 + random.below(201) as f64 / 1_000.0;
    (workload.peak * (0.6 + 0.4 * (TAU * phase).cos()) * noise).ceil() as u32
}

impl Fleet {
    fn new() -> Self {
        let cluster = |at| Cluster { name: format!("c{at}"), ready: true, ..Cluster::default() };
        let nodes = with(group("g", 8, "0.4", 1), &json!({"spec": {"maxSize": 40}}));
        let world = |_| World::new(&json!({"minAvailable": 1}), std::slice::from_ref(&nodes));
        Self {
            clusters: (0..CLUSTERS).map(cluster).collect(),
            worlds: (0..CLUSTERS).map(world).collect(),
            capacities: vec![Capacity::default(); CLUSTERS as usize],
            reported: vec![Vec::new(); CLUSTERS as usize],
        }
    }

    fn tick(&mut self) {
        for (at, world) in self.worlds.iter_mut().enumerate() {
            world.tick(usize::MAX);
            let (free, workloads) = world.report();
            self.capacities[at].record_report(Some(free), &workloads);
            self.reported[at] = workloads;
        }
    }

    fn pods(&self, workload: &Workload) -> BTreeMap<String, Pods> {
        let key = &workload.claimant.0;
        let on = |at: usize| {
            let ready = self.worlds[at].replicas(&key.name).filter(|it| it.ready).count();
            let counted = self.reported[at].iter().find(|it| it.key == *key && it.waiting > 0);
            let (waiting, all) = counted.map_or((0, 0), |it| (it.waiting, it.pods));
            let ready = u32::try_from(ready).unwrap();
            Pods { ready, waiting, placed: all - waiting, cause: String::new() }
        };
        workload.shares.keys().map(|name| (name.clone(), on(number(name)))).collect()
    }

    /// Returns the next shares of a workload, as the hub's controller decides them.
    fn place(&mut self, workload: &mut Workload) -> BTreeMap<String, u32> {
        let now = self.worlds[0].now;
        let (key, one) = &*workload.claimant;
        let free: Vec<_> = self.capacities.iter_mut().map(|it| it.free(now).unwrap()).collect();
        let labels = &BTreeMap::new();
        let replicas = Some(workload.replicas);
        let api_version = "apps/v1";
        let kind = "Deployment";
        let name = key.name.as_str();
        let request = Request {
            is_narrowed: false,
            template: &Template {
                api_version,
                kind,
                namespace: "",
                name,
                uid: name,
                labels,
                replicas,
                is_hook: false,
                is_exempt: false,
                written_as: None,
            },
            placement: &workload.placement,
            clusters: &self.clusters,
            free: &|it| FreeCapacity::count(free[number(&it.name)].iter(), &one.requests),
            previous: &before_return(workload.shares.clone(), workload.last.as_ref()),
            previous_group: None,
            mode: Mode::SameRules,
            moved_off: &BTreeMap::new(),
            peers: &[],
        };
        let spill = Spill {
            now,
            prefers_paid: workload.placement.capacity.unwrap().prefer_paid,
            returns: true,
            may_run_twice: true,
            return_time: RETURN_TIME,
            paid: &|it| FreeCapacity::count_paid(&free[number(&it.name)], &one.requests),
            pods: &self.pods(workload),
            last: workload.last.as_ref(),
        };
        let mut decided = decide(&request);
        adjust(&request, &spill, &mut decided);
        workload.last = decided.capacity_move;
        decided.targets.into_iter().map(|it| (it.name, it.replicas.unwrap())).collect()
    }

    fn deploy(&mut self, workload: &mut Workload, shares: BTreeMap<String, u32>) {
        for (at, Cluster { name, .. }) in self.clusters.iter().enumerate() {
            let [had, wanted] = [&workload.shares, &shares].map(|it| *it.get(name).unwrap_or(&0));
            if had != wanted {
                self.capacities[at].claim(&workload.claimant, had, wanted, self.worlds[at].now);
                self.worlds[at].deploy(&workload.pod, wanted as usize);
            }
        }
        workload.shares = shares;
    }
}

fn number(cluster: &str) -> usize {
    cluster[1..].parse().unwrap()
}

/// Plays a day, and prints its figures. With null for `rules`, all replicas stay on their cluster.
fn play(title: &str, rules: &Value, nodes: u32) {
    let mut fleet = Fleet::new();
    let mut workloads = workloads(rules, nodes);
    let mut random = Random(0);
    // The sums over all ticks.
    let mut machines = 0;
    let mut waiting = 0;
    let mut milli_cpu = 0;
    let mut pods = 0;
    let mut away = 0;
    for tick in 0..(WARM_UP + 24) * TICKS_PER_HOUR {
        let hour = (tick / TICKS_PER_HOUR).checked_sub(WARM_UP);
        let short = &mut fleet.worlds[STOCK_OUT.0];
        let stock = short.group("g").behaviour.stock.unwrap_or(short.machines());
        short.group("g").behaviour.stock =
            hour.filter(|it| STOCK_OUT.1.contains(it)).map(|_| stock);
        fleet.tick();
        for (turn, workload) in (0..).zip(&mut workloads) {
            // Each workload is scaled every five minutes.
            if tick == 0 || tick % 30 == turn {
                let hour = f64::from(tick) / f64::from(TICKS_PER_HOUR) - f64::from(WARM_UP);
                workload.replicas = demand(workload, hour, &mut random);
            }
            let home = format!("c{}", workload.home);
            let shares = if rules.is_null() {
                [(home.clone(), workload.replicas)].into()
            } else {
                fleet.place(workload)
            };
            fleet.deploy(workload, shares);
            if hour.is_some() {
                let placed: u32 = workload.shares.values().sum();
                milli_cpu +=
                    workload.claimant.1.requests.milli_cpu() * i64::from(workload.replicas);
                waiting += workload.replicas.saturating_sub(placed) as usize;
                pods += placed;
                away = away + placed - workload.shares.get(&home).unwrap_or(&0);
            }
        }
        for world in fleet.worlds.iter().filter(|_| hour.is_some()) {
            machines += world.machines();
            waiting += world.pending();
        }
    }
    println!(
        "{nodes} nodes at the peak, {title}: cost {:.0}, pods waited {:.0} min, {:.0} % of the CPUs were requested, \
         {:.0} % of the replicas ran abroad",
        machines as f64 / f64::from(TICKS_PER_HOUR) * NODE_PRICE,
        waiting as f64 * TICK.as_secs_f64() / 60.0,
        milli_cpu as f64 / (machines as f64 * 80.0),
        100.0 * f64::from(away) / f64::from(pods),
    );
}

fn main() {
    for nodes in [10, 3] {
        play("each cluster for itself", &Value::Null, nodes);
        play("moveWaitingReplicas", &json!({"moveWaitingReplicas": true}), nodes);
        play("preferPaid", &json!({"preferPaid": true}), nodes);
    }
}
