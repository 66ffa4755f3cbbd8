//! `CronFederatedHPA`: sets the replicas of a template, or the bounds of a FederatedHPA, by time.

use jiff::{Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize};

use super::ScaleTarget;
use crate::{
    meta::Object,
    schema::{HasSchema, Schema, count, list, object, root, text, time},
};

pub type CronFederatedHpa = Object<CronSpec, CronStatus>;

/// The target and its rules.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
#[schema(required(&["scaleTargetRef", "rules"]))]
pub struct CronSpec {
    /// A template with a scale subresource, or a FederatedHPA.
    pub scale_target_ref: ScaleTarget,
    /// Rules. If two run at the same time, the last one wins.
    pub rules: Vec<CronRule>,
}

/// A schedule and the replicas to set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["name", "schedule"]))]
pub struct CronRule {
    /// Unique name of the rule.
    #[schema(pattern("^.{1,32}$"))]
    pub name: String,
    /// Times of the rule, as in a CronJob: `0 8 * * mon-fri`.
    pub schedule: String,
    /// Time zone of the schedule, such as Europe/Berlin. By default UTC.
    pub time_zone: String,
    /// Skips the rule.
    #[schema(default(false))]
    pub suspend: bool,
    /// New replicas of a template.
    pub target_replicas: Option<u32>,
    /// New minReplicas of a FederatedHPA.
    #[schema(range(1, 2_147_483_647))]
    pub target_min_replicas: Option<u32>,
    /// New maxReplicas of a FederatedHPA.
    #[schema(range(1, 2_147_483_647))]
    pub target_max_replicas: Option<u32>,
    /// Successes to keep.
    #[schema(range(1, 32), default(3))]
    pub successful_history_limit: usize,
    /// Failures to keep.
    #[schema(range(0, 32), default(3))]
    pub failed_history_limit: usize,
}

impl CronRule {
    /// `None` if the time zone is unknown.
    pub fn zone(&self) -> Option<TimeZone> {
        match self.time_zone.as_str() {
            "" | "Local" => Some(TimeZone::UTC),
            name => TimeZone::get(name).ok(),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CronStatus {
    pub execution_histories: Vec<ExecutionHistory>,
}

/// The executions of one rule, the newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ExecutionHistory {
    pub rule_name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_execution_time: Option<Timestamp>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub successful_executions: Vec<Execution>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed_executions: Vec<Execution>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Execution {
    pub schedule_time: Timestamp,
    pub execution_time: Timestamp,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_replicas: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_min_replicas: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_max_replicas: Option<u32>,
    /// The reason of a failure.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
}

pub(super) fn schema() -> Schema {
    let histories = ("executionHistories", list("Executions by rule.", history()));
    let status = object("Past and next executions.", [histories]);
    let about = "Scales a template or a FederatedHPA at fixed times.";
    root(about, [("spec", CronSpec::schema()), ("status", status)]).required(&["spec"])
}

fn history() -> Schema {
    let times = [("scheduleTime", time("Planned time.")), ("executionTime", time("Actual time."))];
    let execution = object("An execution.", times);
    let failure = execution.clone().fields([("message", text("Reason of the failure."))]);
    let success = execution.fields([
        ("appliedReplicas", count("New replicas.")),
        ("appliedMinReplicas", count("New minReplicas.")),
        ("appliedMaxReplicas", count("New maxReplicas.")),
    ]);
    let fields = [
        ("ruleName", text("Name of the rule.")),
        ("nextExecutionTime", time("Next time of the rule. Absent while it is suspended.")),
        ("successfulExecutions", list("Successes, the newest first.", success)),
        ("failedExecutions", list("Failures, the newest first.", failure)),
    ];
    object("The executions of a rule.", fields).required(&["ruleName"])
}
