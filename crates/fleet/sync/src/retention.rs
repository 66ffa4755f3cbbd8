//! Keeps the claims of a StatefulSet with `whenScaled: Delete` when a rebalance or an override takes
//! replicas from a cluster.
//!
//! A cluster cannot tell a smaller share from a user's scale-down. So the hub writes the replicas
//! of the whole set on each copy, and the agent compares them before it shrinks the copy.

use kogge_model::object::{group, items, number, text};
use serde_json::Value;

use crate::{
    fields::{Entry, entries},
    ownership::FIELD_MANAGER,
};

/// The annotation with the replicas of the template.
const TOTAL: &str = "kogge.dev/total-replicas";
/// More replicas than a cluster runs.
const MAX_NAMED: usize = 10_000;
const REPLICAS: &str = "/spec/replicas";
const TEMPLATES: &str = "/spec/volumeClaimTemplates";
const WHEN_SCALED: &str = "/spec/persistentVolumeClaimRetentionPolicy/whenScaled";

/// Whether a manifest is a StatefulSet with volume claims.
pub fn has_claims(object: &Value) -> bool {
    group(object) == "apps"
        && object["kind"] == "StatefulSet"
        && !items(object, TEMPLATES).is_empty()
}

/// Records the template's replicas on a cluster's share, if a smaller share would delete claims.
pub fn mark(share: &mut Value, total: u32) {
    if has_claims(share) && text(share, WHEN_SCALED) == "Delete" {
        share["metadata"]["annotations"][TOTAL] = total.to_string().into();
    }
}

/// Whether [`keep_claims`] may change this manifest.
pub fn is_marked(share: &Value) -> bool {
    total(share).is_some() && text(share, WHEN_SCALED) == "Delete"
}

/// Sets `whenScaled: Retain` if the copy loses more replicas than the template, and returns whether
/// it did. That lasts until a user's scale-down reaches the copy, since its pods may take long to
/// end.
pub fn keep_claims(share: &mut Value, live: &Value) -> bool {
    let scales = |it: Entry<'_>| {
        it.manager != FIELD_MANAGER && it.fields["f:spec"].get("f:replicas").is_some()
    };
    if number(share, REPLICAS).is_none() && entries(live).any(scales) {
        return false;
    }
    let all = |it: &Value| total(it).unwrap_or_else(|| replicas(it));
    let lost_here = replicas(live) - replicas(share);
    let lost_in_all = all(live) - all(share);
    let keeps = if lost_here > 0 { lost_in_all < lost_here } else { is_keeping(live) };
    share.pointer_mut(WHEN_SCALED).filter(|_| keeps).map(|it| *it = "Retain".into()).is_some()
}

/// The names of the claims whose replicas a set has lost.
pub fn lost_claims(before: &Value, after: &Value) -> Vec<String> {
    let lost = (replicas(after)..replicas(before)).take(MAX_NAMED).map(|it| first(before) + it);
    lost.flat_map(|ordinal| prefixes(before).map(move |it| format!("{it}{ordinal}"))).collect()
}

/// Whether one of the set's replicas has the claim of this name. `None` if it is no claim of the set.
/// Without `replicas`, an autoscaler may add any, unless the set keeps its claims.
pub fn may_use(set: &Value, claim: &str) -> Option<bool> {
    let is_open = number(set, REPLICAS).is_none() && !is_keeping(set);
    let end = if is_open { i64::MAX } else { first(set) + replicas(set) };
    let ordinal: u32 = prefixes(set).find_map(|it| claim.strip_prefix(&it)?.parse().ok())?;
    Some((first(set)..end).contains(&ordinal.into()))
}

fn is_keeping(set: &Value) -> bool {
    total(set).is_some() && text(set, WHEN_SCALED) == "Retain"
}

fn replicas(set: &Value) -> i64 {
    number(set, REPLICAS).unwrap_or(1)
}

fn first(set: &Value) -> i64 {
    number(set, "/spec/ordinals/start").unwrap_or(0)
}

fn prefixes(set: &Value) -> impl Iterator<Item = String> {
    let name = |it| text(it, "/metadata/name");
    items(set, TEMPLATES).iter().map(move |it| format!("{}-{}-", name(it), name(set)))
}

fn total(object: &Value) -> Option<i64> {
    object["metadata"]["annotations"][TOTAL].as_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn set(replicas: Option<u32>, all: u32) -> Value {
        let mut set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"},
            "spec": {"replicas": replicas, "volumeClaimTemplates": [{"metadata": {"name": "v"}}],
                "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}});
        mark(&mut set, all);
        set
    }

    /// Applies each share and total in turn. `want` is the last `whenScaled`, and the left claims.
    #[track_caller]
    fn check(steps: &[(u32, u32)], want: &str) {
        let mut live = None;
        let mut left = Vec::new();
        for (replicas, all) in steps {
            let mut set = set(Some(*replicas), *all);
            let before = live.filter(|it| keep_claims(&mut set, it));
            left.retain(|it: &String| may_use(&set, it) == Some(false));
            left.extend(before.iter().flat_map(|it| lost_claims(it, &set)));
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

    #[test]
    fn share_without_replicas_has_one_unless_the_cluster_scales_it() {
        for (manager, keeps) in [(FIELD_MANAGER, true), ("autoscaler", false)] {
            let mut share = set(None, 1);
            let mut live = set(Some(3), 1);
            live["metadata"]["managedFields"] =
                json!([{"manager": manager, "fieldsV1": {"f:spec": {"f:replicas": {}}}}]);
            assert_eq!(keep_claims(&mut share, &live), keeps);
            let used = ["v-db-0", "v-db-2", "v-db-2-0"].map(|it| may_use(&share, it));
            assert_eq!(used, [Some(true), Some(!keeps), None]);
        }
    }
}
