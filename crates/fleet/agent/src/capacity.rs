//! Reports the state of the cluster: readiness, served APIs, free capacity and faults of pods.

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_api::reason;
use kogge_client::Client;
use tokio::{sync::watch, time::Instant};

use crate::{
    config::Config,
    link::{ClusterState, HubLink, Report, Unready},
    probe,
    times::Times,
    view::View,
};

/// Interval between probes of a cluster that answers.
const PROBE: Duration = Duration::from_secs(5);

/// Interval between probes after a failure.
const PROBE_FAILED: Duration = Duration::from_secs(1);

/// Wait that merges a burst of changes into one report.
const DEBOUNCE: Duration = Duration::from_secs(1);

/// Consecutive failed probes after which the cluster is reported as not ready.
const FAILURES: u32 = 2;

/// Probes between two discoveries. The served kinds rarely change.
const DISCOVER_EVERY: u32 = 6;

/// Wait between a change of a CustomResourceDefinition and the discovery of its kind.
const AFTER_DEFINITION: Duration = Duration::from_millis(250);

/// Probes with a discovery after such a change. An API server may list the kind a moment later.
const EXTRA_DISCOVERIES: u32 = 2;

pub(crate) struct Capacity {
    client: Client,
    link: Arc<dyn HubLink>,
    view: View,
    now: fn() -> Timestamp,
    /// The id of another hub that owns the cluster.
    other_hub: watch::Receiver<Option<String>>,
    /// The number of objects that kogge owns on the cluster.
    owned: watch::Receiver<Option<usize>>,
    /// Changes of the CustomResourceDefinitions that kogge owns.
    definitions: watch::Receiver<()>,
}

impl Capacity {
    pub fn new(
        config: &Config,
        view: View,
        other_hub: watch::Receiver<Option<String>>,
        owned: watch::Receiver<Option<usize>>,
        definitions: watch::Receiver<()>,
    ) -> Self {
        let client = config.client.clone();
        let link = config.link.clone();
        Self { client, link, view, now: config.now, other_hub, owned, definitions }
    }

    /// Probes the cluster, and reports each change. Never returns.
    pub async fn run(mut self, times: &Times, is_read_only: bool) {
        let mut new_times = times.changes();
        let mut state = ClusterState {
            accepts_slices: true,
            shares_services: true,
            watches_instances: true,
            holds_namespaces: true,
            is_read_only,
            ..ClusterState::default()
        };
        let mut reported = None;
        let mut failures = 0;
        let mut round = 0_u32;
        let mut extra = 0_u32;
        let mut changes = self.view.changes();
        let mut limits = self.view.quotas.changes();
        let mut probe_at = Instant::now();
        loop {
            if probe_at <= Instant::now() {
                let full = round.is_multiple_of(DISCOVER_EVERY) || state.api_enablements.is_empty();
                match probe::run(&self.client, &self.view, &mut state, full || extra > 0).await {
                    Ok(()) => {
                        failures = 0;
                        round = round.wrapping_add(1);
                        extra = extra.saturating_sub(1);
                        state.ready = Some(Ok(()));
                    }
                    // The hub has renewed the connections, since the cluster is back.
                    Err(None) => {
                        failures = 0;
                        continue;
                    }
                    Err(Some(unready)) => {
                        failures += 1;
                        record_failure(&mut state, failures, unready);
                    }
                }
                probe_at = Instant::now() + if failures == 0 { PROBE } else { PROBE_FAILED };
            }
            limits.mark_unchanged();
            self.view.summarise(&mut state, (self.now)());
            state.faults = self.view.faults((self.now)());
            state.paused = times.paused();
            state.owned = *self.owned.borrow_and_update();
            if let Some(hub) = &*self.other_hub.borrow_and_update() {
                state.ready = Some(Err(owned_by_other_hub(hub)));
            }
            if state.ready.is_some() && reported.as_ref() != Some(&state) {
                self.link.report(Report::Cluster(Box::new(state.clone())));
                reported = Some(state.clone());
            }
            // The first capacity is reported at once.
            let report_at = state
                .free_capacity
                .as_ref()
                .map_or_else(Instant::now, |_| Instant::now() + DEBOUNCE);
            // The workloads for a new quota may follow it at once.
            let mut debounce =
                async || drop(tokio::time::timeout_at(report_at, limits.changed()).await);
            tokio::select! {
                () = tokio::time::sleep_until(probe_at) => {}
                Ok(()) = self.other_hub.changed() => probe_at = Instant::now(),
                Ok(()) = self.definitions.changed() => {
                    extra = EXTRA_DISCOVERIES;
                    probe_at = probe_at.min(Instant::now() + AFTER_DEFINITION);
                }
                Ok(()) = new_times.changed() => {}
                Ok(()) = changes.changed() => debounce().await,
                Ok(()) = self.owned.changed() => debounce().await,
            }
        }
    }
}

fn record_failure(state: &mut ClusterState, failures: u32, unready: Unready) {
    if failures >= FAILURES || state.ready.is_none() {
        state.ready = Some(Err(unready));
    }
}

fn owned_by_other_hub(hub: &str) -> Unready {
    Unready {
        reason: reason::OWNED_BY_ANOTHER_HUB.into(),
        message: format!(
            "hub {hub} owns this cluster, so this hub changes nothing on it; if that hub no longer \
             exists, take the cluster over with: kogge join NAME --cluster-kubeconfig FILE \
             --take-over"
        ),
    }
}
