//! The backups of the hub and its clusters, with the text of `kogge backup list`.
//!
//! `setup` has the schedules and locations, and `history` the backups and restores.

mod history;
mod setup;

use kogge_api::{
    kind,
    velero::{GROUP, PREFIX_PER_CLUSTER},
};
use kogge_backup::{
    Backup, Kind, Location, LocationPhase, Object, Protection, ProtectionState, Restore, Schedule,
    Source, protection,
};
use kogge_model::{ObjectKey, command, well_known::SYSTEM_NAMESPACE};
use maud::{Markup, html};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use crate::{
    actions::{self, Action},
    data::{Query, Row, Visit},
    kinds,
    problem::{Optional as _, Result},
    rows::{Cluster, Tone},
    text::{contains_all, natural},
    ui::{Page, Paged, Section, form, parts},
};

/// An object of Velero's kinds. It is `None` if it cannot be read.
#[derive(PartialEq)]
struct Parsed<T>(Option<T>);

impl<Spec, Status> Row for Parsed<Object<Spec, Status>>
where
    Spec: Kind + PartialEq + Send + Sync + 'static,
    Status: Default + Serialize + DeserializeOwned + PartialEq + Send + Sync + 'static,
{
    fn of(object: &Value) -> Self {
        Self(Object::from_value(object).ok())
    }
}

pub async fn page(visit: &Visit) -> Result<Page> {
    let (backups, schedules, locations, restores, clusters) = tokio::join!(
        list::<Backup>(visit, "Backup"),
        list::<Schedule>(visit, "Schedule"),
        list::<Location>(visit, "BackupStorageLocation"),
        list::<Restore>(visit, "Restore"),
        visit.visible::<Cluster>(Query::all(kind::CLUSTER.resource())),
    );
    let backups = backups?;
    let schedules = schedules.optional()?;
    let locations = locations.optional()?;
    let restores = restores.optional()?;
    let clusters = clusters?;
    let managed = clusters.iter().filter(|it| !it.place.is_read_only);
    let mut clusters: Vec<_> = managed.map(|it| it.name.clone()).collect();
    clusters.sort_by(|a, b| natural(a).cmp(&natural(b)));
    let sources =
        protection(&clusters, &backups, schedules.as_deref().unwrap_or_default(), visit.now);
    let is_of_clusters = |it: &Location| it.annotation(PREFIX_PER_CLUSTER).is_some();
    let has_no_location = locations.as_ref().is_some_and(|it| it.iter().all(is_of_clusters));
    let writable = locations.iter().flatten().filter(|it| !it.spec.is_read_only());
    let buttons = match writable.max_by_key(|it| it.spec.default) {
        Some(it) => actions::buttons(visit, &key(it), &[Action::BackUp]).await?,
        None => Markup::default(),
    };
    let may_restore =
        Action::Restore.is_allowed(visit, &kind::BACKUP.key(SYSTEM_NAMESPACE, "")).await?;
    let data = if backups.iter().any(Backup::is_of_volumes) {
        "Only the backups that count PVCs have data of volumes."
    } else {
        "Backups have no data of volumes."
    };
    let body = html! {
        @if backups.iter().all(Backup::is_of_volumes) {
            (first_backup(has_no_location))
        }
        @if !backups.is_empty() {
            (form::filter(visit, &[], form::text(visit, "q", "Name, source or status")))
        }
        @if !(backups.is_empty() && has_no_location) {
            (sources_card(visit, &sources))
            (history::backups(visit, backups, may_restore))
            @if let Some(it) = &restores { (history::restores(visit, it)) }
            @if let Some(it) = &schedules { (setup::schedules(visit, it)) }
            @if let Some(it) = &locations { (setup::locations(visit, it)) }
        }
    };
    let protected = sources.iter().filter(|it| it.state == ProtectionState::Protected).count();
    let is_unavailable = |it: &&Location| it.status.phase == Some(LocationPhase::Unavailable);
    let lead = html! {
        "Protected sources: " (protected) " of " (sources.len()) ". " (data)
        @for it in locations.iter().flatten().filter(is_unavailable) {
            " " (parts::status(Tone::Bad, format!("The location {} is unavailable", it.metadata.name)))
        }
    };
    Ok(Page { lead, buttons, ..Page::of_section(Section::BACKUPS, "kogge backup list", body) })
}

async fn list<T: Clone>(visit: &Visit, kind: &str) -> Result<Vec<T>>
where
    Parsed<T>: Row,
{
    let rows = visit
        .list::<Parsed<T>>(Query::all(kinds::velero(kind)).namespace(SYSTEM_NAMESPACE))
        .await?;
    Ok(rows.iter().filter_map(|it| it.0.clone()).collect())
}

fn first_backup(needs_location: bool) -> Markup {
    let text = "A backup saves the objects of the hub and of each cluster, but no data of volumes.";
    let empty = if needs_location {
        let text =
            format!("{text} Choose a directory on the hub's machine, or s3://BUCKET/PREFIX.");
        parts::empty(&text, "kogge backup create --to DIR")
    } else {
        parts::empty(text, "kogge backup create")
    };
    parts::card("There is no backup of the hub", "", empty)
}

fn sources_card(visit: &Visit, sources: &[Protection]) -> Markup {
    let mut sources: Vec<_> = sources.iter().map(|it| (it, it.cells(visit.now))).collect();
    sources.retain(|(_, cells)| matches(visit, cells));
    sources.sort_by_key(|(source, _)| tone(source.state).rank());
    let page = Paged::of(&visit.params, "sources", &sources, 10);
    let rows = html! {
        @for (it, cells) in page.items {
            tr {
                td { (cells[0]) }
                td { (parts::status(tone(it.state), &cells[1])) }
                td { (cells[2]) }
                td { (cells[3]) }
                td.message {
                    @if it.last_failed.is_some() { (cells[4]) }
                    @if it.state != ProtectionState::Protected {
                        (parts::command(&create_command(&it.source)))
                    }
                }
            }
        }
    };
    table_card("Sources", &page, Protection::COLUMNS, &rows, &[])
}

fn create_command(source: &Source) -> String {
    match source {
        Source::Hub => "kogge backup create --hub-only".to_owned(),
        Source::Cluster(name) => command!("kogge backup create --cluster {}", name).into(),
    }
}

fn tone(state: ProtectionState) -> Tone {
    match state {
        ProtectionState::Protected => Tone::Good,
        ProtectionState::Stale => Tone::Warn,
        ProtectionState::Failing | ProtectionState::Unprotected => Tone::Bad,
    }
}

/// Whether a row has the words of the filter.
fn matches(visit: &Visit, cells: &[String]) -> bool {
    contains_all(visit.param("q"), &cells.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Returns a table with commands below it, or nothing if it has no rows.
fn table_card<'a, T>(
    title: &str,
    page: &Paged<T>,
    headings: impl IntoIterator<Item = &'a str>,
    rows: &Markup,
    commands: &[String],
) -> Markup {
    let body = html! {
        (parts::table(headings, rows))
        @if !commands.is_empty() { div.entry { @for it in commands { (parts::command(it)) } } }
    };
    html! { @if !page.items.is_empty() { (parts::card(title, page, body)) } }
}

fn link<Spec: Kind, Status>(object: &Object<Spec, Status>) -> Markup {
    parts::object_link(&key(object))
}

fn key<Spec: Kind, Status>(object: &Object<Spec, Status>) -> ObjectKey {
    ObjectKey::new(GROUP, Spec::KIND, SYSTEM_NAMESPACE, object.name())
}
