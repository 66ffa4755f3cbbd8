//! Gossip between the simulated members of `up`: over QUIC on loopback, as between remote clusters.
//!
//! Each member announces the state that its agent reports. These agents run inside the hub.

use std::{
    fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::anyhow;
use kogge_agent::{Announcement, announcement};
use kogge_gossip::MemberInfo;
use kogge_hub::{FleetGossip, Hub};
use kogge_net::{Gossip, Identity, MemberKey, Options};
use tokio::time::sleep;

use super::ADDRESS;
use crate::clock;

/// The pause between two checks of a member's state.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Gossips for one member, until the future is dropped.
pub(super) async fn run(hub: Arc<Hub>, fleet: Arc<FleetGossip>, name: String, dir: PathBuf) {
    let mut member: Option<(Gossip, Announcement, Identity)> = None;
    loop {
        let state = hub.pushed_state(&name);
        if state.is_none() {
            // The cluster left the fleet. An agent that dials the hub may take its name.
            member = None;
        }
        if let Some(state) = state.filter(|it| !it.uid.is_empty()) {
            let current = announcement(&state);
            match &mut member {
                Some((gossip, published, identity)) => {
                    if *published != current {
                        gossip.publish(current.info.clone(), current.services.clone()).await;
                        *published = current;
                    }
                    renew(&fleet, gossip, identity).await;
                }
                // The next round publishes the announcement.
                None => match start(&fleet, &name, &state.uid, dir.clone()).await {
                    Ok((gossip, identity)) => {
                        member = Some((gossip, Announcement::default(), identity));
                    }
                    Err(error) => {
                        tracing::warn!(
                            member = name,
                            error = format!("{error:#}"),
                            "could not start gossip"
                        );
                    }
                },
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn start(
    fleet: &FleetGossip,
    name: &str,
    uid: &str,
    dir: PathBuf,
) -> anyhow::Result<(Gossip, Identity)> {
    let identity = fleet.member(name, uid, key(&dir)?).await?;
    let options = Options {
        identity: identity.clone(),
        listen: Some(SocketAddr::new(ADDRESS, 0)),
        advertise: Vec::new(),
        seeds: vec![fleet.address().to_string()],
        relay_target: None,
        dir: Some(dir),
        info: MemberInfo::default(),
        now: clock::now,
    };
    Ok((Gossip::start(options).await?, identity))
}

/// Returns a member's key. It is created at the first start and stored, since the key identifies
/// the member.
fn key(dir: &Path) -> anyhow::Result<MemberKey> {
    let path = dir.join("member.key");
    let key = match fs::read(&path) {
        Ok(stored) => {
            return MemberKey::open(&stored).map_err(|it| anyhow!("{}: {it}", path.display()));
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
        Err(_) => MemberKey::generate().map_err(|it| anyhow!(it))?,
    };
    fs::create_dir_all(dir)?;
    kogge_files::replace(&path, key.pkcs8())?;
    Ok(key)
}

/// Renews the member's certificate with the fleet's present signing key, if that is due.
async fn renew(fleet: &FleetGossip, gossip: &Gossip, identity: &mut Identity) {
    match fleet.renewal(identity) {
        Ok(Some(issued)) => {
            identity.issued = issued.clone();
            gossip.renew(issued).await;
        }
        Ok(None) => {}
        Err(error) => {
            tracing::warn!(%error, member = %identity.name, "could not renew the certificate");
        }
    }
}
