//! Fetches the index of each HelmRepository at its interval.

use std::time::Duration;

use kogge_api::{
    LocalReference,
    flux::{HelmRepositorySpec, Instance},
    reason,
};
use kogge_charts::{Index, Repository, Settings};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_fetch::{Access, Options, Saved, SecretData, Tls};
use kogge_flux_core::destination::{
    Clients, cloud,
    credentials::{self, Credentials},
};
use kogge_identity::Identity;
use kogge_model::{ObjectKey, duration, locks, object, sources::AllowedSources};
use kogge_owners::tenancy;

use super::{
    Aged, Charts, GROUP, REPOSITORY, Stored,
    decide::{NewArtifact, Outcome, current},
    failure::Failure,
};
use crate::source::twins::{self, Twin};

const SUCCEEDED: &str = "Succeeded";

pub(super) type StoredRepository = Stored<HelmRepositorySpec>;

pub struct RepositoryController(pub Charts);

impl Controller for RepositoryController {
    const NAME: &'static str = "helmrepository";
    const TAKES_TURNS: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if key.group == GROUP && key.kind == REPOSITORY && change.changes_more_than_status() {
            vec![key.clone()]
        } else {
            self.0.repositories_that_use(key)
        }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(it) = self.0.stored::<HelmRepositorySpec>(key) else {
            self.0.forget(key);
            return Ok(None);
        };
        let is_suspended = it.typed.spec.suspend && !it.typed.spec.is_oci();
        if is_suspended || it.typed.metadata.deletion_timestamp.is_some() {
            self.0.measure(key);
            return Ok(None);
        }
        if credentials::must_wait(&self.0.hub, &it.value).await {
            return Ok(Some(Clients::NEXT_TRY));
        }
        let copy = it.clone();
        let outcome = self.0.blocking(move |charts| charts.update_index(&copy)).await;
        self.0.apply(&it, outcome).await
    }
}

impl Charts {
    /// The HelmRepositories whose credentials or rights this object decides.
    pub(super) fn repositories_that_use(&self, key: &ObjectKey) -> Vec<ObjectKey> {
        if tenancy::is_trust_list(key) {
            return self.hub.cache.keys(|(group, kind)| group == GROUP && kind == REPOSITORY);
        }
        credentials::readers(&self.hub.cache, GROUP, REPOSITORY, key)
    }

    /// A client for a HelmRepository, with its Secrets and the index that the hub has stored.
    pub(super) fn repository(
        &self,
        stored: &StoredRepository,
        credentials: &Credentials,
    ) -> kogge_charts::Result<Repository> {
        let spec = &stored.typed.spec;
        let namespace = &stored.key.namespace;
        let allowed_charts = self.check_allowed(&stored.key, &spec.url)?;
        let read = |reference: &Option<LocalReference>| {
            let found =
                reference.as_ref().map_or(Ok(SecretData::new()), |it| credentials.secret(&it.name));
            found.map_err(|reason| kogge_fetch::Error::BadCredentials { reason })
        };
        let secret = read(&spec.secret_ref)?;
        let certificates = read(&spec.cert_secret_ref)?;
        let mut options = Options::new(self.hub.tenants.access(namespace));
        // Flux once read the certificates from `secretRef`, and still accepts them there.
        options.tls =
            Tls::from_secret(if spec.cert_secret_ref.is_some() { &certificates } else { &secret })?;
        if let Some(timeout) = spec.timeout.as_deref().and_then(duration::parse_go) {
            options.timeout = timeout.max(Duration::from_secs(1));
        }
        let artifact = stored.typed.status.artifact.as_ref();
        Repository::new(Settings {
            url: spec.url.clone(),
            options,
            secret,
            identity: credentials.cloud.clone(),
            passes_credentials: spec.pass_credentials,
            is_insecure: spec.insecure,
            index: artifact.map(|artifact| self.storage.path(&stored.key, &artifact.digest)),
            quota: Some(self.account(&stored.key)),
            allowed_charts,
        })
    }

    /// Returns the rules for the charts below the URL: all are allowed that no pattern denies.
    fn check_allowed(&self, source: &ObjectKey, url: &str) -> kogge_charts::Result<AllowedSources> {
        let mut allowed = self.hub.tenants.limits_at(source).sources();
        allowed.check(url).map_err(kogge_charts::Error::Reference)?;
        for (_, patterns) in &mut allowed.0 {
            patterns.push("*".to_owned());
        }
        Ok(allowed)
    }

    /// The HelmRepository with this URL beside a source, else a client without credentials. An
    /// instance counts only for a source of its cluster, and then comes first.
    /// `is_usable` gets the name of each HelmRepository.
    pub fn repository_at(
        &self,
        source: &ObjectKey,
        url: &str,
        is_usable: &dyn Fn(&str) -> bool,
    ) -> kogge_charts::Result<Repository> {
        let allowed_charts = self.check_allowed(source, url)?;
        let namespace = &source.namespace;
        let source = self.hub.cache.value(source).unwrap_or_default();
        let cluster = Instance::of(&source).map(|it| it.cluster);
        let mut all = self.all(REPOSITORY, namespace);
        all.retain(|stored| Instance::of(stored).is_none_or(|it| Some(it.cluster) == cluster));
        all.retain(|it| is_usable(object::name(it)));
        all.sort_by_key(|it| Instance::of(it).is_none());
        let has_url = |it: &&_| {
            object::text(it, "/spec/url").trim_end_matches('/') == url.trim_end_matches('/')
        };
        let access = if self.git.is_untrusted {
            Access::Network
        } else {
            self.hub.tenants.access(namespace)
        };
        match all.iter().filter(has_url).find_map(|it| self.stored(&ObjectKey::of(it))) {
            Some(stored) => {
                cloud::check_chooser(&self.hub, &stored.value, &source)
                    .map_err(kogge_fetch::Error::bad_credentials)?;
                let mut credentials = self.credentials(&stored.value)?;
                // The planned commit may have brought the HelmRepository too.
                if let Some(cloud) = credentials.cloud.as_mut().filter(|_| self.git.is_untrusted) {
                    let reason = "this plan does not use the hub's identity for a dependency";
                    cloud.identity = Identity::refused(reason.to_owned());
                }
                self.repository(&stored, &credentials)
            }
            None => Repository::new(Settings {
                quota: Some(self.account(&ObjectKey::new(GROUP, REPOSITORY, namespace, ""))),
                allowed_charts,
                ..Settings::new(url, Options::new(access))
            }),
        }
    }

    /// Blocks.
    fn update_index(&self, stored: &StoredRepository) -> Result<Aged, Failure> {
        let Stored { key, value, typed, .. } = stored;
        stored.check_usable()?;
        if typed.spec.is_oci() {
            return Ok((Ok(Outcome::Registry), Duration::ZERO));
        }
        let credentials = self.credentials(value).map_err(|it| Failure::of_repository(&it))?;
        let identity = twins::identity(&self.hub, value, &credentials);
        let twin = identity.map(|it| Twin::new(value, &it, (self.hub.now)()));
        let adopt = |twin: &ObjectKey, index: Index| {
            self.copy(twin, key, &index.saved.digest).map(|()| index)
        };
        let (index, age) =
            self.twins.fetch(twin.as_ref(), adopt, || self.fetch_index(stored, &credentials));
        let outcome = index.map(|index| {
            let saved = index.saved.clone();
            locks::lock(&self.indexes).insert(key.clone(), index);
            let new = NewArtifact {
                reason: SUCCEEDED,
                message: format!("stored artifact: revision '{}'", saved.digest),
                revision: saved.digest.clone(),
                digest: saved.digest,
                size: saved.size,
                ..NewArtifact::default()
            };
            Outcome::Stored { new: Some(new), source_revision: String::new() }
        });
        Ok((outcome, age))
    }

    /// Blocks.
    fn fetch_index(
        &self,
        stored: &StoredRepository,
        credentials: &Credentials,
    ) -> Result<Index, Failure> {
        let Stored { key, typed, .. } = stored;
        let known = current(&typed.status, &typed.metadata).map(|it| it.digest.clone());
        let known = known.filter(|it| self.storage.path(key, it).is_file()).map(|digest| {
            let last = locks::lock(&self.indexes).get(key).cloned();
            let last = last.filter(|it| it.saved.digest == digest);
            last.unwrap_or(Index { saved: Saved { digest, size: 0 }, etag: None })
        });
        let mut file = self.storage.create(key).map_err(|it| Failure::of_storage(&it))?;
        let index = self
            .repository(stored, credentials)
            .and_then(|it| it.fetch_index(file.as_file_mut(), known.as_ref()));
        let index = index.map_err(|it| Failure::of_repository(&it))?;
        if known.is_none_or(|it| it.saved.digest != index.saved.digest) {
            self.keep(key, &index.saved.digest, file)?;
        }
        Ok(index)
    }
}

impl StoredRepository {
    /// Fails if the type does not fit the URL, or if an unsupported field is set.
    pub(super) fn check_usable(&self) -> Result<(), Failure> {
        let message = match (self.typed.spec.is_oci(), self.typed.spec.url.starts_with("oci://")) {
            (false, true) => "a URL with oci:// needs spec.type: oci",
            (true, false) => "spec.type: oci needs a URL with oci://",
            _ => return self.check_support(),
        };
        Err(Failure::new(reason::URL_INVALID, message.to_owned()))
    }
}
