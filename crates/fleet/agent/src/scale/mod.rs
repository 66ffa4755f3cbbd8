//! The node autoscaler of one cluster: adds nodes for pending pods and removes unneeded ones.
//!
//! The rules are in `kogge_autoscale`. Reading order: [`groups`] (node groups and their new nodes),
//! [`report`] (the status for the hub), [`effects`] (writes to the cluster), this file (the loop).

mod effects;
mod groups;
mod report;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{FutureExt as _, StreamExt as _};
use jiff::Timestamp;
use kogge_api::kind::NODE_GROUP;
use kogge_autoscale::{Observed, Plan, decide, is_draining};
use kogge_client::{
    Client,
    watch::{Scope, watch},
};
use kogge_model::{Node, Resources};
use serde_json::Value;
use tokio::{sync::watch as channel, time::Instant};

use self::{
    groups::{Assignments, Groups, History, Supply},
    report::LastReport,
};
use crate::{
    config::Config,
    link::{FreeCapacity, HubLink},
    meter::Meter,
    view::View,
};

/// The specs of ClusterAutoscalers, by name.
pub(crate) type Autoscalers = BTreeMap<String, Value>;

/// Wait that merges a burst of events into one round.
const DEBOUNCE: Duration = Duration::from_millis(300);

/// Interval of rounds without events while nodes come or go.
const BUSY_INTERVAL: Duration = Duration::from_secs(2);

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
    groups: Groups,
    history: History,
    /// By autoscaler.
    last_reports: BTreeMap<String, LastReport>,
}

impl NodeScaler {
    pub fn new(
        config: &Config,
        view: View,
        autoscalers: channel::Receiver<Option<Autoscalers>>,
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
            groups: Groups::default(),
            history: History::default(),
            last_reports: BTreeMap::new(),
        }
    }

    /// Scales while an autoscaler covers the cluster. Never returns.
    pub async fn run(mut self) {
        loop {
            let covered = self.autoscalers.borrow_and_update().as_ref().map(|it| !it.is_empty());
            if covered == Some(true) {
                self.scale().await;
                self.meter.update_autoscalers(BTreeMap::clear);
                if self.autoscalers.has_changed().is_ok() {
                    continue;
                }
            } else if covered == Some(false) && !self.stand_down().await {
                tokio::select! {
                    Ok(()) = self.autoscalers.changed() => {}
                    () = tokio::time::sleep(BUSY_INTERVAL) => {}
                }
                continue;
            }
            if self.autoscalers.changed().await.is_err() {
                // The agent is stopping and drops this future.
                return std::future::pending().await;
            }
        }
    }

    /// Scales until no autoscaler remains.
    async fn scale(&mut self) {
        let resource = NODE_GROUP.resource();
        let mut events = Box::pin(watch(self.client.clone(), resource, Scope::default()));
        let mut changes = self.view.changes();
        let mut next = Instant::now();
        loop {
            tokio::select! {
                Some(event) = events.next() => self.groups.update(&self.cluster, event),
                Ok(()) = changes.changed() => {}
                changed = self.autoscalers.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                () = tokio::time::sleep_until(next) => {}
            }
            tokio::time::sleep(DEBOUNCE).await;
            while let Some(Some(event)) = events.next().now_or_never() {
                self.groups.update(&self.cluster, event);
            }
            changes.mark_unchanged();
            let Some(autoscalers) = self.autoscalers.borrow_and_update().clone() else { return };
            if autoscalers.is_empty() {
                return;
            }
            let busy = self.round(&autoscalers).await;
            next = Instant::now() + if busy { BUSY_INTERVAL } else { IDLE_INTERVAL };
        }
    }

    /// Runs the decision once for each autoscaler. Returns whether nodes come or go.
    async fn round(&mut self, autoscalers: &Autoscalers) -> bool {
        let Some((mut nodes, pods)) = self.view.cluster() else { return false };
        groups::wait_for_taints(&mut nodes);
        let now = (self.now)();
        self.last_reports.retain(|name, _| autoscalers.contains_key(name));
        self.meter.update_autoscalers(|it| it.retain(|name, _| autoscalers.contains_key(name)));
        if let Some(why) = self.groups.forbidden().map(str::to_owned) {
            for name in autoscalers.keys() {
                self.report(name, report::groups_forbidden(&self.cluster, &nodes, &why));
            }
            self.view.set_growth(Vec::new());
            return false;
        }
        let mut growth = Vec::new();
        let mut busy = false;
        let mut assignments = Assignments::default();
        for (name, spec) in autoscalers {
            let spec = match report::spec(spec) {
                Ok(spec) => spec,
                Err(message) => {
                    self.report(name, report::invalid_spec(&self.cluster, message));
                    continue;
                }
            };
            let Some(supply) = self.supply(&nodes, now).await else { return true };
            let last = self.last_reports.entry(name.clone()).or_default();
            last.max_available = spec.max_available;
            let unneeded_since = last.unneeded_since.clone();
            let selector = spec.node_selector.clone();
            let mut observed = Observed {
                now,
                spec,
                nodes: nodes.clone(),
                coming: supply.coming,
                pods: pods.clone(),
                groups: supply.groups,
                unneeded_since,
                long_unready: self.history.long_unready(now),
            };
            let overlap = assignments.exclude(&mut observed);
            let mut plan = decide(&observed);
            assignments.assign(name, selector, &plan);
            plan.reasons.extend(overlap);
            busy |= !observed.coming.is_empty()
                || !plan.effects.is_empty()
                || !plan.unneeded_since.is_empty();
            growth.extend(groups::growth(&observed, &plan));
            self.apply(name, plan).await;
        }
        self.view.set_growth(merge(growth));
        // The autoscaler of such a node was deleted or selects other nodes now.
        let unmanaged = |it: &&Node| is_draining(it) && assignments.owner(it).is_none();
        self.uncordon(nodes.iter().filter(unmanaged)).await;
        busy
    }

    /// Returns whether all nodes were uncordoned.
    async fn uncordon<'a>(&self, nodes: impl Iterator<Item = &'a Node>) -> bool {
        let mut done = true;
        for node in nodes {
            if let Err(error) = effects::uncordon(&self.client, &node.name).await {
                tracing::warn!(
                    cluster = self.cluster,
                    error = error.chain(),
                    "could not uncordon a node"
                );
                done = false;
            }
        }
        done
    }

    /// Returns the node groups and their new nodes. Cancels requests for nodes that did not arrive.
    /// `None` until the groups are listed.
    async fn supply(&mut self, nodes: &[Node], now: Timestamp) -> Option<Supply> {
        let supply = self.groups.supply(nodes, now, &mut self.history)?;
        for failed in &supply.failed {
            tracing::info!(
                cluster = self.cluster,
                group = failed.group,
                "requested nodes did not arrive"
            );
            let done = effects::resize(&self.client, &mut self.groups, &failed.group, failed.to);
            match done.await {
                Ok(()) => self.meter.count_scaling(|it| it.timed_out += 1),
                Err(error) => tracing::warn!(
                    cluster = self.cluster,
                    error = error.chain(),
                    "could not cancel the request for nodes"
                ),
            }
        }
        Some(supply)
    }

    async fn apply(&mut self, name: &str, plan: Plan) {
        let mut summary = report::summary(&self.cluster, &plan);
        let events =
            effects::apply(&self.client, &mut self.groups, &plan.effects, &self.meter).await;
        summary.events.extend(events);
        self.last_reports.entry(name.to_owned()).or_default().unneeded_since = plan.unneeded_since;
        self.report(name, summary);
    }

    fn report(&mut self, name: &str, summary: report::Summary) {
        let last = self.last_reports.entry(name.to_owned()).or_default();
        let gauges = last.gauges(&summary);
        self.meter.update_autoscalers(|it| _ = it.insert(name.to_owned(), gauges));
        if let Some(report) = last.update(name, summary) {
            self.link.report(report);
        }
    }

    /// Uncordons all draining nodes, because no autoscaler remains. Returns `false` if it has to be
    /// repeated.
    async fn stand_down(&mut self) -> bool {
        self.last_reports.clear();
        self.history = History::default();
        self.view.set_growth(Vec::new());
        let Some((nodes, _)) = self.view.cluster() else { return false };
        self.uncordon(nodes.iter().filter(|it| is_draining(it))).await
    }
}

/// Merges entries with the same free resources.
fn merge(capacity: Vec<FreeCapacity>) -> Vec<FreeCapacity> {
    let mut merged: BTreeMap<Resources, u32> = BTreeMap::new();
    for it in capacity {
        *merged.entry(it.free).or_default() += it.nodes;
    }
    merged.into_iter().map(|(free, nodes)| FreeCapacity { free, nodes }).collect()
}
