//! Changes that wait for a person's approval, as the conditions of objects show them.

use kogge_api::{condition, reason, rollout::RolloutRequest};
use kogge_model::{
    ObjectKey,
    object::{items, text},
};
use serde_json::Value;

use crate::request::Approval;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub key: ObjectKey,
    /// `deletions`, `failover`, `removal` or `stage`. The annotation `kogge.dev/approve-SUBJECT`
    /// approves it.
    pub subject: &'static str,
    pub message: String,
}

impl Hold {
    /// Returns the holds in the conditions of an object.
    pub fn all_of(object: &Value) -> Vec<Self> {
        let hold = |it: &Value| {
            let subject = match (text(it, "/type"), text(it, "/status"), text(it, "/reason")) {
                (condition::FAILOVER_HELD, "True", _) => "failover",
                (condition::DELETIONS_HELD, "True", _)
                | (condition::READY, _, condition::PRUNE_HELD) => "deletions",
                (condition::READY, _, condition::REMOVAL_HELD) => "removal",
                (condition::READY, _, reason::WAITING_FOR_APPROVAL) => "stage",
                _ => return None,
            };
            Some(Self { key: ObjectKey::of(object), subject, message: text(it, "/message").into() })
        };
        items(object, "/status/conditions").iter().filter_map(hold).collect()
    }

    /// The approval of this hold. For a stage or a prune, its value fits no later hold.
    pub fn approval(&self, object: &Value) -> Approval {
        let status = &object["status"];
        let value = if self.subject == "stage" {
            let status = serde_json::from_value(status.clone()).unwrap_or_default();
            RolloutRequest::Approve.value(&status)
        } else {
            status["history"][0]["metadata"]["approval"].as_str().unwrap_or("true").to_owned()
        };
        let annotation = format!("kogge.dev/approve-{}", self.subject);
        Approval { objects: vec![self.key.clone()], annotation, value }
    }
}
