//! Rules for health: faults that an engineer on call must act on.
//!
//! A rule reports only a state that does not pass by itself, so it gives objects time to start.
//! A finding names the object that causes it, and the report folds it under that object's finding.
//!
//! Reading order: `status`, `pods::fault`, then the rules in the order of [`RULES`].

mod api_server;
mod copies;
mod events;
#[cfg(test)]
pub(crate) mod fixture;
mod fleet;
mod foreign;
mod jobs;
mod nodes;
mod pods;
mod scaling;
mod status;
mod storage;
#[cfg(test)]
mod tests;
mod traffic;
mod workloads;

pub const RULES: &[crate::Rule] = &[
    pods::containers::CRASH_LOOP,
    pods::containers::OUT_OF_MEMORY,
    pods::containers::CANNOT_START,
    pods::probes::KILLED,
    pods::probes::NOT_READY,
    pods::images::PULL,
    pods::scheduling::UNSCHEDULABLE,
    pods::references::CONFIG_MAP_MISSING,
    pods::references::SECRET_MISSING,
    pods::references::CLAIM_MISSING,
    pods::lifecycle::STUCK_STARTING,
    pods::lifecycle::STUCK_TERMINATING,
    pods::lifecycle::ON_FAILED_NODE,
    pods::lifecycle::FAILED,
    workloads::UNAVAILABLE,
    workloads::NO_PODS,
    workloads::ROLLOUT_STALLED,
    workloads::PODS_REFUSED,
    workloads::QUOTA_EXCEEDED,
    jobs::JOB_FAILED,
    jobs::CRON_JOB_FAILED,
    nodes::NOT_READY,
    nodes::PRESSURE,
    storage::UNBOUND,
    copies::NO_COPY,
    foreign::FIELDS,
    traffic::services::NO_ENDPOINTS,
    traffic::services::PORT_MISMATCH,
    traffic::services::NO_ADDRESS,
    traffic::ingresses::BACKEND,
    traffic::ingresses::CLASS_MISSING,
    traffic::ingresses::CERTIFICATE_MISSING,
    scaling::HPA_INACTIVE,
    scaling::HPA_AT_MAXIMUM,
    scaling::BUDGET_BLOCKS,
    api_server::WEBHOOK_DOWN,
    api_server::API_DOWN,
    api_server::NAMESPACE_STUCK,
    fleet::placement::CLUSTER_NOT_READY,
    fleet::placement::NOT_PLACED,
    fleet::placement::NOT_APPLIED,
    fleet::placement::KEPT_BY_WILDCARD,
    fleet::placement::PARTED,
    fleet::placement::CROWDED,
    fleet::division::DIVISION_BREAKS,
    fleet::halted::HUB_RECOVERING,
    fleet::halted::ROLLOUT_HALTED,
    fleet::halted::REPAIR_PAUSED,
    fleet::halted::AHEAD_OF_HUB,
    fleet::backups::SHARED_KEY,
    fleet::names::NAME_ASTRAY,
    fleet::objects::DATA_LEFT,
    fleet::objects::DELETION_HANGS,
    fleet::objects::FIELD_CONTESTED,
    fleet::git::SOURCE_FAILED,
    fleet::git::KUSTOMIZATION_FAILED,
    fleet::git::RELEASE_FAILED,
    fleet::git::WITHOUT_EFFECT,
    fleet::git::HOOKS_NOT_STAGED,
    fleet::git::CAPABILITIES_CHANGE,
    fleet::live::UNHEALTHY,
];
