//! The loop around a [`Node`]. It handles frames, timers, commands and requests, and writes the
//! node's files.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};

use futures::future::join_all;
use kogge_gossip::{Action, Event, MemberInfo, Name, Node, RecordKind, View};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, MissedTickBehavior, timeout},
};

use super::Command;
use super::clock::Clock;
use crate::{
    disk::Disk,
    identity::{Identity, Issued, RecordKeys},
    link_event::LinkEvent,
    links::Links,
    reachability::{Reachability, dial_back_peers, is_refuted},
    report::report,
    side_stream::dial_back_request,
};

/// The time between writes of a changed table.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// The time until the table is saved after a member's state has changed.
const SAVE_SOON: Duration = Duration::from_secs(1);

/// The longest time that the loop waits for the disk.
const DISK_TIMEOUT: Duration = Duration::from_millis(300);

/// The time between checks of the links and of the member's own reachability.
const LINK_CHECK: Duration = Duration::from_secs(5);

pub(super) struct Loop {
    pub node: Node,
    pub clock: Clock,
    pub links: Links,
    pub disk: Disk,
    pub identity: Identity,
    pub keys: Arc<RecordKeys>,
    pub seeds: Vec<String>,
    /// `None` if the member only dials or knows its addresses.
    pub reachability: Option<Reachability>,
    /// The requests for dial-backs that are in progress.
    pub dial_backs: JoinSet<Vec<Option<SocketAddr>>>,
    pub actions: Vec<Action>,
}

impl Loop {
    pub async fn run(
        mut self,
        mut events: mpsc::Receiver<LinkEvent>,
        mut commands: mpsc::Receiver<Command>,
    ) {
        let mut save_at = Instant::now() + SAVE_INTERVAL;
        let mut saved_root = 0;
        let mut link_check = tokio::time::interval(LINK_CHECK);
        link_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // The table is written in a task, so that the loop goes on answering probes.
        let mut saving = JoinSet::new();
        self.act().await;
        loop {
            if Links::is_congested() {
                self.clock.slow_down(Duration::MAX);
            }
            let wakes_at = self.clock.at(self.node.wakes_at());
            tokio::select! {
                Some(event) = events.recv() => {
                    self.clock.record_wait(wakes_at);
                    self.on_link_event(event);
                }
                command = commands.recv() => match command {
                    Some(command) => {
                        if matches!(command, Command::Fence(_)) {
                            // The hub sends a fence only once, so it is saved at once.
                            save_at = Instant::now();
                        }
                        self.on_command(command);
                    }
                    None => break,
                },
                () = tokio::time::sleep_until(wakes_at) => {
                    self.clock.record_wait(wakes_at);
                    self.handle(Event::Timer);
                }
                () = tokio::time::sleep_until(save_at), if saving.is_empty() => {
                    save_at = Instant::now() + SAVE_INTERVAL;
                    let root = self.node.root();
                    if root != saved_root {
                        saving.spawn(save_table(self.disk.clone(), self.node.snapshot(), root));
                    }
                }
                Some(Ok(Some(root))) = saving.join_next() => saved_root = root,
                Some(Ok(answers)) = self.dial_backs.join_next() => self.on_dial_backs(&answers),
                _ = link_check.tick() => {
                    self.open_links();
                    self.check_reachability();
                }
            }
            if self.act().await {
                // The states of members matter more on disk than their other data.
                save_at = save_at.min(Instant::now() + SAVE_SOON);
                link_check.reset_immediately();
            }
        }
    }

    fn handle(&mut self, event: Event<'_>) {
        self.node.handle(event, self.clock.now(), &mut self.actions);
    }

    fn on_link_event(&mut self, event: LinkEvent) {
        match event {
            LinkEvent::Frame { from, bytes } => {
                self.handle(Event::Frame { from: &from, bytes: &bytes });
            }
            LinkEvent::SeedConnected(name) => self.handle(Event::SeedConnected(name)),
            LinkEvent::ViewRequested { answer } => {
                let report = report(&self.view());
                let report = serde_json::to_vec(&report).expect("a report is plain JSON");
                // The peer may have closed the stream meanwhile.
                let _ = answer.send(report);
            }
            LinkEvent::DialBackRequested { from, address, answer } => {
                let links = self.links.clone();
                tokio::spawn(async move { answer.send(links.reaches(&from, address).await) });
            }
            LinkEvent::Undialable(name) => self.handle(Event::Undialable(name)),
        }
    }

    fn on_command(&mut self, command: Command) {
        // Callers may have stopped waiting, so failed answers are ignored.
        match command {
            Command::Publish(info, services) => {
                let known = self.node.info_of(self.identity.name.as_str()).unwrap_or_default();
                let info = MemberInfo {
                    uid: known.uid,
                    credential: self.identity.issued.credential.clone(),
                    addresses: known.addresses,
                    dialable: known.dialable,
                    reachability_unknown: known.reachability_unknown,
                    ..*info
                };
                self.handle(Event::Publish(Box::new(info)));
                self.handle(Event::Export(&services));
            }
            Command::Fence(fence) => self.handle(Event::Fence(&fence)),
            Command::View(answer) => drop(answer.send((self.view(), self.node.counters()))),
            Command::Info { member, answer } => {
                drop(answer.send(self.node.info_of(member.as_str())));
            }
            Command::Fences(answer) => drop(answer.send(self.node.fences())),
            Command::Renew(issued) => self.renew(*issued),
            Command::Leave => self.handle(Event::Leave),
        }
    }

    /// Replaces the certificate of links, the trusted keys, and the credential in the member's
    /// info.
    fn renew(&mut self, issued: Issued) {
        self.identity.issued = issued;
        if let Err(error) = self.links.renew(&self.identity) {
            tracing::error!(%error, "could not use the new certificate for links");
        }
        let Issued { credential, trust, .. } = &self.identity.issued;
        self.keys.trust(&trust.keys);
        let known = self.node.info_of(self.identity.name.as_str()).unwrap_or_default();
        if known.credential != *credential {
            let info = MemberInfo { credential: credential.clone(), ..known };
            self.handle(Event::Publish(Box::new(info)));
        }
    }

    /// Executes the node's actions in order. Returns whether a member's state has changed.
    async fn act(&mut self) -> bool {
        let actions = std::mem::take(&mut self.actions);
        let states_changed = actions.iter().any(|it| matches!(it, Action::Member { .. }));
        for action in actions {
            match action {
                Action::Persist { incarnation } => self.persist(incarnation).await,
                Action::Send { to, channel, bytes } => self.links.send(&to, channel, bytes),
                Action::Member { name, state, .. } => {
                    tracing::info!(member = %name, ?state, "member changed its state");
                }
                Action::Record { name, kind: RecordKind::Info, .. } => {
                    let info = self.node.info_of(name.as_str()).filter(|it| it.dialable);
                    self.links
                        .set_addresses(&name, info.map(|it| it.addresses).unwrap_or_default());
                }
                // Users read other records in the view.
                Action::Record { .. } => {}
                Action::Fence { name, fence } => self.links.set_fence(&name, fence),
                Action::DialSeeds => {
                    // Seeds at the addresses of living members lead to no new member.
                    let living = self.node.living().flat_map(|it| self.links.addresses(it));
                    let known: BTreeSet<String> = living.collect();
                    for seed in self.seeds.iter().filter(|it| !known.contains(*it)) {
                        self.links.dial_seed(seed.clone());
                    }
                }
            }
        }
        states_changed
    }

    fn is_dialable(&self) -> bool {
        self.node.info_of(self.identity.name.as_str()).is_some_and(|it| it.dialable)
    }

    /// Opens the links to this member's observers and to the members that it observes. Needed if
    /// others cannot dial this member. Also done if it found its addresses by dial-backs, since
    /// these may not work for all members.
    fn open_links(&self) {
        if self.reachability.is_none() && self.is_dialable() {
            return;
        }
        for peer in self.node.linked_peers() {
            if !self.links.addresses(&peer).is_empty() {
                self.links.keep_open(&peer);
            }
        }
    }

    /// Requests dial-backs if they are due. Withdraws the addresses if a member refutes them.
    fn check_reachability(&mut self) {
        let now = Instant::now();
        let is_dialable = self.is_dialable();
        let Some(reachability) = &mut self.reachability else { return };
        if !self.dial_backs.is_empty() || !(is_dialable || reachability.is_due(now)) {
            return;
        }
        let view = self.node.view();
        if is_dialable && is_refuted(&view) {
            reachability.back_off(now);
            self.publish_addresses(Vec::new());
        } else if reachability.is_due(now) {
            let names = dial_back_peers(&view).into_iter().map(|it| it.name.clone()).collect();
            self.dial_backs.spawn(request_dial_backs(self.links.clone(), names, reachability.port));
        }
    }

    fn on_dial_backs(&mut self, answers: &[Option<SocketAddr>]) {
        let reachability = self.reachability.as_mut();
        if let Some(addresses) = reachability.and_then(|it| it.record(answers, Instant::now())) {
            self.publish_addresses(addresses);
        }
    }

    fn publish_addresses(&mut self, addresses: Vec<String>) {
        let known = self.node.info_of(self.identity.name.as_str()).unwrap_or_default();
        if known.reachability_unknown || known.addresses != addresses {
            tracing::info!(?addresses, "this member advertises new addresses");
            let dialable = !addresses.is_empty();
            let info = MemberInfo { dialable, reachability_unknown: false, addresses, ..known };
            self.handle(Event::Publish(Box::new(info)));
        }
    }

    /// Returns the view as of now, not as of the last event.
    fn view(&mut self) -> View {
        self.handle(Event::Timer);
        self.node.view()
    }

    /// Writes an incarnation to disk before records signed with it are sent.
    ///
    /// The loop answers no probes meanwhile, and this member may be suspected just now. So it does
    /// not wait for a slow disk. If the incarnation is lost, the next start learns it from other
    /// members.
    async fn persist(&self, incarnation: u64) {
        match timeout(DISK_TIMEOUT, self.disk.write_incarnation(incarnation)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::error!(%error, "could not write the incarnation to disk"),
            Err(_) => tracing::warn!("the disk is slow; gossip goes on before its write is done"),
        }
    }
}

/// Returns the results of the dial-backs. Members that do not answer are omitted.
async fn request_dial_backs(
    links: Links,
    members: Vec<Name>,
    port: u16,
) -> Vec<Option<SocketAddr>> {
    let requests = members.iter().map(|it| links.request(it, dial_back_request(port)));
    join_all(requests).await.into_iter().flatten().collect()
}

/// Writes the table to disk. Returns its root if that worked.
async fn save_table(disk: Disk, table: Vec<u8>, root: u128) -> Option<u128> {
    let written = disk.write_table(table).await;
    if let Err(error) = &written {
        tracing::warn!(%error, "could not write the table of members to disk");
    }
    written.ok().map(|()| root)
}
