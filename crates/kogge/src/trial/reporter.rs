//! Reports the state of one context to the hub of a trial, in place of an agent.
//!
//! An agent keeps each pod for placement, and holds a whole list while it arrives. A trial places
//! nothing, and starts with many clusters at once.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kogge_agent::link::{ClusterState, Report, Unready};
use kogge_api::{kind::CLUSTER, reason::CLUSTER_NOT_REACHABLE};
use kogge_checks::Unread;
use kogge_client::{Client, DeleteOptions};
use kogge_hub::InProcess;
use kogge_survey::contexts::{Context, Contexts, Reached};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep},
};

use super::{lean, usage::Usage};
use crate::source::TIMEOUT;

const REPORT_INTERVAL: Duration = Duration::from_millis(250);
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
const DISCOVERY_INTERVAL: Duration = Duration::from_mins(1);

/// The time for a probe of a context that has answered before.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The wait until the hub has seen a new Cluster.
const SOON: Duration = Duration::from_millis(20);

pub struct Reporter {
    pub contexts: Contexts,
    pub context: Arc<Context>,
    pub hub: InProcess,
    pub admin: Client,
}

type State = watch::Sender<ClusterState>;

impl Reporter {
    /// Drops `starting` at the context's first answer or failure. Deletes the Cluster if the context
    /// turns out to be a hub, or the cluster of another context.
    pub async fn run(self, starting: mpsc::Sender<()>) {
        let state = State::new(ClusterState { is_read_only: true, ..ClusterState::default() });
        set_outage(&state, "The context has not answered yet.".to_owned());
        let usage = Usage::default();
        tokio::select! {
            () = self.report(&state, &usage) => {}
            () = Box::pin(self.follow(&state, &usage, starting)) => {}
        }
        let name = &self.context.name;
        let options = DeleteOptions::default();
        if let Err(error) = self.admin.delete(&CLUSTER.resource(), "", name, &options).await {
            tracing::warn!(cluster = name, error = error.chain(), "could not leave a context out");
        }
    }

    /// Sends each change to the hub. Returns if the context is left out.
    async fn report(&self, state: &State, usage: &Usage) {
        let name = &self.context.name;
        let mut reported = None;
        while !self.contexts.is_left_out(&self.context) {
            self.hub.record_contact(name);
            state.send_modify(|it| usage.fill(it));
            if reported.as_ref() != Some(&*state.borrow()) {
                reported = Some(state.borrow().clone());
                self.hub.record_report(name, Report::Cluster(Box::new(state.borrow().clone())));
            }
            sleep(REPORT_INTERVAL).await;
        }
    }

    /// Connects the hub to the context, and keeps the state up to date. Returns if it is left out.
    async fn follow(&self, state: &State, usage: &Usage, starting: mpsc::Sender<()>) {
        let mut starting = Some(starting);
        let client = loop {
            match self.context.reach(TIMEOUT).await {
                Ok(reached) => break reached.client,
                Err(Unread { reason, fix }) => set_outage(state, format!("{reason} {fix}")),
            }
            starting.take();
            sleep(PROBE_INTERVAL).await;
        };
        if self.contexts.is_left_out(&self.context) {
            return;
        }
        let lean = lean::client(client.clone());
        let _tunnel = loop {
            match self.hub.open_tunnel(&self.context.name, lean.clone()) {
                Some(tunnel) => break tunnel,
                None => sleep(SOON).await,
            }
        };
        tokio::join!(self.probe(state, [&client, &lean], starting), usage.follow(&lean));
    }

    /// Never returns.
    async fn probe(
        &self,
        state: &State,
        clients: [&Client; 2],
        mut starting: Option<mpsc::Sender<()>>,
    ) {
        let mut discover_at = Instant::now();
        loop {
            let outcome = match self.context.reach(PROBE_TIMEOUT).await {
                Ok(reached) if discover_at <= Instant::now() => {
                    let discovered = discover(&reached, state).await;
                    discovered.inspect(|()| discover_at = Instant::now() + DISCOVERY_INTERVAL)
                }
                Ok(_) => Ok(()),
                Err(Unread { reason, fix }) => Err(format!("{reason} {fix}")),
            };
            match outcome {
                Ok(()) => state.send_modify(|it| it.ready = Some(Ok(()))),
                Err(cause) => {
                    // After a change of the network, watches would hang on dead connections.
                    clients.into_iter().for_each(Client::reconnect);
                    set_outage(state, cause);
                }
            }
            if starting.is_some() {
                // The first page should have this outcome.
                sleep(REPORT_INTERVAL).await;
                starting = None;
            }
            sleep(PROBE_INTERVAL).await;
        }
    }
}

/// Sets the version and the kinds. They show the hub where Argo CD and Flux run.
async fn discover(reached: &Reached, state: &State) -> Result<(), String> {
    let all = reached.client.discover().await.map_err(|it| it.chain())?;
    let mut served: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
    for resource in all {
        served.entry(resource.api_version()).or_default().push((resource.plural, resource.kind));
    }
    state.send_modify(|state| {
        state.kubernetes_version = reached.version.clone().unwrap_or_else(|| "unknown".to_owned());
        state.api_enablements = served.into();
    });
    Ok(())
}

fn set_outage(state: &State, message: String) {
    let unready = Unready { reason: CLUSTER_NOT_REACHABLE.into(), message };
    state.send_modify(|it| it.ready = Some(Err(unready)));
}
