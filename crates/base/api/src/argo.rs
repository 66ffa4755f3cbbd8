//! Argo CD's Application, ApplicationSet and AppProject, and the fields of a Kustomization that runs one.
//!
//! These kinds are not built in. Their CRDs are on the hub, with the annotation [`RUN_ON_HUB`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Kind,
    schema::{Schema, anything, list, map, object, text},
};

pub const GROUP: &str = "argoproj.io";
pub const APPLICATION: Kind = Kind::namespaced(GROUP, "v1alpha1", "Application", "applications");
pub const PROJECT: Kind = Kind::namespaced(GROUP, "v1alpha1", "AppProject", "appprojects");
pub const APPLICATION_SET: Kind =
    Kind::namespaced(GROUP, "v1alpha1", "ApplicationSet", "applicationsets");

/// With `true` on the CRD of Applications, the hub runs them. Otherwise they are plain objects.
pub const RUN_ON_HUB: &str = "kogge.dev/run-on-hub";

/// The label of the Applications that the steps of a RollingSync select. Its value is the name of the set.
pub const ROLLING_SYNC: &str = "kogge.dev/rolling-sync";

/// Argo CD's label on its Secrets for clusters and repositories.
pub const SECRET_TYPE: &str = "argocd.argoproj.io/secret-type";

/// Argo CD's name and URL for the cluster on which it runs.
pub const IN_CLUSTER: [&str; 2] = [IN_CLUSTER_NAME, IN_CLUSTER_SERVER];
pub const IN_CLUSTER_NAME: &str = "in-cluster";
pub const IN_CLUSTER_SERVER: &str = "https://kubernetes.default.svc";

/// `spec.application` of a Kustomization: the Application that it runs. Both have the same plain
/// name and namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Definition {
    /// The annotations of the Application.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub finalizers: Vec<String>,
    /// The cluster of the instance whose result has the Application. Empty for other Applications.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stored_on: String,
    pub spec: ApplicationSpec,
}

impl Definition {
    /// `None` for any other object than such a Kustomization.
    pub fn of(kustomization: &Value) -> Option<Self> {
        Self::deserialize(kustomization["spec"].get("application")?).ok()
    }
}

/// `spec.applicationSet` of a Kustomization: the ApplicationSet whose Applications it writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SetDefinition {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// The cluster of the instance whose result has the set. Empty for other sets.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stored_on: String,
    pub spec: Value,
}

impl SetDefinition {
    /// `None` for any other object than such a Kustomization.
    pub fn of(kustomization: &Value) -> Option<Self> {
        Self::deserialize(kustomization["spec"].get("applicationSet")?).ok()
    }
}

pub fn runs_set(kustomization: &Value) -> bool {
    !kustomization["spec"]["applicationSet"].is_null()
}

/// Whether a Kustomization runs an Application or an ApplicationSet.
pub fn runs_either(kustomization: &Value) -> bool {
    !kustomization["spec"]["application"].is_null() || runs_set(kustomization)
}

/// The cluster of the instance that has brought an Application or a set, directly or through a set.
pub fn stored_on(kustomization: &Value) -> Option<&str> {
    let spec = &kustomization["spec"];
    ["application", "applicationSet"].iter().find_map(|it| spec[it]["storedOn"].as_str())
}

/// Each `rest` has the fields without a type, so that their use can be reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ApplicationSpec {
    pub project: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<Source>,
    pub destination: Destination,
    #[serde(skip_serializing_if = "Value::is_null")]
    pub sync_policy: Value,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignore_differences: Vec<Value>,
    #[serde(flatten)]
    pub rest: BTreeMap<String, Value>,
}

impl ApplicationSpec {
    /// As in Argo CD, `source` counts only without `sources`.
    pub fn all_sources(&self) -> &[Source] {
        if self.sources.is_empty() { self.source.as_slice() } else { &self.sources }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Source {
    #[serde(rename = "repoURL")]
    pub repo_url: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub target_revision: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// The name of a chart, if the URL is that of a Helm repository.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub chart: String,
    /// The name under which other sources find the files of this one, as `$NAME/path`.
    #[serde(rename = "ref", skip_serializing_if = "String::is_empty")]
    pub reference: String,
    /// `helm`, `kustomize`, `directory`, `plugin`, ...
    #[serde(flatten)]
    pub rest: BTreeMap<String, Value>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Destination {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub server: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The namespace of the objects that name none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
}

impl Destination {
    /// The name or the URL of the cluster.
    pub fn cluster(&self) -> &str {
        if self.name.is_empty() { &self.server } else { &self.name }
    }

    pub fn is_in_cluster(&self) -> bool {
        IN_CLUSTER.iter().any(|it| is_same_server(it, self.cluster()))
    }
}

/// Compares names, or URLs without the parts that do not change their server.
pub fn is_same_server(known: &str, given: &str) -> bool {
    fn address(url: &str) -> &str {
        url.trim().trim_end_matches('/').trim_end_matches(":443")
    }
    !known.is_empty() && address(known) == address(given)
}

/// Finds the only cluster that another tool knows by a name or a URL. An alias comes before the
/// cluster's own name, since the tool's name of one cluster may be the fleet's name of another.
pub fn only_cluster<T>(
    fleet: &[T],
    has_alias: impl Fn(&T) -> bool,
    is_own: impl Fn(&T) -> bool,
) -> Option<&T> {
    let mut found: Vec<_> = fleet.iter().filter(|it| has_alias(it)).collect();
    if found.is_empty() {
        found.extend(fleet.iter().filter(|it| is_own(it)));
    }
    if let [only] = found[..] { Some(only) } else { None }
}

pub(crate) fn definition_schema() -> Schema {
    object(
        "Application of Argo CD that this Kustomization runs. The hub writes this field.",
        [
            ("annotations", map("Annotations of the Application.", text("Value."))),
            ("finalizers", list("Finalizers of the Application.", text("Name."))),
            ("storedOn", text("Cluster of the instance whose result has the Application.")),
            ("spec", anything("Spec of the Application.")),
        ],
    )
}

pub(crate) fn set_schema() -> Schema {
    object(
        "ApplicationSet of Argo CD that this Kustomization runs. The hub writes this field.",
        [
            ("annotations", map("Annotations of the ApplicationSet.", text("Value."))),
            ("storedOn", text("Cluster of the instance whose result has the ApplicationSet.")),
            ("spec", anything("Spec of the ApplicationSet.")),
        ],
    )
}
