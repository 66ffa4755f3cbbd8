//! The gossip record of a cluster: its health, capacity and exported services, and how far its
//! works are applied.
//!
//! [`GossipTap`] summarises the reports that the agent sends to its hub.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use futures::stream::BoxStream;
use kogge_api::{nodes::FreeCapacity, reason};
use kogge_gossip::{
    Amount, Capacity, Health, MemberInfo, Services,
    info::{MAX_EXTENDED, MAX_RESOURCE},
};
use kogge_model::{ObjectKey, ResourceName, Resources, locks};
use kogge_sync::canonical;
use serde_json::json;
use tokio::sync::watch;

use crate::link::{ClusterState, Desired, HubLink, Outcome, Report, Unready};

/// The smallest pod in the histogram. Each step doubles both values.
const MIN_MILLI_CPU: i64 = 250;
const MIN_MEMORY: i64 = 512 << 20;

const MIB: i64 = 1 << 20;

/// The part of a cluster's gossip record that its agent provides.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announcement {
    pub info: MemberInfo,
    pub services: Services,
}

/// A hub link that derives an [`Announcement`] from the reports. The announcement is complete after
/// the agent's first report on the cluster.
pub struct GossipTap {
    inner: Arc<dyn HubLink>,
    summary: Mutex<Summary>,
    announcement: watch::Sender<Announcement>,
}

#[derive(Default)]
struct Summary {
    cluster: ClusterState,
    hub_link: bool,
    works: Works,
}

/// The results of the works, with running sums, because there may be thousands of works.
#[derive(Default)]
struct Works {
    outcomes: BTreeMap<ObjectKey, Work>,
    /// Equal for equal works, independent of the order in which they were applied.
    digest: [u8; 16],
    drifted: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Work {
    digest: [u8; 16],
    applied: bool,
}

impl GossipTap {
    /// Wraps a link. The receiver has the latest announcement.
    pub fn new(inner: Arc<dyn HubLink>) -> (Self, watch::Receiver<Announcement>) {
        let (announcement, changes) = watch::channel(Announcement::default());
        (Self { inner, summary: Mutex::default(), announcement }, changes)
    }

    /// Sets whether the agent has a direct connection to the hub, without a relay.
    pub fn set_hub_link(&self, hub_link: bool) {
        let mut summary = locks::lock(&self.summary);
        if summary.hub_link != hub_link {
            summary.hub_link = hub_link;
            self.announcement.send_replace(summary.announcement());
        }
    }
}

impl HubLink for GossipTap {
    fn desired(&self) -> BoxStream<'static, Desired> {
        self.inner.desired()
    }

    fn report(&self, report: Report) {
        let mut summary = locks::lock(&self.summary);
        if summary.update(&report) {
            self.announcement.send_replace(summary.announcement());
        }
        drop(summary);
        self.inner.report(report);
    }
}

/// Returns the announcement of a cluster in this state, without its works.
pub fn announcement(state: &ClusterState) -> Announcement {
    let info = MemberInfo {
        health: health(state),
        hub_link: true,
        agent: version(env!("CARGO_PKG_VERSION")),
        kubernetes: version(&state.kubernetes_version),
        capacity: capacity(state),
        apis: digest(&hash_of(state)),
        ..MemberInfo::default()
    };
    let services =
        Services { total: state.exported.total as u64, names: state.exported.services.clone() };
    Announcement { info, services }
}

impl Summary {
    /// Returns whether the announcement has changed.
    fn update(&mut self, report: &Report) -> bool {
        match report {
            Report::Cluster(state) => self.cluster.clone_from(state),
            Report::Applied { key, hash, outcome, .. } => {
                let applied = *outcome == Outcome::Applied;
                let text = format!("{key} {hash} {applied}");
                let digest = digest(&canonical::hash(text.as_bytes()));
                return self.works.set(key, Some(Work { digest, applied }));
            }
            Report::Removed { key } => return self.works.set(key, None),
            _ => return false,
        }
        true
    }

    fn announcement(&self) -> Announcement {
        let works = &self.works;
        let Announcement { info, services } = announcement(&self.cluster);
        let hub_link = self.hub_link;
        let drifted = works.drifted;
        let works = works.digest;
        Announcement { info: MemberInfo { hub_link, works, drifted, ..info }, services }
    }
}

impl Works {
    /// Returns whether the work's result has changed.
    fn set(&mut self, key: &ObjectKey, now: Option<Work>) -> bool {
        let before = match now {
            Some(it) => self.outcomes.insert(key.clone(), it),
            None => self.outcomes.remove(key),
        };
        for work in before.iter().chain(&now) {
            for (byte, more) in self.digest.iter_mut().zip(work.digest) {
                *byte ^= more;
            }
        }
        let count = |it: Option<Work>| u64::from(it.is_some_and(|work| !work.applied));
        self.drifted = self.drifted + count(now) - count(before);
        before != now
    }
}

fn health(state: &ClusterState) -> Health {
    match &state.ready {
        Some(Ok(())) => Health::Serving,
        Some(Err(Unready { reason, .. })) if reason == reason::CLUSTER_NOT_REACHABLE => {
            Health::Down
        }
        _ => Health::Degraded,
    }
}

fn hash_of(state: &ClusterState) -> String {
    canonical::hash(format!("{:?}", state.api_enablements).as_bytes())
}

/// Returns the first half of a hash that is given in hex.
fn digest(hex: &str) -> [u8; 16] {
    let mut bytes = [0; 16];
    for (at, byte) in bytes.iter_mut().enumerate() {
        let pair = hex.get(at * 2..at * 2 + 2).unwrap_or("0");
        *byte = u8::from_str_radix(pair, 16).unwrap_or(0);
    }
    bytes
}

/// Parses `v1.37.2+x` as 1, 37, 2. A part that is not a number becomes 0.
pub fn version(text: &str) -> [u16; 3] {
    let mut parts = text.trim_start_matches('v').split(|it: char| !it.is_ascii_digit());
    [(); 3].map(|()| parts.next().and_then(|it| it.parse().ok()).unwrap_or(0))
}

fn capacity(state: &ClusterState) -> Capacity {
    let amount = |resource: &ResourceName, unit: i64| {
        let of = |list: &BTreeMap<String, String>| {
            let amount = Resources::from_value(&json!(list)).map_or(0, |it| it.get(resource));
            u64::try_from(amount / unit).unwrap_or(0)
        };
        Amount { total: of(&state.allocatable), used: of(&state.allocated) }
    };
    let other = |name: &String| {
        let resource = ResourceName::of(name);
        let fits = matches!(resource, ResourceName::Other(_)) && name.len() <= MAX_RESOURCE;
        fits.then(|| (name.clone(), amount(&resource, 1)))
            .filter(|(_, capacity)| capacity.total > 0)
    };
    let extended = state.allocatable.keys().filter_map(other);
    Capacity {
        nodes: state.nodes_total.into(),
        ready: state.nodes_ready.into(),
        cpu: amount(&ResourceName::Cpu, 1),
        memory: amount(&ResourceName::Memory, MIB),
        pods: amount(&ResourceName::Pods, 1),
        extended: extended.take(MAX_EXTENDED).collect(),
        largest_fit: largest_fit(state.free_capacity.as_deref().unwrap_or_default()),
    }
}

/// Returns how many pods of each size fit, as if there were only pods of that size.
fn largest_fit(capacity: &[FreeCapacity]) -> [u16; 8] {
    let mut sizes = [0; 8];
    for (at, size) in sizes.iter_mut().enumerate() {
        let one = Resources::new(MIN_MILLI_CPU << at, MIN_MEMORY << at);
        let all = FreeCapacity::count(capacity, &one);
        *size = u16::try_from(all).unwrap_or(u16::MAX);
    }
    sizes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::NoHub;

    fn state() -> ClusterState {
        let free = serde_json::json!({"cpu": "3250m", "memory": "16Gi", "pods": "10"});
        let quantities = |cpu: &str, gpus: &str| {
            let list = [("cpu", cpu), ("memory", "16Gi"), ("nvidia.com/gpu", gpus)];
            list.map(|(name, it)| (name.to_owned(), it.to_owned())).into()
        };
        ClusterState {
            ready: Some(Ok(())),
            kubernetes_version: "v1.37.2+kogge-sim".to_owned(),
            nodes_total: 3,
            nodes_ready: 2,
            allocatable: quantities("8", "2"),
            allocated: quantities("1500m", "0"),
            free_capacity: Some(vec![FreeCapacity {
                price: None,
                free: Resources::from_value(&free).unwrap(),
                nodes: 2,
                unpaid: false,
            }]),
            ..ClusterState::default()
        }
    }

    #[test]
    fn an_announcement_summarises_the_reports() {
        let (tap, announcement) = GossipTap::new(Arc::new(NoHub));
        tap.report(Report::Cluster(Box::new(state())));
        let info = announcement.borrow().info.clone();
        assert_eq!((info.health, info.kubernetes), (Health::Serving, [1, 37, 2]));
        assert_eq!((info.capacity.nodes, info.capacity.ready), (3, 2));
        assert_eq!(info.capacity.cpu, Amount { total: 8_000, used: 1_500 });
        assert_eq!(info.capacity.memory.total, 16 << 10);
        assert_eq!(info.capacity.largest_fit, [20, 12, 6, 2, 0, 0, 0, 0]);
        assert_eq!(
            info.capacity.extended,
            [("nvidia.com/gpu".into(), Amount { total: 2, used: 0 })]
        );
        assert_ne!(info.apis, [0; 16]);
    }

    #[test]
    fn the_digest_of_works_is_independent_of_their_order() {
        let applied = |name: &str, outcome: Outcome| Report::Applied {
            key: ObjectKey::new("", "ConfigMap", "shop", name),
            hash: "ab".repeat(32),
            generation: 1,
            outcome,
            scaled: false,
        };
        let info = |reports: &[Report]| {
            let (tap, announcement) = GossipTap::new(Arc::new(NoHub));
            for report in reports {
                tap.report(report.clone());
            }
            announcement.borrow().info.clone()
        };
        let a = applied("a", Outcome::Applied);
        let b = applied("b", Outcome::Applied);
        assert_eq!(info(&[a.clone(), b.clone()]).works, info(&[b.clone(), a.clone()]).works);
        assert_ne!(info(&[a.clone(), b]).works, info(std::slice::from_ref(&a)).works);
        let failed = info(&[a.clone(), applied("b", Outcome::Failed("no".into()))]);
        assert_eq!((failed.drifted, info(&[a]).drifted), (1, 0));
    }
}
