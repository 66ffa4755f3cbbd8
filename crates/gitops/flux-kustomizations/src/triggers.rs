//! Finds the Kustomizations that a change affects, without reading all of them.
//!
//! After a commit to a large source they form a backlog, in the order of `turns`. A Kustomization
//! leaves it early if anything but its source or its dependencies changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_api::{
    ObjectMeta,
    flux::{Kustomization, KustomizationSpec},
    kind::KUSTOMIZATION,
};
use kogge_engine::{
    bindings,
    cache::{Changed, Object},
    links::Links,
};
use kogge_flux_core::{
    artifacts::{git::Git, sources::SourceFiles},
    destination::inputs,
};
use kogge_flux_sources::source;
use kogge_model::{ObjectKey, locks, object::text, well_known::KUSTOMIZATION_NAME};
use serde::Deserialize;
use tokio::{sync::OnceCell, time::Instant};

use super::{
    application, dependencies, owner, source_of, spec,
    turns::{Candidate, delays},
};

/// Up to this many Kustomizations of a source all get a new revision at once.
const FEW: usize = 32;

#[derive(Default)]
pub(super) struct Triggers(Mutex<State>);

#[derive(Default)]
struct State {
    /// The source, the dependencies, the ConfigMaps and the Secrets of each Kustomization.
    references: Links,
    /// The objects whose health a Kustomization waits for, and their bindings.
    awaited: Links,
    paths: BTreeMap<ObjectKey, String>,
    backlog: BTreeMap<ObjectKey, Turn>,
}

struct Turn {
    update: Arc<Update>,
    since: Instant,
    has_yielded: bool,
}

/// A change of a source's artifact.
struct Update {
    before: SourceFiles,
    after: SourceFiles,
    /// The first Kustomization that runs computes them.
    delays: OnceCell<Delays>,
}

/// An instant, and the time from it to each turn.
type Delays = (Instant, BTreeMap<ObjectKey, Duration>);

impl Triggers {
    /// Updates the indexes, and returns the Kustomizations to reconcile.
    pub fn record(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let mut urgent = owners(change);
        let mut state = locks::lock(&self.0);
        urgent.extend(state.awaited.referrers(key).cloned());
        let mut others: Vec<ObjectKey> = state.references.referrers(key).cloned().collect();
        if KUSTOMIZATION.matches(key) {
            if change.changes_more_than_status() {
                state.index(key, change.object.as_ref());
                urgent.push(key.clone());
            }
        } else if key.group != source::GROUP {
            urgent.append(&mut others);
        } else if !others.is_empty() && !state.update_source(change, &others) {
            others.clear();
        }
        for key in &urgent {
            state.backlog.remove(key);
        }
        [urgent, others].concat()
    }

    /// Sets the objects whose every change triggers a Kustomization. Call it before they are read.
    pub fn await_health(&self, me: &ObjectKey, objects: &[ObjectKey]) {
        let keys = objects.iter().flat_map(bindings::keys_for).chain(objects.iter().cloned());
        locks::lock(&self.0).awaited.set(me, keys.collect());
    }

    /// The time until the turn of a Kustomization in the backlog. `None` if it may run now.
    pub async fn wait(&self, me: &ObjectKey, git: &Git) -> Option<Duration> {
        let update = locks::lock(&self.0).backlog.get(me)?.update.clone();
        let (start, delays) = update.delays.get_or_init(|| self.schedule(&update, git)).await;
        let mut state = locks::lock(&self.0);
        let is_first_call = !mem::replace(&mut state.backlog.get_mut(me)?.has_yielded, true);
        let delay = delays.get(me).copied().unwrap_or_default();
        let wait = delay.saturating_sub(start.elapsed());
        // On a busy hub its turn may have passed, while more urgent keys are behind it in the queue.
        if !wait.is_zero() || (is_first_call && !delay.is_zero()) {
            return Some(wait);
        }
        state.backlog.remove(me);
        None
    }

    async fn schedule(&self, update: &Arc<Update>, git: &Git) -> Delays {
        let git = git.clone();
        let compared = update.clone();
        let changed = tokio::task::spawn_blocking(move || compared.changed_directories(&git));
        let changed = changed.await.ok().flatten().unwrap_or_default();
        let candidates = locks::lock(&self.0).candidates(update);
        let delays = delays(&candidates, &changed);
        (Instant::now(), delays)
    }
}

impl State {
    fn index(&mut self, key: &ObjectKey, object: Option<&Object>) {
        /// Skips the status, which is most of the object.
        #[derive(Deserialize)]
        struct WithoutStatus {
            metadata: ObjectMeta,
            spec: KustomizationSpec,
        }
        let read = object.and_then(|it| serde_json::from_slice(&it.bytes).ok());
        let Some(WithoutStatus { metadata, spec }) = read else {
            self.references.set(key, Vec::new());
            self.awaited.set(key, Vec::new());
            self.paths.remove(key);
            return;
        };
        let it = Kustomization { metadata, spec, ..Kustomization::default() };
        let inputs =
            spec::inputs(&it).into_iter().flat_map(|key| inputs::on_hub(&it.metadata, &key));
        let dependencies = it.spec.depends_on.iter().map(|on| dependencies::key(&it, on));
        let references = dependencies.chain([source_of(&it)]).chain(inputs);
        self.references.set(key, references.chain(application::inputs(&it)).collect());
        let first = it.spec.rest.get("application").map(|it| text(it, "/spec/source/path"));
        self.paths.insert(key.clone(), first.unwrap_or(&it.spec.path).to_owned());
    }

    /// Returns whether the change of a source matters to its users. A request to fetch does not.
    fn update_source(&mut self, change: &Changed, users: &[ObjectKey]) -> bool {
        let read =
            |it: &Option<Object>| Some(SourceFiles::read(&change.key, &it.as_ref()?.value()));
        match (read(&change.previous), read(&change.object)) {
            (before, after) if before == after => return false,
            (Some(Ok(before)), Some(Ok(after))) if users.len() > FEW => {
                self.add_to_backlog(Update { before, after, delays: OnceCell::new() }, users);
            }
            _ => {}
        }
        true
    }

    fn add_to_backlog(&mut self, update: Update, users: &[ObjectKey]) {
        let update = Arc::new(update);
        let now = Instant::now();
        for key in users {
            let since = self.backlog.get(key).map_or(now, |it| it.since);
            let turn = Turn { update: update.clone(), since, has_yielded: false };
            self.backlog.insert(key.clone(), turn);
        }
    }

    fn candidates(&self, update: &Arc<Update>) -> BTreeMap<ObjectKey, Candidate> {
        let turns = self.backlog.iter().filter(|(_, turn)| Arc::ptr_eq(&turn.update, update));
        let candidate = |(key, turn): (&ObjectKey, &Turn)| {
            let references = self.references.targets(key).iter();
            let dependencies = references.filter(|it| KUSTOMIZATION.matches(it)).cloned().collect();
            let path = self.paths.get(key).cloned().unwrap_or_default();
            (key.clone(), Candidate { path, dependencies, since: turn.since })
        };
        turns.map(candidate).collect()
    }
}

impl Update {
    /// `None` if the hub no longer has the older revision. Blocks.
    fn changed_directories(&self, git: &Git) -> Option<BTreeSet<String>> {
        let before = self.before.tree(git, "").ok()?;
        let after = self.after.tree(git, "").ok()?;
        after.changed_directories(&before).ok()
    }
}

/// The Kustomizations that an object belonged to, or belongs to.
fn owners(change: &Changed) -> Vec<ObjectKey> {
    // Most objects have no such label. Searching the bytes avoids parsing them.
    let is_marked = |object: &&Object| object.mentions(KUSTOMIZATION_NAME);
    let objects = [change.object.as_ref(), change.previous.as_ref()];
    let marked: Vec<&Object> = objects.into_iter().flatten().filter(is_marked).collect();
    if marked.is_empty() || !change.changes_more_than_status() {
        return Vec::new();
    }
    let mut keys: Vec<ObjectKey> =
        marked.into_iter().filter_map(|it| owner(&it.unmanaged())).collect();
    keys.dedup();
    keys
}
