//! Watches on the clusters' own APIs, for the applications of other tools and for foreign workloads.
//!
//! Each cluster has its own task in the user's cache, so a slow one delays no other.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::{Stream, StreamExt as _, stream};
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch_as},
};
use kogge_model::Resource;
use kogge_why::foreign::{Contents, Item};
use tokio::{
    sync::{Semaphore, watch::Sender},
    time::{Instant, sleep, timeout_at},
};

use super::Visit;
use crate::{problem::Result, text::hash};

const IDLE: Duration = Duration::from_mins(2);

/// Renderings wait for a cluster only during this time after its first use.
const FIRST_WAIT: Duration = Duration::from_millis(400);

/// The pages of a first list take far more memory than its result, so clusters take turns.
static TURNS: Semaphore = Semaphore::const_new(3);
/// A slow cluster goes on without its turn after this time.
const LONGEST_TURN: Duration = Duration::from_secs(3);

/// Each refusal is a line in the cluster's audit log, so the next attempt can wait.
const AFTER_REFUSAL: Duration = Duration::from_mins(1);

/// A cluster, and the kinds to read there.
pub type Wanted = (String, Vec<Resource>);

#[derive(Default)]
struct Watched {
    contents: Arc<Contents>,
    /// Whether the list of each kind has arrived or failed.
    is_complete: bool,
    started: Option<Instant>,
}

/// Returns the contents of each cluster, or `None` while its first lists arrive.
pub async fn read(visit: &Visit, wanted: &[Wanted]) -> Result<Vec<Option<Arc<Contents>>>> {
    // With the rights in the key, a user who loses a role loses its results too.
    let rights = hash(&format!("{:?}", visit.rights("").await?));
    let subscribe = |(cluster, kinds): &Wanted| {
        let name = format!("{rights} {cluster} {kinds:?}");
        let fill = |it| follow(visit.client_of(cluster), kinds.clone(), it);
        visit.viewer.cache.subscribe(name, IDLE, fill)
    };
    let receivers: Vec<_> = wanted.iter().map(subscribe).collect();
    let now = Instant::now();
    let mut all = Vec::new();
    for mut receiver in receivers {
        visit.follow(&receiver);
        let deadline = receiver.borrow().started.unwrap_or(now).min(now) + FIRST_WAIT;
        _ = timeout_at(deadline, receiver.wait_for(|it| it.is_complete)).await;
        let watched = receiver.borrow();
        all.push(watched.is_complete.then(|| watched.contents.clone()));
    }
    Ok(all)
}

async fn follow(client: Client, kinds: Vec<Resource>, watched: Sender<Watched>) {
    watched.send_if_modified(|state| {
        state.started = Some(Instant::now());
        false
    });
    let mut turn = TURNS.acquire().await.ok();
    let end_of_turn = Instant::now() + LONGEST_TURN;
    let mut awaited: BTreeSet<String> = kinds.iter().map(|it| it.kind.clone()).collect();
    let streams = kinds.into_iter().map(|it| events(client.clone(), it).boxed());
    let mut events = stream::select_all(streams.collect::<Vec<_>>());
    loop {
        tokio::select! {
            () = tokio::time::sleep_until(end_of_turn), if turn.is_some() => turn = None,
            Some((kind, event)) = events.next() => {
                awaited.remove(&kind);
                if awaited.is_empty() {
                    turn = None;
                }
                watched.send_if_modified(|state| {
                    let has_changed = record(Arc::make_mut(&mut state.contents), &kind, event);
                    state.is_complete = awaited.is_empty();
                    has_changed && state.is_complete
                });
            }
            else => return,
        }
    }
}

/// The events of one kind, each with the kind's name.
fn events(client: Client, resource: Resource) -> impl Stream<Item = (String, WatchEvent<Item>)> {
    let kind = resource.kind.clone();
    let start = move || {
        watch_as(client.clone(), resource.clone(), Scope::default(), |it| Item::of(&it)).boxed()
    };
    let all = stream::unfold((Some(start()), start), |(running, start)| async move {
        let mut running = if let Some(running) = running {
            running
        } else {
            sleep(AFTER_REFUSAL).await;
            start()
        };
        let event = running.next().await?;
        let is_refused = matches!(&event, WatchEvent::Broken(error) if error.is_forbidden());
        Some((event, ((!is_refused).then_some(running), start)))
    });
    all.map(move |event| (kind.clone(), event))
}

/// Returns whether the event may have changed the contents.
fn record(contents: &mut Contents, kind: &str, event: WatchEvent<Item>) -> bool {
    match event {
        WatchEvent::Applied(item) => return contents.upsert(item),
        WatchEvent::Deleted(item) => return contents.remove(&item),
        WatchEvent::Reset { items, .. } => {
            contents.clear(kind);
            for item in items {
                contents.upsert(item);
            }
        }
        WatchEvent::Broken(error) => {
            // After an outage, the last objects stay in sight with an unknown state.
            if error.is_forbidden() {
                contents.clear(kind);
            }
            contents.fail(kind, &error.fault.to_string());
        }
    }
    true
}
