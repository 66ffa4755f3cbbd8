//! The node autoscaler of one cluster: adds nodes for waiting pods and removes unneeded ones.
//!
//! The rules are in `kogge_autoscale`. Reading order: [`watched`] (the input besides nodes and
//! pods), [`stored`] (the memory on the cluster), [`effects`] and [`pod_events`] (writes to the
//! cluster), [`report`] (the status for the hub), this file (the loop).

mod effects;
mod pod_events;
mod report;
mod stored;
#[cfg(test)]
mod tests;
mod watched;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{Stream, StreamExt as _};
use jiff::Timestamp;
use kogge_autoscale::{Observed, Plan, Spec, decide, fleet::Outlook, is_marked};
use kogge_client::Client;
use kogge_sync::gate::Change;
use serde_json::Value;
use tokio::{
    sync::watch as channel,
    time::{Instant, sleep_until},
};

use self::{
    effects::{Applied, Unreleased},
    pod_events::Wanted,
    report::{LastReport, Summary},
    stored::Stored,
    watched::{Event, Watched},
};
use crate::{config::Config, link::HubLink, meter::Meter, times::Times, view::View};

/// The specs of ClusterAutoscalers, by name.
pub(crate) type Autoscalers = BTreeMap<String, Value>;

/// A round starts after this time without a change, and at the latest after the second one. So the
/// pods of one rollout share a plan.
const QUIET_TIME: Duration = Duration::from_millis(200);
const BATCH_TIME: Duration = Duration::from_millis(700);

/// Interval of rounds without events while a timer runs.
const BUSY_INTERVAL: Duration = Duration::from_secs(1);

/// Interval of rounds without events otherwise.
const IDLE_INTERVAL: Duration = Duration::from_secs(15);

pub(crate) struct NodeScaler {
    client: Client,
    link: Arc<dyn HubLink>,
    now: fn() -> Timestamp,
    cluster: String,
    view: View,
    meter: Arc<Meter>,
    /// `None` until the hub has sent them.
    autoscalers: channel::Receiver<Option<Autoscalers>>,
    times: Times,
    watched: Watched,
    stored: Stored,
    pod_events: channel::Sender<Arc<Wanted>>,
    /// By autoscaler.
    last_reports: BTreeMap<String, LastReport>,
}

/// The result of a round for the loop.
enum Next {
    /// Another round after this time, or after a change.
    Round(Duration),
    /// No autoscaler remains, and no node has its marks.
    Stop,
}

impl NodeScaler {
    pub fn new(
        config: &Config,
        view: View,
        autoscalers: channel::Receiver<Option<Autoscalers>>,
        times: Times,
        meter: Arc<Meter>,
    ) -> Self {
        Self {
            client: config.client.clone(),
            link: config.link.clone(),
            now: config.now,
            cluster: config.cluster.clone(),
            view,
            meter,
            autoscalers,
            times,
            watched: Watched::default(),
            stored: Stored::default(),
            pod_events: channel::Sender::default(),
            last_reports: BTreeMap::new(),
        }
    }

    /// Scales while an autoscaler covers the cluster. Never returns.
    pub async fn run(mut self) {
        if self.client.is_read_only() {
            return self.follow_hub().await;
        }
        let events = pod_events::write(self.client.clone(), self.now, self.pod_events.subscribe());
        tokio::join!(events, self.follow_hub());
    }

    async fn follow_hub(&mut self) {
        loop {
            let covered = self.autoscalers.borrow_and_update().as_ref().map(|it| !it.is_empty());
            if covered == Some(true) {
                self.scale().await;
            } else if covered == Some(false) {
                self.view.set_outlook(Outlook::default());
                let Some((nodes, pods)) = self.view.cluster() else {
                    tokio::time::sleep(BUSY_INTERVAL).await;
                    continue;
                };
                // The rounds take the marks of a deleted autoscaler back.
                let has_released = pods.into_iter().any(|it| it.released_at.is_some());
                if nodes.into_iter().any(|it| is_marked(&it)) || has_released {
                    self.scale().await;
                }
            }
            if self.autoscalers.changed().await.is_err() {
                // The agent is stopping and drops this future.
                return std::future::pending().await;
            }
        }
    }

    /// Runs rounds until no autoscaler remains, or the hub has to send them again.
    async fn scale(&mut self) {
        let mut events = watched::watch_all(&self.client);
        let mut changes = self.view.changes();
        let mut earliest = Instant::now();
        let mut latest = Instant::now();
        loop {
            self.wait(&mut events, &mut changes, latest).await;
            let end = Instant::now() + BATCH_TIME;
            while Instant::now() < end.max(earliest) {
                let quiet = (Instant::now() + QUIET_TIME).min(end).max(earliest);
                if !self.wait(&mut events, &mut changes, quiet).await {
                    break;
                }
            }
            changes.mark_unchanged();
            let Some(autoscalers) = self.autoscalers.borrow_and_update().clone() else { break };
            let mut planning = Duration::ZERO;
            let Next::Round(interval) = self.round(&autoscalers, &mut planning).await else {
                break;
            };
            // Planning takes at most a third of one core.
            earliest = Instant::now() + 2 * planning;
            latest = Instant::now() + interval;
        }
        self.pod_events.send_replace(Arc::default());
        self.meter.update_autoscalers(BTreeMap::clear);
        (self.watched, self.stored) = Default::default();
    }

    /// Waits for a change that matters, or until the deadline. Returns whether one has come.
    async fn wait(
        &mut self,
        events: &mut (impl Stream<Item = Event> + Unpin),
        changes: &mut channel::Receiver<()>,
        deadline: Instant,
    ) -> bool {
        loop {
            tokio::select! {
                Some(event) = events.next() => {
                    if self.watched.update(&self.cluster, event) {
                        return true;
                    }
                }
                Ok(()) = changes.changed() => return true,
                Ok(()) = self.autoscalers.changed() => return true,
                () = sleep_until(deadline) => return false,
            }
        }
    }

    /// Observes, decides and applies once. Sets `planning` to the time that the decision took.
    async fn round(&mut self, autoscalers: &Autoscalers, planning: &mut Duration) -> Next {
        self.last_reports.retain(|name, _| autoscalers.contains_key(name));
        self.meter.update_autoscalers(|it| it.retain(|name, _| autoscalers.contains_key(name)));
        let Some(observed) = self.observe(autoscalers).await else {
            return Next::Round(BUSY_INTERVAL);
        };
        let is_read_only = self.client.is_read_only();
        let start = Instant::now();
        // A large cluster takes a while, which must not delay the agent's other work.
        let planned = tokio::task::spawn_blocking(move || {
            let mut plan = decide(&observed);
            if is_read_only {
                // The marks of an earlier autoscaler stay.
                plan.effects.clear();
            }
            (
                Wanted::of(&observed, &plan),
                Outlook::of(&observed, &plan),
                observed.autoscalers,
                plan,
            )
        });
        let Ok((wanted, outlook, specs, plan)) = planned.await else {
            return Next::Round(IDLE_INTERVAL);
        };
        *planning = start.elapsed();
        let is_busy = plan.is_busy || !plan.effects.is_empty();
        let is_done = autoscalers.is_empty() && plan.effects.is_empty();
        self.apply(&specs, plan).await;
        self.view.set_outlook(outlook);
        self.pod_events.send_replace(wanted.into());
        if is_done {
            self.stored.delete(&self.client).await;
            return Next::Stop;
        }
        Next::Round(if is_busy { BUSY_INTERVAL } else { IDLE_INTERVAL })
    }

    /// Returns `None` while a list is missing or outdated. Reports the autoscalers that cannot run.
    async fn observe(&mut self, autoscalers: &Autoscalers) -> Option<Observed> {
        let objects = self.watched.objects()?;
        let memory = self.stored.load(&self.client, &self.cluster).await?;
        let (nodes, pods) = self.view.cluster()?;
        let mut specs = BTreeMap::new();
        for (name, message) in autoscalers {
            match (Spec::read(message), self.watched.groups_refused()) {
                (Err(error), _) => {
                    self.report(name, None, report::invalid_spec(&self.cluster, error));
                }
                (Ok(spec), _) if self.client.is_read_only() && !spec.only_reports => {}
                (Ok(spec), Some(why)) if !spec.only_reports => {
                    let summary = report::groups_forbidden(&self.cluster, &nodes, why);
                    self.report(name, spec.max_available, summary);
                }
                (Ok(mut spec), _) => {
                    let answer = self.times.ask(&self.cluster, (self.now)(), Change::Eviction);
                    spec.evictions_wait = answer.err().map(|wait| wait.message().text);
                    specs.insert(name.clone(), spec);
                }
            }
        }
        let now = (self.now)();
        let others = self.view.others();
        Some(Observed { now, autoscalers: specs, nodes, pods, objects, others, memory })
    }

    async fn apply(&mut self, specs: &BTreeMap<String, Spec>, plan: Plan) {
        // An autoscaler that cannot run for the moment keeps its timers.
        let is_complete = !specs.is_empty() || self.last_reports.is_empty();
        let forbidden = plan.memory.forbidden_namespaces();
        if is_complete {
            self.stored.save(&self.client, &self.cluster, plan.memory).await;
        }
        let Applied { mut events, refused, unreleased } =
            effects::apply(&self.client, &mut self.watched, &plan.effects, &self.meter).await;
        for (group, error) in refused {
            self.stored.change(|memory| memory.pause_group(&group, (self.now)(), &error));
        }
        for Unreleased { pod, error, lacks_right } in unreleased {
            self.stored.change(|it| it.refuse_release(&pod, (self.now)(), &error, lacks_right));
        }
        let mut lacking = Vec::new();
        for namespace in forbidden {
            if effects::may_release(&self.client, &namespace).await == Some(true) {
                self.stored.change(|memory| memory.allow_releases(&namespace));
            } else {
                lacking.push(format!("patch pods in {namespace}"));
            }
        }
        for (name, mut outcome) in plan.outcomes {
            let protects = specs.get(&name).is_some_and(|it| it.protects_lone_pods);
            let refused = self.watched.refused(protects).chain(self.stored.refused());
            let refused = refused.chain(lacking.iter().filter(|_| protects).cloned());
            outcome.reasons.extend(report::rights_missing(refused));
            let mut summary = report::summary(&self.cluster, outcome);
            summary.events.extend(events.remove(&Some(name.clone())).unwrap_or_default());
            self.report(&name, specs.get(&name).and_then(|it| it.max_available), summary);
        }
        for event in events.into_values().flatten().filter(|it| it.warning) {
            tracing::warn!(
                cluster = self.cluster,
                error = event.message,
                "could not take back the marks of a drain"
            );
        }
    }

    fn report(&mut self, name: &str, max_available: Option<usize>, summary: Summary) {
        // Only the mode Report has savings. Its nodes would count twice, and cause alerts.
        let gauges = summary.counts.savings.is_none().then(|| summary.gauges(max_available));
        self.meter.update_autoscalers(|all| match gauges {
            Some(gauges) => _ = all.insert(name.to_owned(), gauges),
            None => _ = all.remove(name),
        });
        if let Some(report) =
            self.last_reports.entry(name.to_owned()).or_default().update(name, summary)
        {
            self.link.report(report);
        }
    }
}
