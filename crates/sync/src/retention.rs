//! Keeps the claims of a divided StatefulSet with `whenScaled: Delete` when replicas move to
//! another cluster.
//!
//! A cluster cannot tell a smaller share from a user's scale-down. So the hub writes the replicas
//! of the whole set on each copy, and the agent compares them before it shrinks the copy.

use serde_json::Value;

use crate::json::{group, number, text};

/// The annotation with the replicas of the template.
const TOTAL: &str = "kogge.dev/total-replicas";
const WHEN_SCALED: &str = "/spec/persistentVolumeClaimRetentionPolicy/whenScaled";

/// Records the template's replicas on a cluster's share, if a smaller share would delete claims.
pub fn mark(share: &mut Value, total: u32) {
    let is_set = group(share) == "apps" && share["kind"] == "StatefulSet";
    if is_set && text(share, WHEN_SCALED) == "Delete" {
        share["metadata"]["annotations"][TOTAL] = total.to_string().into();
    }
}

/// Whether [`keep_claims`] may change this manifest.
pub fn is_marked(share: &Value) -> bool {
    total(share).is_some() && number(share, "/spec/replicas").is_some()
}

/// Sets `whenScaled: Retain` if the copy loses more replicas than the template. That lasts until a
/// user's scale-down reaches the copy, since its pods may take long to end.
pub fn keep_claims(share: &mut Value, live: &Value) {
    let replicas = |it: &Value| number(it, "/spec/replicas").unwrap_or(1);
    let all = |it: &Value| total(it).unwrap_or_else(|| replicas(it));
    let (lost_here, lost_in_all) = (replicas(live) - replicas(share), all(live) - all(share));
    let is_kept = total(live).is_some() && text(live, WHEN_SCALED) == "Retain";
    let keeps = if 0 < lost_here { lost_in_all < lost_here } else { is_kept };
    if let Some(policy) = share.pointer_mut(WHEN_SCALED).filter(|_| keeps) {
        *policy = "Retain".into();
    }
}

fn total(object: &Value) -> Option<i64> {
    object["metadata"]["annotations"][TOTAL].as_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Applies each share and total in turn. A total of 0 stands for a duplicated set.
    #[track_caller]
    fn check(steps: &[(u32, u32)], want: &str) {
        let mut live: Option<Value> = None;
        for (replicas, all) in steps {
            let mut set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {
                "replicas": replicas, "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}});
            if 0 < *all {
                mark(&mut set, *all);
            }
            if let Some(live) = live.filter(|_| is_marked(&set)) {
                keep_claims(&mut set, &live);
            }
            live = Some(set);
        }
        assert_eq!(text(&live.unwrap(), WHEN_SCALED), want);
    }

    #[test]
    fn only_a_smaller_template_deletes_claims() {
        check(&[(3, 6), (2, 4)], "Delete");
        check(&[(3, 6), (4, 6)], "Delete");
        check(&[(3, 0), (2, 0)], "Delete");
        check(&[(3, 6), (2, 6)], "Retain");
        check(&[(4, 0), (2, 4)], "Retain");
        check(&[(3, 6), (1, 5)], "Retain");
        check(&[(3, 6), (2, 6), (2, 6), (2, 5)], "Retain");
        check(&[(3, 6), (2, 6), (1, 4)], "Delete");
    }
}
