//! `kogge get`: lists a kind on many clusters, through the hub.
//!
//! Reading order: `select` chooses the clusters, `fetch` reads from one of them, and `table` and
//! `objects` format the results. This file runs them and reports the clusters that failed.

mod fetch;
pub(super) mod objects;
mod select;
pub(super) mod table;

use std::{io::Write, time::Duration};

use anyhow::ensure;
use clap::ValueEnum;
use futures::{StreamExt as _, stream};
use kogge_client::Client;
use kogge_model::Selector;
use kogge_model::{duration, terminal::printable};

use self::fetch::{Listing, Query};
use crate::{
    flags,
    kubeconfig::Target,
    selection::{self, Clusters},
};

/// The number of clusters that are read at a time. Each may need a connection to the hub.
const CONCURRENCY: usize = 128;

/// List objects of any kind on all clusters
///
/// Reads the clusters themselves, through the hub and with your rights on each of them. A warning
/// names each cluster that fails or does not answer. The command exits with 1 if no cluster returns
/// the kind, or the named object.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Kind, as for kubectl: pvc, services, certificates.cert-manager.io, deploy/web
    kind: String,
    /// Name of an object [default: all objects]
    name: Option<String>,
    /// Namespace [default: the context's namespace, or default]
    #[arg(short, long, value_parser = flags::dns_label)]
    namespace: Option<String>,
    /// List all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Label selector, such as app=web
    #[arg(short = 'l', long, value_parser = selector)]
    selector: Option<String>,
    #[command(flatten)]
    clusters: Clusters,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
    /// Time to wait for each response of a cluster
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = duration::parse_flag)]
    timeout: Duration,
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
    Name,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let access = args.target.access()?;
    let query = args.query(access.namespace.as_deref().unwrap_or("default"))?;
    let hub = access.client().await?;
    let patterns = &args.clusters.patterns(&access, &hub).await?;
    let listings = fetch_all(&hub, &select::clusters(&hub, patterns).await?, &query).await?;
    if listings.iter().all(|it| it.items.is_empty()) {
        let is_namespaced = listings.iter().any(|it| it.resource.namespaced);
        let place = match query.namespace {
            it if is_namespaced && !it.is_empty() => format!(" in namespace {it}"),
            _ => String::new(),
        };
        ensure!(query.name.is_empty(), "{}/{} was not found{place}", query.kind, query.name);
        if !place.is_empty() {
            selection::check_namespace(&hub, query.namespace).await?;
        }
        if query.as_table {
            eprintln!("No resources found{place}.");
        }
    }
    let text = match args.output {
        Output::Text | Output::Wide => {
            let wide = args.output == Output::Wide;
            let namespaces = args.all_namespaces;
            table::tables(&listings, table::Layout { wide, namespaces })
        }
        Output::Json => objects::json(&objects::list(listings)),
        Output::Yaml => kogge_model::yaml::to_string(&objects::list(listings)),
        Output::Name => objects::names(&listings),
    };
    out.write_all(text.as_bytes())?;
    Ok(())
}

impl Args {
    fn query<'a>(&'a self, default_namespace: &'a str) -> anyhow::Result<Query<'a>> {
        ensure!(!self.kind.contains(','), "{} has several kinds; give one at a time", self.kind);
        let parts = self.kind.split_once('/');
        ensure!(parts.is_none() || self.name.is_none(), "give KIND/NAME or KIND NAME, not both");
        let name = parts.map(|(_, name)| name).or(self.name.as_deref());
        if let Some(name) = name {
            let is_valid = !["", ".", ".."].contains(&name) && !name.contains(['/', '%']);
            ensure!(is_valid, "{name:?} is not the name of an object");
            ensure!(self.selector.is_none(), "give a name or --selector, not both");
        }
        let kind = parts.map_or(self.kind.as_str(), |(kind, _)| kind);
        ensure!(kind.starts_with(char::is_alphabetic), "{kind:?} is not a kind");
        ensure!(kind != "all", "all stands for several kinds; give one at a time");
        let namespace = self.namespace.as_deref().unwrap_or(default_namespace);
        Ok(Query {
            kind,
            name: name.unwrap_or_default(),
            namespace: if self.all_namespaces { "" } else { namespace },
            selector: self.selector.as_deref().unwrap_or_default(),
            as_table: matches!(self.output, Output::Text | Output::Wide),
            timeout: self.timeout,
        })
    }
}

/// Returns the listings in the order of the clusters' names, and prints a warning for each failure.
async fn fetch_all(
    hub: &Client,
    clusters: &[String],
    query: &Query<'_>,
) -> anyhow::Result<Vec<Listing>> {
    let fetches = clusters.iter().map(async |it| (it, fetch::fetch(hub, it, query).await));
    let mut results = stream::iter(fetches).buffer_unordered(CONCURRENCY);
    let mut listings = Vec::new();
    let mut failed = 0;
    while let Some((cluster, result)) = results.next().await {
        match result {
            Ok(listing) => listings.extend(listing),
            Err(error) => {
                failed += 1;
                let cause = printable(&error.root_cause().to_string());
                eprintln!("warning: could not read cluster {cluster}: {cause}");
            }
        }
    }
    ensure!(failed < clusters.len(), "could not read any cluster");
    let other = if failed == 0 { "" } else { " other" };
    if listings.is_empty() {
        let hint = crate::kinds::suggestion(hub, query.kind).await;
        anyhow::bail!("no{other} cluster serves a kind named {}{hint}", query.kind);
    }
    listings.sort_by(|a, b| a.cluster.cmp(&b.cluster));
    Ok(listings)
}

fn selector(text: &str) -> Result<String, String> {
    Selector::parse(text).map(|_| text.to_owned()).map_err(|it| it.to_string())
}
