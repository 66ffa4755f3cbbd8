//! `kogge rollout`: shows a staged rollout, and sends requests to it.

mod request;

use std::{io::Write, time::Duration};

use anyhow::bail;
use kogge_api::{
    condition, find_condition,
    rollout::{
        API_VERSION, CLUSTER_KIND, GROUP, KIND, Phase, ROLLED_BACK, RolloutRequest, RolloutStatus,
    },
};
use kogge_client::Client;
use kogge_model::{ObjectKey, Resource, command, shell, text::Table, well_known::OPEN_UNTIL};
use kogge_plan::{Action, Approval, Request};
use serde_json::json;

use self::request::{UndoArgs, send, undo};
use super::{
    follow::warn_in_recovery,
    preview::{self, DryRun},
};
use crate::{clock, kinds, kubeconfig::Target, output::Output};

/// The hub takes less time than this to notice a change.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// Show, approve and undo staged rollouts
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Show the changes of the newest revision, and the revision of each stage
    Status {
        #[command(flatten)]
        rollout: RolloutName,
        /// Print each step until the rollout ends. Fail if it stops or is undone
        #[arg(short, long, conflicts_with = "output")]
        watch: bool,
        #[command(flatten)]
        output: Output,
    },
    /// Begin the stage that waits for an approval
    Approve(RequestArgs),
    /// Give all stages the revision from before, at once
    ///
    /// The command waits until the clusters are healthy with that revision, and fails if one is not.
    /// The objects on the hub and in Git stay as they are. Their next change starts a new rollout.
    /// After an automatic undo, it deletes the objects that the undone revision had added.
    Undo(UndoArgs),
    /// Start a stopped or undone rollout again, at its first stage
    Retry(RequestArgs),
    /// Pass the current stage without its health gate, its checks and its soak time
    Promote(RequestArgs),
    /// Let changes pass the windows and freezes of all stages for a time, in an emergency
    ///
    /// The times of single clusters still hold: see `kogge unfreeze`.
    Unfreeze {
        #[command(flatten)]
        rollout: RolloutName,
        /// Time until the windows and freezes apply again, such as 30m
        #[arg(long = "for", value_name = "TIME", value_parser = kogge_model::duration::parse_flag)]
        time: Duration,
    },
}

#[derive(Debug, clap::Args)]
struct RolloutName {
    /// Name of the StagedRollout
    name: String,
    /// Namespace of the StagedRollout [default: the context's namespace, or default]
    #[arg(short, long)]
    namespace: Option<String>,
    /// Use the ClusterStagedRollout of this name
    #[arg(long, conflicts_with = "namespace")]
    cluster_wide: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Args)]
struct RequestArgs {
    #[command(flatten)]
    rollout: RolloutName,
    /// Fail unless this is the newest revision
    #[arg(long)]
    revision: Option<u32>,
    #[command(flatten)]
    dry_run: DryRun,
}

impl Args {
    /// Returns whether the command may change the rollout.
    pub fn changes(&self) -> bool {
        !matches!(self.command, Command::Status { .. })
    }
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    match &args.command {
        Command::Status { rollout, watch: true, .. } => watch(rollout, out).await,
        Command::Status { rollout, output, .. } => {
            let client = rollout.target.client().await?;
            let status = rollout.status(&client).await?;
            output.write(&status, &show(&status, &rollout.arguments()), out)?;
            let (request, title) = match status.phase {
                _ if output.is_data() => return Ok(()),
                Phase::WaitingForApproval => (RolloutRequest::Approve, "The approval"),
                Phase::Stopped => (RolloutRequest::Undo, "An undo"),
                Phase::Undone if status.keeps_objects => {
                    return show_kept_objects(rollout, &client, &status, out).await;
                }
                _ => return Ok(()),
            };
            match preview::plan(&client, &rollout.request(request, &status)).await {
                Ok(plan) => write!(out, "\n{title} changes:\n{}", kogge_plan::text(&plan))?,
                Err(error) => eprintln!("warning: {error:#}"),
            }
            Ok(())
        }
        Command::Approve(args) => send(args, RolloutRequest::Approve, out).await,
        Command::Undo(args) => undo(args, out).await,
        Command::Retry(args) => send(args, RolloutRequest::Retry, out).await,
        Command::Unfreeze { rollout, time } => {
            let client = rollout.target.client().await?;
            let until = clock::after(*time)?;
            rollout.status(&client).await?;
            let (resource, namespace) = rollout.locate(&client).await?;
            let patch = json!({"metadata": {"annotations": {OPEN_UNTIL: until}}});
            client.merge(&resource, &namespace, &rollout.name, None, &patch).await?;
            warn_in_recovery(&client).await;
            Ok(writeln!(out, "the stages of {} take changes until {until}", rollout.name)?)
        }
        Command::Promote(args) => send(args, RolloutRequest::Promote, out).await,
    }
}

impl RolloutName {
    /// Returns the kind and the namespace.
    fn scope(&self) -> (&'static str, String) {
        if self.cluster_wide {
            (CLUSTER_KIND, String::new())
        } else {
            (KIND, self.target.namespace(self.namespace.as_deref()))
        }
    }

    fn request(&self, request: RolloutRequest, status: &RolloutStatus) -> Request {
        let (kind, namespace) = self.scope();
        Request::Approval(Approval {
            objects: vec![ObjectKey::new(GROUP, kind, &namespace, &self.name)],
            annotation: request.annotation().to_owned(),
            value: request.value(status),
        })
    }

    /// Returns the resource and the namespace.
    async fn locate(&self, client: &Client) -> anyhow::Result<(Resource, String)> {
        let (kind, namespace) = self.scope();
        Ok((client.resource(API_VERSION, kind).await?, namespace))
    }

    async fn status(&self, client: &Client) -> anyhow::Result<RolloutStatus> {
        let (resource, namespace) = self.locate(client).await?;
        let mut found = match client.get(&resource, &namespace, &self.name).await {
            Err(error) if error.is_not_found() => bail!(
                "there is no rollout {}{}; to list them, run: {}",
                self.arguments(),
                kinds::similar_object(client, &resource, &namespace, &self.name).await,
                if self.cluster_wide {
                    command!("kubectl get clusterstagedrollouts")
                } else {
                    command!("kubectl get stagedrollouts -n {}", namespace)
                }
            ),
            found => found?,
        };
        let status: Option<RolloutStatus> = serde_json::from_value(found["status"].take())?;
        Ok(status.unwrap_or_default())
    }

    fn arguments(&self) -> shell::Command {
        let (_, namespace) = self.scope();
        match (self.cluster_wide, namespace.as_str()) {
            (true, _) => command!("{} --cluster-wide", self.name),
            (false, "default") if self.target.namespace(None) == "default" => {
                command!("{}", self.name)
            }
            (false, namespace) => command!("{} -n {}", self.name, namespace),
        }
    }
}

/// An automatic undo deletes nothing. A plan shows whether the revision has added anything.
async fn show_kept_objects(
    rollout: &RolloutName,
    client: &Client,
    status: &RolloutStatus,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let plan = match preview::plan(client, &rollout.request(RolloutRequest::Undo, status)).await {
        Ok(plan) => plan,
        Err(error) => {
            eprintln!("warning: {error:#}");
            return Ok(());
        }
    };
    let mut changes = plan.clusters.iter().flat_map(|it| &it.changes);
    if plan.incomplete || changes.any(|it| it.action == Action::Delete) {
        let revision = status.revision.to_string();
        let undo = command!("kogge rollout undo {} --revision {}", rollout.arguments(), revision);
        writeln!(out, "\nTo delete the objects that the revision has added: {undo}")?;
        write!(out, "\nThat changes:\n{}", kogge_plan::text(&plan))?;
    }
    Ok(())
}

/// A final phase counts only in two reads in a row, since the hub may not have seen a change yet.
async fn watch(rollout: &RolloutName, out: &mut dyn Write) -> anyhow::Result<()> {
    let client = rollout.target.client().await?;
    let mut last = String::new();
    loop {
        let status = rollout.status(&client).await?;
        match (status.phase, message(&status) == last) {
            (Phase::Complete, true) => return Ok(writeln!(out, "{last}")?),
            (Phase::Stopped | Phase::Undone, true) => bail!("{last}"),
            (phase, false) if !phase.is_final() => {
                writeln!(out, "{}", message(&status))?;
                out.flush()?;
            }
            _ => {}
        }
        message(&status).clone_into(&mut last);
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

fn message(status: &RolloutStatus) -> &str {
    let ready = find_condition(&status.conditions, condition::READY);
    ready.map_or("the rollout has no revision yet", |it| &it.message)
}

fn show(status: &RolloutStatus, arguments: &shell::Command) -> String {
    let mut text = format!("{}\n", message(status));
    if let Some(undo) = find_condition(&status.conditions, ROLLED_BACK) {
        text.push_str(&format!("{}\n", undo.message));
    }
    if let Some(commit) = status.commit_of(status.revision) {
        text.push_str(&format!("revision {} is commit {commit}\n", status.revision));
    }
    for change in &status.changes {
        text.push_str(&format!("  {change}\n"));
    }
    if !status.unstaged.is_empty() {
        text.push_str(&format!("Not staged:\n  {}\n", status.unstaged.join("\n  ")));
    }
    text.push_str(&format!("\n{}", stages(status)));
    if !status.checks.is_empty() {
        let mut rows = vec![["CHECK", "CLUSTER", "REVISION", "RESULT"].map(str::to_owned)];
        rows.extend(status.checks.iter().map(|check| {
            [
                check.key().to_string(),
                check.cluster.clone(),
                check.revision.to_string(),
                format!("{:?}", check.result),
            ]
        }));
        text.push_str(&format!("\n{}", Table::NARROW.format(&rows)));
    }
    let (purpose, command) = match status.phase {
        Phase::WaitingForApproval => ("go on", "approve"),
        Phase::Stopped => ("roll back", "undo"),
        _ => return text,
    };
    let revision = status.revision;
    format!(
        "{text}\nTo {purpose}: {run}\n",
        run =
            command!("kogge rollout {} {} --revision {}", command, arguments, revision.to_string())
    )
}

/// The table of the stages. A stage whose clusters differ has a row for each of their revisions.
fn stages(status: &RolloutStatus) -> String {
    let last = if status.commits.is_empty() { "" } else { "COMMIT" };
    let mut rows = vec![["STAGE", "CLUSTERS", "REVISION", "STATE", last].map(str::to_owned)];
    for (index, stage) in status.stages.iter().enumerate() {
        for revision in stage.running() {
            let waiting = stage.waiting.values().filter(|it| **it == revision).count();
            let others = stage.clusters.saturating_sub(stage.waiting.len());
            let clusters = waiting + if revision == stage.revision { others } else { 0 };
            rows.push([
                stage.name.clone(),
                clusters.to_string(),
                revision.to_string(),
                state(status, index),
                status.commit_of(revision).map(ToString::to_string).unwrap_or_default(),
            ]);
        }
    }
    Table::NARROW.format(&rows)
}

fn state(status: &RolloutStatus, stage: usize) -> String {
    let is_undoing = status.phase == Phase::Undone && status.undo.is_some();
    match stage.cmp(&status.current_stage().unwrap_or(stage)) {
        std::cmp::Ordering::Less => "Passed".to_owned(),
        _ if status.has_spared(&status.stages[stage].name) => "NotReached".to_owned(),
        std::cmp::Ordering::Equal if is_undoing => "Undoing".to_owned(),
        std::cmp::Ordering::Equal => format!("{:?}", status.phase),
        std::cmp::Ordering::Greater => "Pending".to_owned(),
    }
}
