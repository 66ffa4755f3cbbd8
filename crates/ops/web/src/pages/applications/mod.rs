//! An application on all its clusters, from its commit to its pods.
//!
//! Reading order: `subject` reads the application. Its overview has `delivery`, `clusters` and
//! `resources`, and `activity` has the other tabs. `list` is the page of all applications, each a `line`.

mod activity;
mod clusters;
mod delivery;
mod line;
mod list;
mod resources;
mod subject;

use std::collections::BTreeMap;

use kogge_model::{ObjectKey, Resource, command};
use kogge_why::OnCluster;
use maud::{Markup, html};

pub use self::list::list;
use self::subject::Subject;
use super::{dns, foreign, git, holds, rollouts};
use crate::{
    data::Visit,
    kinds, link,
    problem::{Optional as _, Problem, Result},
    rows::{Catalog, Hold, Tone, Workload, short_revision, viewed},
    text::{shorten, start_of},
    ui::{Page, Section, parts, tables, tabs},
};

const MOST_VERSIONS: usize = 3;
const MOST_PARTS: usize = 8;
const MOST_WAITS: usize = 3;

pub async fn page(visit: &Visit, key: ObjectKey) -> Result<Page> {
    let catalog = Catalog::read(visit).await?;
    let missing = || Problem::not_found(format!("{key} does not exist, or you may not list it"));
    let application = catalog.application(&key).ok_or_else(missing)?;
    let owners = catalog.with_results(&application.owners);
    let workloads = catalog.workloads(&owners);
    render(visit, &Subject::read(visit, &catalog, application, owners, workloads).await?).await
}

/// The page of a workload that has no template. `None` unless instances run it, or a cluster has it
/// from elsewhere.
pub async fn of_workload(visit: &Visit, key: &ObjectKey) -> Result<Option<Page>> {
    let workloads = Workload::of_instances(visit, &key.namespace, Some(key)).await?;
    let Some(workload) = workloads.first() else {
        return foreign::of_workload(visit, key).await;
    };
    let catalog = Catalog::read(visit).await?;
    let application = catalog.of_workload(workload);
    let owners = application.owners.clone();
    let subject = Subject::read(visit, &catalog, application, owners, workloads).await?;
    let page = render(visit, &subject).await?;
    let warnings = parts::warnings(&viewed::warnings(visit, &key.namespace).await?);
    Ok(Some(Page { body: html! { (warnings) (page.body) }, ..page }))
}

async fn render(visit: &Visit, subject: &Subject<'_>) -> Result<Page> {
    let key = &subject.application.key;
    visit.application.get_or_init(|| key.clone());
    let all_tabs = tabs_of(visit, subject).await?;
    let tab = tabs::chosen(visit, &all_tabs)?;
    let content = match tab {
        "Pods" => tables::pods(visit, subject.pods(visit, &[]).await?),
        "Logs" => activity::logs(visit, subject).await?,
        "Events" => activity::events(visit, subject).await?,
        "History" => activity::history(visit, subject),
        _ => overview(visit, subject).await?,
    };
    let body = html! {
        (tabs::bar(visit, &all_tabs, tab, true))
        (content)
    };
    Ok(Page {
        section: Some(if kinds::is_owner(key) {
            Section::APPLICATIONS
        } else {
            Section::WORKLOADS
        }),
        breadcrumbs: html! {
            span { (key.namespace) }
            span { (key.kind) }
        },
        lead: parts::health(&subject.application.status, subject.application.change.as_ref()),
        buttons: buttons(visit, subject).await?,
        ..Page::new(&key.name, command!("kogge why {}", key).to_string(), body)
    })
}

async fn tabs_of(visit: &Visit, subject: &Subject<'_>) -> Result<Vec<&'static str>> {
    let first = subject.workloads.first().map(Workload::key);
    let rights = visit.rights(&first.unwrap_or(&subject.application.key).namespace).await?;
    let has_pods = first.is_some() && rights.allow("list", &Resource::pods(), "");
    let all = [
        ("Overview", true),
        ("Pods", has_pods),
        ("Logs", has_pods && rights.allow("get", &Resource::pods(), "/log")),
        ("Events", rights.allow("list", &Resource::events(), "")),
        ("History", !subject.rows.is_empty()),
    ];
    Ok(all.into_iter().filter_map(|(name, is_shown)| is_shown.then_some(name)).collect())
}

async fn overview(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let mut held: Vec<Hold> = subject.rollout().iter().flat_map(|it| it.holds.clone()).collect();
    held.extend(subject.rows.iter().flat_map(|it| it.holds.clone()));
    // The card of the rollout has the wait for a stage.
    let fault = subject.application.fault.as_ref();
    let is_staged = subject.rollout().is_some_and(|it| !it.is_complete());
    let fault = fault.filter(|it| it.tone.is_problem() || !is_staged);
    let held = holds::card(visit, &held).await?;
    let delivery = delivery::card(visit, subject).await?;
    let clusters = clusters::card(visit, subject).await?;
    let owners = subject.owners.iter().map(|it| &it.key);
    let keys: Vec<_> = owners.chain(subject.workloads.iter().map(Workload::key)).collect();
    let failed = &subject.application.failed_parts;
    let names = dns::read(visit, &keys).await?;
    let resources = resources::card(visit, subject).await.optional()?.unwrap_or_default();
    Ok(html! {
        (held)
        div {
            @if !failed.is_empty() {
                (parts::notice(Tone::Bad, html! {
                    "The failure is in "
                    @for (at, it) in failed.iter().take(MOST_PARTS).enumerate() {
                        @if at > 0 { ", " }
                        (it.kind) " " a href=(link::application(it)) { (it.name) }
                    }
                    @if failed.len() > MOST_PARTS { ", and others" }
                    "."
                }))
            } @else if let Some(it) = fault { (parts::notice(it.tone, shorten(&it.text, 600))) }
            @for it in subject.rows.iter().filter_map(|it| it.prune_wait.as_ref()).take(MOST_WAITS) {
                (parts::notice(Tone::Busy, it))
            }
        }
        (delivery)
        (clusters)
        (dns::card(&names))
        (resources)
    })
}

async fn buttons(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let own = subject.application.on_hub().and_then(|it| subject.row(it));
    let synced = match own {
        Some(row) => git::buttons(visit, row).await?,
        None => Markup::default(),
    };
    let staged = match subject.rollout() {
        Some(it) => rollouts::way_out(visit, it).await?,
        None => Markup::default(),
    };
    Ok(html! {
        (staged)
        (synced)
        @if let Some(it) = own { a.button href=(link::tab(&it.key, "yaml")) { "YAML" } }
    })
}

/// The short revisions on these clusters. If they differ, each has its number of clusters.
fn versions(states: &[&OnCluster]) -> Vec<String> {
    let mut numbers = BTreeMap::<String, usize>::new();
    for it in states.iter().filter(|it| !it.revision.is_empty()) {
        *numbers.entry(start_of(&short_revision(&it.revision), 24)).or_default() += 1;
    }
    let describe = |(version, number): (String, usize)| {
        if number == states.len() { version } else { format!("{version} on {number}") }
    };
    numbers.into_iter().take(MOST_VERSIONS).map(describe).collect()
}
