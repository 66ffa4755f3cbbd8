//! The verdict on an object's health on one cluster. Bindings, gates and Kustomizations share it.
//!
//! For a custom resource the first of these decides: the fleet's own rule in the ConfigMap
//! [`CONFIG_MAP`], the rule in `shipped.yaml`, and the general rule of `kogge_sync::health`.

use std::{
    collections::{BTreeMap, btree_map},
    sync::{Arc, LazyLock, OnceLock},
};

use jiff::Timestamp;
use kogge_api::flux::{HealthCheckExpr, LiveHealth};
use kogge_cel::{Checks, Outcome};
use kogge_model::{
    ObjectKey,
    object::{self, group_of},
    well_known::SYSTEM_NAMESPACE,
    yaml::{self, Reading},
};
use kogge_sync::{
    fault::Fault,
    health::{self, Health, State},
    live, ownership,
};
use serde::Deserialize;
use serde_json::Value;

const CONFIG_MAP: &str = "kogge-health-rules";

/// The only key of the ConfigMap.
const KEY: &str = "healthCheckExprs";

/// The fields of a cluster's object that the hub has.
const VARIABLES: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];

/// The longest list of rules. Each expression has a cost limit, and this bounds their sum.
pub const MAX_EXPRESSIONS: usize = 100;

/// The message for an object that no rule can judge.
pub const UNJUDGED: &str = "health not judged: no rule fits its status";

/// Checks by group and kind. An empty kind stands for the group's other kinds.
#[derive(Debug, Default)]
pub struct KindChecks(BTreeMap<(String, String), Checks>);

/// An entry of the ConfigMap. A misspelt field would silently change the verdict.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "apiVersion and current")]
struct Entry {
    api_version: String,
    #[serde(default)]
    kind: String,
    current: String,
    in_progress: Option<String>,
    failed: Option<String>,
}

/// An entry of `shipped.yaml`. It is compiled at its first use.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Shipped {
    group: String,
    kinds: Vec<String>,
    current: String,
    in_progress: Option<String>,
    failed: Option<String>,
    pending: Option<Pending>,
    #[serde(skip)]
    checks: OnceLock<Checks>,
}

/// A state in which an object that works as intended may stay for ever. No gate waits for its end.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Pending {
    when: String,
    message: String,
    #[serde(skip)]
    checks: OnceLock<Checks>,
}

static SHIPPED: LazyLock<Vec<Shipped>> = LazyLock::new(|| {
    let text = concat!(include_str!("shipped.yaml"), include_str!("shipped-workloads.yaml"));
    let all = read_yaml(text).expect("a test reads the file");
    serde_json::from_value(all).expect("a test reads the file")
});

/// The fleet's rules at one instant. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct FleetRules(Arc<KindChecks>);

pub fn config_map() -> ObjectKey {
    ObjectKey::new("", "ConfigMap", SYSTEM_NAMESPACE, CONFIG_MAP)
}

/// The CEL expressions of one entry.
#[derive(Clone, Copy)]
struct Expressions<'a> {
    current: &'a str,
    in_progress: Option<&'a str>,
    failed: Option<&'a str>,
}

/// Whether the rules for custom resources apply. The hub writes the status of the others itself.
pub fn is_custom(key: &ObjectKey) -> bool {
    ownership::is_custom(&key.group)
}

impl KindChecks {
    /// Compiles the `healthCheckExprs` of a Kustomization or a HelmRelease.
    pub fn compile(rules: &[HealthCheckExpr]) -> Result<Self, String> {
        if rules.len() > MAX_EXPRESSIONS {
            return Err(format!("spec.healthCheckExprs has more than {MAX_EXPRESSIONS} entries"));
        }
        let mut all = Self::default();
        for (at, it) in rules.iter().enumerate() {
            let sources = Expressions {
                current: it.current.as_str(),
                in_progress: it.in_progress.as_deref(),
                failed: it.failed.as_deref(),
            };
            all.add(&format!("spec.healthCheckExprs[{at}]"), &it.api_version, &it.kind, sources)?;
        }
        Ok(all)
    }

    /// Adds the entry at `field`.
    fn add(
        &mut self,
        field: &str,
        api_version: &str,
        kind: &str,
        sources: Expressions<'_>,
    ) -> Result<&Checks, String> {
        let checks = Checks::compile(sources.current, sources.in_progress, sources.failed);
        let checks = checks.map_err(|error| format!("{field}: {error}"))?;
        match self.0.entry((group_of(api_version).to_owned(), kind.to_owned())) {
            btree_map::Entry::Vacant(it) => Ok(it.insert(checks)),
            btree_map::Entry::Occupied(_) => {
                Err(format!("{field} has the group and kind of an earlier entry"))
            }
        }
    }

    pub fn get(&self, key: &ObjectKey) -> Option<&Checks> {
        let find = |kind: &str| self.0.get(&(key.group.clone(), kind.to_owned()));
        find(&key.kind).or_else(|| find(""))
    }
}

impl FleetRules {
    /// Reads the ConfigMap. An error starts with the faulty field.
    pub fn compile(config_map: &Value) -> Result<Self, String> {
        Self::read(config_map, true)
    }

    /// The YAML in the ConfigMap, as agents get it.
    pub fn yaml(config_map: &Value) -> &str {
        object::text(&config_map["data"], KEY)
    }

    /// Reads the result of [`Self::yaml`]. The hub has reported a faulty one.
    pub fn of_yaml(text: &str) -> Self {
        Self::read(&serde_json::json!({"data": {KEY: text}}), false).unwrap_or_default()
    }

    /// A stored entry with an unknown name must not turn the other entries off.
    pub fn read(config_map: &Value, checks_names: bool) -> Result<Self, String> {
        let mut keys = config_map["data"].as_object().into_iter().flat_map(|it| it.keys());
        if let Some(other) = keys.find(|it| *it != KEY) {
            return Err(format!("data.{other}: the only key is {KEY}"));
        }
        if config_map["binaryData"].as_object().is_some_and(|it| !it.is_empty()) {
            return Err(format!("binaryData: the rules belong in data.{KEY}"));
        }
        let text = Self::yaml(config_map);
        let entries = match read_yaml(text).map_err(|why| format!("data.{KEY}: {why}"))? {
            Value::Null => Vec::new(),
            Value::Array(all) if all.len() <= MAX_EXPRESSIONS => all,
            _ => {
                return Err(format!(
                    "data.{KEY}: expected a list of up to {MAX_EXPRESSIONS} rules"
                ));
            }
        };
        let mut all = KindChecks::default();
        for (at, entry) in entries.into_iter().enumerate() {
            let field = format!("data.{KEY}[{at}]");
            let it: Entry =
                serde_path_to_error::deserialize(entry).map_err(|it| format!("{field}: {it}"))?;
            if !ownership::is_custom(group_of(&it.api_version)) {
                return Err(format!("{field}.apiVersion: expected GROUP/VERSION of a custom kind"));
            }
            let sources = Expressions {
                current: it.current.as_str(),
                in_progress: it.in_progress.as_deref(),
                failed: it.failed.as_deref(),
            };
            let checks = all.add(&field, &it.api_version, &it.kind, sources)?;
            if checks_names {
                checks.check_names(&VARIABLES).map_err(|error| format!("{field}: {error}"))?;
            }
        }
        Ok(Self(Arc::new(all)))
    }

    /// Whether a rule in CEL covers the kind.
    pub fn covers(&self, key: &ObjectKey) -> bool {
        self.0.get(key).is_some() || shipped(key).is_some()
    }

    /// Returns the health of an object as one cluster has it. `None` if no rule can judge it.
    pub fn judge(&self, live: &Value, now: Timestamp) -> Option<Health> {
        let key = ObjectKey::of(live);
        if !is_custom(&key) || object::is_deleting(live) {
            return Some(health::health(live, now));
        }
        if let Some(checks) = self.0.get(&key) {
            return Some(evaluate(checks, live));
        }
        shipped(&key).map(|it| it.judge(live)).or_else(|| health::general(live))
    }

    /// Rates a live object for gates and for the live health of instances, and returns the cause. `own` is
    /// the rule of the object's owner, which comes before all others.
    pub fn rate(
        &self,
        own: Option<&Checks>,
        live: &Value,
        fault: Option<&Fault>,
        now: Timestamp,
    ) -> (LiveHealth, String) {
        let has_status = live["status"].as_object().is_some_and(|status| !status.is_empty());
        let is_claim = live["kind"] == "PersistentVolumeClaim";
        match own.map(|checks| evaluate(checks, live)).or_else(|| self.judge(live, now)) {
            // A claim may wait for its first pod, such as that of a nightly Job. A workload that needs
            // the claim is not ready meanwhile.
            Some(found) if is_claim && found.state == State::InProgress => {
                (LiveHealth::Pending, found.message)
            }
            Some(found) => live::rate(found, live, fault),
            None if has_status => (LiveHealth::Unjudged, UNJUDGED.to_owned()),
            // Many custom kinds are only settings, and never get a status.
            None => (LiveHealth::Healthy, String::new()),
        }
    }
}

impl Shipped {
    fn judge(&self, live: &Value) -> Health {
        const TESTED: &str = "a test compiles each rule";
        let checks = self.checks.get_or_init(|| {
            let in_progress = self.in_progress.as_deref();
            let failed = self.failed.as_deref();
            Checks::compile(&self.current, in_progress, failed).expect(TESTED)
        });
        // These rules fail only on a missing field.
        let incomplete = |_| Health::new(State::InProgress, "its controller has not reported yet");
        let found = try_evaluate(checks, live).unwrap_or_else(incomplete);
        let holds = |pending: &&Pending| {
            let compile = || Checks::compile(&pending.when, None, None).expect(TESTED);
            matches!(pending.checks.get_or_init(compile).assess(live), Ok(Outcome::Current))
        };
        let pending =
            self.pending.as_ref().filter(|it| found.state == State::InProgress && holds(it));
        pending.map_or(found, |it| Health::new(State::Pending, &it.message))
    }
}

/// An expression that fails, for example on a missing field, may succeed with a later status.
pub fn evaluate(checks: &Checks, live: &Value) -> Health {
    try_evaluate(checks, live).unwrap_or_else(|it| Health::new(State::InProgress, it.to_string()))
}

fn try_evaluate(checks: &Checks, live: &Value) -> Result<Health, kogge_cel::Error> {
    let generation = object::number(live, "/metadata/generation").unwrap_or(0);
    if health::is_stale(&live["status"], generation) {
        return Ok(Health::new(State::InProgress, "the last change is not observed yet"));
    }
    let (state, verdict) = match checks.assess(live)? {
        Outcome::Current => return Ok(Health::new(State::Current, "")),
        Outcome::InProgress => (State::InProgress, "in progress by its CEL rule"),
        Outcome::Failed => (State::Failed, "failed by its CEL rule"),
    };
    Ok(match health::cause(&live["status"]).as_str() {
        "" => Health::new(state, verdict),
        cause => Health::new(state, format!("{verdict}: {cause}")),
    })
}

fn shipped(key: &ObjectKey) -> Option<&'static Shipped> {
    SHIPPED.iter().find(|it| it.group == key.group && it.kinds.contains(&key.kind))
}

fn read_yaml(text: &str) -> Result<Value, String> {
    let mut all = yaml::documents(text, Reading::Kustomize).map_err(|it| it.to_string())?;
    match (all.pop(), all.is_empty()) {
        (last, true) => Ok(last.map(|it| it.value).unwrap_or_default()),
        _ => Err("expected one document".to_owned()),
    }
}

#[cfg(test)]
mod tests;
