//! Reports the health of each instance for which the hub has sent a watchlist.
//!
//! A report has the stamp of its watchlist, and is sent only when all objects are known for that stamp.
//! So the hub never takes the health of an old version for that of a new one.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::flux::{Instance, LiveHealth, LiveObject};
use kogge_model::{ObjectKey, object};
use kogge_sync::{
    fault::{Availability, Fault},
    inventory,
    live::{Fingerprint, LiveReport, MAX_LISTED, Watchlist, may_vanish, owner_labels},
    ownership::is_custom,
};
use serde_json::Value;
use tokio::{
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::{Instant, sleep, sleep_until},
};

use super::{
    judge::{Rules, entry, is_listed},
    lookups::{Found, Lookups},
    repair::Failures,
    watches::{Kinds, State, User, Watched, Watches},
};
use crate::{
    Config,
    link::{Desired, Report},
    released::Released,
    view::View,
};

/// The time in which further changes lead to the same reports.
const GATHER: Duration = Duration::from_millis(200);
/// The time between two checks of an instance that is not healthy. Faults of pods appear with time alone.
const RECHECK: Duration = Duration::from_secs(2);
/// The kinds of the group `apps` that are found by their labels while a watchlist is open.
const WORKLOADS: [&str; 3] = ["DaemonSet", "Deployment", "StatefulSet"];

pub(super) struct Monitor<'a> {
    config: &'a Config,
    view: &'a View,
    watches: &'a Watches,
    failures: watch::Receiver<Failures>,
    instances: BTreeMap<ObjectKey, Monitored>,
    lookups: Lookups,
}

#[derive(Default)]
struct Monitored {
    list: Arc<Watchlist>,
    rules: Arc<Rules>,
    entries: BTreeMap<ObjectKey, Watched>,
    objects: BTreeMap<ObjectKey, Judged>,
    reported: Option<Arc<LiveReport>>,
    /// The hub has begun a new set, and has not sent this watchlist again.
    is_stale: bool,
}

/// An object with a status, and its verdict for that version and that fault of its pods.
#[derive(Default)]
struct Judged {
    json: Arc<str>,
    availability: Availability,
    fault: Option<Fault>,
    verdict: Option<LiveObject>,
}

/// The objects of an instance. `None` while one of them is not known.
type Objects = Option<Vec<(ObjectKey, Found)>>;

impl<'a> Monitor<'a> {
    pub fn new(
        config: &'a Config,
        view: &'a View,
        watches: &'a Watches,
        failures: watch::Receiver<Failures>,
    ) -> Self {
        let (instances, lookups) = Default::default();
        Self { config, view, watches, failures, instances, lookups }
    }

    /// Never returns.
    pub async fn run(mut self, mut desired: mpsc::UnboundedReceiver<Desired>) {
        let mut pods = self.view.changes();
        let mut next_check = None;
        loop {
            let mut messages = Vec::new();
            let next = next_check.into_iter().chain(self.lookups.next_due()).min();
            tokio::select! {
                Some(message) = desired.recv() => messages.push(message),
                () = self.watches.changed() => {}
                Ok(()) = pods.changed(), if !self.instances.is_empty() => {}
                Ok(()) = self.failures.changed() => {}
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            }
            sleep(GATHER).await;
            pods.mark_unchanged();
            messages.extend(std::iter::from_fn(|| desired.try_recv().ok()));
            if !messages.is_empty() {
                self.on_messages(messages).await;
            }
            self.lookups.request_due(&self.config.client).await;
            let is_settled = self.report().await;
            next_check = (!is_settled).then(|| Instant::now() + RECHECK);
        }
    }

    async fn on_messages(&mut self, messages: Vec<Desired>) {
        for message in messages {
            match message {
                Desired::Begin { .. } => {
                    self.instances.values_mut().for_each(|it| it.is_stale = true);
                }
                Desired::Complete => {
                    let stale = self.instances.extract_if(.., |_, it| it.is_stale);
                    for (owner, _) in stale {
                        self.config.link.report(Report::Instance { owner, report: None });
                    }
                }
                Desired::Watch { owner, list: Some(list) } => self.upsert(owner, list).await,
                Desired::Watch { owner, list: None } => {
                    self.instances.remove(&owner);
                    self.config.link.report(Report::Instance { owner, report: None });
                }
                _ => {}
            }
        }
        let mut watched = BTreeSet::new();
        for (owner, it) in &self.instances {
            watched.extend(it.entries.values().cloned());
            watched.extend(workload_kinds(owner).filter(|_| it.list.is_open));
        }
        self.watches.want(User::Health, watched);
        let is_needed =
            |key: &ObjectKey| self.instances.values().any(|it| it.entries.contains_key(key));
        self.lookups.retain(is_needed);
        for kind in self.watches.lock().all.values_mut() {
            kind.expired.retain(|key, _| is_needed(key));
        }
    }

    async fn upsert(&mut self, owner: ObjectKey, list: Arc<Watchlist>) {
        let [label, _] = owner_labels(&owner.kind);
        let it = self.instances.entry(owner).or_default();
        // The hub may have lost the last report.
        it.is_stale = false;
        it.reported = None;
        if it.list == list {
            return;
        }
        if (&it.list.rules, &it.list.fleet_rules) != (&list.rules, &list.fleet_rules) {
            let sources = list.clone();
            it.rules =
                spawn_blocking(move || Rules::compile(&sources)).await.unwrap_or_default().into();
            it.objects.values_mut().for_each(|judged| judged.verdict = None);
        }
        let entries = list.entries.iter().filter_map(|entry| {
            let key = inventory::key(entry)?;
            let api_version =
                format!("{}/{}", key.group, entry.v).trim_start_matches('/').to_owned();
            let watched = (api_version, key.kind.clone(), label);
            Some((key, watched))
        });
        it.entries = entries.collect();
        it.list = list.clone();
        let kinds = self.watches.lock();
        for (key, watched) in &it.entries {
            // A watch that starts after this line has the hub's last write.
            let has_listed =
                kinds.all.get(watched).is_some_and(|kind| !matches!(kind.state, State::Refused));
            if has_listed && (key.group == "apps" || key.group == "batch" || is_custom(&key.group))
            {
                self.lookups.refresh(key);
            }
        }
    }

    /// Sends the reports that have changed. Returns whether none can change with time alone.
    async fn report(&mut self) -> bool {
        let all = self.observe();
        let now = (self.config.now)();
        let objects = self.instances.values().flat_map(|it| &it.objects);
        let workloads = objects.filter(|(key, _)| object::workload_group(&key.kind).is_some());
        let workloads = workloads.map(|(key, it)| (key.clone(), it.availability));
        let faults = self.view.faults_of_instances(workloads.collect(), now);
        let failures = self.failures.borrow_and_update().clone();
        let mut is_settled = faults.is_empty();
        for ((owner, it), objects) in self.instances.iter_mut().zip(all) {
            let Some(objects) = objects else {
                is_settled = false;
                continue;
            };
            let report = it.judge(objects, &faults, &failures, now).await;
            let has_pods = |listed: &&LiveObject| !listed.images.is_empty();
            is_settled &= report
                .objects
                .iter()
                .filter(has_pods)
                .all(|listed| listed.health == LiveHealth::Healthy);
            if it.reported.as_deref() != Some(&report) {
                it.reported = Some(report.into());
                let owner = owner.clone();
                let report = it.reported.clone();
                self.config.link.report(Report::Instance { owner, report });
            }
        }
        is_settled
    }

    /// Finds the objects of each instance, and records their new versions.
    fn observe(&mut self) -> Vec<Objects> {
        let released = self.view.released().borrow().clone();
        let kinds = self.watches.lock();
        let observe = |(owner, it): (&ObjectKey, &mut Monitored)| {
            // Each object is asked for, so that the missing ones get their requests together.
            let found = it.entries.iter().map(|(key, watched)| {
                Some((key.clone(), self.lookups.find(kinds.all.get(watched)?, key)?))
            });
            let mut objects: Vec<_> = found.flatten().collect();
            if objects.len() < it.entries.len() {
                return None;
            }
            if it.list.is_open {
                let labelled = labelled(&kinds, owner, &self.config.cluster)?;
                objects
                    .extend(labelled.into_iter().filter(|(key, _)| !it.entries.contains_key(key)));
            }
            it.record(&objects, &released);
            Some(objects)
        };
        self.instances.iter_mut().map(observe).collect()
    }
}

impl Monitored {
    fn record(&mut self, objects: &[(ObjectKey, Found)], released: &Released) {
        let mut before = std::mem::take(&mut self.objects);
        for (key, found) in objects {
            let (Found::Object(seen) | Found::Expired(seen)) = found else { continue };
            let Some(mut json) = seen.json.clone() else { continue };
            if released.has(key) {
                let mut live = parse(&json);
                released.correct_object(&mut live);
                json = live.to_string().into();
            }
            let mut judged = before.remove(key).unwrap_or_default();
            if judged.json != json {
                judged.json = json;
                judged.verdict = None;
                if key.group == "apps" {
                    judged.availability = judged.availability.after(&parse(&judged.json));
                }
            }
            self.objects.insert(key.clone(), judged);
        }
    }

    async fn judge(
        &mut self,
        objects: Vec<(ObjectKey, Found)>,
        faults: &BTreeMap<ObjectKey, Fault>,
        failures: &Failures,
        now: Timestamp,
    ) -> LiveReport {
        let fingerprint = fingerprint(&objects);
        let mut listed = Vec::new();
        for (key, found) in objects {
            let mut judged = match found {
                Found::Object(_) => self.verdict(&key, faults.get(&key), now).await,
                Found::Expired(_) => match self.verdict(&key, None, now).await {
                    failed if failed.health == LiveHealth::Failed => failed,
                    _ => continue,
                },
                Found::Missing if self.list.is_changing || may_vanish(&key) => continue,
                Found::Missing => entry(&key, LiveHealth::ObjectMissing, "it does not exist"),
                Found::Forbidden(why) => entry(&key, LiveHealth::NotReported, &why),
                Found::Failed(why) => entry(&key, LiveHealth::ReportPending, &why),
            };
            if let Some(why) =
                failures.get(&key).filter(|_| judged.health < LiveHealth::RepairFailed)
            {
                let failed = entry(
                    &key,
                    LiveHealth::RepairFailed,
                    &format!("the agent cannot restore it: {why}"),
                );
                judged.health = failed.health;
                judged.message = failed.message;
            }
            listed.extend(is_listed(&key, &judged).then_some(judged));
        }
        listed.sort_by(|a, b| (b.health, &a.id).cmp(&(a.health, &b.id)));
        listed.truncate(MAX_LISTED);
        LiveReport { stamp: self.list.stamp.clone(), objects: listed, fingerprint }
    }

    async fn verdict(
        &mut self,
        key: &ObjectKey,
        fault: Option<&Fault>,
        now: Timestamp,
    ) -> LiveObject {
        let Some(it) = self.objects.get_mut(key) else {
            return entry(key, LiveHealth::Healthy, "");
        };
        if let Some(known) = it.verdict.as_ref().filter(|_| it.fault.as_ref() == fault) {
            return known.clone();
        }
        it.fault = fault.cloned();
        let rules = self.rules.clone();
        let live = parse(&it.json);
        let fault = it.fault.clone();
        let judge = move || rules.judge(&live, fault.as_ref(), now);
        let verdict = if self.rules.is_own(key) {
            let failed = |_| entry(key, LiveHealth::Unjudged, "its rule could not be evaluated");
            spawn_blocking(judge).await.unwrap_or_else(failed)
        } else {
            judge()
        };
        it.verdict.insert(verdict).clone()
    }
}

fn fingerprint(objects: &[(ObjectKey, Found)]) -> Option<Fingerprint> {
    let mut each = Vec::new();
    for (_, found) in objects {
        match found {
            Found::Object(seen) => each.push(seen.fingerprint),
            Found::Expired(_) | Found::Missing => {}
            Found::Forbidden(_) | Found::Failed(_) => return None,
        }
    }
    Some(Fingerprint::of_all(each))
}

fn parse(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_default()
}

fn workload_kinds(owner: &ObjectKey) -> impl Iterator<Item = Watched> + use<> {
    let [label, _] = owner_labels(&owner.kind);
    WORKLOADS.into_iter().map(move |kind| ("apps/v1".to_owned(), kind.to_owned(), label))
}

/// The workloads that have the labels of an instance.
fn labelled(kinds: &Kinds, owner: &ObjectKey, cluster: &str) -> Objects {
    let [name, namespace] = owner_labels(&owner.kind);
    let plain = owner.name.strip_suffix(&Instance::name_on_hub("", cluster))?;
    // Labels are the only place with these texts, since annotations are not kept.
    let marks =
        [format!(r#""{name}":"{plain}""#), format!(r#""{namespace}":"{}""#, owner.namespace)];
    let mut found = Vec::new();
    for id in workload_kinds(owner) {
        let kind = kinds.all.get(&id).filter(|it| !matches!(it.state, State::Listing))?;
        for (key, seen) in &kind.objects {
            if seen.json.as_ref().is_some_and(|json| marks.iter().all(|it| json.contains(it))) {
                found.push((key.clone(), Found::Object(seen.clone())));
            }
        }
    }
    Some(found)
}
