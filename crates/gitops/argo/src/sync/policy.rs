//! Reads `spec.syncPolicy` of an Application.

use std::{collections::BTreeMap, time::Duration};

use kogge_api::argo::ApplicationSpec;
use kogge_model::duration;
use serde::Deserialize;
use serde_json::{Value, json};

use super::options::Options;

/// The number of retries of an automatic sync without `retry`.
const AUTOMATIC_RETRIES: i64 = 5;

/// Whether a new render reaches the cluster without an approval.
pub fn is_automated(spec: &ApplicationSpec) -> bool {
    let automated = &spec.sync_policy["automated"];
    automated.is_object() && automated["enabled"] != false
}

/// Whether a sync deletes the objects that have left Git.
pub fn prunes(spec: &ApplicationSpec) -> bool {
    let options = spec.sync_policy["syncOptions"].as_array();
    let is_forbidden = options.is_some_and(|all| all.iter().any(|it| it == "Prune=false"));
    spec.sync_policy["automated"]["prune"] == true && !is_forbidden
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    pub is_automated: bool,
    pub self_heals: bool,
    pub allows_empty: bool,
    pub options: Options,
    pub retry: Retry,
    /// The manifest of the namespace that `CreateNamespace=true` asks for.
    pub namespace: Option<Value>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Retry {
    /// A negative number stands for no limit.
    limit: i64,
    first: Duration,
    factor: u32,
    longest: Duration,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Written {
    automated: Option<Automated>,
    sync_options: Option<Vec<String>>,
    retry: Option<WrittenRetry>,
    managed_namespace_metadata: Option<Metadata>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Automated {
    #[serde(rename = "enabled")]
    _enabled: Option<bool>,
    #[serde(rename = "prune")]
    _prune: Option<bool>,
    self_heal: Option<bool>,
    allow_empty: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct WrittenRetry {
    limit: i64,
    backoff: Option<Backoff>,
    /// A new render always replaces a sync that waits for its retry.
    #[serde(rename = "refresh")]
    _refresh: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Backoff {
    duration: String,
    factor: Option<u32>,
    max_duration: String,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Metadata {
    labels: Option<BTreeMap<String, String>>,
    annotations: Option<BTreeMap<String, String>>,
}

impl Policy {
    /// The error names the field that kogge cannot follow.
    pub fn of(spec: &ApplicationSpec) -> Result<Self, String> {
        let written = Option::<Written>::deserialize(&spec.sync_policy)
            .map_err(|error| format!("spec.syncPolicy: {error}"))?
            .unwrap_or_default();
        let options = Options::of_application(&written.sync_options.unwrap_or_default())
            .map_err(|why| format!("spec.syncPolicy.syncOptions: {why}"))?;
        let is_automated = is_automated(spec);
        let automated = written.automated.unwrap_or_default();
        let limit = if is_automated { AUTOMATIC_RETRIES } else { 0 };
        let retry = written.retry.unwrap_or(WrittenRetry { limit, ..WrittenRetry::default() });
        let name = &spec.destination.namespace;
        let metadata = written.managed_namespace_metadata.unwrap_or_default();
        let creates = options.is_on("CreateNamespace") && !name.is_empty();
        Ok(Self {
            is_automated,
            self_heals: is_automated && automated.self_heal == Some(true),
            allows_empty: automated.allow_empty == Some(true),
            retry: Retry::of(retry)?,
            namespace: creates.then(|| namespace(name, metadata)),
            options,
        })
    }
}

fn namespace(name: &str, metadata: Metadata) -> Value {
    let mut manifest = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    for (field, all) in [("labels", metadata.labels), ("annotations", metadata.annotations)] {
        if let Some(all) = all {
            manifest["metadata"][field] = json!(all);
        }
    }
    manifest
}

impl Retry {
    fn of(written: WrittenRetry) -> Result<Self, String> {
        let backoff = written.backoff.unwrap_or_default();
        let read = |field: &str, text: &str, default: Duration| {
            if text.is_empty() {
                return Ok(default);
            }
            let seconds = text.parse().ok().map(Duration::from_secs);
            seconds.or_else(|| duration::parse_go(text)).ok_or_else(|| {
                format!(
                    "spec.syncPolicy.retry.backoff.{field}: {text:?} is no duration, such as 5s"
                )
            })
        };
        Ok(Self {
            limit: written.limit,
            first: read("duration", &backoff.duration, Duration::from_secs(5))?,
            factor: backoff.factor.unwrap_or(2),
            longest: read("maxDuration", &backoff.max_duration, Duration::from_mins(3))?,
        })
    }

    /// The pause before the next retry. `None` if the retries are used up.
    pub fn pause_after(&self, retries: i64) -> Option<Duration> {
        let growth = self.factor.saturating_pow(u32::try_from(retries).unwrap_or(u32::MAX));
        let pause = self.first.saturating_mul(growth).min(self.longest);
        // A pause of zero would make a sync without a limit a busy loop.
        (self.limit < 0 || retries < self.limit).then_some(pause.max(Duration::from_secs(1)))
    }
}
