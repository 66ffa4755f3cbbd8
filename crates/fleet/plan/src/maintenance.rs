//! The taints with which a user cordons and drains a cluster.

use kogge_api::fleet::Taint;
use kogge_model::well_known::{CORDON_TAINT, FORCED_DRAIN};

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
