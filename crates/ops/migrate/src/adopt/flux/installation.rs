//! Reads the Flux of one cluster: its objects, and those that they own or need.

use std::collections::BTreeSet;

use kogge_api::placing::owner_labels;
use kogge_client::{Client, Error};
use kogge_model::{
    ObjectKey, Resource,
    object::{self, items, text},
    well_known::HELM_HOOK,
};
use kogge_sync::inventory::Id;
use serde_json::{Value, json};

use super::{
    manifest,
    marks::{self, COMPONENTS, KUSTOMIZATION, RELEASE},
};
use crate::adopt::{
    Objects,
    requests::{STOPPED, all, find, stored_kinds},
};

/// The Flux of one cluster. The type has no `Debug`, since it contains Secrets.
#[derive(Default)]
pub struct Installation {
    /// The objects of Flux's kinds, as they were before [`super::stop`].
    pub flux: Objects,
    /// The manifests of the objects that Kustomizations and HelmReleases own.
    pub manifests: Objects,
    /// The Kustomizations and HelmReleases that install Flux itself.
    pub installers: BTreeSet<ObjectKey>,
    /// The Deployments of kustomize-controller and helm-controller.
    pub controllers: Vec<Value>,
    /// Objects that only the hub needs, each with the object that needs it.
    pub needed: Vec<(ObjectKey, Value)>,
}

impl Installation {
    pub async fn read(cluster: &Client) -> Result<Self, Error> {
        let kinds = stored_kinds(cluster).await?;
        let (own, others): (Vec<_>, Vec<_>) =
            kinds.into_iter().partition(|it| marks::is_fluxs_group(&it.group));
        let mut labelled = Vec::new();
        for kind in [KUSTOMIZATION, RELEASE] {
            labelled.extend(list(cluster, &others, owner_labels(kind)[1]).await?);
        }
        let labelled = all(labelled.into_iter().map(|it| in_applied_version(cluster, it))).await?;
        let mut found = Self::of(list(cluster, &own, "").await?, &labelled);
        found.controllers = controllers(cluster).await?;
        found.read_needed(cluster, &others).await?;
        Ok(found)
    }

    /// `labelled` are the objects of other kinds that have the labels of an owner.
    pub fn of(flux: Vec<Value>, labelled: &[Value]) -> Self {
        // A HelmRelease creates its own HelmChart, and a generator its ExternalArtifacts.
        let charts = flux.iter().map(|it| text(it, "/status/helmChart").to_owned());
        let charts: BTreeSet<String> = charts.collect();
        let mut found = Self::default();
        for it in flux.into_iter().filter(|it| !object::is_deleting(it)) {
            let key = ObjectKey::of(&it);
            let is_made = match key.kind.as_str() {
                "HelmChart" => charts.contains(&format!("{}/{}", key.namespace, key.name)),
                "ExternalArtifact" => it["spec"]["sourceRef"]["kind"] == "ArtifactGenerator",
                _ => false,
            };
            if !is_made {
                found.flux.insert(key, before_stop(it));
            }
        }
        for it in labelled.iter().filter(|it| !object::is_deleting(it)) {
            let Some(owner) = marks::owner(it).filter(|owner| found.owns(owner, it)) else {
                continue;
            };
            if marks::is_component(it) {
                found.installers.insert(owner);
            } else {
                found.manifests.insert(ObjectKey::of(it), manifest::of(it));
            }
        }
        found
    }

    /// The labels are not enough, since controllers copy them to their own objects.
    pub fn owns(&self, owner: &ObjectKey, live: &Value) -> bool {
        let Some(owner) = self.flux.get(owner) else { return false };
        if owner["kind"] == RELEASE {
            let is_hook = object::annotation(live, HELM_HOOK).is_some();
            return !is_hook && !manifest::entries(live).is_empty();
        }
        let id = Id::of(live).to_string();
        let is_listed = items(owner, "/status/inventory/entries").iter().any(|it| it["id"] == id);
        is_listed && !marks::is_ignored(live)
    }

    async fn read_needed(&mut self, cluster: &Client, kinds: &[Resource]) -> Result<(), Error> {
        let mut names = Vec::new();
        for (key, it) in &self.flux {
            names.extend(references(it).into_iter().map(|name| (key.clone(), name)));
            if key.kind == RELEASE && !self.installers.contains(key) {
                let stored = stored_releases(cluster, it).await?;
                self.needed.extend(stored.into_iter().map(|it| (key.clone(), it)));
            }
        }
        for kind in kinds.iter().filter(|it| it.group.contains('.')) {
            let user =
                self.manifests.keys().find(|it| it.group == kind.group && it.kind == kind.kind);
            let name = json!({"apiVersion": "apiextensions.k8s.io/v1",
                "kind": "CustomResourceDefinition",
                "metadata": {"name": format!("{}.{}", kind.plural, kind.group)}});
            names.extend(user.map(|it| (it.clone(), name)));
        }
        let found = all(names.iter().map(|(_, key)| find(cluster, key))).await?;
        self.needed.extend(
            names.into_iter().zip(found).filter_map(|((user, _), found)| Some((user, found?))),
        );
        Ok(())
    }

    /// Returns all values of a flag of the controller for a kind.
    pub fn flag(&self, kind: &str, name: &str) -> Vec<&str> {
        let own = self.controllers.iter().filter(|it| runs(it, kind));
        let arguments = own.flat_map(|it| items(it, "/spec/template/spec/containers/0/args"));
        let arguments: Vec<&str> = arguments.filter_map(Value::as_str).collect();
        let value = |at: usize| match arguments[at].strip_prefix(name)? {
            "" => arguments.get(at + 1).copied(),
            rest => rest.strip_prefix('='),
        };
        (0..arguments.len()).filter_map(value).collect()
    }
}

pub async fn list(
    cluster: &Client,
    kinds: &[Resource],
    selector: &str,
) -> Result<Vec<Value>, Error> {
    let lists = all(kinds.iter().map(|it| cluster.list(it, "", selector))).await?;
    Ok(lists.into_iter().flatten().collect())
}

/// Lists the objects of other kinds than Flux's that the Kustomizations of a hub have applied.
pub async fn applied_by_kustomizations(hub: &Client) -> Result<Vec<Value>, Error> {
    let mut kinds = stored_kinds(hub).await?;
    kinds.retain(|it| !marks::is_fluxs_group(&it.group));
    let mut labelled = list(hub, &kinds, owner_labels(KUSTOMIZATION)[1]).await?;
    labelled.retain(|it| !object::is_deleting(it) && !manifest::entries(it).is_empty());
    all(labelled.into_iter().map(|it| in_applied_version(hub, it))).await
}

pub async fn controllers(cluster: &Client) -> Result<Vec<Value>, Error> {
    let mut all = cluster.list(&Resource::deployments(), "", COMPONENTS).await?;
    all.retain(|it| runs(it, KUSTOMIZATION) || runs(it, RELEASE));
    Ok(all)
}

fn runs(deployment: &Value, kind: &str) -> bool {
    let name = if kind == RELEASE { "helm-controller" } else { "kustomize-controller" };
    text(deployment, "/spec/template/spec/containers/0/image").contains(name)
}

/// The names in `managedFields` belong to the version that Flux has applied.
async fn in_applied_version(cluster: &Client, live: Value) -> Result<Value, Error> {
    let version = manifest::entries(&live).first().map(|it| it["apiVersion"].clone());
    let Some(version) = version.filter(|it| *it != live["apiVersion"]) else { return Ok(live) };
    let name = json!({"apiVersion": version, "kind": live["kind"], "metadata": live["metadata"]});
    Ok(find(cluster, &name).await?.unwrap_or(live))
}

fn before_stop(mut object: Value) -> Value {
    let labels = object["metadata"].get_mut("labels").and_then(Value::as_object_mut);
    if labels.and_then(|it| it.remove(STOPPED)).is_some()
        && let Some(Value::Object(spec)) = object.get_mut("spec")
    {
        spec.remove("suspend");
    }
    object
}

/// Names the Secrets and ConfigMaps that an object of Flux reads.
fn references(flux_object: &Value) -> Vec<Value> {
    let secrets =
        ["", "/decryption", "/verify", "/chart/spec/verify"].map(|at| format!("{at}/secretRef"));
    let others = ["/certSecretRef", "/proxySecretRef", "/verify/trustedRootSecretRef"];
    let secrets = secrets.iter().map(String::as_str).chain(others);
    let secrets = secrets.filter_map(|at| Some(("Secret", flux_object["spec"].pointer(at)?)));
    let listed =
        ["/spec/postBuild/substituteFrom", "/spec/valuesFrom"].map(|at| items(flux_object, at));
    let listed = listed.into_iter().flatten().map(|it| (text(it, "/kind"), it));
    let name = |(kind, reference): (&str, &Value)| {
        json!({"apiVersion": "v1", "kind": kind,
            "metadata": {"namespace": object::namespace(flux_object), "name": reference["name"]}})
    };
    secrets.chain(listed).map(name).collect()
}

async fn stored_releases(cluster: &Client, release: &Value) -> Result<Vec<Value>, Error> {
    let name = text(release, "/status/history/0/name");
    let namespace = text(release, "/status/storageNamespace");
    if name.is_empty() || namespace.is_empty() {
        return Ok(Vec::new());
    }
    cluster.list(&Resource::secrets(), namespace, &format!("owner=helm,name={name}")).await
}
