//! `kogge adopt`: takes over the running objects of another tool. The crate `migrate` has the
//! steps.

use std::{io::Write, path::PathBuf};

use anyhow::{Context as _, ensure};
use kogge_client::Client;
use kogge_migrate::adopt::{Request, Source, Takeover, argocd};
use kogge_model::command;

use super::join;
use crate::{
    clock,
    kubeconfig::{self, Target},
};

const INCOMPLETE: &str = "the takeover is incomplete; run the command again to finish it";

/// Take over clusters and running workloads from another tool
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Karmada(KarmadaArgs),
    Flux(FluxArgs),
    Argocd(ArgocdArgs),
}

/// Take over Karmada's clusters, policies and workloads, without restarting a pod
///
/// Without --yes the command prints its plan and changes nothing. With --yes it joins the clusters,
/// makes Karmada's access to them read-only, and copies policies and templates to the hub. Each
/// workload keeps its clusters and its replicas on each. Nothing is deleted.
///
/// If the plan has risks, such as an object that would change on a cluster, the command lists them
/// and exits with 1. An interrupted run can be repeated.
#[derive(Debug, clap::Args)]
struct KarmadaArgs {
    /// Kubeconfig of Karmada's API server, with the right to read everything
    #[arg(long, value_name = "FILE")]
    karmada_kubeconfig: PathBuf,
    /// Context in Karmada's kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    karmada_context: Option<String>,
    /// Kubeconfig of a cluster, in place of Karmada's credentials. Clusters in pull mode need it.
    /// Can be repeated
    #[arg(long, value_name = "NAME=FILE", value_parser = named_file)]
    cluster_kubeconfig: Vec<(String, PathBuf)>,
    #[command(flatten)]
    consent: Consent,
}

/// Take over the clusters and workloads of Flux, without restarting a pod
///
/// Without --yes the command prints its plan and changes nothing. With --yes it joins the clusters,
/// stops Flux on each, and moves sources, Kustomizations, HelmReleases and notifications to the
/// hub. New policies keep each object on its clusters. If objects of one name differ between the
/// clusters, each cluster gets its own instances. Nothing is deleted.
///
/// If the plan has risks, such as an object that would change on a cluster, the command lists them
/// and exits with 1. An interrupted run can be repeated.
#[derive(Debug, clap::Args)]
struct FluxArgs {
    /// Name and kubeconfig of a cluster that runs Flux, with the rights of cluster-admin. Repeat it
    /// for each cluster
    #[arg(long, value_name = "NAME=FILE", value_parser = named_file, required = true)]
    cluster_kubeconfig: Vec<(String, PathBuf)>,
    /// Give each cluster its own instances, also if the clusters are equal now
    #[arg(long)]
    instances: bool,
    #[command(flatten)]
    consent: Consent,
}

/// Take over the Applications of Argo CD, without restarting a pod
///
/// The clusters must be in the fleet, and the hub must run Applications. Without --yes the command
/// prints its plan and changes nothing. With --yes it stops Argo CD's controllers, and copies the
/// root Applications, the projects and the credentials of repositories to the hub. Nothing is
/// deleted.
///
/// If the plan has risks, such as an object that would change on a cluster, the command lists them
/// and exits with 1. An interrupted run can be repeated.
#[derive(Debug, clap::Args)]
struct ArgocdArgs {
    /// Kubeconfig of the cluster on which Argo CD runs, with the rights of cluster-admin
    #[arg(long, value_name = "FILE")]
    argocd_kubeconfig: PathBuf,
    /// Context in that kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    argocd_context: Option<String>,
    /// Namespace of Argo CD. The hub needs a trusted namespace of the same name
    #[arg(long, value_name = "NAMESPACE", default_value = "argocd")]
    argocd_namespace: String,
    /// Take only this Application with its children, while Argo CD keeps the others. Can be repeated
    #[arg(long, value_name = "NAME")]
    application: Vec<String>,
    /// Kubeconfig of a cluster, in place of the hub's credentials. Clusters in pull mode need it.
    /// Can be repeated
    #[arg(long, value_name = "NAME=FILE", value_parser = named_file)]
    cluster_kubeconfig: Vec<(String, PathBuf)>,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, clap::Args)]
struct Consent {
    /// Carry the plan out
    #[arg(long)]
    yes: bool,
    /// Accept the risks that the plan lists. Pods may restart
    #[arg(long)]
    force: bool,
}

impl Consent {
    /// Whether the printed plan is carried out.
    fn allows(&self, has_risks: bool, out: &mut dyn Write) -> anyhow::Result<bool> {
        ensure!(
            self.force || !has_risks,
            "the plan has risks, so nothing was changed; resolve them, or accept them with --force"
        );
        if !self.yes {
            writeln!(out, "Nothing was changed. To carry this plan out, add --yes")?;
        }
        Ok(self.yes)
    }
}

fn named_file(text: &str) -> Result<(String, PathBuf), &'static str> {
    let (name, file) = text.split_once('=').ok_or("write NAME=FILE")?;
    Ok((name.to_owned(), file.into()))
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let (source, files, consent) = match &args.command {
        Command::Karmada(args) => {
            let context = args.karmada_context.as_deref();
            let karmada = kubeconfig::from_file(&args.karmada_kubeconfig, context).await?;
            (Source::Karmada(karmada), &args.cluster_kubeconfig, &args.consent)
        }
        Command::Argocd(args) => return Box::pin(adopt_argocd(args, hub, out)).await,
        Command::Flux(args) => (
            Source::Flux { has_instances: args.instances },
            &args.cluster_kubeconfig,
            &args.consent,
        ),
    };
    let (locked_out, next) = match source {
        Source::Karmada(_) => (
            "Karmada's access to the clusters is read-only",
            "Point your tools at the hub, then uninstall Karmada",
        ),
        Source::Flux { .. } => (
            "Flux applies and deletes nothing any more",
            "See: kubectl get kustomizations,helmreleases -A",
        ),
    };
    let request = Request { hub, source, files: files.clone(), now: clock::now };
    let takeover = Box::pin(Takeover::plan(request)).await?;
    write!(out, "{}", takeover.report())?;
    if !consent.allows(takeover.has_risks(), out)? {
        return Ok(());
    }
    let done = Box::pin(carry_out(&takeover, locked_out, out)).await;
    done.context(INCOMPLETE)?;
    Ok(writeln!(out, "kogge manages the installation. {next}")?)
}

async fn carry_out(
    takeover: &Takeover,
    locked_out: &str,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    takeover.join(join::options(None)).await?;
    writeln!(out, "The clusters are ready in the fleet")?;
    if takeover.lock_out().await? {
        writeln!(out, "{locked_out}")?;
    }
    let handed_over = takeover.hand_over().await?;
    writeln!(out, "The hub has the policies and templates")?;
    Ok(takeover.finish(handed_over).await?)
}

async fn adopt_argocd(args: &ArgocdArgs, hub: Client, out: &mut dyn Write) -> anyhow::Result<()> {
    let context = args.argocd_context.as_deref();
    let request = argocd::Request {
        hub,
        argocd: kubeconfig::from_file(&args.argocd_kubeconfig, context).await?,
        namespace: args.argocd_namespace.clone(),
        files: args.cluster_kubeconfig.clone(),
        only: args.application.clone(),
        now: clock::now,
    };
    let takeover = argocd::Takeover::plan(request).await?;
    write!(out, "{}", takeover.report())?;
    if !args.consent.allows(takeover.has_risks(), out)? {
        return Ok(());
    }
    takeover.lock_out().await.context(INCOMPLETE)?;
    writeln!(out, "Argo CD leaves these Applications alone")?;
    takeover.hand_over().await.context(INCOMPLETE)?;
    let run = command!("kubectl get applications -n {}", args.argocd_namespace);
    Ok(writeln!(out, "The hub has them. See: {run}")?)
}
