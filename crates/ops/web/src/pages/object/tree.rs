//! The resource tree of a workload: its clusters, the owners of its pods there, and the pods.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::{ObjectKey, text::count};
use maud::{Markup, html};

use super::Subject;
use crate::{
    data::Visit,
    link,
    rows::{Pod, Share, Tone},
    text::natural,
    ui::{
        Paged,
        parts::{self, short_image},
        tree::Branch,
    },
};

const MAX_CLUSTERS: usize = 6;
const MAX_OWNERS: usize = 4;
const MAX_PODS: usize = 12;

pub(super) fn card(
    visit: &Visit,
    subject: &Subject,
    pods: &[Arc<Pod>],
    links_clusters: bool,
) -> Markup {
    // A cluster may have no pod yet, or still have pods after a move.
    let mut clusters: BTreeMap<&str, Vec<&Pod>> =
        subject.shares(visit).iter().map(|it| (it.cluster(), Vec::new())).collect();
    for pod in pods {
        clusters.entry(&pod.cluster).or_default().push(pod);
    }
    let share = |name: &str| subject.binding.as_ref()?.on(name);
    let tone =
        |name: &str, pods: &[&Pod]| worst(pods).max(share(name).map_or(Tone::Good, Share::tone));
    let mut clusters: Vec<_> =
        clusters.into_iter().map(|(name, pods)| (tone(name, &pods), name, pods)).collect();
    clusters.sort_by_key(|it| (it.0.rank(), natural(it.1)));
    let Some(overall) = clusters.iter().map(|it| it.0).max() else {
        return parts::card("Resources", "", parts::empty("No pod is reported.", ""));
    };
    let page = Paged::of(&visit.params, "clusters", &clusters, MAX_CLUSTERS);
    let branches = html! {
        @for (tone, name, pods) in page.items {
            @let detail = share(name)
                .filter(|it| it.desired.is_some())
                .map_or_else(|| count(pods.len(), "pod"), Share::counts);
            @let cluster = Branch::new("Cluster", name)
                .described(*tone, detail)
                .with(owners(&subject.key, pods));
            (Branch {
                link: links_clusters.then(|| link::cluster(name)),
                ..cluster
            })
        }
    };
    let root = Branch::new(&subject.key.kind, &subject.key.name)
        .described(overall, count(pods.len(), "pod"));
    parts::card("Resources", &page, root.with(branches).root())
}

fn worst(pods: &[&Pod]) -> Tone {
    pods.iter().map(|it| it.status.tone).max().unwrap_or(Tone::Good)
}

/// Only Deployments and CronJobs have objects between themselves and their pods.
fn owners(workload: &ObjectKey, pods: &[&Pod]) -> Markup {
    if !matches!(workload.kind.as_str(), "Deployment" | "CronJob") {
        return leaves(pods.to_vec());
    }
    let mut owners = BTreeMap::<_, Vec<&Pod>>::new();
    for pod in pods {
        owners.entry(&pod.owner).or_default().push(pod);
    }
    let mut owners = Vec::from_iter(owners);
    owners.sort_by(|a, b| b.1[0].created.cmp(&a.1[0].created));
    let rest: Vec<&Pod> =
        owners.split_off(owners.len().min(MAX_OWNERS)).into_iter().flat_map(|it| it.1).collect();
    html! {
        @for ((kind, name), pods) in owners {
            @let key = ObjectKey {
                kind: kind.clone(),
                name: format!("{name}.{}", pods[0].cluster),
                ..workload.clone()
            };
            @let images: Vec<String> = pods[0]
                .images
                .iter()
                .map(|it| short_image(it))
                .collect();
            (Branch {
                name: name.clone(),
                ..Branch::of(&key)
            }
                .described(worst(&pods), images.join("\n"))
                .with(leaves(pods)))
        }
        (leaves(rest))
    }
}

fn leaves(mut pods: Vec<&Pod>) -> Markup {
    pods.sort_by_key(|it| it.status.tone.rank());
    let Some(first) = pods.first() else { return Markup::default() };
    html! {
        li {
            div.leaves {
                small { (count(pods.len(), "pod")) }
                @for pod in pods.iter().take(MAX_PODS) {
                    // A pod's name starts with its owner's name, which the box on the left shows.
                    @let suffix = pod
                        .name()
                        .strip_prefix(&format!("{}-", pod.owner.1))
                        .filter(|it| 5 <= it.len());
                    a   .chip
                        .status
                        .(pod.status.tone.class())
                        href=(link::to(&pod.key))
                        title={ "Pod " (pod.name()) }
                    {
                        code { (suffix.unwrap_or(pod.name())) }
                        @if pod.status.tone != Tone::Good { (pod.status.text) }
                    }
                }
                @if MAX_PODS < pods.len() {
                    a.chip href=(link::query(&[("tab", "pods"), ("cluster", &first.cluster)])) {
                        (pods.len() - MAX_PODS)
                        " more"
                    }
                }
                @if !first.message.is_empty() {
                    small.message { (first.message) }
                }
            }
        }
    }
}
