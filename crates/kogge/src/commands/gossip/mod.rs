//! `kogge gossip`: prints the state of the fleet as the hub or another member sees it.

mod table;

use std::{
    io::{self, IsTerminal as _, Write},
    time::Duration,
};

use anyhow::{Context as _, bail};
use clap::ValueEnum;
use kogge_api::gossip::{FleetReport, PATH};
use kogge_engine::recovery::Recovering;
use kogge_protocol::RECOVERY_PATH;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::{sleep, timeout},
};

use self::table::{advice, table};
use super::agent::status;
use crate::{kubeconfig::Target, stop::Stop};

/// The pause between two refreshes of `--watch`.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

const AGENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Longer than an agent's, since the hub may have to ask a member first.
const HUB_TIMEOUT: Duration = Duration::from_secs(10);

/// Moves the cursor to the top left of the terminal and clears the screen.
const REDRAW: &str = "\x1b[H\x1b[J";

/// The largest response of an agent, in bytes.
const MAX_RESPONSE: u64 = 8 << 20;

/// Show which clusters are alive, as the fleet's members see each other
///
/// Asks the hub. While the hub is down, any agent can answer: see --agent.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Show the view of this cluster instead of the hub's
    #[arg(long, value_name = "MEMBER")]
    from: Option<String>,
    /// Ask the agent at this address instead of the hub (the agent's --status-address)
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "from", num_args = 0..=1,
        default_missing_value = status::ADDRESS)]
    agent: Option<String>,
    /// Refresh every second until Ctrl-C
    #[arg(short, long)]
    watch: bool,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    #[value(alias = "text")]
    Table,
    Wide,
    Json,
    Yaml,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let path = path(args.from.as_deref())?;
    if !args.watch {
        out.write_all(view(args, &path).await?.as_bytes())?;
        return Ok(());
    }
    let mut stop = Stop::listen()?;
    tokio::select! {
        () = stop.requested() => Ok(()),
        ended = watch(args, &path, out) => ended,
    }
}

/// Prints the fleet again and again. An error that repeats itself is printed once.
async fn watch(args: &Args, path: &str, out: &mut dyn Write) -> anyhow::Result<()> {
    let redraws = io::stdout().is_terminal();
    let (before, after) = match args.output {
        _ if redraws => ("", ""),
        Output::Yaml => ("---\n", ""),
        _ => ("", "\n"),
    };
    let mut failure = None;
    loop {
        match view(args, path).await {
            Ok(view) => {
                failure = None;
                if redraws {
                    // `out` would escape the sequence.
                    io::stdout().write_all(REDRAW.as_bytes())?;
                }
                write!(out, "{before}{view}{after}")?;
                out.flush()?;
            }
            Err(error) => {
                let message = format!("error: {error:#}").replace('\n', " ");
                if failure.as_ref() != Some(&message) {
                    eprintln!("{message}");
                }
                failure = Some(message);
            }
        }
        sleep(WATCH_INTERVAL).await;
    }
}

/// Returns the present state of the fleet in the chosen output format.
async fn view(args: &Args, path: &str) -> anyhow::Result<String> {
    let report = read(args, path).await?;
    let text = format(&report, args.output)?;
    let is_table = matches!(args.output, Output::Table | Output::Wide);
    if is_table && let Some(recovering) = recovering(args).await {
        return Ok(format!("RECOVERING: {}\n{text}", recovering.message()));
    }
    Ok(text)
}

fn format(report: &FleetReport, output: Output) -> anyhow::Result<String> {
    Ok(match output {
        Output::Table => table(report, false) + &advice(report),
        Output::Wide => table(report, true) + &advice(report),
        Output::Json => serde_json::to_string_pretty(report)? + "\n",
        Output::Yaml => kogge_model::yaml::to_string(&serde_json::to_value(report)?),
    })
}

/// Returns the hub's path for the report.
fn path(from: Option<&str>) -> anyhow::Result<String> {
    let Some(member) = from else { return Ok(PATH.to_owned()) };
    if let Err(reason) = kogge_model::names::dns_label(member) {
        bail!("--from {member}: {reason}");
    }
    Ok(format!("{PATH}?from={member}"))
}

async fn read(args: &Args, path: &str) -> anyhow::Result<FleetReport> {
    let text = if let Some(address) = &args.agent {
        let response = timeout(AGENT_TIMEOUT, from_agent(address)).await;
        response.with_context(|| format!("no agent answers at {address}"))??
    } else {
        let failed = "could not get the fleet's state from the hub; while the hub is down, ask an \
                      agent: kogge gossip --agent [HOST:PORT]";
        let client = args.target.client().await?;
        let response = timeout(HUB_TIMEOUT, client.raw(path)).await;
        match response.context(failed)? {
            Err(error) if error.is_not_found() => return Err(error.into()),
            response => response.context(failed)?,
        }
    };
    serde_json::from_str(&text).context("the response is not a gossip report")
}

/// Returns the hub's recovery. `None` also if the user has no right to read it.
async fn recovering(args: &Args) -> Option<Recovering> {
    if args.agent.is_some() {
        return None;
    }
    let client = args.target.client().await.ok()?;
    let text = timeout(HUB_TIMEOUT, client.raw(RECOVERY_PATH)).await.ok()?.ok()?;
    serde_json::from_str(&text).ok()?
}

/// Uses plain HTTP: an agent's status contains nothing secret.
async fn from_agent(address: &str) -> anyhow::Result<String> {
    let stream = tokio::net::TcpStream::connect(address).await;
    let mut stream = stream.with_context(|| format!("no agent answers at {address}"))?;
    let request = format!("GET /gossip HTTP/1.0\r\nHost: {address}\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    stream.take(MAX_RESPONSE).read_to_string(&mut response).await?;
    let (head, body) = response.split_once("\r\n\r\n").context("the response is not HTTP")?;
    let status = head.lines().next().unwrap_or_default();
    if !status.contains(" 200 ") {
        bail!("the agent at {address} answers {status}: {body}");
    }
    Ok(body.to_owned())
}
