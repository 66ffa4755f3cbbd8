//! `kogge import`: converts the objects of another tool to those of kogge.

use std::{io::Write, path::PathBuf};

use anyhow::ensure;
use kogge_migrate::argocd::{self, Downloads, Input};
use kogge_model::{well_known, yaml};
use serde_json::Value;

use super::apply::files;
use crate::{flags, kubeconfig};

/// Convert the objects of another tool, and print the result
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    tool: Tool,
}

#[derive(Debug, clap::Subcommand)]
enum Tool {
    Argocd(ArgocdArgs),
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    match &args.tool {
        Tool::Argocd(args) => convert(args, out).await,
    }
}

/// Convert Argo CD's Applications and ApplicationSets
///
/// The command prints sources, Kustomizations, HelmReleases and policies, and changes nothing. A
/// report on standard error names each field that is not carried over. The command exits with 1 if
/// it has left out an Application or an ApplicationSet.
///
/// Add Argo CD's AppProjects, and its Secrets for clusters and repositories, to the input. The
/// output contains no credentials of these Secrets.
#[derive(Debug, clap::Args)]
struct ArgocdArgs {
    /// File or directory with Argo CD's objects, or - for standard input. Can be repeated
    #[arg(short, long, value_name = "PATH", required_unless_present = "argocd_kubeconfig")]
    filename: Vec<PathBuf>,
    /// Read the objects from the cluster that runs Argo CD
    #[arg(long, value_name = "FILE")]
    argocd_kubeconfig: Option<PathBuf>,
    /// Context in that kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT", requires = "argocd_kubeconfig")]
    argocd_context: Option<String>,
    /// Name in the fleet for a cluster name or server URL of Argo CD. Can be repeated
    #[arg(long, value_name = "OLD=NAME", value_parser = flags::renamed_cluster)]
    cluster: Vec<(String, String)>,
    /// Local copy of a repository, for Git generators and value files, and to render and check
    /// each Application. Can be repeated
    #[arg(long, value_name = "URL=DIR", value_parser = checkout)]
    checkout: Vec<(String, PathBuf)>,
    /// Branch for the revision HEAD
    #[arg(long, value_name = "BRANCH", default_value = "main")]
    default_branch: String,
    /// Namespace on the hub for the sources, Kustomizations and HelmReleases
    #[arg(short, long, default_value = well_known::SYSTEM_NAMESPACE, value_parser = flags::dns_label)]
    namespace: String,
    /// Let the policies take over objects that already run on the clusters
    #[arg(long)]
    overwrite: bool,
    /// Give every chart an instance for each cluster, as in Argo CD (recommended). Without this flag,
    /// the command downloads charts to find those that templates cannot deliver whole
    #[arg(long)]
    chart_instances: bool,
    /// Download no charts and no remote bases
    #[arg(long)]
    offline: bool,
}

fn checkout(text: &str) -> Result<(String, PathBuf), &'static str> {
    let (url, directory) = text.split_once('=').ok_or("write URL=DIR")?;
    Ok((url.to_owned(), directory.into()))
}

async fn convert(args: &ArgocdArgs, out: &mut dyn Write) -> anyhow::Result<()> {
    let mut objects = from_files(&args.filename)?;
    if let Some(file) = &args.argocd_kubeconfig {
        let cluster = kubeconfig::from_file(file, args.argocd_context.as_deref()).await?;
        objects.extend(argocd::from_cluster(&cluster).await?);
    }
    let is_online = !args.offline;
    let input = Input {
        objects,
        checkouts: argocd::checkouts(&args.checkout)?,
        render: argocd::renderer(&args.checkout, is_online).await,
        clusters: args.cluster.iter().cloned().collect(),
        default_branch: args.default_branch.clone(),
        namespace: args.namespace.clone(),
        overwrites: args.overwrite,
        has_chart_instances: args.chart_instances,
    };
    let has = |kind| input.all(kind).next().is_some();
    ensure!(
        has("Application") || has("ApplicationSet"),
        "the input has no Application and no ApplicationSet"
    );
    let convert = move || argocd::convert(&input, is_online.then(Downloads::default));
    let converted = tokio::task::spawn_blocking(convert).await?;
    for object in &converted.objects {
        write!(out, "---\n{}", yaml::to_string(object))?;
    }
    eprint!("{}", converted.report());
    let left_out = Vec::from_iter(converted.left_out);
    ensure!(left_out.is_empty(), "the output lacks {}", left_out.join(", "));
    Ok(())
}

fn from_files(paths: &[PathBuf]) -> anyhow::Result<Vec<Value>> {
    let found = files::read(paths, true);
    ensure!(found.unreadable.is_empty(), "could not read {}", found.unreadable.join("; "));
    Ok(found.manifests.into_iter().map(|it| it.value).collect())
}
