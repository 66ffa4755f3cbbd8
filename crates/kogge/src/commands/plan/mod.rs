//! `kogge plan`: the effect that files or a Git revision would have on each cluster.
//!
//! The hub computes the plan, and the crate `plan` formats it. `input` reads the files.

pub(super) mod input;

use std::{io::Write, path::PathBuf};

use anyhow::{Context as _, anyhow, bail};
use clap::{builder::NonEmptyStringValueParser, error::ErrorKind};
use kogge_plan::{Files, PATH, Plan, Remark, Request, Revision};

use crate::{
    kubeconfig::Target,
    output::{self, TEXT_ALIASES},
    progress, selection,
};

/// Show what files, a Git revision or the loss of clusters would change
///
/// The hub makes the change in a copy of itself, and lists the objects that each cluster would
/// create, change or delete. Nothing is changed, and values of Secrets are never shown. The command
/// exits with 1 if a part of the change would fail.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// File, directory or kustomization to plan; - for standard input. Can be repeated
    #[arg(short, long = "filename", required_unless_present_any = ["from", "lose"], value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also read subdirectories
    #[arg(short = 'R', long)]
    recursive: bool,
    /// Namespace for objects that do not specify one [default: the context's namespace, or default]
    #[arg(short, long)]
    namespace: Option<String>,
    /// Branch, tag or commit for the hub's Kustomizations; with -f, for these local files
    #[arg(long, value_name = "REVISION", value_parser = NonEmptyStringValueParser::new())]
    from: Option<String>,
    /// Plan the revision only for this Kustomization
    #[arg(long, value_name = "[NAMESPACE/]NAME", requires = "from", conflicts_with = "files")]
    kustomization: Option<String>,
    /// Plan the loss of these clusters instead: a name, 'eu-*', region=eu, zone=eu-a or LABEL=VALUE
    #[arg(long, value_name = "CLUSTERS", value_delimiter = ',', value_parser = selection::term)]
    #[arg(conflicts_with_all = ["files", "from"])]
    lose: Vec<String>,
    /// Field manager of the apply [default: kubectl for objects that it applied, else kogge-apply]
    #[arg(long, value_name = "NAME")]
    field_manager: Option<String>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
    /// Exit with 3 if anything would change, or if a loss would harm a workload
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Output {
    #[value(aliases = TEXT_ALIASES)]
    Text,
    #[value(alias = "md")]
    Markdown,
    Json,
    Yaml,
}

/// Ends the program with [`HasChanges::CODE`], and without a message.
#[derive(Debug, thiserror::Error)]
#[error("the plan has changes")]
pub struct HasChanges;

impl HasChanges {
    /// Wrong arguments exit with 2.
    pub const CODE: u8 = 3;
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    check_flags_for_files(args).unwrap_or_else(|error| error.exit());
    let (request, unreadable) = request(args)?;
    let client = args.target.client().await?;
    let answer =
        match progress::show("Planning", client.post_bytes(PATH, serde_json::to_vec(&request)?))
            .await
        {
            Err(error) if error.is_not_found() => {
                bail!("the server computes no plans; use the context of the hub, or update the hub")
            }
            other => other.map_err(|it| anyhow!(it.fault)).context("could not get a plan")?,
        };
    let mut plan: Plan = serde_json::from_str(&answer).context("could not read the plan")?;
    plan.errors.extend(unreadable.into_iter().map(|it| Remark::new("unreadable", it)));
    match args.output {
        Output::Text => write!(out, "{}", kogge_plan::text(&plan))?,
        Output::Markdown => write!(out, "{}", kogge_plan::markdown(&plan))?,
        Output::Yaml => write!(out, "{}", output::yaml(&serde_json::to_string(&plan)?))?,
        Output::Json => writeln!(out, "{}", serde_json::to_string_pretty(&plan)?)?,
    }
    if let Some(Remark { about, message }) = plan.errors.first() {
        let first = format!("{about}: {message}").replace(char::is_control, " ");
        bail!("a part of the change would fail: {first}");
    }
    if args.exit_code && plan.has_changes() {
        bail!(HasChanges);
    }
    Ok(())
}

/// Clap would only ask for `--filename`, which is not what the user of `--from` lacks. Scripts may pass
/// these flags with `--lose` or `--kustomization`, which ignore them.
fn check_flags_for_files(args: &Args) -> Result<(), clap::Error> {
    if !args.files.is_empty() || !args.lose.is_empty() || args.kustomization.is_some() {
        return Ok(());
    }
    let flags = [
        ("-n", args.namespace.is_some()),
        ("-R", args.recursive),
        ("--field-manager", args.field_manager.is_some()),
    ];
    let Some((flag, _)) = flags.into_iter().find(|(_, is_given)| *is_given) else { return Ok(()) };
    let message = format!(
        "{flag} applies only to the files of -f, so it does not go with --from alone; leave it out, \
         or narrow the plan with --kustomization NAMESPACE/NAME\n"
    );
    Err(clap::Error::raw(ErrorKind::ArgumentConflict, message))
}

/// Returns the request, and a line for each file that could not be read.
fn request(args: &Args) -> anyhow::Result<(Request, Vec<String>)> {
    if !args.lose.is_empty() {
        return Ok((Request::Loss(args.lose.clone()), Vec::new()));
    }
    if let Some(name) = args.from.clone().filter(|_| args.files.is_empty()) {
        let revision = Revision { name, kustomization: args.kustomization.clone() };
        return Ok((Request::Revision(revision), Vec::new()));
    }
    let found = input::read(&args.files, args.recursive, args.from.as_deref())?;
    if found.manifests.is_empty() && found.unreadable.is_empty() {
        bail!("the files contain no objects; to read subdirectories, add -R");
    }
    let files = Files {
        manifests: found.manifests,
        namespace: args.target.namespace(args.namespace.as_deref()),
        field_manager: args.field_manager.clone(),
    };
    Ok((Request::Files(files), found.unreadable))
}
