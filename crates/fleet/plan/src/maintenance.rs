//! The taints with which a user cordons and drains a cluster, and the patch for a freeze.

use kogge_api::fleet::{Cluster, Freeze, Taint};
use kogge_model::well_known::{CORDON_TAINT, FORCED_DRAIN, OPEN_UNTIL};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Cordon,
    Drain { is_forced: bool },
    Uncordon,
}

impl Step {
    /// Returns a cluster's taints after this step. A cordon leaves a drain as it is.
    pub fn taints(self, mut all: Vec<Taint>) -> Vec<Taint> {
        let mut set = |effect: &str, value: &str| match all
            .iter_mut()
            .find(|it| it.key == CORDON_TAINT && it.effect == effect)
        {
            Some(present) => present.value = value.into(),
            None => all.push(Taint {
                key: CORDON_TAINT.into(),
                value: value.into(),
                effect: effect.into(),
                time_added: None,
            }),
        };
        match self {
            Self::Cordon => set("NoSchedule", ""),
            Self::Drain { is_forced } => {
                set("NoSchedule", "");
                set("NoExecute", if is_forced { FORCED_DRAIN } else { "" });
            }
            Self::Uncordon => all.retain(|it| it.key != CORDON_TAINT),
        }
        all
    }

    pub fn is_draining(taints: &[Taint]) -> bool {
        taints.iter().any(|it| it.key == CORDON_TAINT && it.effect == "NoExecute")
    }
}

/// Begins a freeze at once. It replaces an earlier such freeze, and ends an opening.
pub fn begin_freeze(cluster: &mut Cluster, period: &Freeze) {
    cluster.metadata.annotations.remove(OPEN_UNTIL);
    cluster.spec.changes.freezes.retain(|it| !it.from.is_empty());
    cluster.spec.changes.freezes.insert(0, period.clone());
}

/// The merge patch that stores the freezes and the opening of a cluster.
pub fn freeze_patch(Cluster { metadata, spec, .. }: &Cluster) -> Value {
    let changes = (!spec.changes.is_empty()).then(|| json!({"freezes": spec.changes.freezes}));
    let annotations = json!({OPEN_UNTIL: metadata.annotations.get(OPEN_UNTIL)});
    json!({"metadata": {"annotations": annotations}, "spec": {"changes": changes}})
}
