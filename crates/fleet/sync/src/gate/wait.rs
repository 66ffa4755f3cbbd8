//! The answers of the gate for a change that does not pass. Their words follow from their fields.

use jiff::Timestamp;
use kogge_api::{Awaited, Condition, Message, condition, reason};
use kogge_model::{
    ObjectKey, command,
    shell::Command,
    well_known::{APPROVE_DELETIONS, PAUSED_NAMESPACES},
};

use super::Change;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wait {
    /// A refusal of every change.
    ReadOnly(Message),
    Recovery,
    /// The hub has adopted the cluster, or the cluster is ahead of a restored hub.
    NotAccepted(Message),
    /// The owner that has written this one has not run since a recovery.
    RestoredWriter(Box<ObjectKey>),
    /// The data of a namespace is being restored.
    Restore {
        cluster: String,
        namespace: String,
    },
    /// A refusal, with the limit that the change exceeds.
    OutsideTenantPolicy(String),
    /// A refusal, with the quota into which the change does not fit.
    OverQuota(String),
    /// The template has lost its override together with its propagation policy.
    PoliciesDeleted,
    /// A freeze or the lack of a window.
    Closed {
        cluster: String,
        change: Change,
        /// The state of the times, for people.
        times: String,
        until: Option<Timestamp>,
        /// The rollout whose stage has these times. `None` for the cluster's own.
        rollout: Option<Box<ObjectKey>>,
    },
    /// Nothing holds the change any more, and the cluster gets it in a moment.
    Opening {
        cluster: String,
    },
    /// The state of the rollout that has not given the version to the cluster.
    Stage(Message),
    /// An Application syncs only after an approval.
    Sync(Message),
    /// A deletion needs an approval.
    Approval(Message),
    /// The removal of a deleted owner waits for other owners. `until` completes "the removal waits".
    Removal {
        owner: Box<ObjectKey>,
        until: String,
    },
}

impl Wait {
    /// The reason of a condition.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::ReadOnly(_) => reason::CLUSTER_READ_ONLY,
            Self::Recovery => reason::PROGRESSING,
            Self::NotAccepted(_) => reason::CLUSTER_NOT_ACCEPTED,
            Self::RestoredWriter(_) => reason::DEPENDENCY_NOT_READY,
            Self::Restore { .. } => reason::WAITING_FOR_RESTORE,
            Self::OutsideTenantPolicy(_) => reason::OUTSIDE_TENANT_POLICY,
            Self::OverQuota(_) => reason::QUOTA_EXCEEDED,
            Self::PoliciesDeleted => reason::POLICY_GONE,
            Self::Closed { .. } | Self::Opening { .. } => reason::WAITING_FOR_WINDOW,
            Self::Stage(_) => reason::WAITING_FOR_STAGE,
            Self::Sync(_) => reason::WAITING_FOR_SYNC,
            Self::Approval(_) => condition::PRUNE_HELD,
            Self::Removal { .. } => reason::REMOVAL_WAITS,
        }
    }

    /// The message of a condition, with the command that ends the wait.
    pub fn message(&self) -> Message {
        match self {
            Self::Recovery => "the hub recovers, and changes no cluster until that ends".into(),
            Self::ReadOnly(message)
            | Self::NotAccepted(message)
            | Self::Stage(message)
            | Self::Sync(message)
            | Self::Approval(message) => message.clone(),
            Self::RestoredWriter(writer) => {
                format!("{writer} has not run since the recovery").into()
            }
            Self::Restore { cluster, namespace } => restore(cluster, namespace),
            Self::OutsideTenantPolicy(why) | Self::OverQuota(why) => why.into(),
            Self::PoliciesDeleted => "its policies are deleted".into(),
            Self::Closed { cluster, change, times, until, rollout } => {
                let subject = subject(*change);
                let mut message = Message::from(format!(
                    "the {subject} waits until {cluster} can take changes ({times})"
                ));
                message.details_mut().until = *until;
                let goal = "let changes in now";
                match rollout {
                    Some(rollout) => {
                        let unfreeze = rollout_command("unfreeze", rollout);
                        message.to_change(rollout, goal, command!("{} --for 30m", unfreeze))
                    }
                    None => {
                        message.admin_to(goal, command!("kogge unfreeze {} --for 30m", cluster))
                    }
                }
            }
            Self::Opening { cluster } => format!("{cluster} has just opened").into(),
            Self::Removal { owner, until } => Message::from(format!("the removal waits {until}"))
                .to("delete its objects and their data without this wait", approval(owner)),
        }
    }

    pub fn condition(&self, kind: &str, holds: bool) -> Condition {
        Condition::new(kind, holds, self.reason(), self.message())
    }
}

impl From<Wait> for Message {
    fn from(wait: Wait) -> Self {
        wait.message()
    }
}

fn subject(change: Change) -> &'static str {
    match change {
        Change::Repair => "repair",
        Change::Undo => "undo",
        Change::Version => "new version",
        Change::Removal => "removal",
        Change::Eviction => "eviction",
    }
}

fn restore(cluster: &str, namespace: &str) -> Message {
    let give_up = command!("kubectl annotate cluster {} {}-", cluster, PAUSED_NAMESPACES);
    let cause = format!(
        "kogge changes nothing in namespace {namespace} of {cluster} while its data is restored"
    );
    let mut message = Message::from(cause)
        .advice("a restore that has stopped can be started again")
        .admin_to("give it up", give_up)
        .awaiting(Awaited::Restore);
    namespace.clone_into(&mut message.details_mut().namespace);
    message
}

/// The command that approves the held deletions of an object.
pub fn approval(ObjectKey { kind, namespace, name, .. }: &ObjectKey) -> String {
    let kind = kind.to_lowercase();
    command!("kubectl annotate {} {} -n {} {}=true", kind, name, namespace, APPROVE_DELETIONS)
        .to_string()
}

/// `kogge rollout VERB` for a rollout of either scope.
pub fn rollout_command(verb: &str, rollout: &ObjectKey) -> Command {
    let ObjectKey { namespace, name, .. } = rollout;
    if namespace.is_empty() {
        command!("kogge rollout {} {} --cluster-wide", verb, name)
    } else {
        command!("kogge rollout {} {} -n {}", verb, name, namespace)
    }
}

#[cfg(test)]
mod tests {
    use kogge_api::kind::{CLUSTER_ROLLOUT, ROLLOUT};

    use super::*;

    #[test]
    fn advice_names_an_admin_unless_its_command_stays_in_a_namespace() {
        let advice = |rollout: Option<ObjectKey>| {
            let wait = Wait::Closed {
                cluster: "eu".to_owned(),
                change: Change::Version,
                times: "frozen".to_owned(),
                until: None,
                rollout: rollout.map(Box::new),
            };
            wait.message().text.split_once("in now, ").unwrap().1.to_owned()
        };
        assert_eq!(advice(None), "an admin can run: kogge unfreeze eu --for 30m");
        assert_eq!(
            advice(Some(CLUSTER_ROLLOUT.key("", "all"))),
            "an admin can run: kogge rollout unfreeze all --cluster-wide --for 30m"
        );
        assert_eq!(
            advice(Some(ROLLOUT.key("shop", "web"))),
            "run: kogge rollout unfreeze web -n shop --for 30m"
        );
    }
}
