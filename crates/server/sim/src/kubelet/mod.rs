//! Simulates the kubelets of all simulated nodes with one watch of pods.
//!
//! Reading order: `decide` (the next step of a pod), `status` (the status that it writes),
//! `failure` and `failure_status` (containers that crash or miss their image),
//! `simulated_nodes` (the nodes in question), `recorder` (events), [`Kubelet::run`].

mod decide;
mod failure;
mod failure_status;
mod recorder;
mod simulated_nodes;
mod status;

use std::{collections::HashMap, net::Ipv4Addr, sync::Arc, time::Duration};

use futures::StreamExt as _;
use jiff::Timestamp;
use kogge_client::{
    Client, DeleteOptions, Error,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::{
    sync::Semaphore,
    task::{AbortHandle, JoinSet},
};

pub(crate) use self::{decide::EXIT_CODE, recorder::Recorder, simulated_nodes::SimulatedNodes};
use self::{
    decide::{Step, decide},
    failure::Failure,
};
use crate::{Faults, config::NodesConfig, container::Sandboxes};

const RETRY: Duration = Duration::from_millis(500);
/// Concurrent writes. To a real cluster each opens a connection, which then stays open.
const CONCURRENCY: usize = 16;
/// The exit code of a process that SIGTERM ended, as a shell reports it.
const TERMINATED: i64 = 143;

pub(crate) struct Kubelet {
    client: Client,
    nodes: SimulatedNodes,
    sandboxes: Arc<Sandboxes>,
    recorder: Recorder,
    faults: Faults,
    start_delay: Duration,
    now: fn() -> Timestamp,
    /// The highest pod address in use, from 10.128.0.0/9.
    last_address: u32,
    /// Steps under way, by the uid of their pod.
    running: HashMap<String, RunningStep>,
    tasks: JoinSet<(String, Result<(), Error>)>,
    permits: Arc<Semaphore>,
}

struct RunningStep {
    task: AbortHandle,
    /// The pod was being deleted when the step started.
    is_deleting: bool,
    /// The pod's failure when the step started.
    failure: Option<Failure>,
    /// The newest version of the pod that arrived during the step.
    latest: Option<Value>,
}

impl Kubelet {
    pub fn new(config: &NodesConfig) -> Self {
        Self {
            client: config.client.clone(),
            nodes: SimulatedNodes::default(),
            sandboxes: Arc::default(),
            recorder: Recorder::start(config.client.clone(), config.now),
            faults: config.faults.clone(),
            start_delay: config.start_delay,
            now: config.now,
            last_address: u32::from(Ipv4Addr::new(10, 128, 0, 0)),
            running: HashMap::new(),
            tasks: JoinSet::new(),
            permits: Arc::new(Semaphore::new(CONCURRENCY)),
        }
    }

    pub fn nodes(&self) -> SimulatedNodes {
        self.nodes.clone()
    }

    pub fn sandboxes(&self) -> Arc<Sandboxes> {
        self.sandboxes.clone()
    }

    pub fn recorder(&self) -> Recorder {
        self.recorder.clone()
    }

    pub async fn run(mut self) {
        let mut faults = self.faults.watch();
        let mut nodes = self.nodes.watch();
        loop {
            let mut pods = Box::pin(watch(self.client.clone(), Resource::pods(), Scope::default()));
            loop {
                tokio::select! {
                    Some(event) = pods.next() => self.handle(event),
                    Some(ended) = self.tasks.join_next() => {
                        // An aborted step has no result.
                        if let Ok((uid, result)) = ended {
                            self.finish(&uid, result);
                        }
                    }
                    // Lists the pods again, for those on new nodes and on nodes that are back.
                    Ok(()) = faults.changed() => break,
                    Ok(()) = nodes.changed() => break,
                }
            }
        }
    }

    fn handle(&mut self, event: WatchEvent) {
        self.sandboxes.handle(&event);
        match event {
            WatchEvent::Reset { items, .. } => {
                // All addresses in use must be recorded before the first new one is assigned.
                for pod in &items {
                    self.record_address(pod);
                }
                for pod in items {
                    self.reconcile(pod);
                }
            }
            WatchEvent::Applied(pod) => {
                self.record_address(&pod);
                self.reconcile(pod);
            }
            WatchEvent::Deleted(_) => {}
            WatchEvent::Broken(error) => {
                tracing::debug!(error = %error.chain(), "the watch of pods broke");
            }
        }
    }

    fn record_address(&mut self, pod: &Value) {
        let range =
            u32::from(Ipv4Addr::new(10, 128, 0, 0))..=u32::from(Ipv4Addr::new(10, 255, 255, 255));
        let address = object::text(pod, "/status/podIP").parse::<Ipv4Addr>().map(u32::from);
        if let Some(address) = address.ok().filter(|it| range.contains(it)) {
            self.last_address = self.last_address.max(address);
        }
    }

    fn finish(&mut self, uid: &str, result: Result<(), Error>) {
        if let Err(error) = result
            && !error.is_not_found()
        {
            tracing::debug!(error = %error.chain(), "could not update a pod");
        }
        if let Some(pod) = self.running.remove(uid).and_then(|it| it.latest) {
            self.reconcile(pod);
        }
    }

    fn reconcile(&mut self, pod: Value) {
        let uid = object::uid(&pod);
        if let Some(step) = self.running.get_mut(uid) {
            let is_same = !object::is_deleting(&pod) && step.failure == Failure::of(&pod);
            if step.is_deleting || is_same {
                step.latest = Some(pod);
                return;
            }
            // A deletion, a new fault or the end of a fault cancels every other step.
            step.task.abort();
            self.running.remove(object::uid(&pod));
        }
        if self.nodes.is_running(object::text(&pod, "/spec/nodeName"), &self.faults)
            && let Some(step) = decide(&pod, self.start_delay, (self.now)())
        {
            self.start(step, pod);
        }
    }

    fn start(&mut self, step: Step, pod: Value) {
        let uid = object::uid(&pod).to_owned();
        let is_deleting = object::is_deleting(&pod);
        let host = self.nodes.address(object::text(&pod, "/spec/nodeName")).unwrap_or_default();
        let address = self.address_for(&pod, &host);
        let runner = StepRunner {
            client: self.client.clone(),
            recorder: self.recorder(),
            now: self.now,
            permits: self.permits.clone(),
            host,
            address,
        };
        let faults = self.faults.clone();
        let key = uid.clone();
        let failure = Failure::of(&pod);
        let task = self.tasks.spawn(async move {
            let result = runner.run(&pod, &step, &faults).await;
            if matches!(&result, Err(error) if !error.is_not_found()) {
                tokio::time::sleep(RETRY).await;
            }
            (uid, result)
        });
        self.running.insert(key, RunningStep { task, is_deleting, failure, latest: None });
    }

    /// Returns the pod's address. A pod without one gets the next free address.
    fn address_for(&mut self, pod: &Value, host: &str) -> String {
        let assigned = object::text(pod, "/status/podIP");
        if !assigned.is_empty() {
            return assigned.to_owned();
        }
        if pod["spec"]["hostNetwork"] == true {
            return host.to_owned();
        }
        self.last_address += 1;
        Ipv4Addr::from(self.last_address).to_string()
    }
}

/// Carries out one step of one pod.
struct StepRunner {
    client: Client,
    recorder: Recorder,
    now: fn() -> Timestamp,
    permits: Arc<Semaphore>,
    host: String,
    address: String,
}

impl StepRunner {
    async fn run(&self, pod: &Value, step: &Step, faults: &Faults) -> Result<(), Error> {
        let wait = match step {
            Step::Delete => {
                let _permit = self.permits.acquire().await;
                return self.delete(pod).await;
            }
            Step::Start(wait)
            | Step::Finish { after: wait, .. }
            | Step::Fail { after: wait, .. } => *wait,
            Step::MarkReady | Step::Stop => Duration::ZERO,
        };
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        let _permit = self.permits.acquire().await;
        if faults.state().dead.contains(object::text(pod, "/spec/nodeName")) {
            return Ok(());
        }
        let now = (self.now)();
        let healthy = || status::running(pod, now, &self.host, &self.address);
        let status = match step {
            Step::Fail { failure, stage, .. } => {
                failure_status::status(pod, healthy(), failure, *stage, now)
            }
            Step::Finish { code, .. } => status::finished(pod, now, *code),
            Step::Stop => status::finished(pod, now, TERMINATED),
            _ => healthy(),
        };
        // With the uid, the write cannot reach a newer pod of the same name.
        let patch = json!({"metadata": {"uid": object::uid(pod)}, "status": status});
        let namespace = object::namespace(pod);
        let name = object::name(pod);
        self.client.merge(&Resource::pods(), namespace, name, Some("status"), &patch).await?;
        match step {
            Step::Start(_) => self.recorder.containers(pod, "Started", "Started"),
            Step::Stop => self.record_stop(pod),
            Step::Fail { failure, stage, .. } => {
                if let Some((kind, reason, message)) = failure_status::event(pod, failure, *stage) {
                    self.recorder.record(pod, kind, reason, &message);
                }
            }
            _ => {}
        }
        Ok(())
    }

    async fn delete(&self, pod: &Value) -> Result<(), Error> {
        let options = DeleteOptions {
            uid: Some(object::uid(pod).to_owned()),
            grace_period_seconds: Some(0),
            ..DeleteOptions::default()
        };
        let namespace = object::namespace(pod);
        let name = object::name(pod);
        self.client.delete(&Resource::pods(), namespace, name, &options).await?;
        // A grace period of 0 marks a pod that is already being removed.
        if pod["metadata"]["deletionGracePeriodSeconds"] != 0 {
            self.record_stop(pod);
        }
        Ok(())
    }

    fn record_stop(&self, pod: &Value) {
        if pod["status"]["phase"] == "Running" {
            self.recorder.containers(pod, "Killing", "Stopping");
        }
    }
}
