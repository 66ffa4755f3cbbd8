//! Finds the agent's identity at its start: the stored one, or a new one for a token.

use std::{io, path::Path, time::Duration};

use anyhow::{Context as _, bail};
use kogge_agent::identity::{self, Identity};
use kogge_apiserver::pki;
use kogge_client::Client;
use kogge_model::{Resource, object, well_known::KUBE_SYSTEM};
use kogge_protocol::{AUTHORITY_PATH, Introduction};
use tokio::time::sleep;

use super::{
    Args,
    cluster::Cluster,
    enroll::{self, Token},
    gossip, hub_client,
    identity_secret::IdentitySecret,
    upkeep::REMEMBERED,
};

/// The pause between attempts to read the id of a cluster that does not respond.
const CLUSTER_RETRY: Duration = Duration::from_secs(1);

impl Args {
    /// The addresses in --hub.
    pub(super) fn hubs(&self) -> Vec<String> {
        let all = self.hub.iter().flat_map(|it| it.split(','));
        all.map(|it| it.trim().trim_end_matches('/').to_owned()).collect()
    }

    /// Like `identity`, but starts from the copy in the Secret of --identity-secret.
    pub(super) async fn identity_with_secret(
        &self,
        dir: &Path,
        cluster: &Cluster,
    ) -> anyhow::Result<(Identity, Option<IdentitySecret>)> {
        let token: Option<Token> = self.token()?.map(|it| it.parse()).transpose()?;
        let Some(name) = &self.identity_secret else {
            return Ok((self.identity(dir, cluster, token).await?, None));
        };
        let secret = IdentitySecret::restore(&cluster.client, name, dir).await?;
        let token = token.filter(|it| !secret.has_used(&it.id));
        Ok((self.identity(dir, cluster, token).await?, Some(secret)))
    }

    /// Returns the stored identity, if it belongs to this cluster, or joins with the token.
    async fn identity(
        &self,
        dir: &Path,
        cluster: &Cluster,
        token: Option<Token>,
    ) -> anyhow::Result<Identity> {
        let stored = Identity::read(dir)?;
        // The command that joined the cluster may be repeated, so a used token is not an error.
        let is_new = |it: &Token| stored.as_ref().is_none_or(|stored| stored.token_id != it.id);
        if let Some(token) = token.filter(is_new) {
            return self.enroll(dir, cluster, &token).await;
        }
        let Some(mut identity) = stored else {
            bail!(
                "this cluster has not joined a fleet yet; run kogge token create on the hub, and \
                 then the printed command here"
            );
        };
        if let Some(name) = self.name.as_ref().filter(|it| **it != identity.name) {
            bail!(
                "{} contains the identity of {}, not of {name}; set another directory with \
                 --data-dir",
                dir.display(),
                identity.name
            );
        }
        if cluster_id(&cluster.client).await != identity.cluster_id {
            bail!("{cluster} is for another cluster than the one that joined as {}", identity.name);
        }
        self.use_hubs(&mut identity, dir)?;
        if std::mem::replace(&mut identity.is_read_only, self.read_only) != self.read_only {
            identity.write(dir)?;
        }
        Ok(identity)
    }

    /// Stores the addresses in --hub, if it is set.
    fn use_hubs(&self, identity: &mut Identity, dir: &Path) -> anyhow::Result<()> {
        if let [first, others @ ..] = &self.hubs()[..]
            && (*first != identity.hub || others != identity.other_hubs)
        {
            identity.hub.clone_from(first);
            identity.other_hubs = others.to_vec();
            identity.write(dir)?;
        }
        Ok(())
    }

    async fn enroll(
        &self,
        dir: &Path,
        cluster: &Cluster,
        token: &Token,
    ) -> anyhow::Result<Identity> {
        let hubs = self.hubs();
        let first = hubs.first().context("--token also needs --hub, the hub's address")?;
        if cluster.client.raw(AUTHORITY_PATH).await.is_ok_and(|it| pki::key_id(&it).is_ok()) {
            bail!(
                "{cluster} is for a hub; set the kubeconfig of the cluster that joins with \
                 --kubeconfig"
            );
        }
        let introduction = Introduction {
            name: self.name.clone().map_or_else(|| cluster.default_name(), Ok)?,
            id: cluster.check().await?,
            region: self.facts.region.clone(),
            zone: self.facts.zone.clone(),
            provider: self.facts.provider.clone(),
            labels: self.facts.labels.iter().cloned().collect(),
            is_read_only: self.read_only,
        };
        gossip::forget(dir)?;
        identity::remove(&dir.join(REMEMBERED))?;
        let hub = if hubs.len() == 1 { None } else { hub_client::first_ready(&hubs).await };
        let mut identity = enroll::enroll(dir, hub.unwrap_or(first), token, &introduction).await?;
        self.use_hubs(&mut identity, dir)?;
        Ok(identity)
    }

    fn token(&self) -> anyhow::Result<Option<String>> {
        let Some(file) = &self.token_file else {
            return Ok(self.token.as_ref().map(|it| it.0.clone()));
        };
        let is_stdin = file.as_os_str() == "-";
        let text = if is_stdin {
            crate::text::read(io::stdin())
        } else {
            kogge_files::read_text(file).map_err(Into::into)
        };
        let text =
            text.with_context(|| format!("could not read --token-file {}", file.display()))?;
        Ok(Some(text.trim().to_owned()))
    }
}

/// Returns the uid of namespace kube-system. Waits until the cluster responds.
async fn cluster_id(member: &Client) -> String {
    let namespaces = Resource::namespaces();
    loop {
        match member.get(&namespaces, "", KUBE_SYSTEM).await {
            Ok(found) => return object::uid(&found).to_owned(),
            Err(error) => {
                tracing::warn!(error = error.chain(), "waiting for the cluster");
                sleep(CLUSTER_RETRY).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    #[derive(Debug, clap::Parser)]
    struct Line {
        #[command(flatten)]
        args: super::Args,
    }

    #[test]
    fn debug_output_contains_no_token() {
        let line = Line::parse_from(["agent", "--hub", "https://hub", "--token", "s3cret"]);
        let token = line.args.token().expect("no file is read");
        assert_eq!(token.as_deref(), Some("s3cret"));
        let shown = format!("{line:?}");
        assert!(shown.contains("https://hub") && !shown.contains("s3cret"), "{shown}");
    }
}
