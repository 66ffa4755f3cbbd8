//! The resource tree of a workload: its clusters, the owners of its pods there, and the pods.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::text::count;
use maud::{Markup, html};

use super::Subject;
use crate::{
    data::Visit,
    link,
    pages::pod_tree::{owners, worst},
    rows::{Pod, Share, Tone},
    text::natural,
    ui::{Paged, parts, tree::Branch},
};

const MAX_CLUSTERS: usize = 6;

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
    clusters.sort_by_key(|(tone, name, _)| (tone.rank(), natural(name)));
    let Some(overall) = clusters.iter().map(|(tone, ..)| *tone).max() else {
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
