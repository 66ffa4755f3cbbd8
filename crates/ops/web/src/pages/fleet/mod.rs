//! The first page: the fleet's numbers, a cell for each cluster, and a table.

mod grid;
mod table;

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use kogge_api::kind;
use kogge_model::text::count;
use maud::{Markup, html};

use super::{applications, holds, workloads};
use crate::{
    data::{Query, Visit},
    kinds,
    problem::{Optional as _, Result},
    rows::{Cluster, Event, GitObject, Hold, Owner, Status, Tone, Usage, Workload, all_holds},
    text::shorten,
    ui::{
        Page, Section,
        parts::{self, card, figure, tone_bar},
    },
};

/// The rows of the two short lists.
const MAX_ROWS: usize = 5;

/// A cluster, with the health of its workloads.
struct Cell<'a> {
    cluster: &'a Cluster,
    workloads: Vec<Tone>,
    status: Status,
}

pub async fn page(visit: &Visit) -> Result<Page> {
    let (clusters, workloads, holds, events) = tokio::join!(
        Cluster::all(visit),
        Workload::all(visit, ""),
        all_holds(visit),
        Event::newest(visit, |it| it.labels(kinds::ON_HUB)),
    );
    let Some(clusters) = clusters.optional()? else {
        return if Owner::all(visit).await?.is_empty() {
            workloads::page(visit).await
        } else {
            applications::list(visit).await
        };
    };
    let workloads = workloads?;
    let holds = holds?;
    let events = events?;
    let cells = cells(&clusters, &workloads);
    let held = holds::card(visit, &holds).await?;
    let activity = activity(visit, &events).await;
    let failures = git_failures(visit).await?;
    let sees_git = visit.rights("").await?.allow("list", &kind::KUSTOMIZATION.resource(), "");
    let body = html! {
        (strip(&clusters, &workloads, &holds, sees_git))
        (failures)
        (held)
        (grid::grid(&cells))
        div.columns { (first_workloads(&workloads)) (activity) }
        @if !cells.is_empty() { (table::table(visit, &cells)?) }
    };
    let sum = |of: fn(&Cluster) -> i64| {
        usize::try_from(clusters.iter().map(|it| of(it)).sum::<i64>()).unwrap_or(0)
    };
    let lead = html! {
        (count(clusters.len(), "cluster"))
        " with "
        (count(sum(|it| it.nodes.total), "node"))
        " and "
        (count(sum(|it| it.pods.used), "pod"))
    };
    let sees_gossip = visit.rights("").await?.allow_path(kogge_api::gossip::PATH);
    let buttons = html! { @if sees_gossip { a.button href=(Section::GOSSIP.path) { "Gossip" } } };
    Ok(Page {
        lead,
        buttons,
        ..Page::of_section(Section::FLEET, "kubectl get clusters -o wide", body)
    })
}

fn cells<'a>(clusters: &'a [Arc<Cluster>], workloads: &[Workload]) -> Vec<Cell<'a>> {
    let mut tones = BTreeMap::<&str, Vec<Tone>>::new();
    for share in workloads.iter().flat_map(Workload::shares) {
        tones.entry(share.cluster()).or_default().push(share.tone());
    }
    let cell = |cluster: &'a Arc<Cluster>| {
        let workloads = tones.remove(cluster.name.as_str()).unwrap_or_default();
        let status = match workloads.iter().filter(|it| it.is_problem()).count() {
            _ if !cluster.is_ready || cluster.status.tone.is_problem() => cluster.status.clone(),
            0 => cluster.status.clone(),
            problems => Status::new(Tone::Warn, count(problems, "unhealthy workload")),
        };
        Cell { cluster, workloads, status }
    };
    clusters.iter().map(cell).collect()
}

fn strip(
    clusters: &[Arc<Cluster>],
    workloads: &[Workload],
    holds: &[Hold],
    sees_git: bool,
) -> Markup {
    let ready = clusters.iter().filter(|it| it.is_ready).count();
    let healthy = workloads.iter().filter(|it| it.status.tone == Tone::Good).count();
    let cpu: Usage = clusters.iter().filter(|it| it.is_ready).map(|it| it.milli_cpu).sum();
    let of = |all: usize| format!("of {all}");
    let changes = match holds.len() {
        _ if !sees_git => "that you may see",
        1 => "change",
        _ => "changes",
    };
    let cluster_bar = tone_bar(clusters.iter().map(|it| it.status.tone));
    let workload_bar = tone_bar(workloads.iter().map(|it| it.status.tone));
    let hold_bar = tone_bar(holds.iter().map(|_| Tone::Warn));
    let cores = format!("of {} cores", parts::cores(cpu.total));
    html! {
        div.strip.card {
            (figure("Clusters ready", ready, &of(clusters.len()), cluster_bar))
            (figure("Workloads healthy", healthy, &of(workloads.len()), workload_bar))
            (figure("Held for approval", holds.len(), changes, hold_bar))
            (figure("CPU requested", parts::cores(cpu.used), &cores, parts::bar(cpu)))
        }
    }
}

fn first_workloads(workloads: &[Workload]) -> Markup {
    let mut workloads = Vec::from_iter(workloads);
    workloads.sort_by_key(|it| Reverse(it.status.tone));
    let list = html! {
        ul.rows {
            @for it in workloads.iter().take(MAX_ROWS) {
                li {
                    div { (workloads::name(it)) }
                    (it.status)
                    (workloads::spread(it))
                }
            }
        }
        @if workloads.is_empty() {
            (parts::empty("No workload is visible yet.", "kogge init my-project"))
        }
    };
    card(
        "Workloads",
        html! {
            a href=(Section::WORKLOADS.path) { "Show all" }
        },
        list,
    )
}

async fn git_failures(visit: &Visit) -> Result<Markup> {
    let mut all = visit.visible::<GitObject>(Query::all(kind::GIT_REPOSITORY.resource())).await?;
    all.extend(visit.visible(Query::all(kind::OCI_REPOSITORY.resource())).await?);
    all.extend(visit.visible(Query::all(kind::ARTIFACT_GENERATOR.resource())).await?);
    all.extend(visit.visible(Query::all(kind::KUSTOMIZATION.resource())).await?);
    all.extend(visit.visible(Query::all(kind::HELM_RELEASE.resource())).await?);
    all.retain(|it| it.status.tone == Tone::Bad);
    let failure = |failed: &GitObject| {
        html! {
            (failed.key.kind)
            " "
            (parts::object_link(&failed.key))
            " fails: "
            (shorten(&failed.message, 300))
            @if let Some(next) = all.get(1) {
                @let section = if kinds::is_git(&next.key) { Section::GIT } else { Section::RELEASES };
                " "
                a href=(section.path) { (all.len() - 1) " more" }
            }
        }
    };
    Ok(html! {
        div {
            @if let Some(it) = all.first() { (parts::notice(Tone::Bad, failure(it))) }
        }
    })
}

async fn activity(visit: &Visit, events: &[Arc<Event>]) -> Markup {
    let mut linked = Vec::new();
    for it in events.iter().take(MAX_ROWS) {
        linked.push((it, visit.link_to(&it.subject).await));
    }
    let list = html! {
        ul.rows {
            @for (it, link) in linked {
                li {
                    div {
                        a href=[link] { (it.subject.kind.to_lowercase()) "/" (it.subject.name) }
                        " "
                        (it.reason)
                        small title=(it.message) {
                            (shorten(it.message.lines().next().unwrap_or_default(), 120))
                        }
                    }
                    (parts::age(&it.time.to_string(), visit.now))
                }
            }
        }
        @if events.is_empty() { (parts::empty("No recent event is visible.", "")) }
    };
    card("Activity", "", list)
}
