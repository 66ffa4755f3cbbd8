//! Group commit: transactions queue up while the disk syncs, and the next group contains them all.
//!
//! The writer plans each group against the state in memory, makes it durable, publishes its events
//! and acknowledges its transactions. In this order, no client ever sees a change that could still
//! be lost.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    sync::mpsc,
    thread,
    time::Duration,
};

use tokio::{sync::oneshot, time::Instant};

use crate::{
    encryption::Keys,
    gathering::Gathering,
    log::Log,
    record::{self, Place},
    state::Pending,
    tables::Batch,
    types::{Change, Entry, Event, Key, Op, Revision, TxnError},
    watch::Shared,
};

/// The largest number of transactions in a group. It limits the time that the first waits for the
/// last.
pub(crate) const GROUP: usize = 1024;
/// The number of bytes after which a group is full, for the same reason.
const GROUP_BYTES: usize = 4 << 20;
/// The longest wait of a group for further transactions.
const LONGEST_GATHERING: Duration = Duration::from_millis(4);
/// Fewer writers do not wait for each other. One `kubectl apply` causes up to three writes at once.
const FEWEST_GATHERED: usize = 4;

pub(crate) struct Request {
    pub ops: Vec<Op>,
    pub answer: oneshot::Sender<Result<Revision, TxnError>>,
}

impl Request {
    /// The keys that it may change.
    pub fn changed(&self) -> impl Iterator<Item = &Key> {
        self.ops.iter().filter(|it| it.change != Change::Nothing).map(|it| &it.key)
    }

    pub fn bytes(&self) -> usize {
        let put = |op: &Op| if let Change::Put(value) = &op.change { value.len() } else { 0 };
        self.ops.iter().map(put).sum()
    }
}

/// The place of each key's live record.
pub(crate) type Places = HashMap<Key, Place>;

/// Commits transactions until all senders are gone.
pub(crate) fn run(
    mut log: Log,
    shared: &Shared,
    mut places: Places,
    receive: &mpsc::Receiver<Request>,
) {
    let keys = log.keys();
    let mut queue = Queue { receive, waiting: VecDeque::new(), gathering: Gathering::default() };
    while let Some(group) = queue.next_group() {
        let started = Instant::now();
        let (answers, events) = plan(shared, group);
        let stored = if events.is_empty() {
            Ok(())
        } else {
            let batch = batch(&events, &places, &keys);
            log.write(&batch, |revision| undo(&events, &places, &batch, revision, &keys))
        };
        if let Err(error) = stored {
            tracing::error!(%error, "the store could not write");
            refuse(answers, || TxnError::Unavailable(error.to_string()));
            continue;
        }
        for (place, event) in with_places(&events) {
            match event.value {
                Some(_) => places.insert(event.key.clone(), place),
                None => places.remove(&event.key),
            };
        }
        if !events.is_empty() {
            queue.expect(answers.len(), started.elapsed());
            shared.publish(events);
        }
        answer(answers);
    }
}

pub(crate) fn answer(answers: Vec<Answer>) {
    for (answer, result) in answers {
        // The transaction stays committed if its caller is gone.
        let _ = answer.send(result);
    }
}

struct Queue<'a> {
    receive: &'a mpsc::Receiver<Request>,
    waiting: VecDeque<Request>,
    gathering: Gathering,
}

impl Queue<'_> {
    /// Collects transactions, up to the limits of a group. `None` when all senders are gone.
    fn next_group(&mut self) -> Option<Vec<Request>> {
        if self.waiting.is_empty() {
            self.waiting.push_back(self.receive.recv().ok()?);
        }
        let gathering = std::mem::take(&mut self.gathering);
        while let Some(pause) = gathering.pause(self.count()) {
            thread::sleep(pause);
        }
        let mut bytes = 0;
        let mut group = Vec::new();
        while group.len() < GROUP
            && bytes < GROUP_BYTES
            && let Some(next) = self.waiting.pop_front()
        {
            bytes += next.bytes();
            group.push(next);
        }
        Some(group)
    }

    /// Counts the writers of a commit, before they get their answers and write again.
    fn expect(&mut self, committed: usize, took: Duration) {
        let was_full = !self.waiting.is_empty();
        let writers = committed + self.count();
        if writers >= FEWEST_GATHERED && !was_full {
            self.gathering = Gathering::after_commit(writers, took, LONGEST_GATHERING);
        }
    }

    fn count(&mut self) -> usize {
        self.waiting.extend(self.receive.try_iter());
        self.waiting.len()
    }
}

pub(crate) type Answer = (oneshot::Sender<Result<Revision, TxnError>>, Result<Revision, TxnError>);

/// Plans the transactions of a group. Each sees those before it, and takes the next revision if it
/// changes anything.
pub(crate) fn plan(shared: &Shared, group: Vec<Request>) -> (Vec<Answer>, Vec<Event>) {
    let state = shared.read();
    let mut revision = state.revision();
    let mut pending = Pending::new();
    let mut answers = Vec::new();
    let mut all = Vec::new();
    for Request { ops, answer } in group {
        let result = state.plan(&pending, &ops, revision + 1).map(|events| {
            if !events.is_empty() {
                revision += 1;
            }
            for event in &events {
                pending.insert(event.key.clone(), event.entry());
            }
            all.extend(events);
            revision
        });
        answers.push((answer, result));
    }
    (answers, all)
}

/// Refuses all transactions of a group, even those with a conflict: they may have seen changes of
/// the others, which were not committed.
pub(crate) fn refuse(answers: Vec<Answer>, error: impl Fn() -> TxnError) {
    for (answer, _) in answers {
        let _ = answer.send(Err(error()));
    }
}

/// Writes the last record of each key that the group changes, and removes the key's previous
/// record.
fn batch(events: &[Event], places: &Places, keys: &Keys) -> Batch {
    let last: BTreeMap<&Key, (Place, &Event)> =
        with_places(events).map(|(place, event)| (&event.key, (place, event))).collect();
    let mut batch = Batch::default();
    for (key, (place, event)) in last {
        batch.removes.extend(places.get(key));
        if let Some(entry) = event.entry() {
            batch.puts.push((place, record::encode(place, &entry, keys)));
        }
        batch.revision = batch.revision.max(place.0);
    }
    batch
}

/// The batch that reverts `batch`.
fn undo(
    events: &[Event],
    places: &Places,
    batch: &Batch,
    revision: Revision,
    keys: &Keys,
) -> Batch {
    // The first event of a key in the group has the entry from before the group.
    let mut before: BTreeMap<&Key, Option<&Entry>> = BTreeMap::new();
    for event in events {
        before.entry(&event.key).or_insert(event.previous.as_ref());
    }
    let live = before.into_values().flatten();
    let put = |entry: &Entry| {
        let place = *places.get(&entry.key)?;
        Some((place, record::encode(place, entry, keys)))
    };
    let removes = batch.puts.iter().map(|(place, _)| *place).collect();
    Batch { puts: live.filter_map(put).collect(), removes, revision }
}

/// Pairs events with their places in the log.
pub(crate) fn with_places(events: &[Event]) -> impl Iterator<Item = (Place, &Event)> {
    let mut place = (0, 0);
    events.iter().map(move |event| {
        let (revision, index) = place;
        let same = revision == event.revision;
        place = (event.revision, if same { index + 1 } else { 0 });
        (place, event)
    })
}
