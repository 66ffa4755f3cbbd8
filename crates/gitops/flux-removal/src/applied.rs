//! `status.applied`, from which other owners see whether a request has changed this one.

use kogge_api::flux::{Applied, OpenRequest, RequestCause};
use kogge_flux_core::destination::Destination;
use kogge_owners::owner::Owner;
use kogge_sync::{inventory::Id, removal::Content};
use serde_json::Value;

use super::fates::candidates;

/// A run that has applied all objects.
pub struct Run<'a> {
    pub owner: &'a Owner,
    pub request: &'a OpenRequest,
    pub revision: String,
    /// The hash of its objects.
    pub digest: String,
}

impl Run<'_> {
    /// Whether the last record is about other objects.
    pub fn is_change(&self) -> bool {
        self.owner.status.applied.as_ref().is_none_or(|last| last.digest != self.digest)
    }

    /// Whether the run repeats one from before an upgrade of kogge, which must not look like a change of
    /// all owners.
    fn is_only_new_record(&self) -> bool {
        let Owner { status, metadata, .. } = self.owner;
        let is_repeated = if self.owner.is_release() {
            let causes = [RequestCause::Unknown, RequestCause::HeldBeforeUpgrade];
            status.open_request.as_ref().is_none_or(|it| causes.contains(&it.cause))
        } else {
            status.last_applied_revision == self.revision
                && status.observed_generation == metadata.generation
        };
        self.owner.has_run_without_record() && is_repeated
    }

    /// `objects` matters only after a [change](Self::is_change).
    pub async fn record(self, to: &Destination, objects: &[Value]) -> Applied {
        let Self { owner, request, .. } = self;
        let now = (to.hub.now)();
        let mut applied = owner.status.applied.clone().unwrap_or_default();
        if self.is_change() {
            // A release stores its request before Helm runs, and has a history afterwards.
            let is_first = !owner.has_run()
                || owner.status.applied.is_none() && request.cause == RequestCause::NewRelease;
            if is_first {
                applied.first_time = Some(now);
            }
            if !self.is_only_new_record() {
                applied.change_time = Some(now);
                applied.request_time = Some(request.time);
            }
            // Only a parent needs the list, when its policy gives up a cluster.
            let all =
                if owner.instance().is_some() { candidates(to, objects).await } else { Vec::new() };
            let data = all.iter().filter(|it| it.content == Content::Data);
            applied.data = data.map(|it| Id::of_key(&it.key).to_string()).collect();
        }
        let Self { revision, digest, .. } = self;
        Applied { generation: owner.metadata.generation, revision, digest, ..applied }
    }
}
