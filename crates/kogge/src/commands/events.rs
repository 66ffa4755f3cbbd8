//! `kogge events`: searches the hub's archive of Events.

use std::io::Write;

use anyhow::{Context as _, bail};
use clap::{ValueEnum, builder::PossibleValuesParser};
use jiff::Timestamp;
use kogge_archive::{DEFAULT_LIMIT, Found, HUB, Item, MAX_LIMIT, Query};
use kogge_client::Client;
use kogge_model::terminal::printable;
use kogge_model::{
    duration::parse_flag,
    text::{self, Table},
};

use super::get::objects;
use crate::{
    clock, flags, kinds,
    kubeconfig::Target,
    output,
    selection::{self, Clusters},
};

/// Search the Events of all clusters, also those that the clusters have deleted
///
/// The hub keeps the Events of its clusters and its own, by default for 30 days. You need the right
/// to list Events on the hub. The newest Event is last. The hub's own have the cluster "_hub".
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Words that must all occur in the reason, the object or the message, in any case
    text: Vec<String>,
    /// Namespace [default: the context's namespace, or default]
    #[arg(short, long, value_parser = flags::dns_label)]
    namespace: Option<String>,
    /// Search all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    #[command(flatten)]
    clusters: Clusters,
    /// Object, as for kubectl: deploy/web, pod/web-0. It need not exist any more
    #[arg(long = "for", value_name = "KIND/NAME", value_parser = object)]
    object: Option<(String, String)>,
    /// Reasons, as BackOff,Failed
    #[arg(long, value_name = "REASONS", value_delimiter = ',')]
    reason: Vec<String>,
    /// Types of Events
    #[arg(long, value_delimiter = ',', ignore_case = true,
        value_parser = PossibleValuesParser::new(["Normal", "Warning"]))]
    types: Vec<String>,
    /// Start of the period: an age such as 2h or 7d, or a time such as 2026-01-31T09:00:00Z
    #[arg(long, value_name = "TIME", value_parser = time)]
    since: Option<Timestamp>,
    /// End of the period, in the same forms
    #[arg(long, value_name = "TIME", value_parser = time)]
    until: Option<Timestamp>,
    /// Number of Events to show at most. The newest ones are shown
    #[arg(long, value_name = "NUMBER", default_value_t = DEFAULT_LIMIT, value_parser = limit)]
    limit: usize,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    #[value(alias = "table")]
    Text,
    Wide,
    Json,
    Yaml,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let access = args.target.access()?;
    let hub = access.client().await?;
    let namespace = args.namespace.as_deref().or(access.namespace.as_deref());
    let (kind, name) = args.object.clone().unwrap_or_default();
    let (patterns, mut clusters): (Vec<_>, Vec<_>) =
        args.clusters.patterns(&access, &hub).await?.into_iter().partition(|it| it.contains('*'));
    if !patterns.is_empty() {
        clusters.extend(
            selection::select(&hub, &patterns).await?.into_iter().map(|it| it.metadata.name),
        );
    }
    let query = Query {
        text: args.text.join(" "),
        clusters,
        namespace: if args.all_namespaces { "" } else { namespace.unwrap_or("default") }.into(),
        kind: resolve(&hub, kind).await?,
        name,
        reasons: args.reason.clone(),
        types: args.types.clone(),
        since: args.since,
        until: args.until,
        limit: Some(args.limit),
    };
    let found = search(&hub, &query).await?;
    check_names(&hub, &query, &found).await?;
    let text = match args.output {
        Output::Json => objects::json(&serde_json::to_value(&found)?),
        Output::Yaml => output::yaml(&serde_json::to_string(&found)?),
        _ if found.items.is_empty() => String::new(),
        format => table(&found.items, args.all_namespaces, format == Output::Wide, clock::now()),
    };
    if text.is_empty() && query.namespace.is_empty() {
        eprintln!("No events found.");
    } else if text.is_empty() {
        eprintln!("No events found in {} namespace.", query.namespace);
    }
    out.write_all(text.as_bytes())?;
    out.flush()?;
    warn(&found);
    Ok(())
}

/// Resolves a short name such as `deploy`. A kind that only clusters serve stays as it is written.
async fn resolve(hub: &Client, kind: String) -> anyhow::Result<String> {
    if kind.is_empty() {
        return Ok(kind);
    }
    let resource = kinds::resource_named(hub, &kind).await?;
    Ok(resource.map_or_else(|| kind.split('.').next().unwrap_or_default().into(), |it| it.kind))
}

async fn search(hub: &Client, query: &Query) -> anyhow::Result<Found> {
    let json = match hub.raw(&query.to_url()).await {
        Err(error) if error.is_not_found() => {
            bail!("the server has no event archive; it is not a hub, or one of an earlier release")
        }
        response => response.map_err(|it| it.fault).context("could not search the Events")?,
    };
    serde_json::from_str(&json).context("could not read the hub's response")
}

/// Fails for a cluster or a namespace that does not exist, and that the archive does not know
/// either.
async fn check_names(hub: &Client, query: &Query, found: &Found) -> anyhow::Result<()> {
    let is_archived = async |clusters: Vec<String>, namespace: &str| {
        let any =
            Query { clusters, namespace: namespace.into(), limit: Some(1), ..Query::default() };
        search(hub, &any).await.is_ok_and(|it| !it.items.is_empty())
    };
    let has_events = |name: &str| found.items.iter().any(|it| it.cluster == name);
    for name in query.clusters.iter().filter(|it| *it != HUB && !has_events(it)) {
        let known = selection::check_clusters(hub, std::slice::from_ref(name)).await;
        if known.is_err() && !is_archived(vec![name.clone()], "").await {
            return known;
        }
    }
    let namespace = &query.namespace;
    if found.items.is_empty() && !namespace.is_empty() && !is_archived(Vec::new(), namespace).await
    {
        selection::check_namespace(hub, namespace).await?;
    }
    Ok(())
}

fn warn(found: &Found) {
    for warning in &found.warnings {
        eprintln!("warning: {}", printable(warning));
    }
    if found.truncated {
        let count = found.items.len();
        eprintln!(
            "warning: only the newest {count} are shown; raise --limit, or narrow the search"
        );
    }
}

fn table(items: &[Item], namespaces: bool, wide: bool, now: Timestamp) -> String {
    let ago = |time: Timestamp| text::age_of(&time.to_string(), now);
    let seen = |event: &Item| match event.count {
        ..=1 => ago(event.last_timestamp),
        count => {
            format!("{} (x{count} over {})", ago(event.last_timestamp), ago(event.first_timestamp))
        }
    };
    type Cell<'a> = &'a dyn Fn(&Item) -> String;
    let columns: [(bool, &str, Cell); 11] = [
        (true, "CLUSTER", &|it| it.cluster.clone()),
        (namespaces, "NAMESPACE", &|it| it.namespace.clone()),
        (!wide, "LAST SEEN", &seen),
        (wide, "FIRST SEEN", &|it| it.first_timestamp.to_string()),
        (wide, "LAST SEEN", &|it| it.last_timestamp.to_string()),
        (wide, "COUNT", &|it| it.count.to_string()),
        (true, "TYPE", &|it| it.severity.clone()),
        (true, "REASON", &|it| it.reason.clone()),
        (true, "OBJECT", &|it| format!("{}/{}", it.kind, it.name)),
        (wide, "SOURCE", &|it| it.source.clone()),
        (true, "MESSAGE", &|it| it.message.trim().to_owned()),
    ];
    let shown = || columns.iter().filter(|(is_shown, ..)| *is_shown);
    let mut rows: Vec<Vec<String>> = vec![shown().map(|&(_, title, _)| title.to_owned()).collect()];
    rows.extend(
        items.iter().map(|item| shown().map(|(_, _, cell)| printable(&cell(item))).collect()),
    );
    Table::KUBECTL.format(&rows)
}

fn object(text: &str) -> Result<(String, String), &'static str> {
    let parts = text.split_once('/').filter(|(kind, name)| !kind.is_empty() && !name.is_empty());
    parts.map(|(kind, name)| (kind.to_owned(), name.to_owned())).ok_or("it must be KIND/NAME")
}

fn time(text: &str) -> Result<Timestamp, &'static str> {
    let ago = || parse_flag(text).ok().and_then(|it| clock::now().checked_sub(it).ok());
    let time = text.parse().ok().or_else(ago);
    time.ok_or("it must be an age such as 2h or 7d, or a time such as 2026-01-31T09:00:00Z")
}

fn limit(text: &str) -> Result<usize, String> {
    let limit = text.parse().ok().filter(|it| (1..=MAX_LIMIT).contains(it));
    limit.ok_or_else(|| format!("it must be from 1 to {MAX_LIMIT}"))
}
