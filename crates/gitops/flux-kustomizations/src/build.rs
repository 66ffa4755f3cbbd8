//! Renders the objects of a Kustomization from its source, and finds objects that moved from one
//! Kustomization to another.

use std::{collections::BTreeSet, sync::Arc};

use kogge_api::{
    Message, condition, find_condition,
    flux::{InstanceStage, InventoryEntry, Kustomization},
    kind::KUSTOMIZATION,
    reason,
};
use kogge_fetch::Retry;
use kogge_flux_core::{
    artifacts::sources::{SourceFiles, Unavailable},
    destination::{self, Destination},
    parents::is_parent,
    rules::{released, sharers},
};
use kogge_flux_instances::children;
use kogge_flux_sources::source::time_until_fetch;
use kogge_git::{Access, BuildError, Commit, Decryption, Options, RenderedObject};
use kogge_model::{ObjectKey, chain};
use kogge_owners::{
    kinds::is_kogges,
    lineage::release_of,
    owner::{Owner, is_owner},
};
use kogge_sync::{
    inventory::{Id, refers_to},
    marks::is_unstaged,
    pod::runs_once,
};

use super::{
    KustomizationController,
    decide::Attempt,
    has_applied,
    history::needs_commit,
    inventory::{self, entries},
    omissions::render_tree,
    prune::Elsewhere,
    sandbox::Setting,
    source_of,
    spec::{advice_for_age, as_reader, inputs, render_options, unsupported, within_source},
};

pub(super) type Rendered = Arc<Vec<RenderedObject>>;

#[derive(Debug)]
pub(super) struct Failure {
    reason: &'static str,
    pub message: Message,
    /// The earliest retry, if a server has failed.
    retry: Option<Retry>,
}

impl Failure {
    fn new(reason: &'static str, message: impl Into<Message>) -> Self {
        Self { reason, message: message.into(), retry: None }
    }
}

impl KustomizationController {
    pub(super) fn files(&self, reader: &Kustomization) -> Result<SourceFiles, Unavailable> {
        SourceFiles::for_reader(&self.hub.cache, &source_of(reader), &reader.metadata)
    }

    /// Returns the source's revision and the rendered objects, or the reason why there are none.
    pub(super) async fn render(
        &self,
        kustomization: &Kustomization,
    ) -> Result<(String, Rendered), Attempt> {
        let source = self.files(kustomization).map_err(without_files)?;
        let revision = source.artifact.revision.clone();
        self.await_dependencies(kustomization, &revision).await?;
        match self.build_as_written(kustomization, source).await {
            Ok(rendered) => Ok((revision, rendered)),
            Err(failure) => Err(self.failed_build(kustomization, &revision, failure)),
        }
    }

    /// Leaves out the Jobs that a later revision has pruned before its undo. They would run an old
    /// migration after the new one.
    pub(super) fn drop_finished_jobs(&self, instance: &Kustomization, rendered: &mut Rendered) {
        if !InstanceStage::of_metadata(&instance.metadata).is_some_and(|it| it.has_gone_back) {
            return;
        }
        let stored = self.find(&instance.metadata.namespace, &instance.metadata.name);
        // An instance that the undo creates again needs all its objects.
        let Some(stored) = stored.filter(|it| !entries(it).is_empty()) else { return };
        Arc::make_mut(rendered).retain(|object| {
            let key = ObjectKey::of(&object.value);
            !runs_once(&key) || entries(&stored).iter().any(|entry| refers_to(entry, &key))
        });
    }

    pub(super) fn failed_build(
        &self,
        kustomization: &Kustomization,
        revision: &str,
        failure: Failure,
    ) -> Attempt {
        let Failure { reason, mut message, retry } = failure;
        message.text.extend(advice_for_age(kustomization, &message.text));
        if reason == reason::ARTIFACT_FAILED {
            return Attempt::blocked(revision, reason, message);
        }
        let Kustomization { metadata, spec, status, .. } = kustomization;
        let now = (self.hub.now)();
        let wait =
            |_| time_until_fetch(Some(&spec.interval), retry, metadata, &status.conditions, now);
        Attempt { recheck: retry.map(wait), ..Attempt::failed(revision, reason, message) }
    }

    /// Reads the commit of a revision, unless the history has it already.
    pub(super) async fn commit(
        &self,
        kustomization: &Kustomization,
        revision: &str,
    ) -> Option<Commit> {
        if !needs_commit(kustomization, revision) {
            return None;
        }
        self.read_commit(kustomization, revision).await
    }

    /// Names the commit behind the instances among the rendered objects.
    pub(super) async fn with_cause(
        &self,
        to: Destination,
        kustomization: &Kustomization,
        revision: &str,
        rendered: &[RenderedObject],
    ) -> Destination {
        if !rendered.iter().any(|it| to.is_child(&ObjectKey::of(&it.value))) {
            return to;
        }
        to.because_of(kogge_owners::tenancy::Cause {
            writer: destination::Writer::from(kustomization).key(),
            revision: Some(revision.to_owned()),
            author: self.read_commit(kustomization, revision).await.map(|it| it.author),
        })
    }

    async fn read_commit(&self, kustomization: &Kustomization, revision: &str) -> Option<Commit> {
        let git = self.git.clone();
        let source = self.files(kustomization).ok();
        let source = source.filter(|it| it.artifact.revision == revision)?;
        tokio::task::spawn_blocking(move || source.commit(&git)).await.ok()?
    }

    /// The objects that another Kustomization has in Git now. `None` if it cannot be built.
    pub(super) async fn rendered_by(&self, key: &ObjectKey) -> Option<Rendered> {
        let it = self.find(&key.namespace, &key.name).filter(|it| self.may_use_source(it))?;
        self.build(&it, self.files(&it).ok()?).await.ok()
    }

    /// The objects of a Kustomization, with the names that Flux's kinds have on the hub.
    pub(super) async fn build(
        &self,
        kustomization: &Kustomization,
        source: SourceFiles,
    ) -> Result<Rendered, Failure> {
        let mut rendered = self.build_as_written(kustomization, source).await?;
        children::adapt(&self.hub, kustomization, &source_of(kustomization), &mut rendered)
            .map_err(|message| Failure::new(reason::BUILD_FAILED, message))?;
        Ok(rendered)
    }

    async fn build_as_written(
        &self,
        kustomization: &Kustomization,
        source: SourceFiles,
    ) -> Result<Rendered, Failure> {
        if let Setting::Plan(live) = &self.setting {
            return Box::pin(self.build_masked(live, kustomization, source)).await;
        }
        let reader = as_reader(kustomization);
        let found = destination::inputs::read(&self.hub, &reader, inputs(kustomization)).await;
        let found =
            found.map_err(|it| Failure::new(it.reason(reason::BUILD_FAILED), it.message))?;
        let options = render_options(kustomization, &found).map_err(|it| failure(&it))?;
        self.build_with(kustomization, source, options).await
    }

    /// The unstaged Secrets and ConfigMaps of an instance may come from a later artifact than `source`.
    pub(super) async fn build_with(
        &self,
        kustomization: &Kustomization,
        source: SourceFiles,
        options: Options,
    ) -> Result<Rendered, Failure> {
        let Some(later) = source.for_unstaged(&kustomization.metadata) else {
            return self.build_artifact(kustomization, source, options).await;
        };
        let mut rendered = self.build_artifact(kustomization, source, options.clone()).await?;
        let later = self.build_artifact(kustomization, later, options).await?;
        for unstaged in later.iter().filter(|it| is_unstaged(&it.value)) {
            let key = ObjectKey::of(&unstaged.value);
            let mut all = Arc::make_mut(&mut rendered).iter_mut();
            if let Some(earlier) = all.find(|it| ObjectKey::of(&it.value) == key) {
                earlier.clone_from(unstaged);
            }
        }
        Ok(rendered)
    }

    pub(super) async fn build_artifact(
        &self,
        kustomization: &Kustomization,
        source: SourceFiles,
        mut options: Options,
    ) -> Result<Rendered, Failure> {
        if matches!(options.decryption, Decryption::With(_) | Decryption::Masked(_)) {
            let sources: Vec<&str> = source.namespaces().collect();
            let identity =
                destination::cloud::identity(&self.hub, &as_reader(kustomization), &sources).await;
            options.decryption.use_identity(identity);
        }
        // The source contains the URLs of remote bases, so its namespace must have the access as
        // well.
        let shared = |it| self.hub.tenants.shared_access(&kustomization.metadata.namespace, it);
        let allowed = self.hub.tenants.limits_of_kustomization(kustomization).sources();
        // The hub can only check the URLs that it fetches itself.
        let is_trusted =
            source.namespaces().all(|it| shared(it) == Access::Machine) && !allowed.is_limited();
        let access =
            if is_trusted && !self.git.is_untrusted { Access::Machine } else { Access::Network };
        let remote_bases = self.hub.tenants.remote_bases();
        let owner = kustomization.metadata.namespace.clone();
        let key = KUSTOMIZATION.key(&owner, &kustomization.metadata.name);
        let quota = Some(self.git.disk.account(&key, self.hub.tenants.storage_for(access)) as _);
        let ignore = source.ignore.clone();
        let options = Options { access, remote_bases, allowed, owner, quota, ignore, ..options };
        let git = self.git.clone();
        let path = within_source(&kustomization.spec.path).to_owned();
        let writer = kustomization.clone();
        let rendered = tokio::task::spawn_blocking(move || {
            let tree = source.tree(&git, &path).map_err(|error| match error {
                Unavailable::Unreadable(message) => Failure::new(reason::BUILD_FAILED, message),
                other => Failure::new(reason::ARTIFACT_FAILED, other.message()),
            })?;
            render_tree(&git, &tree, &writer, options).map_err(|it| failure(&it))
        });
        rendered
            .await
            .unwrap_or_else(|error| Err(Failure::new(reason::BUILD_FAILED, error.to_string())))
    }

    /// Finds other Kustomizations that have the objects that left `it`. Kustomizations of the same
    /// source are rendered, since a commit that moves a file reaches them at the same time. For
    /// others the inventory counts.
    pub(super) async fn elsewhere(
        &self,
        me: &ObjectKey,
        to: &Destination,
        kustomization: &Kustomization,
        departed: &[InventoryEntry],
    ) -> Elsewhere {
        let mut elsewhere = Elsewhere::default();
        if departed.is_empty() {
            return elsewhere;
        }
        let leaves = |key: &ObjectKey| departed.iter().any(|it| is_entry_of(it, key));
        let ids = departed.iter().map(|it| it.id.clone()).collect();
        // An inventory lacks the objects that a running Helm has just taken.
        let live = departed.iter().filter_map(|it| to.value(&inventory::key(it)?));
        let mut releases: BTreeSet<_> = live.filter_map(|it| release_of(&it)).collect();
        releases.extend(released::listing_any(to, &ids));
        releases.retain(|it| !leaves(it) && to.has_owner(it));
        elsewhere.released.extend(sharers::awaited_by_others(to, me, |it| !leaves(it)));
        elsewhere.released.extend(releases.iter().flat_map(|it| released::ids(to, it)));
        let revision = self.revision_for(kustomization);
        for (key, other) in to.owners(KUSTOMIZATION) {
            let Ok(other) = serde_json::from_slice::<Kustomization>(&other.bytes) else { continue };
            // A Kustomization that also left Git takes over nothing.
            if key == *me || leaves(&key) || other.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let mut departed = self.takeable(kustomization, &other, departed).await;
            // The instances of a parent write their own instance in place of a departed parent.
            if self.is_parent(&key) {
                departed.retain(|it| !inventory::key(it).is_some_and(|key| self.is_parent(&key)));
            }
            if departed.is_empty() {
                continue;
            }
            let has: Vec<&InventoryEntry> = match self.contents(kustomization, &other).await {
                Contents::Rendered(rendered) => {
                    let is_final =
                        self.revision_for(&other) == revision && !self.awaits_stage(&key);
                    if is_final && let Some(all) = namespaces(&rendered) {
                        elsewhere.rendered.insert(key.clone(), all);
                    }
                    departed.into_iter().filter(|it| renders(&rendered, it)).collect()
                }
                Contents::Owned => departed.into_iter().filter(|it| owns(&other, it)).collect(),
            };
            elsewhere.found.extend(has.into_iter().map(|it| (it.id.clone(), key.clone())));
        }
        elsewhere
    }

    pub(super) fn is_parent(&self, key: &ObjectKey) -> bool {
        is_owner(key) && self.hub.cache.value(key).is_some_and(|it| is_parent(&self.hub, &it))
    }

    /// Such an instance renders its old spec, and its next one may have other objects.
    fn awaits_stage(&self, key: &ObjectKey) -> bool {
        let owner = Owner::find(&self.hub.cache, key);
        owner.is_some_and(|owner| kogge_flux_removal::awaits_stage(&self.hub, &owner))
    }

    /// The stages of two owners may give them different revisions of one source.
    fn revision_for(&self, reader: &Kustomization) -> Option<String> {
        self.files(reader).ok().map(|source| source.artifact.revision)
    }

    /// A suspended Kustomization counts too, since it applies its objects when it is resumed.
    async fn contents(&self, kustomization: &Kustomization, other: &Kustomization) -> Contents {
        let key = source_of(other);
        let applies = unsupported(other).blocking.is_empty() && self.may_use_source(other);
        let source = self.files(other).ok();
        // A Kustomization that waits for an object does not have it in its inventory yet.
        let ready = find_condition(&other.status.conditions, condition::READY);
        let waits = ready.is_some_and(|it| it.reason == reason::OBJECT_CONFLICT);
        let Some(source) = source.filter(|_| applies && (waits || key == source_of(kustomization)))
        else {
            return Contents::Owned;
        };
        if !source.has_includes
            && has_current_inventory(other, kustomization, &source.artifact.revision)
        {
            return Contents::Owned;
        }
        self.build(other, source).await.map_or(Contents::Owned, Contents::Rendered)
    }
}

/// The namespaces that rendered objects may have. `None` if one of them is an owner, whose objects may be
/// anywhere.
fn namespaces(rendered: &[RenderedObject]) -> Option<BTreeSet<String>> {
    let keys: Vec<ObjectKey> = rendered.iter().map(|object| ObjectKey::of(&object.value)).collect();
    if keys.iter().any(is_owner) {
        return None;
    }
    let placed = || keys.iter().filter(|key| !is_kogges(key));
    let mut all: BTreeSet<String> = placed().map(|key| key.namespace.clone()).collect();
    // An object that names no namespace may be of a kind that has one.
    if placed().any(|key| key.namespace.is_empty() && !key.is_namespace()) {
        all.insert("default".to_owned());
    }
    Some(all)
}

/// Whether the inventory of `other` equals its render, while objects leave `it`.
fn has_current_inventory(
    other: &Kustomization,
    kustomization: &Kustomization,
    revision: &str,
) -> bool {
    // Objects that leave without a commit may have moved by a change of the source's spec.
    let is_same_revision = kustomization.status.last_applied_revision == revision
        && kustomization.metadata.deletion_timestamp.is_none();
    let has_waiting_objects = find_condition(&other.status.conditions, condition::PRUNED).is_some();
    !is_same_revision
        && !has_waiting_objects
        && has_applied(other, revision)
        && inputs(other).is_empty()
}

fn is_entry_of(entry: &InventoryEntry, key: &ObjectKey) -> bool {
    Id::parse(&entry.id).is_some_and(|id| {
        (id.group, id.kind, id.namespace, id.name)
            == (key.group.clone(), key.kind.clone(), key.namespace.clone(), key.name.clone())
    })
}

/// The source for the list of a Kustomization's objects.
enum Contents {
    Rendered(Rendered),
    Owned,
}

fn owns(kustomization: &Kustomization, entry: &InventoryEntry) -> bool {
    entries(kustomization).iter().any(|it| it.id == entry.id)
}

/// Whether an object of an inventory is among those rendered, whose namespaces are as written.
pub(super) fn renders(rendered: &[RenderedObject], entry: &InventoryEntry) -> bool {
    rendered.iter().any(|it| refers_to(entry, &ObjectKey::of(&it.value)))
}

pub(super) fn without_files(error: Unavailable) -> Attempt {
    match error {
        Unavailable::NoArtifact(_) => {
            Attempt::blocked("", reason::ARTIFACT_FAILED, error.message())
        }
        other => Attempt::failed("", reason::ARTIFACT_FAILED, other.to_string()),
    }
}

pub(super) fn failure(error: &BuildError) -> Failure {
    Failure { reason: reason::BUILD_FAILED, message: chain(error).into(), retry: error.retry() }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use kogge_api::{Condition, set_condition};
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(id: &str, namespace: &str, want: bool) {
        let value = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": "a", "namespace": namespace}});
        let rendered = RenderedObject { value, file: String::new(), line: 0 };
        let entry = InventoryEntry { id: id.into(), v: "v1".into() };
        assert_eq!(renders(&[rendered], &entry), want, "{id}");
    }

    #[test]
    fn object_is_found_with_or_without_a_namespace_in_its_file() {
        check("shop_a__Secret", "shop", true);
        check("shop_a__Secret", "other", false);
        check("default_a__Secret", "", true);
        check("_a__Secret", "ignored", true);
        check("shop_b__Secret", "shop", false);
        check("shop_a_example.com_Secret", "shop", false);
    }

    #[test]
    fn objects_that_leave_without_a_commit_are_searched_in_renders() {
        let applied = |revision: &str| {
            let mut it = Kustomization::default();
            let ready = Condition::new("Ready", true, "Any", "");
            set_condition(&mut it.status.conditions, ready, Timestamp::UNIX_EPOCH);
            it.status.last_applied_revision = revision.to_owned();
            it
        };
        assert!(has_current_inventory(&applied("2"), &applied("1"), "2"));
        assert!(!has_current_inventory(&applied("1"), &applied("1"), "2"));
        assert!(!has_current_inventory(&applied("2"), &applied("2"), "2"));
    }
}
