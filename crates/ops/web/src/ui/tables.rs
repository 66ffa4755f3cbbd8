//! Tables that several pages have.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::object::{items, text};
use maud::{Markup, html};
use serde_json::Value;

use super::{
    Paged,
    parts::{age, card, cores, empty, gauge, gibibytes, short_image, table},
};
use crate::{
    data::{Rows, Visit, usage::Used},
    link,
    rows::{Event, Node, Pod, Usage},
    text::{natural, shorten},
};

/// Pods with a problem come first.
pub fn pods(visit: &Visit, mut pods: Rows<Pod>) -> Markup {
    if pods.is_empty() {
        return card("Pods", "", empty("No pod is reported.", ""));
    }
    let rank = |it: &Pod| it.status.tone.rank();
    pods.sort_by(|a, b| (rank(a), natural(&a.cluster)).cmp(&(rank(b), natural(&b.cluster))));
    let page = Paged::of(&visit.params, "pods", &pods, 25);
    let rows = html! {
        @for it in page.items {
            tr {
                td {
                    a href=(link::to(&it.key)) { (it.name()) }
                }
                td {
                    (it.status)
                    @if !it.message.is_empty() {
                        small.message { (it.message) }
                    }
                }
                td { (it.key.namespace) }
                td { (it.cluster) }
                td { (it.node) }
                td {
                    @for image in &it.images {
                        code { (short_image(image)) }
                        " "
                    }
                }
                td { (it.restarts) }
                td { (age(&it.created, visit.now)) }
            }
        }
    };
    let headings = ["Name", "Status", "Namespace", "Cluster", "Node", "Image", "Restarts", "Age"];
    card("Pods", &page, table(headings, rows))
}

/// `decisions` has the summaries of `kogge why` by name. Without any, the column is omitted.
pub fn nodes(
    visit: &Visit,
    page: &Paged<'_, Arc<Node>>,
    decisions: &BTreeMap<&str, String>,
    used: &BTreeMap<String, Used>,
) -> Markup {
    if page.items.is_empty() {
        return card("Nodes", "", empty("No node is reported.", ""));
    }
    let rows = html! {
        @for it in page.items {
            tr {
                td {
                    a href=(link::to(&it.key)) { (it.name()) }
                }
                td { (it.status) }
                td { (it.cluster) }
                td { (it.version) }
                @let used = used.get(&it.key.name);
                td {
                    (cores(it.milli_cpu))
                    @if let Some(used) = used { (gauge(Usage { used: used.milli_cpu, total: it.milli_cpu })) }
                }
                td {
                    (gibibytes(it.memory_bytes)) " GiB"
                    @if let Some(used) = used { (gauge(Usage { used: used.memory_bytes, total: it.memory_bytes })) }
                }
                td { (age(&it.created, visit.now)) }
                @if let Some(decision) = decisions.get(it.key.name.as_str()) {
                    td.message { (shorten(decision, 300)) }
                }
            }
        }
    };
    // The autoscaler decides by requests, and the bars show the measured use.
    let [cores_heading, memory_heading] = if used.is_empty() {
        ["Cores", "Memory"]
    } else {
        ["Cores, measured use", "Memory, measured use"]
    };
    let headings = ["Name", "Status", "Cluster", "Version", cores_heading, memory_heading, "Age"];
    let decision = (!decisions.is_empty()).then_some("Decision");
    card("Nodes", page, table(headings.into_iter().chain(decision), rows))
}

pub fn events(visit: &Visit, events: &[Arc<Event>]) -> Markup {
    if events.is_empty() {
        return card("Events", "", empty("There is no recent event.", ""));
    }
    let page = Paged::of(&visit.params, "events", events, 40);
    let rows = html! {
        @for it in page.items {
            tr {
                td { (age(&it.time.to_string(), visit.now)) }
                td { (it.reason) }
                td {
                    @if it.cluster.is_empty() {
                        span.muted { "hub" }
                    } @else { (it.cluster) }
                }
                td { (it.subject.kind.to_lowercase()) "/" (it.subject_name()) }
                td.message { (it.message) }
            }
        }
    };
    card("Events", &page, table(["Age", "Reason", "Cluster", "Object", "Message"], rows))
}

/// Empty for an object without conditions.
pub fn conditions(visit: &Visit, object: &Value) -> Markup {
    let conditions = items(object, "/status/conditions");
    let rows = html! {
        @for it in conditions.iter().take(30) {
            tr {
                @for field in ["/type", "/status", "/reason"] {
                    td { (text(it, field)) }
                }
                td { (age(text(it, "/lastTransitionTime"), visit.now)) }
                td.message { (shorten(text(it, "/message"), 600)) }
            }
        }
    };
    let headings = ["Type", "Status", "Reason", "Since", "Message"];
    html! {
        @if !conditions.is_empty() { (card("Conditions", "", table(headings, rows))) }
    }
}
