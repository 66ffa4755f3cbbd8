//! One watch for each kind that instances have, and the newest version of each object.
//!
//! A kind without a status is watched by its metadata. For other kinds, only the fields that rules
//! read stay in memory, as JSON.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, Weak},
    time::Duration,
};

use futures::StreamExt as _;
use kogge_client::{
    Client, Error, Fault,
    watch::{Scope, WatchEvent},
};
use kogge_model::{ObjectKey, backoff::Backoff, locks, object, well_known::DEFINITION_GROUP};
use kogge_sync::{
    live::{self, Fingerprint},
    ownership::is_custom,
    status::is_reported,
};
use serde_json::{Value, json};
use tokio::{
    sync::{Notify, mpsc},
    task::JoinSet,
    time::{Instant, sleep},
};

use crate::{Namespaces, entrances::Entrances};

/// The waits for a kind that the cluster does not serve.
const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));
/// A custom resource without a status loses a larger spec, such as that of a dashboard.
const LARGEST_SETTINGS: usize = 16 << 10;

/// The fields of Jobs, of Kubeflow's jobs and of Spark's that have an object deleted after its end.
const TIMES_TO_LIVE: [&str; 3] = [
    "/spec/ttlSecondsAfterFinished",
    "/spec/runPolicy/ttlSecondsAfterFinished",
    "/spec/timeToLiveSeconds",
];

/// The apiVersion and the kind of a watch, and the label that its objects have.
pub(super) type Watched = (String, String, &'static str);
pub(super) type Change = (Watched, WatchEvent<(ObjectKey, Fingerprint)>);

#[derive(Clone, Copy)]
pub(super) enum User {
    Repair,
    Health,
}

/// One version of an object.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen {
    /// `None` for a kind without a status.
    pub json: Option<Arc<str>>,
    /// The uid and the generation.
    pub version: (String, i64),
    pub fingerprint: Fingerprint,
}

pub(super) enum State {
    Listing,
    Live,
    /// The objects are those from before this failure.
    Broken(Instant, String),
    /// The cluster lacks the kind, or the agent may not watch it.
    Refused,
}

pub(super) struct Kind {
    pub objects: BTreeMap<ObjectKey, Seen>,
    /// The last versions of deleted jobs that had a time to live. A failure must outlast that time.
    pub expired: BTreeMap<ObjectKey, Seen>,
    pub state: State,
    _task: JoinSet<()>,
}

#[derive(Default)]
pub(super) struct Kinds {
    pub all: BTreeMap<Watched, Kind>,
    /// By [`User`].
    wanted: [BTreeSet<Watched>; 2],
}

pub(super) struct Watches {
    feed: Feed,
    kinds: Arc<Mutex<Kinds>>,
}

/// The part that each watch has. It must not keep the watches alive.
#[derive(Clone)]
struct Feed {
    client: Client,
    namespaces: Namespaces,
    entrances: Arc<Entrances>,
    kinds: Weak<Mutex<Kinds>>,
    changed: Arc<Notify>,
    to_repair: mpsc::UnboundedSender<Change>,
}

impl Watches {
    /// Also returns the changes of the kinds that [`User::Repair`] wants.
    pub fn new(
        client: Client,
        namespaces: Namespaces,
        entrances: Arc<Entrances>,
    ) -> (Self, mpsc::UnboundedReceiver<Change>) {
        let (to_repair, changes) = mpsc::unbounded_channel();
        let kinds = Arc::default();
        let feed = Feed {
            client,
            namespaces,
            entrances,
            kinds: Arc::downgrade(&kinds),
            changed: Arc::default(),
            to_repair,
        };
        (Self { feed, kinds }, changes)
    }

    /// Replaces the kinds that one user needs.
    pub fn want(&self, user: User, watched: BTreeSet<Watched>) {
        let Kinds { all, wanted } = &mut *self.lock();
        wanted[user as usize] = watched;
        all.retain(|id, _| wanted.iter().any(|it| it.contains(id)));
        for id in wanted.iter().flatten() {
            all.entry(id.clone()).or_insert_with(|| {
                let mut task = JoinSet::new();
                task.spawn(self.feed.clone().follow(id.clone()));
                Kind {
                    objects: BTreeMap::new(),
                    expired: BTreeMap::new(),
                    state: State::Listing,
                    _task: task,
                }
            });
        }
    }

    /// Returns after the next change, or at once if there was one since the last call.
    pub async fn changed(&self) {
        self.feed.changed.notified().await;
    }

    pub fn lock(&self) -> MutexGuard<'_, Kinds> {
        locks::lock(&self.kinds)
    }
}

impl Feed {
    async fn follow(self, id: Watched) {
        let (api_version, kind, label) = &id;
        let mut backoff = RETRY;
        let resource = loop {
            match self.client.resource(api_version, kind).await {
                Ok(found) => break found,
                Err(error) => self.record(&id, WatchEvent::Broken(error)),
            }
            sleep(backoff.next_wait()).await;
        };
        let scope = Scope {
            label_selector: (*label).into(),
            metadata_only: !is_reported(&resource.group, &resource.kind),
            without_spec: resource.group == DEFINITION_GROUP,
            ..Scope::default()
        };
        let mut events = self.namespaces.watch(self.client.clone(), resource, &scope);
        while let Some(event) = events.next().await {
            self.record(&id, event);
        }
    }

    fn record(&self, id: &Watched, event: WatchEvent) {
        self.entrances.notice(&event);
        let Some(kinds) = self.kinds.upgrade() else { return };
        let Kinds { all, wanted } = &mut *locks::lock(&kinds);
        let Some(kind) = all.get_mut(id) else { return };
        if wanted[User::Repair as usize].contains(id)
            && let Some(change) = for_repair(&event)
        {
            // The receiver ends only with the agent.
            let _ = self.to_repair.send((id.clone(), change));
        }
        let entry = |live: Value| (ObjectKey::of(&live), Seen::of(live));
        match event {
            WatchEvent::Reset { items, .. } => {
                kind.objects = items.into_iter().map(entry).collect();
                kind.state = State::Live;
            }
            WatchEvent::Applied(live) => kind.objects.extend([entry(live)]),
            WatchEvent::Deleted(live) => {
                let key = ObjectKey::of(&live);
                kind.objects.remove(&key);
                kind.expired.remove(&key);
                kind.expired.extend(expired(&key, live).map(|it| (key, it)));
            }
            WatchEvent::Broken(error) if error.is_forbidden() || is_absent(&error) => {
                kind.objects.clear();
                kind.state = State::Refused;
            }
            WatchEvent::Broken(_) if matches!(kind.state, State::Broken(..)) => return,
            WatchEvent::Broken(error) => kind.state = State::Broken(Instant::now(), error.chain()),
        }
        self.changed.notify_one();
    }
}

fn expired(key: &ObjectKey, mut last: Value) -> Option<Seen> {
    let has_limit = |it| last.pointer(it).is_some();
    if !live::may_vanish(key) || !TIMES_TO_LIVE.into_iter().any(has_limit) {
        return None;
    }
    last["metadata"].as_object_mut()?.remove("deletionTimestamp");
    Some(Seen::of(last))
}

/// Whether the cluster lacks an object, or its whole kind.
pub(super) fn is_absent(error: &Error) -> bool {
    error.is_not_found() || matches!(error.fault, Fault::NoSuchKind { .. })
}

impl Seen {
    /// For a kind without a status.
    pub fn of_metadata(live: &Value) -> Self {
        Self { fingerprint: Fingerprint::of(live), ..Self::default() }
    }

    pub fn of(mut live: Value) -> Self {
        let key = ObjectKey::of(&live);
        if !is_reported(&key.group, &key.kind) {
            return Self::of_metadata(&live);
        }
        let fingerprint = Fingerprint::of(&live);
        let version = (object::uid(&live).to_owned(), object::count(&live, "/metadata/generation"));
        live["metadata"].as_object_mut().map(|it| it.remove("managedFields"));
        if !is_custom(&key.group) {
            live["metadata"]["annotations"].take();
            keep_only_images(&key, &mut live);
        }
        let is_settings =
            || live["status"].is_null() && live["spec"].to_string().len() > LARGEST_SETTINGS;
        if key.is_definition() || is_settings() {
            live["spec"].take();
        }
        Self { json: Some(live.to_string().into()), version, fingerprint }
    }
}

/// No rule reads the template of a workload's pods.
fn keep_only_images(key: &ObjectKey, live: &mut Value) {
    let path = object::pod_template_path(&key.group, &key.kind).filter(|it| !it.is_empty());
    let Some(path) = path else { return };
    let containers: Vec<_> = live::images(live).iter().map(|it| json!({"image": it})).collect();
    if let Some(template) = live.pointer_mut(&format!("/{}", path.join("/"))) {
        *template = json!({"spec": {"containers": containers}});
    }
}

fn for_repair(event: &WatchEvent) -> Option<WatchEvent<(ObjectKey, Fingerprint)>> {
    Some(match event {
        WatchEvent::Reset { items, version } => WatchEvent::Reset {
            items: items.iter().map(fingerprint).collect(),
            version: version.clone(),
        },
        WatchEvent::Applied(live) => WatchEvent::Applied(fingerprint(live)),
        WatchEvent::Deleted(live) => WatchEvent::Deleted(fingerprint(live)),
        WatchEvent::Broken(_) => return None,
    })
}

fn fingerprint(live: &Value) -> (ObjectKey, Fingerprint) {
    (ObjectKey::of(live), Fingerprint::of(live))
}
