//! Finds the groups that cluster-autoscaler scales, from the ConfigMap with its status. Pure.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use kogge_model::object;
use serde_json::Value;

/// The name of the ConfigMap in `kube-system`.
pub(crate) const STATUS: &str = "cluster-autoscaler-status";

const UPDATED_ANNOTATION: &str = "cluster-autoscaler.kubernetes.io/last-updated";

/// cluster-autoscaler writes its status every ten seconds, and leaves it behind if it is killed.
const FRESH_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Returns the ids in the status, which is YAML since version 1.30, and a text for people before.
pub(crate) fn scaled_groups(status: &Value, now: Timestamp) -> BTreeSet<String> {
    if updated(status).is_some_and(|time| FRESH_TIME < now.duration_since(time)) {
        return BTreeSet::new();
    }
    let id = |line: &str| {
        let (key, value) = line.trim_start_matches([' ', '-']).split_once(':')?;
        key.eq_ignore_ascii_case("name").then(|| value.trim().trim_matches(['"', '\'']).to_owned())
    };
    object::text(status, "/data/status").lines().filter_map(id).collect()
}

/// Reads a time as Go prints it: `2026-03-01 10:00:00.5 +0000 UTC`.
fn updated(status: &Value) -> Option<Timestamp> {
    let mut words = object::annotation(status, UPDATED_ANNOTATION)?.split(' ');
    let (day, time, offset) = (words.next()?, words.next()?, words.next()?);
    format!("{day}T{time}{offset}").parse().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_are_read_from_both_formats_while_the_status_is_fresh() {
        let yaml = "autoscalerStatus: Running\nnodeGroups:\n- name: a\n  health: {}\n- name: \"1\"";
        let text = "Cluster-wide:\n  Health: Healthy\nNodeGroups:\n  Name:        a\n\n  Name:  1";
        for status in [yaml, text] {
            let map = json!({"data": {"status": status}, "metadata": {"annotations":
                {UPDATED_ANNOTATION: "2026-03-01 11:00:00.123456789 +0100 CET"}}});
            let at = |time: &str| scaled_groups(&map, time.parse().unwrap());
            assert_eq!(at("2026-03-01T10:09:00Z"), ["1".to_owned(), "a".to_owned()].into());
            assert_eq!(at("2026-03-01T10:11:00Z"), [].into());
        }
    }
}
