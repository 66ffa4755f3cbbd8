//! The stream from the hub to an agent that has dialled: desired state, and heartbeats.

use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream::BoxStream};
use kogge_agent::{
    link::Desired,
    remote_link::{Dismissal, HUB_HEARTBEAT, HubMessage, REQUEST_TIMEOUT, digest},
};
use kogge_apiserver::serve::Draining;
use kogge_engine::recovery::Position;
use kogge_state::{
    adopt::{self, AgentStatus, FactUpdates},
    context::Shared,
    reports::Reports,
};
use kogge_sync::gate::{self, Change, Standing, Wait};
use tokio::time::{Interval, MissedTickBehavior};

use super::position::Positions;

/// The hub closes the stream of an agent that has sent no report for this time.
const REPORT_TIMEOUT: Duration = REQUEST_TIMEOUT.saturating_mul(3);

/// A fleet gets this many heartbeats a second, but each agent gets one in [`SLOWEST_PACE`] seconds.
const HEARTBEATS: usize = 250;
const SLOWEST_PACE: u8 = 5;

/// The agent that opens a stream.
#[derive(Clone, Copy)]
pub struct Subscriber<'a> {
    /// The name of the agent's cluster.
    pub name: &'a str,
    /// The uid in the agent's certificate.
    pub id: &'a str,
    /// The digest of the agent's works.
    pub known: Option<&'a str>,
    /// An older agent would roll a held namespace back, so it gets nothing during such a hold.
    pub holds_namespaces: bool,
}

/// Returns the stream as lines of JSON.
pub fn lines(
    hub: Shared,
    reports: Reports,
    positions: Positions,
    agent: Subscriber<'_>,
    draining: Option<Draining>,
) -> impl Stream<Item = Bytes> + Send + use<> {
    let Subscriber { name, id, known, holds_namespaces } = agent;
    let standing = of_agent(hub.standing_for_agent(name), holds_namespaces);
    let (desired, pause_reason) = match gate::decide(&standing, Change::Repair) {
        Ok(_) | Err(Wait::ReadOnly(_)) => {
            let (first, changes) = hub.works.open(&standing);
            let first = futures::stream::iter(without_known(first, known));
            (first.chain(changes.map(HubMessage::Desired)).boxed(), None)
        }
        Err(wait) => {
            let why = hub.recovery.get().map_or_else(|| wait.message(), |it| it.message()).text;
            (futures::stream::pending().boxed(), Some(why))
        }
    };
    let stream = DesiredStream {
        name: name.to_owned(),
        id: id.to_owned(),
        desired,
        hub,
        reports,
        positions,
        heartbeat: heartbeat(1),
        pace: known.map(|_| 1),
        // Each heartbeat checks the credential too.
        draining: draining.map(|it| it.checked_every(HUB_HEARTBEAT * (2 * SLOWEST_PACE).into())),
        is_ended: false,
        is_recovering: standing.is_recovering,
        is_unaccepted: standing.unaccepted.is_some() && !standing.is_recovering,
        holds_namespaces,
        pause_reason,
        facts: FactUpdates::default(),
        last_position: None,
    };
    futures::stream::unfold(stream, |mut it| async move {
        it.next().await.map(|message| (line(&message), it))
    })
}

fn of_agent(standing: Standing, holds_namespaces: bool) -> Standing {
    if holds_namespaces { standing } else { standing.for_older_agent() }
}

/// Replaces the works in the start of a stream, if the agent has exactly these.
fn without_known(first: Vec<Desired>, known: Option<&str>) -> Vec<HubMessage> {
    let works =
        first.iter().filter_map(|it| if let Desired::Put(it) = it { Some(it) } else { None });
    let is_known = known.is_some_and(|it| it == digest(works));
    let mut all: Vec<_> = first.into_iter().map(HubMessage::Desired).collect();
    let is_work = |it: &HubMessage| matches!(it, HubMessage::Desired(Desired::Put(_)));
    if let Some(at) = all.iter().position(is_work).filter(|_| is_known) {
        all[at] = HubMessage::Unchanged;
        all.retain(|it| !is_work(it));
    }
    all
}

/// The first tick is immediate.
fn heartbeat(pace: u8) -> Interval {
    let mut ticks = tokio::time::interval(HUB_HEARTBEAT * pace.into());
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// The seconds between two heartbeats in a fleet of this size.
fn pace_of(clusters: usize) -> u8 {
    u8::try_from(clusters.div_ceil(HEARTBEATS)).unwrap_or(u8::MAX).clamp(1, SLOWEST_PACE)
}

struct DesiredStream {
    hub: Shared,
    reports: Reports,
    positions: Positions,
    name: String,
    id: String,
    desired: BoxStream<'static, HubMessage>,
    heartbeat: Interval,
    /// The seconds between two heartbeats. `None` if the agent supports only one.
    pace: Option<u8>,
    draining: Option<Draining>,
    is_ended: bool,
    /// Whether the hub was recovering at the start. The stream ends when that changes, and the
    /// agent connects again.
    is_recovering: bool,
    /// Whether the cluster was adopted and not accepted yet. The stream ends when a user accepts
    /// it.
    is_unaccepted: bool,
    holds_namespaces: bool,
    /// Why the hub sends no desired state. It is sent once, at the start.
    pause_reason: Option<String>,
    facts: FactUpdates,
    /// The position that the agent was last sent.
    last_position: Option<Position>,
}

impl DesiredStream {
    async fn next(&mut self) -> Option<HubMessage> {
        let message = self.next_message().await;
        kogge_client::permitted().await;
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
                _ if self.dismissal().is_some() => self.dismiss(),
                other => other,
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
        let standing = || of_agent(self.hub.standing(&self.name), self.holds_namespaces);
        if self.is_unaccepted && standing().unaccepted.is_none() {
            return None;
        }
        let last = self.reports.last_contact(&self.name);
        let silent_for = last.map(|it| (self.hub.now)().duration_since(it));
        if silent_for.is_some_and(|it| it.unsigned_abs() > REPORT_TIMEOUT) {
            return None;
        }
        let seconds = pace_of(self.hub.apis.count());
        if self.pace.is_some_and(|it| it != seconds) {
            self.pace = Some(seconds);
            self.heartbeat = heartbeat(seconds);
            return Some(HubMessage::Pace { seconds });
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

#[cfg(test)]
mod tests {
    use std::{
        convert::Infallible,
        sync::{Arc, Mutex},
    };

    use futures::stream;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use kogge_agent::{
        link::{Handling, HubLink as _, Mode},
        remote_link::{RecoveryHints, RemoteLink, known_works},
    };
    use kogge_state::works::render;
    use serde_json::json;
    use tokio::time::Instant;

    use super::*;

    /// The set of a hub, and the number of works that it has sent.
    type Served = Arc<Mutex<(Vec<Desired>, usize)>>;

    /// The hub sends its set and its slowest pace, and then falls silent.
    fn link_to(served: Served, answers_posts: bool) -> RemoteLink {
        let serve = move |request: http::Request<_>| {
            let known = request.uri().query().and_then(known_works);
            let mut served = served.lock().unwrap();
            let mut all = known.map_or(Vec::new(), |_| without_known(served.0.clone(), known));
            served.1 +=
                all.iter().filter(|it| matches!(it, HubMessage::Desired(Desired::Put(_)))).count();
            all.push(HubMessage::Pace { seconds: SLOWEST_PACE });
            let is_open = known.is_some() || !answers_posts;
            let lines = stream::iter(all).map(|it| Ok::<_, Infallible>(Frame::data(line(&it))));
            let body = StreamBody::new(lines.chain(stream::pending().take(usize::from(is_open))));
            std::future::ready(Ok::<_, Infallible>(http::Response::new(body)))
        };
        let client = kogge_client::from_service(tower::service_fn(serve));
        RemoteLink::new("eu", "hub", client, RecoveryHints::default())
    }

    fn set(value: &str, mode: Mode, suspended: bool) -> Vec<Desired> {
        let put = |name: &str| {
            let object =
                json!({"kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": value}});
            Desired::Put(render::work(&object, mode, Handling { suspended, ..Handling::default() }))
        };
        vec![Desired::Begin { hub: "hub".into() }, put("a"), put("b"), Desired::Complete]
    }

    #[tokio::test(start_paused = true)]
    async fn an_agent_gets_the_works_again_only_if_they_differ_from_its_own() {
        let served = Served::default();
        let link = link_to(served.clone(), true);
        let mut fewer = set("2", Mode::Overwrite, true);
        let Desired::Put(first) = fewer.remove(1) else { panic!("it is a work") };
        let release = Desired::Release { key: first.key.clone(), asked: true };
        for (desired, sent) in [
            (set("1", Mode::Abort, false), 2),
            (set("1", Mode::Abort, false), 0),
            (set("1", Mode::Abort, false), 0),
            (set("2", Mode::Abort, false), 2),
            (set("2", Mode::Overwrite, false), 2),
            (set("2", Mode::Overwrite, true), 2),
            (fewer.clone(), 1),
            (fewer, 0),
            // A stream that ends within its set.
            (set("3", Mode::Abort, false)[..2].to_vec(), 1),
            (set("3", Mode::Abort, false), 2),
            ([set("3", Mode::Abort, false), vec![release]].concat(), 0),
            (set("3", Mode::Abort, false), 2),
        ] {
            *served.lock().unwrap() = (desired.clone(), 0);
            assert_eq!(link.desired().collect::<Vec<_>>().await, desired);
            assert_eq!(served.lock().unwrap().1, sent);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_agent_leaves_a_dead_route_before_the_hub_reports_it_as_silent() {
        let waits = async |answers_posts| {
            let start = Instant::now();
            link_to(Served::default(), answers_posts).desired().count().await;
            start.elapsed()
        };
        assert!(waits(false).await < kogge_state::reports::SILENCE.unsigned_abs());
        assert_eq!(waits(true).await.as_secs(), 15, "a hub that only lags gets three heartbeats");
    }

    #[test]
    fn only_large_fleets_get_fewer_heartbeats() {
        assert_eq!([0, 250, 251, 1_000, 100_000].map(pace_of), [1, 1, 2, 4, 5]);
    }
}
