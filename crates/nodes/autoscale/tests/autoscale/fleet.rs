//! The fleet's budget and headroom: their division, and a cluster that follows its share.

use jiff::Timestamp;
use kogge_api::nodes::{Amounts, ClusterAutoscalerSpec, Grant, Share, Usage};
use kogge_autoscale::{
    Spec,
    fleet::{Holder, Host, divide_budget, divide_headroom},
};
use serde_json::{Value, json};

use crate::{
    cases::Random,
    objects::{GPU, group, plain, with},
    properties::for_seeds,
    world::World,
};

fn send(world: &mut World, spec: &Value, share: &Value) {
    let spec: ClusterAutoscalerSpec = serde_json::from_value(spec.clone()).unwrap();
    let share: Share = serde_json::from_value(share.clone()).unwrap();
    world.autoscalers.insert("all".into(), Spec::read(&spec.to_message(Some(&share))).unwrap());
}

fn grant(world: &mut World, serial: i64, limit: &Value) {
    let unused = json!({"nodes": 0, "gpus": 0, "hourlyPrice": "0"});
    let share = json!({"budget": {"serial": serial, "limit": limit, "unused": unused}});
    send(world, &json!({"fleetBudget": {}, "minAvailable": 1}), &share);
}

#[test]
fn cluster_buys_up_to_its_grant_and_asks_for_the_rest() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1)]);
    grant(&mut world, 5, &json!({"nodes": 3}));
    world.deploy(&plain("web", 3_000), 5);
    for _ in 0..30 {
        world.tick(usize::MAX);
        let Usage { serial, used, lacking, .. } = world.outcome().usage.unwrap();
        assert_eq!((serial, used.nodes, used.price, lacking.nodes), (5, 3, 600_000, 2));
    }
    assert_eq!(world.event("web"), "no node is added: the fleetBudget is used up");
    grant(&mut world, 4, &json!({"nodes": 9}));
    world.run(5);
    assert_eq!(world.machines(), 3, "an older grant does not count");
    grant(&mut world, 6, &json!({"nodes": 9}));
    world.run(5);
    assert_eq!((world.machines(), world.pending()), (5, 0));
}

#[test]
fn price_and_gpus_limit_the_choice_of_groups() {
    let mut unpriced = group("unpriced", 8, "", 0);
    unpriced["spec"]["price"] = Value::Null;
    let gpus = json!({"spec": {"template": {"capacity": {GPU: "4"}}}});
    let cheap_gpus = with(group("gpu", 8, "0.1", 0), &gpus);
    let groups = [cheap_gpus, group("large", 8, "0.5", 0), group("small", 2, "0.2", 0), unpriced];
    let mut world = World::new(&json!({}), &groups);
    grant(&mut world, 1, &json!({"gpus": 7, "hourlyPrice": "0.85"}));
    world.deploy(&plain("web", 2_000), 30);
    world.run(15);
    assert_eq!(world.sizes(), "gpu=1 large=1 small=1 unpriced=0");
}

#[test]
fn node_that_the_fleet_cannot_pay_asks_for_nothing_else() {
    let gpus = json!({"spec": {"template": {"capacity": {GPU: "4"}}}});
    let mut world = World::new(&json!({}), &[with(group("gpu", 8, "3", 0), &gpus)]);
    let limit = json!({"nodes": 0, "gpus": 0});
    let unused = json!({"nodes": 30, "gpus": 4});
    let share = json!({"budget": {"serial": 1, "limit": limit, "unused": unused}});
    send(&mut world, &json!({"fleetBudget": {}, "minAvailable": 9}), &share);
    world.run(1);
    let lacking = world.outcome().usage.unwrap().lacking;
    assert_eq!(lacking, Amounts { nodes: 1, gpus: 36, price: 3_000_000 });
}

#[test]
fn no_grant_rises_while_the_nodes_of_a_lost_cluster_are_unknown() {
    let usage = Some(Usage { used: Amounts { nodes: 3, ..Amounts::ZERO }, ..Usage::default() });
    let known = Holder { usage, is_ready: true, has_connected: true, ..Holder::default() };
    for (has_connected, limit) in [(true, 3), (false, 10)] {
        let holders = [known.clone(), Holder { has_connected, ..Holder::default() }];
        let budget = Amounts { nodes: 10, ..Amounts::UNLIMITED };
        let shares = divide_budget(budget, &holders, Timestamp::UNIX_EPOCH);
        assert_eq!(shares[0].budget.unwrap().limit.nodes, limit);
    }
}

#[test]
fn rest_of_the_budget_goes_to_the_cluster_that_can_buy_a_node_with_it() {
    let holder = |lacking| Holder {
        usage: Some(Usage { lacking, ..Usage::default() }),
        is_ready: true,
        ..Holder::default()
    };
    let short = Amounts { price: 30, ..Amounts::ZERO };
    let node = Amounts { nodes: 1, gpus: 1, price: 20 };
    let budget = Amounts { price: 20, ..Amounts::UNLIMITED };
    let shares = divide_budget(budget, &[holder(short), holder(node)], Timestamp::UNIX_EPOCH);
    assert_eq!(shares[1].budget.unwrap().limit.price, 20);
}

#[test]
fn minimum_buys_nothing_before_the_first_grant() {
    let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 0)]);
    send(&mut world, &json!({"fleetBudget": {"nodes": 9}, "minAvailable": 2}), &json!({}));
    world.run(1);
    assert_eq!((world.machines(), world.outcome().usage.unwrap().lacking.nodes), (0, 2));
    assert!(world.said("MinAvailableNotReached").contains("fleetBudget"));
}

#[test]
fn headroom_is_bought_once_and_stays_until_it_is_lowered() {
    for_seeds(0..10, |seed| {
        let mut random = Random(seed);
        let mut world = World::new(&json!({}), &[group("g", 4, "0.2", 1 + random.below(8))]);
        let spec = json!({"fleetHeadroom": "LargestCluster", "scaleDownUnneededTime": "1m"});
        send(&mut world, &spec, &json!({"headroom": {"pods": 7, "requests": {"cpu": "1500m"}}}));
        world.deploy(&plain("web", 300 + random.below(900)), 6);
        world.random = Some(random);
        world.run(25);
        let bought = world.bought();
        let machines = world.machines();
        world.run(15);
        assert_eq!((world.bought(), world.machines()), (bought, machines));
        world.deploy(&plain("guest", 1_500), 7);
        world.tick(usize::MAX);
        assert_eq!(world.pending(), 0);
        world.deploy(&plain("guest", 1_500), 0);
        send(&mut world, &spec, &json!({}));
        world.run(30);
        assert!(world.machines() < machines, "{}", world.sizes());
    });
}

#[test]
fn headroom_covers_each_loss_if_any_division_does() {
    for_seeds(0..2_000, |seed| {
        let mut random = Random(seed);
        let host = |random: &mut Random| {
            let paid = random.below(8);
            let more = random.pick(&[0, 3, 100]);
            Host { load: random.below(20), paid, most: paid + more }
        };
        let hosts: Vec<Host> = (0..=random.below(5)).map(|_| host(&mut random)).collect();
        let covered = |parts: &[u64]| -> Vec<u64> {
            let sum: u64 = parts.iter().sum();
            hosts.iter().zip(parts).map(|(it, own)| it.load.min(sum - own)).collect()
        };
        let parts = divide_headroom(&hosts);
        let most = hosts.iter().map(|it| it.most);
        assert!(parts.iter().zip(most.clone()).all(|(part, most)| *part <= most));
        assert_eq!(covered(&parts), covered(&most.collect::<Vec<_>>()), "{hosts:?} {parts:?}");
        for at in (0..parts.len()).filter(|at| parts[*at] > 0) {
            let mut smaller = parts.clone();
            smaller[at] -= 1;
            assert_ne!(covered(&smaller), covered(&parts), "{hosts:?} {parts:?}");
        }
    });
}

#[test]
fn headroom_is_kept_once_and_on_paid_capacity_first() {
    let host = |load, paid| Host { load, paid, most: 1_000 };
    assert_eq!(
        divide_headroom(&[host(90, 50), host(9, 0), host(9, 0), host(9, 0)]),
        [0, 30, 30, 30]
    );
    assert_eq!(
        divide_headroom(&[host(90, 0), host(9, 80), host(9, 10), host(9, 0)]),
        [0, 80, 10, 0]
    );
    assert_eq!(divide_headroom(&[host(90, 0); 4]), [30; 4]);
}

/// An agent that buys single nodes, with the messages that are on their way.
#[derive(Clone, Default)]
struct Agent {
    grant: Grant,
    nodes: u64,
    wanted: u64,
    grants: Vec<Grant>,
    reports: Vec<Usage>,
}

impl Agent {
    fn round(&mut self) {
        self.nodes = self.wanted.min(self.nodes.max(self.grant.limit.nodes));
        let [used, lacking] =
            [self.nodes, self.wanted - self.nodes].map(|nodes| Amounts { nodes, ..Amounts::ZERO });
        self.reports.push(Usage {
            serial: self.grant.serial,
            limit: self.grant.limit,
            used,
            lacking,
        });
    }
}

#[test]
fn late_messages_and_restarts_pass_no_budget_and_waste_none() {
    for_seeds(0..300, |seed| {
        let mut random = Random(seed);
        let budget = Amounts { nodes: 1 + random.below(60), ..Amounts::UNLIMITED };
        let mut agents = vec![Agent::default(); 4];
        let mut holders =
            vec![Holder { is_ready: true, has_connected: true, ..Holder::default() }; 4];
        for step in 0..1_500 {
            let is_calm = step >= 1_000;
            let at = if is_calm { step / 4 % 4 } else { random.pick(&[0, 1, 2, 3]) };
            let agent = &mut agents[at];
            let holder = &mut holders[at];
            holder.is_ready |= is_calm;
            match if is_calm { step as u64 % 4 } else { random.below(7) } {
                0 if !agent.grants.is_empty() => {
                    let next = if is_calm { agent.grants.len() - 1 } else { 0 };
                    agent.grant = agent.grants.drain(..=next).next_back().unwrap();
                }
                1 => agent.round(),
                2 if !agent.reports.is_empty() => {
                    let next = if is_calm { agent.reports.len() - 1 } else { 0 };
                    holder.usage = agent.reports.drain(..=next).next_back();
                }
                3 => {
                    let shares = divide_budget(budget, &holders, Timestamp::UNIX_EPOCH);
                    for ((agent, holder), share) in agents.iter_mut().zip(&mut holders).zip(shares)
                    {
                        agent
                            .grants
                            .extend(share.budget.filter(|it| holder.share.budget != Some(*it)));
                        holder.share = share;
                    }
                }
                4 if random.one_in(5) => agent.wanted = random.below(25),
                5 if random.one_in(9) => holders.iter_mut().for_each(|it| it.usage = None),
                6 if random.one_in(5) => holder.is_ready = !holder.is_ready,
                _ => {}
            }
            assert!(agents.iter().map(|it| it.nodes).sum::<u64>() <= budget.nodes);
        }
        let sum = |of: fn(&Agent) -> u64| agents.iter().map(of).sum::<u64>();
        assert_eq!(sum(|it| it.nodes), sum(|it| it.wanted).min(budget.nodes));
        assert!(agents.iter().all(|it| it.grants.is_empty()), "the grants have settled");
    });
}
