//! The Events that wait for the disk, and the rule that keeps a new list from repeating old ones.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_model::locks::lock;

use crate::event::Event;

/// The waiting bytes of all clusters. One cluster gets a quarter: about 70,000 Events.
const MAX_BYTES: usize = 64 << 20;

/// The archive has all Events of a cluster up to this resourceVersion and this time.
///
/// The version alone would not do, since a cluster that is created again starts with low versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Mark {
    pub version: u64,
    pub time: i64,
}

impl Mark {
    fn covers(self, event: &Event) -> bool {
        (1..=self.version).contains(&event.version) && event.last <= self.time
    }

    fn with(self, event: &Event) -> Self {
        Self { version: self.version.max(event.version), time: self.time.max(event.last) }
    }
}

#[derive(Default)]
pub(crate) struct Inbox {
    queues: BTreeMap<String, Queue>,
    bytes: usize,
    /// The number of Events that found no space.
    pub dropped: u64,
}

#[derive(Default)]
struct Queue {
    /// By id, so that repeats fold.
    events: BTreeMap<u64, Event>,
    bytes: usize,
    mark: Mark,
    /// The mark of the Events since the start of the last list.
    received: Mark,
    /// A list has no order, so `mark` stays until its end.
    is_listing: bool,
    /// An Event was dropped. `mark` stays, so that the next list brings that Event again.
    has_gap: bool,
    /// Whether a batch has to carry `mark`, even without Events.
    is_mark_new: bool,
}

/// Events on their way to a file.
pub(crate) struct Batch {
    pub events: Vec<Event>,
    /// `None` if more Events wait, since the mark would cover them too.
    pub mark: Option<Mark>,
}

impl Inbox {
    pub fn restore(&mut self, cluster: &str, mark: Mark) {
        self.queue(cluster).mark = mark;
    }

    /// The clusters that have something to write.
    pub fn waiting(&self) -> Vec<String> {
        let waiting = self.queues.iter().filter(|(_, it)| it.is_mark_new || !it.events.is_empty());
        waiting.map(|(cluster, _)| cluster.clone()).collect()
    }

    /// Removes Events of a cluster until they have `limit` bytes.
    pub fn take(&mut self, cluster: &str, limit: usize) -> Batch {
        let queue = self.queue(cluster);
        let mut events = Vec::new();
        let mut bytes = 0;
        while bytes < limit
            && let Some((_, event)) = queue.events.pop_first()
        {
            bytes += event.size();
            events.push(event);
        }
        let mark = queue.events.is_empty().then_some(queue.mark);
        queue.is_mark_new = false;
        queue.bytes -= bytes;
        self.bytes -= bytes;
        Batch { events, mark }
    }

    /// Returns a batch that could not be written.
    pub fn put_back(&mut self, cluster: &str, batch: Batch) {
        self.queue(cluster).is_mark_new = true;
        for event in batch.events {
            self.insert(cluster, event);
        }
    }

    fn add(&mut self, cluster: &str, event: Event) {
        let is_full = self.bytes >= MAX_BYTES;
        let queue = self.queue(cluster);
        queue.received = queue.received.with(&event);
        if queue.is_listing && queue.mark.covers(&event) {
            return;
        }
        if is_full || queue.bytes >= MAX_BYTES / 4 {
            queue.has_gap = true;
            self.dropped += 1;
            return;
        }
        queue.advance();
        self.insert(cluster, event);
    }

    fn insert(&mut self, cluster: &str, event: Event) {
        let queue = self.queue(cluster);
        if queue.events.get(&event.id).is_some_and(|it| event.rank() < it.rank()) {
            return;
        }
        let added = event.size();
        let removed = queue.events.insert(event.id, event).map_or(0, |it| it.size());
        queue.bytes = queue.bytes + added - removed;
        self.bytes = self.bytes + added - removed;
    }

    fn queue(&mut self, cluster: &str) -> &mut Queue {
        self.queues.entry(cluster.to_owned()).or_default()
    }
}

impl Queue {
    fn advance(&mut self) {
        let is_complete = !self.is_listing && !self.has_gap;
        if is_complete && self.received != Mark::default() && self.received != self.mark {
            self.mark = self.received;
            self.is_mark_new = true;
        }
    }
}

/// Takes the Events of one cluster, as a list and then a watch deliver them. It never blocks.
pub struct Source {
    pub(crate) cluster: String,
    pub(crate) inbox: Arc<Mutex<Inbox>>,
}

impl Source {
    pub fn start_list(&self) {
        let mut inbox = lock(&self.inbox);
        let queue = inbox.queue(&self.cluster);
        queue.received = Mark::default();
        queue.is_listing = true;
        queue.has_gap = false;
    }

    /// Records that the list is complete. Later Events must come in the order of their versions.
    pub fn end_list(&self) {
        let mut inbox = lock(&self.inbox);
        let queue = inbox.queue(&self.cluster);
        queue.is_listing = false;
        queue.advance();
    }

    /// Adds an Event, unless the archive has it. Drops it if too many wait for the disk.
    pub fn add(&self, event: Event) {
        lock(&self.inbox).add(&self.cluster, event);
    }

    /// Whether Events were dropped, and a new list would find space for them now.
    pub fn needs_list(&self) -> bool {
        let mut inbox = lock(&self.inbox);
        let has_space = inbox.bytes < MAX_BYTES / 2;
        let queue = inbox.queue(&self.cluster);
        has_space && queue.has_gap && queue.bytes < MAX_BYTES / 8
    }
}
