//! One cluster: its capacity, nodes and pods, and its observers in the gossip.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::{
    Condition,
    condition::HUB_RECOVERING,
    fleet::{self, SyncMode},
    kind, read,
};
use kogge_model::{Resource, command, text::count, well_known::CORDON_TAINT};
use kogge_plan::maintenance::Step;
use kogge_why::fleet_cluster::{is_problem, restrictions};
use maud::{Markup, html};

use super::{gossip, holds};
use crate::{
    actions::{self, Action},
    data::{Query, Row as _, Visit, api::RECOVERY_PATH},
    link,
    problem::{Optional as _, Result},
    rows::{Cluster, Node, Pod, Tone, Usage},
    text::without_credentials,
    ui::{
        Page, Section,
        parts::{self, card, figure},
        tables,
    },
};

pub async fn page(visit: &Visit, name: &str) -> Result<Page> {
    let key = kind::CLUSTER.key("", name);
    let object = visit.get(&key).await?;
    let cluster = Cluster::of(&object);
    let typed = read::<fleet::Cluster>(&object)?;
    let (nodes, pods, observers) = tokio::join!(
        visit.list::<Node>(Query::all(Resource::nodes()).clusters(&[name])),
        visit.list::<Pod>(Query::all(Resource::pods()).clusters(&[name])),
        gossip::observers(visit, name),
    );
    // An empty table would claim that such a cluster has nothing.
    let nodes = nodes.optional()?.filter(|it| !it.is_empty() || !cluster.lacks_figures());
    let pods = pods.optional()?.filter(|it| !it.is_empty() || !cluster.lacks_figures());
    let held = holds::card(visit, &cluster.holds).await?;
    let node_table = match nodes.clone() {
        Some(nodes) => super::decisions::nodes(visit, nodes).await?,
        None => Markup::default(),
    };
    // The advice of a condition is for users who may follow it.
    let may_act = Action::Drain.is_allowed(visit, &key).await?;
    let may_end_recovery = visit.rights("").await?.allow_path("post", RECOVERY_PATH);
    let message = |condition: &Condition| {
        let may_follow = if condition.kind == HUB_RECOVERING { may_end_recovery } else { may_act };
        if may_follow { condition.message.clone() } else { condition.cause().to_owned() }
    };
    let problems = typed.status.conditions.iter().filter(|it| is_problem(it));
    let problems: Vec<String> =
        problems.filter(|it| !it.kind.ends_with("Held")).map(message).collect();
    // In a trial the Cluster is a detail of the console, and its conditions advise a join.
    let context = visit.trial().and_then(|it| it.named(name)).map(|it| it.own.name.as_str());
    let body = html! {
        (held)
        @if !problems.is_empty() { (parts::notice(cluster.status.tone, problems.join("\n"))) }
        @for it in restrictions(&typed.status.conditions).filter(|_| context.is_none()) {
            (parts::notice(Tone::Busy, format!("{}: {}", it.kind, message(it))))
        }
        @if !cluster.lacks_figures() {
            @if !cluster.is_ready {
                p.muted { "The figures below are those of its last report." }
            }
            (strip(&cluster))
        }
        div.columns { (details(&typed, context, nodes.as_deref().unwrap_or_default())) (observers?) }
        (node_table)
        @if let Some(pods) = pods { (tables::pods(visit, pods)) }
        @if context.is_none() { (tables::conditions(visit, &object)) }
    };
    let taints = &typed.spec.taints;
    let is_cordoned = taints.iter().any(|it| it.key == CORDON_TAINT);
    let is_frozen = typed.spec.changes.state(&typed.metadata, visit.now).is_frozen();
    let offered = [
        (Action::Freeze, !is_frozen),
        (Action::Unfreeze, is_frozen),
        (Action::Cordon, !is_cordoned),
        (Action::Drain, !Step::is_draining(taints)),
        (Action::Uncordon, is_cordoned),
    ];
    let offered: Vec<_> = offered
        .into_iter()
        .filter(|(_, is_offered)| *is_offered && !typed.spec.is_read_only())
        .map(|(action, _)| action)
        .collect();
    let actions = actions::buttons(visit, &key, &offered).await?;
    let buttons = html! {
        (actions)
        a.button href={ (Section::WORKLOADS.path) (link::query(&[("cluster", name)])) } {
            "Workloads"
        }
        @if context.is_none() { a.button href=(link::tab(&key, "yaml")) { "YAML" } }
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

fn strip(cluster: &Cluster) -> Markup {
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
                cluster.nodes.used,
                &format!("of {}", cluster.nodes.total),
                parts::tone_bar(cluster.node_tones()),
            ))
            (requested("CPU requested", cluster.milli_cpu, parts::cores, "cores"))
            (requested("Memory requested", cluster.memory_bytes, parts::gibibytes, "GiB"))
            (requested("Pods", cluster.pods, |it| it.to_string(), ""))
        }
    }
}

/// `context` is the cluster's context in a trial.
fn details(cluster: &fleet::Cluster, context: Option<&str>, nodes: &[Arc<Node>]) -> Markup {
    let fleet::Cluster { metadata, spec, status, .. } = cluster;
    let mut versions = BTreeMap::<&str, usize>::new();
    for it in nodes {
        *versions.entry(&it.version).or_default() += 1;
    }
    let kubelets =
        versions.iter().map(|(version, nodes)| format!("{version} on {}", count(*nodes, "node")));
    let labels = metadata.labels.iter().map(|(key, value)| format!("{key}={value}"));
    let taints = spec.taints.iter().map(|it| format!("{}:{}", it.key, it.effect));
    let joined = metadata.creation_timestamp.filter(|_| context.is_none());
    let connection = match spec.sync_mode {
        _ if let Some(context) = context => format!("Your context {context}"),
        SyncMode::Pull => "Its agent dials the hub".to_owned(),
        SyncMode::Push => format!("The hub dials {}", without_credentials(&spec.api_endpoint)),
    };
    let facts = [
        ("Control plane", status.kubernetes_version.clone()),
        ("Kubelets", kubelets.collect::<Vec<_>>().join("\n")),
        ("Provider", spec.provider.clone()),
        ("Region", spec.region.clone()),
        ("Connection", connection),
        ("Joined", joined.map(|it| it.to_string()).unwrap_or_default()),
        ("Labels", labels.collect::<Vec<_>>().join("\n")),
        ("Taints", taints.collect::<Vec<_>>().join("\n")),
    ];
    card("Details", "", parts::details(&facts))
}
