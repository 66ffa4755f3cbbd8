//! Keeps the roles and custom kinds in memory equal to their stored objects.
//!
//! [`catch_up`] compares a list with the known revisions, so it cannot miss a deletion. Each write
//! calls it before its response. A task for each kind covers writes whose request was cancelled.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use futures::FutureExt as _;
use kogge_model::locks;
use kogge_store::{Key, RangeQuery, Revision};
use tokio::time::{Duration, sleep};

use crate::{
    authz::rbac,
    crd,
    registry::Resource,
    state::{Followed, Listed, State},
};

/// The pause before the store is watched again.
const RETRY: Duration = Duration::from_millis(100);

/// Whether the server itself depends on objects of this kind.
pub(crate) fn is_followed(resource: &Resource) -> bool {
    resource.group == rbac::GROUP || crd::is_definition(resource)
}

/// Loads the stored roles and definitions, then starts tasks that follow their changes.
pub(crate) fn start(state: &Arc<State>) {
    for resource in state.fixed.iter().filter(|it| is_followed(it)) {
        catch_up(state, resource);
        state.run(follow(Arc::downgrade(state), resource.clone()));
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

/// Applies all stored changes of a kind that [`is_followed`]. Returns the revision of its list.
pub(crate) fn catch_up(state: &State, resource: &Resource) -> Revision {
    let mut followed = locks::lock(&state.followed);
    let Followed { lists, custom } = &mut *followed;
    let known = lists.entry(resource.prefix.clone()).or_default();
    if known.revision == state.store.revision() {
        return known.revision;
    }
    let all = RangeQuery { prefix: resource.prefix.clone(), ..RangeQuery::default() };
    let page = state.store.range(&all).expect("the newest revision is never compacted");
    let objects: BTreeMap<Key, Revision> =
        page.entries.iter().map(|it| (it.key.clone(), it.modified)).collect();
    let deleted = known.objects.keys().filter(|it| !objects.contains_key(*it)).map(|it| (it, None));
    let written = page.entries.iter().filter(|it| known.objects.get(&it.key) != Some(&it.modified));
    let written = written.map(|it| (&it.key, Some(resource.read(&it.value, it.modified))));
    let mut has_other_kinds = false;
    for (key, object) in deleted.chain(written) {
        let Some((namespace, name)) = resource.locate(key) else { continue };
        match object {
            _ if crd::is_definition(resource) => {
                has_other_kinds |= custom.set(&state.fixed, name, object);
            }
            Some(object) => state.rbac.upsert(&object),
            None => state.rbac.remove(&resource.kind, namespace.unwrap_or_default(), name),
        }
    }
    if has_other_kinds {
        state.set_custom_kinds(custom.rows());
    }
    if objects != known.objects {
        state.rights_changed.send_replace(());
    }
    *known = Listed { revision: page.revision, objects };
    known.revision
}
