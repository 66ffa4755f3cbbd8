//! The add-ons: a row for each Kustomization or HelmRelease with instances, and a column for each
//! cluster.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{Condition, flux::Instance, kind};
use kogge_model::{
    ObjectKey,
    text::{count, list},
};
use kogge_why::{OnCluster, State, instances};
use maud::{Markup, html};

use crate::{
    data::{Query, Visit},
    link,
    problem::Result,
    rows::{AddOn, Cluster, Status, Tone, short_revision},
    text::{contains_all, matches, natural, shorten},
    ui::{
        Page, Paged, Section, form,
        parts::{self, card},
    },
};

const TITLE: &str = "Releases by cluster";
const ROWS: usize = 25;
const COLUMNS: usize = 6;
const MOST_PROBLEMS: usize = 10;
const MOST_NAMED: usize = 3;

/// The objects of one kind, namespace and plain name.
#[derive(Default)]
struct Release {
    /// Git defines some instances without a parent.
    has_parent: bool,
    /// The parent's condition `Ready`, if it reports more than the instances do.
    fault: Option<Condition>,
    clusters: Vec<OnCluster>,
}

impl Release {
    fn status(&self) -> Status {
        let (state, text) = instances::summary(self.fault.as_ref(), &self.clusters);
        Status::new(state.into(), text.trim_start_matches("is "))
    }
}

pub async fn page(visit: &Visit) -> Result<Page> {
    let mut all: Vec<(ObjectKey, Release)> = read(visit).await?.into_iter().collect();
    let is_empty = all.is_empty();
    all.retain(|(key, _)| contains_all(visit.param("q"), &[&key.name, &key.namespace, &key.kind]));
    all.sort_by_cached_key(|it| it.1.status().tone.rank());
    let names = columns(visit, &all);
    let rows = Paged::of(&visit.params, "add-ons", &all, ROWS);
    let columns = Paged::of(&visit.params, "clusters", &names, COLUMNS);
    let fields = html! {
        (form::text(visit, "q", "Name, namespace or kind"))
        (form::text(visit, "cluster", "Clusters, such as eu-*"))
    };
    let none = "No add-on is visible. To make one, select a HelmRelease or a Kustomization in a \
                propagation policy.";
    let body = html! {
        @if is_empty {
            (card(TITLE, "", parts::empty(none, "")))
        } @else {
            (form::filter(visit, &[], fields))
            (problems(rows.items))
            (card(TITLE, html! { (rows) (columns) }, table(rows.items, columns.items)))
        }
    };
    Ok(Page {
        lead: html! { "HelmReleases and Kustomizations with an instance on each cluster" },
        ..Page::of_section(Section::ADD_ONS, "kubectl get helmreleases,kustomizations -A", body)
    })
}

async fn read(visit: &Visit) -> Result<BTreeMap<ObjectKey, Release>> {
    let (releases, kustomizations, clusters) = tokio::try_join!(
        visit.visible::<AddOn>(Query::all(kind::HELM_RELEASE.resource())),
        visit.visible::<AddOn>(Query::all(kind::KUSTOMIZATION.resource())),
        visit.visible::<Cluster>(Query::all(kind::CLUSTER.resource())),
    )?;
    let mut all = BTreeMap::<ObjectKey, Release>::new();
    for row in releases.iter().chain(&kustomizations) {
        match &**row {
            AddOn::Parent(key, ready) => {
                let release = all.entry(key.clone()).or_default();
                release.has_parent = true;
                release.fault.clone_from(ready);
            }
            AddOn::Instance(key, it) => {
                all.entry(key.clone()).or_default().clusters.push(it.clone());
            }
            AddOn::Other => {}
        }
    }
    let unready: BTreeSet<_> =
        clusters.iter().filter(|it| !it.is_ready).map(|it| &it.name).collect();
    for release in all.values_mut() {
        release.fault = instances::own_fault(release.fault.as_ref(), &release.clusters).cloned();
        for it in release.clusters.iter_mut().filter(|it| unready.contains(&it.name)) {
            *it = instances::on_unready_cluster(it);
        }
    }
    Ok(all)
}

/// The clusters of the filter, those with a problem first.
fn columns<'a>(visit: &Visit, all: &'a [(ObjectKey, Release)]) -> Vec<&'a str> {
    let mut ranks = BTreeMap::<&str, u8>::new();
    for it in all.iter().flat_map(|it| &it.1.clusters) {
        let rank = ranks.entry(&it.name).or_insert(u8::MAX);
        *rank = Tone::from(it.state).rank().min(*rank);
    }
    let mut names: Vec<&str> = ranks.keys().copied().collect();
    names.retain(|it| matches(visit.param("cluster"), it));
    // While all columns fit, each keeps its place.
    let is_paged = COLUMNS < names.len();
    names.sort_by_key(|&it| (is_paged.then(|| ranks[it]), natural(it)));
    names
}

fn table(rows: &[(ObjectKey, Release)], columns: &[&str]) -> Markup {
    let rows = html! {
        @for (key, release) in rows {
            tr {
                td {
                    @if release.has_parent { (parts::object_link(key)) } @else { (key.name) }
                    small { (key.kind) " in " (key.namespace) }
                }
                td {
                    (release.status())
                    small.wrap { (versions(release)) }
                }
                @for name in columns {
                    td { (cell(key, release.clusters.iter().find(|it| it.name == *name))) }
                }
            }
        }
    };
    parts::table(["Name", "Status"].iter().chain(columns).copied(), rows)
}

/// Returns `1.0.0 on 48, 1.1.0 on 2` if the clusters differ, since the page shows only some.
fn versions(release: &Release) -> String {
    let mut numbers = BTreeMap::<String, usize>::new();
    for it in release.clusters.iter().filter(|it| !it.revision.is_empty()) {
        *numbers.entry(short_revision(&it.revision)).or_default() += 1;
    }
    let all = numbers.iter().map(|(version, number)| format!("{version} on {number}"));
    if numbers.len() < 2 { String::new() } else { list(all, MOST_NAMED) }
}

fn cell(plain: &ObjectKey, instance: Option<&OnCluster>) -> Markup {
    let Some(it) = instance else { return html! { span.muted { "–" } } };
    let key = ObjectKey { name: Instance::name_on_hub(&plain.name, &it.name), ..plain.clone() };
    let status = match it.message.as_str() {
        instances::SUSPENDED => Status::new(Tone::Idle, "suspended"),
        _ => Status::from(it.state),
    };
    html! {
        a href=(link::to(&key)) title=(shorten(&it.text(), 300)) { (status) }
        small { (shorten(&short_revision(&it.revision), 24)) }
    }
}

/// The messages of parents and failed instances. Clusters with the same message share a line.
fn problems(rows: &[(ObjectKey, Release)]) -> Markup {
    let mut lines = Vec::new();
    for (key, release) in rows {
        let mut failed = BTreeMap::<&str, Vec<&str>>::new();
        for it in release.clusters.iter().filter(|it| it.state == State::Unhealthy) {
            failed.entry(&it.message).or_default().push(&it.name);
        }
        lines.extend(failed.into_iter().map(|(message, names)| {
            (Tone::Bad, format!("{} on {}: {message}", key.name, list(names, MOST_NAMED)))
        }));
        let fault = release.fault.iter().filter(|_| release.status().tone.is_problem());
        lines.extend(fault.map(|it| (Tone::Warn, format!("{}: {}", key.name, it.message))));
    }
    html! {
        @for (tone, text) in lines.iter().take(MOST_PROBLEMS) {
            (parts::notice(*tone, shorten(text, 400)))
        }
        @if MOST_PROBLEMS < lines.len() {
            p.muted { "and " (count(lines.len() - MOST_PROBLEMS, "other problem")) }
        }
    }
}
