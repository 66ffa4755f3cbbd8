//! The evidence that something uses a deprecated or removed API.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    ObjectKey, command,
    glob::matches,
    json::{items, text},
    well_known::{HELM_REVISION_PREFIX, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE, LAST_APPLIED},
};

use kogge_api::kind;
use serde_json::Value;

use super::{Api, Apis, Minor, Tables};
use crate::{Cluster, Command, Object, Unread, title};

const METRIC: &str = "apiserver_requested_deprecated_apis{";
/// These field managers are part of Kubernetes, and change their APIs with it.
const OWN_MANAGERS: [&str; 5] = [
    "api-priority-and-fairness-config-*",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kubelet",
];

/// The input of the rules for versions, and of upgrade plans.
#[derive(Clone, Debug, Default)]
pub struct Input {
    pub tables: Tables,
    /// The version that APIs must exist in, besides each cluster's own.
    pub to: Option<Minor>,
    pub hub: Usage,
    pub clusters: BTreeMap<String, Usage>,
}

impl Input {
    /// Removes the uses in objects that only copy a template with the same use.
    #[must_use]
    pub fn without_copies(mut self) -> Self {
        let templates = self.hub.uses.iter().filter(|it| it.source == Source::Template);
        let templates: BTreeSet<_> = templates.map(|it| (&it.object, &it.api)).collect();
        let is_copy =
            |it: &ApiUse| it.source == Source::Object && templates.contains(&(&it.object, &it.api));
        for usage in self.clusters.values_mut() {
            usage.uses.retain(|it| !is_copy(it));
        }
        self
    }
}

/// The uses on one cluster, or on the hub.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    pub uses: Vec<ApiUse>,
    pub unread: Vec<(Source, Unread)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// An object of a cluster.
    Object,
    /// An object of the hub.
    Template,
    /// The manifest of a Helm release.
    Release,
    /// The API server's metric.
    Request,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiUse {
    pub api: Api,
    pub source: Source,
    /// For a request, only the kind.
    pub object: ObjectKey,
    /// The field manager, the Kustomization, or the Secret of the Helm release.
    pub user: Option<ObjectKey>,
}

/// Returns the retired APIs through which clients have written a cluster's object. A manager that
/// has since written through another version does not count.
pub fn in_object(apis: &Apis, object: &Object) -> Vec<ApiUse> {
    let entries = items(&object["metadata"]["managedFields"]);
    let is_current = |old: &&Value| {
        !entries.iter().any(|new| {
            new["manager"] == old["manager"]
                && new["apiVersion"] != old["apiVersion"]
                && text(&new["time"]) > text(&old["time"])
        })
    };
    let mut managers: BTreeMap<&str, &str> = BTreeMap::new();
    for entry in entries.iter().filter(is_current) {
        let manager = text(&entry["manager"]);
        if !OWN_MANAGERS.iter().any(|it| matches(it, manager)) {
            managers.entry(text(&entry["apiVersion"])).or_insert(manager);
        }
    }
    let applied = object.annotation(LAST_APPLIED).and_then(|it| serde_json::from_str(it).ok());
    let applied: Value = applied.unwrap_or_default();
    managers.entry(text(&applied["apiVersion"])).or_insert("kubectl apply");
    let uses = managers.into_iter().filter_map(|(version, manager)| {
        let api = apis.find_retired(version, object.kind())?.clone();
        let user = Some(ObjectKey { name: manager.to_owned(), ..ObjectKey::default() });
        Some(ApiUse { api, source: Source::Object, object: object.key(), user })
    });
    uses.collect()
}

/// Returns the retired API in which the hub stores a template, and those that wrote it.
pub fn in_template(apis: &Apis, template: &Object) -> Vec<ApiUse> {
    let mut found: Vec<Api> = in_object(apis, template).into_iter().map(|it| it.api).collect();
    found.extend(apis.find_retired(text(&template["apiVersion"]), template.kind()).cloned());
    found.sort();
    found.dedup();
    let owner = template.label(KUSTOMIZATION_NAMESPACE).zip(template.label(KUSTOMIZATION_NAME));
    let user = owner.map(|(namespace, name)| kind::KUSTOMIZATION.key(namespace, name));
    let to_use =
        |api| ApiUse { api, source: Source::Template, object: template.key(), user: user.clone() };
    found.into_iter().map(to_use).collect()
}

/// Returns the retired API of one object in the manifest of a Helm release.
pub fn in_release(apis: &Apis, secret: &ObjectKey, rendered: &Object) -> Option<ApiUse> {
    let api = apis.find_retired(text(&rendered["apiVersion"]), rendered.kind())?.clone();
    Some(ApiUse {
        api,
        source: Source::Release,
        object: rendered.key(),
        user: Some(secret.clone()),
    })
}

/// Returns the APIs in the response of `/metrics` that have had requests. An API that the table
/// lacks counts if the server names its removal.
pub fn in_metrics(apis: &Apis, metrics: &str) -> Vec<ApiUse> {
    let series = metrics.lines().filter_map(|it| it.strip_prefix(METRIC)?.split_once("} "));
    let requested = series.filter(|(_, value)| value.trim() != "0");
    let mut found: Vec<Api> =
        requested.filter_map(|(labels, _)| requested_api(apis, labels)).collect();
    found.sort();
    found.dedup();
    let to_use = |api: Api| {
        let object =
            ObjectKey { group: api.group().into(), kind: api.kind.clone(), ..ObjectKey::default() };
        ApiUse { api, source: Source::Request, object, user: None }
    };
    found.into_iter().map(to_use).collect()
}

fn requested_api(apis: &Apis, labels: &str) -> Option<Api> {
    let label = |name: &str| {
        let pair =
            labels.split(',').filter_map(|it| it.split_once('=')).find(|(key, _)| *key == name);
        pair.map_or("", |(_, value)| value.trim_matches('"'))
    };
    let api_version = format!("{}/{}", label("group"), label("version"));
    let api_version = api_version.trim_start_matches('/');
    let resource = label("resource");
    let known =
        apis.retired().find(|it| it.api_version == api_version && it.resource() == resource);
    known.cloned().or_else(|| {
        Some(Api {
            api_version: api_version.to_owned(),
            kind: resource.to_owned(),
            introduced: None,
            deprecated: None,
            removed: Some(Minor::of(label("removed_release"))?),
            replacement: None,
        })
    })
}

impl ApiUse {
    /// The name of the Helm release. Its Secret is named `sh.helm.release.v1.NAME.v3`.
    fn release(secret: &ObjectKey) -> &str {
        let name = secret.name.trim_start_matches(HELM_REVISION_PREFIX);
        name.rsplit_once(".v").map_or(name, |(release, _)| release)
    }

    /// A sentence on the use. `revision` is the one that the Kustomization has applied.
    pub fn evidence(&self, revision: &str) -> String {
        match (self.source, &self.user) {
            (Source::Request, _) => {
                "A client has requested it since the API server started.".to_owned()
            }
            (_, None) => "The template on the hub uses it.".to_owned(),
            (Source::Object, Some(it)) => format!("The client {:?} has written with it.", it.name),
            (Source::Template, Some(it)) if revision.is_empty() => {
                format!("{} applies it.", title(it))
            }
            (Source::Template, Some(it)) => format!("{} applies it from {revision}.", title(it)),
            (Source::Release, Some(it)) => {
                format!("The Helm release {}/{} contains it.", it.namespace, Self::release(it))
            }
        }
    }

    /// A sentence with the action that helps, after the name of the replacement.
    pub fn action(&self) -> &'static str {
        match (self.source, &self.user) {
            (Source::Object, _) => "Update the client or its files, and write the object again.",
            (Source::Template, Some(_)) => "Change the manifest in Git.",
            (Source::Template, None) => "Change the manifest, and apply it to the hub.",
            (Source::Release, _) => {
                "Upgrade the chart while the API exists. Later, Helm needs its plugin mapkubeapis \
                 to repair the release."
            }
            (Source::Request, _) => {
                "The audit log marks these requests with k8s.io/deprecated, and names the client."
            }
        }
    }

    /// `cluster` has the use.
    pub fn show(&self, cluster: &Cluster) -> Command {
        match (self.source, &self.user) {
            (Source::Request, _) if cluster.own_context().is_some() => {
                Command::Kubectl(command!("get --raw /metrics | grep requested_deprecated_apis"))
            }
            (Source::Request, _) => {
                // With the context of a cluster, `--raw /metrics` would return the hub's metrics.
                let path = format!("/clusters/{}/metrics", cluster.name);
                Command::Line(command!(
                    "kubectl get --raw {} | grep requested_deprecated_apis",
                    path
                ))
            }
            (Source::Release, Some(it)) => Command::on("get", it, &["--show-labels"]),
            _ => Command::on("get", &self.object, &["-o", "yaml", "--show-managed-fields"]),
        }
    }
}
