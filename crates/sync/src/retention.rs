//! Keeps the claims of a StatefulSet with `whenScaled: Delete` when a rebalance or an override takes
//! replicas from a cluster.
//!
//! A cluster cannot tell a smaller share from a user's scale-down. So the hub writes the replicas
//! of the whole set on each copy, and the agent compares them before it shrinks the copy.

use serde_json::Value;

use crate::json::{group, list, number, text};

/// The annotation with the replicas of the template.
const TOTAL: &str = "kogge.dev/total-replicas";
/// More replicas than a cluster runs.
const MAX_NAMED: usize = 10_000;
const TEMPLATES: &str = "/spec/volumeClaimTemplates";
const WHEN_SCALED: &str = "/spec/persistentVolumeClaimRetentionPolicy/whenScaled";

/// Whether a manifest is a StatefulSet with volume claims.
pub fn has_claims(object: &Value) -> bool {
    group(object) == "apps"
        && object["kind"] == "StatefulSet"
        && !list(object, TEMPLATES).is_empty()
}

/// Records the template's replicas on a cluster's share, if a smaller share would delete claims.
pub fn mark(share: &mut Value, total: u32) {
    if has_claims(share) && text(share, WHEN_SCALED) == "Delete" {
        share["metadata"]["annotations"][TOTAL] = total.to_string().into();
    }
}

/// Whether [`keep_claims`] may change this manifest.
pub fn is_marked(share: &Value) -> bool {
    total(share).is_some()
        && text(share, WHEN_SCALED) == "Delete"
        && number(share, "/spec/replicas").is_some()
}

/// Sets `whenScaled: Retain` if the copy loses more replicas than the template. That lasts until a
/// user's scale-down reaches the copy, since its pods may take long to end. Returns the names of
/// the claims that stay for that reason.
pub fn keep_claims(share: &mut Value, live: &Value) -> Vec<String> {
    let replicas = |it: &Value| number(it, "/spec/replicas").unwrap_or(1);
    let all = |it: &Value| total(it).unwrap_or_else(|| replicas(it));
    let (lost_here, lost_in_all) = (replicas(live) - replicas(share), all(live) - all(share));
    let is_kept = total(live).is_some() && text(live, WHEN_SCALED) == "Retain";
    let keeps = if 0 < lost_here { lost_in_all < lost_here } else { is_kept };
    let Some(policy) = share.pointer_mut(WHEN_SCALED).filter(|_| keeps) else { return Vec::new() };
    *policy = "Retain".into();
    let lost = (replicas(share)..replicas(live)).take(MAX_NAMED).map(|it| first(live) + it);
    lost.flat_map(|ordinal| prefixes(live).map(move |it| format!("{it}{ordinal}"))).collect()
}

/// Whether a claim of this name belongs to one of the set's replicas. Without `replicas`, an
/// autoscaler may add any.
pub fn may_use(set: &Value, claim: &str) -> bool {
    let end = number(set, "/spec/replicas").map_or(i64::MAX, |it| first(set) + it);
    let mut ordinals = prefixes(set).filter_map(|it| claim.strip_prefix(&it)?.parse().ok());
    ordinals.any(|it| (first(set)..end).contains(&it))
}

fn first(set: &Value) -> i64 {
    number(set, "/spec/ordinals/start").unwrap_or(0)
}

fn prefixes(set: &Value) -> impl Iterator<Item = String> {
    let name = |it| text(it, "/metadata/name");
    list(set, TEMPLATES).iter().map(move |it| format!("{}-{}-", name(it), name(set)))
}

fn total(object: &Value) -> Option<i64> {
    object["metadata"]["annotations"][TOTAL].as_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Applies each share and total in turn. `want` is the last `whenScaled`, and the left claims.
    #[track_caller]
    fn check(steps: &[(u32, u32)], want: &str) {
        let (mut live, mut left) = (None, Vec::new());
        for (replicas, all) in steps {
            let mut set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"},
                "spec": {"replicas": replicas, "volumeClaimTemplates": [{"metadata": {"name": "v"}}],
                    "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}});
            mark(&mut set, *all);
            left.retain(|it: &String| !may_use(&set, it));
            left.extend(live.iter().flat_map(|it| keep_claims(&mut set, it)));
            live = Some(set);
        }
        assert_eq!(
            format!("{} {}", text(&live.unwrap(), WHEN_SCALED), left.join(" ")).trim(),
            want
        );
    }

    #[test]
    fn only_a_smaller_template_deletes_claims() {
        check(&[(3, 6), (2, 4)], "Delete");
        check(&[(3, 6), (4, 6)], "Delete");
        check(&[(3, 3), (2, 2)], "Delete");
        check(&[(3, 6), (2, 6)], "Retain v-db-2");
        check(&[(3, 6), (1, 5)], "Retain v-db-1 v-db-2");
        check(&[(4, 4), (2, 4), (3, 4)], "Retain v-db-3");
        check(&[(3, 6), (2, 6), (2, 6), (2, 5)], "Retain v-db-2");
        check(&[(3, 6), (2, 6), (1, 4)], "Delete v-db-2");
    }
}
