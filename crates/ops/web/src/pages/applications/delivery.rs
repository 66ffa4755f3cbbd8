//! The way of a change: from the source through the stages of a rollout.

use kogge_api::kind::HELM_RELEASE;
use maud::{Markup, html};

use super::{subject::Subject, versions};
use crate::{
    data::{Row as _, Visit},
    link,
    pages::rollouts::stages,
    problem::{Optional as _, Result},
    rows::{GitObject, Tone},
    ui::{parts, tree::Branch},
};

/// Empty for a user who may not read the owners.
pub(super) async fn card(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    // The path of a parent still has its variables.
    let Some(row) = subject.rows.iter().max_by_key(|it| it.cluster.is_some()) else {
        return Ok(Markup::default());
    };
    let source = match &row.source {
        Some(key) => visit.get(key).await.optional()?.map(|it| GitObject::of(&it)),
        None => None,
    };
    let mut steps = vec![source_step(subject, row, source.as_ref())];
    let all = Vec::from_iter(&subject.application.clusters);
    if let Some(rollout) = subject.rollout() {
        steps.extend(stages::steps(subject.catalog, rollout, row.source.as_ref(), &all));
    } else {
        let status = &subject.application.status;
        let lines = [vec![status.text.clone()], versions(&all)].concat();
        steps
            .push(Branch::new("No stages", "All at once").described(status.tone, lines.join("\n")));
    }
    let body = html! {
        ol.pipeline { @for it in &steps { (it) } }
        @if let Some(it) = source.as_ref().filter(|it| it.status.tone == Tone::Bad) {
            (parts::notice(Tone::Bad, &it.message))
        }
        // A wait for an approval has a card of its own.
        @if let Some(it) = subject.rollout().filter(|it| it.holds.is_empty()) { (stages::notices(it, &all)) }
    };
    Ok(parts::card("Delivery", related(subject), body))
}

/// The newest commit, or the version of a chart from a repository of charts.
fn source_step(subject: &Subject<'_>, owner: &GitObject, source: Option<&GitObject>) -> Branch {
    let is_release = HELM_RELEASE.matches(&owner.key);
    let Some(source) = source else {
        let kind = if is_release { "Chart" } else { "Path" };
        let newest = subject.rollout().and_then(|it| it.status.commit_of(it.status.revision));
        let detail = newest.map_or_else(|| owner.revisions(), ToString::to_string);
        return Branch { detail, ..Branch::new(kind, &owner.location) };
    };
    let title = match subject.commit(&source.revision) {
        Some(it) => Some(format!("{} ({})", it.subject, it.author)),
        None => subject.title(&source.revision).map(str::to_owned),
    };
    let chart = is_release.then(|| format!("chart {}", owner.location));
    let step = Branch::of(&source.key).described(source.status.tone, source.revisions());
    Branch { notes: title.into_iter().chain(chart).collect(), ..step }
}

/// Links to the application that delivers this one, and to the rollout.
fn related(subject: &Subject<'_>) -> Markup {
    let application = &subject.application;
    let writer = application.owners.first().and_then(|first| {
        let is_own = first.application == application.key;
        if is_own { subject.catalog.writers(first).next() } else { Some(&**first) }
    });
    html! {
        @if let Some(it) = writer {
            a.chip href=(link::application(&it.application)) {
                small { "Part of" }
                (it.application.name)
            }
        }
        @if let Some(it) = subject.rollout() {
            a.chip href=(link::to(&it.key)) {
                small { "Rollout" }
                (it.key.name)
            }
        }
    }
}
