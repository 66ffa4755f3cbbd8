//! Reads the objects that a source refers to, and records them. Their change starts a new fetch.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
};

use kogge_api::LocalReference;
use kogge_engine::cache::Changed;
use kogge_fetch::{Access, Proxy, SecretData};
use kogge_flux_core::{
    artifacts::sources::artifact_changed,
    context::Context,
    destination::{credentials::Credentials, inputs::on_hub},
};
use kogge_model::{ObjectKey, locks, object::secret_fields};
use serde_json::Value;

use super::{GROUP, failure::Failure};

/// For each source, the objects that its last fetch has read or missed.
#[derive(Default)]
pub(super) struct References(Mutex<BTreeMap<ObjectKey, BTreeSet<ObjectKey>>>);

impl References {
    pub fn add(&self, source: &ObjectKey, keys: impl IntoIterator<Item = ObjectKey>) {
        locks::lock(&self.0).entry(source.clone()).or_default().extend(keys);
    }

    pub fn forget(&self, source: &ObjectKey) {
        locks::lock(&self.0).remove(source);
    }

    pub fn affected_by(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let is_credential =
            key.group.is_empty() && ["Secret", "ServiceAccount"].contains(&&*key.kind);
        if !is_credential && (key.group != GROUP || !artifact_changed(change)) {
            return Vec::new();
        }
        let all = locks::lock(&self.0);
        all.iter().filter(|(_, read)| read.contains(key)).map(|(it, _)| it.clone()).collect()
    }
}

/// The hub as one source sees it. All references stay in the source's namespace, but for the
/// [`Credentials`] of an instance.
pub(super) struct Inputs<'a> {
    pub hub: &'a Context,
    pub key: &'a ObjectKey,
    pub references: &'a References,
    pub credentials: &'a Credentials,
}

impl Inputs<'_> {
    pub fn access(&self) -> Access {
        self.hub.tenants.access(&self.key.namespace)
    }

    /// Records a reference and returns its key. Read the object afterwards, so that no change is
    /// missed.
    pub fn refer(&self, group: &str, kind: &str, name: &str) -> ObjectKey {
        let key = ObjectKey::new(group, kind, &self.key.namespace, name);
        self.references.add(self.key, [key.clone()]);
        key
    }

    /// Reads an object of the core group.
    pub fn object(&self, kind: &str, name: &str) -> Result<Value, Failure> {
        let keys = on_hub(&self.credentials.reader, &self.credentials.key(kind, name));
        self.references.add(self.key, keys);
        self.credentials.object(kind, name).map_err(Failure::authentication)
    }

    pub fn secret(&self, name: &str) -> Result<SecretData, Failure> {
        Ok(secret_fields(&self.object("Secret", name)?))
    }

    /// The proxy of `spec.proxySecretRef`.
    pub fn proxy(&self, reference: Option<&LocalReference>) -> Result<Option<Proxy>, Failure> {
        let Some(reference) = reference else { return Ok(None) };
        let invalid = |it: kogge_fetch::Error| {
            Failure::authentication(format!("spec.proxySecretRef: {}", it.reason()))
        };
        Proxy::from_secret(&self.secret(&reference.name)?).map(Some).map_err(invalid)
    }
}
