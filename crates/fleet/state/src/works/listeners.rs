//! The streams of changes for the agents of one cluster.
//!
//! A stream ends if its agent falls too far behind. The agent then opens a new one, which starts
//! with the newest version of each work.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use futures::{StreamExt as _, stream::BoxStream};
use kogge_agent::link::Desired;
use tokio::sync::mpsc;

/// The most bytes that wait for one agent.
const MAX_BACKLOG: usize = 64 << 20;

/// The size of a message without its manifest, roughly.
const OVERHEAD: usize = 512;

#[derive(Default)]
pub(super) struct Listeners(Vec<(mpsc::UnboundedSender<Desired>, Arc<AtomicUsize>)>);

impl Listeners {
    pub fn open(&mut self) -> BoxStream<'static, Desired> {
        let (send, receive) = mpsc::unbounded_channel();
        let backlog = Arc::<AtomicUsize>::default();
        self.0.retain(|(sender, _)| !sender.is_closed());
        self.0.push((send, backlog.clone()));
        let next = |(mut receive, backlog): (mpsc::UnboundedReceiver<_>, Arc<AtomicUsize>)| async {
            let desired = receive.recv().await?;
            backlog.fetch_sub(size(&desired), Ordering::Relaxed);
            Some((desired, (receive, backlog)))
        };
        futures::stream::unfold((receive, backlog), next).boxed()
    }

    pub fn send(&mut self, desired: &Desired) {
        self.0.retain(|(send, backlog)| {
            backlog.fetch_add(size(desired), Ordering::Relaxed) < MAX_BACKLOG
                && send.send(desired.clone()).is_ok()
        });
    }

    pub fn is_open(&self) -> bool {
        self.0.iter().any(|(sender, _)| !sender.is_closed())
    }

    pub fn close(&mut self) {
        self.0.clear();
    }
}

fn size(desired: &Desired) -> usize {
    OVERHEAD + if let Desired::Put(work) = desired { work.manifest.len() } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stream_ends_only_for_an_agent_that_falls_behind() {
        let mut listeners = Listeners::default();
        let slow = listeners.open();
        let mut quick = listeners.open();
        for _ in 0..=MAX_BACKLOG / OVERHEAD {
            listeners.send(&Desired::Complete);
            assert_eq!(quick.next().await, Some(Desired::Complete));
        }
        assert_eq!(slow.count().await, MAX_BACKLOG / OVERHEAD);
        assert!(listeners.is_open());
    }
}
