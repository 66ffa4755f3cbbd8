//! The flags, the reading and the output that `who-can` and `reach` share.

use std::io::Write;

use kogge_api::Kind;
use kogge_checks::{Snapshot, answer::Answer};

use crate::{
    clock,
    commands::get::objects,
    flags,
    kubeconfig::Target,
    output::Output,
    selection::Clusters,
    source::{self, Names, Opened},
};

#[derive(Debug, clap::Args)]
pub struct Flags {
    /// Namespace [default: the context's namespace, or default]
    #[arg(short, long, value_parser = flags::dns_label)]
    pub namespace: Option<String>,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    contexts: source::Flags,
    #[command(flatten)]
    pub output: Output,
}

impl Flags {
    pub async fn open(&self, target: &Target) -> anyhow::Result<Opened> {
        self.contexts.open(target, Names::Whole, source::TIMEOUT).await
    }

    pub fn namespace<'a>(&'a self, fleet: &'a Opened) -> &'a str {
        self.namespace.as_deref().or(fleet.namespace.as_deref()).unwrap_or("default")
    }

    /// Reads `kinds` from the selected clusters, and `hub_kinds` from their hub.
    pub async fn read(
        &self,
        fleet: &Opened,
        kinds: &[Kind],
        hub_kinds: &[Kind],
    ) -> anyhow::Result<Snapshot> {
        let request = kogge_survey::Request {
            kinds: kinds.iter().copied().collect(),
            hub_kinds: hub_kinds.iter().copied().collect(),
            clusters: fleet.patterns(&self.clusters).await?,
            ..kogge_survey::Request::default()
        };
        let snapshot =
            fleet.reading(kogge_survey::read(&fleet.source, &request, clock::now())).await;
        fleet.print_notes();
        Ok(snapshot?)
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
