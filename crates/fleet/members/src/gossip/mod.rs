//! The hub as a member of the fleet's gossip. Only the hub can admit and remove members.
//!
//! The votes of the members become the hub's [`FleetHealth`], so that a cluster does not count as
//! dead if only the hub cannot reach it.

mod confirm;
mod fences;
mod health;
mod rotation;

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use kogge_api::{
    ConditionStatus::True, condition, find_condition, fleet::Cluster, gossip::FleetReport,
    kind::CLUSTER,
};
use kogge_gossip::{Counters, MemberInfo, Name, State, View};
use kogge_model::{
    locks,
    names::{HUB_PREFIX, is_hub},
};
use kogge_net::{
    Authority, AuthorityError, Gossip, Identity, Issued, KeyReport, MemberKey, Options, StartError,
};
use kogge_state::{context::Shared, reports::peer_health::FleetHealth};
use tokio::{task::JoinSet, time::MissedTickBehavior};

use self::{
    confirm::Confirmations,
    fences::Fences,
    health::{HealthTracker, is_cut_off},
    rotation::Rotation,
};

/// The life of a member's certificate. It is renewed after two thirds.
const MEMBER_CERTIFICATE_LIFE: Duration = Duration::from_hours(24);

/// The life of the certificates of the hub and of members in its process. They are renewed
/// likewise.
const HUB_CERTIFICATE_LIFE: Duration = Duration::from_hours(24 * 365);

/// The time between two reads of the members' view.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The time limit for reading the view. After that, no member's health is known.
const VIEW_TIMEOUT: Duration = Duration::from_secs(5);

pub struct GossipOptions {
    /// The address for UDP and TCP.
    pub listen: SocketAddr,
    /// The names or addresses at which members dial the hub. They include the port if it differs
    /// from that of `listen`.
    pub advertise: Vec<String>,
    /// The `host:port` of the hub's API, to which the hub relays streams of members.
    pub api: String,
    /// The directory of the fleet's key and of the member table.
    pub dir: PathBuf,
}

#[derive(Debug, thiserror::Error)]
pub enum GossipError {
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("{0:?} is not a valid member name")]
    Name(String),
}

/// The data with which a member joins the gossip.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Admission {
    pub issued: Issued,
    /// The `host:port` of the first members to dial.
    pub seeds: Vec<String>,
}

/// The gossip, once the hub has joined it.
pub type GossipCell = Arc<OnceLock<Arc<FleetGossip>>>;

/// The last view that the hub has read. `None` while the gossip does not answer.
type LastView = Arc<Mutex<Option<Arc<(View, Counters)>>>>;

/// The hub's membership in the gossip. It ends when this is dropped.
pub struct FleetGossip {
    gossip: Arc<Gossip>,
    fences: Fences,
    rotation: Arc<Rotation>,
    last_view: LastView,
    _tasks: JoinSet<()>,
}

impl FleetGossip {
    pub async fn start(
        hub: &Shared,
        options: GossipOptions,
        fleet_health: FleetHealth,
    ) -> Result<Self, GossipError> {
        let now = hub.now;
        let shared = hub.clone();
        // The identity of the hub's store is the fleet's identity.
        let hub = hub.works.store_id();
        let authority = Authority::load_or_create(&options.dir, hub, now())?;
        let mut identity = authority.create_identity(
            &hub_name(hub)?,
            &uid_of(hub),
            HUB_CERTIFICATE_LIFE,
            now(),
        )?;
        identity.issued.trust = authority.hub_trust(now());
        let gossip = Gossip::start(Options {
            identity: identity.clone(),
            listen: Some(options.listen),
            advertise: options.advertise,
            seeds: Vec::new(),
            relay_target: Some(options.api),
            dir: Some(options.dir),
            info: MemberInfo {
                hub: true,
                hub_link: true,
                agent: kogge_agent::parse_version(env!("CARGO_PKG_VERSION")),
                ..MemberInfo::default()
            },
            now,
        })
        .await?;
        let gossip = Arc::new(gossip);
        shared.connectors.set_gossip(gossip.clone());
        if gossip.advertised().await.is_empty() {
            tracing::warn!(target: "kogge_hub::gossip", "agents cannot reach the hub's gossip port: name the hub with --name");
        }
        let fences = Fences::new(gossip.clone(), Arc::new(authority), now);
        let rotation = Arc::new(Rotation::new(fences.clone(), identity));
        let mut tasks = JoinSet::new();
        tasks.spawn(rotation.clone().run());
        let last_view = LastView::default();
        tasks.spawn(track_health(shared.clone(), gossip.clone(), fleet_health, last_view.clone()));
        tasks.spawn(remove_deleted_clusters(shared, fences.clone()));
        Ok(Self { gossip, fences, rotation, last_view, _tasks: tasks })
    }

    /// Admits a member with this name and key.
    ///
    /// # Errors
    /// If the name is invalid, or the certificate cannot be issued.
    pub async fn admit(
        &self,
        member: &str,
        uid: &[u8; 16],
        key: &[u8; 32],
    ) -> Result<Admission, GossipError> {
        let name = member_name(member)?;
        let Fences { authority, now, .. } = &self.fences;
        let issued = authority.issue(&name, uid, key, MEMBER_CERTIFICATE_LIFE, now())?;
        self.fence_earlier_life(&name, key).await;
        Ok(Admission { issued, seeds: self.gossip.advertised().await })
    }

    /// Cuts a member off until its next admission. Its name goes to a key that nobody has, since a
    /// removal would also prove that its cluster has left the fleet.
    pub async fn expel(&self, member: &str) -> Result<(), GossipError> {
        let key = MemberKey::generate().map_err(AuthorityError::Key)?.public();
        self.fences.rebind(&member_name(member)?, Some(key)).await;
        Ok(())
    }

    /// Voids all records of a member that was removed, or that returns with another key.
    async fn fence_earlier_life(&self, name: &Name, key: &[u8; 32]) {
        let view = self.gossip.view().await;
        let known = view.and_then(|it| it.members.into_iter().find(|member| member.name == *name));
        let info = self.gossip.info(name).await;
        let has_new_key = info.is_some_and(|it| !it.credential.starts_with(key));
        if has_new_key || known.is_some_and(|it| it.state == State::Removed) {
            self.fences.readmit(name, key).await;
        }
    }

    /// Admits a member in the hub's own process, and returns its identity.
    ///
    /// # Errors
    /// If the name is invalid, or the certificate cannot be issued.
    pub async fn member(
        &self,
        member: &str,
        uid: &str,
        key: MemberKey,
    ) -> Result<Identity, GossipError> {
        let name = member_name(member)?;
        let uid = uid_of(uid);
        let Fences { authority, now, .. } = &self.fences;
        let issued = authority.issue(&name, &uid, &key.public(), HUB_CERTIFICATE_LIFE, now())?;
        self.fence_earlier_life(&name, &key.public()).await;
        Ok(Identity { name, uid, key, issued })
    }

    /// Renews the certificate of a member in the hub's own process, if that is due.
    ///
    /// # Errors
    /// If the certificate cannot be issued.
    pub fn renewal(&self, member: &Identity) -> Result<Option<Issued>, GossipError> {
        let Fences { authority, now, .. } = &self.fences;
        Ok(authority.renewal(member, authority.trust(now()), HUB_CERTIFICATE_LIFE, now())?)
    }

    /// The trusted keys of the fleet, oldest first.
    pub fn keys(&self) -> Vec<KeyReport> {
        self.rotation.report()
    }

    /// Begins a rotation of the fleet's key. It continues after a restart.
    ///
    /// # Errors
    /// If a rotation is under way already, or the keys cannot be written.
    pub async fn rotate_key(&self) -> Result<Vec<KeyReport>, AuthorityError> {
        self.rotation.start().await
    }

    /// The fleet in the view of the hub or of member `from`. `None` if the member does not answer.
    pub async fn report(&self, from: Option<&str>) -> Option<FleetReport> {
        match from {
            None => self.gossip.view().await.as_ref().map(kogge_net::report),
            Some(member) => self.gossip.report_of(&Name::new(member)?).await,
        }
    }

    /// The hub's view of a moment ago, for callers that cannot wait.
    pub fn last_view(&self) -> Option<Arc<(View, Counters)>> {
        locks::lock(&self.last_view).clone()
    }

    /// The address on which the hub listens.
    pub fn address(&self) -> SocketAddr {
        self.gossip.address()
    }
}

/// The member name of a cluster.
fn member_name(text: &str) -> Result<Name, GossipError> {
    let name = Name::new(text).filter(|it| !is_hub(it.as_str()));
    name.ok_or_else(|| GossipError::Name(text.to_owned()))
}

/// The hub's member name. It contains the identity of the store, so it never equals a cluster's
/// name.
fn hub_name(store_id: &str) -> Result<Name, GossipError> {
    let short: String = store_id.chars().filter(char::is_ascii_alphanumeric).take(12).collect();
    let text = format!("{HUB_PREFIX}{}", short.to_ascii_lowercase());
    Name::new(&text).ok_or(GossipError::Name(text))
}

/// Returns the bytes of a uid. Other texts also give 16 bytes, since only equality matters.
pub fn uid_of(text: &str) -> [u8; 16] {
    let mut bytes = [0; 16];
    let digits: Vec<u8> = text.bytes().filter(u8::is_ascii_hexdigit).collect();
    for (byte, pair) in bytes.iter_mut().zip(digits.chunks(2)) {
        let text = str::from_utf8(pair).unwrap_or_default();
        *byte = u8::from_str_radix(text, 16).unwrap_or(0);
    }
    bytes
}

/// Removes the members whose Cluster is deleted. Never returns.
///
/// The fence is permanent, so late records do not bring a member back. A member stays if this hub
/// has not deleted its Cluster, since the hub may have been restored with an older store.
async fn remove_deleted_clusters(hub: Shared, fences: Fences) {
    let mut interval = tokio::time::interval(CHECK_INTERVAL);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut fenced = BTreeSet::new();
    loop {
        interval.tick().await;
        // Before its first listing, the cache may lack a Cluster whose deletion had failed.
        if hub.revisions.newest() == 0 {
            continue;
        }
        let unfenced = BTreeSet::from_iter(hub.departures.unfenced());
        for name in unfenced.difference(&fenced).filter_map(|it| Name::new(it)) {
            fences.remove(&name).await;
        }
        fenced = unfenced;
    }
}

/// Updates the health of all clusters from the members' votes, which count only while the gossip
/// answers. Never returns.
async fn track_health(hub: Shared, gossip: Arc<Gossip>, fleet_health: FleetHealth, last: LastView) {
    let mut interval = tokio::time::interval(CHECK_INTERVAL);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut tracker = HealthTracker::default();
    let mut confirmations = Confirmations::default();
    loop {
        interval.tick().await;
        let read = tokio::time::timeout(VIEW_TIMEOUT, gossip.view_and_counters()).await;
        let read = read.ok().flatten().map(Arc::new);
        locks::lock(&last).clone_from(&read);
        let Some((view, _)) = read.as_deref() else {
            tracing::warn!(target: "kogge_hub::gossip", "gossip does not answer; the votes of other members no longer count");
            fleet_health.set_cut_off(false);
            for cluster in tracker.reset().into_iter().chain(hub.connectors.probed().into_keys()) {
                fleet_health.set(&cluster, None);
            }
            continue;
        };
        let removed = view.members.iter().filter(|it| it.removed);
        let removed = removed.map(|it| it.name.to_string()).collect();
        let is_other = |it: &&kogge_gossip::MemberView| it.name != view.from;
        let has_contact = view.members.iter().filter(is_other).any(|it| it.silent_for.is_some());
        for cluster in hub.departures.record_removed(removed, has_contact, (hub.now)()) {
            fleet_health.reports().notify(&cluster);
        }
        fleet_health.set_cut_off(is_cut_off(view) && !reaches_any_cluster(&hub));
        hub.connectors.update_candidates(view);
        tracker.set_agents_in_pods(hub.connectors.with_agents_in_pods());
        let unreachable_from = hub.connectors.unreachable_from();
        let mut all = tracker.update(view, unreachable_from, (hub.now)()).into_iter().collect();
        confirmations.apply(&mut all, hub.connectors.probed(), (hub.now)());
        for (cluster, health) in all {
            fleet_health.set(&cluster, health);
        }
    }
}

/// Whether any cluster is still `Ready`, so that the hub has contact with its agent.
fn reaches_any_cluster(hub: &Shared) -> bool {
    hub.cache.shared_all::<Cluster>(CLUSTER).iter().any(|cluster| {
        find_condition(&cluster.status.conditions, condition::READY)
            .is_some_and(|ready| ready.status == True)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_cannot_use_a_hub_name() {
        assert!(member_name("hub-1").is_err() && member_name("hubert").is_ok());
    }

    proptest::proptest! {
        #[test]
        fn every_valid_cluster_name_is_a_member_name(name in "[-.a-cA_]{0,60}|hub-[a-z]{0,3}") {
            if kogge_model::names::cluster_name(&name).is_ok() {
                proptest::prop_assert!(member_name(&name).is_ok(), "{name}");
            }
        }
    }

    #[test]
    fn hub_name_contains_the_identity_of_the_store() {
        let id = "0f8fad5b-d9cb-469f-a165-70867728950e";
        assert_eq!(hub_name(id).unwrap().as_str(), "hub-0f8fad5bd9cb");
        assert_eq!(uid_of(id)[..2], [0x0f, 0x8f]);
    }
}
