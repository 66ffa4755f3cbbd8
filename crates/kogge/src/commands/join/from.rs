//! `kogge join --from`: joins the clusters that Argo CD or Cluster API lists.

use std::{io::Write, path::PathBuf};

use anyhow::{Context as _, bail, ensure};
use kogge_client::{Client, kubeconfig_files::Loaded};
use kogge_join::{
    Grant, Options,
    inventory::{Listed, Planner, Settings, Step, argocd, cluster_api, is_copied},
};
use kogge_model::{Selector, chain, names, terminal::printable, text};

use super::rights;
use crate::{flags, stop::Stop};

const INTERRUPTED: &str = "the command was interrupted; run it again for the other clusters";

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Tool {
    Argocd,
    ClusterApi,
}

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Clusters of another tool")]
#[group(requires = "from", conflicts_with_all = [
    "name", "cluster_kubeconfig", "cluster_context", "take_over", "region", "zone", "provider", "labels",
])]
pub struct Flags {
    /// Join all clusters that this tool lists. A later run joins new ones, and updates labels and
    /// annotations. No cluster is removed
    #[arg(long, value_name = "TOOL", requires = "source_kubeconfig")]
    from: Option<Tool>,
    /// Kubeconfig of the cluster that runs the tool
    #[arg(long, value_name = "FILE")]
    source_kubeconfig: Option<PathBuf>,
    /// Context in that kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    source_context: Option<String>,
    /// Namespace of the tool's clusters [default: argocd, or for Cluster API that of the source's
    /// context]
    #[arg(short, long, value_parser = flags::dns_label)]
    namespace: Option<String>,
    /// Join only the clusters that have these labels in the tool
    #[arg(short = 'l', long, value_parser = Selector::parse)]
    selector: Option<Selector>,
    /// Name in the fleet for a cluster name of the tool, or a server URL of Argo CD. Can be repeated
    #[arg(long, value_name = "OLD=NAME", value_parser = flags::renamed_cluster)]
    cluster: Vec<(String, String)>,
    /// Labels to copy, as a,b [default: all for Argo CD, none for Cluster API]
    #[arg(long, value_name = "KEYS", value_delimiter = ',', value_parser = copied_key)]
    copy_labels: Option<Vec<String>>,
    /// Label that has a cluster's region
    #[arg(long, value_name = "KEY")]
    region_label: Option<String>,
    /// Label that has a cluster's zone
    #[arg(long, value_name = "KEY")]
    zone_label: Option<String>,
    /// Label that has a cluster's cloud provider
    #[arg(long, value_name = "KEY")]
    provider_label: Option<String>,
    /// Run the credential plugins that the tool's Secrets name on this machine, also in a dry run
    #[arg(long)]
    allow_exec: bool,
}

/// The settings that a join of one cluster has too.
#[derive(Clone, Copy)]
pub struct Common {
    pub options: Options,
    pub grant: Grant,
    pub is_dry_run: bool,
}

fn copied_key(key: &str) -> Result<String, String> {
    names::qualified_name(key)?;
    let refusal = "the labels of kogge and of deployment tools are never copied";
    is_copied(key).then(|| key.to_owned()).ok_or_else(|| refusal.to_owned())
}

/// Goes on after a cluster that fails. Returns whether a cluster has joined.
pub async fn run(
    flags: &Flags,
    hub: &Client,
    common: Common,
    out: &mut dyn Write,
) -> anyhow::Result<bool> {
    let Common { options, grant, is_dry_run } = common;
    let all = list(flags).await?;
    let mut planner = Planner::new(hub, settings(flags, grant)).await?;
    let mut stop = Stop::listen()?;
    let mut failed = Vec::new();
    let mut has_joined = false;
    for listed in &all {
        describe(listed, &planner, out)?;
        let mut step = tokio::select! {
            step = Box::pin(planner.plan(listed)) => step,
            () = stop.requested() => bail!(INTERRUPTED),
        };
        let mut is_stopped = false;
        if let (Ok(planned), false) = (&step, is_dry_run) {
            let stopped = async {
                stop.requested().await;
                is_stopped = true;
            };
            let written = Box::pin(planned.write(hub, options, stopped)).await;
            step = written.and(step);
        }
        match step {
            Ok(step) => {
                planner.record(&step);
                has_joined |= step.joins() && !is_dry_run;
                writeln!(out, "  {}", outcome(&step, is_dry_run))?;
                if planner.stays_managed(&step.name) {
                    writeln!(out, "  it stays managed, since --read-only is for new clusters")?;
                }
            }
            Err(error) => {
                writeln!(out, "  left out: {}", printable(&chain(&error)))?;
                failed.push(printable(&listed.name));
            }
        }
        ensure!(!is_stopped, INTERRUPTED);
    }
    if is_dry_run && grant.is_read_only() {
        writeln!(out, "\nEach new cluster would get these objects:")?;
        rights::print(grant, hub, out).await?;
    }
    let total = text::count(all.len(), "cluster");
    ensure!(failed.is_empty(), "left out {} of {total}: {}", failed.len(), failed.join(", "));
    Ok(has_joined)
}

async fn list(flags: &Flags) -> anyhow::Result<Vec<Listed>> {
    let file = flags.source_kubeconfig.as_ref().context("--from needs --source-kubeconfig")?;
    let source = Loaded::file(file)?;
    let context = flags.source_context.as_deref();
    ensure!(
        context.is_some() || source.context(None).is_ok(),
        "{source} has no current context; set one with --source-context"
    );
    let is_argocd = flags.from == Some(Tool::Argocd);
    let usual = if is_argocd { "argocd" } else { source.namespace(context).unwrap_or("default") };
    let namespace = flags.namespace.as_deref().unwrap_or(usual);
    let mut all = if is_argocd {
        argocd::list(&source, context, namespace).await?
    } else {
        cluster_api::list(&source.client(context).await?, namespace).await?
    };
    ensure!(!all.is_empty(), "namespace {namespace} has no clusters; set another one with -n");
    for (old, _) in &flags.cluster {
        let hint = text::suggestion(old, all.iter().map(|it| it.name.as_str()));
        let is_listed = all.iter().any(|it| it.name == *old || it.server == *old);
        ensure!(is_listed, "--cluster: namespace {namespace} has no cluster {old}{hint}");
    }
    if let Some(selector) = &flags.selector {
        all.retain(|it| selector.matches(&it.labels));
        ensure!(!all.is_empty(), "--selector matches no cluster in namespace {namespace}");
    }
    Ok(all)
}

fn settings(flags: &Flags, grant: Grant) -> Settings {
    let usual_labels = (flags.from == Some(Tool::ClusterApi)).then(Vec::new);
    Settings {
        names: flags.cluster.iter().cloned().collect(),
        labels: flags.copy_labels.clone().or(usual_labels),
        location: [&flags.region_label, &flags.zone_label, &flags.provider_label].map(Clone::clone),
        allows_programs: flags.allow_exec,
        grant,
    }
}

fn describe(listed: &Listed, planner: &Planner<'_>, out: &mut dyn Write) -> std::io::Result<()> {
    writeln!(out, "{}:", printable(&listed.name))?;
    let mut line = |name: &str, value: &str| writeln!(out, "  {name:<10}  {}", printable(value));
    if !listed.server.is_empty() {
        line("server", &listed.server)?;
    }
    if let Some(program) = listed.program() {
        line("program", &program)?;
    }
    let copied = planner.copied(listed);
    for (name, value) in ["region", "zone", "provider"].into_iter().zip(&copied.location) {
        value.iter().try_for_each(|it| line(name, it))?;
    }
    for (name, map) in [("label", &copied.labels), ("annotation", &copied.annotations)] {
        map.iter().try_for_each(|(key, value)| line(name, &format!("{key}={value}")))?;
    }
    out.flush()
}

fn outcome(step: &Step, is_dry_run: bool) -> String {
    let name = &step.name;
    let state = match (step.joins(), is_dry_run) {
        (true, true) => format!("{name} would join the fleet"),
        (true, false) => format!("{name} joined the fleet"),
        (false, _) if step.is_repeated => format!("the same cluster as {name} above"),
        (false, _) => format!("{name} is a member already"),
    };
    if step.changes.is_empty() {
        return state;
    }
    let verb = if is_dry_run { "would change" } else { "changed" };
    format!("{state}; {verb}: {}", step.changes.join(", "))
}
