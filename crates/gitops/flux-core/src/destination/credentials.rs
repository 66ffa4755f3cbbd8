//! Reads the Secrets that a source, a Provider or a Receiver names. An instance finds them like all
//! its [`inputs`], with the rights of its namespace's default identity.
//!
//! The hub watches no Secrets on clusters, so a change there counts at the next read.

use std::time::Duration;

use kogge_api::{ObjectMeta, flux::Instance};
use kogge_engine::cache::Cache;
use kogge_fetch::SecretData;
use kogge_identity::CloudIdentity;
use kogge_model::{ObjectKey, object};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{
    Unavailable, Writer, cloud,
    inputs::{self, Unread},
    sharing,
};
use crate::context::Context;

const SECRET: &str = "Secret";
const ACCOUNT: &str = "ServiceAccount";

/// The kind that each field names.
const FIELDS: [(&str, &str); 6] = [
    (SECRET, "/spec/secretRef/name"),
    (SECRET, "/spec/certSecretRef/name"),
    (SECRET, "/spec/proxySecretRef/name"),
    (SECRET, "/spec/verify/secretRef/name"),
    (SECRET, "/spec/verify/trustedRootSecretRef/name"),
    (ACCOUNT, "/spec/serviceAccountName"),
];

/// A slow cluster must not hold the workers of all sources.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The credentials of one object.
pub struct Credentials {
    pub reader: ObjectMeta,
    /// Set if `spec.provider` applies.
    pub cloud: Option<CloudIdentity>,
    home: String,
    keys: Vec<ObjectKey>,
    found: Cache,
}

impl Credentials {
    /// Sends no request unless the object is an instance that names credentials.
    ///
    /// # Errors
    /// If the cluster or the hub may have one of them, but does not give it.
    pub async fn read(hub: &Context, object: &Value) -> Result<Self, Unread> {
        let mut it = Self {
            reader: metadata(object),
            cloud: None,
            home: sharing::home(hub, object).to_owned(),
            keys: named(object),
            found: Cache::default(),
        };
        let Some(Instance { cluster, .. }) = Instance::of(object).filter(|_| !it.keys.is_empty())
        else {
            return it.load(hub, object).await.map(|()| it);
        };
        let failed = |why| Unread::failed(format!("could not read the credentials: {why}"));
        if let Some(why) = outage(hub, &it.reader).await {
            return Err(failed(why.message.text));
        }
        let loaded = tokio::time::timeout(TIMEOUT, it.load(hub, object)).await;
        loaded.map_err(|_| failed(format!("cluster {cluster} does not answer")))??;
        Ok(it)
    }

    async fn load(&mut self, hub: &Context, object: &Value) -> Result<(), Unread> {
        self.found = inputs::read(hub, object, self.keys.clone()).await?;
        if let Some(cloud) = cloud::provider(object::text(object, "/kind"), &object["spec"]) {
            let identity = cloud::identity(hub, object, &[]).await;
            self.cloud = Some(CloudIdentity { cloud, identity });
            return Ok(());
        }
        let accounts = self.keys.iter().filter_map(|it| self.found.value(it));
        let mut listed = Vec::new();
        for account in accounts {
            let all = object::items(&account, "/imagePullSecrets").iter();
            let names = all.map(|it| object::text(it, "/name")).filter(|it| !it.is_empty());
            listed.extend(names.map(|it| self.key(SECRET, it)));
        }
        let more = inputs::read(hub, object, listed.clone()).await?;
        for key in listed {
            self.found.update(&key, more.get(&key));
            self.keys.push(key);
        }
        Ok(())
    }

    pub fn key(&self, kind: &str, name: &str) -> ObjectKey {
        ObjectKey::new("", kind, &self.reader.namespace, name)
    }

    /// A Secret or a ServiceAccount. The error names the places that lack it.
    pub fn object(&self, kind: &str, name: &str) -> Result<Value, String> {
        let missing = || self.missing(&format!("{kind} {}/{name}", self.reader.namespace));
        self.found.value(&self.key(kind, name)).ok_or_else(missing)
    }

    pub fn secret(&self, name: &str) -> Result<SecretData, String> {
        self.object(SECRET, name).map(|it| object::secret_fields(&it))
    }

    pub fn missing(&self, object: &str) -> String {
        match Instance::of_metadata(&self.reader) {
            Some(Instance { cluster, .. }) => format!(
                "{object} does not exist on cluster {cluster}, nor in namespace {} of the hub",
                self.home
            ),
            None => format!("{object} does not exist"),
        }
    }

    /// Equal for equal credentials, wherever they were found. `None` if one is missing.
    pub fn digest(&self) -> Option<String> {
        let content = |key: &ObjectKey| {
            let found = self.found.value(key)?;
            Some(json!([key.name, found["data"], found["imagePullSecrets"]]))
        };
        let all: Value = self.keys.iter().map(content).collect::<Option<_>>()?;
        let all = json!([all, self.cloud.as_ref().map(|it| it.identity.id())]);
        Some(kogge_fetch::digest(&kogge_sync::canonical::bytes(&all)))
    }
}

/// Whether the object should keep its status for now, since its cluster is still connecting to a hub
/// that has just started.
pub async fn must_wait(hub: &Context, object: &Value) -> bool {
    Instance::of(object).is_some()
        && !named(object).is_empty()
        && outage(hub, &metadata(object)).await.is_some_and(|it| it.is_pause)
}

/// The keys under which the hub has the credentials that the object's fields name.
pub fn on_hub(object: &Value) -> Vec<ObjectKey> {
    let reader = metadata(object);
    named(object).iter().flat_map(|it| inputs::on_hub(&reader, it)).collect()
}

/// The objects of a kind that may read an object of the hub as a Secret.
pub fn readers(cache: &Cache, group: &str, kind: &str, key: &ObjectKey) -> Vec<ObjectKey> {
    let is_secret = key.group.is_empty() && key.kind == SECRET;
    let mut all = if is_secret { cache.all(group, kind) } else { Vec::new() };
    all.retain(|(_, it)| it.mentions(&key.name) && on_hub(&it.value()).contains(key));
    all.into_iter().map(|(user, _)| user).collect()
}

fn metadata(object: &Value) -> ObjectMeta {
    ObjectMeta::deserialize(&object["metadata"]).unwrap_or_default()
}

/// A ServiceAccount counts for the login of an OCIRepository, and for a cloud's identity.
fn named(object: &Value) -> Vec<ObjectKey> {
    let has_account = object["kind"] == "OCIRepository"
        || cloud::provider(object::text(object, "/kind"), &object["spec"]).is_some();
    let fields = FIELDS.iter().filter(|(kind, _)| *kind == SECRET || has_account);
    let names = fields.map(|(kind, path)| (kind, object::text(object, path)));
    let names = names.filter(|(_, name)| !name.is_empty());
    names.map(|(kind, name)| ObjectKey::new("", kind, object::namespace(object), name)).collect()
}

async fn outage(hub: &Context, metadata: &ObjectMeta) -> Option<Unavailable> {
    let writer = Writer {
        kind: kogge_api::kind::KUSTOMIZATION,
        metadata,
        account: None,
        kube_config: &Value::Null,
    };
    let identity = hub.tenants.identity_in(&metadata.namespace, None);
    hub.clients
        .open(hub, writer, &identity, &super::open::standing(hub, &writer.place(), &writer.key()))
        .await
        .err()
}
