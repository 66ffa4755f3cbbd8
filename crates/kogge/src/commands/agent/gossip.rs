//! The agent's part in the fleet's gossip. The hub admits the agent as a member once. After that,
//! the agent gossips with the other members even while the hub is down.

use std::{
    fs, io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    path::{Path, PathBuf},
    str::FromStr,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, anyhow};
use jiff::Timestamp;
use kogge_agent::{Announcement, identity};
use kogge_gossip::{MemberInfo, Name};
use kogge_hub::{Admission, uid_of};
use kogge_net::{Gossip, MemberKey, Options, StartError};
use kogge_protocol::{AdmissionRequest, admission_path};
use serde::{Deserialize, Serialize};
use tokio::{sync::watch, time::sleep};

use super::{hub_client, hub_proxy::HubProxy};
use crate::{
    clock,
    gossip_port::{self, GossipPort},
};

/// The pause between requests for admission.
const ADMISSION_RETRY: Duration = Duration::from_secs(2);

/// The pause before gossip starts again after a failure.
const RESTART_DELAY: Duration = Duration::from_secs(10);

/// The flags of the agent's gossip.
#[derive(Debug, clap::Args)]
pub struct GossipArgs {
    /// Address to listen on for other members, UDP and TCP, or "none" to accept no connections
    /// [default: all addresses; the last port used, at first 7947, or a free one]
    #[arg(long, value_name = "IP:PORT")]
    gossip_address: Option<Listen>,
    /// Address that other members connect to. Can be repeated [default: detected automatically]
    #[arg(long, value_name = "HOST:PORT")]
    gossip_advertise: Vec<String>,
    /// Address of the HTTP server for health checks, /metrics and `kogge gossip --agent`, or "none"
    /// [default: 127.0.0.1:7948, or a free port if that is taken]
    #[arg(long, value_name = "IP:PORT")]
    pub(super) status_address: Option<Listen>,
}

/// An address to listen on, or `none`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Listen {
    Disabled,
    At(SocketAddr),
}

impl FromStr for Listen {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "none" {
            return Ok(Self::Disabled);
        }
        let address = text.parse().map(Self::At);
        address.map_err(|_| "it must be IP:PORT, such as 0.0.0.0:7946, or none".to_owned())
    }
}

/// The agent's membership on disk, readable by its owner only.
#[derive(Serialize, Deserialize)]
struct Member {
    key: Vec<u8>,
    admission: Option<Admission>,
    admitted: Option<Timestamp>,
}

impl Member {
    /// Reads the file. Creates it with a new key at the first start.
    fn open(file: &Path) -> anyhow::Result<Self> {
        if let Some(member) = identity::read(file)? {
            return Ok(member);
        }
        let key = MemberKey::generate().map_err(|it| anyhow!(it))?.pkcs8().to_vec();
        let new = Self { key, admission: None, admitted: None };
        identity::write(file, &new)?;
        Ok(new)
    }

    /// Returns the time to renew the certificate for links. It has passed already if there is none.
    fn renewal_is_due(&self) -> anyhow::Result<Timestamp> {
        let (Some(admission), Some(admitted)) = (&self.admission, self.admitted) else {
            return Ok(Timestamp::UNIX_EPOCH);
        };
        let expires =
            admission.issued.expires().context("the hub issued no certificate for links")?;
        Ok(identity::renewal_is_due(admitted, expires))
    }
}

/// Deletes the stored membership. A cluster that joins again needs a new admission.
pub fn forget(dir: &Path) -> anyhow::Result<()> {
    let dir = dir.join("gossip");
    match fs::remove_dir_all(&dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("could not remove {}", dir.display()))
        }
        _ => Ok(()),
    }
}

/// Gossips the announcements from `announcements` until the task ends. Logs failures and starts
/// again, since the agent can repair and scale its cluster without gossip.
pub async fn run(
    args: &GossipArgs,
    dir: &Path,
    agent: &identity::Identity,
    proxy: &HubProxy,
    announcements: watch::Receiver<Announcement>,
) {
    loop {
        let ended = try_run(args, dir, agent, proxy, announcements.clone()).await;
        proxy.use_members(None);
        if let Err(error) = ended {
            tracing::warn!(error = format!("{error:#}"), "gossip stopped");
        }
        sleep(RESTART_DELAY).await;
    }
}

/// Runs until gossip fails. Waits first for the hub's admission, if the agent never had one.
async fn try_run(
    args: &GossipArgs,
    dir: &Path,
    agent: &identity::Identity,
    proxy: &HubProxy,
    announcements: watch::Receiver<Announcement>,
) -> anyhow::Result<()> {
    let agent_dir = dir;
    let dir = dir.join("gossip");
    crate::data_dir::create(&dir)?;
    let file = dir.join("member.json");
    let mut member = Member::open(&file)?;
    let key = MemberKey::open(&member.key).map_err(|it| anyhow!("{}: {it}", file.display()))?;
    let admission = match member.admission.clone() {
        Some(admission) => admission,
        None => admit(agent_dir, &key, &mut member, &file, proxy).await?,
    };
    let gossip = start(args, dir, agent, &key, &admission, proxy).await?;
    let gossip = Arc::new(gossip);
    proxy.use_members(Some(gossip.clone()));
    tracing::info!(address = %gossip.address(), "gossip started");
    tokio::select! {
        ended = renew_for_ever(&gossip, agent_dir, &key, &mut member, &file, proxy) => ended,
        () = publish(&gossip, announcements) => Ok(()),
    }
}

/// Publishes each new announcement.
async fn publish(gossip: &Gossip, mut announcements: watch::Receiver<Announcement>) {
    while announcements.changed().await.is_ok() {
        let Announcement { info, services } = announcements.borrow_and_update().clone();
        gossip.publish(info, services).await;
    }
}

/// Renews the certificate for links. While the hub is down, gossip goes on with the present one.
async fn renew_for_ever(
    gossip: &Gossip,
    agent_dir: &Path,
    key: &MemberKey,
    member: &mut Member,
    file: &Path,
    proxy: &HubProxy,
) -> anyhow::Result<()> {
    loop {
        let remaining = member.renewal_is_due()?.duration_since(clock::now());
        if remaining.is_positive() {
            sleep(remaining.unsigned_abs()).await;
        }
        let admission = admit(agent_dir, key, member, file, proxy).await?;
        gossip.renew(admission.issued).await;
        // If this clock is far ahead of the hub's, the next renewal is due at once.
        sleep(RESTART_DELAY).await;
    }
}

async fn start(
    args: &GossipArgs,
    dir: PathBuf,
    agent: &identity::Identity,
    key: &MemberKey,
    admission: &Admission,
    proxy: &HubProxy,
) -> anyhow::Result<Gossip> {
    let name = Name::new(&agent.name).context("the cluster's name is not valid for gossip")?;
    let mut options = Options {
        identity: kogge_net::Identity {
            name,
            uid: uid_of(&agent.cluster_id),
            key: key.clone(),
            issued: admission.issued.clone(),
        },
        listen: None,
        advertise: args.gossip_advertise.clone(),
        seeds: admission.seeds.clone(),
        relay_target: Some(proxy.hub().to_owned()),
        dir: Some(dir.clone()),
        info: MemberInfo::default(),
        now: clock::now,
    };
    match args.gossip_address {
        None => start_anywhere(&dir, options).await,
        Some(listen) => {
            options.listen = match listen {
                Listen::Disabled => None,
                Listen::At(address) => Some(address),
            };
            Gossip::start(options).await.context("could not start gossip")
        }
    }
}

/// Listens on all addresses, at the first free port.
async fn start_anywhere(dir: &Path, mut options: Options) -> anyhow::Result<Gossip> {
    let port = GossipPort::open(dir, gossip_port::AGENT_PORT);
    let mut last_error = None;
    for candidate in port.candidates() {
        // IPv4 alone is the fallback for machines without IPv6.
        for any in [Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::UNSPECIFIED.into()] {
            options.listen = Some(SocketAddr::new(any, candidate));
            match Gossip::start(options.clone()).await {
                Ok(gossip) => {
                    port.store(gossip.address().port(), false)?;
                    return Ok(gossip);
                }
                Err(error @ StartError::Listen { .. }) => last_error = Some(error),
                Err(error) => return Err(error).context("could not start gossip"),
            }
        }
    }
    let error = last_error.context("there is always a port to try")?;
    Err(error).context("could not start gossip")
}

/// Requests admission from the hub until it succeeds, and stores the result.
async fn admit(
    agent_dir: &Path,
    key: &MemberKey,
    member: &mut Member,
    file: &Path,
    proxy: &HubProxy,
) -> anyhow::Result<Admission> {
    loop {
        match request_admission(agent_dir, key, proxy).await {
            Ok(admission) => {
                member.admission = Some(admission.clone());
                member.admitted = Some(clock::now());
                identity::write(file, member)?;
                return Ok(admission);
            }
            Err(error) => tracing::debug!(
                error = format!("{error:#}"),
                "the hub has not admitted this member yet"
            ),
        }
        sleep(ADMISSION_RETRY).await;
    }
}

async fn request_admission(
    agent_dir: &Path,
    key: &MemberKey,
    proxy: &HubProxy,
) -> anyhow::Result<Admission> {
    // Read each time, since the agent renews its certificate every day.
    let agent = identity::Identity::read(agent_dir)?.context("the agent's identity is missing")?;
    let body = serde_json::to_vec(&AdmissionRequest { key: key.public() })?;
    let client = hub_client::certified(&agent, proxy).await?;
    let response = client.post_bytes(&admission_path(&agent.name), body).await?;
    serde_json::from_str(&response).context("the hub's response is not an admission")
}

#[cfg(test)]
mod tests {
    use super::*;
    use kogge_net::Authority;

    #[test]
    fn certificate_for_links_is_renewed_at_two_thirds_of_its_lifetime() {
        let key = MemberKey::generate().expect("a key");
        let at: Timestamp = "2026-01-01T00:00:00Z".parse().expect("a time");
        let name = Name::new("eu").expect("a name");
        let authority = Authority::create("fleet", at).expect("an authority");
        for (hours, minutes) in [(24, 16 * 60), (3, 2 * 60)] {
            let life = Duration::from_hours(hours);
            let issued = authority.issue(&name, &[1; 16], &key.public(), life, at);
            let issued = issued.expect("a certificate");
            let mut member = Member {
                key: key.pkcs8().to_vec(),
                admission: Some(Admission { issued, seeds: Vec::new() }),
                admitted: Some(at),
            };
            let due = member.renewal_is_due().expect("a time");
            assert_eq!(due, at + Duration::from_mins(minutes));
            member.admitted = None;
            assert!(member.renewal_is_due().expect("a time") < at);
        }
    }
}
