//! The state of a move, with its reason for conditions and its text for users.

use std::fmt;

use kogge_api::reason;

use super::{Millis, fleet::Guard};

/// The state of a template's move off one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveStatus {
    /// The move has been decided.
    Moving(String),
    Moved,
    /// The drain is over, and the old copy starts again.
    Returning,
    /// The cluster's taint is tolerated until this time.
    TaintTolerated {
        taint: String,
        until: Millis,
    },
    /// The template is unhealthy, which its policy tolerates until this time.
    UnhealthyTolerated {
        until: Millis,
    },
    /// The template is unhealthy, perhaps because much of the fleet has failed.
    FleetFailing(Guard),
    /// The limit of moves within this second is reached.
    WaitsForTurn,
    WaitsForApproval(Guard),
    ToleratedForever(String),
    NowhereElse(String),
    KeepsData,
    Finished,
    /// The template has no pods, and leaves after the workloads of its policy.
    Follows,
    /// A drain waits for the end of the Job.
    JobRuns,
    /// The old copy serves, and the new one is not ready.
    OldCopyServes,
    /// The old copy of a CronJob has running Jobs.
    OldJobsRun,
    /// Users of a name in DNS still arrive at the old copy.
    WaitsForDns(String),
}

impl MoveStatus {
    pub fn awaits_jobs(&self) -> bool {
        matches!(self, Self::JobRuns | Self::OldJobsRun)
    }

    /// The reason for conditions.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Moving(_) => "Moving",
            Self::Moved => "Moved",
            Self::Returning => "Returning",
            Self::TaintTolerated { .. } | Self::UnhealthyTolerated { .. } => "TolerationRuns",
            Self::FleetFailing(_) => "FleetFailing",
            Self::WaitsForTurn => "WaitsForTurn",
            Self::WaitsForApproval(_) => "WaitsForApproval",
            Self::ToleratedForever(_) => "Tolerated",
            Self::NowhereElse(_) => reason::NOWHERE_ELSE,
            Self::KeepsData => reason::KEEPS_DATA,
            Self::Finished => "Finished",
            Self::Follows => reason::FOLLOWS_WORKLOADS,
            Self::JobRuns => "JobRuns",
            Self::OldCopyServes => "OldCopyServes",
            Self::OldJobsRun => "OldJobsRun",
            Self::WaitsForDns(_) => "WaitsForDNS",
        }
    }
}

impl fmt::Display for MoveStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Moving(why) => write!(f, "moves {why}"),
            Self::Moved => f.write_str("was moved away"),
            Self::Returning => {
                f.write_str("gets its replicas back as soon as they are ready there")
            }
            Self::TaintTolerated { taint, .. } => {
                write!(f, "stays while the taint {taint} is tolerated")
            }
            Self::UnhealthyTolerated { .. } => {
                f.write_str("is unhealthy, which its policy tolerates")
            }
            Self::FleetFailing(guard) => write!(f, "is unhealthy but stays for now: {guard}"),
            Self::WaitsForTurn => {
                f.write_str("waits for its turn: only some workloads move each second")
            }
            Self::WaitsForApproval(guard) => {
                write!(f, "stays until an admin approves it with kogge failover approve: {guard}")
            }
            Self::ToleratedForever(taint) => {
                write!(f, "stays: its policy tolerates the taint {taint} without a time limit")
            }
            Self::NowhereElse(why) => write!(f, "cannot move to another cluster: {why}"),
            Self::KeepsData => f.write_str(
                "stays: its data is on volumes of this cluster; to move it without the data, set \
                 failover.cluster in its policy",
            ),
            Self::Follows => f.write_str("has no pods, and follows the workloads of its policy"),
            Self::JobRuns => f.write_str(
                "stays until it has ended; a drain with --force starts it again on another cluster",
            ),
            Self::OldCopyServes => {
                f.write_str("was moved away, and its old copy serves until the new one is ready")
            }
            Self::OldJobsRun => {
                f.write_str("was moved away, and starts no Job until those of its old copy end")
            }
            Self::WaitsForDns(why) => {
                write!(f, "was moved away, and its old copy stays, since {why}")
            }
            Self::Finished => {
                f.write_str("stays: it has finished, and would run again on another cluster")
            }
        }
    }
}
