//! Changes that others made to kogge's objects and that the agent is about to undo.

use std::time::Duration;

use kogge_sync::drift::{TakenField, describe_taken, restored};
use serde_json::Value;
use tokio::time::Instant;

/// A change that is not undone yet. It is reported only afterwards: until then another object may
/// take the name, or the field may turn out to belong to the cluster.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PendingRepair {
    pub noticed_at: Instant,
    pub change: ForeignChange,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ForeignChange {
    /// The object was deleted. The text contains the time.
    Deleted(String),
    Taken(Vec<TakenField>),
}

/// Wait before a change of `spec.replicas` is undone. A new autoscaler may write this field before
/// the agent has seen the autoscaler.
const REPLICAS_DELAY: Duration = Duration::from_secs(1);

impl PendingRepair {
    /// Returns the remaining time before the change may be undone.
    pub fn wait(&self, now: Instant) -> Option<Duration> {
        let ForeignChange::Taken(taken) = &self.change else { return None };
        let is_scaled = taken.iter().any(|it| it.path == "spec.replicas");
        let remaining = REPLICAS_DELAY.checked_sub(now.duration_since(self.noticed_at))?;
        (is_scaled && !remaining.is_zero()).then_some(remaining)
    }

    /// Describes the change after an apply. `None` if the apply restored nothing. `fields`: the
    /// fields that kogge owns on the object after the apply.
    pub fn describe(self, fields: Option<&str>) -> Option<String> {
        match self.change {
            ForeignChange::Deleted(text) => Some(text),
            ForeignChange::Taken(taken) => {
                let fields: Value = serde_json::from_str(fields?).ok()?;
                let restored = restored(taken, &fields);
                (!restored.is_empty()).then(|| describe_taken(&restored))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn taken(path: &str) -> TakenField {
        TakenField {
            path: path.to_owned(),
            manager: Some("them".to_owned()),
            time: None,
            removed: false,
        }
    }

    #[test]
    fn a_field_that_stays_with_its_new_owner_is_not_reported() {
        let noticed_at = Instant::now();
        let change = ForeignChange::Taken(vec![taken("spec.replicas"), taken("spec.paused")]);
        let repair = PendingRepair { noticed_at, change };
        let text = |fields: &Value| repair.clone().describe(Some(&fields.to_string()));
        let paused = json!({"f:spec": {"f:paused": {}}});
        assert_eq!(text(&paused).as_deref(), Some("spec.paused changed by them"));
        assert_eq!(text(&json!({"f:data": {}})), None);
        let change = ForeignChange::Deleted("deleted".to_owned());
        let deleted = PendingRepair { noticed_at, change };
        assert_eq!(deleted.describe(None).as_deref(), Some("deleted"));
    }

    #[test]
    fn only_changed_replicas_are_undone_later() {
        let noticed_at = Instant::now();
        let repair =
            |path| PendingRepair { noticed_at, change: ForeignChange::Taken(vec![taken(path)]) };
        assert_eq!(repair("spec.paused").wait(noticed_at), None);
        assert_eq!(repair("spec.replicas").wait(noticed_at), Some(REPLICAS_DELAY));
        assert_eq!(repair("spec.replicas").wait(noticed_at + REPLICAS_DELAY), None);
    }
}
