//! The input of a decision.

mod budget;
mod group;
mod spec;
mod workload;

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::kind::NODE_GROUP;
use kogge_model::{Node, Pod, Resource, json, object, quota::Quota};
use kogge_scheduling::{Surroundings, put};
use serde_json::Value;

pub use self::spec::Spec;
pub(crate) use self::{
    budget::{Budget, Budgets},
    group::{Broken, Group},
    spec::PROVISION_TIME,
    workload::{Deployment, MAX_START_TIME, Workloads},
};
use crate::{memory::Memory, others::Others};

const BUDGET: &str = "PodDisruptionBudget";
const DEPLOYMENT: &str = "Deployment";
const QUOTA: &str = "ResourceQuota";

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
    /// By `namespace/name`, like the next two.
    pub(crate) budgets: BTreeMap<String, Budget>,
    deployments: BTreeMap<String, Arc<Deployment>>,
    quotas: BTreeMap<String, Quota>,
    pub(crate) groups: BTreeMap<String, Result<Group, Broken>>,
}

impl Objects {
    /// Returns the kinds that [`Self::update`] takes.
    pub fn resources() -> Vec<Resource> {
        let budgets = Resource::new("policy", "v1", BUDGET, "poddisruptionbudgets", true);
        let own = [budgets, NODE_GROUP.resource()].into_iter().chain(Self::lone_pod_resources());
        Surroundings::resources().into_iter().chain(own).collect()
    }

    /// Returns the kinds that only the protection of lone pods needs.
    pub fn lone_pod_resources() -> [Resource; 2] {
        [Resource::deployments(), Resource::new("", "v1", QUOTA, "resourcequotas", true)]
    }

    /// Records an object, or its deletion. Returns whether a field has changed that matters here.
    pub fn update(&mut self, object: &Value, exists: bool) -> bool {
        let name = object::name(object);
        let present = exists.then_some(object);
        let key = || format!("{}/{name}", object::namespace(object));
        match json::text(&object["kind"]) {
            BUDGET => put(&mut self.budgets, key(), present.map(Budget::read)),
            DEPLOYMENT => {
                put(&mut self.deployments, key(), present.map(|it| Deployment::read(it).into()))
            }
            QUOTA => put(&mut self.quotas, key(), present.map(Quota::read)),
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
            DEPLOYMENT => self.deployments.clear(),
            QUOTA => self.quotas.clear(),
            kind if kind == NODE_GROUP.name => self.groups.clear(),
            kind => self.surroundings.clear(kind),
        }
    }

    /// Returns the Deployment of a pod.
    pub(crate) fn deployment_of(&self, pod: &Pod) -> Option<&Deployment> {
        let (DEPLOYMENT, name) = pod.workload() else { return None };
        self.deployments.get(&format!("{}/{name}", pod.namespace)).map(Arc::as_ref)
    }

    pub(crate) fn quotas_in<'a>(&'a self, namespace: &'a str) -> impl Iterator<Item = &'a Quota> {
        let from = self.quotas.range(format!("{namespace}/")..).map(|(_, quota)| quota);
        from.take_while(move |quota| quota.namespace == namespace)
    }

    pub fn surroundings(&self) -> &Surroundings {
        &self.surroundings
    }
}
