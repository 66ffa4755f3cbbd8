//! The logs of several pods, in the order of their timestamps.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::future::try_join_all;
use kogge_model::text::count;
use maud::{Markup, html};

use crate::{
    data::{
        Visit,
        logs::{self, Log, MAX_LINES},
    },
    link,
    problem::Result,
    rows::{Pod, Tone},
    text::{contains_all, natural},
    ui::{Paged, form, parts},
};

/// The style sheet has a colour for each.
const MAX_PODS: usize = 8;
/// The text of all lines on the page.
const MAX_BYTES: usize = 50_000;

const RUNS: [(&str, &str); 2] = [("", "Current run"), ("previous", "Before the last restart")];

/// Whether the user has chosen the run before the last restart.
pub fn is_previous(visit: &Visit) -> bool {
    visit.param("run") == "previous"
}

/// `choice` has further fields for the filter.
pub async fn card(
    visit: &Visit,
    pods: &[Arc<Pod>],
    container: &str,
    choice: &Markup,
) -> Result<Markup> {
    let pods = round_robin(pods);
    let page = Paged::of(&visit.params, "pods", &pods, MAX_PODS);
    let previous = is_previous(visit);
    let logs =
        try_join_all(page.items.iter().map(|it| logs::read(visit, &it.key, container, previous)))
            .await?;
    let containers: BTreeSet<_> =
        page.items.iter().flat_map(|it| &it.containers).map(|it| (it, it)).collect();
    let fields = html! {
        (choice)
        (form::text(visit, "q", "Filter lines"))
        (form::select("run", "Run", visit.param("run"), &RUNS))
        @if containers.len() > 1 {
            (form::select(
                "container",
                "Container",
                container,
                &Vec::from_iter(containers),
            ))
        }
    };
    let aside = html! {
        (form::filter(visit, &["tab", "cluster", "pods"], fields))
        (page)
    };
    let body = if pods.is_empty() {
        parts::empty("No pod has started.", "")
    } else {
        lines(visit, page.items, &logs)
    };
    Ok(parts::card("Logs", aside, body))
}

/// Returns the pods that have a node. Failing pods come first, then one of each cluster.
fn round_robin(pods: &[Arc<Pod>]) -> Vec<&Pod> {
    let mut turns = BTreeMap::<&str, usize>::new();
    let mut sorted = BTreeMap::new();
    for pod in pods.iter().filter(|it| !it.node.is_empty()) {
        let turn = turns.entry(&pod.cluster).or_default();
        *turn += 1;
        sorted.insert((pod.status.tone.rank(), *turn, natural(&pod.cluster)), &**pod);
    }
    sorted.into_values().collect()
}

fn lines(visit: &Visit, pods: &[&Pod], logs: &[Log]) -> Markup {
    let all = logs
        .iter()
        .enumerate()
        .flat_map(|(index, log)| log.lines.iter().map(move |it| (index, it)));
    let mut lines: Vec<_> =
        all.filter(|(_, line)| contains_all(visit.param("q"), &[&line.text])).collect();
    lines.sort_by_key(|(_, line)| line.time);
    let fitting = lines.iter().rev().take(MAX_LINES).scan(MAX_BYTES, |space, (_, line)| {
        *space = space.checked_sub(line.text.len())?;
        Some(())
    });
    let shown = &lines[lines.len() - fitting.count()..];
    let label = |pod: &Pod| {
        format!("{} {}", pod.cluster, pod.name().rsplit('-').next().unwrap_or_default())
    };
    html! {
        div.part {
            @for (index, pod) in pods.iter().enumerate() {
                a.chip.{ "pod" (index) } href=(link::to(&pod.key)) { (label(pod)) }
            }
        }
        div.log tabindex="0" {
            pre {
                @for (index, line) in shown {
                    time { (line.time.strftime("%m-%d %H:%M:%S")) }
                    " "
                    b.{ "pod" (index) } { (label(pods[*index])) }
                    " "
                    (line.text)
                    "\n"
                }
            }
        }
        @for (pod, log) in pods.iter().zip(logs) {
            @if let Some(problem) = &log.problem {
                (parts::notice(
                    Tone::Warn,
                    format!("{}: {}", pod.key.name, problem.message),
                ))
            }
        }
        footer { "The last " (count(shown.len(), "line")) ". Times are in UTC." }
    }
}
