//! The node autoscalers with their history on each cluster, their decisions, and all nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use kogge_api::{
    Condition, condition, find_condition, kind,
    nodes::{ClusterAutoscaler, ClusterAutoscalerSpec, ClusterNodeCounts, Mode},
    read,
};
use kogge_client::encode;
use kogge_model::{Resource, text, well_known};
use kogge_why::nodes::savings_text;
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::Value;

use super::{decisions, trial};
use crate::{
    data::{Query, Visit, api},
    link,
    problem::{Optional as _, Problem, Result},
    rows::{Node, Tone},
    text::{matches, natural},
    ui::{
        Page, Paged, Section,
        chart::{self, Sample},
        form, parts,
    },
};

const HOURS: [(&str, &str); 3] =
    [("1", "Last hour"), ("6", "Last 6 hours"), ("24", "Last 24 hours")];

/// A chart starts where the hub's record starts, but covers at least this many seconds.
const MIN_SPAN: i64 = 10;

const REPORT: &str =
    "This autoscaler only reports. It changes no node, and shows what the mode Scale would do.";

#[derive(Default, Deserialize)]
struct History {
    since: i64,
    clusters: BTreeMap<String, Vec<Sample>>,
}

pub async fn page(visit: &Visit) -> Result<Page> {
    let chosen = Some(visit.param("hours")).filter(|it| !it.is_empty()).unwrap_or("6");
    let hours = chosen.parse().ok().filter(|it| (1..=24).contains(it));
    let hours: i64 =
        hours.ok_or_else(|| Problem::invalid("hours: it must be a number from 1 to 24"))?;
    let (autoscalers, nodes) = tokio::join!(
        visit.list::<Value>(Query::all(kind::AUTOSCALER.resource())),
        visit.list::<Node>(Query::all(Resource::nodes()).labels(well_known::CLUSTER_LABEL)),
    );
    let autoscalers = autoscalers.optional()?.filter(|_| visit.trial().is_none());
    let nodes = if autoscalers.is_some() { nodes.optional()? } else { Some(nodes?) };
    let page =
        Paged::of(&visit.params, "autoscalers", autoscalers.as_deref().unwrap_or_default(), 3);
    let mut cards = Vec::new();
    let mut clusters = BTreeSet::new();
    for it in page.items {
        cards.push(match read(it) {
            Ok(typed) => autoscaler(visit, &typed, hours, &mut clusters).await?,
            Err(unreadable) => parts::problem(&unreadable.into()),
        });
    }
    let recent = decisions::recent(visit, &Vec::from_iter(clusters).join(",")).await?;
    let table = match nodes {
        Some(mut nodes) => {
            nodes.retain(|it| matches(visit.param("cluster"), &it.cluster));
            decisions::nodes(visit, nodes).await?
        }
        None => Markup::default(),
    };
    let fields = html! {
        (form::text(visit, "cluster", "Clusters, such as eu-*"))
        @if autoscalers.is_some() { (form::select("hours", "Time", chosen, &HOURS)) }
    };
    let unread = trial::unread_clusters(visit).await?;
    let body = html! {
        (unread)
        (form::filter(visit, &[], fields))
        @for it in cards { (it) }
        (page)
        @if autoscalers.as_ref().is_some_and(Vec::is_empty) {
            (parts::card(
                "Autoscalers",
                "",
                parts::empty(
                    "The fleet has no ClusterAutoscaler.",
                    "kubectl explain clusterautoscaler.spec",
                ),
            ))
        }
        (recent)
        (table)
    };
    if autoscalers.is_none() {
        return Ok(Page::of_section(Section::NODES, "kubectl get nodes -o wide", body));
    }
    let lead = html! {
        "The nodes of each cluster, and the reasons why they come and go"
    };
    Ok(Page {
        lead,
        ..Page::of_section(Section::NODES, "kubectl describe clusterautoscalers", body)
    })
}

/// Returns the card of an autoscaler, and adds the clusters on that card to `shown`.
async fn autoscaler(
    visit: &Visit,
    autoscaler: &ClusterAutoscaler,
    hours: i64,
    shown: &mut BTreeSet<String>,
) -> Result<Markup> {
    let ClusterAutoscaler { metadata, spec, status, .. } = autoscaler;
    let mut clusters = Vec::from_iter(&status.clusters);
    clusters.retain(|it| matches(visit.param("cluster"), &it.name));
    clusters.sort_by_cached_key(|it| natural(&it.name));
    let page = Paged::of(&visit.params, "clusters", &clusters, 9);
    let names: Vec<&str> = page.items.iter().map(|it| it.name.as_str()).collect();
    shown.extend(page.items.iter().map(|it| it.name.clone()));
    let path = format!(
        "/kogge/v1/clusterautoscalers/{}/history?cluster={}",
        encode(&metadata.name),
        names.join(",")
    );
    let history: History = if names.is_empty() {
        History::default()
    } else {
        api::get(visit.client(), &path).await.optional()?.unwrap_or_default()
    };
    let now = visit.now.as_second();
    let seconds = history.since.clamp(now - hours * 3600, now - MIN_SPAN)..now;
    let ready = find_condition(&status.conditions, condition::READY);
    let tone = if ready.is_some_and(Condition::is_true) { Tone::Good } else { Tone::Warn };
    let key = kind::AUTOSCALER.key("", &metadata.name);
    let aside = html! {
        (parts::status(tone, ready.map_or("", |it| &it.message)))
        a href=(link::tab(&key, "yaml")) { (bounds(spec)) }
        (page)
    };
    let body = html! {
        @if spec.mode == Some(Mode::Report) { (parts::notice(Tone::Idle, REPORT)) }
        div.charts {
            @for it in page.items { (cluster(it, &history, &seconds)) }
        }
        @if names.is_empty() { (parts::empty("It scales none of these clusters.", "")) }
    };
    Ok(parts::card(&metadata.name, aside, body))
}

fn bounds(spec: &ClusterAutoscalerSpec) -> String {
    let least = spec.min_available;
    match spec.max_available {
        Some(most) => format!("{least} to {most} nodes each"),
        None => format!("{least} or more nodes each"),
    }
}

fn cluster(counts: &ClusterNodeCounts, history: &History, seconds: &Range<i64>) -> Markup {
    let name = &counts.name;
    let numbers = [
        ("current", counts.current_node_count),
        ("up", counts.desired_scale_up_count),
        ("down", counts.desired_scale_down_count),
        ("target", counts.new_node_count),
    ];
    let samples = history.clusters.get(name).map_or(&[][..], Vec::as_slice);
    let samples =
        &samples[samples.partition_point(|it| it.second <= seconds.start).saturating_sub(1)..];
    let most = samples.iter().map(|it| it.current.max(it.new)).max().unwrap_or(0);
    html! {
        div {
            div.counts {
                h3 { (name) }
                dl {
                    @for (label, number) in numbers {
                        div.(label) {
                            dt { (label) }
                            dd { (number) }
                        }
                    }
                }
            }
            (chart::nodes(
                samples,
                seconds,
                most + most / 5 + 1,
                &format!("Nodes of {name}, at most {most}"),
            ))
            p.axis {
                span { (text::span(seconds.end - seconds.start)) " ago" }
                span { "peak " (most) }
                span { "now" }
            }
            small { (counts.message) }
            @if let Some(savings) = &counts.savings {
                p.muted { "It " (savings_text(savings)) "." }
            }
        }
    }
}
