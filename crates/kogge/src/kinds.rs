//! Finds the resources of kinds, and reads the objects of the hub's own kinds.

use kogge_api::{
    Kind,
    argo::{APPLICATION, APPLICATION_SET, runs_either},
    kind::KUSTOMIZATION,
    read,
};
use kogge_argo::set::convert::kustomization_name;
use kogge_client::{Client, Error};
use kogge_model::{ObjectKey, Resource};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Returns `None` if the server lacks the object or its kind.
pub async fn find(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    name: &str,
) -> Result<Option<Value>, Error> {
    match client.get(resource, namespace, name).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => found.map(Some),
    }
}

/// Returns the resource of one of the hub's kinds. The error names a kind that the server lacks.
pub async fn served(client: &Client, kind: Kind) -> Result<Resource, Error> {
    client.resource(&kind.api_version(), kind.name).await
}

/// Reads objects through their type. Prints a warning for each one that cannot be read.
pub fn readable<T: DeserializeOwned>(objects: &[Value]) -> Vec<T> {
    let read = |it| read(it).inspect_err(|error| eprintln!("warning: {error}")).ok();
    objects.iter().filter_map(read).collect()
}

/// Finds a kind by the names that kubectl accepts: `deploy`, `deploy.apps`, and with a served
/// version `deploy.v1.apps` or, in the core group, `cm.v1.`.
pub async fn resource_named(client: &Client, kind: &str) -> Result<Option<Resource>, Error> {
    if let Some(found) = client.resource_named(kind.trim_end_matches('.')).await? {
        return Ok(Some(found));
    }
    let Some((kind, version)) = split_version(kind) else { return Ok(None) };
    let Some(found) = client.resource_named(&kind).await? else { return Ok(None) };
    let served = client.discover().await?;
    let is_match = |it: &Resource| {
        (&it.group, &it.plural) == (&found.group, &found.plural) && it.version == version
    };
    Ok(served.into_iter().find(is_match))
}

/// Returns the hint at a kind with a similar name, or nothing.
pub async fn suggestion(client: &Client, kind: &str) -> String {
    let served = client.discover().await.unwrap_or_default();
    let names: Vec<String> =
        served.iter().flat_map(|it| [it.plural.clone(), it.kind.to_lowercase()]).collect();
    kogge_model::text::suggestion(&kind.to_lowercase(), names.iter().map(String::as_str))
}

/// Returns the hint at an object with a similar name, or nothing.
pub async fn similar_object(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    name: &str,
) -> String {
    let all = client.list(resource, namespace, "").await.unwrap_or_default();
    kogge_model::text::suggestion(name, all.iter().map(kogge_model::object::name))
}

/// An Application or an ApplicationSet of Argo CD that the hub runs stands for its Kustomization. Returns
/// the name of that.
pub async fn running(
    hub: &Client,
    resource: &Resource,
    namespace: &str,
    name: &str,
) -> Option<String> {
    let key = ObjectKey::new(&resource.group, &resource.kind, namespace, name);
    let own = APPLICATION.matches(&key).then(|| name.to_owned());
    let name = own.or(APPLICATION_SET.matches(&key).then(|| kustomization_name(name)))?;
    let owner = hub.get(&KUSTOMIZATION.resource(), namespace, &name).await.ok()?;
    runs_either(&owner).then_some(name)
}

/// Reads the object that a user has named as in [`split`]. A kind without namespaces ignores `namespace`.
pub async fn named_object(
    hub: &Client,
    object: &str,
    name: Option<&str>,
    namespace: &str,
) -> anyhow::Result<(Resource, Value)> {
    let (kind, name) = split(object, name)?;
    let Some(resource) = resource_named(hub, kind).await? else {
        anyhow::bail!("the hub has no kind {kind:?}{}", suggestion(hub, kind).await)
    };
    let namespace = if resource.namespaced { namespace } else { "" };
    let runner = running(hub, &resource, namespace, name).await;
    let resource = if runner.is_some() { KUSTOMIZATION.resource() } else { resource };
    let name = runner.as_deref().unwrap_or(name);
    match hub.get(&resource, namespace, name).await {
        Err(error) if error.is_not_found() => {
            anyhow::bail!(
                "{}{}",
                error.chain(),
                similar_object(hub, &resource, namespace, name).await
            )
        }
        found => Ok((resource, found?)),
    }
}

/// Returns the kind and the name of `KIND/NAME` or of `KIND NAME`.
pub fn split<'a>(object: &'a str, name: Option<&'a str>) -> anyhow::Result<(&'a str, &'a str)> {
    let parts = match (object.split_once('/'), name) {
        (None, Some(name)) => Some((object, name)),
        (parts, None) => parts,
        (Some(_), Some(_)) => anyhow::bail!("give KIND/NAME or KIND NAME, not both"),
    };
    let parts = parts.filter(|(kind, name)| !kind.is_empty() && !name.is_empty());
    parts.ok_or_else(|| {
        anyhow::anyhow!("{object} is not an object; write KIND/NAME, such as deploy/web")
    })
}

/// Splits `deploy.v1.apps` into `deploy.apps` and `v1`.
fn split_version(kind: &str) -> Option<(String, String)> {
    let (name, rest) = kind.split_once('.')?;
    let (version, group) = rest.split_once('.')?;
    let kind = if group.is_empty() { name.to_owned() } else { format!("{name}.{group}") };
    Some((kind, version.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(kind: &str, parts: Option<(&str, &str)>) {
        let parts = parts.map(|(kind, version)| (kind.to_owned(), version.to_owned()));
        assert_eq!(split_version(kind), parts);
    }

    #[test]
    fn version_is_between_kind_and_group() {
        check("deploy.v1.apps", Some(("deploy.apps", "v1")));
        check("cm.v1.", Some(("cm", "v1")));
        check("deploy.apps", None);
        check("work.v1alpha1.work.karmada.io", Some(("work.work.karmada.io", "v1alpha1")));
    }
}
