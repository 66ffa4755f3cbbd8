//! The content of the agents' Lease, and the rule for taking it. Pure.

use std::time::Duration;

use jiff::Timestamp;
use kogge_model::object;
use serde_json::Value;
use tokio::time::Instant;

use super::LEASE_SECONDS;

/// The annotation of a released Lease with its last holder.
const LAST_HOLDER: &str = "kogge.dev/last-holder";

pub(super) fn exists(lease: &Value) -> bool {
    !object::resource_version(lease).is_empty()
}

/// Empty if the Lease is released or does not exist.
pub(super) fn holder(lease: &Value) -> &str {
    object::text(lease, "/spec/holderIdentity")
}

/// The holder, or the agent that released the Lease.
pub(super) fn last_holder(lease: &Value) -> &str {
    match holder(lease) {
        "" => object::annotation(lease, LAST_HOLDER).unwrap_or_default(),
        holder => holder,
    }
}

pub(super) fn term(lease: &Value) -> i64 {
    object::number(lease, "/spec/leaseTransitions").unwrap_or(0)
}

/// Returns the Lease as `identity` takes or renews it.
pub(super) fn held(mut lease: Value, identity: &str, now: Timestamp) -> Value {
    // Kubernetes requires six digits.
    let now = Value::from(format!("{now:.6}"));
    if holder(&lease) != identity {
        lease["spec"]["leaseTransitions"] = (term(&lease) + i64::from(exists(&lease))).into();
        lease["spec"]["acquireTime"] = now.clone();
        lease["spec"]["holderIdentity"] = identity.into();
    }
    lease["spec"]["leaseDurationSeconds"] = LEASE_SECONDS.into();
    lease["spec"]["renewTime"] = now;
    lease
}

pub(super) fn released(mut lease: Value) -> Value {
    lease["metadata"]["annotations"][LAST_HOLDER] = holder(&lease).to_owned().into();
    lease["spec"]["holderIdentity"] = "".into();
    lease
}

/// A standby's earlier reads of the Lease.
#[derive(Default)]
pub(super) struct Observation {
    /// The last resourceVersion, and the time since which each read has returned it.
    unchanged: Option<(String, Instant)>,
    has_seen_holder: bool,
}

impl Observation {
    /// Records a read. Returns whether `identity` may take the Lease.
    pub fn is_free(&mut self, lease: &Value, identity: &str, now: Instant) -> bool {
        let version = object::resource_version(lease);
        let known = self.unchanged.take().filter(|(seen, _)| *seen == version);
        let (_, since) = *self.unchanged.insert(known.unwrap_or_else(|| (version.to_owned(), now)));
        self.has_seen_holder |= !holder(lease).is_empty();
        // The holder of a deleted Lease goes on writing.
        let is_vacant = holder(lease).is_empty() && (exists(lease) || !self.has_seen_holder);
        let stated = object::number(lease, "/spec/leaseDurationSeconds");
        let seconds = stated.and_then(|it| it.try_into().ok()).unwrap_or(LEASE_SECONDS);
        is_vacant || holder(lease) == identity || Duration::from_secs(seconds) <= now - since
    }

    /// Starts the wait again after a failed request. The leader may have had the same failure, so it
    /// keeps its Lease through an outage of the API server.
    pub fn interrupt(&mut self) {
        self.unchanged = None;
    }
}
