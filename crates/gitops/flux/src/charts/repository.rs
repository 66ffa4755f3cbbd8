//! Fetches the index of each HelmRepository at its interval.

use std::time::Duration;

use kogge_api::{LocalReference, flux::HelmRepositorySpec, reason};
use kogge_charts::{Index, Repository, Settings};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_fetch::{Options, Saved, SecretData, Tls};
use kogge_model::{
    ObjectKey, duration, locks,
    object::{self, secret_fields},
};

use super::{
    Charts, GROUP, REPOSITORY, Stored,
    decide::{NewArtifact, Outcome, current},
    failure::Failure,
};
use crate::tenancy;

pub(super) type StoredRepository = Stored<HelmRepositorySpec>;

pub(crate) struct RepositoryController(pub Charts);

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
        let copy = it.clone();
        let outcome = self.0.blocking(move |charts| charts.fetch_index(&copy)).await;
        self.0.apply(&it, outcome).await
    }
}

impl Charts {
    /// The HelmRepositories whose credentials or rights this object decides.
    pub(super) fn repositories_that_use(&self, key: &ObjectKey) -> Vec<ObjectKey> {
        if tenancy::is_trust_list(key) {
            return self.hub.cache.keys(|id| id.0 == GROUP && id.1 == REPOSITORY);
        } else if !key.group.is_empty() || key.kind != "Secret" {
            return Vec::new();
        }
        let fields = ["/spec/secretRef/name", "/spec/certSecretRef/name"];
        let mut all = self.all(REPOSITORY, &key.namespace);
        all.retain(|it| fields.iter().any(|field| object::text(it, field) == key.name));
        all.iter().map(ObjectKey::of).collect()
    }

    /// A client for a HelmRepository, with its Secrets and the index that the hub has stored.
    pub(super) fn repository(&self, stored: &StoredRepository) -> kogge_charts::Result<Repository> {
        let (spec, namespace) = (&stored.typed.spec, &stored.key.namespace);
        let secret = self.secret(namespace, spec.secret_ref.as_ref())?;
        let certificates = self.secret(namespace, spec.cert_secret_ref.as_ref())?;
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
            passes_credentials: spec.pass_credentials,
            is_insecure: spec.insecure,
            index: artifact.map(|artifact| self.storage.path(&stored.key, &artifact.digest)),
            quota: Some(self.account(&stored.key)),
        })
    }

    /// The HelmRepository of the namespace with this URL, else a client without credentials.
    pub(super) fn repository_at(
        &self,
        namespace: &str,
        url: &str,
    ) -> kogge_charts::Result<Repository> {
        let all = self.all(REPOSITORY, namespace);
        let has_url = |it: &&_| {
            object::text(it, "/spec/url").trim_end_matches('/') == url.trim_end_matches('/')
        };
        match all.iter().filter(has_url).find_map(|it| self.stored(&ObjectKey::of(it))) {
            Some(it) => self.repository(&it),
            None => Repository::new(Settings {
                quota: Some(self.account(&ObjectKey::new(GROUP, REPOSITORY, namespace, ""))),
                ..Settings::new(url, Options::new(self.hub.tenants.access(namespace)))
            }),
        }
    }

    pub(super) fn secret(
        &self,
        namespace: &str,
        reference: Option<&LocalReference>,
    ) -> kogge_fetch::Result<SecretData> {
        let Some(LocalReference { name, .. }) = reference else { return Ok(SecretData::new()) };
        let secret = self.hub.cache.value(&ObjectKey::new("", "Secret", namespace, name));
        let reason = format!("Secret {namespace}/{name} does not exist");
        secret.map(|it| secret_fields(&it)).ok_or(kogge_fetch::Error::BadCredentials { reason })
    }

    /// Blocks.
    fn fetch_index(&self, stored: &StoredRepository) -> Result<Outcome, Failure> {
        let Stored { key, typed, .. } = stored;
        stored.check_usable()?;
        if typed.spec.is_oci() {
            return Ok(Outcome::Registry);
        }
        let known = current(&typed.status, &typed.metadata).map(|it| it.digest.clone());
        let known = known.filter(|it| self.storage.path(key, it).is_file()).map(|digest| {
            let last = locks::lock(&self.indexes).get(key).cloned();
            let last = last.filter(|it| it.saved.digest == digest);
            last.unwrap_or(Index { saved: Saved { digest, size: 0 }, etag: None })
        });
        let mut file = self.storage.create(key).map_err(|it| Failure::of_storage(&it))?;
        let index = self
            .repository(stored)
            .and_then(|it| it.fetch_index(file.as_file_mut(), known.as_ref()));
        let index = index.map_err(|it| Failure::of_repository(&it))?;
        let saved = index.saved.clone();
        if known.is_none_or(|it| it.saved.digest != saved.digest) {
            self.keep(key, &saved.digest, file)?;
        }
        locks::lock(&self.indexes).insert(key.clone(), index);
        let new = NewArtifact {
            reason: "Succeeded",
            message: format!("stored artifact: revision '{}'", saved.digest),
            revision: saved.digest.clone(),
            digest: saved.digest,
            size: saved.size,
            ..NewArtifact::default()
        };
        Ok(Outcome::Stored { new: Some(new), source_revision: String::new() })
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
