//! The health of objects on all their clusters, by `healthCheckExprs` or by the fleet's rules.
//!
//! The template of a custom resource shows the status of one cluster only. Rules may read any
//! field, so each cluster's status is checked by itself.

use kogge_api::flux::HealthCheckExpr;
use kogge_health::{KindChecks, evaluate};
use kogge_model::{ObjectKey, object};
use kogge_sync::health::{Health, State, all_conditions, is_stale};
use serde_json::Value;

use crate::{context::Copies, destination::Destination};

#[derive(Debug, Default)]
pub struct HealthRules(KindChecks);

/// An object on the hub and on its clusters.
pub struct Observed {
    pub template: Value,
    /// Empty if the template's own status counts.
    pub copies: Copies,
}

impl HealthRules {
    pub fn compile(rules: &[HealthCheckExpr]) -> Result<Self, String> {
        KindChecks::compile(rules).map(Self)
    }

    pub fn covers(&self, key: &ObjectKey) -> bool {
        self.0.get(key).is_some()
    }

    /// `None` if no rule covers the kind.
    pub fn assess(&self, seen: &Observed) -> Option<Health> {
        let checks = self.0.get(&ObjectKey::of(&seen.template))?;
        // Helm's template may be newer than the one that the copies belong to.
        if !seen.copies.is_empty() && is_behind(&seen.template) {
            let mut reasons = seen
                .copies
                .iter()
                .filter_map(|(cluster, copy)| Some((cluster, copy.as_ref().err()?)));
            let why = reasons.next().map(|(cluster, why)| format!("on {cluster}: {why}"));
            return Some(Health::new(State::InProgress, why.as_deref().unwrap_or(NOT_OBSERVED)));
        }
        Some(seen.worst(|it| evaluate(checks, it)))
    }
}

const NOT_OBSERVED: &str = "the last change is not observed on all clusters yet";

/// Whether the whole status is about an earlier generation. Single conditions may stay so for ever.
fn is_behind(template: &Value) -> bool {
    let generation = object::number(template, "/metadata/generation").unwrap_or(0);
    let status = &template["status"];
    let marked = all_conditions(status).chain([status]);
    let mut marked = marked.filter(|it| !it["observedGeneration"].is_null()).peekable();
    marked.peek().is_some() && marked.all(|it| is_stale(it, generation))
}

impl Observed {
    /// An object has failed if it has on any cluster, and is current if it is on all.
    pub fn worst(&self, judge: impl Fn(&Value) -> Health) -> Health {
        let on_cluster = |(cluster, copy): &(String, Result<Value, String>)| {
            let found = match copy {
                Err(why) => Health::new(State::InProgress, why),
                Ok(copy) => judge(copy),
            };
            Health::new(found.state, format!("on {cluster}: {}", found.message))
        };
        // `max_by_key` returns the last of equal items, which is the first cluster in reverse order.
        let all = self.copies.iter().rev().map(on_cluster);
        all.max_by_key(|it| it.state).unwrap_or_else(|| judge(&self.template))
    }

    /// `None` if there is no such object.
    pub fn of(to: &Destination, key: &ObjectKey) -> Option<Self> {
        let template = to.value(key)?;
        Some(Self {
            copies: to.fleet().map(|it| it.copies(key, &template)).unwrap_or_default(),
            template,
        })
    }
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
