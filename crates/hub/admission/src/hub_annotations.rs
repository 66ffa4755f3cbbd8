//! Keeps users from writing the annotations that the hub's controllers trust.

use kogge_api::hub_annotations;
use kogge_apiserver::{AdmissionRequest, Operation, status::Failure};
use kogge_engine::HUB_USER;
use kogge_state::context::Context;

use super::handover::has_every_right;

/// An administrator may write them, for example to restore a backup with another tool.
pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    if request.operation == Operation::Delete || request.user.name == HUB_USER {
        return Ok(());
    }
    match hub_annotations::first_written(&request.old, &request.object) {
        Some(name) if !has_every_right(&request.user, hub) => Err(Failure::forbidden(format!(
            "metadata.annotations: only the hub writes {name}; remove it from the manifest"
        ))),
        _ => Ok(()),
    }
}
