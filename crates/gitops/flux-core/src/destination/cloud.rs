//! Decides with which identity one of Flux's objects signs in at a cloud.
//!
//! The hub's identity serves trusted namespaces only. A cluster's own values shape nested instances,
//! so these get it only if the owner of their root has shared it. An instance that names a
//! ServiceAccount uses that of its cluster, and never falls back to the hub's identity.

use std::time::Duration;

use kogge_api::{ObjectMeta, flux::Instance};
use kogge_fetch::{Error, Login};
use kogge_identity::{Account, Cloud, Environment, Identity, Service};
use kogge_model::{Resource, object};
use kogge_owners::lineage;
use serde::Deserialize as _;
use serde_json::Value;
use tokio::{runtime::Handle, time::timeout};

use super::sharing;
use crate::{bootstrap::as_written, context::Context};

/// An annotation of a parent: the clusters whose nested instances may use the hub's identity.
const SHARE_IDENTITY: &str = "kogge.dev/share-cloud-identity";

/// No cloud can check the hub's tokens, since they have no public key.
pub const ONLY_INSTANCES: &str = "only an instance can sign in at a cloud as a \
    ServiceAccount; name a Secret instead, or remove the field for the hub's own identity";

/// The user in a URL of Azure DevOps is the organization. A longer one is a personal token.
const LONGEST_ORGANIZATION: usize = 50;

/// A slow cluster must not hold a worker.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The cloud at which a source signs in. A login of the user's own has precedence.
pub fn provider(kind: &str, spec: &Value) -> Option<Cloud> {
    let cloud = Cloud::of_provider(object::text(spec, "/provider"))?;
    let url = object::text(spec, "/url");
    let has_secret = !object::text(spec, "/secretRef/name").is_empty();
    let applies = match kind {
        // Its Secret may lack a login for this registry.
        "OCIRepository" => true,
        "HelmRepository" => spec["type"] == "oci" && !has_secret,
        "GitRepository" => {
            let has_password = Login::of_url(url).is_some_and(|it| {
                !it.password.is_empty() || it.username.len() > LONGEST_ORGANIZATION
            });
            let is_dev_ops = cloud == Cloud::Azure && Service::AzureDevOps.check(url).is_ok();
            is_dev_ops && !has_secret && !has_password
        }
        _ => false,
    };
    applies.then_some(cloud)
}

/// The ServiceAccount with which an object signs in at a cloud.
pub fn account<'a>(kind: &str, spec: &'a Value) -> Option<&'a str> {
    let holder = match kind {
        "Kustomization" => &spec["decryption"],
        _ => provider(kind, spec).map(|_| spec)?,
    };
    holder["serviceAccountName"].as_str().filter(|it| !it.is_empty())
}

/// Returns the identity of a source or a Kustomization. `sources` has the namespaces that its files
/// come from. A refusal shows only when the identity is used, since most files need none.
pub async fn identity(hub: &Context, reader: &Value, sources: &[&str]) -> Identity {
    let environment = Environment::of_process();
    let found = match account(object::text(reader, "/kind"), &reader["spec"]) {
        Some(name) => {
            on_cluster(hub, reader, name).await.map(|it| Identity::of_account(it, environment))
        }
        None => check_trust(hub, reader, sources).map(|()| Identity::of_process(environment)),
    };
    found.unwrap_or_else(Identity::refused)
}

/// A HelmRepository with the hub's identity opens all charts below its URL. So the `chooser`, the
/// object that names a chart there, needs the same trust as the HelmRepository.
pub fn check_chooser(hub: &Context, source: &Value, chooser: &Value) -> Result<(), String> {
    let kind = object::text(source, "/kind");
    let lends_identity = kind == "HelmRepository"
        && provider(kind, &source["spec"]).is_some()
        && account(kind, &source["spec"]).is_none()
        && check_trust(hub, source, &[]).is_ok();
    if lends_identity { check_trust(hub, chooser, &[]) } else { Ok(()) }
}

fn check_trust(hub: &Context, reader: &Value, sources: &[&str]) -> Result<(), String> {
    let is_nested = Instance::of(reader).is_some() && lineage::parent_of(reader).is_none();
    let writers: Vec<_> = lineage::writers(&hub.cache, reader).filter(|_| is_nested).collect();
    let mut namespaces = vec![object::namespace(reader)];
    namespaces.extend(sources);
    namespaces.extend(writers.iter().map(|it| it.namespace.as_str()));
    if let Some(tenant) = namespaces.iter().find(|it| hub.tenants.is_tenant(it)) {
        return Err(format!(
            "the hub's identity at a cloud serves only trusted namespaces, and {tenant} is a \
             tenant's; name a Secret, or in an instance a ServiceAccount of its cluster"
        ));
    }
    // The settings that Git adds to a root count like those of a nested instance.
    let is_from_git = is_nested
        || reader["kind"] != "HelmRelease" && as_written(reader)["spec"]["decryption"].is_null();
    let Some(Instance { cluster, .. }) = Instance::of(reader).filter(|_| is_from_git) else {
        return Ok(());
    };
    let parent = writers.iter().find_map(|it| lineage::parent_of(&hub.cache.unmanaged(it)?));
    let parent = parent.or(lineage::parent_of(reader)).and_then(|it| hub.cache.unmanaged(&it));
    let parent = parent.ok_or("the instance has no parent that shares the hub's identity")?;
    if sharing::lists(&parent, SHARE_IDENTITY, cluster) {
        return Ok(());
    }
    Err(format!(
        "the hub's identity at a cloud is not shared with Git's objects for cluster \
         {cluster}; an administrator can run: {}",
        sharing::how_to_list(&parent, SHARE_IDENTITY, cluster)
    ))
}

/// The reader requests the tokens with the rights that read its other inputs.
async fn on_cluster(hub: &Context, reader: &Value, name: &str) -> Result<Account, String> {
    let Instance { cluster, .. } = Instance::of(reader).ok_or(ONLY_INSTANCES)?;
    let namespace = object::namespace(reader);
    let title = format!("ServiceAccount {namespace}/{name} on cluster {cluster}");
    let user = sharing::identity(hub, reader);
    let client = hub.clients.of_cluster(hub, cluster, &user);
    let stored = in_time(client.get(&Resource::service_accounts(), namespace, name)).await;
    let stored = stored.map_err(|why| format!("the hub could not read {title}: {why}"))?;
    let metadata = ObjectMeta::deserialize(&stored["metadata"]).unwrap_or_default();
    let [namespace, name, subject] = [namespace, name, &title].map(str::to_owned);
    let runtime = Handle::current();
    let issue = move |audience: &str| {
        let token = runtime.block_on(in_time(client.token(&namespace, &name, audience)));
        token.map_err(|why| Error::bad_credentials(format!("{subject} gave no token: {why}")))
    };
    Ok(Account {
        id: format!("{title} {} {:?}", object::uid(&stored), user.user()),
        title,
        annotations: metadata.annotations,
        issue: Box::new(issue),
    })
}

async fn in_time<T>(
    request: impl Future<Output = Result<T, kogge_client::Error>>,
) -> Result<T, String> {
    let answer = timeout(TIMEOUT, request).await.map_err(|_| "the cluster does not answer")?;
    answer.map_err(|it| it.fault.to_string())
}
