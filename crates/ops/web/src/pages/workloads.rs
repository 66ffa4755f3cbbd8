//! The matrix of workloads and clusters.

use std::{collections::BTreeSet, sync::Arc};

use kogge_model::{
    Resource, command,
    text::{and_more, count},
};
use kogge_why::foreign::Tool;
use maud::{Markup, Render, html};

use crate::{
    data::{Query, Rows, Visit},
    link,
    problem::{Problem, Result},
    rows::{Catalog, Foreign, Pod, Reach, Share, Status, Tone, Workload, viewed},
    text::{self, contains_all, matches},
    ui::{
        Column, Columns, Page, Paged, Section, form,
        parts::{self, short_image},
    },
};

const ROWS: usize = 25;
/// The running images come from pods, which a page lists for at most this many clusters.
const MAX_CLUSTERS_WITH_PODS: usize = 30;

const HEALTHS: [(&str, &str); 4] =
    [("", "Any health"), ("bad", "With problems"), ("busy", "In progress"), ("good", "Healthy")];

pub async fn page(visit: &Visit) -> Result<Page> {
    // An invalid name matches no workload.
    let namespace = link::checked_name("namespace", visit.param("namespace")).unwrap_or_default();
    if !HEALTHS.iter().any(|(health, _)| *health == visit.param("health")) {
        return Err(Problem::invalid("health: it must be bad, busy or good"));
    }
    // Each letter that a user types into the filter would otherwise start new lists.
    let sees_all = visit.rights("").await?.allow("list", &Resource::deployments(), "");
    let scope = if sees_all { "" } else { namespace };
    let (mut workloads, foreign) = tokio::try_join!(
        Box::pin(Workload::all(visit, scope)),
        Box::pin(Foreign::read(visit, Reach::AllWorkloads))
    )?;
    workloads.extend(foreign.rows(&foreign.listed(&workloads)));
    workloads.sort_by(|a, b| a.order().cmp(&b.order()));
    let namespaces: BTreeSet<String> =
        workloads.iter().map(|it| it.key().namespace.clone()).collect();
    let catalog = Catalog::without_templates(visit).await?;
    workloads.retain(|it| is_match(visit, it, catalog.change_of(it).as_ref()));
    workloads.sort_by_cached_key(|workload| {
        let change = catalog.change_of(workload).map_or(Tone::Good, |it| it.tone);
        (workload.status.tone.max(change).rank(), change.rank())
    });
    let rows = Paged::of(&visit.params, "workloads", &workloads, ROWS);
    let cells = rows.items.iter().flat_map(Workload::shares).map(|it| (it.cluster(), it.tone()));
    let all_columns = Columns::of(visit, &catalog.clusters, cells);
    let columns = all_columns.page(visit);
    let has_own = rows.items.iter().any(|it| it.foreign.is_none());
    let pods = if has_own { pods(visit, scope, columns.items).await } else { Vec::new() };
    let notices = foreign.notices();
    let content = match (workloads.is_empty(), namespaces.is_empty()) {
        (false, _) => matrix(&catalog, rows.items, columns.items, &pods),
        (_, false) => parts::empty("No workload matches the filter.", ""),
        _ if !notices.is_empty() => parts::empty("No workload is known yet.", ""),
        _ if sees_all => parts::empty("The hub has no workload yet.", "kogge init my-project"),
        _ => parts::empty("No workload is visible. Enter a namespace where you have a role.", ""),
    };
    let warnings = viewed::warnings(visit, scope).await?;
    let body = html! {
        (parts::warnings(&warnings))
        (parts::notices(&notices))
        section.card {
            header {
                (filter(visit, &namespaces, &all_columns))
                div { (columns) }
            }
            (content)
            footer { (rows) }
        }
    };
    let command = command!(
        "kubectl get deploy,sts,ds,job,cronjob,resourcebinding {} -o wide",
        text::scope(namespaces.first().filter(|_| !sees_all).map_or(namespace, String::as_str))
    )
    .to_string();
    let lead = html! {
        (count(workloads.len(), "workload"))
        ", with ready and desired replicas and the running image"
    };
    Ok(Page { lead, ..Page::of_section(Section::WORKLOADS, command, body) })
}

fn filter(visit: &Visit, namespaces: &BTreeSet<String>, columns: &Columns) -> Markup {
    let fields = html! {
        (form::text(visit, "q", "Name, kind or image"))
        input
            type="search"
            name="namespace"
            value=(visit.param("namespace"))
            list="namespaces"
            placeholder="Namespace"
            aria-label="Namespace"
            autocomplete="off";
        datalist #namespaces {
            @for it in namespaces.iter().take(200) {
                option { (it) }
            }
        }
        (form::text(visit, "cluster", "Clusters, such as eu-*"))
        (form::select("health", "Health", visit.param("health"), &HEALTHS))
        (columns.field(visit))
    };
    form::filter(visit, &[], fields)
}

/// With a filter for clusters, the health on those clusters counts.
fn is_match(visit: &Visit, workload: &Workload, change: Option<&Status>) -> bool {
    let tone = match visit.param("cluster") {
        "" => Some(workload.status.tone),
        pattern => workload
            .shares()
            .iter()
            .filter(|it| matches(pattern, it.cluster()))
            .map(Share::tone)
            .max(),
    };
    let has_health = tone.is_some_and(|tone| match visit.param("health") {
        "bad" => tone.is_problem() || change.is_some_and(|it| it.tone == Tone::Bad),
        "busy" => tone == Tone::Busy || change.is_some(),
        wanted => wanted.is_empty() || wanted == tone.class(),
    });
    let key = workload.key();
    has_health
        && ["", &key.namespace].contains(&visit.param("namespace"))
        && contains_all(
            visit.param("q"),
            &[&key.name, &key.kind, &workload.template.images.join(" ")],
        )
}

async fn pods(visit: &Visit, namespace: &str, columns: &[Column]) -> Rows<Pod> {
    let clusters: Vec<&str> =
        columns.iter().flat_map(|it| &it.clusters).map(String::as_str).collect();
    if !(1..=MAX_CLUSTERS_WITH_PODS).contains(&clusters.len()) {
        return Vec::new();
    }
    let query = Query::all(Resource::pods()).namespace(namespace).clusters(&clusters);
    visit.list_or_later(query).await.ok().flatten().unwrap_or_default()
}

fn matrix(
    catalog: &Catalog,
    workloads: &[Workload],
    columns: &[Column],
    pods: &[Arc<Pod>],
) -> Markup {
    let rows = html! {
        @for it in workloads {
            @let pods: Vec<&Pod> = pods
                .iter()
                .map(AsRef::as_ref)
                .filter(|pod| pod.belongs_to(it.key()))
                .collect();
            tr {
                @let change = catalog.change_of(it);
                td { (name(it)) @if let Some(it) = &change { span.narrow { (it) } } }
                td { (parts::health(&it.status, change.as_ref())) (spread(it)) }
                td.image {
                    @for image in &it.template.images {
                        div {
                            code title=(image) { (short_image(image)) }
                        }
                    }
                }
                @for column in columns {
                    td.share { (cell(it, column, &pods)) }
                }
            }
        }
    };
    html! {
        div.matrix {
            (parts::table(
                ["Workload", "Status", "Image"].map(Render::render).into_iter().chain(columns.iter().map(Render::render)),
                rows,
            ))
        }
    }
}

/// The link to a workload, with its kind and its namespace below it.
pub fn name(workload: &Workload) -> Markup {
    let key = workload.key();
    html! {
        a href=(workload.link("")) { (key.name) }
        small { (key.kind) " in " (key.namespace) }
        @if let Some([first, others @ ..]) = workload.foreign.as_deref() {
            small {
                (Tool::of(first).map_or("", Tool::text)) ": "
                a href=(link::foreign(first)) { (and_more(&first.name, others.len())) }
            }
        }
    }
}

/// The number of a workload's clusters on which it is healthy.
pub fn spread(workload: &Workload) -> Markup {
    let tones = || workload.shares().iter().map(Share::tone);
    html! {
        @if !workload.shares().is_empty() {
            span.gauge.spread title="Healthy clusters" {
                (parts::tone_bar(tones()))
                span {
                    (tones().filter(|it| *it == Tone::Good).count())
                    " of "
                    (tones().count())
                    " healthy"
                }
            }
        }
    }
}

/// The tag of a running image, or its registry if only that differs from a desired one.
fn distinction(image: &str, desired: &[String]) -> String {
    let short = short_image(image);
    if desired.iter().all(|it| it != image) && desired.iter().any(|it| short_image(it) == short) {
        return image.split('/').next().unwrap_or(image).to_owned();
    }
    short.split_once(':').map_or(short.as_str(), |(_, tag)| tag).to_owned()
}

fn cell(workload: &Workload, column: &Column, pods: &[&Pod]) -> Markup {
    let shares: Vec<&Share> = column.clusters.iter().filter_map(|it| workload.on(it)).collect();
    let Some(worst) = shares.iter().max_by_key(|it| it.tone()) else { return Markup::default() };
    let images: BTreeSet<_> = shares.iter().flat_map(|it| images(workload, it, pods)).collect();
    let link = column.group.clone().unwrap_or_else(|| workload.link(worst.cluster()));
    let title = format!("{}: {}", worst.cluster(), text::shorten(&worst.report.text(), 160));
    let alike = shares.iter().filter(|it| it.state() == worst.state()).count();
    html! {
        a.(worst.tone().class()) href=(link) title=(title) {
            span.status { (total(&shares).unwrap_or_else(|| worst.counts())) }
            @if column.group.is_some() && worst.tone() != Tone::Good {
                small { (worst.state()) " on " (alike) }
            }
            @for (is_desired, image) in images.into_iter().take(3) {
                small.differs[!is_desired] title=(image) {
                    (distinction(image, &workload.template.images))
                }
            }
        }
    }
}

/// The ready and the desired replicas of several clusters. A silent cluster has no ready ones.
fn total(shares: &[&Share]) -> Option<String> {
    let desired: i64 = shares.iter().map(|it| it.desired).sum::<Option<_>>()?;
    let ready: i64 =
        shares.iter().filter(|it| !it.is_unknown).filter_map(|it| it.report.ready).sum();
    (shares.len() > 1).then(|| format!("{ready}/{desired}"))
}

/// The first image on a cluster and the other ones that differ, each with whether it is the desired one.
fn images<'a>(workload: &Workload, share: &'a Share, pods: &[&'a Pod]) -> Vec<(bool, &'a String)> {
    let desired = &workload.template;
    let applied = share.images.iter().map(|it| (desired.images.contains(it), it));
    let mut images: Vec<_> = applied
        .enumerate()
        .filter(|(index, (is_desired, _))| *index == 0 || !is_desired)
        .map(|(_, image)| image)
        .collect();
    for pod in pods.iter().filter(|it| it.cluster == share.cluster() && !it.has_ended) {
        // A cluster may inject containers, so they are compared by name.
        for (index, (container, wanted)) in
            desired.containers.iter().zip(&desired.images).enumerate()
        {
            let running =
                pod.containers.iter().zip(&pod.images).find(|(name, _)| *name == container);
            images.extend(
                running
                    .map(|(_, image)| (image == wanted, image))
                    .filter(|(is_wanted, _)| index == 0 || !*is_wanted),
            );
        }
    }
    images
}
