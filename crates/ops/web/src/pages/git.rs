//! Repositories, Kustomizations, HelmReleases, and the changes of each commit.

use std::sync::Arc;

use kogge_api::kind;
use kogge_model::{ObjectKey, command};
use kogge_sync::inventory::Id;
use kogge_why::instances;
use maud::{Markup, html};
use serde_json::Value;

use super::{
    commits::{self, Entry, link_on_cluster},
    holds,
};
use crate::{
    actions::{self, Action},
    data::{Query, Row as _, Rows, Visit},
    kinds, link,
    problem::{Optional as _, Result},
    rows::{Binding, Catalog, GitObject, Hold, Owner, Tone},
    text::{self, contains_all},
    ui::{
        Page, Paged, Section, form,
        parts::{self, card},
        tables,
        tabs::View,
        tree::Branch,
    },
};

pub async fn list(visit: &Visit) -> Result<Page> {
    let (kustomizations, mut repositories, registries) = tokio::try_join!(
        matching(visit, kind::KUSTOMIZATION.resource()),
        matching(visit, kind::GIT_REPOSITORY.resource()),
        matching(visit, kind::OCI_REPOSITORY.resource())
    )?;
    repositories.extend(registries);
    repositories.sort_by_key(|it| it.status.tone.rank());
    let catalog = Catalog::read(visit).await?;
    let holds: Vec<Hold> = kustomizations.iter().flat_map(|it| it.holds.clone()).collect();
    let mut latest: Vec<_> = kustomizations
        .iter()
        .flat_map(|owner| owner.commits.iter().map(|it| Entry::new(owner, it)))
        .collect();
    latest.retain(|it| it.commit.changes().next().is_some() || it.commit.status.tone.is_problem());
    latest.sort_by(|a, b| b.commit.time.cmp(&a.commit.time));
    latest.truncate(5);
    let held = holds::card(visit, &holds).await?;
    let kustomizations = table(visit, &catalog, "Kustomizations", "Path", &kustomizations).await?;
    let repositories = table(visit, &catalog, "Repositories", "URL", &repositories).await?;
    let mut generated = matching(visit, kind::ARTIFACT_GENERATOR.resource()).await?;
    generated.extend(matching(visit, kind::EXTERNAL_ARTIFACT.resource()).await?);
    let artifacts = table(visit, &catalog, "Artifacts", "Made from", &generated).await?;
    let body = html! {
        (form::filter(visit, &[], form::text(visit, "q", "Name, path or status")))
        (held)
        (kustomizations)
        (repositories)
        @if !generated.is_empty() { (artifacts) }
        @if !latest.is_empty() { (card("Latest changes", "", commits::list(visit, &catalog, &latest))) }
    };
    let scope = super::scope(visit, kind::KUSTOMIZATION).await?;
    let command = command!("kubectl get gitrepo,ocirepo,kustomizations {}", scope);
    Ok(View::Git.page(visit, command.into(), &body))
}

pub async fn releases(visit: &Visit) -> Result<Page> {
    let all = matching(visit, kind::HELM_RELEASE.resource()).await?;
    let catalog = Catalog::read(visit).await?;
    let releases = table(visit, &catalog, "HelmReleases", "Chart", &all).await?;
    let body = html! { (form::filter(visit, &[], form::text(visit, "q", "Name, chart or status"))) (releases) };
    let scope = super::scope(visit, kind::HELM_RELEASE).await?;
    let command = command!("kubectl get helmreleases {}", scope);
    Ok(View::Releases.page(visit, command.into(), &body))
}

async fn matching(visit: &Visit, resource: kogge_model::Resource) -> Result<Rows<GitObject>> {
    let mut all: Rows<GitObject> = visit.visible(Query::all(resource)).await?;
    all.retain(|row| {
        contains_all(
            visit.param("q"),
            &[&row.key.name, &row.key.namespace, &row.location, &row.status.text],
        )
    });
    all.sort_by_key(|it| it.status.tone.rank());
    Ok(all)
}

async fn table(
    visit: &Visit,
    catalog: &Catalog,
    title: &str,
    location: &str,
    all: &[Arc<GitObject>],
) -> Result<Markup> {
    if all.is_empty() {
        return Ok(card(title, "", parts::empty(&format!("No {title} are visible."), "")));
    }
    let name = title.to_lowercase();
    // A parent repeats the state of its instances, so only a search shows both.
    let has_parent = |row: &GitObject| {
        let parent = catalog.owner(&row.key).and_then(|it| catalog.owner(&it.application));
        row.cluster.is_some() && parent.is_some() && visit.param("q").is_empty()
    };
    let all: Vec<_> = all.iter().filter(|it| !has_parent(it)).collect();
    let page = Paged::of(&visit.params, &name, &all, 15);
    let mut rows = Vec::new();
    for it in page.items {
        let buttons = buttons(visit, it).await?;
        // "Synced" would hide that a change waits for its stage, or was undone.
        let change = catalog.application(&it.key).and_then(|it| it.change);
        let change = change.filter(|_| !it.status.tone.is_problem() && !it.is_suspended);
        rows.push(html! {
            tr {
                td {
                    (parts::object_link(&it.key))
                    small { (it.key.namespace) }
                }
                td {
                    (change.as_ref().unwrap_or(&it.status))
                    @if it.status.tone == Tone::Bad {
                        small.message { (text::shorten(&it.message, 200)) }
                    }
                }
                td.message {
                    code { (it.location) }
                    @if let Some(source) = &it.source {
                        small { "in " (source.name) }
                    }
                }
                td.wrap {
                    code { (it.revisions()) }
                }
                td {
                    div.buttons { (buttons) }
                }
            }
        });
    }
    let rows = html! {
        @for it in rows { (it) }
    };
    let table = parts::table(["Name", "Status", location, "Revision", "Actions"], rows);
    Ok(card(title, &page, html! { div.sources { (table) } }))
}

pub async fn buttons(visit: &Visit, row: &GitObject) -> Result<Markup> {
    let offered: &[Action] =
        if row.is_suspended { &[Action::Resume] } else { &[Action::Sync, Action::Suspend] };
    actions::buttons(visit, &row.key, offered).await
}

/// Empty for a source.
pub fn application_button(object: &Value) -> Markup {
    html! {
        @if kinds::is_owner(&ObjectKey::of(object)) {
            a.button href=(link::application(&Owner::of(object).application)) { "Application" }
        }
    }
}

pub async fn page(visit: &Visit, namespace: &str, name: &str) -> Result<Page> {
    let object = visit.get(&kind::KUSTOMIZATION.key(namespace, name)).await?;
    let row = GitObject::of(&object);
    let source = match &row.source {
        Some(key) => visit.get(key).await.optional()?.map(|it| GitObject::of(&it)),
        None => None,
    };
    let catalog = Catalog::read(visit).await?;
    let held = holds::card(visit, &row.holds).await?;
    let buttons = buttons(visit, &row).await?;
    let mut inventory = GitObject::inventory(&object);
    inventory.sort_by_key(|it| !kinds::is_workload(it));
    let objects = Paged::of(&visit.params, "objects", &inventory, 30);
    let leaves = leaves(visit, &row, &object, objects.items).await?;
    let history: Vec<_> = row.commits.iter().map(|it| Entry::new(&row, it)).collect();
    let body = html! {
        (held)
        @for failed in source.iter().chain([&row]).filter(|it| it.status.tone == Tone::Bad) {
            (parts::notice(Tone::Bad, &failed.message))
        }
        @if instances::is_parent(&object) {
            (parts::notice(Tone::Idle, html! {
                "It has an instance for each cluster. See "
                a href=(link::application(&row.key)) { "the application" }
                "."
            }))
        } @else {
            @let title = format!("From Git to {}", row.cluster.as_deref().unwrap_or("the hub"));
            (card(&title, &objects, flow(source.as_ref(), &row, &leaves)))
            (card("Commits", "", commits::list(visit, &catalog, &history)))
        }
        (tables::conditions(visit, &object))
    };
    Ok(Page {
        section: Some(Section::APPLICATIONS),
        breadcrumbs: html! {
            span { (namespace) }
            span { "Kustomization" }
        },
        lead: html! {
            (row.status)
            " "
            code { (row.revisions()) }
        },
        buttons: html! {
            (buttons)
            (application_button(&object))
            a.button href=(link::tab(&row.key, "yaml")) { "YAML" }
        },
        ..Page::new(
            name,
            command!("kubectl describe kustomization/{} {}", name, text::scope(namespace))
                .to_string(),
            body,
        )
    })
}

/// The objects of a Kustomization or a release, each with its health on the clusters.
pub async fn leaves(
    visit: &Visit,
    kustomization: &GitObject,
    stored: &Value,
    objects: &[ObjectKey],
) -> Result<Markup> {
    let mut chips = Vec::new();
    for key in objects {
        let (status, link) = if let Some(link) = link_on_cluster(kustomization, key) {
            let found = instances::health_of(stored, &Id::of_key(key).to_string());
            (
                found.map(|it| instances::object_on("", &key.kind, Some(it), "").state.into()),
                Some(link),
            )
        } else if kinds::is_owner(key) {
            let found = visit.get(key).await.optional()?;
            let link = found.as_ref().map(|it| link::application(&Owner::of(it).application));
            (found.map(|it| GitObject::of(&it).status), link)
        } else {
            let binding = Binding::find(visit, key).await.optional()?.flatten();
            (binding.map(|it| it.status()), visit.link_to(key).await)
        };
        chips.push(html! {
            a.chip.status.(status.as_ref().map_or(Tone::Idle, |it| it.tone).class()) href=[link] {
                small { (key.kind) }
                (key.name)
                @if let Some(it) = status.filter(|it| it.tone != Tone::Good) { ": " (it.text) }
            }
        });
    }
    Ok(html! {
        @if !chips.is_empty() {
            li {
                div.leaves {
                    @for it in chips { (it) }
                }
            }
        }
    })
}

fn flow(source: Option<&GitObject>, kustomization: &GitObject, leaves: &Markup) -> Markup {
    let branch = |row: &GitObject| {
        let detail = format!("{} {}\n{}", row.status.text, row.revisions(), row.location);
        Branch::of(&row.key).described(row.status.tone, detail)
    };
    let applied = Branch { link: None, ..branch(kustomization) }.with(leaves);
    match source {
        Some(source) => branch(source).with(applied).root(),
        None => applied.root(),
    }
}
