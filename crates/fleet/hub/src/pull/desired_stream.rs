//! The stream from the hub to an agent that has dialled: desired state, and a heartbeat each
//! second.

use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream::BoxStream};
use kogge_agent::{
    link::Desired,
    remote_link::{Dismissal, HUB_HEARTBEAT, HubMessage, REQUEST_TIMEOUT},
};
use kogge_apiserver::serve::Draining;
use kogge_engine::recovery::Position;
use tokio::time::{Interval, MissedTickBehavior};

use super::{
    adopt::{self, AgentStatus, FactUpdates},
    position::Positions,
};
use crate::{context::Shared, reports::Reports};

/// The hub closes the stream of an agent that has sent no report for this time.
const REPORT_TIMEOUT: Duration = REQUEST_TIMEOUT.saturating_mul(3);

/// Returns the stream as lines of JSON. `id` is the uid in the agent's certificate.
pub(crate) fn lines(
    hub: Shared,
    reports: Reports,
    positions: Positions,
    (name, id): (&str, &str),
    draining: Option<Draining>,
) -> impl Stream<Item = Bytes> + Send + use<> {
    let mut heartbeat = tokio::time::interval(HUB_HEARTBEAT);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let recovery = hub.recovery.get().map(|it| it.message());
    let is_recovering = recovery.is_some();
    let adoption = adopt::pending(&hub, name).filter(|_| recovery.is_none());
    let stream = DesiredStream {
        name: name.to_owned(),
        id: id.to_owned(),
        desired: if is_recovering || adoption.is_some() {
            futures::stream::pending().boxed()
        } else {
            hub.works.listen(name)
        },
        hub,
        reports,
        positions,
        heartbeat,
        draining,
        is_ended: false,
        is_recovering,
        is_adopted: adoption.is_some(),
        pause_reason: recovery.or(adoption),
        facts: FactUpdates::default(),
        last_position: None,
    };
    futures::stream::unfold(stream, |mut it| async move {
        it.next().await.map(|message| (line(&message), it))
    })
}

struct DesiredStream {
    hub: Shared,
    reports: Reports,
    positions: Positions,
    name: String,
    id: String,
    desired: BoxStream<'static, Desired>,
    heartbeat: Interval,
    draining: Option<Draining>,
    is_ended: bool,
    /// Whether the hub was recovering at the start. The stream ends when that changes, and the
    /// agent connects again.
    is_recovering: bool,
    /// Whether the cluster was adopted and not accepted yet. The stream ends when a user accepts
    /// it.
    is_adopted: bool,
    /// Why the hub sends no desired state. It is sent once, at the start.
    pause_reason: Option<String>,
    facts: FactUpdates,
    /// The position that the agent was last sent.
    last_position: Option<Position>,
}

impl DesiredStream {
    async fn next(&mut self) -> Option<HubMessage> {
        let message = self.next_message().await;
        message.filter(|_| self.is_recovering == self.hub.recovery.is_active())
    }

    async fn next_message(&mut self) -> Option<HubMessage> {
        if self.is_ended {
            return None;
        }
        let draining = async {
            match &mut self.draining {
                Some(it) => it.begun().await,
                None => std::future::pending().await,
            }
        };
        // The first heartbeat is immediate, so a dismissal comes before everything else.
        tokio::select! {
            biased;
            () = draining => None,
            _ = self.heartbeat.tick() => self.beat(),
            desired = self.desired.next() => match desired {
                // A cluster that left receives nothing more. The departure itself deletes its works
                // on the hub, but the cluster keeps its objects.
                Some(_) if self.dismissal().is_some() => self.dismiss(),
                other => other.map(HubMessage::Desired),
            }
        }
    }

    /// Returns why the agent is not needed, if it is not.
    fn dismissal(&self) -> Option<Dismissal> {
        match adopt::status(&self.hub, &self.name, &self.id) {
            AgentStatus::Dismissed(dismissal) => Some(dismissal),
            AgentStatus::Member | AgentStatus::Unregistered | AgentStatus::Undecided(_) => None,
        }
    }

    /// Returns the last message of the stream if the agent is not needed.
    fn dismiss(&mut self) -> Option<HubMessage> {
        let dismissal = self.dismissal()?;
        self.is_ended = true;
        Some(HubMessage::Dismissed { hub: self.hub.works.store_id().to_owned(), dismissal })
    }

    /// Returns the most urgent message that is not desired state. `None` ends the stream.
    fn beat(&mut self) -> Option<HubMessage> {
        if let Some(dismissed) = self.dismiss() {
            return Some(dismissed);
        }
        if self.is_adopted && adopt::pending(&self.hub, &self.name).is_none() {
            return None;
        }
        let last = self.reports.last_contact(&self.name);
        let silent_for = last.map(|it| (self.hub.now)().duration_since(it));
        if silent_for.is_some_and(|it| it.unsigned_abs() > REPORT_TIMEOUT) {
            return None;
        }
        if let Some(why) = self.pause_reason.take() {
            return Some(HubMessage::Paused { why });
        }
        if self.is_recovering {
            // The facts and the position that the agent remembers may be newer than the hub's.
            return Some(HubMessage::Heartbeat);
        }
        if let Some(facts) = self.facts.next(&self.hub, &self.name) {
            return Some(HubMessage::Remember(facts));
        }
        let position = self.positions.current();
        if self.last_position == Some(position) {
            return Some(HubMessage::Heartbeat);
        }
        self.last_position = Some(position);
        Some(HubMessage::Position(self.positions.seal(position)))
    }
}

fn line(message: &HubMessage) -> Bytes {
    let mut line = serde_json::to_vec(message).expect("messages to agents are JSON");
    line.push(b'\n');
    line.into()
}
