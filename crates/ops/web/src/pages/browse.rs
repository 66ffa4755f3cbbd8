//! The objects of any kind, on the hub or on one cluster.

use std::{collections::BTreeMap, time::Duration};

use kogge_model::{Resource, command, text::suggestion};
use maud::html;

use super::lists::Listing;
use crate::{
    data::{Visit, api},
    link,
    problem::{Optional as _, Problem, Result},
    rows::Cluster,
    text::scope,
    ui::{Page, Section, form, parts},
};

const FIRST_KIND: &str = "services";

pub async fn page(visit: &Visit) -> Result<Page> {
    let cluster = link::checked_name("on", cluster(visit))?;
    let namespace = link::checked_name("namespace", visit.param("namespace"))?;
    let wanted = kind(visit);
    let clusters = Cluster::all(visit).await.optional()?.unwrap_or_default();
    // The form stays if a cluster does not answer, so that the user can choose another.
    let kinds = kinds(visit, cluster).await;
    let is_short = kinds.as_ref().is_ok_and(|it| !it.contains_key(wanted));
    let full = if is_short { full_name(visit, cluster, wanted).await } else { None };
    let wanted = full.as_deref().unwrap_or(wanted);
    let resource = kinds.as_ref().map_err(Problem::clone).and_then(|all| {
        let hint = || suggestion(wanted, all.keys().map(String::as_str));
        all.get(wanted)
            .ok_or_else(|| Problem::not_found(format!("kind: {wanted:?} is not served{}", hint())))
    });
    let is_namespaced = resource.as_ref().map_or(true, |it| it.namespaced);
    let content = match resource {
        Ok(it) => list(visit, it, cluster, namespace).await,
        Err(problem) => Err(problem),
    };
    let places = clusters.iter().map(|it| (it.name.as_str(), it.name.as_str()));
    let hub = visit.trial().is_none().then_some(("", "The hub"));
    let places: Vec<_> = hub.into_iter().chain(places).collect();
    let mut names: Vec<_> =
        kinds.iter().flatten().map(|(name, _)| (name.as_str(), name.as_str())).collect();
    if !names.contains(&(wanted, wanted)) {
        names.push((wanted, wanted));
    }
    let fields = html! {
        (form::select("on", "Cluster", cluster, &places))
        (form::select("kind", "Kind", wanted, &names))
        (form::text(visit, "namespace", "Namespace"))
        (form::text(visit, "q", "Name or value"))
    };
    let body = html! { (form::filter(visit, &[], fields)) (content.unwrap_or_else(|it| parts::problem(&it))) };
    let context =
        if cluster.is_empty() { command!("") } else { command!(" --context={}", cluster) };
    let get = command!("kubectl{} get {}", context, wanted);
    let command = if is_namespaced { command!("{} {}", get, scope(namespace)) } else { get };
    Ok(Page::of_section(Section::BROWSE, command.to_string(), body))
}

/// The chosen cluster. The default is the hub, or in a trial the first context.
pub(super) fn cluster(visit: &Visit) -> &str {
    match visit.param("on") {
        "" => visit.trial().and_then(|it| it.clusters().next()).map_or("", |it| &it.name),
        chosen => chosen,
    }
}

pub(super) fn kind(visit: &Visit) -> &str {
    Some(visit.param("kind")).filter(|it| !it.is_empty()).unwrap_or(FIRST_KIND)
}

/// The preferred version of each kind, by names such as `deployments.apps`.
async fn kinds(visit: &Visit, cluster: &str) -> Result<BTreeMap<String, Resource>> {
    let client = visit.client_of(cluster);
    let discover = move || {
        let client = client.clone();
        async move { api::with_timeout(async { Ok(client.discover().await?) }).await }
    };
    let all: Vec<Resource> =
        visit.polled(format!("kinds of {cluster}"), Duration::from_secs(30), discover).await?;
    Ok(all.into_iter().rev().map(|it| (name(&it), it)).collect())
}

fn name(resource: &Resource) -> String {
    format!("{}.{}", resource.plural, resource.group).trim_end_matches('.').to_owned()
}

/// Resolves a name such as `svc`.
async fn full_name(visit: &Visit, cluster: &str, short: &str) -> Option<String> {
    let found =
        api::with_timeout(async { Ok(visit.client_of(cluster).resource_named(short).await?) });
    found.await.ok()?.as_ref().map(name)
}

async fn list(
    visit: &Visit,
    resource: &Resource,
    cluster: &str,
    namespace: &str,
) -> Result<maud::Markup> {
    let namespace = if resource.namespaced { namespace } else { "" };
    let mut namespaces = Vec::new();
    if cluster.is_empty() && namespace.is_empty() {
        namespaces = visit.namespaces(resource).await?;
    }
    if namespaces.is_empty() {
        namespaces.push(namespace.to_owned());
    }
    let card = Listing { resource, cluster, namespaces }.card(visit).await?;
    Ok(card.unwrap_or_else(|| {
        parts::card(&resource.kind, "", parts::empty("No such object is visible.", ""))
    }))
}
