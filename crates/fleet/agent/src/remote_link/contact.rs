//! Tracks the state of the connection to the hub, and logs its changes.

use std::sync::Mutex;

use kogge_client::{Error, Fault};
use kogge_model::{command, locks};
use tokio::sync::watch;

/// Ends the log messages about a hub that the agent does not trust.
const KEEPS_STATE: &str = "the agent keeps the last desired state";

/// The state of the connection to the hub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HubContact {
    Connected,
    Unreachable,
    /// The connection is open, but the hub sends nothing.
    Silent,
    /// A hub with another certificate authority or another store answers, or the hub refuses the
    /// agent's certificate.
    OtherHub,
}

pub(super) struct Contact {
    cluster: String,
    /// The id of the hub that the cluster joined.
    hub: String,
    /// The state of the last connection. `None` until the first attempt has ended.
    state: watch::Sender<Option<HubContact>>,
    /// The last logged reason.
    logged: Mutex<String>,
}

impl Contact {
    pub fn new(cluster: &str, hub: &str) -> Self {
        let cluster = cluster.to_owned();
        let hub = hub.to_owned();
        Self { cluster, hub, state: watch::Sender::new(None), logged: Mutex::default() }
    }

    pub fn subscribe(&self) -> watch::Receiver<Option<HubContact>> {
        self.state.subscribe()
    }

    pub fn describe_other_hub(&self, hub: &str) -> String {
        let own = &self.hub;
        format!(
            "the hub lost its state or is another hub (id {hub} instead of {own}); {KEEPS_STATE}"
        )
    }

    pub fn set_error(&self, error: &Error) {
        let chain = error.chain();
        match error.fault {
            Fault::Untrusted(_) => self.set(
                HubContact::OtherHub,
                &format!(
                    "{chain}; if the hub lost its disk, restore its identity with: kogge hub \
                     --identity FILE; {KEEPS_STATE}"
                ),
            ),
            // A hub with the same keys but another store. Its own message explains it.
            Fault::Forbidden(_) => {
                self.set(HubContact::OtherHub, &format!("{chain}; {KEEPS_STATE}"));
            }
            Fault::Unauthorized(_) => self.set(
                HubContact::OtherHub,
                &format!(
                    "the hub no longer accepts the agent's certificate; to admit the agent again, \
                     run on the hub: {run}; {KEEPS_STATE}",
                    run = command!("kogge token create {}", self.cluster)
                ),
            ),
            _ => self.set(HubContact::Unreachable, &chain),
        }
    }

    /// Logs each reason once.
    pub fn log_pause(&self, why: &str) {
        if self.is_new_reason(why) {
            let cluster = self.cluster.as_str();
            tracing::warn!(
                cluster,
                reason = why,
                why,
                "the hub has paused until its state is confirmed"
            );
        }
    }

    fn is_new_reason(&self, why: &str) -> bool {
        let mut logged = locks::lock(&self.logged);
        let is_new = *logged != why;
        why.clone_into(&mut logged);
        is_new
    }

    /// Logs changes of the state, not each attempt. If another hub answers, a new reason is logged
    /// too.
    pub fn set(&self, contact: HubContact, why: &str) {
        let before = self.state.send_replace(Some(contact));
        let is_as_before = before == Some(contact);
        if is_as_before && (contact != HubContact::OtherHub || !self.is_new_reason(why)) {
            return;
        }
        why.clone_into(&mut locks::lock(&self.logged));
        let cluster = self.cluster.as_str();
        if contact == HubContact::Connected {
            tracing::info!(cluster, "connected to the hub");
        } else {
            tracing::warn!(cluster, error = why, "no connection to the hub, retrying");
        }
    }
}
