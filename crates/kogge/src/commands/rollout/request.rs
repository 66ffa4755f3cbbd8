//! Sends a request to a rollout, and waits for its effect.

use std::{io::Write, time::Duration};

use anyhow::{Context as _, bail, ensure};
use kogge_api::{
    find_condition,
    rollout::{BLOCKED, Phase, ROLLED_BACK, RolloutRequest, RolloutStatus},
};
use kogge_client::Client;
use kogge_model::{command, duration};
use serde_json::json;
use tokio::time::Instant;

use super::{RequestArgs, RolloutName, message};
use crate::commands::follow::{ProgressLine, poll, refuse_in_recovery};

/// A new leader acts on a request within this time.
const PATIENCE: Duration = Duration::from_secs(30);

/// The condition of an undo follows a resumed object or a returned cluster within this time.
const STALE: Duration = Duration::from_secs(3);

#[derive(Debug, clap::Args)]
pub struct UndoArgs {
    #[command(flatten)]
    request: RequestArgs,
    /// Time to wait for the clusters. The undo goes on afterwards
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = duration::parse_flag)]
    timeout: Duration,
    /// Return as soon as the undo has begun
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
}

/// Sends any request but an undo.
pub async fn send(
    args: &RequestArgs,
    request: RolloutRequest,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let client = args.rollout.target.client().await?;
    let status = newest(args, &client).await?;
    if !ask(args, &client, request, &status, out).await? {
        return Ok(());
    }
    let revision = status.revision;
    let value = request.value(&status);
    let stage = value.split_once('/').map_or("", |(_, name)| name);
    match request {
        RolloutRequest::Approve => {
            writeln!(out, "revision {revision} is approved for stage {stage}")
        }
        RolloutRequest::Promote => writeln!(out, "revision {revision} has passed stage {stage}"),
        _ => writeln!(out, "the rollout starts again at its first stage"),
    }?;
    let follow = command!("kogge rollout status {} --watch", args.rollout.arguments());
    Ok(writeln!(out, "The clusters change next. To follow that, run: {follow}")?)
}

/// Follows an undo that has begun already, instead of asking again.
pub async fn undo(args: &UndoArgs, out: &mut dyn Write) -> anyhow::Result<()> {
    let rollout = &args.request.rollout;
    let client = rollout.target.client().await?;
    let status = newest(&args.request, &client).await?;
    let has_begun = find_condition(&status.conditions, ROLLED_BACK).is_some()
        && !status.keeps_objects
        && !args.request.dry_run.is_set();
    if !has_begun && !ask(&args.request, &client, RolloutRequest::Undo, &status, out).await? {
        return Ok(());
    }
    let revision = status.revision;
    if args.no_wait {
        let follow = command!("kogge rollout status {}", rollout.arguments());
        return Ok(writeln!(
            out,
            "the undo of revision {revision} has begun; to follow it, run: {follow}"
        )?);
    }
    await_clusters(rollout, &client, revision, args.timeout).await?;
    Ok(writeln!(
        out,
        "revision {revision} is undone on the clusters; the hub keeps its changes until you revert or correct them"
    )?)
}

async fn newest(args: &RequestArgs, client: &Client) -> anyhow::Result<RolloutStatus> {
    let status = args.rollout.status(client).await?;
    let revision = status.revision;
    ensure!(
        args.revision.is_none_or(|it| it == revision),
        "the newest revision is {revision}, so nothing was changed"
    );
    Ok(status)
}

/// Returns when the hub has acted on the request, or `false` after a dry run.
async fn ask(
    args: &RequestArgs,
    client: &Client,
    request: RolloutRequest,
    before: &RolloutStatus,
    out: &mut dyn Write,
) -> anyhow::Result<bool> {
    let rollout = &args.rollout;
    if let Some(why) = request.refusal(before) {
        bail!("{why} ({})", message(before));
    }
    refuse_in_recovery(client).await?;
    if !args.dry_run.show(client, &rollout.request(request, before), out).await? {
        return Ok(false);
    }
    let value = request.value(before);
    let patch = json!({"metadata": {"annotations": {request.annotation(): value}}});
    let (resource, namespace) = rollout.locate(client).await?;
    let written = client.merge(&resource, &namespace, &rollout.name, None, &patch).await;
    written.with_context(|| format!("could not change rollout {}", rollout.name))?;
    let is_handled =
        |now: &RolloutStatus| request.refusal(now).is_some() || request.value(now) != value;
    let handled =
        poll(PATIENCE, async || Ok(Some(rollout.status(client).await?).filter(is_handled))).await?;
    handled.context(
        "the hub has stored the request, but has not acted on it yet; an admin can run: kogge doctor",
    )?;
    Ok(true)
}

async fn await_clusters(
    rollout: &RolloutName,
    client: &Client,
    revision: u32,
    timeout: Duration,
) -> anyhow::Result<()> {
    let mut line = ProgressLine::start();
    let start = Instant::now();
    let mut rest = String::new();
    let ended = poll(timeout, async || {
        let status = rollout.status(client).await?;
        ensure!(
            status.revision == revision && status.phase == Phase::Undone,
            "a new revision has begun before the undo has ended: {}",
            message(&status)
        );
        let state = find_condition(&status.conditions, ROLLED_BACK);
        let state = state.context("the undo has begun, but this hub is of an earlier release and cannot confirm it; check the clusters")?;
        rest.clone_from(&state.message);
        line.show(&rest);
        let is_blocked = state.reason == BLOCKED && start.elapsed() > STALE;
        Ok((state.is_true() || is_blocked).then(|| state.is_true()))
    });
    let is_complete = ended.await? == Some(true);
    ensure!(
        is_complete,
        "the undo is incomplete: {rest}\nThe hub goes on with it. To wait for that, run this command again"
    );
    Ok(())
}
