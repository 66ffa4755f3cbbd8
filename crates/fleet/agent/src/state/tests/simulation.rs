//! A simulated hub and cluster around the agent's state. The hub changes its desired state, others
//! write to the cluster, events arrive late, and effects fail.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use kogge_model::{ObjectKey, well_known::MANAGED_LABEL};
use kogge_sync::prune::too_many;
use proptest::sample::Index;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{client, state};
use crate::{
    FIELD_MANAGER,
    effects::{ApplyResult, EffectResult, FailureKind},
    link::{Data, Desired, Handling, Mode, Propagation, Work},
    state::{State, Step},
    tracked_object::{Live, Meta, TrackedObject},
};

pub(super) const KINDS: [&str; 2] = ["ConfigMap", "Secret"];
/// Objects of each kind. Together they are more than the deletion guard allows at once.
pub(super) const NAMES: usize = 9;

#[derive(Clone, Debug)]
pub(super) enum Op {
    /// The hub changes an object, or deletes it without a content. The flag marks a user's request.
    SetDesired(Index, Option<u8>, bool),
    /// The hub's stream starts over without some of its works.
    Reconnect(u32),
    /// Somebody else writes to the cluster.
    ForeignWrite(Index, Write),
    /// The agent receives the next message of the hub.
    DeliverDesired,
    /// The agent receives the next event of a kind.
    DeliverEvent(Index),
    /// The watch of a kind fails and starts over.
    Relist(Index),
    Step {
        fails: bool,
    },
    /// A running effect ends.
    Finish(Index),
    /// Milliseconds pass.
    Wait(u64),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Write {
    Create,
    Change,
    Delete,
}

/// An object on the cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Object {
    uid: u64,
    version: u64,
    content: u8,
    owned: bool,
    /// Somebody else has taken a field.
    taken: bool,
}

enum ClusterEvent {
    Applied(Value),
    Deleted(Value),
    List(Vec<Value>, u64),
}

pub(super) struct Simulation {
    state: State,
    desired: BTreeMap<ObjectKey, u8>,
    sent: VecDeque<Desired>,
    /// Keys of the works that the agent has received.
    received: BTreeSet<ObjectKey>,
    /// Keys of the incomplete set that the agent is receiving.
    pass: Option<BTreeSet<ObjectKey>>,
    has_complete_set: bool,
    member: BTreeMap<ObjectKey, Object>,
    version: u64,
    events: BTreeMap<&'static str, VecDeque<ClusterEvent>>,
    listed: BTreeSet<&'static str>,
    running: Vec<(ObjectKey, EffectResult)>,
}

fn key(of: Index) -> ObjectKey {
    // Half of all operations affect three objects, because races need repeated writes to one
    // object.
    let all = KINDS.len() * NAMES;
    let n = of.index(2 * all);
    let n = if n < all { n } else { n % 3 };
    ObjectKey::new("", KINDS[n % KINDS.len()], "n", &format!("o{}", n / KINDS.len()))
}

fn kind(of: Index) -> &'static str {
    KINDS[of.index(KINDS.len())]
}

fn kind_of(key: &ObjectKey) -> &'static str {
    KINDS.into_iter().find(|it| *it == key.kind).unwrap_or(KINDS[0])
}

fn to_json(key: &ObjectKey, it: &Object) -> Value {
    let mut object = json!({"apiVersion": "v1", "kind": key.kind, "metadata": {
        "name": key.name, "namespace": key.namespace, "uid": it.uid.to_string(),
        "resourceVersion": it.version.to_string()}});
    if it.owned {
        let data = if it.taken { json!({}) } else { json!({ it.content.to_string(): {} }) };
        object["metadata"]["labels"] = json!({MANAGED_LABEL: "true"});
        object["metadata"]["managedFields"] = json!([{
            "manager": FIELD_MANAGER, "operation": "Apply", "fieldsV1": {"f:data": data}}]);
    }
    object
}

fn work(key: &ObjectKey, content: u8) -> Arc<Work> {
    Arc::new(Work {
        key: key.clone(),
        api_version: "v1".into(),
        manifest: bytes::Bytes::new(),
        hash: content.to_string(),
        mode: Mode::Abort,
        handling: Handling::default(),
    })
}

impl Simulation {
    /// A cluster with `before` objects from an earlier agent.
    pub fn new(before: usize) -> Self {
        let awaited = KINDS.iter().map(|it| (String::new(), (*it).to_owned())).collect();
        let mut simulation = Self {
            state: state(client(), awaited),
            desired: BTreeMap::new(),
            sent: VecDeque::from([Desired::Begin { hub: "h".into() }, Desired::Complete]),
            received: BTreeSet::new(),
            pass: None,
            has_complete_set: false,
            member: BTreeMap::new(),
            version: 1,
            events: BTreeMap::new(),
            listed: BTreeSet::new(),
            running: Vec::new(),
        };
        for n in 0..before {
            let key = ObjectKey::new("", KINDS[n % 2], "n", &format!("o{}", n / 2));
            simulation
                .put(&key, Object { uid: 0, version: 0, content: 0, owned: true, taken: false });
        }
        simulation.events.clear();
        simulation
    }

    fn put(&mut self, key: &ObjectKey, object: Object) -> Value {
        self.version += 1;
        let uid = self.member.get(key).map_or(self.version, |it| it.uid);
        let object = Object { uid, version: self.version, ..object };
        let shown = to_json(key, &object);
        self.member.insert(key.clone(), object);
        self.queue_event(kind_of(key), ClusterEvent::Applied(shown.clone()));
        shown
    }

    fn remove(&mut self, key: &ObjectKey) {
        let Some(object) = self.member.remove(key) else { return };
        self.version += 1;
        let last = to_json(key, &Object { version: self.version, ..object });
        self.queue_event(kind_of(key), ClusterEvent::Deleted(last));
    }

    fn queue_event(&mut self, kind: &'static str, event: ClusterEvent) {
        self.events.entry(kind).or_default().push_back(event);
    }

    /// The list of a new watch replaces the undelivered events of the old one.
    fn relist(&mut self, kind: &'static str) {
        let of_kind = self.member.iter().filter(|(key, _)| key.kind == kind);
        let items = of_kind.map(|(key, it)| to_json(key, it)).collect();
        self.events.insert(kind, VecDeque::from([ClusterEvent::List(items, self.version)]));
        self.listed.insert(kind);
    }

    pub async fn run(&mut self, op: Op) {
        match op {
            Op::SetDesired(of, Some(content), _) => {
                self.desired.insert(key(of), content);
                self.sent.push_back(Desired::Put(work(&key(of), content)));
            }
            Op::SetDesired(of, None, asked) => {
                if self.desired.remove(&key(of)).is_some() {
                    self.sent.push_back(Desired::Remove {
                        key: key(of),
                        asked,
                        propagation: Propagation::default(),
                        data: Data::Deleted,
                    });
                }
            }
            Op::Reconnect(without) => {
                let mut place = 0;
                self.desired.retain(|_, _| {
                    place += 1;
                    without >> place & 1 == 0
                });
                self.sent.clear();
                self.sent.push_back(Desired::Begin { hub: "h".into() });
                self.sent.extend(self.desired.iter().map(|it| Desired::Put(work(it.0, *it.1))));
                self.sent.push_back(Desired::Complete);
            }
            Op::ForeignWrite(of, write) => self.write_by_others(&key(of), write),
            Op::DeliverDesired => self.deliver_desired(),
            Op::DeliverEvent(of) => self.deliver_event(kind(of)),
            Op::Relist(of) => self.relist(kind(of)),
            Op::Step { fails } => drop(self.step(fails)),
            Op::Finish(of) => {
                if !self.running.is_empty() {
                    self.finish_effect(of.index(self.running.len()));
                }
            }
            Op::Wait(millis) => self.wait(Duration::from_millis(millis)).await,
        }
        assert_eq!(self.state.tally.unrequested_of_owned(), self.full_count());
    }

    fn write_by_others(&mut self, key: &ObjectKey, write: Write) {
        let there = self.member.get(key).copied();
        match (write, there) {
            (Write::Create, None) => {
                let object = Object { uid: 0, version: 0, content: 9, owned: false, taken: false };
                self.put(key, object);
            }
            (Write::Change, Some(object)) if object.owned => {
                self.put(key, Object { content: 9, taken: true, ..object });
            }
            (Write::Delete, Some(_)) => self.remove(key),
            _ => {}
        }
    }

    fn deliver_desired(&mut self) {
        let Some(desired) = self.sent.pop_front() else { return };
        match &desired {
            Desired::Begin { .. } => self.pass = Some(BTreeSet::new()),
            Desired::Put(work) => {
                self.received.insert(work.key.clone());
                self.pass.iter_mut().for_each(|it| it.extend([work.key.clone()]));
            }
            Desired::Remove { key, .. } | Desired::Release { key, .. } => {
                self.received.remove(key);
                self.pass.iter_mut().for_each(|it| it.retain(|other| other != key));
            }
            Desired::Complete => {
                self.has_complete_set = true;
                self.received = self.pass.take().unwrap_or_else(|| self.received.clone());
            }
            Desired::Autoscalers(_)
            | Desired::Times(_)
            | Desired::Watch { .. }
            | Desired::Sharing(_)
            | Desired::ReadOnly { .. }
            | Desired::DeletionsApproved
            | Desired::Cause { .. } => {}
        }
        self.state.on_desired(desired);
    }

    fn deliver_event(&mut self, kind: &'static str) {
        // The first event of a kind is its list.
        let events = self.events.entry(kind).or_default();
        if !self.listed.contains(kind) {
            events.clear();
            return;
        }
        match events.pop_front() {
            Some(ClusterEvent::Applied(object)) => self.state.on_applied(&object),
            Some(ClusterEvent::Deleted(object)) => self.state.on_deleted(&object),
            Some(ClusterEvent::List(items, at)) => {
                self.state.on_list(&(String::new(), kind.to_owned()), &items, at);
            }
            None => {}
        }
    }

    /// Starts the next step, and checks that it is allowed. Returns `false` if there is none.
    fn step(&mut self, fails: bool) -> bool {
        let (unrequested, owned) = self.full_count();
        let was_approved = self.state.guard.is_engaged() && !self.state.guard.is_holding();
        let Some(step) = self.state.next_step(Instant::now()) else { return false };
        let failed = |hash: &str| {
            let hash = hash.to_owned();
            let message = "x".to_owned();
            EffectResult::Failed { hash, message, fault: FailureKind::Other }
        };
        let (key, done) = match step {
            Step::Apply { work, .. } if fails => (work.key.clone(), failed(&work.hash)),
            Step::Apply { work, .. } => (work.key.clone(), self.apply(&work)),
            Step::Delete { key, meta, .. } => {
                assert!(meta.owned, "{key} is not kogge's");
                assert!(
                    self.has_complete_set && self.listed.len() == KINDS.len(),
                    "too soon: {key}"
                );
                assert!(!self.received.contains(&key), "{key} is desired");
                let asked = self.state.objects.get(&key).is_some_and(|it| it.removal_requested);
                assert!(asked || was_approved || !too_many(unrequested, owned), "not approved");
                let done = if fails { failed("") } else { self.delete(&key, &meta) };
                (key, done)
            }
        };
        assert!(self.running.iter().all(|it| it.0 != key), "two effects at once on {key}");
        self.running.push((key, done));
        true
    }

    fn apply(&mut self, work: &Work) -> EffectResult {
        let hash = work.hash.clone();
        if self.member.get(&work.key).is_some_and(|it| !it.owned) {
            return EffectResult::Conflict { hash, message: "somebody else's".into() };
        }
        let content = hash.parse().unwrap_or(0);
        // As on a real cluster, an apply without a change writes nothing.
        let there = self.member.get(&work.key).filter(|it| it.content == content && !it.taken);
        let shown = if let Some(there) = there {
            to_json(&work.key, there)
        } else {
            let object = Object { uid: 0, version: 0, content, owned: true, taken: false };
            self.put(&work.key, object)
        };
        EffectResult::Applied(ApplyResult { hash, meta: Meta::of(&shown), ..Default::default() })
    }

    fn delete(&mut self, key: &ObjectKey, meta: &Meta) -> EffectResult {
        match self.member.get(key) {
            Some(there) if there.uid.to_string() != meta.uid => {
                let message = "another uid".to_owned();
                return EffectResult::Failed {
                    hash: String::new(),
                    message,
                    fault: FailureKind::Other,
                };
            }
            _ => self.remove(key),
        }
        EffectResult::Deleted { uid: meta.uid.clone() }
    }

    fn finish_effect(&mut self, place: usize) {
        let (key, done) = self.running.swap_remove(place);
        self.state.on_result(&key, done);
    }

    async fn wait(&mut self, time: Duration) {
        tokio::time::advance(time).await;
        self.state.retry(Instant::now());
    }

    fn full_count(&self) -> (usize, usize) {
        let owned = |it: &&TrackedObject| matches!(&it.live, Live::Present(meta) if meta.owned);
        let unrequested = |it: &&TrackedObject| it.desired.is_none() && !it.removal_requested;
        let all = || self.state.objects.values().filter(owned);
        (all().filter(unrequested).count(), all().count())
    }

    /// Delivers all messages and events, finishes all effects and lets time pass.
    pub async fn settle(&mut self) {
        for kind in KINDS {
            if !self.listed.contains(kind) {
                self.relist(kind);
            }
        }
        for _ in 0..20 {
            while !self.sent.is_empty() {
                self.deliver_desired();
            }
            for kind in KINDS {
                while self.events.get(kind).is_some_and(|it| !it.is_empty()) {
                    self.deliver_event(kind);
                }
            }
            let mut steps = 0;
            while self.step(false) || !self.running.is_empty() {
                steps += 1;
                assert!(steps < 1_000, "effects never end");
                if !self.running.is_empty() {
                    self.finish_effect(0);
                }
            }
            // An administrator approves the held deletions.
            self.state.on_desired(Desired::DeletionsApproved);
            self.wait(Duration::from_secs(61)).await;
        }
    }

    /// Checks that the cluster has the desired state, except for objects of others.
    pub fn check_settled(&self) {
        for (key, content) in &self.desired {
            match self.member.get(key) {
                Some(it) if it.owned => {
                    assert_eq!((it.content, it.taken), (*content, false), "{key} is not repaired");
                }
                Some(_) => {}
                None => panic!("{key} is missing"),
            }
        }
        for (key, it) in &self.member {
            assert!(!it.owned || self.desired.contains_key(key), "{key} is left behind");
        }
        assert_eq!(self.state.tally.unrequested_of_owned(), self.full_count());
        assert_eq!(self.state.tally.unrequested_of_owned().0, 0);
    }

    pub fn foreign_objects(&self) -> BTreeMap<ObjectKey, Object> {
        let all = self.member.iter().filter(|(_, it)| !it.owned);
        all.map(|(key, it)| (key.clone(), *it)).collect()
    }
}
