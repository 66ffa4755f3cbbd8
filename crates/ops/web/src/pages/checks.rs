//! The report of `kogge check`, with a tab for each group of rules.

use std::{cmp::Reverse, collections::BTreeMap};

use kogge_checks::{Gap, Group, Problem as Finding, Report, Severity};
use kogge_model::{
    command,
    text::{count, list},
};
use maud::{Markup, html};

use crate::{
    data::Visit,
    link,
    problem::{Problem, Result},
    rows::Tone,
    text::contains_all,
    ui::{Page, Paged, Section, form, parts, surveyed},
};

const TABS: [(Group, &str); 4] = [
    (Group::Health, "Health"),
    (Group::Performance, "Performance"),
    (Group::Security, "Security"),
    (Group::Versions, "Versions"),
];

const PAGE_SIZE: usize = 10;
const MAX_OCCURRENCES: usize = 10;
const MAX_EFFECTS: usize = 10;
const MAX_CLUSTERS: usize = 5;

pub async fn page(visit: &Visit) -> Result<Page> {
    let wanted = visit.param("tab");
    let tab = TABS.iter().find(|(group, _)| wanted.is_empty() || group.name() == wanted);
    let (group, _) = *tab.ok_or_else(|| {
        Problem::invalid("tab: it must be health, performance, security or versions")
    })?;
    let read = move |source, now| async move {
        let report = kogge_survey::check(&source, Some(group), now).await;
        report.map_err(|it| Problem::unavailable(kogge_model::chain(&it)))
    };
    let survey = visit.survey(group.name(), read).await?;
    let body = html! {
        (tabs(visit, group))
        (surveyed::body(visit, &survey, |it| report(visit, it)))
    };
    let page = Page::of_section(
        Section::CHECKS,
        command!("kogge check {}", group.name()).to_string(),
        body,
    );
    Ok(surveyed::page(visit, &survey, page))
}

fn tabs(visit: &Visit, current: Group) -> Markup {
    html! {
        div.tabs {
            nav aria-label="Tabs" {
                @for (group, name) in TABS {
                    a   href=(link::query(&[("tab", group.name())]))
                        aria-current=[(group == current).then_some("page")]
                    { (name) }
                }
            }
            (form::filter(visit, &["tab"], form::text(visit, "q", "Object, cluster or rule")))
        }
    }
}

fn report(visit: &Visit, report: &Report) -> Markup {
    let words = visit.param("q");
    let found: Vec<_> = report.problems.iter().filter(|it| matches(it, words)).collect();
    let page = Paged::of(&visit.params, "problems", &found, PAGE_SIZE);
    let problems = html! {
        p.summary.muted { (report.summary()) }
        @if report.problems.len() > PAGE_SIZE { (by_rule(visit, report)) }
        @for it in page.items { (finding(it)) }
        @if report.problems.is_empty() {
            (parts::empty("The rules that ran found no problem.", ""))
        } @else if found.is_empty() {
            (parts::empty("No problem matches the filter.", ""))
        }
    };
    let (manual, unread): (Vec<_>, Vec<_>) = report.not_assessable.iter().partition(|it| it.manual);
    html! {
        (figures(report))
        (parts::card("Problems", &page, problems))
        (gaps(visit, "Not assessable", "reasons", &unread))
        (gaps(visit, "Not assessable from the API", "checks", &manual))
        @if !report.passed.is_empty() { (passed(report)) }
    }
}

/// Returns a link for each rule and severity with problems, so that a long report has an overview.
fn by_rule(visit: &Visit, report: &Report) -> Markup {
    let mut counts = BTreeMap::<_, usize>::new();
    for it in &report.problems {
        *counts.entry((Reverse(it.severity), it.rule.id)).or_default() += 1;
    }
    html! {
        nav.part aria-label="Rules with problems" {
            @for ((Reverse(severity), id), number) in counts {
                @let words = format!("{} {id}", severity.name());
                a.chip.status.(tone(severity).class())
                    href=(link::query(&[("tab", visit.param("tab")), ("q", &words)]))
                { (id) " " b { (number) } }
            }
        }
    }
}

fn figures(report: &Report) -> Markup {
    let gap_tone = if report.is_incomplete() { Tone::Warn } else { Tone::Idle };
    let figure = |label: &str, tone, number: usize, unit: &str| {
        let tone = if number == 0 { Tone::Idle } else { tone };
        parts::figure(parts::status(tone, label), number, unit, "")
    };
    let rules = format!("of {}", count(report.rules.len() - report.skipped.len(), "rule"));
    html! {
        div.strip.card {
            (figure("Errors", Tone::Bad, report.count(Severity::Error), ""))
            (figure("Warnings", Tone::Warn, report.count(Severity::Warning), ""))
            (figure("Not assessable", gap_tone, report.unassessed(), &rules))
            (figure("Passed", Tone::Good, report.passed.len(), &rules))
        }
    }
}

fn passed(report: &Report) -> Markup {
    let rules = html! {
        details {
            summary { (count(report.passed.len(), "rule")) " found nothing" }
            ul.part { @for it in &report.passed { li.chip title=(it.title) { (it.id) } } }
        }
    };
    parts::card("Passed", "", rules)
}

fn matches(finding: &Finding, words: &str) -> bool {
    let fields = [
        finding.rule.id,
        finding.rule.title,
        finding.severity.name(),
        &finding.subject,
        &finding.message,
    ];
    words.split_whitespace().all(|word| {
        let mut places = finding.occurrences.iter();
        contains_all(word, &fields)
            || places
                .any(|it| contains_all(word, &[&it.cluster, &it.object.namespace, &it.object.name]))
    })
}

fn tone(severity: Severity) -> Tone {
    match severity {
        Severity::Error => Tone::Bad,
        Severity::Warning => Tone::Warn,
        Severity::Info => Tone::Idle,
    }
}

fn finding(finding: &Finding) -> Markup {
    html! {
        article.entry {
            header {
                span.chip.status.(tone(finding.severity).class()) { (finding.severity.name()) }
                h3 { (finding.rule.title) }
                code.muted { (finding.rule.id) }
            }
            p { b { (finding.subject) } ", " (finding.reach) }
            p { (finding.message) " " span.muted { (finding.advice) } }
            dl {
                @if finding.clusters.len() > 1 {
                    dt { "Clusters" }
                    dd { (list(&finding.clusters, MAX_CLUSTERS)) }
                }
                @for (label, command) in [("Show", &finding.show), ("Fix", &finding.fix)] {
                    @if let Some(command) = command {
                        dt { (label) }
                        dd { (parts::command(command)) }
                    }
                }
                @if !finding.effects.is_empty() {
                    dt { "Causes" }
                    dd {
                        @for effect in finding.effects.iter().take(MAX_EFFECTS) {
                            p { (effect.subject) ": " (effect.title) }
                        }
                        (more(finding.effects.len(), MAX_EFFECTS))
                    }
                }
            }
            @if finding.occurrences.len() > 1 { (occurrences(finding)) }
        }
    }
}

fn occurrences(finding: &Finding) -> Markup {
    html! {
        details {
            summary { (count(finding.occurrences.len(), "object")) }
            @for it in finding.occurrences.iter().take(MAX_OCCURRENCES) {
                p { (it.cluster) ": " (kogge_checks::title(&it.object)) }
            }
            (more(finding.occurrences.len(), MAX_OCCURRENCES))
        }
    }
}

fn more(all: usize, shown: usize) -> Markup {
    html! {
        @if shown < all { p.muted { "and " (all - shown) " more" } }
    }
}

fn gaps(visit: &Visit, title: &str, unit: &str, gaps: &[&Gap]) -> Markup {
    let page = Paged::of(&visit.params, unit, gaps, 10);
    let rows = html! {
        @for gap in page.items {
            article.entry {
                p { (gap.reason) " " span.muted { (gap.fix) } }
                dl {
                    @if !gap.clusters.is_empty() && !gap.manual {
                        dt { "Clusters" }
                        dd { (list(&gap.clusters, MAX_CLUSTERS)) }
                    }
                    dt { "Rules" }
                    dd { code { (gap.rules.join(", ")) } }
                }
            }
        }
    };
    html! { @if !gaps.is_empty() { (parts::card(title, &page, rows)) } }
}
