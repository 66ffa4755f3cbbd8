//! One cluster: its capacity, nodes and pods, and its observers in the gossip.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::{
    Resource, command,
    object::{items, text},
    text::count,
};
use maud::{Markup, html};
use serde_json::Value;

use super::{gossip, holds};
use crate::{
    data::{Query, Row as _, Visit},
    kinds, link,
    problem::{Optional as _, Result},
    rows::{Cluster, Node, Pod, Usage},
    ui::{
        Page, Section,
        parts::{self, card, figure},
        tables,
    },
};

pub async fn page(visit: &Visit, name: &str) -> Result<Page> {
    let key = kinds::key(&kinds::clusters(), "", name);
    let object = visit.get(&key).await?;
    let cluster = Cluster::of(&object);
    let (nodes, pods, observers) = tokio::join!(
        visit.list::<Node>(Query::all(Resource::nodes()).clusters(&[name])),
        visit.list::<Pod>(Query::all(Resource::pods()).clusters(&[name])),
        gossip::observers(visit, name),
    );
    let (nodes, pods, held) =
        (nodes.optional()?, pods.optional()?, holds::card(visit, &cluster.holds).await?);
    let problems = items(&object, "/status/conditions")
        .iter()
        .filter(|it| kogge_why::fleet_cluster::is_problem(it));
    let body = html! {
        (held)
        @for it in problems.filter(|it| !text(it, "/type").ends_with("Held")) {
            (parts::notice(cluster.status.tone, text(it, "/message")))
        }
        @if !cluster.is_ready {
            p.muted { "The figures below are those of its last report." }
        }
        (strip(&cluster))
        div.columns { (details(&object, nodes.as_deref().unwrap_or_default())) (observers?) }
        @if let Some(nodes) = nodes { (tables::nodes(visit, nodes)) }
        @if let Some(pods) = pods { (tables::pods(visit, pods)) }
        (tables::conditions(visit, &object))
    };
    let buttons = html! {
        a.button href={ (Section::WORKLOADS.path) (link::query(&[("cluster", name)])) } {
            "Workloads"
        }
        a.button href=(link::tab(&key, "yaml")) { "YAML" }
    };
    Ok(Page {
        section: Some(Section::FLEET),
        breadcrumbs: html! {
            span { "Cluster" }
        },
        lead: html! {
            (cluster.status)
        },
        buttons,
        ..Page::new(
            name,
            command!("kubectl get nodes,pods -A -l kogge.dev/cluster={}", name).to_string(),
            body,
        )
    })
}

fn strip(it: &Cluster) -> Markup {
    let requested = |label, usage: Usage, show: fn(i64) -> String, unit| {
        figure(
            label,
            show(usage.used),
            &format!("of {} {unit}", show(usage.total)),
            parts::bar(usage),
        )
    };
    html! {
        div.strip.card {
            (figure(
                "Nodes ready",
                it.nodes.used,
                &format!("of {}", it.nodes.total),
                parts::tone_bar(it.node_tones()),
            ))
            (requested("CPU requested", it.milli_cpu, parts::cores, "cores"))
            (requested("Memory requested", it.memory_bytes, parts::gibibytes, "GiB"))
            (requested("Pods", it.pods, |it| it.to_string(), ""))
        }
    }
}

fn details(cluster: &Value, nodes: &[Arc<Node>]) -> Markup {
    let mut versions = BTreeMap::<&str, usize>::new();
    for it in nodes {
        *versions.entry(&it.version).or_default() += 1;
    }
    let kubelets =
        versions.iter().map(|(version, nodes)| format!("{version} on {}", count(*nodes, "node")));
    let taints = items(cluster, "/spec/taints")
        .iter()
        .map(|it| format!("{}:{}", text(it, "/key"), text(it, "/effect")));
    let field = |pointer| text(cluster, pointer).to_owned();
    let connection = match text(cluster, "/spec/syncMode") {
        "Pull" => "Its agent dials the hub".to_owned(),
        _ => format!(
            "The hub dials {}",
            crate::text::without_credentials(text(cluster, "/spec/apiEndpoint"))
        ),
    };
    let facts = [
        ("Control plane", field("/status/kubernetesVersion")),
        ("Kubelets", kubelets.collect::<Vec<_>>().join("\n")),
        ("Provider", field("/spec/provider")),
        ("Region", field("/spec/region")),
        ("Connection", connection),
        ("Joined", field("/metadata/creationTimestamp")),
        ("Labels", parts::labels(cluster)),
        ("Taints", taints.collect::<Vec<_>>().join("\n")),
    ];
    card("Details", "", parts::details(&facts))
}
