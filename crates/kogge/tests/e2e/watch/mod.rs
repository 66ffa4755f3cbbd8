//! The tools of an operator: metrics, alerts, logs, the archive of Events, and `kogge doctor`.

mod agent;
mod doctor;
mod events;
mod fleet;
pub(crate) mod logs;
mod prometheus;
mod serving;
