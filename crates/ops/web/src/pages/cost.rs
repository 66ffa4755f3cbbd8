//! The cost of the fleet as stacked bars, and the requests that are far above use.

use std::time::Duration;

use jiff::Timestamp;
use kogge_cost::{Bill, By, Cost, PARTS, Period, Report, Saving, View};
use kogge_model::{chain, command, shell::Command};
use kogge_survey::FleetSource;
use maud::{Markup, html};

use crate::{
    data::Visit,
    problem::{Problem, Result},
    rows::Tone,
    text::matches,
    ui::{Page, Paged, Section, form, parts, surveyed},
};

/// The width of the longest bar, in the units of its picture.
const WIDTH: u128 = 1000;

pub async fn page(visit: &Visit) -> Result<Page> {
    let by = choice(visit, "by", By::named, "cluster, namespace or workload")?;
    let per = choice(visit, "per", Period::named, "hour, day, month or year")?;
    let survey = visit.survey("cost", read).await?;
    let patterns = visit.param("cluster");
    let selected = |bill: &Bill| {
        bill.clusters().filter(|it| matches(patterns, it)).map(str::to_owned).collect()
    };
    let view = View {
        by,
        per,
        clusters: survey.value().filter(|_| !patterns.is_empty()).map(selected),
        namespace: Some(visit.param("namespace").to_owned()).filter(|it| !it.is_empty()),
    };
    let groupings = By::ALL.map(|it| (it.name(), format!("By {}", it.name())));
    let periods = Period::ALL.map(|it| (it.name(), format!("Per {}", it.name())));
    let fields = html! {
        (form::select("by", "Rows", by.name(), &groupings))
        (form::select("per", "Period", per.name(), &periods))
        (form::text(visit, "cluster", "Clusters, such as eu-*"))
        (form::text(visit, "namespace", "Namespace"))
    };
    let body = html! {
        (form::filter(visit, &[], fields))
        (surveyed::body(visit, &survey, |bill| report(visit, &bill.report(&view))))
    };
    // The command of a trial selects contexts instead.
    let patterns = if visit.trial().is_some() { "" } else { patterns };
    let page = Page::of_section(Section::COST, command(&view, patterns), body);
    Ok(surveyed::page(visit, &survey, page))
}

fn choice<T: Default>(
    visit: &Visit,
    name: &str,
    named: fn(&str) -> Option<T>,
    all: &str,
) -> Result<T> {
    match visit.param(name) {
        "" => Ok(T::default()),
        text => named(text).ok_or_else(|| Problem::invalid(format!("{name}: it must be {all}"))),
    }
}

async fn read(source: FleetSource, now: Timestamp) -> Result<Bill> {
    let failed = |it: &dyn std::error::Error| Problem::unavailable(chain(it));
    let sheet = kogge_survey::cost::sheet(&source).await.map_err(|it| failed(&it))?;
    let fleet = kogge_survey::cost::fleet(&source, &[], Duration::ZERO, now).await;
    let fleet = fleet.map_err(|it| failed(&it))?;
    let bill = tokio::task::spawn_blocking(move || Bill::of(&fleet, &sheet)).await;
    let bill = bill.map_err(|it| failed(&it))?;
    bill.map_err(|it| Problem::invalid(format!("the price sheet does not fit the fleet: {it}")))
}

fn command(view: &View, patterns: &str) -> String {
    let flags = [
        ("--by", Some(view.by.name().to_owned()).filter(|_| view.by != By::default())),
        ("--per", Some(view.per.name().to_owned()).filter(|_| view.per != Period::default())),
        ("--cluster", Some(patterns.to_owned()).filter(|it| !it.is_empty())),
        ("-n", view.namespace.clone()),
    ];
    let flags =
        flags.iter().filter_map(|(flag, value)| Some(command!(" {} {}", *flag, value.as_ref()?)));
    command!("kogge cost{}", flags.collect::<Command>()).into()
}

fn report(visit: &Visit, report: &Report) -> Markup {
    let unit = format!("{} per {}", report.currency, report.per.name());
    let figure = |label: &str, cents: kogge_cost::Cents| {
        parts::figure(label, cents.to_string(), "", html! { small { (unit) } })
    };
    html! {
        @for it in &report.warnings { (parts::notice(Tone::Warn, it)) }
        div.strip.card {
            (figure(report.total_label(), report.total.total()))
            (figure("Workloads", report.total.workloads()))
            (figure("Idle", report.total.idle()))
            (figure("Possible saving", report.total_saving()))
        }
        p.muted { (report.notes.join(" ")) }
        (table(visit, report))
        @if !report.savings.is_empty() { (savings(visit, report)) }
    }
}

fn table(visit: &Visit, report: &Report) -> Markup {
    let page = Paged::of(&visit.params, "rows", &report.rows, 25);
    let costs = report.rows.iter().filter_map(|it| it.cost);
    let most = costs.map(|it| it.total().0).max().unwrap_or(0);
    let mut headings = vec![html! { "Name" }, html! { "Share" }];
    for (key, title) in report.columns().into_iter().map(|it| PARTS[it]) {
        headings.push(html! { span.status data-part=(key) { (title) } });
    }
    headings.push(html! { "Total" });
    let rows = html! {
        @for row in page.items {
            tr {
                td { (row.subject.label()) }
                td { @if let Some(cost) = &row.cost { (bar(cost, most)) } }
                @for it in report.cells(row.cost.as_ref()) { td { (it) } }
            }
        }
        tr {
            td { strong { (report.total_label()) } }
            td {}
            @for it in report.cells(Some(&report.total)) { td { strong { (it) } } }
        }
    };
    let body = html! { div.cost { (parts::table(headings, rows)) } };
    parts::card(&format!("By {}", report.by.name()), &page, body)
}

fn bar(cost: &Cost, most: u128) -> Markup {
    let position =
        |parts: usize| cost.0[..parts].iter().map(|it| it.0).sum::<u128>() * WIDTH / most.max(1);
    html! {
        svg.bar viewBox={ "0 0 " (WIDTH) " 1" } preserveAspectRatio="none" aria-hidden="true" {
            @for (at, (key, _)) in PARTS.iter().enumerate() {
                @let start = position(at);
                @let end = position(at + 1);
                @if start < end { rect data-part=(key) x=(start) width=(end - start) height="1" {} }
            }
        }
    }
}

fn savings(visit: &Visit, report: &Report) -> Markup {
    let page = Paged::of(&visit.params, "savings", &report.savings, 10);
    let item = |saving: &Saving| {
        html! {
            li.entry {
                p { strong { (saving.cents.to_string()) " " (report.currency) } ": " (saving.title()) }
                p.muted { (saving.evidence()) }
                p { (saving.instruction) }
                @if let Some(command) = &saving.command { (parts::command(command)) }
            }
        }
    };
    let body = html! {
        (parts::notice(Tone::Idle, report.saving_notes.join(" ")))
        ul { @for it in page.items { (item(it)) } }
    };
    parts::card("Lower requests", &page, body)
}
