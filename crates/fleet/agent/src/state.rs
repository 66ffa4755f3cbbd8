//! The agent's state: messages of the hub and events of the cluster in, steps out. No IO.
//!
//! Reading order: `desired` (messages of the hub), `events` (of the cluster), `queue` (the next
//! step), `results` (of steps), `drift` (reports of changes by others), `notices` (objects that
//! need a user), `tally` (counts for the deletion guard), `census` (counts for the metrics).

mod census;
mod desired;
mod drift;
mod events;
mod holds;
mod notices;
mod queue;
mod results;
mod step_log;
mod tally;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use jiff::Timestamp;
use kogge_model::ObjectKey;
use kogge_sync::{cluster_fields::Scaler, gate::Standing};
use tokio::{sync::watch, time::Instant};

pub(crate) use self::step_log::StepLog;
use self::{notices::Board, tally::Tally};
use crate::{
    autoscaled::Autoscaled,
    guard::DeletionGuard,
    link::{HubLink, Work},
    scale::Autoscalers,
    tracked_object::{Live, Meta, Removal, TrackedObject},
    watches::{GroupKind, Watches},
};

pub(crate) enum Step {
    Apply { work: Arc<Work>, live: Live, scaler: Scaler, is_repair: bool },
    Delete { key: ObjectKey, meta: Meta, removal: Removal },
}

pub(crate) struct State {
    /// The cluster's name, and its paused and held namespaces. The works have passed the rest of the gate.
    pub standing: Standing,
    link: Arc<dyn HubLink>,
    now: fn() -> Timestamp,
    watches: Watches,
    objects: BTreeMap<ObjectKey, TrackedObject>,
    /// Kinds whose first list has arrived. An unknown object of such a kind does not exist.
    listed: BTreeSet<GroupKind>,
    /// Kinds of the cluster's inventory whose first list has not arrived. Until then nothing is
    /// deleted, because the deletion guard would count too few objects.
    awaited: BTreeSet<GroupKind>,
    /// Kinds that are no longer awaited, because the cluster denies them. Their objects may exist.
    denied: BTreeSet<GroupKind>,
    /// The newest resourceVersion of each kind.
    newest: BTreeMap<GroupKind, u64>,
    rewound: bool,
    /// Urgency, stage and key of the objects to check, most urgent first.
    queue: BTreeSet<(u8, u8, ObjectKey)>,
    retries: BTreeSet<(Instant, ObjectKey)>,
    /// The keys of a set of works that is not complete yet.
    pass: Option<BTreeSet<ObjectKey>>,
    complete: bool,
    /// The namespaces that are ahead by the hub's last message.
    ahead: BTreeSet<String>,
    /// The last message, if it was a `Cause`.
    cause: Option<(ObjectKey, Arc<str>)>,
    guard: DeletionGuard,
    tally: Tally,
    board: Board,
    /// Objects with a running apply that only verifies them.
    verifying: BTreeSet<ObjectKey>,
    autoscalers: watch::Sender<Option<Autoscalers>>,
    /// Workloads that the cluster's own autoscalers scale.
    autoscaled: Autoscaled,
}

impl State {
    /// `awaited`: the kinds of the cluster's inventory.
    pub fn new(
        link: Arc<dyn HubLink>,
        now: fn() -> Timestamp,
        watches: Watches,
        awaited: BTreeSet<GroupKind>,
        autoscalers: watch::Sender<Option<Autoscalers>>,
    ) -> Self {
        Self {
            standing: Standing::default(),
            link,
            now,
            watches,
            objects: BTreeMap::new(),
            listed: BTreeSet::new(),
            awaited,
            denied: BTreeSet::new(),
            newest: BTreeMap::new(),
            rewound: false,
            queue: BTreeSet::new(),
            retries: BTreeSet::new(),
            pass: None,
            complete: false,
            ahead: BTreeSet::new(),
            cause: None,
            guard: DeletionGuard::default(),
            tally: Tally::default(),
            board: Board::default(),
            verifying: BTreeSet::new(),
            autoscalers,
            autoscaled: None,
        }
    }
}

fn is_autoscaled(autoscaled: &Autoscaled, key: &ObjectKey) -> bool {
    autoscaled.as_ref().is_some_and(|it| it.contains(key))
}
