//! A lazy policy does not start the objects that were on the hub before it. Pure.

use jiff::{SignedDuration, Timestamp};
use kogge_model::{object, well_known::RESTORE_NAME_LABEL};
use kogge_placement::Policy;
use kogge_sync::{fields::entries, strip::INTERNAL_MANAGER};
use serde_json::Value;

use super::{
    binding::{AWAITS_CHANGE, annotation},
    observed::Observed,
    place::{fingerprint, is_lazy},
};

/// Objects that arrive together with their policy are placed, in whichever order they come.
const TOGETHER: SignedDuration = SignedDuration::from_secs(2);

/// Whether a template was last written before a policy, both as they are stored.
pub(super) fn is_older(template: &Value, policy: &Value) -> bool {
    let times = last_write(template).zip(last_write(policy));
    object::label(template, RESTORE_NAME_LABEL).is_none()
        && times.is_some_and(|(template, policy)| policy.duration_since(template) > TOGETHER)
}

fn last_write(object: &Value) -> Option<Timestamp> {
    let by_users = entries(object).filter(|it| it.subresource != "status");
    let by_users = by_users.filter(|it| it.manager != INTERNAL_MANAGER || it.operation == "Apply");
    let created = object::text(object, "/metadata/creationTimestamp").parse().ok();
    by_users.filter_map(|it| it.time).chain(created).max()
}

/// Whether a template that has never been placed waits for its next change.
pub(super) fn awaits_change(seen: &Observed, template: &Value, policy: &Policy) -> bool {
    is_lazy(policy)
        && seen.binding.as_ref().map_or(seen.replicas.is_older_than_policy, |binding| {
            annotation(binding, AWAITS_CHANGE).is_some_and(|it| it == fingerprint(template))
        })
}
