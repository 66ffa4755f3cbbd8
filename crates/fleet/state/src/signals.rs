//! The events that wake controllers, besides the change of a stored object.
//!
//! The hub's dispatch sends each signal to all controllers. A controller declares the ones that concern it
//! right before its `affected_keys`.

use kogge_model::ObjectKey;

use crate::reports::ReportEvent;

#[derive(Clone, Copy)]
pub enum Signal<'a> {
    /// A policy or a cluster has changed, so these templates may get other clusters.
    Selection {
        cause: &'a ObjectKey,
        templates: &'a [ObjectKey],
    },
    /// These templates may get other overrides, or another revision of a rollout.
    Content(&'a [ObjectKey]),
    /// A TenantPolicy may limit any template in another way.
    Limits,
    Report(&'a ReportEvent),
    /// Some cluster reports another capacity. In a large fleet, such reports are gathered.
    Capacity,
    /// A cluster has carried out the deletion of this object.
    DeletionConfirmed(&'a ObjectKey),
    /// Pending deletions have lost their clusters, or a recovery has dropped them.
    DeletionsDropped,
    /// The hub has begun to hold back all works, or has ended that.
    Hold,
    /// All templates are rendered, and a set of works is about to be complete.
    Rendered,
}

pub trait Wakes: Send + Sync + 'static {
    /// Returns the keys to reconcile. Only computes.
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey>;
}
