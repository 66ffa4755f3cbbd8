//! Decides which rules of a CronFederatedHPA are due. Pure.
//!
//! A rule is due when its `nextExecutionTime` has passed. After a pause of the hub several rules
//! may be due. They become one write, in which the rule with the latest time wins each field.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_api::{
    Schedule,
    scaling::{CronFederatedHpa, CronRule, CronStatus, Execution, ExecutionHistory},
    whole_seconds,
};

/// Timers do not follow a clock that jumps, for example after the machine has slept.
const LONGEST_WAIT: Duration = Duration::from_mins(1);

/// Values by field of the target's spec.
type Fields = BTreeMap<&'static str, u32>;

pub(super) struct Plan<'a> {
    pub cron: &'a CronFederatedHpa,
    now: Timestamp,
    rules: Vec<RulePlan<'a>>,
}

struct RulePlan<'a> {
    rule: &'a CronRule,
    /// The stored history with the new next time.
    history: ExecutionHistory,
    due: Option<Timestamp>,
    /// The fields that this rule sets now.
    fields: Fields,
}

pub(super) struct Change {
    pub spec: Fields,
    pub message: String,
}

pub(super) fn decide(cron: &CronFederatedHpa, now: Timestamp) -> Plan<'_> {
    let rules = cron.spec.rules.iter();
    let mut rules: Vec<_> = rules.map(|it| plan_rule(it, &cron.status, now)).collect();
    let mut set = |field, value: fn(&CronRule) -> Option<u32>| {
        let due = rules.iter_mut().filter_map(|it| Some((it.due?, value(it.rule)?, it)));
        if let Some((_, value, latest)) = due.max_by_key(|it| it.0) {
            latest.fields.insert(field, value);
        }
    };
    if cron.spec.scale_target_ref.is_hpa() {
        set("minReplicas", |it| it.target_min_replicas);
        set("maxReplicas", |it| it.target_max_replicas);
    } else {
        set("replicas", |it| it.target_replicas);
    }
    Plan { cron, now, rules }
}

fn plan_rule<'a>(rule: &'a CronRule, status: &CronStatus, now: Timestamp) -> RulePlan<'a> {
    let stored = status.execution_histories.iter().find(|it| it.rule_name == rule.name);
    let mut history = stored.cloned().unwrap_or_default();
    history.rule_name.clone_from(&rule.name);
    let planned = history.next_execution_time.take();
    let mut due = None;
    if !rule.suspend
        && let (Ok(schedule), Some(zone)) = (Schedule::parse(&rule.schedule), rule.zone())
    {
        // The schedule may have changed since this time was planned.
        let planned = planned.filter(|it| schedule.includes(*it, &zone));
        due = planned.filter(|it| *it <= now).map(|it| schedule.latest(it, now, &zone));
        let next = schedule.next(due.unwrap_or(whole_seconds(now)), &zone);
        history.next_execution_time = planned.into_iter().filter(|it| now < *it).chain(next).min();
    }
    RulePlan { rule, history, due, fields: Fields::new() }
}

impl Plan<'_> {
    /// The write to the target, if a rule is due.
    pub fn change(&self) -> Option<Change> {
        let mut spec = Fields::new();
        let mut parts = Vec::new();
        for RulePlan { rule, fields, .. } in self.rules.iter().filter(|it| !it.fields.is_empty()) {
            let values: Vec<_> =
                fields.iter().map(|(field, value)| format!("{field} to {value}")).collect();
            parts.push(format!("rule {} set {}", rule.name, values.join(" and ")));
            spec.extend(fields);
        }
        (!spec.is_empty()).then(|| Change { spec, message: parts.join("; ") })
    }

    /// The status after the write. `failure` is the reason if it was refused.
    pub fn status(&self, failure: Option<&str>) -> CronStatus {
        let histories = self.rules.iter().map(|it| it.history_after(failure, self.now));
        CronStatus { execution_histories: histories.collect() }
    }

    pub fn requeue(&self) -> Option<Duration> {
        let next = self.rules.iter().filter_map(|it| it.history.next_execution_time).min()?;
        Some(next.duration_since(self.now).unsigned_abs().min(LONGEST_WAIT))
    }
}

impl RulePlan<'_> {
    fn history_after(&self, failure: Option<&str>, now: Timestamp) -> ExecutionHistory {
        let mut history = self.history.clone();
        if let Some(schedule_time) = self.due {
            let execution_time = whole_seconds(now);
            let mut it = Execution { schedule_time, execution_time, ..Execution::default() };
            let skipped = self.fields.is_empty().then_some("skipped, since a later rule was due");
            if let Some(why) = skipped.or(failure) {
                history.failed_executions.insert(0, Execution { message: why.to_owned(), ..it });
            } else {
                it.applied_replicas = self.fields.get("replicas").copied();
                it.applied_min_replicas = self.fields.get("minReplicas").copied();
                it.applied_max_replicas = self.fields.get("maxReplicas").copied();
                history.successful_executions.insert(0, it);
            }
        }
        history.successful_executions.truncate(self.rule.successful_history_limit);
        history.failed_executions.truncate(self.rule.failed_history_limit);
        history
    }
}
