//! Karmada's labels and annotations that link policies, bindings, works and copies. Pure.
//!
//! None of them costs a write of its own. An id is a hash of the object's key, so it also survives a
//! restore.

use std::sync::Arc;

use kogge_agent::link::Marks;
use kogge_api::ObjectMeta;
use kogge_model::{
    ObjectKey,
    well_known::{BINDING_ID, CLUSTER_BINDING_ID, CLUSTER_POLICY_ID, POLICY_ID},
};

use super::templates::YIELDS;

/// Has the form of a UUID, as in Karmada.
fn id(key: &ObjectKey) -> String {
    let ObjectKey { group, kind, namespace, name } = key;
    let hash = kogge_sync::canonical::hash(format!("{group}/{kind}/{namespace}/{name}").as_bytes());
    [&hash[..8], &hash[8..12], &hash[12..16], &hash[16..20], &hash[20..32]].join("-")
}

/// The label of a policy and of its bindings.
pub fn of_policy(policy: &ObjectKey) -> (&'static str, String) {
    (if policy.namespace.is_empty() { CLUSTER_POLICY_ID } else { POLICY_ID }, id(policy))
}

/// The label of a template's binding, of its works and of its copies.
pub fn of_binding(template: &ObjectKey) -> (&'static str, String) {
    (if template.namespace.is_empty() { CLUSTER_BINDING_ID } else { BINDING_ID }, id(template))
}

/// The marks for a template's copies. The binding of an earlier release has no id, so an upgrade
/// writes to no cluster. Karmada has no policy for `*`, so its objects need no marks.
pub fn of_copies(binding: &ObjectMeta) -> Option<Arc<Marks>> {
    let ObjectMeta { labels, annotations, .. } = binding;
    let has_id = [BINDING_ID, CLUSTER_BINDING_ID].iter().any(|it| labels.contains_key(*it));
    if !has_id || annotations.contains_key(YIELDS) {
        return None;
    }
    let [mut labels, mut annotations] = [labels, annotations].map(Clone::clone);
    labels.retain(|key, _| Marks::LABELS.contains(&key.as_str()));
    annotations.retain(|key, _| Marks::ANNOTATIONS.contains(&key.as_str()));
    Some(Arc::new(Marks { labels, annotations }))
}
