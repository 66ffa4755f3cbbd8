//! The annotations with which users ask the hub for one action, such as an approval.
//!
//! They are no part of an object's state. A restore must not ask again, and a comparison must not
//! miss them after the hub has removed them.

use kogge_api::approval::APPROVE_SYNC;
use kogge_api::rollout::RolloutRequest;
use kogge_model::well_known::{APPROVE_DELETIONS, APPROVE_FAILOVER};
use serde_json::Value;

use crate::json::remove;

pub(super) fn remove_requests(object: &mut Value) {
    remove(object, "/metadata/annotations", &RolloutRequest::ALL.map(RolloutRequest::annotation));
    remove(object, "/metadata/annotations", &[APPROVE_DELETIONS, APPROVE_FAILOVER, APPROVE_SYNC]);
}
