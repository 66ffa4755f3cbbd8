//! Keeps the roles, custom kinds and configurations of admission in memory equal to their stored objects.
//!
//! [`catch_up`] reads the store's history. If that has a gap, it compares a list with the known
//! revisions, so it cannot miss a deletion. Each write calls it before its response. A task for each
//! kind covers writes whose request was cancelled.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use futures::FutureExt as _;
use kogge_model::{locks, well_known};
use kogge_store::{Entry, Key, RangeQuery, Revision, Store};
use tokio::time::{Duration, sleep};

use crate::{
    admission, crd,
    registry::Resource,
    state::{Followed, Listed, State},
};

/// The pause before the store is watched again.
const RETRY: Duration = Duration::from_millis(100);

/// The new state of each changed object. `None` if it was deleted.
type Changed = BTreeMap<Key, Option<Entry>>;

/// Whether the server itself depends on objects of this kind.
pub(crate) fn is_followed(state: &State, resource: &Resource) -> bool {
    resource.group == well_known::RBAC_GROUP
        || crd::is_definition(resource)
        || resource.has_fallbacks
        || resource.group == admission::GROUP && state.enforcer().is_some()
}

/// Loads the stored roles and definitions, then starts tasks that follow their changes.
pub(crate) fn start(state: &Arc<State>) {
    for resource in state.fixed.iter().filter(|it| is_followed(state, it)) {
        catch_up(state, resource);
        state.run(follow(Arc::downgrade(state), resource.clone()));
    }
}

/// Applies the changes of all such kinds, also those that another process has written.
pub(crate) fn catch_up_all(state: &State) {
    let revision = state.store.revision();
    if locks::lock(&state.followed).lists.values().any(|it| it.revision < revision) {
        for resource in state.fixed.iter().filter(|it| is_followed(state, it)) {
            catch_up(state, resource);
        }
    }
}

async fn follow(state: Weak<State>, resource: Arc<Resource>) {
    let open = |it: Arc<State>| it.store.watch(&resource.prefix, catch_up(&it, &resource));
    while let Some(mut watch) = state.upgrade().map(open) {
        while let Ok(watch) = &mut watch
            && watch.next().await.is_some()
        {
            while let Some(Some(_)) = watch.next().now_or_never() {}
            let Some(state) = state.upgrade() else { return };
            catch_up(&state, &resource);
        }
        // The watch was too slow or the store is closed.
        sleep(RETRY).await;
    }
}

/// Applies all stored changes of a kind that [`is_followed`]. Returns the revision that it reached.
pub(crate) fn catch_up(state: &State, resource: &Resource) -> Revision {
    let mut followed = locks::lock(&state.followed);
    let Followed { lists, custom } = &mut *followed;
    let store = &*state.store;
    let prefix = &resource.prefix;
    let known = lists.entry(prefix.clone()).or_default();
    let (revision, changed) =
        from_history(store, prefix, known.revision).unwrap_or_else(|| listed(store, prefix, known));
    known.revision = revision;
    // Deletions come first, since a new definition may have the names of a deleted one.
    let deleted = changed.iter().filter(|(_, entry)| entry.is_none());
    let mut has_other_kinds = false;
    for (key, entry) in deleted.chain(changed.iter().filter(|(_, entry)| entry.is_some())) {
        match entry {
            Some(entry) => known.objects.insert(key.clone(), entry.modified),
            None => known.objects.remove(key),
        };
        let Some((namespace, name)) = resource.locate(key) else { continue };
        match entry.as_ref().map(|it| resource.read(&it.value, it.modified)) {
            object if crd::is_definition(resource) => {
                has_other_kinds |= custom.set(&state.fixed, name, object);
            }
            object if resource.has_fallbacks => {
                custom.set_fallback(&state.fixed, name, object.as_ref());
                has_other_kinds = true;
            }
            object if resource.group == admission::GROUP => {
                let enforced =
                    object.filter(|object| state.enforcer().is_some_and(|it| it.enforces(object)));
                Arc::make_mut(&mut locks::write(&state.configured)).set(
                    &resource.kind,
                    name,
                    enforced,
                );
            }
            Some(object) => state.rbac.upsert(&object),
            None => state.rbac.remove(&resource.kind, namespace.unwrap_or_default(), name),
        }
    }
    if has_other_kinds {
        state.set_custom_kinds(custom.rows());
    }
    if !changed.is_empty() {
        state.rights_changed.send_replace(());
    }
    revision
}

/// `None` at the start, and if the history no longer has all changes after the revision.
fn from_history(store: &dyn Store, prefix: &str, after: Revision) -> Option<(Revision, Changed)> {
    if after == 0 {
        return None;
    }
    // The store publishes events before their revision, so the watch has all up to this one.
    let mut revision = store.revision().max(after);
    let mut watch = store.watch(prefix, after).ok()?;
    let mut changed = Changed::new();
    while let Some(event) = watch.next().now_or_never() {
        let event = event?;
        revision = revision.max(event.revision);
        changed.insert(event.key.clone(), event.entry());
    }
    Some((revision, changed))
}

fn listed(store: &dyn Store, prefix: &str, known: &Listed) -> (Revision, Changed) {
    let all = RangeQuery { prefix: prefix.to_owned(), ..RangeQuery::default() };
    let page = store.range(&all).expect("the newest revision is never compacted");
    let mut changed: Changed = known.objects.keys().map(|it| (it.clone(), None)).collect();
    for entry in page.entries {
        if known.objects.get(&entry.key) == Some(&entry.modified) {
            changed.remove(&entry.key);
        } else {
            changed.insert(entry.key.clone(), Some(entry));
        }
    }
    (page.revision, changed)
}
