//! Changes that wait for a person's approval, as the conditions of objects show them.

use kogge_api::{
    Condition, Unreadable, condition,
    flux::Kustomization,
    kind, read, reason,
    rollout::{RolloutRequest, StagedRollout},
};
use kogge_model::{ObjectKey, object::items};
use serde::Deserialize as _;
use serde_json::Value;

use crate::request::Approval;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub key: ObjectKey,
    /// `deletions`, `failover`, `removal`, `stage` or `sync`. The annotation
    /// `kogge.dev/approve-SUBJECT` approves it.
    pub subject: &'static str,
    pub message: String,
    /// The message without its advice.
    pub cause: String,
}

impl Hold {
    /// Returns the holds in the conditions of an object of any kind.
    pub fn all_of(object: &Value) -> Vec<Self> {
        let hold = |found: &Value| {
            let found = Condition::deserialize(found).ok()?;
            let subject = match (found.kind.as_str(), found.is_true(), found.reason.as_str()) {
                (condition::FAILOVER_HELD, true, _) => "failover",
                (condition::DELETIONS_HELD, true, _)
                | (condition::READY, _, condition::PRUNE_HELD) => "deletions",
                (condition::READY, _, condition::REMOVAL_HELD) => "removal",
                (condition::READY, _, reason::WAITING_FOR_APPROVAL) => "stage",
                (condition::READY, _, reason::WAITING_FOR_SYNC) => "sync",
                _ => return None,
            };
            let cause = found.cause().to_owned();
            Some(Self { key: ObjectKey::of(object), subject, message: found.message, cause })
        };
        items(object, "/status/conditions").iter().filter_map(hold).collect()
    }

    /// The sync that a person may start although nothing waits for it: after drift, or after a failure.
    pub fn optional_sync(object: &Value) -> Option<Self> {
        let sync = read::<Kustomization>(object).ok()?.status.sync?;
        let message = format!("the next sync is {}", sync.approval);
        let key = ObjectKey::of(object);
        let hold = Self { key, subject: "sync", cause: message.clone(), message };
        (!sync.approval.is_empty()).then_some(hold)
    }

    /// The approval of this hold. For a stage, a sync or a prune, the approval fits no later hold.
    pub fn approval(&self, object: &Value) -> Result<Approval, Unreadable> {
        let value = if self.subject == "stage" {
            RolloutRequest::Approve.value(&read::<StagedRollout>(object)?.status)
        } else if self.subject == "sync" {
            read::<Kustomization>(object)?.status.sync.unwrap_or_default().approval
        } else if kind::KUSTOMIZATION.matches(&self.key) {
            read::<Kustomization>(object)?.status.approval().unwrap_or("true").to_owned()
        } else {
            "true".to_owned()
        };
        let annotation = format!("kogge.dev/approve-{}", self.subject);
        Ok(Approval { objects: vec![self.key.clone()], annotation, value })
    }
}
