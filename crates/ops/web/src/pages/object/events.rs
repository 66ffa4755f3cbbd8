//! The events of an object, of its copies on the clusters, and of its pods and their owners.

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
    let names = Event::pod_names(pods.as_deref().unwrap_or_default());
    let clusters =
        if subject.cluster.is_empty() { visit.param("cluster") } else { &subject.cluster };
    events.retain(|it| it.concerns(&subject.key, &names) && matches(clusters, &it.cluster));
    Event::sort(&mut events);
    Ok((command, tables::events(visit, &events)))
}
