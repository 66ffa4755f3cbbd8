use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_cloud::Behaviour;
use kogge_model::object;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::machines::{Machines, Observed, Plan};

/// A group with its nodes, in virtual time.
struct World {
    now: Timestamp,
    group: Value,
    behaviour: Behaviour,
    nodes: BTreeMap<String, Value>,
    machines: Machines,
}

impl World {
    /// `old` are the names of nodes that release 0.2 has created.
    fn new(size: usize, old: &[&str]) -> Self {
        let now = Timestamp::constant(1_750_000_000, 0);
        let group = json!({"metadata": {"name": "g"}, "spec": {"desiredSize": size}});
        let behaviour = Behaviour::default();
        let machines = Machines::new(&group, now);
        let mut world = Self { now, group, behaviour, nodes: BTreeMap::new(), machines };
        for name in old {
            world.add(name, &format!("simulator://g/{name}"));
        }
        world.step();
        world
    }

    fn add(&mut self, name: &str, id: &str) {
        let node = json!({"metadata": {"name": name, "labels": {"kogge.dev/node-group": "g"}},
            "spec": {"providerID": id}});
        self.nodes.insert(name.to_owned(), node);
    }

    fn plan(&mut self) -> Plan {
        let Self { now, group, behaviour, nodes, machines } = self;
        machines.step(&Observed { now: *now, group, behaviour, nodes })
    }

    fn step(&mut self) -> Vec<String> {
        let plan = self.plan();
        self.nodes.retain(|name, _| !plan.delete.contains(name));
        for node in &plan.create {
            self.add(&node.name, &node.id);
        }
        self.machines.record(&self.group, &self.nodes);
        self.nodes.keys().cloned().collect()
    }

    fn resize(&mut self, size: usize, remove: &[String]) -> Vec<String> {
        self.group["spec"] = json!({"desiredSize": size, "removeInstances": remove});
        self.step()
    }

    fn mark(&mut self, name: &str) {
        let node = self.nodes.get_mut(name).unwrap();
        node["metadata"]["annotations"] = json!({"kogge.dev/delete": "true"});
    }

    fn id(&self, name: &str) -> String {
        object::text(&self.nodes[name], "/spec/providerID").to_owned()
    }

    fn restart(&mut self) {
        self.now += Duration::from_millis(1);
        self.machines = Machines::new(&self.group, self.now);
    }
}

#[test]
fn adopted_nodes_keep_their_ids_and_new_ones_take_the_lowest_free_names() {
    let mut world = World::new(3, &["g-2"]);
    assert_eq!(world.step(), ["g-1", "g-2", "g-3"]);
    let listed: Vec<String> = world.machines.answer().0.into_iter().map(|it| it.id).collect();
    assert_eq!(listed, ["simulator://g/g-2".to_owned(), world.id("g-1"), world.id("g-3")]);
}

#[test]
fn adopted_nodes_above_the_size_stay_until_they_are_named() {
    let mut world = World::new(1, &["g-1", "g-2", "g-3"]);
    assert_eq!(world.step(), ["g-1", "g-2", "g-3"]);
    assert_eq!(world.resize(0, &[world.id("g-2")]), ["g-1", "g-3"]);
    world.mark("g-1");
    assert_eq!(world.step(), ["g-3"]);
}

#[test]
fn annotated_nodes_go_first_and_only_down_to_the_size() {
    let mut world = World::new(3, &[]);
    world.mark("g-2");
    world.mark("g-3");
    assert_eq!(world.step(), ["g-1", "g-2", "g-3"]);
    assert_eq!(world.resize(2, &[]), ["g-1", "g-3"]);
    assert_eq!(world.resize(1, &[]), ["g-1"]);
}

#[test]
fn stale_removal_hits_no_new_instance_after_a_restart() {
    let mut world = World::new(1, &[]);
    let stale = [world.id("g-1")];
    assert!(world.resize(0, &stale).is_empty());
    world.restart();
    assert_eq!(world.resize(1, &stale), ["g-1"]);
    let new = world.id("g-1");
    world.step();
    assert!(world.id("g-1") == new && new != stale[0]);
}

#[test]
fn deleted_node_is_replaced_by_a_new_instance() {
    let mut world = World::new(2, &[]);
    world.behaviour.stop_time = Duration::from_mins(1);
    let old = world.id("g-1");
    world.nodes.remove("g-1");
    assert!(world.machines.needs_current_nodes(&world.group, &world.nodes));
    world.step();
    assert_eq!(world.step(), ["g-1", "g-2"]);
    assert_ne!(world.id("g-1"), old);
}

#[test]
fn removed_node_that_the_watch_still_has_is_not_adopted() {
    let mut world = World::new(2, &[]);
    world.group["spec"] = json!({"desiredSize": 1, "removeInstances": [world.id("g-1")]});
    for _ in 0..3 {
        assert_eq!(world.plan().delete, ["g-1"]);
    }
}

#[test]
fn longer_boot_time_deletes_no_node() {
    let mut world = World::new(1, &[]);
    world.behaviour = Behaviour::slow();
    assert_eq!(world.resize(2, &[]), ["g-1"]);
    world.now += world.behaviour.boot_time;
    assert_eq!(world.step(), ["g-1", "g-2"]);
}

proptest! {
    #[test]
    fn plan_settles_in_one_round_also_after_an_interruption(
        steps in prop::collection::vec((0_usize..6, any::<bool>(), any::<bool>()), 1..8),
    ) {
        let mut world = World::new(0, &[]);
        for (size, is_interrupted, restarts) in steps {
            world.group["spec"]["desiredSize"] = size.into();
            if is_interrupted {
                world.plan();
            }
            prop_assert_eq!(world.step().len(), size);
            if restarts {
                world.restart();
            }
            let plan = world.plan();
            prop_assert!(plan.create.is_empty() && plan.delete.is_empty());
        }
    }
}
