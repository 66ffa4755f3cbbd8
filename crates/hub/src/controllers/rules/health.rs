//! The health of objects by the CEL expressions of `healthCheckExprs`.
//!
//! The template of a custom resource shows the status of one cluster only, chosen by the rules of
//! kstatus. Expressions may read other fields, so each cluster's status is checked by itself.

use std::collections::BTreeMap;

use kogge_api::{flux::HealthCheckExpr, work::ResourceBinding};
use kogge_cel::{Checks, Outcome};
use kogge_client::ObjectKey;
use kogge_sync::{
    health::{Health, State},
    status::is_aggregated,
};
use serde_json::Value;

use crate::{engine::context::Context, reports::Reports, state::bindings};

/// The longest list of rules. Each expression has a cost limit, and this bounds their sum.
pub(crate) const MAX_EXPRESSIONS: usize = 100;

/// The checks by group and kind. An empty kind stands for the group's other kinds.
#[derive(Debug, Default)]
pub(crate) struct HealthRules(BTreeMap<(String, String), Checks>);

/// An object on the hub and on its clusters.
pub(crate) struct Observed {
    pub template: Value,
    /// By cluster: the object there, or the reason why its status does not count yet. Empty if the
    /// template's own status counts.
    pub copies: Vec<(String, Result<Value, String>)>,
}

impl HealthRules {
    pub fn compile(rules: &[HealthCheckExpr]) -> Result<Self, String> {
        if MAX_EXPRESSIONS < rules.len() {
            return Err(format!("spec.healthCheckExprs has more than {MAX_EXPRESSIONS} entries"));
        }
        let mut all = BTreeMap::new();
        for (at, it) in rules.iter().enumerate() {
            let field = format!("spec.healthCheckExprs[{at}]");
            let checks =
                Checks::compile(&it.current, it.in_progress.as_deref(), it.failed.as_deref());
            let checks = checks.map_err(|error| format!("{field}: {error}"))?;
            let group = it.api_version.split_once('/').map_or("", |it| it.0);
            if all.insert((group.to_owned(), it.kind.clone()), checks).is_some() {
                return Err(format!("{field} has the group and kind of an earlier entry"));
            }
        }
        Ok(Self(all))
    }

    pub fn covers(&self, key: &ObjectKey) -> bool {
        self.checks(key).is_some()
    }

    /// `None` if no rule covers the kind. An object has failed if it has on any cluster, and is
    /// current if it is on all.
    pub fn assess(&self, seen: &Observed) -> Option<Health> {
        let checks = self.checks(&ObjectKey::of(&seen.template))?;
        if seen.copies.is_empty() {
            return Some(evaluate(checks, &seen.template));
        }
        let is_behind = is_behind(&seen.template);
        let on_cluster = |(cluster, copy): &(String, Result<Value, String>)| {
            let found = match copy {
                Err(why) => Health::new(State::InProgress, why),
                Ok(_) if is_behind => return Health::new(State::InProgress, NOT_OBSERVED),
                Ok(copy) => evaluate(checks, copy),
            };
            Health::new(found.state, format!("on {cluster}: {}", found.message))
        };
        // `max_by_key` returns the last of equal items, which is the first cluster in reverse order.
        let all = seen.copies.iter().rev().map(on_cluster);
        all.max_by_key(|it| (it.state, it.message != NOT_OBSERVED))
    }

    fn checks(&self, key: &ObjectKey) -> Option<&Checks> {
        let find = |kind: &str| self.0.get(&(key.group.clone(), kind.to_owned()));
        find(&key.kind).or_else(|| find(""))
    }
}

const NOT_OBSERVED: &str = "the last change is not observed on all clusters yet";

/// An expression that fails, for example on a missing field, may succeed with a later status.
fn evaluate(checks: &Checks, object: &Value) -> Health {
    match checks.assess(object) {
        Ok(Outcome::Current) => Health::new(State::Current, ""),
        Ok(Outcome::InProgress) => Health::new(State::InProgress, "in progress by its CEL rule"),
        Ok(Outcome::Failed) => Health::new(State::Failed, "failed by its CEL rule"),
        Err(error) => Health::new(State::InProgress, error.to_string()),
    }
}

/// Whether the status is about an earlier generation. Right after a change of a template, the
/// reports of its clusters still look current.
fn is_behind(template: &Value) -> bool {
    let (generation, status) = (&template["metadata"]["generation"], &template["status"]);
    let conditions = status["conditions"].as_array().into_iter().flatten();
    let mut observed = conditions.chain([status]).map(|it| &it["observedGeneration"]);
    observed.any(|it| it.is_number() && it != generation)
}

impl Observed {
    /// `None` if the hub has no such object.
    pub fn of(hub: &Context, reports: &Reports, key: &ObjectKey) -> Option<Self> {
        let template = hub.cache.value(key)?;
        // The status of a built-in kind, such as a Deployment, covers all its clusters.
        let binding = hub.cache.value(&bindings::key_for(key));
        let binding = binding.filter(|_| !is_aggregated(&key.group, &key.kind));
        let binding: Option<ResourceBinding> =
            binding.and_then(|it| serde_json::from_value(it).ok());
        let copy = |cluster: &str| {
            let mut items = binding.iter().flat_map(|it| &it.status.aggregated_status);
            let item = items.find(|it| it.cluster_name == cluster).ok_or("no report yet")?;
            if !item.applied || item.state == State::Unknown.as_str() {
                return Err(item.applied_message.clone());
            }
            let report = reports.object_on(key, cluster).ok_or("no report yet")?;
            let mut copy = template.clone();
            copy["metadata"]["generation"] =
                report.generation.max(report.applied_generation).into();
            copy["status"] = report.status.unwrap_or_default();
            if let Some(spec) = overridden_spec(hub, key, cluster) {
                copy["spec"] = spec;
            }
            if let Some(fields) = copy.as_object_mut() {
                fields.retain(|_, it| !it.is_null());
            }
            Ok(copy)
        };
        let clusters = binding.iter().flat_map(|it| &it.spec.clusters);
        let copies = clusters.map(|it| (it.name.clone(), copy(&it.name))).collect();
        Some(Self { template, copies })
    }
}

fn overridden_spec(hub: &Context, key: &ObjectKey, cluster: &str) -> Option<Value> {
    let overridden = hub.works.overridden(cluster, key);
    let own = overridden.iter().find(|it| it.work.key == *key)?;
    serde_json::from_slice::<Value>(&own.work.manifest).ok()?.get_mut("spec").map(Value::take)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn rules(all: Value) -> Result<HealthRules, String> {
        HealthRules::compile(&serde_json::from_value::<Vec<HealthCheckExpr>>(all).unwrap())
    }

    fn database(status: Value) -> Value {
        let mut it = json!({"apiVersion": "example.com/v1", "kind": "Database",
            "metadata": {"name": "a", "generation": 2}});
        it["status"] = status;
        it
    }

    #[track_caller]
    fn check(status: Value, phases: &[Result<&str, &str>], state: State, message: &str) {
        let rule = json!([{"apiVersion": "example.com/v1",
            "current": "status.phase == 'Up'", "failed": "status.phase == 'Lost'"}]);
        let copies = phases.iter().enumerate().map(|(at, phase)| {
            let copy = phase.map(|it| database(json!({"phase": it})));
            (format!("c{at}"), copy.map_err(str::to_owned))
        });
        let seen = Observed { template: database(status), copies: copies.collect() };
        let found = rules(rule).unwrap().assess(&seen).unwrap();
        assert!(found.state == state && found.message.contains(message), "{found:?}");
    }

    #[test]
    fn every_cluster_has_to_pass() {
        let up = || json!({"phase": "Up"});
        check(up(), &[Ok("Up"), Ok("Up")], State::Current, "");
        check(up(), &[Ok("Up"), Ok("New"), Ok("New")], State::InProgress, "on c1: in progress");
        check(up(), &[Ok("New"), Ok("Lost")], State::Failed, "on c1: failed");
        check(up(), &[Ok("Up"), Err("refused")], State::InProgress, "on c1: refused");
    }

    #[test]
    fn reports_about_an_earlier_generation_do_not_count() {
        let condition = json!({"conditions": [{"observedGeneration": 1}]});
        check(condition, &[Ok("Lost")], State::InProgress, NOT_OBSERVED);
        let status = || json!({"observedGeneration": 1});
        check(status(), &[Ok("Up")], State::InProgress, NOT_OBSERVED);
        check(status(), &[Ok("Up"), Err("refused")], State::InProgress, "on c1: refused");
    }

    #[test]
    fn object_without_clusters_is_checked_on_the_hub() {
        check(json!({"phase": "Up"}), &[], State::Current, "");
        check(json!({}), &[], State::InProgress, "failed: no such key: phase");
    }

    #[test]
    fn rule_of_a_kind_wins_and_may_not_repeat() {
        let rule = |kind, current| json!({"apiVersion": "example.com/v2", "kind": kind, "current": current});
        let both = rules(json!([rule("", "false"), rule("Database", "true")])).unwrap();
        let seen = Observed { template: database(json!({})), copies: Vec::new() };
        assert_eq!(both.assess(&seen).unwrap().state, State::Current);
        assert!(!both.covers(&ObjectKey::new("other.com", "Database", "", "a")));
        let twice = rules(json!([rule("A", "true"), rule("A", "true")])).unwrap_err();
        assert_eq!(twice, "spec.healthCheckExprs[1] has the group and kind of an earlier entry");
    }
}
