//! The gate of a cluster: decides whether kogge may make a change there now.
//!
//! A [`Pass`] comes only from [`decide`]. The stream of a cluster's works needs one, and so does each
//! client with which a Kustomization or a HelmRelease writes to a cluster. Rollouts, placement and the
//! node autoscaler ask before they give a cluster a revision, take an object from it, or evict a pod.
//!
//! The first obstacle answers, in this order: recovery, acceptance, a restore of data, a tenant's limit,
//! the cluster's times, its stage, and data.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{condition, fleet::ChangeState, reason};
use kogge_model::{
    ObjectKey, command,
    well_known::{APPROVE_DELETIONS, PAUSED_NAMESPACES},
};

/// The facts that keep changes off one cluster. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    pub cluster: String,
    pub is_recovering: bool,
    /// The hub has adopted the cluster, or the cluster is ahead of a restored hub. The text has the
    /// command that accepts it.
    pub unaccepted: Option<String>,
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
    /// The message of a tenant's quota into which the change does not fit.
    pub over_limit: Option<String>,
    /// The message of a TenantPolicy that does not allow the cluster, a source or a kind.
    pub outside: Option<String>,
    pub stage: Option<Stage>,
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
    pub not_reached: Option<String>,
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
    /// The end of a message, with the command that approves the deletion.
    pub advice: String,
}

/// The proof that the gate has let a change through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pass(());

/// The answer for a change that does not pass, as the reason and the message of a condition.
///
/// `PruneHeld` needs an approval, and `QuotaExceeded` and `OutsideTenantPolicy` are refusals. The other
/// reasons are waits, and their message has the end if that is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    pub reason: &'static str,
    pub message: String,
}

pub fn decide(standing: &Standing, request: impl Into<Request>) -> Result<Pass, Wait> {
    let Request { change, namespaces, over_limit, outside, stage, deletion } = request.into();
    if standing.is_recovering {
        let message = "the hub recovers, and changes no cluster until that ends";
        return Err(Wait { reason: reason::PROGRESSING, message: message.to_owned() });
    }
    if let Some(message) = standing.unaccepted.clone() {
        return Err(Wait { reason: reason::CLUSTER_NOT_ACCEPTED, message });
    }
    // The eviction of a pod would end the copy into its volume.
    let is_touched = |it: &&String| change == Change::Eviction || namespaces.contains(*it);
    if let Some(namespace) = standing.paused.iter().find(is_touched) {
        return Err(pause(&standing.cluster, namespace));
    }
    if let Some(message) = outside.filter(|_| matches!(change, Change::Version | Change::Undo)) {
        return Err(Wait { reason: reason::OUTSIDE_TENANT_POLICY, message });
    }
    if let Some(message) = over_limit {
        return Err(Wait { reason: reason::QUOTA_EXCEEDED, message });
    }
    let cluster = &standing.cluster;
    if let Some(times) = &standing.times {
        let unfreeze = || command!("kogge unfreeze {} --for 30m", cluster).to_string();
        check_times(cluster, times, change, unfreeze)?;
    }
    if let Some(Stage { rollout, times, not_reached }) = stage {
        let unfreeze = || rollout_command("unfreeze", &rollout) + " --for 30m";
        check_times(cluster, &times, change, unfreeze)?;
        if let Some(message) = not_reached {
            return Err(Wait { reason: reason::WAITING_FOR_STAGE, message });
        }
    }
    deletion.map_or(Ok(()), check_deletion)?;
    Ok(Pass(()))
}

/// The answer for a namespace whose data is being restored.
pub fn pause(cluster: &str, namespace: &str) -> Wait {
    let message = format!(
        "kogge changes nothing in namespace {namespace} of {cluster} while its data is restored; if that \
         command has stopped, run it again, or give up with: {}",
        command!("kubectl annotate cluster {} {}-", cluster, PAUSED_NAMESPACES)
    );
    Wait { reason: reason::WAITING_FOR_RESTORE, message }
}

fn check_times(
    cluster: &str,
    times: &ChangeState,
    change: Change,
    unfreeze: impl FnOnce() -> String,
) -> Result<(), Wait> {
    let subject = match change {
        _ if !times.is_closed => return Ok(()),
        Change::Version => "new version",
        Change::Removal => "removal",
        Change::Eviction if times.is_frozen() => "eviction",
        Change::Repair | Change::Undo | Change::Eviction => return Ok(()),
    };
    let message = format!(
        "the {subject} waits until {cluster} can take changes ({}); to let changes in now, run: {}",
        times.message,
        unfreeze()
    );
    Err(Wait { reason: reason::WAITING_FOR_WINDOW, message })
}

fn check_deletion(deletion: Deletion) -> Result<(), Wait> {
    let Deletion { unasked, content, excess, is_approved, advice } = deletion;
    match excess.or(unasked).or(content).filter(|_| !is_approved) {
        Some(why) => {
            Err(Wait { reason: condition::PRUNE_HELD, message: format!("{why}; {advice}") })
        }
        None => Ok(()),
    }
}

/// The command that approves the held deletions of an object.
pub fn approval(ObjectKey { kind, namespace, name, .. }: &ObjectKey) -> String {
    let kind = kind.to_lowercase();
    command!("kubectl annotate {} {} -n {} {}=true", kind, name, namespace, APPROVE_DELETIONS)
        .to_string()
}

/// `kogge rollout VERB` for a rollout of either scope.
pub fn rollout_command(verb: &str, rollout: &ObjectKey) -> String {
    let ObjectKey { namespace, name, .. } = rollout;
    if namespace.is_empty() {
        command!("kogge rollout {} {}", verb, name).to_string()
    } else {
        command!("kogge rollout {} {} -n {}", verb, name, namespace).to_string()
    }
}
