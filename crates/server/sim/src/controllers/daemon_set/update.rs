//! The steps of a DaemonSet's rollout: which pods to create and delete on its nodes. Pure.

use std::collections::BTreeMap;

use kogge_model::IntOrPercent;
use serde_json::Value;

/// The pods of one node: whether it has pods of an old and of the new template.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NodePods {
    pub old: bool,
    pub old_available: bool,
    pub new: bool,
    pub new_available: bool,
    /// A pod has finished or is being deleted, but still exists.
    pub terminating: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strategy {
    /// Old pods stay until a user deletes them.
    OnDelete,
    /// Deletes old pods first. This many nodes may lack an available pod at a time.
    Replace { max_unavailable: usize },
    /// Creates new pods first. This many nodes may have an old and a new pod at a time.
    Surge { max_surge: usize },
}

impl Strategy {
    pub fn of(set: &Value, nodes: usize) -> Self {
        let strategy = &set["spec"]["updateStrategy"];
        if strategy["type"] == "OnDelete" {
            return Self::OnDelete;
        }
        let total = i64::try_from(nodes).unwrap_or(i64::MAX);
        let pods = |field: &str, default: i64| {
            let value = IntOrPercent::from_value(&strategy["rollingUpdate"][field]);
            let pods = value.map_or(default, |it| it.of(total, true));
            usize::try_from(pods).unwrap_or(0)
        };
        match (pods("maxSurge", 0), pods("maxUnavailable", 1)) {
            (0, max_unavailable) => Self::Replace { max_unavailable: max_unavailable.max(1) },
            (max_surge, _) => Self::Surge { max_surge },
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// Creates a pod of the newest template.
    CreateNew,
    /// Deletes the pods of older templates.
    DeleteOld,
}

/// Returns the changes of one step, sorted by node. `nodes` are all nodes that should run a pod.
pub(super) fn step<'a>(
    nodes: &BTreeMap<&'a str, NodePods>,
    strategy: Strategy,
) -> Vec<(&'a str, Change)> {
    let mut changes = Vec::new();
    let mut unavailable =
        nodes.values().filter(|it| !it.old_available && !it.new_available).count();
    let mut surging = nodes.values().filter(|it| it.old && it.new).count();
    for (node, pods) in nodes {
        let is_empty = !pods.old && !pods.new;
        match strategy {
            _ if is_empty && !pods.terminating => changes.push((*node, Change::CreateNew)),
            // With a surge, old and new pods may exist side by side.
            Strategy::Surge { .. } if is_empty => changes.push((*node, Change::CreateNew)),
            Strategy::Replace { max_unavailable } if pods.old => {
                // Deleting an unavailable pod does not reduce availability.
                if pods.new || !pods.old_available {
                    changes.push((*node, Change::DeleteOld));
                } else if unavailable < max_unavailable {
                    unavailable += 1;
                    changes.push((*node, Change::DeleteOld));
                }
            }
            Strategy::Surge { max_surge } if pods.old => {
                if pods.new_available {
                    changes.push((*node, Change::DeleteOld));
                } else if !pods.new && (!pods.old_available || surging < max_surge) {
                    surging += usize::from(pods.old_available);
                    changes.push((*node, Change::CreateNew));
                }
            }
            _ => {}
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::{Strategy, *};

    const OLD: NodePods = NodePods {
        old: true,
        old_available: true,
        new: false,
        new_available: false,
        terminating: false,
    };

    #[test]
    fn percentages_of_the_strategy_are_rounded_up() {
        let of = |strategy: Value| Strategy::of(&json!({"spec": {"updateStrategy": strategy}}), 5);
        assert_eq!(of(json!({"type": "OnDelete"})), Strategy::OnDelete);
        assert_eq!(of(json!({})), Strategy::Replace { max_unavailable: 1 });
        let rolling = |it: Value| of(json!({"type": "RollingUpdate", "rollingUpdate": it}));
        let half = rolling(json!({"maxUnavailable": "50%", "maxSurge": 0}));
        assert_eq!(half, Strategy::Replace { max_unavailable: 3 });
        let surge = rolling(json!({"maxUnavailable": 0, "maxSurge": 2}));
        assert_eq!(surge, Strategy::Surge { max_surge: 2 });
    }

    #[test]
    fn on_delete_keeps_old_pods() {
        let nodes = BTreeMap::from([("a", OLD), ("b", NodePods::default())]);
        assert_eq!(step(&nodes, Strategy::OnDelete), [("b", Change::CreateNew)]);
    }

    #[test]
    fn only_a_surge_creates_a_pod_beside_a_terminating_one() {
        let nodes = BTreeMap::from([("a", NodePods { terminating: true, ..NodePods::default() })]);
        assert_eq!(step(&nodes, Strategy::Replace { max_unavailable: 1 }), []);
        assert_eq!(step(&nodes, Strategy::Surge { max_surge: 1 }), [("a", Change::CreateNew)]);
    }

    /// Runs a whole rollout. New pods are available at once and old ones are deleted at once.
    /// Returns the last state, the least number of available pods and the highest number of pods.
    fn roll_out(
        count: usize,
        strategy: Strategy,
    ) -> (BTreeMap<&'static str, NodePods>, usize, usize) {
        const NAMES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
        let mut nodes: BTreeMap<&str, NodePods> =
            NAMES.iter().take(count).map(|it| (*it, OLD)).collect();
        let mut least = count;
        let mut most = count;
        for _ in 0..50 {
            let changes = step(&nodes, strategy);
            if changes.is_empty() {
                break;
            }
            for (node, change) in changes {
                let pods = nodes.get_mut(node).unwrap();
                match change {
                    Change::CreateNew => (pods.new, pods.new_available) = (true, true),
                    Change::DeleteOld => (pods.old, pods.old_available) = (false, false),
                }
            }
            let available =
                nodes.values().filter(|it| it.old_available || it.new_available).count();
            let all = nodes.values().map(|it| usize::from(it.old) + usize::from(it.new)).sum();
            least = least.min(available);
            most = most.max(all);
        }
        (nodes, least, most)
    }

    proptest! {
        #[test]
        fn a_rollout_ends_and_keeps_its_bounds(count in 1_usize..6, bound in 1_usize..4) {
            let (nodes, least, _) = roll_out(count, Strategy::Replace { max_unavailable: bound });
            prop_assert!(nodes.values().all(|it| it.new && !it.old));
            prop_assert!(count.saturating_sub(bound) <= least);
            let (nodes, least, most) = roll_out(count, Strategy::Surge { max_surge: bound });
            prop_assert!(nodes.values().all(|it| it.new && !it.old));
            prop_assert_eq!(least, count);
            prop_assert!(most <= count + bound);
        }
    }
}
