//! Shows the plan for a read-only cluster, and lets kogge manage that cluster.

use std::io::Write;

use anyhow::{Context as _, bail, ensure};
use kogge_api::{
    condition, find_condition,
    fleet::{self, Cluster, ClusterAccess},
    kind::CLUSTER,
    reason,
};
use kogge_client::Client;
use kogge_model::command;
use kogge_plan::Request;
use serde_json::json;

use crate::commands::{
    follow::warn_in_recovery,
    preview::{self, DryRun},
};

/// Unlike other approvals, this one needs its whole plan, since no emergency waits for it.
pub async fn run(
    hub: &Client,
    cluster: &Cluster,
    dry_run: &DryRun,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let name = &cluster.metadata.name;
    let request = Request::Acceptance(name.clone());
    if dry_run.is_set() {
        return dry_run.list(hub, &request, out).await.map(drop);
    }
    let mode = find_condition(&cluster.status.conditions, condition::READ_ONLY);
    let lacks_rights = mode.is_some_and(|it| it.reason == reason::CLUSTER_READ_ONLY);
    if let Some(why) = fleet::read_only(cluster).filter(|_| lacks_rights) {
        bail!("nothing was approved: {why}");
    }
    let plan = preview::plan(hub, &request).await.context("nothing was approved")?;
    out.write_all(kogge_plan::text(&plan).as_bytes())?;
    let mut patch = json!({"spec": {"access": ClusterAccess::Managed}});
    ensure!(
        plan.errors.is_empty() && !plan.incomplete,
        "the plan is incomplete, so nothing was approved; to go on without it, run: {}",
        command!("kubectl patch cluster {} --type merge -p {}", name, patch.to_string())
    );
    // The plan is not that of another cluster, which has got the name meanwhile.
    patch["metadata"]["uid"] = cluster.metadata.uid.as_str().into();
    let written = hub.merge(&CLUSTER.resource(), "", name, None, &patch).await;
    written.with_context(|| format!("could not approve {name}"))?;
    warn_in_recovery(hub).await;
    Ok(writeln!(out, "kogge manages {name} from now on, and makes these changes next")?)
}

/// Shows the plan and its command, after a join that has given kogge the rights to write.
pub async fn offer(hub: &Client, name: &str, out: &mut dyn Write) -> anyhow::Result<()> {
    match preview::plan(hub, &Request::Acceptance(name.to_owned())).await {
        Ok(plan) => write!(out, "\n{}", kogge_plan::text(&plan))?,
        Err(error) => eprintln!("warning: {error:#}"),
    }
    let approve = command!("kogge approve {}", format!("cluster/{name}"));
    Ok(writeln!(out, "kogge changes nothing on {name} until you run: {approve}")?)
}
