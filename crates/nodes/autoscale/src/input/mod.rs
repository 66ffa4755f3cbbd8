//! The input of a decision.

mod budget;
mod group;
mod spec;

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::kind::NODE_GROUP;
use kogge_model::{Node, Pod, Resource, json, object};
use kogge_scheduling::{Surroundings, put};
use serde_json::Value;

pub use self::spec::Spec;
pub(crate) use self::{
    budget::{Budget, Budgets},
    group::{Broken, Group},
    spec::PROVISION_TIME,
};
use crate::{memory::Memory, others::Others};

const BUDGET: &str = "PodDisruptionBudget";

#[derive(Debug, Clone, Default)]
pub struct Observed {
    pub now: Timestamp,
    /// By name. If several select a node, the first manages it.
    pub autoscalers: BTreeMap<String, Spec>,
    pub nodes: Vec<Arc<Node>>,
    /// Without finished pods.
    pub pods: Vec<Arc<Pod>>,
    pub objects: Arc<Objects>,
    pub others: Arc<Others>,
    /// From the last plan.
    pub memory: Memory,
}

/// The objects besides nodes and pods, reduced to the fields that a decision uses.
#[derive(Debug, Clone, Default)]
pub struct Objects {
    pub(crate) surroundings: Surroundings,
    /// By `namespace/name`.
    pub(crate) budgets: BTreeMap<String, Budget>,
    pub(crate) groups: BTreeMap<String, Result<Group, Broken>>,
}

impl Objects {
    /// Returns the kinds that [`Self::update`] takes.
    pub fn resources() -> Vec<Resource> {
        let budgets = Resource::new("policy", "v1", BUDGET, "poddisruptionbudgets", true);
        Surroundings::resources().into_iter().chain([budgets, NODE_GROUP.resource()]).collect()
    }

    /// Records an object, or its deletion. Returns whether a field has changed that matters here.
    pub fn update(&mut self, object: &Value, exists: bool) -> bool {
        let name = object::name(object);
        let present = exists.then_some(object);
        match json::text(&object["kind"]) {
            BUDGET => {
                let key = format!("{}/{name}", object::namespace(object));
                put(&mut self.budgets, key, present.map(Budget::read))
            }
            kind if kind == NODE_GROUP.name => {
                put(&mut self.groups, name.to_owned(), present.map(Group::read))
            }
            _ => self.surroundings.update(object, exists),
        }
    }

    /// Removes all objects of a kind, before a new list.
    pub fn clear(&mut self, kind: &str) {
        match kind {
            BUDGET => self.budgets.clear(),
            kind if kind == NODE_GROUP.name => self.groups.clear(),
            kind => self.surroundings.clear(kind),
        }
    }

    pub fn surroundings(&self) -> &Surroundings {
        &self.surroundings
    }
}
