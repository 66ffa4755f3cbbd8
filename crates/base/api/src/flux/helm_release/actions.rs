//! The options of Helm's commands in a HelmRelease.

use serde::Deserialize;
use serde_json::Value;

use crate::schema::HasSchema;

/// The options of `install`, `upgrade`, `rollback` or `uninstall`. The schema of each allows only a
/// part of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Action {
    /// Go duration.
    pub timeout: String,
    pub strategy: RetryStrategy,
    pub remediation: Remediation,
    pub disable_take_ownership: bool,
    pub disable_wait: bool,
    pub disable_wait_for_jobs: bool,
    pub disable_hooks: bool,
    #[serde(rename = "disableOpenAPIValidation")]
    pub disable_open_api_validation: bool,
    pub disable_schema_validation: bool,
    pub replace: bool,
    #[serde(rename = "skipCRDs")]
    pub skip_crds: bool,
    /// `Skip`, `Create` or `CreateReplace`.
    pub crds: String,
    pub create_namespace: bool,
    pub server_side_apply: ServerSideApply,
    pub force: bool,
    pub preserve_values: bool,
    pub cleanup_on_fail: bool,
    /// `Reinstall` or `InPlaceUpdate`.
    pub chart_name_change_strategy: String,
    pub keep_history: bool,
    /// `background`, `foreground` or `orphan`.
    pub deletion_propagation: String,
}

/// Written as a boolean for `install`, and as `enabled`, `disabled` or `auto` for other actions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Value")]
pub enum ServerSideApply {
    Enabled,
    Disabled,
    #[default]
    Auto,
}

impl From<Value> for ServerSideApply {
    fn from(value: Value) -> Self {
        match (value.as_bool(), value.as_str()) {
            (Some(true), _) | (_, Some("enabled")) => Self::Enabled,
            (Some(false), _) | (_, Some("disabled")) => Self::Disabled,
            _ => Self::Auto,
        }
    }
}

/// The response to a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["name"]))]
pub struct RetryStrategy {
    /// Name of the strategy.
    #[schema(words(&["RemediateOnFailure", "RetryOnFailure"]))]
    pub name: String,
    /// Time between two attempts. The default is 5m.
    #[schema(duration)]
    pub retry_interval: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Remediation {
    /// A negative number means no limit.
    pub retries: i64,
    pub ignore_test_failures: Option<bool>,
    pub remediate_last_failure: Option<bool>,
    /// `rollback` or `uninstall`.
    pub strategy: String,
}

/// Options of `helm test`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Test {
    /// Test each new revision.
    pub enable: bool,
    /// Time limit of each test. The default is `spec.timeout`.
    #[schema(duration)]
    pub timeout: String,
    /// Stay ready if a test fails.
    pub ignore_failures: bool,
    /// Tests to run or skip.
    pub filters: Vec<TestFilter>,
}

/// A test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(default)]
#[schema(required(&["name"]))]
pub struct TestFilter {
    /// Name of the test hook.
    #[schema(not_empty)]
    pub name: String,
    /// Skip this hook.
    pub exclude: bool,
}

impl Action {
    /// Whether objects are applied on the server. `None`: as in the release before.
    pub fn applies_on_server(&self) -> Option<bool> {
        match self.server_side_apply {
            ServerSideApply::Enabled => Some(true),
            ServerSideApply::Disabled => Some(false),
            ServerSideApply::Auto => None,
        }
    }
}

impl Test {
    /// Whether the filters select the test hook with this name.
    pub fn selects(&self, name: &str) -> bool {
        let mut included = self.filters.iter().filter(|it| !it.exclude).peekable();
        let is_excluded = self.filters.iter().any(|it| it.exclude && it.name == name);
        !is_excluded && (included.peek().is_none() || included.any(|it| it.name == name))
    }
}
