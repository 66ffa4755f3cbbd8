//! The state of running pods that is not in the API. A pod gets it with its first request.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex},
};

use kogge_client::watch::WatchEvent;
use kogge_model::{locks::lock, object};
use serde_json::Value;
use tokio::sync::watch;

use super::files::{Disk, Files};

/// One running pod. Clones share its files.
#[derive(Clone)]
pub(crate) struct Sandbox {
    pub(super) hostname: String,
    pub(super) files: Arc<Files>,
    running: watch::Receiver<()>,
}

impl Sandbox {
    /// Returns when the pod has ended or is gone.
    pub async fn ended(&self) {
        // The sender never sends. It is dropped with the pod.
        let _ = self.running.clone().changed().await;
    }
}

/// The sandboxes of one cluster.
#[derive(Default)]
pub(crate) struct Sandboxes {
    by_uid: Mutex<HashMap<String, (Sandbox, watch::Sender<()>)>>,
    disk: Disk,
}

impl Sandboxes {
    /// Returns the sandbox of a pod. `None` if the pod does not run.
    pub fn open(&self, pod: &Value) -> Option<Sandbox> {
        let create = || {
            let (sender, running) = watch::channel(());
            let hostname = pod["spec"]["hostname"].as_str().unwrap_or(object::name(pod)).to_owned();
            let files = Arc::new(Files::new(self.disk.clone()));
            (Sandbox { hostname, files, running }, sender)
        };
        let uid = object::uid(pod).to_owned();
        (pod["status"]["phase"] == "Running")
            .then(|| lock(&self.by_uid).entry(uid).or_insert_with(create).0.clone())
    }

    /// Ends the sessions of a pod and deletes its files.
    pub fn close(&self, pod: &Value) {
        lock(&self.by_uid).remove(object::uid(pod));
    }

    /// Closes the sandboxes of pods that have ended or are gone.
    pub fn handle(&self, event: &WatchEvent) {
        let has_ended =
            |pod: &Value| matches!(object::text(pod, "/status/phase"), "Succeeded" | "Failed");
        match event {
            WatchEvent::Reset { items, .. } => {
                let active: HashSet<&str> =
                    items.iter().filter(|it| !has_ended(it)).map(object::uid).collect();
                lock(&self.by_uid).retain(|uid, _| active.contains(uid.as_str()));
            }
            WatchEvent::Applied(pod) if has_ended(pod) => self.close(pod),
            WatchEvent::Deleted(pod) => self.close(pod),
            WatchEvent::Applied(_) | WatchEvent::Broken(_) => {}
        }
    }
}
