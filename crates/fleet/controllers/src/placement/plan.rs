//! The result of a decision: the writes and the events. Pure.

use std::collections::BTreeMap;

use kogge_api::work::{BindingSpec, DRAIN, EvictionTask, ResourceBinding};
use kogge_placement::Target;
use kogge_state::reports::placement_status::PlacementStatus;

use super::binding::{previous, tasks};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Effect {
    CreateBinding {
        annotations: BTreeMap<&'static str, String>,
        spec: BindingSpec,
    },
    UpdateBinding {
        annotations: BTreeMap<&'static str, String>,
        spec: BindingSpec,
    },
    DeleteBinding,
    RecordEvent {
        warning: bool,
        reason: &'static str,
        message: String,
    },
    /// Records events about the template and the failed cluster that it left.
    RecordMove {
        from: String,
        message: String,
        is_drain: bool,
    },
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Plan {
    pub effects: Vec<Effect>,
    pub decision: Option<PlacementStatus>,
}

impl Plan {
    /// The annotations and the spec of the binding that the plan writes.
    pub fn binding(&self) -> Option<(&BTreeMap<&'static str, String>, &BindingSpec)> {
        self.effects.iter().find_map(|effect| match effect {
            Effect::CreateBinding { annotations, spec }
            | Effect::UpdateBinding { annotations, spec } => Some((annotations, spec)),
            _ => None,
        })
    }

    pub fn spec(&self) -> Option<&BindingSpec> {
        self.binding().map(|(_, spec)| spec)
    }
}

/// Events about failed clusters that the template leaves by this decision.
pub(super) fn moved(binding: Option<&ResourceBinding>, targets: &[Target]) -> Vec<Effect> {
    let previous = previous(binding);
    let has_departed = |task: &EvictionTask| {
        previous.contains_key(&task.from_cluster)
            && !targets.iter().any(|target| target.name == task.from_cluster)
    };
    let departed = tasks(binding).into_iter().filter(has_departed);
    let grew = |target: &&Target| match (previous.get(&target.name), target.replicas) {
        (Some(had), Some(now)) => *had < now,
        (had, _) => had.is_none(),
    };
    let gets = |target: &Target| match target.replicas {
        Some(replicas) => {
            let had = previous.get(&target.name).copied().unwrap_or(0);
            format!("{} (+{})", target.name, replicas.saturating_sub(had))
        }
        None => target.name.clone(),
    };
    let to: Vec<String> = targets.iter().filter(grew).map(gets).collect();
    departed
        .map(|task| {
            let message =
                format!("moved from {} to {} {}", task.from_cluster, to.join(", "), task.message);
            Effect::RecordMove { is_drain: task.reason == DRAIN, from: task.from_cluster, message }
        })
        .collect()
}
