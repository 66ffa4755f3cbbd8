//! `HelmRelease`: installs a chart with Helm, and keeps the release up to date.
//!
//! This file has the spec. `actions` has the options of Helm's commands.

mod actions;
mod schema;
mod status;

use std::collections::BTreeMap;

use kogge_model::well_known::UNSTAGED_HOOKS;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

pub(super) use self::schema::row;
pub use self::{
    actions::{Action, Remediation, RetryStrategy, ServerSideApply, Test, TestFilter},
    status::{HelmReleaseStatus, ReleaseSnapshot, TestHook},
};
use super::{Dependency, HealthCheckExpr, IgnoreRule, SourceRef};
use crate::{meta::Object, schema::HasSchema};

pub type HelmRelease = Object<HelmReleaseSpec, HelmReleaseStatus>;

/// The fields that the hub reads. Texts that are not set are empty.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HelmReleaseSpec {
    pub chart: Option<ChartTemplate>,
    pub chart_ref: Option<SourceRef>,
    /// Go duration.
    pub interval: String,
    /// Go duration.
    pub timeout: String,
    pub suspend: bool,
    pub release_name: String,
    pub target_namespace: String,
    pub storage_namespace: String,
    pub depends_on: Vec<Dependency>,
    pub max_history: Option<i64>,
    pub service_account_name: Option<String>,
    // Untyped, because the schema takes any object. Even a malformed one must keep the release
    // away from the hub.
    pub kube_config: Value,
    pub drift_detection: DriftDetection,
    pub install: Action,
    pub upgrade: Action,
    pub rollback: Action,
    pub uninstall: Action,
    pub test: Test,
    pub values_from: Vec<ValuesReference>,
    // Each chart defines its own values.
    pub values: Map<String, Value>,
    pub common_metadata: Option<Metadata>,
    pub post_renderers: Vec<PostRenderer>,
    /// `combined`, `separate` or `nohooks`.
    pub post_render_strategy: String,
    pub health_check_exprs: Vec<HealthCheckExpr>,
}

/// The HelmChart that the hub creates for a HelmRelease.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct ChartTemplate {
    pub metadata: Metadata,
    pub spec: ChartTemplateSpec,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ChartTemplateSpec {
    pub source_ref: SourceRef,
    /// The other fields, which are those of a HelmChart.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct Metadata {
    /// Annotations.
    #[schema(each("Value."))]
    pub annotations: BTreeMap<String, String>,
    /// Labels.
    #[schema(each("Value."))]
    pub labels: BTreeMap<String, String>,
}

/// A ConfigMap or a Secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["kind", "name"]))]
pub struct ValuesReference {
    /// Kind of the object.
    #[schema(words(&["Secret", "ConfigMap"]))]
    pub kind: String,
    /// Name of the object.
    #[schema(not_empty)]
    pub name: String,
    /// Key of its data. The default is values.yaml.
    pub values_key: String,
    /// Path of the one value that the data sets, as for `helm --set`.
    pub target_path: String,
    /// Ignore an object or a key that does not exist.
    pub optional: bool,
    /// Use the data as one text. Needs `targetPath`.
    pub literal: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PostRenderer {
    pub kustomize: Kustomize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Kustomize {
    // Both lists are passed on to kustomize unchanged.
    pub patches: Vec<Value>,
    pub images: Vec<Value>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct DriftDetection {
    pub mode: DriftMode,
    pub ignore: Vec<IgnoreRule>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DriftMode {
    Enabled,
    Warn,
    #[default]
    Disabled,
}

impl HelmRelease {
    /// Whether its hooks may run on all stages of a rollout at once.
    pub fn has_unstaged_hooks(&self) -> bool {
        self.metadata.annotations.get(UNSTAGED_HOOKS).is_some_and(|it| it == "true")
    }

    /// The namespace of the chart's objects.
    pub fn target_namespace(&self) -> &str {
        self.or_own_namespace(&self.spec.target_namespace)
    }

    /// The namespace of Helm's Secrets.
    pub fn storage_namespace(&self) -> &str {
        self.or_own_namespace(&self.spec.storage_namespace)
    }

    /// The name of the release. It may be longer than Helm allows.
    pub fn release_name(&self) -> String {
        match (self.spec.release_name.as_str(), self.spec.target_namespace.as_str()) {
            ("", "") => self.metadata.name.clone(),
            ("", namespace) => format!("{namespace}-{}", self.metadata.name),
            (name, _) => name.to_owned(),
        }
    }

    fn or_own_namespace<'a>(&'a self, namespace: &'a str) -> &'a str {
        if namespace.is_empty() { &self.metadata.namespace } else { namespace }
    }
}
