//! The handle of a gossiping member. [`run`] has its loop.

mod clock;
mod run;

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_api::gossip::FleetReport;
use kogge_gossip::{Counters, MemberInfo, Name, Node, Services, Setup, View};
use ring::rand::SecureRandom as _;
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinSet,
    time::Instant,
};

use self::{clock::Clock, run::Loop};
use crate::{
    advertise::complete,
    disk::Disk,
    identity::{Identity, Issued, RecordKeys},
    links::Links,
    reachability::Reachability,
    relay::{Destination, Relay, RelayResponse, relay_request},
    side_stream::view_request,
};

/// Link events that wait for the loop.
const EVENT_QUEUE: usize = 1_024;

/// The time to get another member's view.
const VIEW_TIMEOUT: Duration = Duration::from_secs(6);

#[derive(Clone)]
pub struct Options {
    pub identity: Identity,
    /// The address for UDP and TCP. `None` if the member only dials.
    pub listen: Option<SocketAddr>,
    /// The addresses for others to dial, `host:port`, or `host` for the port of `listen`. If empty,
    /// the member advertises `listen`. If that is an unspecified address, it asks others for
    /// dial-backs.
    pub advertise: Vec<String>,
    /// The first members to dial, `host:port`.
    pub seeds: Vec<String>,
    /// The hub's API as this member reaches it, `host:port`. Streams of other members are relayed
    /// there.
    pub relay_target: Option<String>,
    /// The directory for the incarnation and the table. Without it they are lost at the end.
    pub dir: Option<PathBuf>,
    /// The member's initial info. UID, credential and addresses are filled in.
    pub info: MemberInfo,
    pub now: fn() -> Timestamp,
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("could not listen for gossip on {address}")]
    Listen { address: SocketAddr, source: io::Error },
    #[error("could not open a socket for gossip")]
    Socket(#[source] io::Error),
    #[error("too many or too long addresses to advertise: {}", .0.join(", "))]
    Addresses(Vec<String>),
    #[error("could not read the files of gossip")]
    Disk(#[source] io::Error),
}

/// A gossiping member. If it is dropped, it stops without leaving the fleet.
pub struct Gossip {
    commands: mpsc::Sender<Command>,
    name: Name,
    links: Links,
    _tasks: JoinSet<()>,
}

impl Drop for Gossip {
    fn drop(&mut self) {
        self.links.close();
    }
}

enum Command {
    Publish(Box<MemberInfo>, Services),
    Fence(Vec<u8>),
    View(oneshot::Sender<(View, Counters)>),
    Info { member: Name, answer: oneshot::Sender<Option<MemberInfo>> },
    Fences(oneshot::Sender<Vec<Vec<u8>>>),
    Renew(Box<Issued>),
    Leave,
}

impl Gossip {
    /// Starts the member, which joins the fleet through its seeds.
    ///
    /// # Errors
    /// If it cannot listen, cannot read its files, or its addresses are too long to advertise.
    pub async fn start(options: Options) -> Result<Self, StartError> {
        let disk = Disk::open(options.dir.as_deref()).map_err(StartError::Disk)?;
        let (incarnation, table) = disk.read().map_err(StartError::Disk)?;
        let (events, receive) = mpsc::channel(EVENT_QUEUE);
        let mut tasks = JoinSet::new();
        let failed = |source| match options.listen {
            Some(address) => StartError::Listen { address, source },
            None => StartError::Socket(source),
        };
        let relay = Relay::new(options.relay_target);
        let opening =
            Links::open(&options.identity, options.listen, options.now, events, relay, &mut tasks);
        let links = opening.await.map_err(failed)?;
        let address = links.address();
        let identity = options.identity;
        let listen = options.listen.and(Some(address));
        let info = complete(options.info, &identity, &options.advertise, listen);
        let reachability =
            info.reachability_unknown.then(|| Reachability::new(address.port(), Instant::now()));
        if !info.fits() {
            return Err(StartError::Addresses(info.addresses));
        }
        let keys = Arc::new(RecordKeys::new(&identity));
        let setup = Setup {
            fleet: identity.issued.trust.fleet.clone(),
            name: identity.name.clone(),
            info,
            incarnation,
            keys: keys.clone(),
            seed: random(),
        };
        let name = identity.name.clone();
        let clock = Clock::start();
        let mut actions = Vec::new();
        let node = Node::new(setup, &table, clock.now(), &mut actions);
        let (commands, command_queue) = mpsc::channel(64);
        let seeds = options.seeds;
        let running = Loop {
            node,
            clock,
            links: links.clone(),
            disk,
            identity,
            keys,
            seeds,
            reachability,
            dial_backs: JoinSet::new(),
            actions,
        };
        tasks.spawn(running.run(receive, command_queue));
        Ok(Self { commands, name, links, _tasks: tasks })
    }

    /// The address on which it listens, or from which it dials.
    pub fn address(&self) -> SocketAddr {
        self.links.address()
    }

    /// The addresses at which others dial it, `host:port`. Empty if they cannot.
    pub async fn advertised(&self) -> Vec<String> {
        self.info(&self.name).await.map(|it| it.addresses).unwrap_or_default()
    }

    /// Publishes the member's info and exported services. May be called at any rate.
    pub async fn publish(&self, info: MemberInfo, services: Services) {
        self.send(Command::Publish(Box::new(info), services)).await;
    }

    /// Spreads a fence that the fleet's authority signed.
    pub async fn publish_fence(&self, fence: Vec<u8>) {
        self.send(Command::Fence(fence)).await;
    }

    /// Returns the records of all known fences.
    pub async fn fences(&self) -> Vec<Vec<u8>> {
        let (answer, fences) = oneshot::channel();
        self.send(Command::Fences(answer)).await;
        fences.await.unwrap_or_default()
    }

    /// Replaces the member's certificate, credential and trusted keys.
    pub async fn renew(&self, issued: Issued) {
        self.send(Command::Renew(Box::new(issued))).await;
    }

    /// Leaves the fleet, so that the others do not declare this member dead.
    pub async fn leave(&self) {
        self.send(Command::Leave).await;
    }

    /// Returns this member's view of the fleet. `None` if it has stopped.
    pub async fn view(&self) -> Option<View> {
        self.view_and_counters().await.map(|(view, _)| view)
    }

    /// Like [`Gossip::view`], with the counts of this member's probes and records.
    pub async fn view_and_counters(&self) -> Option<(View, Counters)> {
        let (answer, view) = oneshot::channel();
        self.send(Command::View(answer)).await;
        view.await.ok()
    }

    /// Returns another member's view of the fleet. `None` if it does not answer.
    pub async fn report_of(&self, member: &Name) -> Option<FleetReport> {
        // A request to an unknown name would leave a task for it in `links`.
        self.info(member).await?;
        let response = self.links.request(member, view_request());
        serde_json::from_slice(&tokio::time::timeout(VIEW_TIMEOUT, response).await.ok()??).ok()
    }

    /// Connects to a destination through another member. `None` if that member does not answer or
    /// refuses to relay.
    pub async fn connect_through(&self, relay: &Name, to: Destination) -> Option<RelayResponse> {
        self.info(relay).await?;
        self.links.request(relay, relay_request(to)).await
    }

    /// Returns the info that a member publishes.
    pub async fn info(&self, member: &Name) -> Option<MemberInfo> {
        let (answer, info) = oneshot::channel();
        self.send(Command::Info { member: member.clone(), answer }).await;
        info.await.ok().flatten()
    }

    async fn send(&self, command: Command) {
        // This fails only if the loop has stopped.
        let _ = self.commands.send(command).await;
    }
}

fn random() -> u64 {
    let mut bytes = [0; 8];
    // An error can be ignored: the seed only spreads load, and without random numbers no link
    // opens.
    let _ = ring::rand::SystemRandom::new().fill(&mut bytes);
    u64::from_le_bytes(bytes)
}
