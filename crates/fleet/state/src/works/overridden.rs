//! Applies override policies to the desired objects of one template. Pure.
//!
//! If an override fails, the work is suspended, so the cluster keeps its last version. Clusters
//! with the same rules share one work, unless a policy has variables.

use std::{collections::BTreeMap, sync::Arc};

use kogge_agent::link::{Handling, Mode, Work};
use kogge_model::ObjectKey;
use kogge_placement::{
    Cluster,
    overrides::{self, OverridePolicy},
};
use kogge_sync::{couple::couple, strip::strip};
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    desired::{self, DesiredObjects, Placed},
    render,
};
use crate::overrides::Overrides;

/// Karmada's reason for an override that fails.
pub(crate) const OVERRIDE_FAILED: &str = "ApplyOverridePolicyFailed";

/// The largest request that an API server accepts.
const MAX_BYTES: usize = 3 << 20;

/// A work after its overrides.
#[derive(Debug, PartialEq)]
pub struct Overridden {
    pub work: Arc<Work>,
    /// The names of the applied ClusterOverridePolicies, in order.
    pub cluster_policies: Vec<String>,
    /// The names of the applied OverridePolicies, in order.
    pub policies: Vec<String>,
    pub failure: Option<Failure>,
}

/// The reason why a cluster keeps its last version of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// For events and conditions.
    pub reason: &'static str,
    pub message: String,
}

impl Overridden {
    pub(super) fn failed(work: &Work, failure: Failure) -> Self {
        Self {
            work: held(work),
            cluster_policies: Vec::new(),
            policies: Vec::new(),
            failure: Some(failure),
        }
    }
}

/// The overridden works of a template, by cluster.
pub type OverriddenWorks = BTreeMap<String, Vec<Arc<Overridden>>>;

pub struct OverrideInput<'a> {
    pub placed: &'a Placed<'a>,
    /// No override may give the template's copy fewer.
    pub least_replicas: Option<u64>,
    pub overrides: &'a Overrides,
    /// Sorted by name.
    pub clusters: &'a [Cluster],
    /// Returns an object with its defaults. Fails for unknown fields and wrong types.
    pub with_defaults: &'a dyn Fn(&Value) -> Result<Value, String>,
}

/// Replaces each work that a policy changes.
pub fn apply(input: &OverrideInput<'_>, wanted: &mut DesiredObjects) -> OverriddenWorks {
    let mut found = OverriddenWorks::new();
    if input.overrides.is_empty() {
        return found;
    }
    let template = ObjectKey::of(input.placed.template);
    let mut candidates = BTreeMap::new();
    let mut rendered = BTreeMap::new();
    for (name, works) in &mut wanted.by_cluster {
        let cluster = input.clusters.binary_search_by(|it| it.name.cmp(name)).ok();
        for work in works {
            let policies = candidates.entry(work.key.clone());
            let (policies, has_variables) = &*policies.or_insert_with_key(|key| {
                let all = input.overrides.candidates(key);
                let has_variables = all.iter().any(|it| it.has_variables());
                (all, has_variables)
            });
            if policies.is_empty() {
                continue;
            }
            let Some(cluster) = cluster.map(|at| &input.clusters[at]) else {
                // The cluster is leaving the fleet, and its workloads must keep their settings.
                *work = held(work);
                continue;
            };
            let rules: Vec<_> = policies.iter().map(|it| it.rules_for(cluster)).collect();
            if rules.iter().all(Vec::is_empty) {
                continue;
            }
            let is_own = work.key == template;
            let autoscaled = is_own && input.placed.autoscaled.contains(name);
            let only_for = has_variables.then_some(&cluster.name);
            let variant = (work.hash.clone(), work.handling.suspended, autoscaled, rules, only_for);
            let result = rendered.entry(variant).or_insert_with(|| {
                let result = input.render(work, policies, cluster, autoscaled);
                result.unwrap_or_else(|why| Some(failed(work, &why))).map(Arc::new)
            });
            let Some(result) = result else { continue };
            if is_own && result.failure.is_some() {
                wanted.outdated.insert(name.clone());
            }
            work.clone_from(&result.work);
            found.entry(name.clone()).or_default().push(result.clone());
        }
    }
    found
}

impl OverrideInput<'_> {
    /// Returns `None` if no policy selects the object.
    fn render(
        &self,
        work: &Work,
        policies: &[&OverridePolicy],
        cluster: &Cluster,
        autoscaled: bool,
    ) -> Result<Option<Overridden>, String> {
        let object: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
        let defaulted = (self.with_defaults)(&object).unwrap_or_else(|_| object.clone());
        let (object, applied) = overrides::apply(policies, cluster, object, defaulted)?;
        if applied.is_empty() {
            return Ok(None);
        }
        let mut object = self.finish(&work.key, object).map_err(|why| {
            let names: Vec<String> = applied.iter().map(ToString::to_string).collect();
            format!("{}: {why}", names.join(", "))
        })?;
        let is_larger = |least: &u64| {
            work.key == ObjectKey::of(self.placed.template)
                && object["spec"]["replicas"].as_u64() < Some(*least)
        };
        if let Some(least) = self.least_replicas.filter(is_larger) {
            object["spec"]["replicas"] = least.into();
        }
        if let Some(total) = self.placed.total() {
            kogge_sync::retention::mark(&mut object, total);
        }
        let mut handling = work.handling.clone();
        handling.initial.retain(|it| it != "replicas");
        handling.initial.extend(render::initial_replicas(&object, autoscaled));
        let mode =
            if work.mode == Mode::Ensure { work.mode } else { desired::mode(self.placed, &object) };
        let names = |is_namespaced: bool| {
            let of_scope = applied.iter().filter(|it| it.namespace.is_some() == is_namespaced);
            of_scope.map(|it| it.name.clone()).collect()
        };
        let work = render::work(&object, mode, handling);
        Ok(Some(Overridden {
            work,
            cluster_policies: names(false),
            policies: names(true),
            failure: None,
        }))
    }

    /// Checks an overridden object, and applies the rules for the content of templates.
    fn finish(&self, key: &ObjectKey, object: Value) -> Result<Value, String> {
        if object.to_string().len() > MAX_BYTES {
            return Err("the result is larger than 3 MiB".to_owned());
        }
        // The agent adds its own entries, and not every kind has a schema that checks these maps.
        for map in ["labels", "annotations"] {
            if Option::<render::Labels>::deserialize(&object["metadata"][map]).is_err() {
                return Err(format!("metadata.{map} must be a map of strings"));
            }
        }
        let defaulted = (self.with_defaults)(&object);
        let object = if key.group.is_empty() && key.kind == "Secret" {
            // Defaulting moves `stringData` into `data`. Its error may quote a value.
            defaulted.map_err(|_| "a field is invalid, or a value in data is not base64")?
        } else {
            defaulted.map(|_| object)?
        };
        let stripped = strip(object.clone());
        let mut fields = object["spec"].as_object().into_iter().flatten();
        match fields.find(|(name, value)| stripped["spec"][name.as_str()] != **value) {
            Some((name, _)) => Err(format!("the hub does not send this spec.{name} to clusters")),
            None => Ok(couple(stripped)),
        }
    }
}

fn failed(work: &Work, why: &str) -> Overridden {
    let message = format!("could not override {}: {why}", work.key);
    Overridden::failed(work, Failure { reason: OVERRIDE_FAILED, message })
}

/// The result has no content, so even an agent that ignores suspensions cannot apply the object
/// without its overrides.
pub(super) fn held(work: &Work) -> Arc<Work> {
    let empty = Arc::unwrap_or_clone(render::held(&work.key, &work.api_version));
    let handling = Handling { suspended: true, ..work.handling.clone() };
    Arc::new(Work { mode: work.mode, handling, ..empty })
}
