//! The tree of an application: its workloads with their pods on each cluster, and its other objects.

use std::sync::Arc;

use kogge_model::{ObjectKey, text::count};
use kogge_why::OnCluster;
use maud::{Markup, html};

use super::subject::Subject;
use crate::{
    data::Visit,
    kinds, link,
    pages::{git, pod_tree},
    problem::{Optional as _, Result},
    rows::{GitObject, Owner, Pod, Share, Workload},
    ui::{Paged, parts, tree::Branch},
};

const MAX_CLUSTERS: usize = 3;
const MAX_WORKLOADS: usize = 8;
const MAX_OBJECTS: usize = 24;

pub(super) async fn card(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let clusters = subject.clusters(visit);
    let page = Paged::of(&visit.params, "trees", &clusters, MAX_CLUSTERS);
    let names: Vec<&str> = page.items.iter().map(|it| it.name.as_str()).collect();
    let pods = if names.is_empty() { Vec::new() } else { subject.pods(visit, &names).await? };
    let mut roots = Vec::new();
    for state in page.items {
        let others =
            other_objects(visit, subject, subject.application.instance_on(&state.name)).await?;
        roots.push(cluster(subject, state, &pods, &others));
    }
    let templates = other_objects(visit, subject, subject.application.on_hub()).await?;
    if !templates.0.is_empty() {
        roots.push(Branch::new("Other objects", "on the hub").with(templates));
    }
    let body = html! {
        @for it in &roots { (it.root()) }
        @if roots.is_empty() { (parts::empty("No object is reported.", "")) }
    };
    Ok(parts::card("Resources", &page, body))
}

fn cluster(subject: &Subject<'_>, state: &OnCluster, pods: &[Arc<Pod>], others: &Markup) -> Branch {
    let here = subject.workloads.iter().filter_map(|it| Some((it, it.on(&state.name)?)));
    let mut here: Vec<_> = here.collect();
    here.sort_by_key(|(_, share)| share.tone().rank());
    let children = html! {
        @for (it, share) in here.iter().take(MAX_WORKLOADS) { (workload(it, share, pods)) }
        @if here.len() > MAX_WORKLOADS {
            (Branch::new("And", &count(here.len() - MAX_WORKLOADS, "more workload")))
        }
        (others)
    };
    let status = subject.application.status_on(state);
    Branch::new("Cluster", &state.name).described(status.tone, status.text).with(children)
}

fn workload(workload: &Workload, share: &Share, pods: &[Arc<Pod>]) -> Branch {
    let key = workload.key();
    let own = pods.iter().filter(|it| it.cluster == share.cluster() && it.belongs_to(key));
    // The pods of a silent cluster are outdated.
    let own: Vec<&Pod> = own.filter(|_| !share.is_unknown).map(AsRef::as_ref).collect();
    let link = Some(link::to(&workload.key_on(share.cluster())));
    let branch = Branch { link, ..Branch::of(key) };
    branch.described(share.tone(), share.counts()).with(pod_tree::owners(key, &own))
}

/// The objects without pods, as leaves. The page of a workload has none.
async fn other_objects(
    visit: &Visit,
    subject: &Subject<'_>,
    owner: Option<&Owner>,
) -> Result<Markup> {
    let row =
        owner.filter(|_| kinds::is_owner(&subject.application.key)).and_then(|it| subject.row(it));
    let Some(row) = row else { return Ok(Markup::default()) };
    let stored = visit.get(&row.key).await.optional()?.unwrap_or_default();
    let mut keys: Vec<ObjectKey> = GitObject::inventory(&stored);
    keys.retain(|it| !kinds::is_workload(it));
    keys.sort_by_key(|it| !kinds::is_owner(it));
    let more = keys.len().saturating_sub(MAX_OBJECTS);
    keys.truncate(MAX_OBJECTS);
    let leaves = git::leaves(visit, row, &stored, &keys).await?;
    Ok(html! {
        (leaves)
        @if more > 0 {
            (Branch { link: Some(link::to(&row.key)), ..Branch::new("And", &count(more, "more object")) })
        }
    })
}
