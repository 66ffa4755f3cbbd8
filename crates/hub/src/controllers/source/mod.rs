//! Fetches each GitRepository at its interval. Its status names the revision.
//!
//! Reading order: [`decide`] holds the rules, this file fetches and writes around it.

mod decide;
mod revision;
mod unsupported;

use std::{collections::BTreeMap, time::Duration};

use kogge_api::{
    flux::{GitRepository, GitRepositorySpec},
    parse_duration,
};
use kogge_client::{Error, ObjectKey};
use kogge_git::{Credentials, Reference, Remote, Repository, Revision};
use serde_json::json;

use self::decide::{Failure, Fetched, decide, failure, refusal, time_until_fetch};
pub(crate) use self::{decide::REQUESTED_AT, unsupported::Unsupported};
use crate::{
    engine::{
        context::Shared,
        events::Event,
        git::Git,
        runner::{Controller, Requeue},
    },
    state::{cache::Changed, kinds::secret_data},
    tenancy,
};

pub(crate) const GROUP: &str = "source.toolkit.fluxcd.io";
pub(crate) const API_VERSION: &str = "source.toolkit.fluxcd.io/v1";

pub(crate) struct SourceController {
    hub: Shared,
    git: Git,
}

impl SourceController {
    pub fn new(hub: Shared, git: Git) -> Self {
        Self { hub, git }
    }

    fn remote(&self, key: &ObjectKey, spec: &GitRepositorySpec) -> Result<Remote, Failure> {
        if let Some(failure) = refusal(spec) {
            return Err(failure);
        }
        let mut remote = Remote::new(spec.url.clone());
        remote.access = self.hub.tenants.access(&key.namespace);
        remote.credentials = self.credentials(key, spec)?;
        if let Some(timeout) = spec.timeout.as_deref().and_then(parse_duration) {
            remote.timeout = timeout.max(Duration::from_secs(1));
        }
        Ok(remote)
    }

    async fn fetch(&self, key: &ObjectKey, it: &GitRepository) -> Result<Fetched, Failure> {
        let (remote, reference) = (self.remote(key, &it.spec)?, reference(&it.spec));
        let (git, key, known) = (self.git.clone(), key.clone(), it.status.artifact.clone());
        let fetched = tokio::task::spawn_blocking(move || {
            let repository = git.repository(&key, &remote.url)?;
            let revision = repository.fetch(&remote, &reference)?;
            let known = known.filter(|it| it.revision == revision.label && !it.digest.is_empty());
            let digest = known.map_or_else(|| digest(&repository, &revision), |it| it.digest);
            Ok((revision, digest))
        });
        match fetched.await {
            Ok(Ok((revision, digest))) => {
                let warning = self.hub.tenants.source_warning(it);
                Ok(Fetched { revision, digest, warning })
            }
            Ok(Err(error)) => Err(failure(&error)),
            Err(error) => Err(Failure { reason: "GitOperationFailed", message: error.to_string() }),
        }
    }

    /// Reads the Secret in the GitRepository's namespace, with the keys that Flux documents.
    fn credentials(
        &self,
        key: &ObjectKey,
        spec: &GitRepositorySpec,
    ) -> Result<Credentials, Failure> {
        let Some(reference) = &spec.secret_ref else { return Ok(Credentials::default()) };
        let secret = ObjectKey::new("", "Secret", &key.namespace, &reference.name);
        let Some(secret) = self.hub.cache.value(&secret) else {
            let message = format!("Secret {}/{} does not exist", key.namespace, reference.name);
            return Err(Failure { reason: "AuthenticationFailed", message });
        };
        let fields = secret["data"].as_object().into_iter().flatten();
        let data: BTreeMap<String, Vec<u8>> = fields
            .filter_map(|(name, _)| Some((name.clone(), secret_data(&secret, name)?)))
            .collect();
        Credentials::from_secret(&data).map_err(|it| failure(&it))
    }
}

fn digest(repository: &Repository, revision: &Revision) -> String {
    let Ok(tree) = repository.tree(&revision.commit, "") else { return String::new() };
    // The part after a plus sign covers the targets of symlinks, which are in the tree already.
    let hash = tree.hash();
    format!("sha1:{}", hash.split('+').next().unwrap_or_default())
}

fn reference(spec: &GitRepositorySpec) -> Reference {
    let given = spec.reference.clone().unwrap_or_default();
    Reference {
        branch: given.branch,
        tag: given.tag,
        semver: given.semver,
        name: given.name,
        commit: given.commit,
    }
}

impl Controller for SourceController {
    const NAME: &'static str = "source";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if key.group == GROUP && key.kind == "GitRepository" {
            return if change.changes_more_than_status() { vec![key.clone()] } else { Vec::new() };
        }
        let is_trust_list = tenancy::is_trust_list(key);
        if !is_trust_list && (!key.group.is_empty() || key.kind != "Secret") {
            return Vec::new();
        }
        let all = self.hub.cache.all(GROUP, "GitRepository").into_iter();
        if is_trust_list {
            return all.map(|(key, _)| key).collect();
        }
        let in_namespace = all.filter(|(it, _)| it.namespace == key.namespace);
        let uses_secret = |it: &crate::state::cache::Object| {
            it.value()
                .pointer("/spec/secretRef/name")
                .is_some_and(|name| *name == key.name.as_str())
        };
        in_namespace.filter(|(_, it)| uses_secret(it)).map(|(key, _)| key).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(object) = self.hub.cache.value(key) else {
            self.git.forget(key);
            return Ok(None);
        };
        let Ok(repository) = serde_json::from_value::<GitRepository>(object.clone()) else {
            return Ok(None);
        };
        if repository.spec.suspend || repository.metadata.deletion_timestamp.is_some() {
            return Ok(None);
        }
        let fetched = self.fetch(key, &repository).await;
        let plan = decide(&repository, &fetched, (self.hub.now)());
        if let Some(status) = plan.status {
            self.hub.replace_status(API_VERSION, key, &json!(status)).await?;
        }
        if let Some((warning, reason, message)) = plan.event {
            self.hub.events.record(Event::about(&object, warning, reason, message));
        }
        Ok(Some(time_until_fetch(&repository.spec, fetched.is_err())))
    }
}
