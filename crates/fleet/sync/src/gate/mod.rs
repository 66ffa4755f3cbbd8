//! The gate of a cluster: decides whether kogge may make a change there now.
//!
//! A [`Pass`] comes only from [`decide`], and opens only its own cluster. The stream of a cluster's works
//! needs one, and so does each client with which a Kustomization or a HelmRelease writes to a cluster.
//! Rollouts, placement and the node autoscaler ask before they give a cluster a revision, take an object
//! from it, or evict a pod. A held work keeps the [`Wait`] that holds it.
//!
//! The first obstacle answers, in this order: a read-only cluster, recovery, acceptance, a restored writer, a
//! restore of data, a tenant's limit, the cluster's times, its stage, a manual sync, and data.

mod hold;
#[cfg(test)]
mod tests;
mod wait;

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{Message, fleet::ChangeState};
use kogge_model::ObjectKey;

pub use self::{
    hold::{Held, Hold},
    wait::{Wait, approval, rollout_command},
};

/// The facts that keep changes off one cluster. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    pub cluster: String,
    /// The cluster is read-only. The message has the command that gives kogge the rights.
    pub read_only: Option<Message>,
    pub is_recovering: bool,
    /// The hub has adopted the cluster, or the whole cluster is ahead of a restored hub. The message has
    /// the command that accepts it.
    pub unaccepted: Option<Message>,
    /// The parts of the cluster that are ahead. They count for the objects that [`Standing::about`] names.
    pub ahead: Vec<Hold>,
    /// The namespaces whose data is being restored.
    pub paused: BTreeSet<String>,
    /// The effect of the cluster's freezes and windows now.
    pub times: Option<ChangeState>,
    /// The time at which the hub has noticed that the cluster is closed.
    pub closed_since: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Change {
    /// Keeps or restores the objects that the cluster was given.
    Repair,
    /// Returns to an earlier version, at a user's request or after a failed upgrade.
    Undo,
    /// Brings a new commit, chart, value or variable.
    #[default]
    Version,
    Removal,
    /// The node autoscaler evicts a pod to save a node.
    Eviction,
}

/// A change, with the facts that concern only this one.
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub change: Change,
    /// The namespaces of the objects that the change may write.
    pub namespaces: BTreeSet<String>,
    /// After a recovery, the owner that has written this one and has yet to run. Until then this one has the
    /// version of the backup, and would roll the cluster back.
    pub restored_writer: Option<ObjectKey>,
    /// The message of a tenant's quota into which the change does not fit.
    pub over_limit: Option<String>,
    /// The message of a TenantPolicy that does not allow the cluster, a source or a kind.
    pub outside: Option<String>,
    /// A template has lost its override together with its propagation policy. Its copies would otherwise
    /// get the values that the override has hidden.
    pub lost_policies: bool,
    pub stage: Option<Stage>,
    /// The changes of an Application that a person has to approve, with the command.
    pub unapproved_sync: Option<Message>,
    pub deletion: Option<Deletion>,
}

impl From<Change> for Request {
    fn from(change: Change) -> Self {
        Self { change, ..Self::default() }
    }
}

impl Request {
    /// The repair of an object in a namespace.
    pub fn repair_in(namespace: &str) -> Self {
        Self { namespaces: [namespace.to_owned()].into(), ..Change::Repair.into() }
    }
}

/// The cluster's stage in a user's rollout.
#[derive(Clone, Debug)]
pub struct Stage {
    pub rollout: ObjectKey,
    /// The effect of the stage's own freezes and windows now.
    pub times: ChangeState,
    /// The state of the rollout, if it has not given the version to the cluster.
    pub not_reached: Option<Message>,
}

/// The obstacles of the deletions that a change would make.
#[derive(Clone, Debug, Default)]
pub struct Deletion {
    /// Names an object that [`removal`](crate::removal) deletes only after an approval, and the reason.
    pub unasked: Option<String>,
    /// Names an object that a Namespace or a definition would take along.
    pub content: Option<String>,
    /// Explains why these are more objects than a change may delete at once.
    pub excess: Option<String>,
    pub is_approved: bool,
    /// Words that follow the obstacle in a message.
    pub note: Option<String>,
    /// The commands that help, each after its goal. The last one approves the deletion.
    pub commands: Vec<(&'static str, String)>,
}

/// The proof that the gate has let a change through. Only [`decide`] makes one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pass {
    cluster: String,
    change: Change,
}

impl Pass {
    /// Empty for a place that is no cluster of the fleet.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    pub fn change(&self) -> Change {
        self.change
    }

    /// A repair passes a freeze, so its pass must not be used to remove objects.
    pub fn allows_removals(&self) -> bool {
        matches!(self.change, Change::Removal | Change::Version | Change::Undo)
    }
}

pub fn decide(standing: &Standing, request: impl Into<Request>) -> Result<Pass, Wait> {
    let request = request.into();
    let Request { change, namespaces, over_limit, outside, lost_policies, .. } = request;
    let cluster = &standing.cluster;
    if let Some(message) = standing.read_only.clone() {
        return Err(Wait::ReadOnly(message));
    }
    if standing.is_recovering {
        return Err(Wait::Recovery);
    }
    if let Some(message) = standing.unaccepted.clone() {
        return Err(Wait::NotAccepted(message));
    }
    if let Some(writer) = request.restored_writer {
        return Err(Wait::RestoredWriter(Box::new(writer)));
    }
    // The eviction of a pod would end the copy into its volume.
    let is_touched = |name: &&String| change == Change::Eviction || namespaces.contains(*name);
    if let Some(namespace) = standing.paused.iter().find(is_touched) {
        return Err(Wait::Restore { cluster: cluster.clone(), namespace: namespace.clone() });
    }
    if let Some(why) = outside.filter(|_| matches!(change, Change::Version | Change::Undo)) {
        return Err(Wait::OutsideTenantPolicy(why));
    }
    if lost_policies {
        return Err(Wait::PoliciesDeleted);
    }
    if let Some(why) = over_limit {
        return Err(Wait::OverQuota(why));
    }
    if let Some(times) = &standing.times {
        check_times(cluster, times, change, None)?;
    }
    if let Some(Stage { rollout, times, not_reached }) = request.stage {
        check_times(cluster, &times, change, Some(Box::new(rollout)))?;
        if let Some(message) = not_reached {
            return Err(Wait::Stage(message));
        }
    }
    if let Some(message) = request.unapproved_sync {
        return Err(Wait::Sync(message));
    }
    request.deletion.map_or(Ok(()), check_deletion)?;
    Ok(Pass { cluster: cluster.clone(), change })
}

/// The obstacle that a change has on every cluster. It gives no [`Pass`], so the cluster is still asked.
pub fn obstacle(request: Request) -> Option<Wait> {
    decide(&Standing::default(), request).err()
}

/// The answer for a cluster that still has an older revision. Its rollout may not have noticed yet that
/// the last obstacle has ended.
pub fn explain_lag(standing: &Standing, request: Request) -> Wait {
    decide(standing, request)
        .err()
        .unwrap_or_else(|| Wait::Opening { cluster: standing.cluster.clone() })
}

fn check_times(
    cluster: &str,
    times: &ChangeState,
    change: Change,
    rollout: Option<Box<ObjectKey>>,
) -> Result<(), Wait> {
    let is_held = match change {
        Change::Version | Change::Removal => times.is_closed,
        Change::Eviction => times.is_closed && times.is_frozen(),
        Change::Repair | Change::Undo => false,
    };
    if !is_held {
        return Ok(());
    }
    Err(Wait::Closed {
        cluster: cluster.to_owned(),
        change,
        times: times.message.clone(),
        until: times.closed_until,
        rollout,
    })
}

fn check_deletion(deletion: Deletion) -> Result<(), Wait> {
    let Deletion { unasked, content, excess, is_approved, note, commands } = deletion;
    let Some(why) = excess.or(unasked).or(content).filter(|_| !is_approved) else { return Ok(()) };
    let cause = Message::from(note.map_or_else(|| why.clone(), |note| format!("{why}; {note}")));
    let advised = commands.iter().fold(cause, |message, (goal, command)| message.to(goal, command));
    Err(Wait::Approval(advised))
}
