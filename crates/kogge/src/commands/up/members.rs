//! A simulated member of `up`, with its store on disk and its API on a socket.

use std::{fs, path::Path, sync::Arc, time::Duration};

use anyhow::Context as _;
use kogge_apiserver::{
    Authorization, User,
    authn::StaticTokens,
    serve::{Extensions, Serving},
};
use kogge_sim::{Faults, SimMember, SimOptions};
use kogge_store::{Embedded, OpenError, Options};

use super::ADDRESS;
use crate::{
    clock,
    commands::hub,
    kubeconfig::{self, Entry},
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
    pub admin: Entry,
    port: u16,
    /// `None` during an outage.
    serving: Option<Serving>,
    sim: SimMember,
}

impl Member {
    /// Starts member `number`, counted from one, with its state of earlier runs. A new member that
    /// `is_outdated` keeps reporting an older version of Kubernetes.
    pub async fn start(
        dir: &Path,
        number: u16,
        port: Port,
        is_outdated: bool,
    ) -> anyhow::Result<Self> {
        let name = format!("member{number}");
        let member_dir = dir.join("members").join(&name);
        let version = version(&member_dir, is_outdated)?;
        let store = open_store(&member_dir.join("store")).await?;
        let mut group = kogge_sim::default_group();
        group.labels.extend(version.clone().map(|it| (kogge_sim::VERSION_LABEL.to_owned(), it)));
        let options = SimOptions {
            name: name.clone(),
            store: Arc::new(store),
            groups: vec![group],
            faults: Faults::default(),
            start_delay: Duration::ZERO,
            now: clock::now,
            authorization: Authorization::Rbac,
        };
        let sim = SimMember::start_as(
            version.as_deref().unwrap_or(kogge_sim::KUBERNETES_VERSION),
            options,
        )
        .await;
        let sim = sim.with_context(|| format!("could not start {name}"))?;
        let token = token(&member_dir.join("token"))?;
        let Endpoint { serving, admin, address } = serve(&sim, dir, &name, &token, port).await?;
        Ok(Self {
            region: region(number),
            name,
            token,
            admin,
            port: address.port(),
            serving: Some(serving),
            sim,
        })
    }

    /// Closes the member's API. Its pods keep their state.
    pub async fn stop(&mut self) {
        if let Some(serving) = self.serving.take() {
            serving.stop().await;
        }
    }

    pub async fn serve_again(&mut self, dir: &Path) -> anyhow::Result<()> {
        self.stop().await;
        let endpoint =
            serve(&self.sim, dir, &self.name, &self.token, Port::Preferred(self.port)).await?;
        self.admin = endpoint.admin;
        self.port = endpoint.address.port();
        self.serving = Some(endpoint.serving);
        Ok(())
    }

    pub fn url(&self) -> &str {
        &self.admin.server
    }
}

/// Also writes the member's own kubeconfig.
async fn serve(
    sim: &SimMember,
    dir: &Path,
    name: &str,
    token: &str,
    port: Port,
) -> anyhow::Result<Endpoint> {
    let known = StaticTokens([(token.to_owned(), User::system("kogge-hub"))].into());
    let pki = &dir.join("members").join(name).join("pki");
    let served = ServerOptions { name, pki, address: ADDRESS, port, names: &[] };
    let extensions = Extensions { tokens: vec![Arc::new(known)], ..Extensions::default() };
    let endpoint = serving::serve(sim.server(), &served, extensions, clock::now()).await?;
    let direct = kubeconfig::build(std::slice::from_ref(&endpoint.admin));
    kubeconfig::write(&kubeconfig::of_member(dir, name), &direct)?;
    Ok(endpoint)
}

/// Returns the member's version, unless it has the simulator's own.
fn version(dir: &Path, is_outdated: bool) -> anyhow::Result<Option<String>> {
    let path = dir.join("version");
    if is_outdated && !dir.exists() {
        crate::data_dir::create(dir)?;
        fs::write(&path, "v1.35.4")
            .with_context(|| format!("could not write {}", path.display()))?;
    }
    Ok(fs::read_to_string(path).ok())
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
