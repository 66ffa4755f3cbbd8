//! Binds pending pods to nodes, or reports on the pod why no node fits.
//!
//! `state` holds the observed objects and decides. This file watches and writes.

mod state;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _, future::join_all, stream::select_all};
use jiff::Timestamp;
use kogge_client::{
    Client, Error,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Pod, Resource, object, well_known::SELECTED_NODE};
use kogge_scheduling::Surroundings;
use serde_json::json;

use self::state::{Decision, NAME, State};
use crate::{events::Event, kinds, time::seconds};

/// Time between two attempts of a failed write.
const RETRY: Duration = Duration::from_millis(500);
/// Timeout while nothing has to be retried.
const IDLE: Duration = Duration::from_hours(24);

/// Schedules the pods that name the default scheduler. Does not return.
pub async fn run(client: Client, now: fn() -> Timestamp) {
    let all = |resource| Box::pin(watch(client.clone(), resource, Scope::default()));
    let mut pods = all(Resource::pods());
    let mut nodes = all(Resource::nodes());
    // The pods of DaemonSets come like all others.
    let others = Surroundings::resources().into_iter().filter(|it| it.kind != "DaemonSet");
    let mut others = select_all(others.map(|resource| {
        let kind = resource.kind.clone();
        all(resource).map(move |event| (kind.clone(), event)).boxed()
    }));
    let mut scheduler = Scheduler {
        client: client.clone(),
        now,
        state: State::default(),
        reported: BTreeMap::new(),
    };
    let mut wait = IDLE;
    loop {
        tokio::select! {
            Some(event) = pods.next() => scheduler.handle_pods(event),
            Some(event) = nodes.next() => scheduler.handle_nodes(event),
            Some((kind, event)) = others.next() => scheduler.handle_others(&kind, event),
            () = tokio::time::sleep(wait) => {}
        }
        while let Some(Some(event)) = nodes.next().now_or_never() {
            scheduler.handle_nodes(event);
        }
        while let Some(Some((kind, event))) = others.next().now_or_never() {
            scheduler.handle_others(&kind, event);
        }
        while let Some(Some(event)) = pods.next().now_or_never() {
            scheduler.handle_pods(event);
        }
        wait = if scheduler.schedule_pending().await { IDLE } else { RETRY };
    }
}

struct Scheduler {
    client: Client,
    now: fn() -> Timestamp,
    state: State,
    /// The last message on each unschedulable pod, by uid.
    reported: BTreeMap<String, String>,
}

impl Scheduler {
    fn handle_pods(&mut self, event: WatchEvent) {
        match event {
            WatchEvent::Reset { items, .. } => {
                self.state.pods.clear();
                for it in &items {
                    self.state.upsert_pod(it);
                }
            }
            WatchEvent::Applied(pod) => self.state.upsert_pod(&pod),
            WatchEvent::Deleted(pod) => {
                self.state.pods.remove(object::uid(&pod));
                self.reported.remove(object::uid(&pod));
            }
            WatchEvent::Broken(error) => log_broken_watch(&error),
        }
    }

    fn handle_nodes(&mut self, event: WatchEvent) {
        match event {
            WatchEvent::Reset { items, .. } => {
                self.state.nodes.clear();
                for it in &items {
                    self.state.upsert_node(it);
                }
            }
            WatchEvent::Applied(node) => self.state.upsert_node(&node),
            WatchEvent::Deleted(node) => drop(self.state.nodes.remove(object::name(&node))),
            WatchEvent::Broken(error) => log_broken_watch(&error),
        }
    }

    fn handle_others(&mut self, kind: &str, event: WatchEvent) {
        match event {
            WatchEvent::Reset { items, .. } => {
                self.state.clear(kind);
                for it in items {
                    self.state.update(it, true);
                }
            }
            WatchEvent::Applied(it) => self.state.update(it, true),
            WatchEvent::Deleted(it) => self.state.update(it, false),
            WatchEvent::Broken(error) => log_broken_watch(&error),
        }
    }

    /// Decides on every pending pod and writes the decisions. Returns false if a write must be
    /// retried.
    async fn schedule_pending(&mut self) -> bool {
        let new: Vec<_> = self
            .state
            .decide()
            .into_iter()
            .filter(|(pod, decision)| match decision {
                Decision::Bind(_) | Decision::Select { .. } => true,
                Decision::Unschedulable(message) => self.reported.get(&pod.uid) != Some(message),
            })
            .collect();
        let results = {
            let writes = new.iter().map(|(pod, decision)| self.write(pod, decision));
            join_all(writes).await
        };
        let mut is_done = true;
        for ((pod, decision), result) in new.into_iter().zip(results) {
            match (result, decision) {
                (Ok(()), Decision::Bind(node)) => {
                    self.state.assume(&pod.uid, Some(&node));
                    self.reported.remove(&pod.uid);
                }
                (Ok(()), Decision::Unschedulable(message)) => {
                    self.reported.insert(pod.uid.clone(), message);
                }
                (Ok(()), Decision::Select { .. }) => {}
                // The pod is gone or already bound. The watch will report that.
                (Err(error), _) if error.is_not_found() || error.is_conflict() => {}
                (Err(error), _) => {
                    tracing::debug!(error = %error.chain(), "could not schedule a pod");
                    is_done = false;
                }
            }
        }
        is_done
    }

    async fn write(&self, pod: &Arc<Pod>, decision: &Decision) -> Result<(), Error> {
        match decision {
            Decision::Bind(node) => self.bind(pod, node).await,
            Decision::Select { node, claims } => self.select(pod, node, claims).await,
            Decision::Unschedulable(message) => self.mark_unschedulable(pod, message).await,
        }
    }

    /// Names the node in whose zone the volumes of these claims are provisioned.
    async fn select(&self, pod: &Pod, node: &str, claims: &BTreeSet<String>) -> Result<(), Error> {
        let patch = json!({"metadata": {"annotations": {SELECTED_NODE: node}}});
        for claim in claims {
            self.client.merge(&kinds::claims(), &pod.namespace, claim, None, &patch).await?;
        }
        Ok(())
    }

    async fn bind(&self, pod: &Pod, node: &str) -> Result<(), Error> {
        let binding = json!({
            "apiVersion": "v1", "kind": "Binding",
            "metadata": {"name": pod.name, "namespace": pod.namespace},
            "target": {"apiVersion": "v1", "kind": "Node", "name": node},
        });
        self.client.post(&Resource::pods(), &pod.namespace, &pod.name, "binding", &binding).await?;
        let message = format!("Successfully assigned {}/{} to {node}", pod.namespace, pod.name);
        self.record_event(pod, "Normal", "Scheduled", &message).await;
        Ok(())
    }

    async fn mark_unschedulable(&self, pod: &Pod, message: &str) -> Result<(), Error> {
        let now = seconds((self.now)());
        let patch = json!({"metadata": {"uid": pod.uid}, "status": {"conditions": [{
            "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
            "message": message, "lastTransitionTime": now}]}});
        self.client
            .merge(&Resource::pods(), &pod.namespace, &pod.name, Some("status"), &patch)
            .await?;
        self.record_event(pod, "Warning", "FailedScheduling", message).await;
        Ok(())
    }

    /// Writes a Kubernetes event, without a retry.
    async fn record_event(&self, pod: &Pod, kind: &str, reason: &str, message: &str) {
        let object = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": pod.name, "namespace": pod.namespace, "uid": pod.uid}});
        let event = Event { object: &object, kind, reason, message, component: NAME };
        let event = event.to_value((self.now)());
        if let Err(error) = self.client.create(&Resource::events(), &event).await {
            tracing::debug!(error = %error.chain(), "could not record an event");
        }
    }
}

fn log_broken_watch(error: &Error) {
    tracing::debug!(error = %error.chain(), "a watch broke");
}
