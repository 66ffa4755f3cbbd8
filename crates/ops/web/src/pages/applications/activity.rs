//! The logs, the events and the history of an application.

use std::collections::BTreeSet;

use kogge_model::{ObjectKey, Resource};
use maud::{Markup, html};

use super::subject::{MAX_NAMESPACES, Subject};
use crate::{
    data::{Query, Visit},
    pages::{
        commits::{self, Entry},
        logs,
    },
    problem::{Optional as _, Result},
    rows::{Event, Tone, Workload},
    text::matches,
    ui::{Paged, form, parts, tables},
};

/// Shows one workload at a time, by default the worst one.
pub(super) async fn logs(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let id = |it: &Workload| format!("{}/{}/{}", it.key().kind, it.key().namespace, it.key().name);
    let all = &subject.workloads;
    let chosen = all.iter().find(|it| id(it) == visit.param("workload")).or(all.first());
    let mut pods = subject.pods(visit, &[]).await?;
    pods.retain(|pod| chosen.is_some_and(|it| pod.belongs_to(it.key())));
    let containers = pods.first().map_or(&[][..], |it| &it.containers);
    let container = containers.iter().find(|it| *it == visit.param("container"));
    let container = container.or(containers.first()).map_or("", String::as_str);
    let options: Vec<_> = all.iter().take(200).map(|it| (id(it), &it.key().name)).collect();
    let choice = html! {
        @if options.len() > 1 {
            (form::select("workload", "Workload", &chosen.map(id).unwrap_or_default(), &options))
        }
    };
    logs::card(visit, &pods, container, &choice).await
}

/// The events of the owners and the rollout on the hub, and those of the workloads and their pods.
pub(super) async fn events(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let is_shown = |cluster: &str| matches(visit.param("cluster"), cluster);
    let owners =
        subject.owners.iter().filter(|owner| owner.state().is_none_or(|it| is_shown(&it.name)));
    let on_hub: BTreeSet<&ObjectKey> = owners
        .map(|it| &it.key)
        .chain(subject.application.rollout.iter().map(|it| &it.key))
        .collect();
    let mut namespaces = subject.namespaces();
    let homes: BTreeSet<&str> = on_hub.iter().map(|it| it.namespace.as_str()).collect();
    namespaces.extend(homes.into_iter().filter(|it| !it.is_empty()).take(MAX_NAMESPACES));
    let mut events = Vec::new();
    for namespace in namespaces {
        let query = Query::all(Resource::events()).namespace(namespace);
        match visit.list_or_later::<Event>(query).await.optional()? {
            Some(None) => {
                return Ok(parts::card("Events", parts::status(Tone::Busy, "Loading…"), ""));
            }
            listed => events.extend(listed.flatten().unwrap_or_default()),
        }
    }
    let pods = Event::pod_names(&subject.pods(visit, &[]).await?);
    events.retain(|event| {
        let is_about = |it: &Workload| {
            it.key().namespace == event.subject.namespace && event.concerns(it.key(), &pods)
        };
        on_hub.contains(&event.subject)
            || is_shown(&event.cluster) && subject.workloads.iter().any(is_about)
    });
    Event::sort(&mut events);
    Ok(tables::events(visit, &events))
}

/// Instances that have done the same share an entry.
pub(super) fn history(visit: &Visit, subject: &Subject<'_>) -> Markup {
    let mut entries: Vec<Entry<'_>> = Vec::new();
    for owner in &subject.rows {
        let place = owner.cluster.as_deref().unwrap_or("the hub");
        if owner.cluster.is_some() && !matches(visit.param("cluster"), place) {
            continue;
        }
        for commit in &owner.commits {
            match entries
                .iter_mut()
                .find(|it| it.commit.is_like(commit) && !it.places.contains(&place))
            {
                Some(known) => known.places.push(place),
                None => entries.push(Entry { owner, commit, places: vec![place] }),
            }
        }
    }
    entries.sort_by(|a, b| b.commit.time.cmp(&a.commit.time));
    let page = Paged::of(&visit.params, "entries", &entries, 15);
    parts::card("History", &page, commits::list(visit, subject.catalog, page.items))
}
