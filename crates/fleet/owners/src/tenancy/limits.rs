//! Finds the TenantPolicies of an object, and checks Flux's objects against them.
//!
//! An object has the policies of its own namespace and ServiceAccount, and those of all that have
//! written it. So a nested object can only get more of them.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    flux::{Instance, Kustomization},
    kind::{HELM_RELEASE, KUSTOMIZATION},
    tenant::{self, TenantPolicy},
};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey, object,
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE, WRITTEN_FOR},
};
use kogge_placement::{Cluster, tenants::Limits};
use serde::Deserialize as _;
use serde_json::Value;

use super::{Identity, Tenants};
use crate::{kinds, lineage, place::Place};

/// Also ends a circle of writers.
const MAX_DEPTH: usize = 10;

impl Tenants {
    pub fn limits_of(&self, object: &Value) -> Limits {
        let is_exempt = object::annotation(object, tenant::EXEMPT) == Some("true")
            && !kinds::is_served(object::group(object), object::text(object, "/kind"));
        if is_exempt { Limits::default() } else { self.limits_without_exemption(object) }
    }

    pub fn limits_without_exemption(&self, object: &Value) -> Limits {
        let cache = &self.hub.cache;
        let mut policies = cache.shared_all::<TenantPolicy>(tenant::KIND);
        if policies.is_empty() {
            return Limits::default();
        }
        let mut all = self.inherited(object);
        all.extend(self.recorded(object));
        all.push(self.subject(object));
        policies.retain(|policy| all.iter().any(|it| it.is_under(policy)));
        Limits(policies)
    }

    /// The stored writers of an object at any depth, and the tenants that these have recorded.
    fn inherited(&self, object: &Value) -> Vec<Subject> {
        let cache = &self.hub.cache;
        let stored_writers = |it: &Value| writers(it).filter_map(|key| cache.value(&key)).collect();
        let mut all = Vec::new();
        let mut above: Vec<Value> = stored_writers(object);
        for _ in 0..MAX_DEPTH {
            all.extend(above.iter().map(|it| self.subject(it)));
            all.extend(above.iter().flat_map(|it| self.recorded(it)));
            above = above.iter().flat_map(stored_writers).collect();
            above.dedup();
        }
        all
    }

    fn recorded(&self, object: &Value) -> Vec<Subject> {
        let subject = |entry: &str| {
            let (namespace, account) = entry.split_once('/').unwrap_or((entry, ""));
            let identity = Identity::ServiceAccount {
                namespace: namespace.to_owned(),
                name: account.to_owned(),
            };
            Subject {
                namespace: namespace.to_owned(),
                labels: namespace_labels(&self.hub.cache, namespace),
                identity: Some(identity),
            }
        };
        let entries =
            object::annotation(object, WRITTEN_FOR).into_iter().flat_map(|it| it.split(','));
        entries.map(subject).collect()
    }

    /// Records in an object the tenants whose limits it has only through its writers, since it may
    /// outlive those. Only a user who `may_lift` limits can take a tenant of the `old` version away.
    pub fn record_writers(&self, object: &mut Value, old: &Value, may_lift: impl FnOnce() -> bool) {
        let mut policies = self.hub.cache.shared_all::<TenantPolicy>(tenant::KIND);
        if policies.is_empty()
            && [&*object, old].iter().all(|it| object::annotation(it, WRITTEN_FOR).is_none())
        {
            return;
        }
        let own = self.subject(object);
        policies.retain(|it| !own.is_under(it));
        let mut all = self.inherited(object);
        let is_orphan = all.is_empty() && object::annotation(object, WRITTEN_FOR).is_some();
        all.retain(|it| policies.iter().any(|policy| it.is_under(policy)));
        let earlier = self.recorded(old);
        if !earlier.is_empty() && (is_orphan || !may_lift()) {
            all.extend(earlier);
        }
        let entries: BTreeSet<String> = all.iter().map(Subject::entry).collect();
        if !entries.is_empty() {
            object["metadata"]["annotations"][WRITTEN_FOR] =
                Vec::from_iter(entries).join(",").into();
        } else if let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations")
        {
            annotations.remove(WRITTEN_FOR);
        }
    }

    /// For an object that need not be stored.
    pub fn limits_of_kustomization(&self, owner: &Kustomization) -> Limits {
        let account = &owner.spec.service_account_name;
        self.limits_of(&serde_json::json!({"apiVersion": KUSTOMIZATION.api_version(),
            "kind": KUSTOMIZATION.name, "metadata": owner.metadata, "spec": {"serviceAccountName": account}}))
    }

    /// The limits of all objects in a namespace. A stored object may have more, from its writers.
    pub fn limits_in(&self, namespace: &str) -> Limits {
        self.limits_of(&serde_json::json!({"metadata": {"namespace": namespace}}))
    }

    pub fn limits_at(&self, key: &ObjectKey) -> Limits {
        self.hub.cache.value(key).map(|it| self.limits_of(&it)).unwrap_or_default()
    }

    fn subject(&self, object: &Value) -> Subject {
        let key = ObjectKey::of(object);
        let account = object["spec"]["serviceAccountName"].as_str();
        let is_owner = KUSTOMIZATION.matches(&key) || HELM_RELEASE.matches(&key);
        Subject {
            labels: namespace_labels(&self.hub.cache, &key.namespace),
            identity: is_owner.then(|| self.identity_in(&key.namespace, account)),
            namespace: key.namespace,
        }
    }

    /// All ways in which one of Flux's objects breaks its limits, but for the kinds in its result.
    pub fn breaches(&self, limits: &Limits, object: &Value, clusters: &[Cluster]) -> Vec<String> {
        let key = ObjectKey::of(object);
        if limits.is_empty() || !kinds::runs_on_hub(&self.hub.cache, &key) {
            return Vec::new();
        }
        let of_place = match Place::of(object) {
            Place::Hub => None,
            Place::KubeConfig { .. } => limits.kubeconfig_refusal(),
            Place::Cluster(name) => {
                clusters.iter().find(|it| it.name == name).and_then(|it| limits.cluster_refusal(it))
            }
        };
        of_place.into_iter().chain(self.source_breaches(limits, object)).collect()
    }
}

struct Subject {
    namespace: String,
    labels: BTreeMap<String, String>,
    /// Only a Kustomization or a HelmRelease has one.
    identity: Option<Identity>,
}

impl Subject {
    fn entry(&self) -> String {
        let account = self.identity.as_ref().and_then(Identity::service_account);
        format!("{}/{}", self.namespace, account.map_or("", |(_, name)| name))
    }

    fn is_under(&self, policy: &TenantPolicy) -> bool {
        let account = self.identity.as_ref().and_then(Identity::service_account);
        policy.spec.selects(&self.namespace, &self.labels)
            || account.is_some_and(|(namespace, name)| policy.spec.selects_account(namespace, name))
    }
}

pub fn namespace_labels(cache: &Cache, name: &str) -> BTreeMap<String, String> {
    let stored = cache.value(&ObjectKey::new("", "Namespace", "", name)).unwrap_or_default();
    BTreeMap::deserialize(&stored["metadata"]["labels"]).unwrap_or_default()
}

/// The owners that an object's labels name, and the parent of an instance. A chart can forge the label
/// of a Kustomization, so both count.
fn writers(written: &Value) -> impl Iterator<Item = ObjectKey> + use<> {
    let label = |name| object::label(written, name);
    let synced = label(KUSTOMIZATION_NAMESPACE).zip(label(KUSTOMIZATION_NAME));
    // A template's author can give it the marks of an instance.
    let is_flux = kinds::is_served(object::group(written), object::text(written, "/kind"));
    let instance = Instance::of(written).filter(|_| is_flux);
    let synced = synced.map(|(namespace, name)| match instance {
        Some(it) => KUSTOMIZATION.key(namespace, &Instance::name_on_hub(name, it.cluster)),
        None => KUSTOMIZATION.key(namespace, name),
    });
    let released = kogge_api::placing::origin(written)
        .map(|(namespace, name)| HELM_RELEASE.key(namespace, name));
    let parent = instance.and_then(|_| lineage::parent_of(written));
    synced.into_iter().chain(released).chain(parent)
}
