//! The two verdicts on each cluster, the sources, and the tree of workloads and pods.

use std::{collections::BTreeSet, sync::Arc};

use kogge_model::text::count;
use kogge_why::{
    State,
    foreign::{JudgedWorkload, Run},
};
use maud::{Markup, html};

use super::{Subject, has_pod};
use crate::{
    data::Visit,
    link,
    pages::pod_tree,
    problem::Result,
    rows::{
        Pod, Share, Status, Tone,
        foreign::{self, short_revisions},
    },
    ui::{Paged, parts, tree::Branch},
};

const ROWS: usize = 12;
const MAX_TREES: usize = 3;
const MAX_WORKLOADS: usize = 8;
const MAX_OBJECTS: usize = 24;
const MAX_SOURCES: usize = 10;

pub(super) async fn tab(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let pods = subject.pods(visit, false).await?;
    Ok(match (&subject.runs[..], &subject.workloads[..]) {
        ([], []) => parts::card("Clusters", "", parts::empty("No cluster matches the filter.", "")),
        ([], copies) => of_workload(visit, subject, copies, &pods),
        (runs, _) => of_application(visit, subject, runs, &pods),
    })
}

fn of_application(
    visit: &Visit,
    subject: &Subject<'_>,
    runs: &[&Run],
    pods: &[Arc<Pod>],
) -> Markup {
    let page = Paged::of(&visit.params, "clusters", runs, ROWS);
    let rows = html! {
        @for run in page.items {
            tr {
                td.wrap {
                    (run.live.name)
                    @if run.runs_on.as_ref() != Some(&run.stored_on) {
                        small { "deployed from " (run.stored_on) }
                    }
                }
                td.wrap { (live(run)) }
                td.wrap { (verdict(visit, run)) }
                td.wrap { (revisions(run)) }
            }
        }
    };
    let tool = runs.first().map_or("", |it| it.application.tool().text());
    let table = parts::table(["Cluster", "Live health", "The tool reports", "Revision"], rows);
    let sources: BTreeSet<_> = runs.iter().flat_map(|it| &it.application.sources).collect();
    let sources: Vec<_> = sources.into_iter().take(MAX_SOURCES).map(String::as_str).collect();
    let note = format!("{tool} deploys this application. kogge only reads it, so change it there.");
    let trees = Paged::of(&visit.params, "trees", runs, MAX_TREES);
    html! {
        (parts::card("Clusters", &page, html! { div.verdicts { (table) } }))
        (parts::card("Delivery", "", parts::details(&[("Source", sources.join("\n")), ("Tool", note)])))
        (parts::card("Resources", &trees, html! {
            @for run in trees.items { (tree(subject, run, pods).root()) }
        }))
    }
}

fn live(run: &Run) -> Markup {
    let status = match run.live.state {
        State::Applied if !run.is_inherited => Status::new(Tone::Idle, "no workload to judge"),
        state if state == State::Applied || run.runs_on.is_none() => {
            Status::new(Tone::Idle, "not judged")
        }
        state => state.into(),
    };
    html! { (status) (message(&run.live.message)) }
}

fn verdict(visit: &Visit, run: &Run) -> Markup {
    let text = format!("{}: {}", run.application.tool().text(), run.status.with_age(visit.now));
    html! {
        (parts::status(foreign::tone_of(run.status.outcome), text))
        (message(&run.status.message))
    }
}

fn message(text: &str) -> Markup {
    html! { @if !text.is_empty() { small.message { (text) } } }
}

fn revisions(run: &Run) -> Markup {
    let application = &run.application;
    html! {
        code title=(run.live.revision) { (short_revisions(&application.revisions)) }
        @if !application.newest.is_empty() {
            small { "newest: " (short_revisions(&application.newest)) }
        }
    }
}

fn tree(subject: &Subject<'_>, run: &Run, pods: &[Arc<Pod>]) -> Branch {
    let all = &subject.foreign.judged.workloads;
    let mut own: Vec<_> = run.workloads.iter().map(|it| &all[*it]).collect();
    own.sort_by_key(|it| Tone::from(it.report.state).rank());
    let others: Vec<_> = run.application.children.keys().chain(&run.application.others).collect();
    let omitted = others.len().saturating_sub(MAX_OBJECTS) + run.application.omitted_others;
    let children = html! {
        @for it in own.iter().take(MAX_WORKLOADS) { (branch(it, pods)) }
        @if own.len() > MAX_WORKLOADS {
            (Branch::new("And", &count(own.len() - MAX_WORKLOADS, "more workload")))
        }
        @if !others.is_empty() {
            li {
                div.leaves {
                    @for key in others.iter().take(MAX_OBJECTS) {
                        @let is_known = subject.foreign.judged.runs.iter().any(|it| it.application.key == **key);
                        a.chip href=[is_known.then(|| link::foreign(key))] { small { (key.kind) } (key.name) }
                    }
                    @if omitted > 0 { small { (count(omitted, "more object")) } }
                }
            }
        }
    };
    let status = foreign::status(run);
    Branch::new("Cluster", &run.live.name).described(status.tone, status.text).with(children)
}

fn branch(workload: &JudgedWorkload, pods: &[Arc<Pod>]) -> Branch {
    let key = &workload.key;
    let share = Share::of_instance(workload.report.clone(), workload.images.clone());
    // The pods of a silent cluster are outdated.
    let own = pods.iter().filter(|it| !share.is_unknown && has_pod(workload, it));
    let own: Vec<&Pod> = own.map(AsRef::as_ref).collect();
    let link = link::foreign(key) + &link::query(&[("cluster", share.cluster())]);
    Branch { link: Some(link), ..Branch::new(&key.kind, &key.name) }
        .described(share.tone(), share.counts())
        .with(pod_tree::owners(key, &own))
}

fn of_workload(
    visit: &Visit,
    subject: &Subject<'_>,
    copies: &[&JudgedWorkload],
    pods: &[Arc<Pod>],
) -> Markup {
    let page = Paged::of(&visit.params, "clusters", copies, ROWS);
    let rows = html! {
        @for copy in page.items {
            @let report = &copy.report;
            tr {
                td { a href=(link::on_cluster(&copy.key, &report.name)) { (report.name) } }
                td.wrap { (Status::from(report.state)) (message(&report.message)) }
                td.wrap {
                    @if let Some(run) = copy.owner.map(|it| &subject.foreign.judged.runs[it]) {
                        @let key = &run.application.key;
                        a href=(link::foreign(key)) { (key.name) } " " (revisions(run))
                        small { (run.report(visit.now)) }
                    } @else { span.muted { "none that kogge can see" } }
                }
                td.wrap {
                    @for it in &copy.images { div { code title=(it) { (parts::short_image(it)) } } }
                }
            }
        }
    };
    let table = parts::table(["Cluster", "Live health", "Application", "Image"], rows);
    let trees = Paged::of(&visit.params, "trees", copies, MAX_TREES);
    html! {
        (parts::card("Clusters", &page, html! { div.verdicts { (table) } }))
        (parts::card("Resources", &trees, html! {
            @for it in trees.items {
                (Branch::new("Cluster", &it.report.name).with(branch(it, pods)).root())
            }
        }))
    }
}
