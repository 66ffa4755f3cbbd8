//! Converts stored policies and templates for the planner, and answers questions about one policy.

use std::collections::BTreeMap;

use kogge_api::{
    kind::{HELM_RELEASE, KUSTOMIZATION},
    policy::{ConflictResolution, PolicySpec},
};
use kogge_model::{ObjectKey, object};
use kogge_placement::{
    LastPolicy, Policy, PolicyIndex, Template,
    select::system::{self, SYSTEM_OBJECTS},
};
use serde::Deserialize as _;
use serde_json::Value;

use super::{GROUP, TAKE_OVER};
use crate::templates;

/// Returns the policy of an object that the policy `recorded` has placed, and the one that it would
/// get if it were new, if that is a different one.
pub fn follow(
    index: &PolicyIndex,
    object: &Value,
    recorded: Option<LastPolicy<'_>>,
) -> (Option<Policy>, Option<Policy>) {
    let labels = labels(object);
    let template = template(object, &labels);
    let followed = index.follow(&template, recorded);
    let id = |it: &Policy| (it.namespace.clone(), it.name.clone());
    let passed_over = index.select(&template).filter(|it| followed.map(id) != Some(id(it)));
    (followed.cloned(), passed_over.cloned())
}

pub fn is_propagation_policy(key: &ObjectKey) -> bool {
    key.group == GROUP && key.kind.ends_with("PropagationPolicy")
}

/// Whether a policy selects an object by its kind, and not only by `*`.
pub fn names_kind_of(policy: &Policy, object: &Value) -> bool {
    policy.names_kind_of(&template(object, &labels(object)))
}

/// Whether a policy names a kind that can have instances.
pub fn names_parents(spec: &PolicySpec) -> bool {
    spec.resource_selectors
        .iter()
        .any(|it| is_parent_kind(object::group_of(&it.api_version), &it.kind))
}

pub fn is_parent_kind(group: &str, kind: &str) -> bool {
    [KUSTOMIZATION, HELM_RELEASE].iter().any(|it| (it.group, it.name) == (group, kind))
}

/// For each selector that names system objects, whether the policy gets them.
pub fn system_selectors(namespace: Option<&str>, spec: &PolicySpec) -> Vec<bool> {
    let named = spec.resource_selectors.iter().filter(|it| system::is_named_by(it));
    named.map(|it| system::may_select(namespace, it)).collect()
}

/// Whether the annotation of a policy keeps it from selecting system objects.
pub fn spares_system(policy: &Value) -> bool {
    object::annotation(policy, SYSTEM_OBJECTS) == Some("false")
}

pub fn takes_over(policy: &Value) -> bool {
    object::annotation(policy, TAKE_OVER) == Some("true")
}

pub fn labels(object: &Value) -> BTreeMap<String, String> {
    let labels = object.pointer("/metadata/labels").cloned().unwrap_or_default();
    serde_json::from_value(labels).unwrap_or_default()
}

/// Converts an object for the planner.
pub fn template<'a>(object: &'a Value, labels: &'a BTreeMap<String, String>) -> Template<'a> {
    use kogge_model::object::{name, namespace, text, uid};

    Template {
        api_version: text(object, "/apiVersion"),
        written_as: Some(templates::written_version(object))
            .filter(|it| *it != text(object, "/apiVersion")),
        kind: text(object, "/kind"),
        namespace: namespace(object),
        name: name(object),
        uid: uid(object),
        labels,
        replicas: templates::replicas(object),
        is_hook: object::annotation(object, kogge_model::well_known::HELM_HOOK).is_some(),
        is_exempt: object::annotation(object, kogge_api::tenant::EXEMPT) == Some("true"),
    }
}

/// Whether a policy takes over objects of other owners on a cluster.
pub fn overwrites(policy: &Value) -> bool {
    let spec = PolicySpec::deserialize(&policy["spec"]);
    spec.is_ok_and(|it| it.conflict_resolution == ConflictResolution::Overwrite)
}

/// The fields of a policy that have no effect, as warnings and conditions name them.
pub fn ignored(kind: &str, object: &Value) -> Vec<String> {
    kogge_api::upstream::unsupported(kind, object).into_iter().map(str::to_owned).collect()
}

pub fn policy(object: &Value) -> Option<Policy> {
    let mut spec: PolicySpec = serde_json::from_value(object.get("spec")?.clone()).ok()?;
    spec.ignored = ignored(object::text(object, "/kind"), object);
    spec.takes_over = takes_over(object);
    spec.resource_selectors.retain(|it| !(spares_system(object) && system::is_named_by(it)));
    let namespace = object::namespace(object);
    Some(Policy {
        namespace: Some(namespace.to_owned()).filter(|it| !it.is_empty()),
        name: object::name(object).to_owned(),
        spec,
    })
}
