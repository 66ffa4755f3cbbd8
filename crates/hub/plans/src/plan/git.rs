//! Runs Kustomizations in the copy: those of a planned revision, and those that the change writes
//! or deletes. ArtifactGenerators run before them.
//!
//! Only GitRepositories that the hub stores are fetched. Otherwise an unreviewed change could send
//! the credentials of a repository to another URL.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::kind::{ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT, HELM_RELEASE};
use kogge_engine::cache::Changed;
use kogge_flux::{
    GeneratorController, Git, KUSTOMIZATION_GROUP, KustomizationController, Obstacle,
    SOURCE_API_VERSION, SourceController, is_back_in_git, is_other_branch, preview,
};
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    lineage::{has_instances, kustomization_of},
    owner::{Owner, is_owner},
};
use kogge_plan::{Plan, Remark, Revision};
use kogge_stages::fleet::flux_context;
use kogge_state::context::Context;

use super::{PlanError, charts::end_release, reader::Reader};
use crate::sandbox::Sandbox;

/// Limits the depth of nested Kustomizations, and ends a fight between two of them.
const ROUNDS: usize = 12;

pub(super) struct GitSync<'a> {
    reader: &'a Reader,
    git: Git,
    controller: KustomizationController,
    generators: GeneratorController,
    queue: BTreeSet<ObjectKey>,
    /// The Kustomizations of the planned revision.
    selected: BTreeSet<ObjectKey>,
    /// Whether the plan changes a generator. A new artifact then affects all its Kustomizations, and
    /// not only the selected ones.
    changes_generator: bool,
    /// The number of handled changes in the sandbox's log.
    seen: usize,
    /// The caller could make the hub itself build each planned revision.
    pub is_trusted: bool,
}

impl<'a> GitSync<'a> {
    /// Takes the repositories of the hub, and those of the copy.
    pub fn new(reader: &'a Reader, [live_git, git]: [Git; 2]) -> Self {
        let live = KustomizationController::new(flux_context(&reader.live), live_git);
        let controller = KustomizationController::new(flux_context(&reader.copy), git.clone())
            .without_secrets(live);
        let generators = GeneratorController::in_sandbox(flux_context(&reader.copy), git.clone());
        let queue = BTreeSet::new();
        let selected = BTreeSet::new();
        Self {
            reader,
            git,
            controller,
            generators,
            queue,
            selected,
            changes_generator: false,
            seen: 0,
            is_trusted: true,
        }
    }

    /// Makes the revision the artifact of each source that has it, and queues their Kustomizations.
    pub async fn fetch(
        &mut self,
        sandbox: &mut Sandbox,
        revision: &Revision,
        plan: &mut Plan,
    ) -> Result<(), PlanError> {
        let hub = &self.reader.copy.hub;
        let sources = SourceController::new(flux_context(&self.reader.copy), self.git.clone());
        for (key, kustomizations) in self.sources(revision, plan)? {
            let shared = self.git.detach(&key);
            // With `patch`, the caller could make the hub itself build this revision.
            let is_trusted = self.reader.may("patch", &key);
            match sources.fetch_revision(&key, &revision.name, is_trusted).await {
                Ok(Some((label, status))) => {
                    if !is_trusted {
                        self.controller.restrict_builds();
                        self.is_trusted = false;
                    }
                    sandbox.run(hub.patch_status(SOURCE_API_VERSION, &key, &status)).await?;
                    plan.revisions.push(Remark::new(&key, label));
                    self.selected.extend(kustomizations.iter().cloned());
                    self.queue.extend(kustomizations);
                    continue;
                }
                Ok(None) => plan.warnings.push(Remark::new(&key, "skipped: it lacks the revision")),
                // The repository of a chart is often that of a third party.
                Err(message) if kustomizations.is_empty() => {
                    plan.warnings.push(Remark::new(&key, format!("not planned: {message}")));
                }
                Err(message) => plan.errors.push(Remark::new(&key, message)),
            }
            self.git.attach(&key, shared);
        }
        if plan.revisions.is_empty() && plan.errors.is_empty() {
            return Err(PlanError::Invalid(format!(
                "no GitRepository has a branch, tag or commit {:?}; push it first, and give a \
                 commit with all 40 digits",
                revision.name
            )));
        }
        Ok(())
    }

    /// The selected Kustomizations by source, if the caller may plan that source. A repository that has
    /// only charts has none.
    fn sources(
        &self,
        revision: &Revision,
        plan: &mut Plan,
    ) -> Result<BTreeMap<ObjectKey, Vec<ObjectKey>>, PlanError> {
        let reader = self.reader;
        let name = revision.kustomization.as_deref();
        let mut sources: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (key, source) in self.controller.sources() {
            let full = format!("{}/{}", key.namespace, key.name);
            if name.is_none_or(|it| it == key.name || it == full) && reader.may("get", &key) {
                for origin in self.generators.origins(source) {
                    sources.entry(origin).or_default().push(key.clone());
                }
            }
        }
        for (release, repository) in preview::chart_repositories(&flux_context(&reader.copy)) {
            if name.is_none() && reader.may("get", &release) {
                sources.entry(repository).or_default();
            }
        }
        let Some(first) = sources.keys().next().cloned() else {
            let name = name.map(|it| format!(" {it:?}")).unwrap_or_default();
            return Err(PlanError::Invalid(format!(
                "the hub has no Kustomization{name} that you may get; to plan a revision of local \
                 files, add -f DIR"
            )));
        };
        let needs = "you need the verb \"plan\" or \"patch\" on";
        sources.retain(|key, _| {
            let is_allowed = reader.may("plan", key) || reader.may("patch", key);
            if !is_allowed {
                plan.warnings.push(Remark::new(key, format!("skipped: {needs} it")));
            }
            is_allowed
        });
        if sources.is_empty() {
            return Err(PlanError::Forbidden(format!("{needs} {first}")));
        }
        // A revision is merged into one branch.
        let is_other = |key: &ObjectKey, _: &mut Vec<ObjectKey>| {
            name.is_none() && is_other_branch(&reader.copy.hub.cache, key)
        };
        for (key, readers) in sources.extract_if(.., is_other) {
            let Some(ObjectKey { namespace, name, .. }) = readers.first() else { continue };
            let message = format!(
                "skipped: its clusters follow another branch; for a merge into that one, add \
                 --kustomization {namespace}/{name}"
            );
            plan.warnings.push(Remark::new(&key, message));
        }
        Ok(sources)
    }

    /// Runs Kustomizations until they write no more. A failed one runs again after others have
    /// written, which replaces the order of `dependsOn`.
    pub async fn settle(&mut self, sandbox: &mut Sandbox, plan: &mut Plan) {
        let mut obstacles = BTreeMap::new();
        for _ in 0..ROUNDS {
            if self.follow(sandbox).await {
                self.queue.extend(obstacles.keys().cloned());
            }
            for key in self.take_next() {
                let obstacle = if ARTIFACT_GENERATOR.matches(&key) {
                    sandbox.run(Box::pin(self.generators.build_once(&key))).await
                } else {
                    sandbox.run(Box::pin(self.controller.apply_once(&key))).await
                };
                match obstacle {
                    Some(obstacle) => obstacles.insert(key, obstacle),
                    None => obstacles.remove(&key),
                };
            }
        }
        let warnings = self.controller.take_warnings().into_iter();
        let may_see = |other: &ObjectKey| self.reader.may("get", other);
        let warnings = warnings.map(|(key, it)| (key, Obstacle::Waits(it.text(may_see))));
        for (key, obstacle) in obstacles.into_iter().chain(warnings) {
            match obstacle {
                _ if !self.reader.may("get", &key) => plan.incomplete = true,
                Obstacle::Waits(message) => plan.warnings.push(Remark::new(&key, message)),
                Obstacle::Fails(message) => plan.errors.push(Remark::new(&key, message)),
            }
        }
    }

    /// Empties the queue. Generators come first, since Kustomizations read their artifacts.
    fn take_next(&mut self) -> Vec<ObjectKey> {
        let mut keys = Vec::from_iter(std::mem::take(&mut self.queue));
        keys.sort_by_key(|it| !ARTIFACT_GENERATOR.matches(it));
        keys
    }

    /// Queues the generators of changed sources, and the Kustomizations of changed artifacts.
    fn follow_artifacts(&mut self, changes: &[Changed]) {
        self.queue.extend(self.generators.affected_by(changes));
        self.changes_generator |= changes
            .iter()
            .any(|it| ARTIFACT_GENERATOR.matches(&it.key) && it.changes_more_than_status());
        let changed = changes.iter().map(|it| &it.key).filter(|it| EXTERNAL_ARTIFACT.matches(it));
        let changed: BTreeSet<&ObjectKey> = changed.collect();
        if !changed.is_empty() {
            let mut users = self.controller.sources();
            users.retain(|(key, source)| {
                changed.contains(source) && (self.changes_generator || self.selected.contains(key))
            });
            self.queue.extend(users.into_iter().map(|(key, _)| key));
        }
    }

    /// Handles the new changes of the log. Returns whether there were any.
    async fn follow(&mut self, sandbox: &mut Sandbox) -> bool {
        let hub = &self.reader.copy.hub;
        let deletes = |change: &Changed| {
            change.object.as_ref().is_none_or(|it| object::is_deleting(&it.value()))
        };
        if sandbox.log[self.seen..].iter().any(deletes) {
            sandbox.run(Box::pin(hub.server.finish_deletions())).await;
        }
        end_returned_releases(hub, sandbox, self.seen).await;
        let changes = &sandbox.log[std::mem::replace(&mut self.seen, sandbox.log.len())..];
        for change in changes {
            self.queue.extend(writer_of_returned(change));
            if change.key.group == KUSTOMIZATION_GROUP && change.changes_more_than_status() {
                self.queue.insert(change.key.clone());
            } else if change.key.is_definition() {
                let definition = hub.cache.value(&change.key).unwrap_or_default();
                let [group, kind] =
                    ["/spec/group", "/spec/names/kind"].map(|it| object::text(&definition, it));
                // Updates the client's list of kinds. The kind may have been deleted.
                let _ = hub.client.resource_of_kind(group, kind).await;
            }
        }
        self.follow_artifacts(changes);
        let is_input = |it: &&ObjectKey| ["ConfigMap", "Secret"].contains(&it.kind.as_str());
        let inputs: BTreeSet<&ObjectKey> =
            changes.iter().map(|it| &it.key).filter(is_input).collect();
        if !inputs.is_empty() {
            self.queue.extend(self.controller.readers(&inputs));
        }
        !changes.is_empty()
    }
}

/// Ends each leaving parent of the kind HelmRelease that a revert has brought back, so that its Kustomization creates
/// the next one. `since` is a position in the sandbox's log.
async fn end_returned_releases(hub: &Context, sandbox: &mut Sandbox, since: usize) {
    let changed = sandbox.log[since..].iter().filter(|it| HELM_RELEASE.matches(&it.key));
    let mut returned: Vec<Owner> =
        changed.filter_map(|it| Owner::find(&hub.cache, &it.key)).collect();
    returned.retain(|it| it.is_deleting() && has_instances(&it.stored) && is_back_in_git(it));
    for Owner { key, .. } in returned {
        // After a failure its Kustomization reports that it waits.
        let _ = sandbox.run(end_release(hub, &key)).await;
    }
}

/// The Kustomization that has to create an owner again, now that its deletion has ended.
fn writer_of_returned(change: &Changed) -> Option<ObjectKey> {
    let ended =
        change.previous.as_ref().filter(|_| change.object.is_none() && is_owner(&change.key))?;
    let ended = Owner::of(ended.value());
    kustomization_of(&ended.stored).filter(|_| is_back_in_git(&ended))
}
