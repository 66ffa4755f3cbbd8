//! Connects the cloud of one node group with the group's Node objects. Pure.
//!
//! The cloud lives in memory. After a restart it adopts the nodes that exist, and its new instances
//! get ids with another prefix.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use jiff::Timestamp;
use kogge_api::nodes::{Instance, InstanceState};
use kogge_cloud::{Behaviour, Cloud, Registered, Shortage, State};
use kogge_model::{
    json, object,
    well_known::{DELETE_NODE, NODE_GROUP_LABEL},
};
use serde_json::Value;

pub(super) struct Observed<'a> {
    pub now: Timestamp,
    pub group: &'a Value,
    pub behaviour: &'a Behaviour,
    /// The nodes of all groups, by name.
    pub nodes: &'a BTreeMap<String, Value>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// The nodes whose machine is gone.
    pub delete: Vec<String>,
    pub create: Vec<NewNode>,
    /// The existing nodes, each with the progress of its start.
    pub update: Vec<(String, Registered)>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct NewNode {
    pub name: String,
    pub id: String,
    pub start: Registered,
}

pub(super) struct Machines {
    cloud: Cloud,
    /// The start of the id of each new instance.
    prefix: String,
    /// The highest number of an instance so far.
    last: u64,
    /// The number of each instance that has had a node, by id.
    registered: BTreeMap<String, u64>,
    /// The size of the group at the last step.
    size: usize,
    next_change: Option<Timestamp>,
}

impl Machines {
    pub fn new(group: &Value, now: Timestamp) -> Self {
        let mut hasher = DefaultHasher::new();
        (object::uid(group), object::resource_version(group), now).hash(&mut hasher);
        let run = hasher.finish();
        Self {
            cloud: Cloud::new(run, 0),
            prefix: format!("simulator://{}/{run:016x}.", object::name(group)),
            last: 0,
            registered: BTreeMap::new(),
            size: desired_size(group),
            next_change: None,
        }
    }

    /// Whether the next step may remove a machine because of a node that the watch reports late: a
    /// node seems to be deleted, or may have got the annotation `kogge.dev/delete`.
    pub fn needs_current_nodes(&self, group: &Value, nodes: &BTreeMap<String, Value>) -> bool {
        let present: BTreeSet<String> = members(group, nodes).map(id_of).collect();
        let staying = self.staying();
        let is_missing = |(id, number)| staying.contains(number) && !present.contains(id);
        desired_size(group) < self.size || self.registered.iter().any(is_missing)
    }

    /// Records the nodes of the group, and returns them by the number of their instance. An unknown
    /// node is adopted.
    pub fn record<'a>(
        &mut self,
        group: &'a Value,
        nodes: &'a BTreeMap<String, Value>,
    ) -> BTreeMap<u64, &'a Value> {
        let mut numbered = BTreeMap::new();
        for node in members(group, nodes) {
            let id = id_of(node);
            let number = self.number_of(&id).unwrap_or_else(|| {
                self.last += 1;
                self.cloud.adopt(self.last);
                self.last
            });
            self.registered.insert(id, number);
            numbered.insert(number, node);
        }
        numbered
    }

    /// Moves the cloud to the observed time and size. Returns the changes that its nodes need.
    pub fn step(&mut self, observed: &Observed<'_>) -> Plan {
        let Observed { now, group, behaviour, .. } = *observed;
        let nodes = self.record(group, observed.nodes);
        let (size, named) = self.resize(group, &nodes);
        self.cloud.step(now, behaviour, size, &named);
        self.next_change = self.cloud.next_change(now, behaviour);
        let existing: BTreeSet<u64> = self.cloud.instances().map(|(id, _)| id).collect();
        self.last = existing.last().map_or(self.last, |it| self.last.max(*it));
        let listed: BTreeSet<u64> =
            self.cloud.answer().instances.iter().map(|(id, _)| *id).collect();
        self.registered
            .retain(|_, it| existing.contains(it) || listed.contains(it) || nodes.contains_key(it));
        let gone = nodes.iter().filter(|(id, _)| !existing.contains(*id));
        let mut plan = Plan {
            delete: gone.map(|(_, node)| object::name(node).to_owned()).collect(),
            ..Plan::default()
        };
        let names = (1_u64..).map(|number| format!("{}-{number}", object::name(group)));
        let mut names = names.filter(|it| !observed.nodes.contains_key(it));
        let had_node: BTreeSet<u64> = self.registered.values().copied().collect();
        for start in self.cloud.nodes(now, behaviour) {
            if let Some(node) = nodes.get(&start.instance) {
                plan.update.push((object::name(node).to_owned(), start));
            } else if !had_node.contains(&start.instance) {
                let id = self.new_id(start.instance);
                plan.create.extend(names.next().map(|name| NewNode { name, id, start }));
            }
        }
        plan
    }

    /// Returns the size for the cloud, and the instances that it has to remove.
    fn resize(&mut self, group: &Value, nodes: &BTreeMap<u64, &Value>) -> (usize, Vec<u64>) {
        let desired = desired_size(group);
        let mut staying = self.staying();
        // Adopted nodes above the size stay. Only a size that falls has random victims.
        let most = staying.len().saturating_sub(self.size.saturating_sub(desired));
        self.size = desired;
        let ids = object::items(group, "/spec/removeInstances").iter().map(json::text);
        let deleted = self.registered.values().copied().filter(|it| !nodes.contains_key(it));
        let mut named: Vec<u64> = ids.filter_map(|id| self.number_of(id)).chain(deleted).collect();
        named.retain(|it| staying.remove(it));
        for (number, node) in nodes {
            let is_marked = object::annotation(node, DELETE_NODE) == Some("true");
            if is_marked && desired < staying.len() && staying.remove(number) {
                named.push(*number);
            }
        }
        (desired.max(most.min(staying.len())), named)
    }

    /// Returns the instances as the cloud lists them, which may be late.
    pub fn answer(&self) -> (Vec<Instance>, Option<Shortage>) {
        let ids: BTreeMap<u64, &String> =
            self.registered.iter().map(|(id, number)| (*number, id)).collect();
        let instance = |(number, state): (u64, State)| Instance {
            id: ids.get(&number).map_or_else(|| self.new_id(number), |it| (*it).clone()),
            state: match state {
                State::Requested => InstanceState::Requested,
                State::Running => InstanceState::Running,
                State::Deleting => InstanceState::Deleting,
            },
        };
        let answer = self.cloud.answer();
        (answer.instances.into_iter().map(instance).collect(), answer.shortage)
    }

    /// Takes the time at which the cloud changes by itself after the last step.
    pub fn take_next_change(&mut self) -> Option<Timestamp> {
        self.next_change.take()
    }

    fn staying(&self) -> BTreeSet<u64> {
        self.cloud
            .instances()
            .filter(|(_, state)| *state != State::Deleting)
            .map(|(id, _)| id)
            .collect()
    }

    fn new_id(&self, number: u64) -> String {
        format!("{}{number}", self.prefix)
    }

    fn number_of(&self, id: &str) -> Option<u64> {
        self.registered.get(id).copied().or_else(|| id.strip_prefix(&self.prefix)?.parse().ok())
    }
}

pub(super) fn desired_size(group: &Value) -> usize {
    let number = |path: &str| object::number(group, path).and_then(|it| usize::try_from(it).ok());
    let min = number("/spec/minSize").unwrap_or(0);
    number("/spec/desiredSize").unwrap_or(min).min(number("/spec/maxSize").unwrap_or(usize::MAX))
}

fn members<'a>(
    group: &'a Value,
    nodes: &'a BTreeMap<String, Value>,
) -> impl Iterator<Item = &'a Value> {
    nodes.values().filter(|it| object::label(it, NODE_GROUP_LABEL) == Some(object::name(group)))
}

/// A node that a user has added to the group may have no provider id.
fn id_of(node: &Value) -> String {
    match object::text(node, "/spec/providerID") {
        "" => format!("simulator:///{}", object::uid(node)),
        id => id.to_owned(),
    }
}
