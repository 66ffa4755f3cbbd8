//! The last levels of a resource tree: the owners of a workload's pods on one cluster, and the pods.

use std::collections::BTreeMap;

use kogge_model::{ObjectKey, text::count};
use maud::{Markup, html};

use crate::{
    link,
    rows::{Pod, Tone},
    ui::{parts::short_image, tree::Branch},
};

const MAX_OWNERS: usize = 4;
const MAX_PODS: usize = 12;

pub fn worst(pods: &[&Pod]) -> Tone {
    pods.iter().map(|it| it.status.tone).max().unwrap_or(Tone::Good)
}

/// Only Deployments and CronJobs have objects between themselves and their pods.
pub fn owners(workload: &ObjectKey, pods: &[&Pod]) -> Markup {
    if !matches!(workload.kind.as_str(), "Deployment" | "CronJob") {
        return leaves(pods.to_vec());
    }
    let mut owners = BTreeMap::<_, Vec<&Pod>>::new();
    for pod in pods {
        owners.entry(&pod.owner).or_default().push(pod);
    }
    let mut owners = Vec::from_iter(owners);
    owners.sort_by(|(_, a), (_, b)| b[0].created.cmp(&a[0].created));
    let rest: Vec<&Pod> = owners
        .split_off(owners.len().min(MAX_OWNERS))
        .into_iter()
        .flat_map(|(_, owned)| owned)
        .collect();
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
                    @let (_, owner_name) = &pod.owner;
                    @let suffix = pod
                        .name()
                        .strip_prefix(&format!("{owner_name}-"))
                        .filter(|it| it.len() >= 5);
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
                @if pods.len() > MAX_PODS {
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
