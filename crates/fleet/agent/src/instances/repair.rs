//! Reverts drift in the objects of instances, with or without the hub.
//!
//! The hub stores the objects of each instance in a Secret on the cluster. This file watches these
//! Secrets, and keeps only keys in memory. `restore` compares an object with its manifest, and applies it.

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt as _, stream};
use kogge_client::{
    Client, DeleteOptions, Error, Fault,
    watch::{Scope, WatchEvent, watch_as},
};
use kogge_model::{
    ObjectKey, Resource, backoff::Backoff, object, secrets::without_values,
    well_known::SYSTEM_NAMESPACE,
};
use kogge_sync::{
    abandoned::PREFIX,
    applied::{AppliedSet, LABEL},
    gate::{Change, Request},
    live::Fingerprint,
};
use serde_json::Value;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{
    abandoned, restore,
    watches::{self, User, Watched, Watches, is_absent},
};
use crate::{
    Config,
    heal_backoff::HealBackoff,
    link::{Drift, Report},
    times::Times,
};

/// The time in which further changes of an object lead to the same check.
const GATHER: Duration = Duration::from_millis(100);
/// The wait of an agent whose role lacks the Secrets.
const AFTER_DENIAL: Duration = Duration::from_mins(1);
/// The longest wait of a new agent for the paused namespaces. Without a hub it repairs all of them.
const FIRST_CONTACT: Duration = Duration::from_secs(10);
/// The time between two checks whether a pause has ended.
const WHILE_PAUSED: Duration = Duration::from_secs(2);
/// The time between two checks whether an abandoned object is empty.
const SWEEP: Duration = Duration::from_secs(30);
/// The waits after a failed check. An object may wait for its namespace or its kind.
const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_mins(1));
/// The hub learns of a refusal after so many attempts.
const ATTEMPTS: u32 = 2;
const INVALID: &str =
    "the cluster refuses it as invalid, for example because an immutable field differs";

/// The cluster's refusal for each object that cannot be restored.
pub(super) type Failures = BTreeMap<ObjectKey, String>;
type Seen = (ObjectKey, Fingerprint);
/// The name of a Secret, and its objects.
type Listed = (String, Vec<(ObjectKey, Watched)>);

struct Tracked {
    watched: Watched,
    seen: Option<Fingerprint>,
    due: Option<Instant>,
    failures: u32,
    refusal: Option<String>,
    repairs: HealBackoff,
}

impl Tracked {
    fn check_soon(&mut self) {
        let now = Instant::now();
        self.due.get_or_insert(now + self.repairs.wait(now).unwrap_or(GATHER));
    }

    /// `None` stands for a missing object.
    fn observe(&mut self, seen: Option<Fingerprint>) {
        if self.seen != seen || seen.is_none() {
            self.seen = seen;
            self.check_soon();
        }
    }

    /// `repaired` has the instance and the drift, if there was any.
    fn record_success(
        &mut self,
        config: &Config,
        key: &ObjectKey,
        repaired: Option<(ObjectKey, String)>,
    ) {
        self.due = None;
        self.failures = 0;
        self.refusal = None;
        let Some((owner, change)) = repaired else { return };
        self.repairs.record(Instant::now());
        tracing::info!(cluster = config.cluster, object = %key, reason = change, "restored an object of an instance");
        let at = (config.now)();
        let what = format!("{key}: {change}");
        config.link.report(Report::Drift(Drift { key: owner, at, what, stays: false }));
    }

    fn record_failure(
        &mut self,
        config: &Config,
        key: &ObjectKey,
        error: &Error,
        is_refusal: bool,
    ) {
        // The reason for an invalid object may quote its values, and any object may have a secret one.
        let is_invalid = matches!(error.fault, Fault::Invalid(_));
        let refusal = if is_invalid {
            INVALID.to_owned()
        } else {
            without_values(key, error.fault.to_string())
        };
        self.refusal = is_refusal.then_some(refusal);
        let error = without_values(key, error.chain());
        tracing::debug!(cluster = config.cluster, object = %key, error, "could not restore an object");
        self.due = Some(Instant::now() + RETRY.after(self.failures));
        self.failures = self.failures.saturating_add(1);
    }
}

/// The objects of each Secret.
#[derive(Default)]
struct Sets(BTreeMap<String, BTreeMap<ObjectKey, Tracked>>);

impl Sets {
    fn on_secret(&mut self, event: WatchEvent<Listed>) {
        match event {
            WatchEvent::Reset { items, .. } => {
                self.0.retain(|name, _| items.iter().any(|(listed, _)| listed == name));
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
                Tracked { watched, seen: None, due: None, failures: 0, refusal: None, repairs };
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
                    self.0.values_mut().flatten().filter(|(_, tracked)| tracked.watched == *watched)
                {
                    tracked.observe(listed.get(key).copied());
                }
                return;
            }
            WatchEvent::Applied((key, seen)) => (key, Some(seen)),
            WatchEvent::Deleted((key, _)) => (key, None),
            WatchEvent::Broken(_) => return,
        };
        self.0.values_mut().filter_map(|it| it.get_mut(&key)).for_each(|it| it.observe(seen));
    }

    fn all(&self) -> impl Iterator<Item = &Tracked> {
        self.0.values().flat_map(BTreeMap::values)
    }

    fn failures(&self) -> Failures {
        let lasting = self.0.values().flatten().filter(|(_, it)| it.failures >= ATTEMPTS);
        lasting.filter_map(|(key, it)| Some((key.clone(), it.refusal.clone()?))).collect()
    }

    fn abandoned(&self) -> impl Iterator<Item = &String> {
        self.0.keys().filter(|it| it.starts_with(PREFIX))
    }

    async fn sweep(&self, config: &Config, times: &Times) {
        let answer = times.ask(&config.cluster, (config.now)(), Change::Removal);
        let Some(pass) = answer.ok().filter(|_| times.is_known()) else { return };
        for name in self.abandoned() {
            if let Err(error) = abandoned::check(&config.client, name, &pass).await {
                tracing::debug!(
                    kind = "Secret",
                    name,
                    error = error.chain(),
                    "could not check an abandoned object"
                );
            }
        }
    }

    async fn check_due(&mut self, config: &Config, times: &Times) {
        let mut has_restored_basis = false;
        for (secret, objects) in &mut self.0 {
            let now = Instant::now();
            let is_due = |tracked: &Tracked| tracked.due.is_some_and(|it| it <= now);
            for (key, tracked) in objects.iter_mut().filter(|(_, it)| is_due(it)) {
                if times
                    .ask(&config.cluster, (config.now)(), Request::repair_in(&key.namespace))
                    .is_err()
                {
                    tracked.due = Some(now + WHILE_PAUSED);
                }
            }
            if !objects.values().any(is_due) {
                continue;
            }
            let stored = restore::read(&config.client, secret).await;
            for (key, tracked) in objects.iter_mut().filter(|(_, tracked)| is_due(tracked)) {
                match &stored {
                    Ok(Some(set)) => match set.restore(&config.client, key).await {
                        Ok(repaired) => {
                            has_restored_basis |=
                                repaired.is_some() && (key.is_namespace() || key.is_definition());
                            tracked.record_success(config, key, repaired);
                        }
                        Err(error) => {
                            tracked.record_failure(config, key, &error, is_refusal(&error));
                        }
                    },
                    Ok(None) => tracked.record_success(config, key, None),
                    Err(error) => tracked.record_failure(config, key, error, false),
                }
            }
        }
        // The objects of a Namespace or a definition have waited for it.
        let failed =
            self.0.values_mut().flat_map(BTreeMap::values_mut).filter(|it| it.failures > 0);
        for tracked in failed.filter(|_| has_restored_basis) {
            tracked.due = Some(Instant::now() + GATHER);
            tracked.failures = 0;
        }
    }
}

/// Whether the cluster has answered, and will not take the object.
fn is_refusal(error: &Error) -> bool {
    error.is_forbidden() || is_absent(error) || matches!(error.fault, Fault::Invalid(_))
}

/// Never returns.
pub(super) async fn run(
    config: &Config,
    times: &Times,
    watches: &Watches,
    mut changes: mpsc::UnboundedReceiver<watches::Change>,
    failures: &watch::Sender<Failures>,
) {
    drop(timeout(FIRST_CONTACT, times.changes().wait_for(Option::is_some)).await);
    let scope = Scope {
        namespace: SYSTEM_NAMESPACE.into(),
        label_selector: LABEL.into(),
        ..Scope::default()
    };
    let watch = || watch_as(config.client.clone(), Resource::secrets(), scope.clone(), listed);
    let mut secrets = watch().boxed();
    let mut sets = Sets::default();
    let mut next_sweep = Instant::now();
    loop {
        let found = sets.failures();
        failures.send_if_modified(|known| std::mem::replace(known, found) != *known);
        let next = sets.all().filter_map(|it| it.due).min();
        tokio::select! {
            Some(event) = secrets.next() => {
                if matches!(&event, WatchEvent::Broken(error) if error.is_forbidden()) {
                    secrets = stream::once(sleep(AFTER_DENIAL)).flat_map(|()| watch()).boxed();
                }
                sets.on_secret(event);
                watches.want(User::Repair, sets.all().map(|it| it.watched.clone()).collect());
            }
            Some((watched, event)) = changes.recv() => sets.on_object(&watched, event),
            () = sleep_until(next_sweep), if sets.abandoned().next().is_some() => {
                Box::pin(sets.sweep(config, times)).await;
                next_sweep = Instant::now() + SWEEP;
            }
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {
                sets.check_due(config, times).await;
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
