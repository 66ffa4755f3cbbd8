//! Elects one of a cluster's agents as the leader, with a Lease on that cluster. The others are
//! standbys, and only read the Lease.
//!
//! Invariant: the leader writes to the cluster only within [`WRITE_TIME`] after it sent its last
//! successful renewal. A standby takes the Lease only after it has read it unchanged for longer.
//! Each agent measures time on its own clock.
//!
//! A leader that cannot renew does not end, unlike in client-go. During an outage of the API server
//! it must go on gossiping, or its cluster would be declared dead.

mod lease;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_client::{Client, Error};
use kogge_model::{Resource, chain};
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep, timeout, timeout_at},
};

use self::lease::Observation;

/// The time between two renewals.
const RENEW_INTERVAL: Duration = Duration::from_secs(2);

/// The time for which a renewal allows writes. It covers one renewal that gets no answer.
const WRITE_TIME: Duration = Duration::from_secs(8);

/// The time without a renewal after which a standby takes over. The last write of the leader has
/// the difference to [`WRITE_TIME`] to arrive.
const LEASE_SECONDS: u64 = 10;

/// The time between two reads of a standby.
const READ_INTERVAL: Duration = Duration::from_secs(1);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// An agent that takes part in an election.
#[derive(Clone)]
pub struct Candidate {
    pub client: Client,
    /// The namespace of the Lease.
    pub namespace: String,
    /// The name of the Lease.
    pub name: String,
    /// No other running agent has the same one.
    pub identity: String,
    pub now: fn() -> Timestamp,
}

/// Renews the Lease until it is released or dropped.
pub struct Leadership {
    candidate: Candidate,
    term: i64,
    /// The end of the time for writes. The channel closes when another agent has the Lease.
    writes_until: watch::Receiver<Instant>,
    renewal: JoinSet<()>,
}

pub fn leases() -> Resource {
    Resource::new("coordination.k8s.io", "v1", "Lease", "leases", true)
}

/// Limits the time of a request, and returns its error as text.
async fn in_time<T>(request: impl Future<Output = Result<T, Error>>) -> Result<T, String> {
    timeout(REQUEST_TIMEOUT, request).await.map_err(|it| chain(&it))?.map_err(|it| it.chain())
}

impl Candidate {
    /// Waits until this agent holds the Lease. Before that, calls `on_other` whenever it reads that
    /// another agent holds the Lease or was the last to hold it. It follows such an agent only once
    /// `can_follow` returns true.
    ///
    /// # Errors
    /// The first error of `on_other`.
    pub async fn acquire<E>(
        self,
        mut on_other: impl FnMut(&str) -> Result<(), E>,
        can_follow: impl AsyncFn() -> bool,
    ) -> Result<Leadership, E> {
        let mut observation = Observation::default();
        let mut last_error = String::new();
        loop {
            let mut taken = Ok(None);
            match in_time(self.read()).await {
                Ok(found) => {
                    let last = lease::last_holder(&found);
                    let is_other = !last.is_empty() && last != self.identity;
                    if is_other {
                        on_other(last)?;
                    }
                    let sent = Instant::now();
                    if observation.is_free(&found, &self.identity, sent)
                        && (!is_other || can_follow().await)
                    {
                        taken = in_time(self.hold(found)).await.map(|it| it.zip(Some(sent)));
                    }
                }
                Err(error) => taken = Err(error),
            }
            match taken {
                Ok(Some((held, sent))) => return Ok(Leadership::start(self, held, sent)),
                Ok(None) => last_error.clear(),
                Err(error) => {
                    observation.interrupt();
                    if error != last_error {
                        tracing::warn!(error, "could not use the agents' Lease, retrying");
                    }
                    last_error = error;
                }
            }
            sleep(READ_INTERVAL).await;
        }
    }

    /// Returns the Lease. One that does not exist has no resourceVersion.
    async fn read(&self) -> Result<Value, Error> {
        match self.client.get(&leases(), &self.namespace, &self.name).await {
            Err(error) if error.is_not_found() => Ok(json!({
                "apiVersion": leases().api_version(), "kind": "Lease",
                "metadata": {"namespace": self.namespace, "name": self.name}})),
            found => found,
        }
    }

    /// Takes or renews the Lease. `None` if it has changed since it was read.
    async fn hold(&self, found: Value) -> Result<Option<Value>, Error> {
        let held = lease::held(found, &self.identity, (self.now)());
        let written = if lease::exists(&held) {
            self.client.update(&leases(), &held).await
        } else {
            self.client.create(&leases(), &held).await
        };
        match written {
            Err(error) if error.is_conflict() => Ok(None),
            other => other.map(Some),
        }
    }

    /// Returns when another agent has held the Lease.
    async fn renew(self, held: Value, writes_until: watch::Sender<Instant>) {
        let mut known = Some(held);
        let mut is_failing = false;
        loop {
            sleep(if known.is_some() { RENEW_INTERVAL } else { READ_INTERVAL }).await;
            let found = match known.take() {
                Some(it) => Ok(it),
                None => in_time(self.read()).await,
            };
            let sent = Instant::now();
            let renewed = match found {
                Ok(it) if lease::exists(&it) && lease::last_holder(&it) != self.identity => {
                    writes_until.send_replace(sent);
                    return;
                }
                Ok(it) => in_time(self.hold(it)).await,
                Err(error) => Err(error),
            };
            if let (Err(error), false) = (&renewed, is_failing) {
                tracing::warn!(error, "could not renew the agents' Lease, retrying");
            }
            is_failing = renewed.is_err();
            known = renewed.ok().flatten();
            if known.is_some() {
                writes_until.send_replace(sent + WRITE_TIME);
            }
        }
    }
}

impl Leadership {
    fn start(candidate: Candidate, held: Value, sent: Instant) -> Self {
        let (send, writes_until) = watch::channel(sent + WRITE_TIME);
        let term = lease::term(&held);
        // A task of its own renews in time, however busy the agent is.
        let renewal = JoinSet::from_iter([candidate.clone().renew(held, send)]);
        Self { candidate, term, writes_until, renewal }
    }

    /// The number of earlier leaders.
    pub fn term(&self) -> i64 {
        self.term
    }

    /// Returns a client of the cluster that writes only while no standby can take the Lease.
    pub fn client(&self) -> Client {
        let until = self.writes_until.clone();
        self.candidate.client.with_write_check(Arc::new(move || {
            (!allows_writes(&until)).then_some("this agent could not renew its Lease")
        }))
    }

    /// Whether no standby can take the Lease now.
    pub fn is_safe(&self) -> bool {
        allows_writes(&self.writes_until)
    }

    /// Runs a task from `start` while [`Leadership::is_safe`], and a new one after each pause. Never
    /// returns.
    pub async fn while_safe<Task: Future<Output = ()>>(&self, start: impl Fn() -> Task) {
        let mut until = self.writes_until.clone();
        while until.wait_for(|it| Instant::now() < *it).await.is_ok() {
            let mut task = std::pin::pin!(start());
            while self.is_safe() {
                let deadline = *until.borrow();
                if timeout_at(deadline, &mut task).await.is_ok() {
                    return std::future::pending().await;
                }
            }
        }
        std::future::pending::<()>().await;
    }

    /// Returns when another agent has taken the Lease.
    pub async fn lost(&self) {
        let mut until = self.writes_until.clone();
        while until.changed().await.is_ok() {}
    }

    /// Ends all writes, and frees the Lease so that a standby takes it at once.
    pub async fn release(mut self) {
        self.renewal.shutdown().await;
        let it = &self.candidate;
        let released = in_time(async {
            let found = it.read().await?;
            if lease::holder(&found) == it.identity {
                it.client.update(&leases(), &lease::released(found)).await?;
            }
            Ok(())
        });
        if let Err(error) = released.await {
            tracing::warn!(error, "could not release the agents' Lease");
        }
    }
}

fn allows_writes(until: &watch::Receiver<Instant>) -> bool {
    until.has_changed().is_ok() && Instant::now() < *until.borrow()
}
