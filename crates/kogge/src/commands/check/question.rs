//! The flags, the reading and the output that `who-can` and `reach` share.

use std::io::Write;

use kogge_api::Kind;
use kogge_checks::{Snapshot, answer::Answer};
use kogge_client::{Client, kubeconfig_files::Access};

use crate::{clock, commands::get::objects, flags, output::Output, selection::Clusters};

#[derive(Debug, clap::Args)]
pub struct Flags {
    /// Namespace [default: the context's namespace, or default]
    #[arg(short, long, value_parser = flags::dns_label)]
    pub namespace: Option<String>,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    pub output: Output,
}

impl Flags {
    pub fn namespace<'a>(&'a self, access: &'a Access) -> &'a str {
        self.namespace.as_deref().or(access.namespace.as_deref()).unwrap_or("default")
    }

    /// Reads `kinds` from the selected clusters, and `hub_kinds` from the hub.
    pub async fn read(
        &self,
        access: &Access,
        hub: &Client,
        kinds: &[Kind],
        hub_kinds: &[Kind],
    ) -> anyhow::Result<Snapshot> {
        let request = kogge_survey::Request {
            kinds: kinds.iter().copied().collect(),
            hub_kinds: hub_kinds.iter().copied().collect(),
            clusters: self.clusters.patterns(access, hub).await?,
            ..kogge_survey::Request::default()
        };
        Ok(kogge_survey::read(hub, &request, clock::now()).await?)
    }

    /// Prints the answer. Fails afterwards if it lacks a cluster, so that no script trusts it.
    pub fn print(&self, answer: &Answer, out: &mut dyn Write) -> anyhow::Result<()> {
        let text = self.output.choose(|| answer.text(), || objects::json(&answer.json()));
        out.write_all(text.as_bytes())?;
        out.flush()?;
        anyhow::ensure!(
            answer.gaps.is_empty(),
            "the answer is incomplete, since not everything could be read"
        );
        Ok(())
    }
}
