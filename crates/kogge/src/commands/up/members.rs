//! A simulated member of `up`, with its store on disk and its API on a socket.

use std::{fs, path::Path, sync::Arc, time::Duration};

use anyhow::Context as _;
use kogge_apiserver::{Authorization, User, authn::StaticTokens, serve::Extensions};
use kogge_sim::{Faults, SimMember, SimOptions};
use kogge_store::{Embedded, OpenError, Options};

use super::ADDRESS;
use crate::{
    clock,
    commands::hub,
    kubeconfig,
    serving::{self, Endpoint, Port, ServerOptions},
};

/// Opens a member's store without waiting for the disk, since its controllers write a lot. A power
/// cut may therefore damage the store. A damaged store is deleted, and the member starts empty.
async fn open_store(dir: &Path) -> anyhow::Result<Embedded> {
    let options = Options { synced: false, ..Options::default() };
    let opened = hub::open_store(dir, options).await;
    match opened.as_ref().map_err(anyhow::Error::downcast_ref) {
        Err(Some(OpenError::Damaged { .. } | OpenError::Failed { .. })) => {
            tracing::warn!("could not read {}; this member starts empty", dir.display());
            fs::remove_dir_all(dir)
                .with_context(|| format!("could not remove {}", dir.display()))?;
            hub::open_store(dir, options).await
        }
        _ => opened,
    }
}

pub struct Member {
    pub name: String,
    pub region: &'static str,
    /// The hub's token for the member's API.
    pub token: String,
    pub endpoint: Endpoint,
    _sim: SimMember,
}

impl Member {
    /// Starts member `number`, counted from one, with its state of earlier runs.
    pub async fn start(dir: &Path, number: u16, port: Port) -> anyhow::Result<Self> {
        let name = format!("member{number}");
        let member_dir = dir.join("members").join(&name);
        let store = open_store(&member_dir.join("store")).await?;
        let sim = SimMember::start(SimOptions {
            name: name.clone(),
            store: Arc::new(store),
            groups: vec![kogge_sim::default_group()],
            faults: Faults::default(),
            start_delay: Duration::ZERO,
            now: clock::now,
            authorization: Authorization::Rbac,
        })
        .await
        .with_context(|| format!("could not start {name}"))?;
        let token = token(&member_dir.join("token"))?;
        let known = StaticTokens([(token.clone(), User::system("kogge-hub"))].into());
        let served = ServerOptions {
            name: &name,
            pki: &member_dir.join("pki"),
            address: ADDRESS,
            port,
            names: &[],
        };
        let extensions = Extensions { tokens: vec![Arc::new(known)], ..Extensions::default() };
        let endpoint = serving::serve(sim.server(), &served, extensions, clock::now()).await?;
        let direct = kubeconfig::build(std::slice::from_ref(&endpoint.admin));
        kubeconfig::write(&kubeconfig::of_member(dir, &name), &direct)?;
        Ok(Self { region: region(number), name, token, endpoint, _sim: sim })
    }

    pub fn url(&self) -> &str {
        &self.endpoint.admin.server
    }
}

/// Returns the region: `us` for every third member, else `eu`. So one region has several clusters,
/// and policies can spread replicas within it.
fn region(number: u16) -> &'static str {
    if number.is_multiple_of(3) { "us" } else { "eu" }
}

/// Returns the stored token. Creates a random one at the first start.
fn token(path: &Path) -> anyhow::Result<String> {
    if let Ok(stored) = fs::read_to_string(path)
        && !stored.is_empty()
    {
        return Ok(stored);
    }
    let token = format!("{}{}", uuid::Uuid::new_v4().simple(), uuid::Uuid::new_v4().simple());
    fs::write(path, &token).with_context(|| format!("could not write {}", path.display()))?;
    Ok(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_third_member_is_in_america() {
        assert_eq!([1, 2, 3, 4, 5, 6].map(region), ["eu", "eu", "us", "eu", "eu", "us"]);
    }
}
