//! `kogge upgrade`: plans upgrades of Kubernetes.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use clap::{Subcommand, ValueEnum, builder::RangedU64ValueParser};
use jiff::tz::TimeZone;
use kogge_checks::{
    upgrade::{self, Level, Options},
    versions::{Apis, Calendar, Minor, TableError, Tables},
};

use super::{get::objects, plan::HasChanges};
use crate::{
    clock,
    kubeconfig::Target,
    output::Output,
    selection::Clusters,
    source::{self, Names},
};

/// Plan upgrades of Kubernetes
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Plan(Box<PlanArgs>),
    /// Print a built-in table, as a start for --calendar or --api-table
    Table {
        /// The dates of releases, or the deprecations and removals of APIs
        #[arg(value_enum)]
        name: Table,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Table {
    Calendar,
    Apis,
}

/// Show the version that fits each cluster, the steps to it, their blockers, and the waves
///
/// The command changes nothing. It exits with 3 if the plan has a blocker.
#[derive(Debug, clap::Args)]
struct PlanArgs {
    /// Minor version for all clusters, such as 1.38 [default: the one that fits each cluster]
    #[arg(long, value_name = "VERSION")]
    to: Option<Minor>,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    contexts: source::Flags,
    /// Label of a Cluster that names its ring
    #[arg(long, value_name = "KEY", default_value = Options::RING_LABEL)]
    ring_label: String,
    /// Rings that go first. Other rings follow by name, and clusters without a ring are last
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = Options::RINGS)]
    rings: Vec<String>,
    /// Number of clusters in a wave at most
    #[arg(long, value_name = "NUMBER", default_value_t = Options::WAVE_SIZE,
        value_parser = RangedU64ValueParser::<usize>::new().range(1..=1000))]
    wave_size: usize,
    /// Checks whose blockers you accept. They count as warnings
    #[arg(long, value_name = "CHECKS", value_delimiter = ',', value_parser = Options::ACCEPTABLE)]
    accept: Vec<String>,
    /// Also exit with 3 if something is not assessable. A plan without a hub always does
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    tables: TableFiles,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Args)]
pub struct TableFiles {
    /// File that replaces the built-in dates of releases; see: kogge upgrade table calendar
    #[arg(long, value_name = "FILE")]
    calendar: Option<PathBuf>,
    /// File that replaces the built-in removals of APIs; see: kogge upgrade table apis
    #[arg(long, value_name = "FILE")]
    api_table: Option<PathBuf>,
}

impl TableFiles {
    pub fn is_set(&self) -> bool {
        self.calendar.is_some() || self.api_table.is_some()
    }

    fn flags(&self) -> impl Iterator<Item = String> {
        let files = [("calendar", &self.calendar), ("api-table", &self.api_table)].into_iter();
        files.filter_map(|(flag, path)| Some(format!("--{flag}={}", path.as_ref()?.display())))
    }

    /// Fails for a `target` far beyond the calendar.
    pub fn read(&self, target: Option<Minor>) -> anyhow::Result<Tables> {
        let mut tables = Tables::default();
        if let Some(path) = &self.calendar {
            tables.calendar = read_table(path, Calendar::parse)?;
        }
        if let Some(path) = &self.api_table {
            tables.apis = read_table(path, Apis::parse)?;
        }
        if let Some(target) = target {
            let today = clock::now().to_zoned(TimeZone::UTC).date();
            tables.calendar.check_target(target, today).map_err(anyhow::Error::msg)?;
        }
        Ok(tables)
    }
}

fn read_table<T>(path: &Path, parse: fn(&str) -> Result<T, TableError>) -> anyhow::Result<T> {
    let context = || format!("could not read {}", path.display());
    parse(&kogge_files::read_text(path).with_context(context)?).with_context(context)
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let table = match &args.command {
        Command::Plan(args) => return plan(args, out).await,
        Command::Table { name: Table::Calendar } => Tables::CALENDAR,
        Command::Table { name: Table::Apis } => Tables::APIS,
    };
    Ok(out.write_all(table.as_bytes())?)
}

fn options(args: &PlanArgs) -> Options {
    let accept = args.accept.iter().map(|it| format!("--accept={it}"));
    Options {
        to: args.to,
        ring_label: args.ring_label.clone(),
        rings: args.rings.clone(),
        wave_size: args.wave_size,
        accepted: args.accept.clone(),
        flags: args.tables.flags().chain(accept).collect(),
    }
}

async fn plan(args: &PlanArgs, out: &mut dyn Write) -> anyhow::Result<()> {
    let tables = args.tables.read(args.to)?;
    let fleet = args.contexts.open(&args.target, Names::Whole, source::TIMEOUT).await?;
    let has_usual_waves = args.ring_label == Options::RING_LABEL
        && args.rings.join(",") == Options::RINGS
        && args.wave_size == Options::WAVE_SIZE;
    ensure!(
        has_usual_waves || !fleet.is_direct(),
        "--ring-label, --rings and --wave-size do not apply to plain contexts, which have no labels"
    );
    let clusters = fleet.patterns(&args.clusters).await?;
    let observed = kogge_survey::versions::observe(&fleet.source, clusters, tables, clock::now());
    let observed = fleet.reading(observed).await?;
    fleet.print_notes();
    let plan = upgrade::decide(&observed, &options(args));
    let json = serde_json::to_value(&plan)?;
    let text = args.output.choose(|| upgrade::text(&plan), || objects::json(&json));
    let written = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    let is_strict = args.strict || fleet.is_direct();
    // A closed pipe must not turn a blocked plan into a success.
    if plan.count(Level::Blocker) > 0 || (is_strict && plan.count(Level::NotAssessable) > 0) {
        return Err(HasChanges.into());
    }
    Ok(written?)
}
