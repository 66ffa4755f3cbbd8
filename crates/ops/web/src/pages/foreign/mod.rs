//! An application of Argo CD or Flux, or a workload that kogge has not deployed, on all its clusters.
//!
//! The page offers no action, and no link to an application's YAML, which may have passwords.
//! `overview` has the first tab.

mod overview;

use std::collections::BTreeSet;

use kogge_model::{ObjectKey, Resource, command, names};
use kogge_why::foreign::{JudgedWorkload, Run, Tool, summary};
use maud::{Markup, html};

use super::logs;
use crate::{
    data::{Query, Rows, Visit},
    problem::{Optional as _, Problem, Result},
    rows::{Foreign, Pod, Reach, Status, foreign},
    text::{matches, natural},
    ui::{Page, Section, form, parts, tables, tabs},
};

/// Pods are listed for this many namespaces of an application.
const MAX_NAMESPACES: usize = 12;

/// The parts of the page's object that are on the clusters of the filter. The worst come first.
struct Subject<'a> {
    foreign: &'a Foreign,
    /// Empty for a workload.
    runs: Vec<&'a Run>,
    workloads: Vec<&'a JudgedWorkload>,
}

pub async fn page(visit: &Visit, key: ObjectKey) -> Result<Page> {
    let missing = || Problem::not_found(format!("no cluster that you may read has {key}"));
    let reach = if Tool::of(&key).is_some() { Reach::Destinations } else { Reach::AllWorkloads };
    let foreign = Foreign::read(visit, reach).await?;
    let notices = foreign.notices();
    match render(visit, &foreign, &key).await? {
        Some(page) => Ok(page),
        None if notices.is_empty() => Err(missing()),
        // A cluster that has not answered may have it.
        None => Ok(Page::new(&key.name, "", parts::notices(&notices))),
    }
}

/// The page for a workload that the hub lacks. `None` if no cluster has it either.
pub async fn of_workload(visit: &Visit, key: &ObjectKey) -> Result<Option<Page>> {
    render(visit, &Foreign::read(visit, Reach::AllWorkloads).await?, key).await
}

async fn render(visit: &Visit, foreign: &Foreign, key: &ObjectKey) -> Result<Option<Page>> {
    let runs = foreign.applications().remove(key).unwrap_or_default();
    let all = &foreign.judged.workloads;
    let (status, workloads): (_, Vec<_>) = if runs.is_empty() {
        let copies: Vec<_> = all.iter().filter(|it| it.key == *key).collect();
        if copies.is_empty() {
            return Ok(None);
        }
        let states = copies.iter().map(|it| (it.report.state, it.report.state.text()));
        let (state, text) = summary(&states.collect::<Vec<_>>());
        (Status::new(state.into(), text), copies)
    } else {
        let own = runs.iter().flat_map(|it| &it.workloads).collect::<BTreeSet<_>>();
        (foreign::summary(&runs), own.into_iter().map(|it| &all[*it]).collect())
    };
    let subject = Subject::new(visit, foreign, runs, workloads);
    let first = subject.workloads.first();
    let rights = visit.rights(subject.namespaces().first().unwrap_or(&"")).await?;
    let has_pods = first.is_some() && rights.allow("list", &Resource::pods(), "");
    let has_logs = has_pods && rights.allow("get", &Resource::pods(), "/log");
    let all_tabs = [("Overview", true), ("Pods", has_pods), ("Logs", has_logs)];
    let all_tabs: Vec<_> = all_tabs.iter().filter_map(|(name, has)| has.then_some(*name)).collect();
    let tab = tabs::chosen(visit, &all_tabs)?;
    let content = match tab {
        "Pods" => tables::pods(visit, subject.pods(visit, true).await?),
        "Logs" => logs_tab(visit, &subject).await?,
        _ => overview::tab(visit, &subject).await?,
    };
    let body = html! {
        (tabs::bar(visit, &all_tabs, tab, true))
        (parts::notices(&foreign.notices()))
        (content)
    };
    let tool = Tool::of(key);
    Ok(Some(Page {
        section: Some(if tool.is_some() { Section::APPLICATIONS } else { Section::WORKLOADS }),
        breadcrumbs: html! {
            @if let Some(it) = tool { span { (it.text()) } }
            span { (key.namespace) }
            span { (key.kind) }
        },
        lead: parts::health(&status, None),
        ..Page::new(&key.name, command!("kogge why {}", key).to_string(), body)
    }))
}

impl<'a> Subject<'a> {
    fn new(
        visit: &Visit,
        foreign: &'a Foreign,
        mut runs: Vec<&'a Run>,
        mut workloads: Vec<&'a JudgedWorkload>,
    ) -> Self {
        runs.retain(|it| matches(visit.param("cluster"), &it.live.name));
        runs.sort_by_key(|it| (foreign::status(it).tone.rank(), natural(&it.live.name)));
        workloads.retain(|it| matches(visit.param("cluster"), &it.report.name));
        workloads.sort_by_key(|it| {
            (Status::from(it.report.state).tone.rank(), natural(&it.report.name))
        });
        Self { foreign, runs, workloads }
    }

    /// The namespace of a missing workload is any text of a status.
    fn namespaces(&self) -> BTreeSet<&'a str> {
        let mut all = BTreeSet::new();
        for namespace in self.workloads.iter().map(|it| it.key.namespace.as_str()) {
            if all.len() < MAX_NAMESPACES && names::dns_label(namespace).is_ok() {
                all.insert(namespace);
            }
        }
        all
    }

    /// Without `waits`, the pods of a list that is slow follow in a live update.
    async fn pods(&self, visit: &Visit, waits: bool) -> Result<Rows<Pod>> {
        let clusters: BTreeSet<_> = self.workloads.iter().map(|it| &*it.report.name).collect();
        let clusters = Vec::from_iter(clusters);
        let mut pods = Vec::new();
        for namespace in self.namespaces() {
            let query = Query::all(Resource::pods()).namespace(namespace).clusters(&clusters);
            pods.extend(if waits {
                visit.visible::<Pod>(query).await?
            } else {
                visit.list_or_later(query).await.optional()?.flatten().unwrap_or_default()
            });
        }
        pods.retain(|pod| self.workloads.iter().any(|it| has_pod(it, pod)));
        Ok(pods)
    }
}

fn has_pod(workload: &JudgedWorkload, pod: &Pod) -> bool {
    pod.cluster == workload.report.name && pod.belongs_to(&workload.key)
}

/// Shows one workload at a time, by default the worst one.
async fn logs_tab(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let id = |key: &ObjectKey| format!("{}/{}/{}", key.kind, key.namespace, key.name);
    let mut keys = subject.workloads.iter().map(|it| &it.key);
    let options: BTreeSet<_> = keys.clone().take(200).map(|it| (id(it), &it.name)).collect();
    let chosen = keys.clone().find(|it| id(it) == visit.param("workload")).or(keys.next());
    let mut pods = subject.pods(visit, true).await?;
    pods.retain(|pod| chosen.is_some_and(|it| pod.belongs_to(it)));
    let containers = pods.first().map_or(&[][..], |it| &it.containers);
    let container = containers.iter().find(|it| *it == visit.param("container"));
    let container = container.or(containers.first()).map_or("", String::as_str);
    let options = Vec::from_iter(options);
    let choice = html! {
        @if options.len() > 1 {
            (form::select("workload", "Workload", &chosen.map(id).unwrap_or_default(), &options))
        }
    };
    logs::card(visit, &pods, container, &choice).await
}
