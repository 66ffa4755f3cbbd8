//! Reverts drift in the objects of instances, with or without the hub.
//!
//! The hub stores the objects of each instance in a Secret on the cluster ([`kogge_sync::applied`]).
//! This file watches these Secrets and the metadata of their objects, and keeps only keys in memory.
//! `restore` compares an object with its manifest, and applies it. Only `abandoned` deletes objects.

mod abandoned;
mod restore;

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt as _, stream};
use kogge_client::{
    Client, DeleteOptions, Error,
    watch::{Scope, WatchEvent, watch_as},
};
use kogge_model::{ObjectKey, Resource, backoff::Backoff, object, well_known::SYSTEM_NAMESPACE};
use kogge_sync::{
    abandoned::PREFIX,
    applied::{AppliedSet, LABEL},
    canonical,
    gate::Change,
};
use serde_json::{Value, json};
use tokio::{
    sync::mpsc,
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, sleep_until},
};

use crate::{
    Config, Namespaces,
    heal_backoff::HealBackoff,
    link::{Drift, Report},
    times::Times,
};

/// The time in which further changes of an object lead to the same check.
const GATHER: Duration = Duration::from_millis(100);
/// The wait of an agent whose role lacks the Secrets.
const AFTER_DENIAL: Duration = Duration::from_mins(1);
/// The time between two checks whether an abandoned object is empty.
const SWEEP: Duration = Duration::from_secs(30);
/// The waits after a failed check. An object may wait for its namespace or its kind.
const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_mins(5));

/// The apiVersion and the kind of a watch, and the label that its objects have.
type Watched = (String, String, &'static str);
/// An object's key, and a hash that changes with all but its status.
type Seen = (ObjectKey, String);
/// The name of a Secret, and its objects.
type Listed = (String, Vec<(ObjectKey, Watched)>);

struct Tracked {
    watched: Watched,
    seen: String,
    due: Option<Instant>,
    failures: u32,
    repairs: HealBackoff,
}

impl Tracked {
    fn check_soon(&mut self) {
        let now = Instant::now();
        self.due.get_or_insert(now + self.repairs.wait(now).unwrap_or(GATHER));
    }

    /// `seen` is empty for a missing object.
    fn observe(&mut self, seen: &str) {
        if self.seen != seen || seen.is_empty() {
            seen.clone_into(&mut self.seen);
            self.check_soon();
        }
    }
}

/// The objects of each Secret.
#[derive(Default)]
struct Sets(BTreeMap<String, BTreeMap<ObjectKey, Tracked>>);

impl Sets {
    fn on_secret(&mut self, event: WatchEvent<Listed>) {
        match event {
            WatchEvent::Reset { items, .. } => {
                self.0.retain(|name, _| items.iter().any(|it| it.0 == *name));
                for it in items {
                    self.upsert(it);
                }
            }
            WatchEvent::Applied(listed) => self.upsert(listed),
            WatchEvent::Deleted((name, _)) => drop(self.0.remove(&name)),
            WatchEvent::Broken(_) => {}
        }
    }

    fn upsert(&mut self, (name, objects): Listed) {
        let mut before = self.0.remove(&name).unwrap_or_default();
        let track = |(key, watched): (ObjectKey, Watched)| {
            let repairs = before.remove(&key).map(|it| it.repairs).unwrap_or_default();
            let mut tracked =
                Tracked { watched, seen: String::new(), due: None, failures: 0, repairs };
            tracked.check_soon();
            (key, tracked)
        };
        self.0.insert(name, objects.into_iter().map(track).collect());
    }

    fn on_object(&mut self, watched: &Watched, event: WatchEvent<Seen>) {
        let (key, seen) = match event {
            WatchEvent::Reset { items, .. } => {
                let listed: BTreeMap<_, _> = items.into_iter().collect();
                for (key, tracked) in
                    self.0.values_mut().flatten().filter(|it| it.1.watched == *watched)
                {
                    tracked.observe(listed.get(key).map_or("", String::as_str));
                }
                return;
            }
            WatchEvent::Applied(it) => it,
            WatchEvent::Deleted((key, _)) => (key, String::new()),
            WatchEvent::Broken(_) => return,
        };
        self.0.values_mut().filter_map(|it| it.get_mut(&key)).for_each(|it| it.observe(&seen));
    }

    fn all(&self) -> impl Iterator<Item = &Tracked> {
        self.0.values().flat_map(BTreeMap::values)
    }

    fn abandoned(&self) -> impl Iterator<Item = &String> {
        self.0.keys().filter(|it| it.starts_with(PREFIX))
    }

    async fn sweep(&self, config: &Config, times: &Times) {
        let answer = times.ask(&config.cluster, (config.now)(), Change::Removal);
        let Some(pass) = answer.ok().filter(|_| times.is_known()) else { return };
        for name in self.abandoned() {
            if let Err(error) = abandoned::check(&config.client, name, pass).await {
                tracing::debug!(
                    kind = "Secret",
                    name,
                    error = error.chain(),
                    "could not check an abandoned object"
                );
            }
        }
    }

    async fn check_due(&mut self, config: &Config) {
        for (secret, objects) in &mut self.0 {
            let now = Instant::now();
            let is_due = |tracked: &Tracked| tracked.due.is_some_and(|it| it <= now);
            if !objects.values().any(is_due) {
                continue;
            }
            let stored = restore::read(&config.client, secret).await;
            for (key, tracked) in objects.iter_mut().filter(|it| is_due(it.1)) {
                let checked = match &stored {
                    Ok(Some(set)) => {
                        set.restore(&config.client, key).await.map_err(|it| it.chain())
                    }
                    Ok(None) => Ok(None),
                    Err(error) => Err(error.chain()),
                };
                record(config, (key, tracked), checked);
            }
        }
    }
}

/// `checked` has the instance and the drift, if there was any.
fn record(
    config: &Config,
    (key, tracked): (&ObjectKey, &mut Tracked),
    checked: Result<Option<(ObjectKey, String)>, String>,
) {
    let (cluster, now) = (&config.cluster, Instant::now());
    match checked {
        Ok(repaired) => {
            (tracked.due, tracked.failures) = (None, 0);
            let Some((owner, change)) = repaired else { return };
            tracked.repairs.record(now);
            tracing::info!(cluster, object = %key, reason = change, "restored an object of an instance");
            let (at, what) = ((config.now)(), format!("{key}: {change}"));
            config.link.report(Report::Drift(Drift { key: owner, at, what, stays: false }));
        }
        Err(error) => {
            let error = kogge_sync::secrets::without_values(key, error);
            tracing::debug!(cluster, object = %key, error, "could not restore an object");
            tracked.due = Some(now + RETRY.after(tracked.failures));
            tracked.failures = tracked.failures.saturating_add(1);
        }
    }
}

/// Never returns. An agent for some namespaces has no right to the Secrets, and does nothing.
pub(crate) async fn repair(config: &Config, namespaces: &Namespaces, times: &Times) {
    if namespaces.is_limited() {
        return std::future::pending().await;
    }
    let scope = Scope {
        namespace: SYSTEM_NAMESPACE.into(),
        label_selector: LABEL.into(),
        ..Scope::default()
    };
    let watch = || watch_as(config.client.clone(), Resource::secrets(), scope.clone(), listed);
    let mut secrets = watch().boxed();
    let (send, mut events) = mpsc::channel(256);
    let (mut sets, mut tasks) = (Sets::default(), JoinSet::new());
    let mut watches: BTreeMap<Watched, AbortHandle> = BTreeMap::new();
    let mut next_sweep = Instant::now();
    loop {
        let next = sets.all().filter_map(|it| it.due).min();
        tokio::select! {
            Some(event) = secrets.next() => {
                if matches!(&event, WatchEvent::Broken(error) if error.is_forbidden()) {
                    secrets = stream::once(sleep(AFTER_DENIAL)).flat_map(|()| watch()).boxed();
                }
                sets.on_secret(event);
                for (_, task) in watches.extract_if(.., |id, _| sets.all().all(|it| it.watched != *id)) {
                    task.abort();
                }
                for Tracked { watched, .. } in sets.all() {
                    let start = || tasks.spawn(follow(config.client.clone(), watched.clone(), send.clone()));
                    watches.entry(watched.clone()).or_insert_with(start);
                }
            }
            Some((watched, event)) = events.recv() => sets.on_object(&watched, event),
            Some(_) = tasks.join_next() => {}
            () = sleep_until(next_sweep), if sets.abandoned().next().is_some() => {
                Box::pin(sets.sweep(config, times)).await;
                next_sweep = Instant::now() + SWEEP;
            }
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {
                sets.check_due(config).await;
            }
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "the signature of a watch's conversion")]
fn listed(secret: Value) -> Listed {
    let name = object::name(&secret).to_owned();
    let Some(set) = AppliedSet::of_secret(&secret) else {
        if !name.starts_with(PREFIX) {
            tracing::warn!(kind = "Secret", name, "could not read the objects of an instance");
        }
        return (name, Vec::new());
    };
    let entry = |manifest: &Value| {
        let [version, kind] =
            ["/apiVersion", "/kind"].map(|it| object::text(manifest, it).to_owned());
        (ObjectKey::of(manifest), (version, kind, set.label()))
    };
    (name, set.objects.iter().map(|it| entry(&it.manifest)).collect())
}

async fn follow(client: Client, watched: Watched, send: mpsc::Sender<(Watched, WatchEvent<Seen>)>) {
    let mut backoff = RETRY;
    let resource = loop {
        match client.resource(&watched.0, &watched.1).await {
            Ok(found) => break found,
            Err(_) => sleep(backoff.next_wait()).await,
        }
    };
    let scope = Scope { label_selector: watched.2.into(), metadata_only: true, ..Scope::default() };
    let mut events = watch_as(client, resource, scope, seen).boxed();
    while let Some(event) = events.next().await
        && send.send((watched.clone(), event)).await.is_ok()
    {}
}

#[expect(clippy::needless_pass_by_value, reason = "the signature of a watch's conversion")]
fn seen(live: Value) -> Seen {
    let metadata = &live["metadata"];
    let writes = object::items(&live, "/metadata/managedFields").iter();
    let writes: Vec<_> = writes.filter(|it| it["subresource"] != "status").collect();
    // Two writes of one manager within a second have equal entries.
    let version = metadata.get("generation").unwrap_or(&metadata["resourceVersion"]);
    let content =
        json!([metadata["uid"], version, metadata["labels"], metadata["annotations"], writes]);
    (ObjectKey::of(&live), canonical::hash(content.to_string().as_bytes()))
}

/// Deletes the Secrets, so that no later agent restores these objects.
pub(crate) async fn forget(client: &Client) -> Result<(), Error> {
    let secrets = Resource::secrets();
    let all = match client.list(&secrets, SYSTEM_NAMESPACE, LABEL).await {
        Err(error) if error.is_forbidden() => return Ok(()),
        listed => listed?,
    };
    for it in &all {
        match client
            .delete(&secrets, SYSTEM_NAMESPACE, object::name(it), &DeleteOptions::default())
            .await
        {
            Err(error) if !error.is_not_found() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
