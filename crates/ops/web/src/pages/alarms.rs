//! The banners at the top of a page: one for each cause, and the worst first.

use kogge_api::kind;
use kogge_why::foreign::Tool;
use maud::{Markup, html};

use crate::{
    link,
    rows::alarms::{self, Alarm},
    text::shorten,
    ui::parts,
};

/// The alarms that a shared banner lists.
const MOST_LISTED: usize = 50;
const MOST_NAMED: usize = 6;

pub fn banners(alarms: &[Alarm]) -> Markup {
    html! {
        div #alarms {
            @for banner in alarms::banners(alarms) {
                @let rank = banner[0].rank;
                div.notice.alarm.urgent[rank.is_urgent()].(rank.tone().class()) {
                    @if let [only] = banner { (one(only)) } @else { (several(banner)) }
                }
            }
        }
    }
}

fn one(alarm: &Alarm) -> Markup {
    let subject = alarm.subject.as_ref();
    html! {
        p {
            @if let Some(key) = subject {
                @let page = if alarm.is_foreign { link::foreign(key) } else { link::problem(key) };
                a href=(page) { b { (alarm.title) } }
            } @else { b { (alarm.title) } }
            " "
            span.facts {
                @if let Some(key) = subject.filter(|it| !kind::CLUSTER.matches(it)) {
                    span { (key.kind) @if !key.namespace.is_empty() { " in " (key.namespace) } }
                }
                @if let Some(it) = subject.filter(|_| alarm.is_foreign).and_then(Tool::of) {
                    span { (it.text()) }
                }
                @if !alarm.stage.is_empty() { span { "stage " (alarm.stage) } }
                @if let Some(it) = alarm.rollout.as_ref().filter(|it| !it.is_complete()) {
                    span { a href=(link::to(&it.key)) { "rollout " (it.state_with(true).text) } }
                }
            }
        }
        p.detail { (shorten(alarm.detail.trim(), 500)) }
        @if !alarm.command.is_empty() { (parts::command(&alarm.command)) }
    }
}

fn several(alarms: &[Alarm]) -> Markup {
    let names = alarms.iter().filter_map(|it| Some(&it.subject.as_ref()?.name));
    html! {
        details {
            summary {
                b { (alarms[0].rank.title(alarms.len())) }
                " "
                span.detail { (kogge_model::text::list(names, MOST_NAMED)) }
            }
            @for it in alarms.iter().take(MOST_LISTED) { div { (one(it)) } }
            @if alarms.len() > MOST_LISTED { div { "and " (alarms.len() - MOST_LISTED) " more" } }
        }
    }
}
