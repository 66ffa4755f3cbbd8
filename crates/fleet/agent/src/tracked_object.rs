//! The agent's state of one object: desired by the hub, live on the cluster, and last applied.

use std::{sync::Arc, time::Duration};

use kogge_model::{ObjectKey, backoff::Backoff, object, well_known::PRESERVE_ON_DELETION};
use kogge_sync::{
    cluster_fields::{Scaler, is_scaled_by_program},
    data,
    fields::entries,
    marks, ownership,
    removal::{self, Cause},
    services::is_imported,
    steered, takeover,
};
use serde_json::Value;
use tokio::time::Instant;

use crate::{
    IMPORTED_SLICE_LABEL,
    heal_backoff::HealBackoff,
    link::{Data, Propagation, Work},
    repair::PendingRepair,
};

/// The waits after failures.
const RETRY: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));

/// The field manager that has scaled a left StatefulSet to zero.
pub(crate) const STOP_MANAGER: &str = "kogge-left";

#[derive(Debug, Default)]
pub(crate) struct TrackedObject {
    pub desired: Option<Arc<Work>>,
    pub live: Live,
    /// The latest resourceVersion of the object, including that of its deletion.
    pub newest: u64,
    pub applied: Option<Applied>,
    /// The id of the hub's request that caused a change which the cluster does not have yet.
    pub request: Option<Arc<str>>,
    /// An effect on this object is running.
    pub in_flight: bool,
    pub failures: u32,
    /// The last failure was a conflict with another owner.
    pub in_conflict: bool,
    /// The cluster's admission changed a field in the last apply.
    pub is_overruled: bool,
    pub retry_at: Option<Instant>,
    /// A user deleted the template, so the deletion needs no approval.
    pub removal_requested: bool,
    /// The removal that the hub or the last work specified.
    pub removal: Option<Removal>,
    /// The hub's word on the object's data. Without it, data is kept.
    pub data: Option<Data>,
    /// The object has a finalizer or owns a volume claim, so it stays in spite of [`Data::Purged`].
    pub is_spared: bool,
    /// The reason why an object that is in use stays, or why a deletion failed.
    pub obstacle: Option<Box<str>>,
    /// The hub has received the end of the last removal.
    pub is_removal_reported: bool,
    /// The time when the agent noticed that the object is being deleted.
    pub deleting_since: Option<Instant>,
    /// The last repair, once the object is contested.
    pub contest: Option<Box<str>>,
    /// The hash of the last reported status.
    pub reported_status: u64,
    /// The generation after the last apply. An object that is created again starts at 1.
    pub applied_generation: i64,
    /// A change by somebody else that the agent is about to undo.
    pub pending_repair: Option<Box<PendingRepair>>,
    pub heal_backoff: HealBackoff,
    /// One of the cluster's own autoscalers scales the object.
    pub autoscaled: bool,
    /// The object is a pod that finished before its deletion began. A new one would run again.
    pub has_finished: bool,
    /// The object's share in the counts of the deletion guard.
    pub counted: Counted,
}

/// How an object leaves a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    Delete(Propagation),
    /// The object is only missing from the set. It stays while a pod uses it, since a restarted hub
    /// does not remember the ConfigMaps and Secrets of orphaned pods.
    Prune,
    /// kogge stops managing the object, which keeps running.
    Release,
    /// The object stays with its data, and a StatefulSet is scaled to zero. It is still kogge's if
    /// it is desired again.
    Leave,
    /// A custom resource is deleted, or left if it has a finalizer or owns a volume claim.
    Purge,
}

impl Removal {
    /// The removal of an object that is missing from a complete set.
    pub fn of_missing(is_preserved: bool) -> Self {
        if is_preserved { Self::Release } else { Self::Prune }
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Live {
    /// The first list of its kind has not arrived.
    #[default]
    Unknown,
    Absent,
    Present(Meta),
}

/// The parts of a live object that decisions need.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Meta {
    pub uid: String,
    /// The resourceVersion, which puts events in order. 0 if it is not a number.
    pub version: u64,
    pub generation: i64,
    /// The desired replicas of a StatefulSet. Its status does not count the pods that were refused.
    pub replicas: Option<u32>,
    /// The object has kogge's field manager.
    pub owned: bool,
    /// Somebody restored it with the field managers of an object that kogge had applied.
    pub is_copy: bool,
    /// Somebody else has written to it.
    pub is_shared: bool,
    /// A user has offered kogge the fields of an earlier deployer.
    pub is_offered: bool,
    pub content: Content,
    pub deleting: bool,
    pub finalizers: Box<str>,
    /// The object keeps running when the hub stops managing it.
    pub preserved: bool,
    /// Somebody on the cluster has marked the object so that no tool deletes it.
    pub is_protected: bool,
    /// A program other than Kubernetes' own autoscaler scales it.
    pub scaled: bool,
    /// The object is an EndpointSlice of another cluster, or an import of the cluster set.
    pub imported: bool,
    /// The fields that kogge owns on it, as `FieldsV1`.
    pub fields: Option<Arc<str>>,
}

/// The loss that the deletion of an object may cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Content {
    #[default]
    Stateless,
    /// A volume, a volume claim or a StatefulSet that is marked as stateless.
    Scratch,
    /// A volume, a volume claim, or an object of Kubernetes that is marked as data.
    Volume,
    Custom,
    /// A StatefulSet with volume claims.
    Set {
        is_stopped: bool,
        has_pods: bool,
    },
}

impl Content {
    fn of(live: &Value) -> Self {
        let key = ObjectKey::of(live);
        let is_custom = ownership::is_custom(&key.group);
        if !data::is_data(live) {
            let is_marked = data::says_stateless(live).is_some() && data::may_be_data(&key);
            return if is_marked && !is_custom { Self::Scratch } else { Self::Stateless };
        }
        let number = |path| object::number(live, path).unwrap_or(0);
        match key.kind.as_str() {
            _ if is_custom => Self::Custom,
            "StatefulSet" => Self::Set {
                is_stopped: entries(live).any(|it| it.manager == STOP_MANAGER),
                has_pods: number("/status/replicas") > 0
                    || number("/status/observedGeneration") < number("/metadata/generation"),
            },
            _ => Self::Volume,
        }
    }
}

/// The result of the last successful apply.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Applied {
    pub hash: String,
    /// The fields that kogge owned right after the apply. If it owns fewer later, another manager
    /// took some. `None`: somebody else created the object, and kogge only ensures that it exists.
    pub fields: Option<Arc<str>>,
    pub scaler: Scaler,
}

/// One object's share in the counts of the deletion guard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counted {
    pub owned: bool,
    pub unrequested: bool,
}

impl Counted {
    pub fn of(tracked: &TrackedObject) -> Self {
        // Imports come and go in large numbers, so they neither trigger nor weaken the guard.
        let owned = tracked.owned().is_some_and(|it| !it.imported)
            && !tracked.is_left()
            && !tracked.is_in_use();
        let unrequested = owned && tracked.desired.is_none() && !tracked.removal_requested;
        Self { owned, unrequested }
    }
}

impl Meta {
    pub fn of(live: &Value) -> Self {
        let fields = owned_fields(live);
        let deleting = object::is_deleting(live);
        let finalizers = object::items(live, "/metadata/finalizers").iter();
        let (import_label, import_value) = IMPORTED_SLICE_LABEL;
        Self {
            uid: object::uid(live).to_owned(),
            version: version(live),
            is_protected: marks::is_protected_on_cluster(live),
            generation: object::number(live, "/metadata/generation").unwrap_or(0),
            replicas: object::number(live, "/spec/replicas")
                .filter(|_| live["kind"] == "StatefulSet")
                .and_then(|it| it.try_into().ok()),
            owned: fields.is_some(),
            is_copy: fields.is_some() && !ownership::is_applied(live),
            is_shared: steered::is_shared(live),
            is_offered: takeover::is_offered(live),
            content: Content::of(live),
            deleting,
            finalizers: finalizers.filter_map(Value::as_str).collect::<Vec<_>>().join(", ").into(),
            preserved: object::annotation(live, PRESERVE_ON_DELETION) == Some("true"),
            scaled: is_scaled_by_program(live),
            imported: object::label(live, import_label) == Some(import_value) || is_imported(live),
            fields,
        }
    }
}

pub(crate) fn version(live: &Value) -> u64 {
    object::resource_version(live).parse().unwrap_or(0)
}

/// The `fieldsV1` of kogge's own entry, as text.
pub(crate) fn owned_fields(live: &Value) -> Option<Arc<str>> {
    Some(ownership::own_entry(live)?.fields.to_string().into())
}

impl TrackedObject {
    pub fn failed(&mut self, now: Instant) {
        let wait = RETRY.after(self.failures);
        self.failures = self.failures.saturating_add(1);
        self.retry_at = Some(now + wait);
    }

    pub fn succeeded(&mut self) {
        self.failures = 0;
        self.in_conflict = false;
        self.obstacle = None;
        self.retry_at = None;
    }

    /// Stores a state from a watch or a response, unless a newer one is known.
    pub fn observe(&mut self, mut live: Live, version: u64) {
        if self.newest <= version || version == 0 {
            // The next apply repairs managedFields that somebody has cleared.
            if let (Live::Present(before), Live::Present(now)) = (&self.live, &mut live) {
                now.owned |= before.owned && before.uid == now.uid && self.desired.is_some();
            }
            self.live = live;
            self.newest = self.newest.max(version);
        }
    }

    /// The API server accepted the deletion. The watch reports when the object is gone.
    pub fn mark_deleting(&mut self, uid: &str) {
        self.has_finished = false;
        if let Live::Present(meta) = &mut self.live
            && meta.uid == uid
        {
            meta.deleting = true;
        }
    }

    /// The live object, if kogge may change it. A restored copy counts only under a name that the
    /// hub has sent.
    pub fn owned(&self) -> Option<&Meta> {
        let Live::Present(meta) = &self.live else { return None };
        let is_named = self.desired.is_some() || self.removal.is_some();
        (meta.owned && (is_named || !meta.is_copy)).then_some(meta)
    }

    /// Carries out [`removal`] for the copy of a template, which has no other owner. Without a removal from the hub or a work,
    /// the object's own annotation decides.
    pub fn removal(&self) -> Removal {
        let meta = self.owned();
        let is_marked = meta.is_some_and(|it| it.preserved);
        let removal = self.removal.unwrap_or_else(|| Removal::of_missing(is_marked));
        let cause = if self.data == Some(Data::Deleted) { Cause::Person } else { Cause::Move };
        if cause == Cause::Person && meta.is_some_and(|live| live.is_protected) {
            return Removal::Release;
        }
        let deletes_data = removal::doubt(cause, &[], "").is_none();
        match (removal, meta.map(|it| it.content).unwrap_or_default(), self.data) {
            (Removal::Release, ..) | (_, Content::Stateless, _) => removal,
            _ if deletes_data => removal,
            // Earlier releases ignored the mark on these kinds, and their leftovers must outlast an upgrade.
            (_, Content::Scratch, _) if self.removal.is_some() => removal,
            (_, Content::Custom, Some(Data::Purged)) if !self.is_spared => Removal::Purge,
            _ => Removal::Leave,
        }
    }

    /// The object is not desired and stays, and the agent has nothing more to do.
    pub fn is_left(&self) -> bool {
        let is_done = |it: &Meta| {
            !it.deleting && !matches!(it.content, Content::Set { is_stopped: false, .. })
        };
        self.desired.is_none()
            && self.removal() == Removal::Leave
            && self.owned().is_some_and(is_done)
    }

    /// The object stays for the objects in it, or for a pod that uses it.
    pub fn is_in_use(&self) -> bool {
        self.desired.is_none() && self.in_conflict && self.obstacle.is_some()
    }

    /// Returns the remaining time before a change by somebody else may be undone.
    pub fn repair_wait(&self, now: Instant) -> Option<Duration> {
        let contested = self.heal_backoff.wait(now);
        contested.max(self.pending_repair.as_ref().and_then(|it| it.wait(now)))
    }

    /// The program on the cluster that scales the object.
    pub fn scaler(&self) -> Scaler {
        match &self.live {
            _ if self.autoscaled => Scaler::Autoscaler,
            Live::Present(meta) if meta.scaled => Scaler::Program,
            _ => Scaler::None,
        }
    }

    /// The object is neither desired nor present.
    pub fn is_done(&self) -> bool {
        self.desired.is_none() && !self.in_flight && self.live == Live::Absent
    }
}
