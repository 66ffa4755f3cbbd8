//! The tables of schedules and of locations.

use jiff::Timestamp;
use kogge_backup::{GoDuration, Location, LocationPhase, Schedule, SchedulePhase, names};
use kogge_model::{command, text::ago, well_known};
use maud::{Markup, html};

use super::{link, table_card};
use crate::{
    data::Visit,
    rows::Tone,
    text::shorten,
    ui::{Paged, parts},
};

pub fn schedules(visit: &Visit, all: &[Schedule]) -> Markup {
    if all.is_empty() {
        let command = "kogge backup schedule nightly --schedule '0 3 * * *'";
        return parts::card(
            "Schedules",
            "",
            parts::empty("No backup runs by itself on the hub.", command),
        );
    }
    let page = Paged::of(&visit.params, "schedules", all, 10);
    let rows = html! { @for it in page.items { (schedule(it, visit.now)) } };
    let headings = ["Name", "Source", "Status", "Schedule", "Keeps", "Last", "Next"];
    let command = command!("kubectl get schedules -n {}", well_known::SYSTEM_NAMESPACE).to_string();
    table_card("Schedules", &page, headings, &rows, &[command])
}

fn schedule(schedule: &Schedule, now: Timestamp) -> Markup {
    let (tone, state) = match schedule.status.phase {
        SchedulePhase::FailedValidation => (Tone::Bad, "FailedValidation"),
        _ if schedule.spec.paused => (Tone::Idle, "Paused"),
        SchedulePhase::Enabled => (Tone::Good, "Enabled"),
        SchedulePhase::New => (Tone::Busy, "New"),
    };
    let source = match schedule.annotation(names::CLUSTERS) {
        Some("*") => "hub and all clusters".to_owned(),
        Some(clusters) => format!("hub and {clusters}"),
        None => schedule.source().name().to_owned(),
    };
    let ttl = GoDuration(schedule.spec.template.ttl()).to_string();
    html! {
        tr {
            td { (link(schedule)) }
            td.wrap { (source) }
            td {
                (parts::status(tone, state))
                small.message { (shorten(&schedule.status.validation_errors.join("; "), 200)) }
            }
            td { code { (schedule.spec.schedule) } }
            td { (schedule.annotation(names::KEEP).unwrap_or(&ttl)) }
            @for time in [schedule.status.last_backup, schedule.status.next_backup] {
                td { (time.map_or("-".to_owned(), |it| ago(now, it))) }
            }
        }
    }
}

pub fn locations(visit: &Visit, all: &[Location]) -> Markup {
    let page = Paged::of(&visit.params, "locations", all, 10);
    let rows = html! { @for it in page.items { (location(it)) } };
    let headings = ["Name", "URL", "Phase", "Access", "Encrypted"];
    table_card("Locations", &page, headings, &rows, &["kogge backup location list".to_owned()])
}

fn location(location: &Location) -> Markup {
    let (tone, phase) = match location.status.phase {
        Some(LocationPhase::Available) => (Tone::Good, "Available"),
        Some(LocationPhase::Unavailable) => (Tone::Bad, "Unavailable"),
        None => (Tone::Busy, "Unknown"),
    };
    html! {
        tr {
            td {
                (link(location))
                @if location.spec.default { small { "the default" } }
            }
            td.message { code { (location.spec.url()) } }
            td {
                (parts::status(tone, phase))
                small.message { (shorten(&location.status.message, 200)) }
            }
            td { @if location.spec.is_read_only() { (names::READ_ONLY_MODE) } @else { "ReadWrite" } }
            td { @if location.spec.is_encrypted() { "yes" } @else { "no" } }
        }
    }
}
