//! The rights that each action needs. Its button and its form both ask here, and the answer is that
//! of the hub to the command for the same change.

use kogge_api::kind;
use kogge_model::{ObjectKey, Resource, rbac::OPERATE};

use super::{Action, rollout};
use crate::{
    data::{Rights, Visit},
    kinds,
    problem::Result,
};

impl Action {
    pub async fn is_allowed(self, visit: &Visit, key: &ObjectKey) -> Result<bool> {
        if !self.applies_to(key) {
            return Ok(false);
        }
        let resource = visit.resource(key).await?;
        // Rights in the whole fleet save a review for each namespace of a table.
        Ok(self.is_within(&*visit.rights("").await?, &resource, key)
            || self.is_within(&*visit.rights(&key.namespace).await?, &resource, key))
    }

    fn is_within(self, rights: &Rights, resource: &Resource, key: &ObjectKey) -> bool {
        let name = key.name.as_str();
        let on_all =
            |verbs: &[&str], kind: Resource| verbs.iter().all(|verb| rights.allow(verb, &kind, ""));
        let may = |verb: &str, target: &str| {
            rights.allow("get", resource, target) && rights.allow(verb, resource, target)
        };
        match self {
            Self::Approve
            | Self::Promote
            | Self::Retry
            | Self::Undo
            | Self::Cordon
            | Self::Drain
            | Self::Uncordon
            | Self::Freeze
            | Self::Unfreeze => may(OPERATE, name) || may("patch", name),
            Self::Restart | Self::Sync | Self::Suspend | Self::Resume | Self::Edit => {
                may("patch", name)
            }
            Self::Scale => may("patch", &format!("{name}/scale")),
            Self::RollBack => may("patch", name) && on_all(&["list"], rollout::revisions_of(key)),
            Self::Move => {
                on_all(&["get", "create", "patch"], kind::POLICY.resource())
                    && on_all(&["get", "list"], kind::BINDING.resource())
            }
            Self::BackUp => may("get", name) && on_all(&["create"], kind::BACKUP.resource()),
            Self::Restore => may("get", name) && on_all(&["create"], kinds::velero("Restore")),
        }
    }
}
