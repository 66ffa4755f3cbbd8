//! Reads the objects of an Argo CD, and the relations between them.

use kogge_api::argo::{APPLICATION, APPLICATION_SET, PROJECT, SECRET_TYPE};
use kogge_argo::credentials::{AUTHORITIES, KNOWN_HOSTS};
use kogge_argo_render::installation::starts_controller;
use kogge_client::{
    Client, Error, Fault,
    command_error::{Context as _, Result, require},
};
use kogge_model::{ObjectKey, Resource, object};
use serde_json::Value;

use crate::adopt::Objects;

pub const SETTINGS: &str = "argocd-cm";

/// It has no `Debug`, since it has Secrets.
#[derive(Default)]
pub struct Installation {
    /// The Applications, ApplicationSets and AppProjects of Argo CD's namespace.
    pub objects: Objects,
    /// The Applications that this Argo CD runs in other namespaces.
    pub elsewhere: Vec<ObjectKey>,
    /// The Secrets of repositories, and the ConfigMaps that the hub reads.
    pub settings: Vec<Value>,
    /// The controller of Applications comes first, since it may manage the other.
    pub controllers: Vec<Value>,
}

impl Installation {
    pub async fn read(cluster: &Client, namespace: &str) -> Result<Self> {
        let found = Self::list(cluster, namespace).await.context("could not read Argo CD")?;
        let has_some = found.objects.keys().any(|it| !PROJECT.matches(it));
        let advice = "set Argo CD's namespace with --argocd-namespace";
        require(has_some, format!("namespace {namespace} has no Applications; {advice}"))?;
        Ok(found)
    }

    async fn list(cluster: &Client, namespace: &str) -> Result<Self, Error> {
        let mut found = Self::default();
        for kind in [APPLICATION, APPLICATION_SET, PROJECT] {
            let resource = match cluster.resource_of_kind(kind.group, kind.name).await {
                Err(Error { fault: Fault::NoSuchKind { .. }, .. }) => continue,
                resource => resource?,
            };
            for it in cluster.list(&resource, "", "").await? {
                let key = ObjectKey::of(&it);
                if key.namespace == namespace {
                    found.objects.insert(key, it);
                } else if it["status"]["controllerNamespace"] == namespace {
                    found.elsewhere.push(key);
                }
            }
        }
        let repositories = format!("{SECRET_TYPE} in (repository,repo-creds)");
        found.settings = cluster.list(&Resource::secrets(), namespace, &repositories).await?;
        let maps = cluster.list(&Resource::config_maps(), namespace, "").await?.into_iter();
        let is_read = |it: &Value| [SETTINGS, KNOWN_HOSTS, AUTHORITIES].contains(&object::name(it));
        found.settings.extend(maps.filter(is_read));
        for kind in ["StatefulSet", "Deployment"] {
            let resource = cluster.resource_of_kind("apps", kind).await?;
            let all = cluster.list(&resource, namespace, "").await?;
            found.controllers.extend(all.into_iter().filter(starts_controller));
        }
        found.controllers.sort_by_key(|it| object::name(it).contains("applicationset"));
        Ok(found)
    }

    /// The set that has generated an object, or else the other Application whose source has it.
    pub fn writer(&self, key: &ObjectKey) -> Option<&Value> {
        let owners = object::items(self.objects.get(key)?, "/metadata/ownerReferences");
        let mut sets = owners.iter().filter(|it| it["kind"] == APPLICATION_SET.name);
        let set = sets.find_map(|it| {
            self.objects.get(&APPLICATION_SET.key(&key.namespace, object::text(it, "/name")))
        });
        let mut others = self.objects.iter().filter(|(it, _)| *it != key).map(|(_, it)| it);
        set.or_else(|| others.find(|it| APPLICATION.name == it["kind"] && has(it, key)))
    }

    /// The label by which Argo CD may track objects.
    pub fn tracking_label(&self) -> &str {
        let settings = self.settings.iter().find(|it| object::name(it) == SETTINGS);
        let own = settings.and_then(|it| it["data"]["application.instanceLabelKey"].as_str());
        own.unwrap_or("app.kubernetes.io/instance")
    }
}

fn has(application: &Value, key: &ObjectKey) -> bool {
    let listed = object::items(application, "/status/resources").iter();
    listed.filter(|it| it["name"] == key.name).any(|it| resource(it).as_ref() == Some(key))
}

/// The objects that Argo CD has rendered for an Application, without hooks.
pub fn resources(application: &Value) -> impl Iterator<Item = ObjectKey> {
    object::items(application, "/status/resources").iter().filter_map(resource)
}

fn resource(listed: &Value) -> Option<ObjectKey> {
    let [group, kind, namespace, name] =
        ["/group", "/kind", "/namespace", "/name"].map(|it| object::text(listed, it));
    let is_rendered = listed["hook"] != true && listed["requiresPruning"] != true;
    is_rendered.then(|| ObjectKey::new(group, kind, namespace, name))
}
