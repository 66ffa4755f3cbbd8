//! Sync now, suspend and resume, as the `flux` command does them, and the approvals of deletions,
//! failovers and removals.

use kogge_api::kind;
use kogge_model::{command, object, well_known::REQUESTED_AT};
use kogge_plan::Approval;
use maud::{Markup, html};
use serde_json::json;

use super::{
    Action,
    plan::{Plan, Request, Write, on_clusters},
};
use crate::{
    data::Row as _,
    problem::{Optional as _, Result},
    rows::{GitObject, Hold, short_revision},
    ui::parts,
};

const SUSPENDED: &str = "It is suspended. Resume it first.";

/// The hub lists this many held objects at most.
const MAX_HELD: usize = 50;

/// A Kustomization also fetches its repository, unless that is suspended or the user may not request it.
pub(super) async fn sync(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, time, .. } = request;
    let row = GitObject::of(object);
    if row.is_suspended {
        return Ok(Plan::nothing(Markup::default(), SUSPENDED));
    }
    let mut keys = vec![(*key).clone()];
    if let Some(source) = row.source.filter(|_| kind::KUSTOMIZATION.matches(key))
        && Action::Sync.is_allowed(visit, &source).await?
        && visit.get(&source).await.optional()?.is_some_and(|it| it["spec"]["suspend"] != true)
    {
        keys.insert(0, source);
    }
    let summary = match (keys.len(), key.kind.as_str()) {
        (_, "HelmRelease") => "The hub compares the release with its chart and values now.",
        (1, "Kustomization") => "The hub applies the last fetched revision now.",
        _ => "The hub fetches the repository now, and applies its newest revision.",
    };
    let patch = json!({"metadata": {"annotations": {REQUESTED_AT: time}}});
    let command = |target| {
        command!("kubectl annotate {} --overwrite {}={}", target, REQUESTED_AT, time.to_string())
            .to_string()
    };
    Ok(Plan {
        summary: summary.to_owned(),
        writes: keys.iter().map(|it| Write::merge(it, patch.clone())).collect(),
        command: keys.iter().map(command).collect::<Vec<_>>().join(" && "),
        ..Plan::default()
    })
}

pub(super) fn suspend(request: &Request<'_>, suspends: bool) -> Plan {
    let summary = if suspends {
        "New commits have no effect until you resume it. Workloads keep running."
    } else {
        "The hub applies the newest revision, with all commits since the suspension."
    };
    let patch = json!({"spec": {"suspend": suspends}});
    Plan {
        summary: summary.to_owned(),
        warnings: request.git_warning("suspend").into_iter().collect(),
        command: command!("kubectl patch {} --type=merge -p {}", request.key, patch.to_string())
            .into(),
        writes: vec![Write::merge(request.key, patch)],
        ..Plan::default()
    }
}

pub(super) async fn approve(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, .. } = request;
    let is_chosen = |it: &Hold| ["", it.subject].contains(&visit.param("hold"));
    let Some(hold) = Hold::all_of(object).into_iter().find(is_chosen) else {
        return Ok(Plan::nothing(Markup::default(), "Nothing waits for an approval."));
    };
    let kustomization = kind::KUSTOMIZATION.matches(key).then(|| GitObject::of(object));
    if kustomization.as_ref().is_some_and(|it| it.is_suspended) {
        return Ok(Plan::nothing(Markup::default(), SUSPENDED));
    }
    let summary = match (hold.subject, key.kind.as_str()) {
        ("failover", _) => {
            "The cluster's workloads start on other clusters. If it returns, \
             its old copies are deleted."
        }
        ("removal", _) => {
            "These clusters leave the fleet. Their workloads move to other clusters first."
        }
        ("sync", _) => "The hub syncs the Application with this render, and runs its hooks.",
        (_, "Cluster") => {
            "The agent deletes the objects that the hub no longer places on this cluster."
        }
        _ => "The hub deletes the objects that have left Git, also from all clusters.",
    };
    // The approval's value and the resource version keep it from applying to a later hold.
    let approval = hold.approval(object)?;
    let Approval { annotation, value, .. } = &approval;
    let metadata = json!({"resourceVersion": object::resource_version(object),
        "annotations": {annotation: value}});
    let planned = kogge_plan::Request::Approval(approval.clone());
    // The hold of a sync lists its changes itself.
    let mut effects =
        if hold.subject == "sync" { Markup::default() } else { on_clusters(visit, &planned).await };
    let mut forecast = Markup::default();
    // Other workloads move during an outage, and that must not keep a person from approving.
    if hold.subject == "failover" {
        std::mem::swap(&mut effects, &mut forecast);
    }
    let held = kustomization.as_ref().map(held_objects).unwrap_or_default();
    Ok(Plan {
        summary: summary.to_owned(),
        warnings: vec![hold.cause],
        effects: html! { (held) (effects) },
        forecast,
        writes: vec![Write::merge(key, json!({"metadata": metadata}))],
        command: command!("kubectl annotate {} {}={}", key, annotation, value).into(),
        ..Plan::default()
    })
}

fn held_objects(kustomization: &GitObject) -> Markup {
    let Some(commit) = kustomization.commits.first() else { return Markup::default() };
    let rows = html! {
        @for it in commit.held() {
            tr {
                td {
                    span.verb.bad { "deleted" }
                }
                td { (it.kind) }
                td { (it.namespace) }
                td { (parts::object_link(&it)) }
            }
        }
    };
    html! {
        div.part {
            h3 { (commit.subject) }
            code { (short_revision(&commit.revision)) }
        }
        (parts::table(["Change", "Kind", "Namespace", "Name"], rows))
        @if commit.held().count() >= MAX_HELD {
            div.part { "These are the first " (MAX_HELD) " objects." }
        }
    }
}
