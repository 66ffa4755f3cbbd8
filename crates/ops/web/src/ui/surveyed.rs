//! The parts of a page that shows a [`Survey`]: its result, its age, and the link that repeats it.

use std::time::Duration;

use maud::{Markup, html};

use super::{Page, parts};
use crate::{
    data::{
        Visit,
        survey::{REPLACE, Survey},
    },
    rows::Tone,
};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

pub fn body<T>(visit: &Visit, survey: &Survey<T>, show: impl FnOnce(&T) -> Markup) -> Markup {
    let contexts = visit.trial().filter(|_| survey.last.is_none());
    if contexts.is_some() {
        visit.expire_after(PROGRESS_INTERVAL);
    }
    let waiting = html! {
        "The console is reading the fleet. "
        @if let Some(line) = contexts.and_then(|it| it.progress().line()) { (line) ". " }
        noscript { "Reload the page to see the result." }
    };
    match survey.last.as_ref().map(|it| &it.result) {
        None => parts::notice(Tone::Busy, waiting),
        Some(Err(problem)) => parts::problem(problem),
        Some(Ok(value)) => show(value),
    }
}

/// Adds the age of the result and the button Refresh to a page.
pub fn page<T>(visit: &Visit, survey: &Survey<T>, page: Page) -> Page {
    let Some(last) = &survey.last else { return page };
    let lead = html! {
        "Read " (parts::age(&last.started.to_string(), visit.now)) " ago "
        @if survey.is_running { (parts::status(Tone::Busy, "refreshing")) }
    };
    let buttons =
        html! { a.button href=(visit.params.with(&[(REPLACE, &last.id())])) { "Refresh" } };
    Page { lead, buttons, ..page }
}
