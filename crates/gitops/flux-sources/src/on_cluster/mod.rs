//! Serves the controllers of Flux that run on a cluster as add-ons.
//!
//! `needs` finds the sources that their objects name, `copies` gives the cluster those sources, and
//! `sweep` takes them back.

mod copies;
mod needs;
mod sweep;

use kogge_model::{object, well_known::REQUESTED_AT};
use serde_json::Value;

pub use self::{copies::provide, sweep::CopyController};

/// Older releases neither installed these controllers nor copied sources. Either could start a push to
/// Git or a run of Terraform.
pub const AWAITS_CHANGE: &str = "an upgrade of kogge starts nothing by itself; commit a change, or run flux reconcile for the owner";

/// Whether an owner has handled its spec, and the last request for a run.
pub fn is_unasked(owner: &Value) -> bool {
    let status = &owner["status"];
    status["observedGeneration"] == owner["metadata"]["generation"]
        && object::annotation(owner, REQUESTED_AT)
            .is_none_or(|it| status["lastHandledReconcileAt"] == it)
}
