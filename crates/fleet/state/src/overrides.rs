//! An index of the override policies.

use std::{collections::BTreeMap, ptr, sync::Arc};

use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object, well_known::INACTIVE};
use kogge_placement::{
    Cluster, Policy,
    overrides::{OverridePolicy, OverrideSpec},
};
use serde::Deserialize as _;
use serde_json::Value;

use super::{policies, reach, templates};

pub const KINDS: [&str; 2] = ["ClusterOverridePolicy", "OverridePolicy"];

/// The annotation of a binding whose copies keep the settings of a deleted override policy. Its value
/// is the hash of the template.
pub const FROZEN: &str = "kogge.dev/frozen-template";

/// Policies by namespace and name. The namespace of ClusterOverridePolicies is empty.
#[derive(Debug, Default)]
pub struct Overrides(BTreeMap<String, BTreeMap<String, Arc<OverridePolicy>>>);

impl Overrides {
    pub fn new(stored: impl Iterator<Item = Value>) -> Self {
        let mut all = Self::default();
        // An inactive policy has no rules here, but still satisfies `dependentOverrides`.
        let spec = |policy: &Value| match object::annotation(policy, INACTIVE) {
            Some(_) => Some(OverrideSpec::default()),
            None => OverrideSpec::deserialize(&policy["spec"]).ok(),
        };
        let read = stored.filter_map(|it| Some(policy(&it, spec(&it)?)));
        // The hub refuses policies with faults, but an older release may have stored one.
        for it in read.filter(|it| it.faults().is_empty()) {
            let scope = all.0.entry(it.namespace.clone().unwrap_or_default()).or_default();
            scope.insert(it.name.clone(), Arc::new(it));
        }
        all
    }

    /// Returns the index after the write or the deletion of one policy. It shares the others.
    #[must_use]
    pub fn replacing(&self, key: &ObjectKey, stored: Option<Value>) -> Self {
        let mut all = self.0.clone();
        let scope = all.entry(key.namespace.clone()).or_default();
        scope.remove(&key.name);
        scope.extend(Self::new(stored.into_iter()).0.into_values().flatten());
        all.retain(|_, it| !it.is_empty());
        Self(all)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The policies that may select an object.
    pub fn candidates(&self, key: &ObjectKey) -> Vec<&OverridePolicy> {
        let own = self.0.get(&key.namespace).filter(|_| !key.namespace.is_empty());
        let in_scope = self.0.get("").into_iter().chain(own).flat_map(BTreeMap::values);
        let active = in_scope.map(Arc::as_ref).filter(|it| it.spec != OverrideSpec::default());
        active.filter(|it| it.may_select(&key.kind, &key.name)).collect()
    }

    /// Records which `dependentOverrides` of a propagation policy are missing.
    pub fn resolve(&self, mut policy: Policy) -> Policy {
        let names = policy.spec.dependent_overrides.iter();
        let missing = names.filter(|it| self.get(policy.namespace.as_deref(), it).is_none());
        policy.spec.missing_overrides = missing.cloned().collect();
        policy
    }

    /// The policies that `other` lacks, or has with another spec.
    pub fn difference(&self, other: &Self) -> Vec<&OverridePolicy> {
        let differs = |own: &&OverridePolicy| {
            let found = other.get(own.namespace.as_deref(), &own.name);
            found.is_none_or(|it| !ptr::eq(it, *own) && it != *own)
        };
        self.all().filter(differs).collect()
    }

    /// The policies that have other rules or values for a cluster after its change.
    pub fn retargeted(
        &self,
        before: Option<&Cluster>,
        now: Option<&Cluster>,
    ) -> Vec<&OverridePolicy> {
        let [old, new] =
            [before, now].map(|cluster| cluster.map(|it| (&it.labels, &it.annotations)));
        let differs = |policy: &&OverridePolicy| {
            before.map(|it| policy.rules_for(it)) != now.map(|it| policy.rules_for(it))
                || old != new && policy.has_variables()
        };
        if before == now { Vec::new() } else { self.all().filter(differs).collect() }
    }

    fn get(&self, namespace: Option<&str>, name: &str) -> Option<&OverridePolicy> {
        self.0.get(namespace.unwrap_or_default())?.get(name).map(Arc::as_ref)
    }

    fn all(&self) -> impl Iterator<Item = &OverridePolicy> {
        self.0.values().flat_map(BTreeMap::values).map(Arc::as_ref)
    }
}

/// The key of an override policy. A ClusterOverridePolicy has no namespace.
pub fn key(namespace: Option<&str>, name: &str) -> ObjectKey {
    let kind = KINDS[usize::from(namespace.is_some())];
    ObjectKey::new(policies::GROUP, kind, namespace.unwrap_or_default(), name)
}

pub fn policy(stored: &Value, spec: OverrideSpec) -> OverridePolicy {
    let namespace = Some(object::namespace(stored).to_owned()).filter(|it| !it.is_empty());
    OverridePolicy { namespace, name: object::name(stored).to_owned(), spec }
}

/// The templates for which [`may_affect`] holds. A policy that names them causes no pass over all.
pub fn affected_templates(cache: &Cache, policy: &OverridePolicy) -> Vec<ObjectKey> {
    let scope = policy.namespace.as_deref();
    let selectors = &policy.spec.resource_selectors;
    // Namespaces and dependencies are in the core group.
    if selectors.is_empty() || selectors.iter().any(|it| !it.api_version.contains('/')) {
        let mut all = templates::in_namespace(cache, scope.unwrap_or_default());
        all.retain(|it| may_affect(policy, it));
        return all;
    }
    let named = reach::named_by(cache, scope, selectors).into_iter();
    named.filter(|it| templates::is_template(cache, it)).collect()
}

/// Whether a policy may change a template, its namespace or its dependencies. The last two are in
/// the core group.
pub fn may_affect(policy: &OverridePolicy, template: &ObjectKey) -> bool {
    let mut selectors = policy.spec.resource_selectors.iter();
    policy.covers(&template.namespace)
        && (policy.may_select(&template.kind, &template.name)
            || selectors.any(|it| !it.api_version.contains('/')))
}
