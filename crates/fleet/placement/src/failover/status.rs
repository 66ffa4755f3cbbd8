//! The state of a move, with its reason for conditions and its text for users.

use std::fmt;

use kogge_api::reason;

use super::Millis;
use super::fleet::Guard;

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
}

impl MoveStatus {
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
            Self::KeepsData => "KeepsData",
            Self::Finished => "Finished",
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
                write!(f, "stays until you approve it with kogge failover approve: {guard}")
            }
            Self::ToleratedForever(taint) => {
                write!(f, "stays: its policy tolerates the taint {taint} without a time limit")
            }
            Self::NowhereElse(why) => write!(f, "cannot move to another cluster: {why}"),
            Self::KeepsData => f.write_str(
                "stays: its data is on volumes of this cluster; to move it without the data, set \
                 failover.cluster in its policy",
            ),
            Self::Finished => {
                f.write_str("stays: it has finished, and would run again on another cluster")
            }
        }
    }
}
