//! Changes an object for one cluster, by Karmada's override policies.
//!
//! ClusterOverridePolicies apply first, then the OverridePolicies of the object's namespace. Among
//! each, the least specific match comes first (all, labels, name), then the smaller name.
//!
//! Reading order: `spec` (the input), this file (the policies of an object), `overriders` with
//! `image` and `draft` (the changes), `audit` (mistakes in a policy).

mod audit;
mod draft;
mod image;
mod overriders;
mod spec;

use std::{cmp::Reverse, collections::BTreeMap, fmt};

use kogge_api::policy::{ResourceSelector, VARIABLE_PREFIX};
use serde::Deserialize as _;
use serde_json::{Value, json};

use self::draft::Draft;
pub use self::spec::OverrideSpec;
use crate::{
    cluster::Cluster,
    filter::matches,
    select::{Match, Template, best_match, fits},
    trust::Exclusion,
    variables::substitute,
};

#[derive(Clone, Debug, PartialEq)]
pub struct OverridePolicy {
    /// `None` for a `ClusterOverridePolicy`.
    pub namespace: Option<String>,
    pub name: String,
    pub spec: OverrideSpec,
}

impl OverridePolicy {
    /// Whether the policy may change objects of a namespace.
    pub fn covers(&self, namespace: &str) -> bool {
        self.namespace.as_deref().is_none_or(|it| it == namespace)
    }

    /// Whether the policy selects an object of this kind and name if its other properties match.
    pub fn may_select(&self, kind: &str, name: &str) -> bool {
        let selectors = &self.spec.resource_selectors;
        let is_match =
            |it: &ResourceSelector| fits(&it.kind, kind) && (it.name.is_empty() || it.name == name);
        selectors.is_empty() || selectors.iter().any(is_match)
    }

    /// The indexes of the rules for a cluster. An OverridePolicy has none for a cluster that
    /// reserves its namespace.
    pub fn rules_for(&self, cluster: &Cluster) -> Vec<usize> {
        if matches!(cluster.exclusion(self.namespace.as_deref()), Some(Exclusion::Reserved(_))) {
            return Vec::new();
        }
        let rules = self.spec.rules().enumerate();
        let rules = rules.filter(|(_, (target, _))| target.is_none_or(|it| matches(it, cluster)));
        rules.map(|(index, _)| index).collect()
    }

    /// Whether clusters with the same rules may get different values.
    pub fn has_variables(&self) -> bool {
        let has_one = |text: &&mut String| text.contains(VARIABLE_PREFIX);
        self.spec.rules().any(|(_, all)| all.clone().values_mut().iter().any(has_one))
    }

    pub fn selects(&self, object: &Template<'_>) -> bool {
        self.best_match(object).is_some()
    }

    fn best_match(&self, object: &Template<'_>) -> Option<Match> {
        best_match(&self.spec.resource_selectors, object).filter(|_| self.covers(object.namespace))
    }
}

impl fmt::Display for OverridePolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "OverridePolicy {namespace}/{}", self.name),
            None => write!(f, "ClusterOverridePolicy {}", self.name),
        }
    }
}

/// Returns the object for a cluster, and the applied policies in order. `defaulted` is the object
/// with its defaults, and the policies have no [faults](OverridePolicy::faults).
///
/// # Errors
/// If an overrider does not fit the object. The message names it, and contains no values.
pub fn apply<'a>(
    policies: &[&'a OverridePolicy],
    cluster: &Cluster,
    object: Value,
    mut defaulted: Value,
) -> Result<(Value, Vec<&'a OverridePolicy>), String> {
    // Karmada marks each template, so its users can rely on both maps.
    if let Some(metadata) = defaulted.get_mut("metadata").and_then(Value::as_object_mut) {
        for map in ["labels", "annotations"] {
            metadata.entry(map).or_insert_with(|| json!({}));
        }
    }
    let mut draft = Draft { sent: object, defaulted };
    let mut applied = Vec::new();
    // OverridePolicies select by the labels that ClusterOverridePolicies have left.
    for is_namespaced in [false, true] {
        let of_scope =
            policies.iter().copied().filter(|it| it.namespace.is_some() == is_namespaced);
        for policy in select(of_scope, &draft.defaulted) {
            let indexes = policy.rules_for(cluster);
            let rules = policy.spec.rules().enumerate();
            for (i, (_, all)) in rules.filter(|(index, _)| indexes.binary_search(index).is_ok()) {
                let at = || format!("{policy}: {}.overriders", policy.spec.rule_path(i));
                let mut all = all.clone();
                for text in all.values_mut() {
                    substitute(text, cluster).map_err(|why| format!("{}: {why}", at()))?;
                }
                overriders::apply(&mut draft, &all).map_err(|why| format!("{}.{why}", at()))?;
            }
            applied.extend((!indexes.is_empty()).then_some(policy));
        }
    }
    Ok((draft.sent, applied))
}

/// Returns the policies that select an object, in the order in which they apply.
fn select<'a>(
    policies: impl Iterator<Item = &'a OverridePolicy>,
    object: &Value,
) -> Vec<&'a OverridePolicy> {
    let text = |path| kogge_model::object::text(object, path);
    let labels = BTreeMap::deserialize(&object["metadata"]["labels"]).unwrap_or_default();
    let template = Template {
        api_version: text("/apiVersion"),
        kind: text("/kind"),
        namespace: text("/metadata/namespace"),
        name: text("/metadata/name"),
        labels: &labels,
        ..Template::default()
    };
    // The policies of a namespace are its tenant's.
    let is_exempt =
        kogge_model::object::annotation(object, kogge_api::tenant::EXEMPT) == Some("true");
    let policies = policies.filter(|it| it.namespace.is_none() || !is_exempt);
    let mut found: Vec<_> =
        policies.filter_map(|it| Some((it.best_match(&template)?, it))).collect();
    found.sort_by_key(|&(matched_by, it)| (Reverse(matched_by), &it.name));
    found.into_iter().map(|(_, policy)| policy).collect()
}

#[cfg(test)]
mod tests;
