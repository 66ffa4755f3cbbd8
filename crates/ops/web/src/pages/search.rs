//! Finds objects by name, on the hub and in the clusters. The dialog of Ctrl-K shows this page.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::{
    ObjectKey, Resource, command,
    shell::Command,
    text::{count, list},
};
use maud::{Markup, html};

use crate::{
    data::{
        Visit, api,
        index::{self, Index, Name, Names},
    },
    kinds, link,
    problem::{Optional as _, Result},
    rows::{Cluster, Tone, Workload},
    text::{contains_all, matches},
    ui::{Page, form, parts},
};

const MAX_RESULTS: usize = 40;

/// A search without a kind lists about sixty kinds in each cluster.
const MAX_CLUSTERS_FOR_ALL_KINDS: usize = 10;

/// The parts of `cm/core dns @eu-*`.
#[derive(Debug, Default, PartialEq)]
struct Terms<'a> {
    kind: &'a str,
    clusters: &'a str,
    words: String,
}

/// The order of a result, then its name, namespace and kind.
type Rank<'a> = (u8, &'a str, &'a str, &'a str, &'a str);

/// The objects that match, each with the places that have it.
type Results<'a> = BTreeMap<Rank<'a>, Vec<&'a str>>;

pub async fn page(visit: &Visit) -> Result<Page> {
    let terms = Terms::parse(visit.param("q"));
    let results = if terms == Terms::default() { hints() } else { search(visit, &terms).await? };
    let body = html! {
        (form::filter(
            visit,
            &[],
            form::text(visit, "q", "Search any object in any cluster"),
        ))
        div #results.card { (results) }
    };
    let kind = if terms.kind.is_empty() { "all" } else { terms.kind };
    let greps = terms.words.split_whitespace().map(|it| command!(" | grep -iFe {}", it));
    let command = command!("kubectl get -A -- {}{}", kind, greps.collect::<Command>()).to_string();
    Ok(Page::new("Search", command, body))
}

impl<'a> Terms<'a> {
    fn parse(text: &'a str) -> Self {
        let mut terms = Self::default();
        let mut words = Vec::new();
        for word in text.split_whitespace().take(10) {
            if let Some(clusters) = word.strip_prefix('@') {
                terms.clusters = clusters;
            } else if let Some((kind, name)) = word.split_once('/') {
                terms.kind = kind;
                words.push(name);
            } else {
                words.push(word);
            }
        }
        Self { words: words.join(" ").trim().to_owned(), ..terms }
    }

    /// Returns the order of an object in the results, if it matches. `place` is empty for the hub.
    fn rank(&self, resource: &Resource, found: &Name, place: &str) -> Option<u8> {
        let is_viewed = index::is_in_fleet_view(resource);
        let cluster =
            found.name.rsplit_once('.').filter(|_| is_viewed).map_or(place, |(_, cluster)| cluster);
        if !matches(self.clusters, cluster)
            || !contains_all(&self.words, &[&found.name, &found.namespace, &resource.kind])
        {
            return None;
        }
        let closeness = if found.name == self.words {
            0
        } else if contains_all(&self.words, &[&found.name]) {
            1
        } else {
            2
        };
        Some(closeness * 2 + u8::from(is_viewed))
    }
}

async fn search(visit: &Visit, terms: &Terms<'_>) -> Result<Markup> {
    let known = Cluster::all(visit).await.optional()?.unwrap_or_default();
    let mut clusters: Vec<String> = known.iter().map(|it| it.name.clone()).collect();
    clusters.retain(|it| matches(terms.clusters, it));
    let kind = match terms.kind {
        "" => None,
        name => api::with_timeout(async { Ok(visit.client().resource_named(name).await?) }).await?,
    };
    let is_too_wide = terms.kind.is_empty() && clusters.len() > MAX_CLUSTERS_FOR_ALL_KINDS;
    if is_too_wide || kind.as_ref().is_some_and(index::is_in_fleet_view) {
        clusters.clear();
    }
    let (hub, clusters) =
        tokio::try_join!(index::of_hub(visit), index::of_clusters(visit, clusters, terms.kind))?;
    let of_instances = of_instances(visit).await?;
    let (results, has_more) = best(terms, kind.as_ref(), [&hub, &of_instances, &clusters]);
    let nothing = match kind {
        None if !terms.kind.is_empty() => {
            "No object matches. The word before a slash must be a kind."
        }
        _ if known.is_empty() => "No object matches. To add a namespace, enter it under Workloads.",
        _ => "No object matches.",
    };
    let failed: Vec<_> = hub
        .places
        .iter()
        .chain(&clusters.places)
        .filter_map(|(name, lists)| Some((place(name), lists.as_ref().err()?)))
        .collect();
    Ok(html! {
        ul.results {
            @for (rank, places) in &results { (result(rank, places)) }
        }
        @if !hub.is_complete || !clusters.is_complete {
            footer { (parts::status(Tone::Busy, "Searching…")) }
        } @else if results.is_empty() { (parts::empty(nothing, "")) }
        @if has_more {
            footer { "These are the first " (MAX_RESULTS) " results." }
        }
        @if is_too_wide {
            footer {
                p {
                    "This covers the hub, workloads, pods and nodes. "
                    "For other objects of clusters, add a kind or a cluster: "
                    code { "cm/name" }
                    " or "
                    code { "@cluster" }
                }
            }
        }
        @if let Some((_, problem)) = failed.first() {
            @let names: Vec<&str> = failed.iter().map(|(name, _)| *name).collect();
            (parts::notice(
                Tone::Warn,
                format!(
                    "could not search {}: {}",
                    list(&names, 3),
                    problem.message,
                ),
            ))
        }
    })
}

/// The workloads of instances count as objects of the hub, as templates do.
async fn of_instances(visit: &Visit) -> Result<Index> {
    let all = Workload::of_instances(visit, "", None).await?;
    let names = |resource: Resource| {
        let keys = all.iter().map(Workload::key).filter(|it| kinds::is(it, &resource));
        let objects =
            keys.map(|it| Name { namespace: it.namespace.clone(), name: it.name.clone() });
        Names { objects: objects.collect(), resource }
    };
    let mut index = Index::default();
    index.places.insert(String::new(), Ok(Arc::new(kinds::workloads().map(names).into())));
    Ok(index)
}

/// Returns the first results, and whether there are more. `kind` is the hub's kind for the terms.
fn best<'a>(
    terms: &Terms<'_>,
    kind: Option<&Resource>,
    indexes: [&'a Index; 3],
) -> (Results<'a>, bool) {
    let mut results = Results::new();
    let mut has_more = false;
    for (place, lists) in indexes.iter().flat_map(|it| &it.places) {
        let is_kind = |own: &Resource| {
            kind.is_some_and(|it| (&it.group, &it.kind) == (&own.group, &own.kind))
        };
        let is_wanted = |it| terms.kind.is_empty() || !place.is_empty() || is_kind(it);
        for list in lists.iter().flat_map(|it| it.iter()).filter(|it| is_wanted(&it.resource)) {
            let Resource { kind, group, .. } = &list.resource;
            for it in &list.objects {
                let Some(rank) = terms.rank(&list.resource, it, place) else { continue };
                let places =
                    results.entry((rank, &it.name, &it.namespace, kind, group)).or_default();
                places.push(place);
                places.dedup();
                if results.len() > MAX_RESULTS {
                    results.pop_last();
                    has_more = true;
                }
            }
        }
    }
    (results, has_more)
}

fn result(&(_, name, namespace, kind, group): &Rank<'_>, places: &[&str]) -> Markup {
    let key = ObjectKey::new(group, kind, namespace, name);
    let to =
        |place: &str| if place.is_empty() { link::to(&key) } else { link::on_cluster(&key, place) };
    let (first, copies) = places.split_first().unwrap_or((&"", &[]));
    html! {
        li {
            a.result href=(to(first)) {
                small { (kind) }
                b { (name) }
                span.muted {
                    (namespace)
                    @if !first.is_empty() { " on " (first) }
                }
            }
            @if !kinds::is_workload(&key) || !first.is_empty() {
                @for it in copies.iter().take(2) {
                    a.chip href=(to(it)) { (it) }
                }
                @if copies.len() > 2 {
                    small { "+" (copies.len() - 2) }
                }
            } @else if !copies.is_empty() {
                small { (count(copies.len(), "cluster")) }
            }
        }
    }
}

fn place(cluster: &str) -> &str {
    if cluster.is_empty() { "the hub" } else { cluster }
}

fn hints() -> Markup {
    let hints = [
        ("web shop", "Words in a name, a namespace or a kind"),
        ("cm/dns", "One kind, with a name that kubectl accepts"),
        ("web @eu-*", "Only in these clusters"),
    ];
    parts::details(&hints.map(|(label, hint)| (label, hint.to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_have_a_kind_clusters_and_words() {
        let want = Terms { kind: "cm", clusters: "eu-*", words: "core dns".into() };
        assert_eq!(Terms::parse(" cm/core @eu-* dns"), want);
    }

    #[test]
    fn pod_is_in_the_cluster_of_its_name() {
        let pod = Name { namespace: "shop".into(), name: "web-1.eu-1".into() };
        let rank = |text| Terms::parse(text).rank(&Resource::pods(), &pod, "");
        assert_eq!(["WEB @eu-*", "shop pod", "web @us-*"].map(rank), [Some(3), Some(5), None]);
    }
}
