//! The first page: the alarms, the fleet's numbers, and a cell for each cluster.

mod grid;
mod table;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::kind;
use kogge_model::text::count;
use maud::{Markup, html};

use super::{alarms::banners, applications, holds, trial, workloads};
use crate::{
    data::Visit,
    kinds,
    problem::{Optional as _, Result},
    rows::{
        Catalog, Cluster, Event, Foreign, Hold, Owner, Reach, Status, Tone, Usage, Workload,
        alarms, all_holds,
    },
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
    let Some(clusters) = clusters.optional()? else { return Box::pin(of_team(visit)).await };
    let mut workloads = workloads?;
    let holds = holds?;
    let events = events?;
    let held = holds::card(visit, &holds).await?;
    let activity = activity(visit, &events).await;
    let catalog = Catalog::without_templates(visit).await?.with(workloads.iter().cloned());
    let mut alarms = alarms::read(visit, &catalog, &catalog.all(), &workloads).await?;
    let foreign = Box::pin(Foreign::read(visit, Reach::AllWorkloads)).await?;
    let listed = foreign.listed(&workloads);
    alarms::add_foreign(&mut alarms, &foreign, &listed, visit.now);
    alarms.extend(alarms::unread(&foreign));
    workloads.extend(foreign.rows(&listed));
    let cells = cells(&clusters, &workloads);
    let may_join = visit.rights("").await?.allow("create", &kind::CLUSTER.resource(), "");
    let sees_git = visit.rights("").await?.allow("list", &kind::KUSTOMIZATION.resource(), "");
    let is_trial = visit.trial().is_some();
    let third = if is_trial { nodes_figure(&clusters) } else { holds_figure(&holds, sees_git) };
    let body = html! {
        (banners(&alarms))
        (trial::notes(visit))
        (parts::notices(foreign.progress().as_slice()))
        (strip(&clusters, &workloads, &third))
        (held)
        (grid::grid(&cells, may_join, &table::table(visit, &cells)?))
        div.columns { (first_workloads(&catalog, &workloads, may_join)) @if !is_trial { (activity) } }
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
    Ok(Page { lead, ..Page::of_section(Section::FLEET, "kubectl get clusters -o wide", body) })
}

/// The first page of a user who may not list clusters.
async fn of_team(visit: &Visit) -> Result<Page> {
    if !Owner::all(visit).await?.is_empty() {
        return applications::list(visit).await;
    }
    let page = workloads::page(visit).await?;
    let catalog = Catalog::without_templates(visit).await?;
    let alarms = alarms::read(visit, &catalog, &[], &Workload::all(visit, "").await?).await?;
    Ok(Page { body: html! { (banners(&alarms)) (page.body) }, ..page })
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

fn holds_figure(holds: &[Hold], sees_git: bool) -> Markup {
    let changes = match holds.len() {
        _ if !sees_git => "that you may see",
        1 => "change",
        _ => "changes",
    };
    figure("Held for approval", holds.len(), changes, tone_bar(holds.iter().map(|_| Tone::Warn)))
}

fn nodes_figure(clusters: &[Arc<Cluster>]) -> Markup {
    let nodes: Usage = clusters.iter().filter(|it| it.is_ready).map(|it| it.nodes).sum();
    let tones = (0..nodes.total).map(|it| if it < nodes.used { Tone::Good } else { Tone::Bad });
    figure("Nodes ready", nodes.used, &format!("of {}", nodes.total), tone_bar(tones))
}

fn strip(clusters: &[Arc<Cluster>], workloads: &[Workload], third: &Markup) -> Markup {
    let ready = clusters.iter().filter(|it| it.is_ready && it.recovery.is_none()).count();
    let is_recovering = clusters.iter().any(|it| it.recovery.is_some());
    let label = if is_recovering { "Clusters that get changes" } else { "Clusters ready" };
    let healthy = workloads.iter().filter(|it| it.status.tone == Tone::Good).count();
    let cpu: Usage = clusters.iter().filter(|it| it.is_ready).map(|it| it.milli_cpu).sum();
    let of = |all: usize| format!("of {all}");
    let cluster_bar = tone_bar(clusters.iter().map(|it| it.status.tone));
    let workload_bar = tone_bar(workloads.iter().map(|it| it.status.tone));
    let cores = format!("of {} cores", parts::cores(cpu.total));
    html! {
        div.strip.card {
            (figure(label, ready, &of(clusters.len()), cluster_bar))
            (figure("Workloads healthy", healthy, &of(workloads.len()), workload_bar))
            (third)
            (figure("CPU requested", parts::cores(cpu.used), &cores, parts::bar(cpu)))
        }
    }
}

fn first_workloads(catalog: &Catalog, workloads: &[Workload], is_admin: bool) -> Markup {
    let status = |workload: &Workload| {
        let failed = catalog.change_of(workload).filter(|change| change.tone == Tone::Bad);
        failed
            .filter(|_| workload.status.tone != Tone::Bad)
            .unwrap_or_else(|| workload.status.clone())
    };
    let mut workloads = Vec::from_iter(workloads);
    workloads.sort_by_cached_key(|it| Reverse(status(it).tone));
    let list = html! {
        ul.rows {
            @for it in workloads.iter().take(MAX_ROWS) {
                li {
                    div { (workloads::name(it)) }
                    (status(it))
                    (workloads::spread(it))
                }
            }
        }
        @if workloads.is_empty() {
            (parts::empty("No workload is visible yet.", if is_admin { "kogge init my-project" } else { "" }))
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

async fn activity(visit: &Visit, events: &[Arc<Event>]) -> Markup {
    let mut linked = Vec::new();
    // An outage gives each object of a cluster the same event.
    let mut reasons = BTreeSet::new();
    for it in events.iter().filter(|it| reasons.insert(&it.reason.text)).take(MAX_ROWS) {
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
                        small.whole title=(it.message) {
                            (shorten(it.message.lines().next().unwrap_or_default(), 200))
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
