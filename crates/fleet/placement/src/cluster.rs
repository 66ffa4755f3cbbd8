//! The properties of a cluster that affect placement.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::well_known::UNREACHABLE_TAINT;

use crate::{
    reserved::Reserved,
    trust::{Accepted, Exclusion, Requester, Trust},
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    pub name: String,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    /// The URL of its API server. Empty if its agent dials the hub.
    pub endpoint: String,
    pub provider: String,
    pub region: String,
    pub zones: Vec<String>,
    pub taints: Vec<Taint>,
    /// The kinds that the cluster serves, by apiVersion. `None` while unknown.
    pub apis: Option<Arc<BTreeMap<String, BTreeSet<String>>>>,
    /// If false, the cluster gets new workloads only from policies that tolerate that.
    pub ready: bool,
    /// The cluster leaves the fleet, and all workloads leave it.
    pub deleting: bool,
    /// Ask [`Cluster::exclusion`] about it.
    pub trust: Trust,
    /// The TenantPolicy that keeps the object of this decision off the cluster.
    pub forbidden_by: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Taint {
    pub key: String,
    pub value: String,
    /// `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    pub effect: String,
}

impl Taint {
    pub fn evicting(key: &str) -> Self {
        Self { key: key.to_owned(), value: String::new(), effect: "NoExecute".to_owned() }
    }

    /// Whether running workloads leave the cluster because of it.
    pub fn evicts(&self) -> bool {
        self.effect == "NoExecute"
    }
}

impl Cluster {
    pub fn accepted(&self) -> Option<Accepted<'_>> {
        self.trust.is_accepted().then_some(Accepted(&self.name))
    }

    /// The reason why the cluster does not count for an object of a policy in this namespace, or of a
    /// cluster-wide one. The policies of the fleet's reserved namespaces select nothing anyway.
    pub fn exclusion(&self, namespace: Option<&str>) -> Option<Exclusion> {
        let requester = namespace.map_or(Requester::Fleet, Requester::Placed);
        self.trust.exclusion(requester, &Reserved::default(), self.forbidden_by.as_deref())
    }

    /// Whether it has a `NoExecute` taint.
    pub fn evicts(&self) -> bool {
        self.taints.iter().any(Taint::evicts)
    }

    /// Whether the cluster was declared dead.
    pub fn is_dead(&self) -> bool {
        self.taints.iter().any(|it| it.key == UNREACHABLE_TAINT && it.evicts())
    }

    /// Returns the values of a field that a `fieldSelector` can use.
    pub(crate) fn field(&self, key: &str) -> Vec<&str> {
        let one = |it: &'_ str| !it.is_empty();
        match key {
            "provider" => Some(self.provider.as_str()).filter(|it| one(it)).into_iter().collect(),
            "region" => Some(self.region.as_str()).filter(|it| one(it)).into_iter().collect(),
            "zone" => self.zones.iter().map(String::as_str).collect(),
            _ => Vec::new(),
        }
    }

    /// True while the cluster's kinds are unknown.
    pub fn serves(&self, api_version: &str, kind: &str) -> bool {
        let Some(apis) = &self.apis else { return true };
        apis.get(api_version).is_some_and(|kinds| kinds.contains(kind))
    }
}
