//! The commits that Kustomizations have applied with their changes, and the revisions of releases.

use kogge_api::kind;
use kogge_model::{ObjectKey, text};
use maud::{Markup, html};

use crate::{
    data::Visit,
    link,
    rows::{Catalog, Commit, GitObject, Status, Tone, short_revision},
    ui::parts,
};

const MOST_NAMED: usize = 4;

/// A commit, and the first owner that has applied it in this way.
pub struct Entry<'a> {
    pub owner: &'a GitObject,
    pub commit: &'a Commit,
    /// The clusters of the instances, or the name of the owner.
    pub places: Vec<&'a str>,
}

impl<'a> Entry<'a> {
    pub fn new(owner: &'a GitObject, commit: &'a Commit) -> Self {
        Self { owner, commit, places: vec![&owner.key.name] }
    }
}

pub fn list(visit: &Visit, catalog: &Catalog, commits: &[Entry<'_>]) -> Markup {
    html! {
        @if commits.is_empty() { (parts::empty("The hub has not recorded a commit yet.", "")) }
        ol.commits {
            @for Entry { owner, commit: it, places } in commits {
                @let status = status(catalog, owner, it);
                li.(status.tone.class()) {
                    p {
                        b { (it.subject) }
                        " "
                        (status)
                    }
                    p.facts {
                        code { (short_revision(&it.revision)) }
                        span { (it.author) }
                        span { (text::list(places, MOST_NAMED)) }
                        span { (parts::age(&it.time, visit.now)) " ago" }
                    }
                    @if kind::KUSTOMIZATION.matches(&owner.key) { (changes(owner, it)) }
                }
            }
        }
    }
}

/// An owner has applied a commit even if its rollout then holds it back, or undoes it.
fn status(catalog: &Catalog, owner: &GitObject, commit: &Commit) -> Status {
    let rollout = catalog.owner(&owner.key).and_then(|it| catalog.rollout_around(it));
    let Some(rollout) = rollout.filter(|_| !commit.status.tone.is_problem()) else {
        return commit.status.clone();
    };
    let is_on_hub = owner.cluster.is_none();
    let runs = |number: u32| rollout.status.running().any(|it| it == number);
    if rollout.is_trying(&commit.revision) && (is_on_hub || rollout.status.phase.is_final()) {
        rollout.state_with(catalog.failing_rollouts().contains(&rollout.key))
    } else if is_on_hub
        && commit.status.tone == Tone::Idle
        && !rollout.is_complete()
        && rollout.commits_in(&commit.revision).any(|it| runs(it.revision))
    {
        Status::new(Tone::Good, "still runs")
    } else {
        commit.status.clone()
    }
}

fn changes(kustomization: &GitObject, commit: &Commit) -> Markup {
    html! {
        ul.changes {
            @for (verb, key, fields) in commit.changes() {
                @let tone = match verb {
                    "created" => Tone::Good,
                    "deleted" => Tone::Bad,
                    "held" => Tone::Warn,
                    _ => Tone::Busy,
                };
                li {
                    span.verb.(tone.class()) { (verb) }
                    span.muted { (key.kind) }
                    @if verb == "deleted" {
                        (key.name)
                    } @else if let Some(link) = link_on_cluster(kustomization, &key) {
                        a href=(link) { (key.name) }
                    } @else {
                        (parts::object_link(&key))
                    }
                    @if !fields.is_empty() {
                        code { (fields.replace(',', ", ")) }
                    }
                }
            }
            @if !commit.more.is_empty() {
                li.muted { "and " (commit.more) " more" }
            }
            @if commit.changes().next().is_none() {
                li.muted { "No object has changed." }
            }
        }
    }
}

/// The link to an object that an instance has applied to its cluster. Flux's kinds stay on the hub.
pub fn link_on_cluster(kustomization: &GitObject, key: &ObjectKey) -> Option<String> {
    let cluster = kustomization.cluster.as_ref().filter(|it| {
        !(key.group.ends_with(".fluxcd.io") && key.name.ends_with(&format!(".{it}")))
    })?;
    Some(link::on_cluster(key, cluster))
}
