//! A link that notes whether the hub manages the cluster, for the tasks beside the agent's own.

use std::sync::Arc;

use futures::{StreamExt as _, stream::BoxStream};
use kogge_api::fleet::ClusterAccess;
use tokio::sync::watch;

use crate::link::{Desired, HubLink, Report};

pub struct AccessTap {
    inner: Arc<dyn HubLink>,
    access: watch::Sender<Option<ClusterAccess>>,
}

impl AccessTap {
    pub fn new(inner: Arc<dyn HubLink>) -> Self {
        Self { inner, access: watch::Sender::default() }
    }

    /// Whether the hub's last word was that the cluster is read-only.
    pub fn is_read_only(&self) -> bool {
        *self.access.borrow() == Some(ClusterAccess::ReadOnly)
    }

    /// Runs a task that writes to the cluster, whenever the hub manages that. Returns if the task does.
    pub async fn while_managed<Task: Future<Output = ()>>(&self, start: impl Fn() -> Task) {
        let is_managed = |it: &Option<ClusterAccess>| *it == Some(ClusterAccess::Managed);
        let mut access = self.access.subscribe();
        // The waits cannot fail, since the sender is a field.
        while access.wait_for(is_managed).await.is_ok() {
            let ended = async { drop(access.wait_for(|it| !is_managed(it)).await) };
            tokio::select! {
                () = ended => {}
                () = start() => return,
            }
        }
    }
}

impl HubLink for AccessTap {
    fn desired(&self) -> BoxStream<'static, Desired> {
        let access = self.access.clone();
        let note = move |desired: &Desired| match desired {
            Desired::Begin { .. } => _ = access.send_replace(Some(ClusterAccess::Managed)),
            Desired::ReadOnly { .. } => _ = access.send_replace(Some(ClusterAccess::ReadOnly)),
            _ => {}
        };
        self.inner.desired().inspect(note).boxed()
    }

    fn report(&self, report: Report) {
        self.inner.report(report);
    }
}
