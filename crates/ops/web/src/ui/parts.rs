//! Small components.

use jiff::Timestamp;
use kogge_model::{ObjectKey, text};
use maud::{Markup, Render, html};
use serde_json::Value;

use crate::{
    link,
    problem::Problem,
    rows::{Status, Tone, Usage},
};

impl Render for Status {
    fn render(&self) -> Markup {
        status(self.tone, &self.text)
    }
}

pub fn status(tone: Tone, text: impl Render) -> Markup {
    html! {
        span.status.(tone.class()) { (text) }
    }
}

/// A box with a heading. `aside` stands at the right of the heading.
pub fn card(title: &str, aside: impl Render, body: impl Render) -> Markup {
    html! {
        section.card {
            header {
                h2 { (title) }
                div { (aside) }
            }
            (body)
        }
    }
}

/// Narrow screens scroll a table, so it can take the keyboard's focus.
pub fn table(headings: impl IntoIterator<Item: Render>, rows: impl Render) -> Markup {
    html! {
        div.scroll tabindex="0" {
            table {
                thead {
                    tr {
                        @for it in headings {
                            th { (it) }
                        }
                    }
                }
                tbody { (rows) }
            }
        }
    }
}

pub fn command(text: &str) -> Markup {
    html! {
        div.command {
            code title=(text) { (text) }
            button type="button" data-copy { "Copy" }
        }
    }
}

/// Stands for a list without items. `next` is a command that creates one, or empty.
pub fn empty(text: &str, next: &str) -> Markup {
    html! {
        div.empty {
            p { (text) }
            @if !next.is_empty() { (command(next)) }
        }
    }
}

pub fn notice(tone: Tone, text: impl Render) -> Markup {
    html! {
        p.notice.(tone.class()) { (text) }
    }
}

/// The first of the hub's warnings.
pub fn warnings(all: &[String]) -> Markup {
    html! {
        div { @for it in all.iter().take(3) { (notice(Tone::Warn, it)) } }
    }
}

pub fn notices(all: &[Status]) -> Markup {
    html! {
        div { @for it in all { (notice(it.tone, &it.text)) } }
    }
}

pub fn problem(problem: &Problem) -> Markup {
    notice(Tone::Bad, &problem.message)
}

/// The health of the versions that run, and below it the state of a change.
pub fn health(status: &Status, change: Option<&Status>) -> Markup {
    html! { (status) @if let Some(it) = change { " " span.change { (it) } } }
}

/// A large number of the strip at the top of a page.
pub fn figure(label: impl Render, value: impl Render, unit: &str, below: impl Render) -> Markup {
    html! {
        div.figure {
            div { (label) }
            p {
                strong { (value) }
                " "
                (unit)
            }
            (below)
        }
    }
}

/// A list of labelled values. It leaves out the empty ones.
pub fn details(facts: &[(&str, String)]) -> Markup {
    html! {
        dl.details {
            @for (label, value) in facts.iter().filter(|(_, value)| !value.is_empty()) {
                dt { (label) }
                dd { (value) }
            }
        }
    }
}

/// The labels of an object, one on each line.
pub fn labels(object: &Value) -> String {
    let labels = kogge_model::labels_of(&object["metadata"]["labels"]);
    labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join("\n")
}

pub fn object_link(key: &ObjectKey) -> Markup {
    html! {
        a href=(link::to(key)) { (key.name) }
    }
}

/// A link with the kind and the namespace below it.
pub fn object_cell(key: &ObjectKey) -> Markup {
    html! {
        (object_link(key))
        small {
            (key.kind)
            @if !key.namespace.is_empty() { " in " (key.namespace) }
        }
    }
}

pub fn age(time: &str, now: Timestamp) -> Markup {
    html! {
        time title=(time) { (text::age_of(time, now)) }
    }
}

/// A bar for the used part of a resource. A number must stand beside it.
pub fn bar(usage: Usage) -> Markup {
    let tone = if usage.percent() < 90 { Tone::Busy } else { Tone::Warn };
    html! {
        svg.bar aria-hidden="true" {
            rect.(tone.class()) width={ (usage.percent().clamp(0, 100)) "%" } height="100%" {}
        }
    }
}

pub fn gauge(usage: Usage) -> Markup {
    html! {
        span.gauge {
            (bar(usage))
            span { (usage.percent()) "%" }
        }
    }
}

/// A bar with a part for each tone. One problem among a thousand stays visible.
pub fn tone_bar(tones: impl IntoIterator<Item = Tone>) -> Markup {
    let tones: Vec<Tone> = tones.into_iter().collect();
    let mut parts = Vec::new();
    let mut end = 0;
    for tone in Tone::ALL {
        let count = tones.iter().filter(|it| **it == tone).count();
        if count > 0 {
            let width = (count * 100 / tones.len()).max(4);
            parts.push((tone, end, width));
            end += width;
        }
    }
    html! {
        svg.bar viewBox={ "0 0 " (end) " 1" } preserveAspectRatio="none" aria-hidden="true" {
            @for (tone, start, width) in parts {
                rect.(tone.class()) x=(start) width=(width) height="1" {}
            }
        }
    }
}

pub fn cores(milli_cpu: i64) -> String {
    tenths(milli_cpu.saturating_add(50) / 100)
}

pub fn gibibytes(bytes: i64) -> String {
    tenths(((bytes >> 20) * 10 + 512) >> 10)
}

fn tenths(tenths: i64) -> String {
    let is_whole = tenths % 10 == 0 || tenths >= 1000;
    if is_whole {
        ((tenths + 5) / 10).to_string()
    } else {
        format!("{}.{}", tenths / 10, tenths % 10)
    }
}

/// Shortens an image to its last name and its tag, or the start of its digest.
pub fn short_image(image: &str) -> String {
    let name = image.rsplit('/').next().unwrap_or(image);
    match name.split_once("@sha256:") {
        Some((name, digest)) => format!("{name}@{}", digest.get(..7).unwrap_or(digest)),
        None => name.to_owned(),
    }
}
