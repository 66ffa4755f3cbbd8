//! The result that a decision would have, without its writes. Pure.

use kogge_api::work::TargetCluster;
use serde::Serialize;

use super::{decide::decide, observed::Observed, plan::Effect};

#[derive(Debug, Serialize)]
pub struct Preview {
    pub scheduled: bool,
    /// The message of the condition Scheduled.
    pub message: String,
    /// The clusters of the binding after the decision, including those that stay if it fails.
    pub clusters: Vec<TargetCluster>,
}

pub fn preview(seen: &Observed) -> Preview {
    let plan = decide(seen);
    let stored = seen.binding.as_ref().map(|it| &it.spec);
    let is_deleted = plan.effects.iter().any(|it| matches!(it, Effect::DeleteBinding));
    let spec = plan.spec().or(stored.filter(|_| !is_deleted));
    let clusters = spec.map(|it| it.clusters.clone()).unwrap_or_default();
    let (scheduled, message) = match plan.decision {
        Some(it) => (it.scheduled, it.message),
        None => (false, "no policy selects this object, so it stays on the hub".to_owned()),
    };
    Preview { scheduled, message, clusters }
}
