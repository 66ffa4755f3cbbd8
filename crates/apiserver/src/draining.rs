//! The signal that the server stops.

use tokio::sync::watch;

use crate::right::Right;

/// Ends running watches when the server stops. An extension of each request.
#[derive(Clone)]
pub struct Draining {
    stopping: watch::Receiver<bool>,
    /// Set in the requests of a [`Delegate`](crate::Delegate).
    pub(crate) right: Option<Right>,
}

impl Draining {
    pub(crate) fn new(stopping: watch::Receiver<bool>) -> Self {
        Self { stopping, right: None }
    }

    /// Returns when the server stops.
    pub async fn begun(&mut self) {
        // An error means that the server has been dropped, which also stops it.
        let _ = self.stopping.wait_for(|stopping| *stopping).await;
    }

    /// Returns the reason when the server stops, or the caller loses the right to the request.
    pub async fn interrupted(mut self) -> String {
        let mut right = self.right.take();
        tokio::select! {
            () = self.begun() => "the hub stops".to_owned(),
            refusal = Right::lost(right.as_mut()) => refusal.message,
        }
    }
}
