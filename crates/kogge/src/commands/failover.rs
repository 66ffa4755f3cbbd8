//! `kogge failover`: lists failed clusters, and approves moving their workloads.
//!
//! The reasons are the messages of conditions on the hub, printed unchanged.

use std::io::Write;

use anyhow::{Context as _, bail, ensure};
use jiff::Timestamp;
use kogge_api::{
    Condition, Kind,
    condition::{DEAD, FAILOVER, FAILOVER_HELD, READY},
    find_condition,
    fleet::{Cluster, Taint},
    kind::{BINDING, CLUSTER, CLUSTER_BINDING},
    reason,
    work::{MoveReport, ResourceBinding},
};
use kogge_client::Client;
use kogge_model::{
    command,
    text::{Table, count, human_duration},
    well_known::{APPROVE_FAILOVER, NOT_READY_TAINT, UNREACHABLE_TAINT},
};
use kogge_placement::has_movable_pods;
use kogge_plan::{Approval, Impact, Request, Stranded};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::{
    each::each,
    follow::refuse_in_recovery,
    preview::{self, DryRun},
};
use crate::{
    clock,
    kinds::{readable, served},
    kubeconfig::Target,
    output::Output,
};

const MOST_NAMED: usize = 3;

/// Show failed clusters, and approve moving their workloads
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List failed clusters and what happens to their workloads
    Status(Status),
    /// Move workloads off failed clusters that wait for approval
    ///
    /// When many clusters fail at once, they are held: the hub moves nothing until you approve it.
    /// The workloads then start on other clusters. When a failed cluster returns, its old copies
    /// are deleted. You can also name a cluster that is not ready, for example because its control
    /// plane is away. It then counts as dead until it is ready again, although its pods may still run.
    Approve(Approve),
}

#[derive(Debug, clap::Args)]
struct Status {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Args)]
struct Approve {
    /// Clusters to approve, by name or as region=eu [default: all held clusters]
    clusters: Vec<String>,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    match &args.command {
        Command::Status(args) => {
            let client = args.target.client().await?;
            let clusters = list(&client, CLUSTER).await?;
            let mut bindings = list(&client, BINDING).await?;
            bindings.extend(list(&client, CLUSTER_BINDING).await?);
            let mut all = stranded_instances(&client, &clusters).await;
            all.extend(moves(&clusters, &bindings));
            args.output.write(&data(&clusters, &all), &show(&clusters, all, clock::now()), out)?;
        }
        Command::Approve(args) => {
            let client = args.target.client().await?;
            let clusters = list(&client, CLUSTER).await?;
            let names =
                chosen(&clusters, &crate::selection::resolve(&client, &args.clusters).await?)?;
            refuse_in_recovery(&client).await?;
            let objects = names.iter().map(|it| CLUSTER.key("", it)).collect();
            let approval =
                Approval { objects, annotation: APPROVE_FAILOVER.into(), value: "true".into() };
            if !args.dry_run.show(&client, &Request::Approval(approval), out).await? {
                return Ok(());
            }
            each(names, async |name| {
                approve(&client, name).await?;
                Ok(writeln!(
                    out,
                    "failover of {name} is approved; workloads that can run elsewhere move there"
                )?)
            })
            .await?;
            writeln!(out, "To follow them, run: kogge failover status")?;
        }
    }
    Ok(())
}

async fn list<T: DeserializeOwned>(client: &Client, kind: Kind) -> anyhow::Result<Vec<T>> {
    let failed = || format!("could not list every {}", kind.name);
    let resource = served(client, kind).await.with_context(failed)?;
    Ok(readable(&client.list(&resource, "", "").await.with_context(failed)?))
}

async fn approve(client: &Client, name: &str) -> anyhow::Result<()> {
    let approval = json!({"metadata": {"annotations": {APPROVE_FAILOVER: "true"}}});
    let written = client.merge(&CLUSTER.resource(), "", name, None, &approval).await;
    written.with_context(|| format!("could not approve the failover of {name}"))?;
    Ok(())
}

/// Returns the clusters to approve: the named ones or, without names, all whose failover is held.
///
/// # Errors
/// If no cluster is held or named, or if a named one is ready or has failed over already.
fn chosen<'a>(clusters: &'a [Cluster], named: &[String]) -> anyhow::Result<Vec<&'a str>> {
    let held = clusters.iter().filter(|it| is_held(it)).map(|it| it.metadata.name.as_str());
    let held: Vec<&str> = held.collect();
    if named.is_empty() {
        ensure!(!held.is_empty(), "no cluster is held, so there is nothing to approve");
        return Ok(held);
    }
    let waits = |it: &&Cluster| {
        is_held(it) || active(it, DEAD).is_none() && (unreachable(it).is_some() || is_not_ready(it))
    };
    let waiting = clusters.iter().filter(waits).map(|it| it.metadata.name.as_str());
    let waiting: Vec<&str> = waiting.filter(|name| named.iter().any(|it| it == name)).collect();
    let Some(other) = named.iter().find(|it| !waiting.contains(&it.as_str())) else {
        return Ok(waiting);
    };
    let all = if held.is_empty() { "none".to_owned() } else { held.join(", ") };
    let state = match clusters.iter().find(|it| it.metadata.name == *other) {
        None => "it does not exist",
        Some(cluster) if active(cluster, DEAD).is_some() => "its workloads may move already",
        Some(_) => "it has not failed",
    };
    bail!("cluster {other} is not held, and {state}; held clusters: {all}")
}

/// The rows of [`show`], for programs.
fn data(clusters: &[Cluster], moves: &[Move]) -> serde_json::Value {
    let failed = clusters.iter().filter(|it| is_listed(it)).map(|cluster| {
        let [name, state, since, why] = cluster_row(cluster);
        json!({"name": name, "state": state, "since": since, "why": why, "deadAt": dead_at(cluster)})
    });
    let moves = moves.iter().map(|Move { object, state, from, to, why, until, .. }| {
        json!({"object": object, "state": state, "cluster": from, "to": to, "why": why, "movesAt": until})
    });
    json!({"clusters": failed.collect::<Vec<_>>(), "workloads": moves.collect::<Vec<_>>()})
}

fn show(clusters: &[Cluster], moves: Vec<Move>, now: Timestamp) -> String {
    let failed: Vec<&Cluster> = clusters.iter().filter(|it| is_listed(it)).collect();
    let mut rows = vec![["CLUSTER", "STATE", "SINCE", "WHY"].map(str::to_owned)];
    rows.extend(failed.iter().map(|cluster| {
        let [name, state, since, why] = cluster_row(cluster);
        [name, state, since, countdown("counts as dead", dead_at(cluster), now) + &why]
    }));
    if failed.is_empty() && moves.is_empty() {
        return format!("0 of {} clusters have failed, and no workload moves\n", clusters.len());
    }
    let mut text = if failed.is_empty() { String::new() } else { Table::NARROW.format(&rows) };
    let (harmless, moves): (Vec<_>, Vec<_>) = moves.into_iter().partition(|it| it.is_harmless);
    if !moves.is_empty() {
        let mut rows = vec![["WORKLOAD", "STATE", "FROM", "TO", "WHY"].map(str::to_owned)];
        rows.extend(moves.into_iter().map(|it| it.row(now)));
        if !failed.is_empty() {
            text.push('\n');
        }
        text.push_str(&Table::NARROW.format(&rows));
    }
    if !harmless.is_empty() {
        let objects = count(harmless.len(), "object");
        text.push_str(&format!("\nLeft out: {objects} without pods, or running on all other clusters. To list all: -o yaml\n"));
    }
    if clusters.iter().any(is_held) {
        text.push_str("\nWorkloads stay on held clusters. To move them: kogge failover approve\n");
    }
    if let Some(waiting) = failed.iter().find(|it| dead_at(it).is_some()) {
        let approve = command!("kogge failover approve {}", waiting.metadata.name);
        text.push_str(&format!(
            "\nWorkloads stay until their cluster counts as dead. To move them now: {approve}\n"
        ));
    }
    text
}

/// The time at which the hub declares an unreachable cluster dead.
fn dead_at(cluster: &Cluster) -> Option<Timestamp> {
    find_condition(&cluster.status.conditions, DEAD)?.details().until
}

/// The start of a reason, such as `moves in 4m10s; `. Empty without a time.
fn countdown(event: &str, at: Option<Timestamp>, now: Timestamp) -> String {
    let left = at.map(|at| human_duration(at.max(now).duration_since(now)));
    left.map(|it| format!("{event} in {it}; ")).unwrap_or_default()
}

/// Returns a condition of a cluster if it is true.
fn active<'a>(cluster: &'a Cluster, kind: &str) -> Option<&'a Condition> {
    find_condition(&cluster.status.conditions, kind).filter(|it| it.is_true())
}

fn is_held(cluster: &Cluster) -> bool {
    active(cluster, FAILOVER_HELD).is_some()
}

fn has_failed(cluster: &Cluster) -> bool {
    active(cluster, DEAD).is_some() || is_held(cluster) || unreachable(cluster).is_some()
}

/// The pods of a cluster without its control plane still serve, so it has not failed.
fn is_listed(cluster: &Cluster) -> bool {
    has_failed(cluster) || lacks_control_plane(cluster).is_some()
}

fn lacks_control_plane(cluster: &Cluster) -> Option<&Condition> {
    find_condition(&cluster.status.conditions, DEAD).filter(|it| it.reason == reason::AGENT_LIVES)
}

fn is_not_ready(cluster: &Cluster) -> bool {
    cluster.spec.taints.iter().any(|it| it.key == NOT_READY_TAINT)
}

/// Returns the taint of an unreachable cluster.
fn unreachable(cluster: &Cluster) -> Option<&Taint> {
    cluster.spec.taints.iter().find(|it| it.key == UNREACHABLE_TAINT)
}

fn cluster_row(cluster: &Cluster) -> [String; 4] {
    let condition = |kind| find_condition(&cluster.status.conditions, kind);
    let dead = active(cluster, DEAD);
    let held = active(cluster, FAILOVER_HELD);
    let seen = condition(DEAD).filter(|it| it.reason == reason::SEEN_BY_OTHERS);
    let (state, why) = match (held, dead) {
        (Some(_), _) => ("held", held),
        (None, Some(_)) => ("dead", dead),
        _ if let Some(away) = lacks_control_plane(cluster) => ("not ready", Some(away)),
        _ => ("unreachable", seen.or(condition(READY))),
    };
    let since = match dead.or(held) {
        Some(it) => it.last_transition_time,
        None if lacks_control_plane(cluster).is_some() => {
            condition(READY).and_then(|it| it.last_transition_time)
        }
        None => unreachable(cluster).and_then(|it| it.time_added),
    };
    let since = since.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let why = why.map(|it| it.message.clone()).unwrap_or_default();
    [cluster.metadata.name.clone(), state.to_owned(), since, why]
}

/// The move of an object off one cluster.
struct Move {
    object: String,
    state: String,
    from: String,
    /// Its present clusters, once it has left.
    to: Vec<String>,
    why: String,
    /// The end of its toleration.
    until: Option<Timestamp>,
    /// It has neither pods nor data, or it runs on all other clusters.
    is_harmless: bool,
    /// It has no ready pod outside of the failed clusters.
    is_down: bool,
}

impl Move {
    fn row(self, now: Timestamp) -> [String; 5] {
        let to = if self.to.is_empty() {
            "-".to_owned()
        } else {
            kogge_model::text::list(&self.to, MOST_NAMED)
        };
        let why = countdown("moves", self.until, now) + &self.why;
        let why = if self.is_down { format!("it is DOWN; {why}") } else { why };
        [self.object, self.state, self.from, to, why]
    }
}

fn failed_names(clusters: &[Cluster]) -> Vec<&str> {
    clusters.iter().filter(|it| has_failed(it)).map(|it| &*it.metadata.name).collect()
}

/// The workloads of instances that no other cluster stands in for. They have no binding, so the
/// hub's plan of the loss finds them.
async fn stranded_instances(client: &Client, clusters: &[Cluster]) -> Vec<Move> {
    let failed = failed_names(clusters);
    if failed.is_empty() {
        return Vec::new();
    }
    let request = Request::Loss(failed.iter().map(|it| (*it).to_owned()).collect());
    let plan = preview::plan(client, &request).await.unwrap_or_else(|error| {
        eprintln!("warning: the list lacks the workloads of instances: {}", error.root_cause());
        kogge_plan::Plan::default()
    });
    let row = |workload: Stranded| {
        Some(Move {
            from: workload.instance_on?,
            object: workload.object.to_string(),
            state: "Instance".to_owned(),
            to: Vec::new(),
            why: workload.reason,
            until: None,
            is_harmless: false,
            is_down: true,
        })
    };
    let stranded = plan.losses.into_iter().flat_map(|it| it.stranded);
    stranded.filter(|it| it.impact != Impact::Covered).filter_map(row).collect()
}

/// Workloads that are down come first, then those that still stay on a failed cluster.
fn moves(clusters: &[Cluster], bindings: &[ResourceBinding]) -> Vec<Move> {
    let failed = failed_names(clusters);
    let mut all = Vec::new();
    for ResourceBinding { spec, status, .. } in bindings {
        let Some(failover) = find_condition(&status.conditions, FAILOVER) else { continue };
        let has_size = spec.replicas.is_some() || !spec.components.is_empty();
        let is_workload = has_movable_pods(&spec.resource.kind, has_size)
            || failover.reason == reason::KEEPS_DATA;
        let living =
            status.aggregated_status.iter().filter(|it| !failed.contains(&&*it.cluster_name));
        let lacks_pods = spec.resource.key().group == "apps"
            && spec.replicas > Some(0)
            && living
                .filter_map(|it| it.status.as_ref())
                .all(|it| it["readyReplicas"].as_u64() < Some(1));
        // A hub of version 0.4 has only the message.
        let whole = [MoveReport { message: failover.message.clone(), ..MoveReport::default() }];
        let reports = if status.moves.is_empty() { &whole[..] } else { &status.moves };
        for MoveReport { cluster_name, message, runs_everywhere, until } in reports {
            let from = cluster_name.as_str();
            let present = spec.clusters.iter().filter(|_| !spec.is_placed_on(from));
            let is_down = lacks_pods && failed.contains(&from);
            all.push(Move {
                is_down,
                object: spec.resource.key().to_string(),
                state: failover.reason.clone(),
                from: from.to_owned(),
                to: present.map(|it| it.name.clone()).collect(),
                why: message.clone(),
                until: *until,
                is_harmless: !is_workload || !is_down && *runs_everywhere,
            });
        }
    }
    all.sort_by_key(|it| (it.is_harmless, !it.is_down, !it.to.is_empty()));
    all
}

#[cfg(test)]
mod tests {
    use kogge_api::read;

    use super::*;

    fn cluster(name: &str, dead: bool, held: bool) -> Cluster {
        let status = |it: bool| if it { "True" } else { "False" };
        read(&json!({"metadata": {"name": name}, "spec": {}, "status": {"conditions": [
            {"type": "Dead", "status": status(dead), "lastTransitionTime": "2026-01-01T00:00:00Z",
             "message": format!("{name} was declared dead by a, b, c")},
            {"type": "FailoverHeld", "status": status(held),
             "message": "workloads stay on it: 2 of 3 clusters have failed"}]}}))
        .unwrap()
    }

    fn binding() -> ResourceBinding {
        read(&json!({
            "spec": {"resource": {"apiVersion": "apps/v1", "kind": "Deployment",
                "namespace": "shop", "name": "web"}, "replicas": 2, "clusters": [{"name": "us"}]},
            "status": {"conditions": [{"type": "Failover", "status": "True", "reason": "Moved"}],
                "moves": [{"clusterName": "eu", "message": "it was moved away 10 s after eu was declared dead"}]}}))
        .unwrap()
    }

    #[test]
    fn status_lists_failed_clusters_and_moves() {
        let clusters = [cluster("asia", true, true), cluster("eu", true, false)];
        insta::assert_snapshot!(show(&clusters, moves(&clusters, &[binding()]), Timestamp::UNIX_EPOCH), @r"
        CLUSTER  STATE  SINCE                 WHY
        asia     held   2026-01-01T00:00:00Z  workloads stay on it: 2 of 3 clusters have failed
        eu       dead   2026-01-01T00:00:00Z  eu was declared dead by a, b, c

        WORKLOAD                     STATE  FROM  TO  WHY
        deployment.apps/web -n shop  Moved  eu    us  it is DOWN; it was moved away 10 s after eu was declared dead

        Workloads stay on held clusters. To move them: kogge failover approve
        ");
        let healthy = [cluster("eu", false, false)];
        assert_eq!(
            show(&healthy, Vec::new(), Timestamp::UNIX_EPOCH),
            "0 of 1 clusters have failed, and no workload moves\n"
        );
    }

    #[track_caller]
    fn check(named: &[&str], want: Result<&[&str], &str>) {
        let clusters = [cluster("asia", true, true), cluster("eu", true, false)];
        let named: Vec<String> = named.iter().map(|it| (*it).to_owned()).collect();
        let got = chosen(&clusters, &named).map_err(|it| it.to_string());
        assert_eq!(got, want.map(<[_]>::to_vec).map_err(str::to_owned));
    }

    #[test]
    fn only_held_clusters_can_be_approved() {
        check(&[], Ok(&["asia"]));
        check(&["asia"], Ok(&["asia"]));
        let dead =
            "cluster eu is not held, and its workloads may move already; held clusters: asia";
        check(&["asia", "eu"], Err(dead));
        check(&["us"], Err("cluster us is not held, and it does not exist; held clusters: asia"));
        assert!(chosen(&[cluster("eu", true, false)], &[]).is_err());
    }
}
