//! Writes the events of kubelets in the background, so that they delay no pod.

use jiff::Timestamp;
use kogge_client::Client;
use kogge_model::{Resource, object};
use serde_json::Value;
use tokio::sync::mpsc;

use crate::events::Event;

/// Further events are dropped, as client-go does.
const QUEUE: usize = 1000;

/// The recorder's task ends after the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Recorder {
    queue: mpsc::Sender<Value>,
    now: fn() -> Timestamp,
}

impl Recorder {
    pub fn start(client: Client, now: fn() -> Timestamp) -> Self {
        let (queue, mut events) = mpsc::channel(QUEUE);
        tokio::spawn(async move {
            while let Some(event) = events.recv().await.filter(|_| !events.is_closed()) {
                if let Err(error) = client.create(&Resource::events(), &event).await {
                    tracing::debug!(error = error.chain(), "could not record an event");
                }
            }
        });
        Self { queue, now }
    }

    /// Records `VERB container NAME` for each container of a pod.
    pub fn containers(&self, pod: &Value, reason: &str, verb: &str) {
        for container in pod["spec"]["containers"].as_array().into_iter().flatten() {
            let message = format!("{verb} container {}", object::text(container, "/name"));
            self.record(pod, "Normal", reason, &message);
        }
    }

    pub fn node_ready(&self, node: &Value) {
        self.record(node, "Normal", "NodeReady", &format!("Node {} is ready", object::name(node)));
    }

    pub fn record(&self, object: &Value, kind: &str, reason: &str, message: &str) {
        let event = Event { object, kind, reason, message, component: "kubelet" };
        let mut event = event.to_value((self.now)());
        if object["kind"] == "Node" {
            event["metadata"]["namespace"] = "default".into();
            // `kubectl describe node` expects the node's name in place of its uid.
            event["involvedObject"]["uid"] = object::name(object).into();
        }
        let _ = self.queue.try_send(event);
    }
}
