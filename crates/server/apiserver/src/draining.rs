//! The signal that an open request must end.

use std::time::Duration;

use tokio::sync::watch;

use crate::{authn::Credential, right::Right};

/// Ends open requests when the server stops, or when their credential ends. An extension of each
/// request.
#[derive(Clone)]
pub struct Draining {
    stopping: watch::Receiver<bool>,
    credential: Option<Credential>,
    /// Set in the requests of a [`Delegate`](crate::Delegate).
    pub(crate) right: Option<Right>,
}

impl Draining {
    pub(crate) fn new(stopping: watch::Receiver<bool>) -> Self {
        Self { stopping, credential: None, right: None }
    }

    pub(crate) fn with(&self, credential: Option<Credential>) -> Self {
        Self { credential, ..self.clone() }
    }

    /// Checks the credential of an idle request only this often. Each poll still checks it.
    #[must_use]
    pub fn checked_every(mut self, interval: Duration) -> Self {
        if let Some(credential) = &mut self.credential {
            credential.interval = interval;
        }
        self
    }

    /// Whether the caller's credential ends with the present rotation of the authority.
    pub fn is_of_previous_authority(&self) -> bool {
        self.credential.as_ref().is_some_and(Credential::is_of_previous_authority)
    }

    /// Returns when the server stops, or the caller's credential ends.
    pub async fn begun(&mut self) {
        self.reason().await;
    }

    /// Like `begun`, but also ends if the caller loses the right to the request. Returns the reason.
    pub async fn interrupted(mut self) -> String {
        let mut right = self.right.take();
        tokio::select! {
            reason = self.reason() => reason,
            refusal = Right::lost(right.as_mut()) => refusal.message,
        }
    }

    async fn reason(&mut self) -> String {
        let Self { stopping, credential, .. } = self;
        // An error means that the server has been dropped, which also stops it.
        let stops = async { drop(stopping.wait_for(|stopping| *stopping).await) };
        tokio::select! {
            () = stops => "the hub stops".to_owned(),
            refusal = Credential::ended(credential.as_mut()) => refusal.message,
        }
    }
}
