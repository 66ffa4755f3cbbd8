//! `kogge cost`: shows the present cost of the fleet.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use clap::{
    ValueEnum,
    builder::{PossibleValuesParser, TypedValueParser},
};
use kogge_cost::{Bill, By, Period, Sheet, View};
use kogge_model::duration::parse_flag;

use crate::{
    clock, flags,
    kubeconfig::Target,
    output::{self, TEXT_ALIASES},
    progress,
    selection::Clusters,
    source::{self, Names},
};

const LONGEST_SAMPLE: Duration = Duration::from_hours(24);

/// Show the cost of clusters, namespaces and workloads, and requests that are too high
///
/// The amounts are the present rate by OpenCost's formulas, not a past bill. A container pays for
/// the larger of its request and its use. The rest of each node is idle. The exit status is 1 if
/// the total lacks a cluster, its volumes or its load balancers.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Subject of the rows
    #[arg(long, default_value = "cluster", value_parser = groupings())]
    by: By,
    /// Period of the amounts. A month has 730 hours
    #[arg(long, default_value = "month", value_parser = periods())]
    per: Period,
    /// Price sheet in YAML or JSON [default: the hub's ConfigMap kogge-system/kogge-prices, or
    /// OpenCost's defaults]
    #[arg(long, value_name = "FILE")]
    prices: Option<PathBuf>,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    contexts: source::Flags,
    /// Namespace. The others share one row [default: all]
    #[arg(short, long, value_parser = flags::dns_label)]
    namespace: Option<String>,
    /// Include all namespaces, as without --namespace
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    /// Measure use every 15 seconds for this long, such as 10m [default: one sample]
    #[arg(long, value_name = "TIME", value_parser = sample)]
    sample: Option<Duration>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Output {
    #[value(aliases = TEXT_ALIASES)]
    Text,
    Json,
    Yaml,
    Csv,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let file = args.prices.as_deref().map(read_sheet).transpose()?;
    let opened = args.contexts.open(&args.target, Names::Whole, source::TIMEOUT).await?;
    let sheet = match file {
        Some(sheet) => sheet,
        None => kogge_survey::cost::sheet(&opened.source).await?,
    };
    let clusters = &opened.patterns(&args.clusters).await?;
    let bill = async |sample| {
        let fleet =
            kogge_survey::cost::fleet(&opened.source, clusters, sample, clock::now()).await?;
        Bill::of(&fleet, &sheet).context("the price sheet does not fit the fleet")
    };
    // A missing price must show before a long measurement.
    let mut found = opened.reading(bill(Duration::ZERO)).await?;
    opened.print_notes();
    if let Some(time) = args.sample {
        eprintln!("Measuring use for {:#}.", jiff::SignedDuration::try_from(time)?);
        found = progress::show("Measuring", bill(time)).await?;
    }
    let namespace = args.namespace.clone();
    let report = found.report(&View { by: args.by, per: args.per, clusters: None, namespace });
    if let Some(namespace) = &args.namespace
        && report.warnings.iter().any(|it| it.ends_with(&format!(" in namespace {namespace}.")))
    {
        opened.check_namespace(namespace).await?;
    }
    let text = match args.output {
        Output::Text => report.text(),
        Output::Json => report.json(),
        Output::Yaml => output::yaml(&report.json()),
        Output::Csv => {
            eprintln!("{}", report.notes.join("\n"));
            report.csv()
        }
    };
    out.write_all(text.as_bytes())?;
    out.flush()?;
    for warning in &report.warnings {
        eprintln!("warning: {warning}");
    }
    ensure!(report.complete, "the total is incomplete");
    Ok(())
}

fn read_sheet(path: &Path) -> anyhow::Result<Sheet> {
    let name = path.display().to_string();
    let bytes = fs::read(path).with_context(|| format!("could not read {name}"))?;
    Sheet::read(&bytes, &name).with_context(|| format!("{name} is not a valid price sheet"))
}

fn groupings() -> impl TypedValueParser<Value = By> {
    PossibleValuesParser::new(By::ALL.map(By::name)).map(|it| By::named(&it).unwrap_or_default())
}

fn periods() -> impl TypedValueParser<Value = Period> {
    let names = PossibleValuesParser::new(Period::ALL.map(Period::name));
    names.map(|it| Period::named(&it).unwrap_or_default())
}

fn sample(text: &str) -> Result<Duration, &'static str> {
    let time = parse_flag(text).ok().filter(|it| *it <= LONGEST_SAMPLE);
    time.ok_or("it must be a duration above 0 and up to 24h, such as 10m")
}
