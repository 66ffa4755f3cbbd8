//! The gate of a cluster: decides whether kogge may make a change there now.
//!
//! A [`Pass`] comes only from [`decide`]. Kustomizations and HelmReleases need one for a client that
//! writes to a cluster. The node autoscaler asks before its evictions.

use kogge_api::{fleet::ChangeState, reason};
use kogge_model::command;

/// The facts that keep changes off one cluster. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    pub cluster: String,
    pub is_recovering: bool,
    /// The hub has adopted the cluster, and nobody has accepted it. The text has the command for that.
    pub unaccepted: Option<String>,
    /// The effect of the cluster's freezes and windows now.
    pub times: Option<ChangeState>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Restores objects as they were last applied.
    Repair,
    /// Returns to an earlier version, at a user's request or after a failed upgrade.
    Undo,
    /// Brings a new commit, chart, value or variable.
    Version,
    Removal,
    /// The node autoscaler evicts a pod to save a node.
    Eviction,
}

/// The proof that the gate has let a change through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pass(());

/// The reason and the message for the condition `Ready`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    pub reason: &'static str,
    pub message: String,
}

pub fn decide(standing: &Standing, change: Change) -> Result<Pass, Wait> {
    let wait = |reason, message| Err(Wait { reason, message });
    if standing.is_recovering {
        let message = "the hub recovers, and changes no cluster until that ends";
        return wait(reason::PROGRESSING, message.to_owned());
    }
    if let Some(message) = &standing.unaccepted {
        return wait(reason::CLUSTER_NOT_ACCEPTED, message.clone());
    }
    let Some(times) = standing.times.as_ref().filter(|it| it.is_closed) else {
        return Ok(Pass(()));
    };
    let subject = match change {
        Change::Version => "new version",
        Change::Removal => "removal",
        Change::Eviction if times.is_frozen() => "eviction",
        Change::Repair | Change::Undo | Change::Eviction => return Ok(Pass(())),
    };
    let message = format!(
        "the {subject} waits until {} can take changes ({}); to let changes in now, run: {}",
        standing.cluster,
        times.message,
        command!("kogge unfreeze {} --for 30m", standing.cluster)
    );
    wait(reason::WAITING_FOR_WINDOW, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `want` has the answers to a repair, an undo, a version, a removal and an eviction.
    #[track_caller]
    fn check(standing: &Standing, want: [&str; 5]) {
        let all =
            [Change::Repair, Change::Undo, Change::Version, Change::Removal, Change::Eviction];
        assert_eq!(all.map(|it| decide(standing, it).map_or_else(|it| it.reason, |_| "go")), want);
    }

    #[test]
    fn closed_cluster_takes_only_repairs_and_undos() {
        check(&Standing::default(), ["go"; 5]);
        let closed = |reason| {
            let times =
                ChangeState { is_closed: true, reason, message: String::new(), next_check: None };
            Standing { times: Some(times), ..Standing::default() }
        };
        let waits = reason::WAITING_FOR_WINDOW;
        check(&closed("Freeze"), ["go", "go", waits, waits, waits]);
        check(&closed("OutsideWindow"), ["go", "go", waits, waits, "go"]);
    }

    #[test]
    fn nothing_passes_before_an_acceptance_or_during_a_recovery() {
        let adopted = Standing { unaccepted: Some("accept it".into()), ..Standing::default() };
        check(&adopted, ["ClusterNotAccepted"; 5]);
        check(&Standing { is_recovering: true, ..adopted }, ["Progressing"; 5]);
    }
}
