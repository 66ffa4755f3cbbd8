//! Renders the objects of a Kustomization from its source.

use std::sync::Arc;

use kogge_api::{
    Message,
    flux::{InstanceStage, Kustomization},
    kind::KUSTOMIZATION,
    reason,
};
use kogge_fetch::Retry;
use kogge_flux_core::{
    artifacts::sources::{SourceFiles, Unavailable},
    destination::{self, Destination},
};
use kogge_flux_instances::children;
use kogge_flux_sources::source::time_until_fetch;
use kogge_git::{Access, BuildError, Commit, Decryption, Options, RenderedObject};
use kogge_model::{ObjectKey, chain};
use kogge_sync::{inventory::refers_to, marks::is_unstaged, pod::runs_once};
use tokio::task::JoinError;

use super::{
    KustomizationController, application,
    decide::Attempt,
    history::needs_commit,
    inventory::entries,
    omissions::render_tree,
    sandbox::Setting,
    source_of,
    spec::{advice_for_age, as_reader, inputs, render_options, within_source},
};

pub(super) type Rendered = Arc<Vec<RenderedObject>>;

#[derive(Debug)]
pub(super) struct Failure {
    pub reason: &'static str,
    pub message: Message,
    /// The earliest retry, if a server has failed.
    pub retry: Option<Retry>,
}

impl Failure {
    pub fn new(reason: &'static str, message: impl Into<Message>) -> Self {
        Self { reason, message: message.into(), retry: None }
    }

    pub fn of_task(error: &JoinError) -> Self {
        Self::new(reason::BUILD_FAILED, error.to_string())
    }
}

impl KustomizationController {
    pub(super) fn files(&self, reader: &Kustomization) -> Result<SourceFiles, Unavailable> {
        if let Some(none) = application::set::no_files(reader) {
            return Ok(none);
        }
        let read = |key| SourceFiles::for_reader(&self.hub.cache, &key, &reader.metadata);
        let mut files = read(source_of(reader))?;
        for key in application::further_sources(reader) {
            files.further.push(read(key)?);
        }
        Ok(files)
    }

    /// Returns the source's revision and the rendered objects, or the reason why there are none.
    pub(super) async fn render(
        &self,
        kustomization: &Kustomization,
    ) -> Result<(String, Rendered), Attempt> {
        let source = self.files(kustomization).map_err(without_files)?;
        let revision = source.revisions();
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
        let source = source.filter(|it| it.revisions() == revision)?;
        let read = move || source.all().find_map(|it| it.commit(&git));
        tokio::task::spawn_blocking(read).await.ok()?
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
        if let Some(set) = kustomization.spec.application_set().map_err(|it| failure(&it.into()))? {
            return self.build_set(kustomization, set, source, options).await;
        }
        let sources: Vec<&str> = source.all().flat_map(SourceFiles::namespaces).collect();
        if matches!(options.decryption, Decryption::With(_) | Decryption::Masked(_)) {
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
            sources.iter().all(|it| shared(it) == Access::Machine) && !allowed.is_limited();
        let access =
            if is_trusted && !self.git.is_untrusted { Access::Machine } else { Access::Network };
        let remote_bases = self.hub.tenants.remote_bases();
        let owner = kustomization.metadata.namespace.clone();
        let key = KUSTOMIZATION.key(&owner, &kustomization.metadata.name);
        let quota = Some(self.git.disk.account(&key, self.hub.tenants.storage_for(access)) as _);
        let options = Options { access, remote_bases, allowed, owner, quota, ..options };
        if let Some(it) = kustomization.spec.application().map_err(|it| failure(&it.into()))? {
            return Box::pin(self.build_application(kustomization, it, source, options)).await;
        }
        let options = Options { ignore: source.ignore.clone(), ..options };
        let git = self.git.clone();
        let path = within_source(&kustomization.spec.path).to_owned();
        let writer = kustomization.clone();
        let rendered = tokio::task::spawn_blocking(move || {
            let tree = source.tree(&git, &path).map_err(without_tree)?;
            render_tree(&git, &tree, &writer, options).map_err(|it| failure(&it))
        });
        rendered.await.map_err(|it| Failure::of_task(&it))?
    }
}

pub(super) fn without_tree(error: Unavailable) -> Failure {
    match error {
        Unavailable::Unreadable(message) => Failure::new(reason::BUILD_FAILED, message),
        other => Failure::new(reason::ARTIFACT_FAILED, other.message()),
    }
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
