//! The events of an object, of its copies on the clusters, and of its pods and their owners.

use std::collections::HashSet;

use kogge_model::{Resource, command};
use maud::Markup;

use super::Subject;
use crate::{
    data::{Query, Visit},
    problem::{Optional as _, Result},
    rows::{Event, Tone},
    text::{self, matches},
    ui::{parts, tables},
};

pub(super) async fn tab(visit: &Visit, subject: &Subject) -> Result<(String, Markup)> {
    // Events of cluster-scoped objects are in the namespace `default`.
    let namespace =
        if subject.key.namespace.is_empty() { "default" } else { &subject.key.namespace };
    let command =
        command!("kubectl events {} | grep -Fe {}", text::scope(namespace), subject.key.name)
            .into();
    let query = Query::all(Resource::events()).namespace(namespace);
    let Some(mut events) = visit.list_or_later::<Event>(query).await? else {
        return Ok((command, parts::card("Events", parts::status(Tone::Busy, "Loading…"), "")));
    };
    let pods = if subject.is_workload() { subject.pods(visit).await.optional()? } else { None };
    let owners: HashSet<&str> = pods.iter().flatten().map(|it| it.owner.1.as_str()).collect();
    let names: HashSet<&str> = pods.iter().flatten().map(|it| it.name()).collect();
    let is_related = |event: &Event| {
        let name = event.subject_name();
        let parent = name.rsplit_once('-').map_or("", |it| it.0);
        match (event.subject.kind.as_str(), subject.key.kind.as_str()) {
            (kind, own) if kind == own => {
                [name, &event.subject.name].contains(&subject.key.name.as_str())
            }
            // A ReplicaSet reports why it has no pod.
            ("ReplicaSet", "Deployment") | ("Job", "CronJob") => parent == subject.key.name,
            ("Pod", _) => owners.contains(parent) || names.contains(name),
            _ => false,
        }
    };
    let clusters =
        if subject.cluster.is_empty() { visit.param("cluster") } else { &subject.cluster };
    events.retain(|it| is_related(it) && matches(clusters, &it.cluster));
    Event::sort(&mut events);
    Ok((command, tables::events(visit, &events)))
}
