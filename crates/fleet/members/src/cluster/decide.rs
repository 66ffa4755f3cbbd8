//! The rules for one Cluster. Pure.

use jiff::Timestamp;
use kogge_agent::link::{ClusterState, Notices, Unready};
use kogge_api::{
    Condition,
    ConditionStatus::{False, True, Unknown},
    Message, condition, find_condition,
    fleet::{
        ApiEnablement, ApiResource, Cluster, ClusterStatus, NodeSummary, ResourceSummary, SyncMode,
    },
    reason, set_condition,
};
use kogge_model::{
    ObjectKey, command,
    well_known::{APPROVE_DELETIONS, MANAGED_LABEL, SYSTEM_NAMESPACE},
};
use kogge_owners::left::Left;

use super::{
    credentials::{Access, Missing, Unrecorded, join_command, secret_key},
    notices, read_only, recovery, route, silence,
};

const LEFT_THE_FLEET: &str = "LeftTheFleet";
const NOT_APPROVED: &str = "NotApproved";
const WAITS_FOR_APPROVAL: &str = "WaitsForApproval";

/// One Cluster and the hub's state about it, at one instant.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub now: Timestamp,
    /// `None`: deleted.
    pub cluster: Option<Cluster>,
    /// The Cluster's last state if it was deleted, until the deletion has been handled.
    pub deleted: Option<Cluster>,
    /// The older Cluster that is the same cluster.
    pub original: Option<String>,
    pub access: Result<Access, Missing>,
    pub unrecorded: Option<Unrecorded>,
    /// The credentials that the running agent was started with.
    pub running: Option<Access>,
    /// The agent's last report.
    pub state: Option<ClusterState>,
    /// Deletions on the cluster that wait for approval, and the number of all its objects.
    pub held: Option<(usize, usize)>,
    /// `None` until the agent has reported them.
    pub notices: Option<Notices>,
    /// The condition about the parts that the agent's reports lack.
    pub omissions: Option<Condition>,
    /// The data that Kustomizations and HelmReleases have left on the cluster.
    pub left: Vec<Left>,
    /// The time when its agent last dialled or sent something. `None` if the hub dials.
    pub last_contact: Option<Timestamp>,
    /// The member that relays between hub and agent, if one does.
    pub relay: Option<String>,
    /// The time since which the hub accepts reports. While it starts, that is `now`.
    pub hub_started: Timestamp,
    /// The reason why the hub decides nothing yet, while it recovers its state.
    pub recovering: Option<Message>,
    /// The members report that the hub had removed it.
    pub was_removed: bool,
    /// A user applied the whole Cluster again.
    pub reapplied: bool,
    /// Whether the cluster's side lets kogge write: the flag of its agent, or the mark of its Secret.
    /// `None` while that is unknown.
    pub has_rights: Option<bool>,
    /// The cluster has works or instances. It is only looked up for a cluster without those rights.
    pub has_objects: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Effect {
    /// Sends the agent the approval of held deletions.
    ApproveDeletions,
    RemoveApproval,
    SetId(String),
    SetReadOnly,
    RemoveSecret(ObjectKey),
    RecordEvent {
        warning: bool,
        reason: &'static str,
        message: String,
    },
    /// Removes the mark of adoption, since the cluster is confirmed as a member.
    EndAdoption,
    /// Deletes the adopted Cluster if it still has this uid, since the cluster had been removed.
    DeleteAdopted(String),
    /// Discards the reports of an agent that dialled the hub.
    DiscardReports,
    /// Drops the last state of the deleted Cluster with this uid.
    ForgetDeleted(String),
    StopAgent,
    /// Records in a Secret which server its credentials are for.
    RecordEndpoint(Unrecorded),
    StartAgent(Access),
    RenewConnections,
    SetStatus(Box<ClusterStatus>),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Plan {
    pub effects: Vec<Effect>,
}

pub(super) fn decide(seen: &Observed) -> Plan {
    let mut effects = approval(seen);
    let wanted = seen
        .cluster
        .as_ref()
        .filter(|it| {
            it.spec.sync_mode == SyncMode::Push && it.metadata.deletion_timestamp.is_none()
        })
        .filter(|_| seen.original.is_none())
        .and_then(|_| seen.access.as_ref().ok());
    if wanted.is_some() {
        // The record is written before the credentials are sent to that server.
        effects.extend(seen.unrecorded.clone().map(Effect::RecordEndpoint));
    }
    if seen.running.as_ref() != wanted {
        if seen.running.is_some() {
            effects.push(Effect::StopAgent);
        } else if seen.state.is_some() {
            // The reports are from an agent that dialled the hub, and prove nothing about these
            // credentials.
            effects.push(Effect::DiscardReports);
        }
        if let Some(access) = wanted {
            effects.push(Effect::StartAgent(access.clone()));
        }
    } else if wanted.is_some() && is_reachable_again(seen) {
        effects.push(Effect::RenewConnections);
    }
    effects.extend(seen.deleted.iter().flat_map(|it| handle_deletion(seen, it)));
    effects.extend(recovery::adoption(seen));
    if let Some(cluster) = &seen.cluster {
        let uid = seen.state.as_ref().map_or("", |it| it.uid.as_str());
        if cluster.spec.id.is_empty() && !uid.is_empty() {
            effects.push(Effect::SetId(uid.to_owned()));
        }
        let status = status(seen, cluster);
        if let Some(record) = read_only::record(seen, cluster) {
            // The write triggers the next run, which sets the status.
            effects.push(record);
        } else if status != cluster.status {
            effects.push(Effect::SetStatus(Box::new(status)));
        }
    }
    Plan { effects }
}

/// Applies and removes the approval annotation. Without held deletions it is only removed, since it
/// would otherwise approve later ones that nobody has seen.
fn approval(seen: &Observed) -> Vec<Effect> {
    let approval =
        seen.cluster.as_ref().and_then(|it| it.metadata.annotations.get(APPROVE_DELETIONS));
    match approval {
        None => Vec::new(),
        Some(_) if is_approved(seen) => vec![Effect::ApproveDeletions, Effect::RemoveApproval],
        Some(value) => {
            let (reason, cause) = match seen.held {
                Some(_) => (NOT_APPROVED, format!("its value must be \"true\", not {value:?}")),
                None => (reason::NOTHING_HELD, "no deletions wait for approval".to_owned()),
            };
            let message = format!("the hub removed annotation {APPROVE_DELETIONS}: {cause}");
            let event = Effect::RecordEvent { warning: seen.held.is_some(), reason, message };
            vec![Effect::RemoveApproval, event]
        }
    }
}

fn is_approved(seen: &Observed) -> bool {
    let annotations = seen.cluster.as_ref().map(|it| &it.metadata.annotations);
    let approval = annotations.and_then(|it| it.get(APPROVE_DELETIONS));
    seen.held.is_some() && approval.is_some_and(|it| it == "true")
}

fn handle_deletion(seen: &Observed, deleted: &Cluster) -> Vec<Effect> {
    let uid = &deleted.metadata.uid;
    let mut effects = match &seen.cluster {
        // The Cluster was deleted after this run had read it. The next run cleans up.
        Some(cluster) if cluster.metadata.uid == *uid => return Vec::new(),
        // The cluster has joined again, and needs its Secret.
        Some(_) => Vec::new(),
        None => clean_up(deleted),
    };
    effects.push(Effect::ForgetDeleted(uid.clone()));
    effects
}

/// Cleans up after a deleted Cluster. The event names everything that stays behind.
fn clean_up(deleted: &Cluster) -> Vec<Effect> {
    let name = &deleted.metadata.name;
    if deleted.spec.sync_mode == SyncMode::Pull {
        let message = format!(
            "cluster {name} left the fleet, and its workloads keep running there; its agent \
             removes the label {MANAGED_LABEL} from them and stops when it next reaches the hub"
        );
        let event = Effect::RecordEvent { warning: false, reason: LEFT_THE_FLEET, message };
        return vec![Effect::DiscardReports, event];
    }
    let mut message = format!(
        "cluster {name} left the fleet, and its workloads keep running there; unless kogge \
         unjoin has removed them, the label {MANAGED_LABEL} on its objects, namespace \
         {SYSTEM_NAMESPACE} and ClusterRoleBinding kogge are still there"
    );
    let mut effects = Vec::new();
    let secret = deleted.spec.secret_ref.as_ref().map(secret_key);
    let joined = ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, &format!("cluster-{name}"));
    if let Some(secret) = secret {
        if secret == joined {
            effects.push(Effect::RemoveSecret(secret));
        } else {
            let place = format!("{}/{}", secret.namespace, secret.name);
            message.push_str(&format!("; Secret {place} with its credentials is still on the hub"));
        }
    }
    effects.push(Effect::RecordEvent { warning: false, reason: LEFT_THE_FLEET, message });
    effects
}

/// Whether an unreachable cluster answers again. The agent's watches may hang on dead connections
/// and would deliver nothing for minutes.
fn is_reachable_again(seen: &Observed) -> bool {
    let known = seen.cluster.as_ref().map(|it| &it.status.conditions[..]).unwrap_or_default();
    let was_away = find_condition(known, condition::READY)
        .is_some_and(|it| it.reason == reason::CLUSTER_NOT_REACHABLE);
    was_away && seen.state.as_ref().is_some_and(|it| it.ready == Some(Ok(())))
}

fn status(seen: &Observed, cluster: &Cluster) -> ClusterStatus {
    let mut status = cluster.status.clone();
    if let Some(state) = &seen.state {
        fill(&mut status, state);
    }
    set_condition(&mut status.conditions, ready(seen, cluster), seen.now);
    super::pause::update(
        &mut status,
        &cluster.metadata,
        seen.state.as_ref().map(|it| &it.paused),
        seen.now,
    );
    if let Some(omissions) = seen.omissions.clone() {
        set_condition(&mut status.conditions, omissions, seen.now);
    } else if seen.state.is_some() {
        status.conditions.retain(|it| it.kind != condition::REPORT_INCOMPLETE);
    }
    read_only::update(&mut status.conditions, seen, cluster);
    route::update(&mut status.conditions, seen, cluster);
    recovery::update(&mut status.conditions, seen, cluster);
    if let Some(of_agent) = &seen.notices {
        let sources =
            notices::Sources { cluster: &cluster.metadata.name, of_agent, of_owners: &seen.left };
        notices::update(&mut status, &sources, seen.now);
    }
    let known = status.conditions.iter().any(|it| it.kind == condition::DELETIONS_HELD);
    let waiting = seen.held.filter(|_| !is_approved(seen));
    if known || waiting.is_some() {
        let held = held(&cluster.metadata.name, waiting);
        set_condition(&mut status.conditions, held, seen.now);
    }
    status
}

fn held(cluster: &str, held: Option<(usize, usize)>) -> Condition {
    match held {
        Some((count, owned)) => Condition::new(
            condition::DELETIONS_HELD,
            True,
            WAITS_FOR_APPROVAL,
            Message::from(format!("{count} of {owned} objects would be deleted at once"))
                .to("list them", command!("kogge approve cluster/{} --dry-run", cluster))
                .to(
                    "approve",
                    command!("kubectl annotate cluster {} {}=true", cluster, APPROVE_DELETIONS),
                ),
        ),
        None => Condition::new(condition::DELETIONS_HELD, False, reason::NOTHING_HELD, ""),
    }
}

fn ready(seen: &Observed, cluster: &Cluster) -> Condition {
    if let Some(original) = &seen.original {
        let message = format!(
            "Cluster {original} is the same cluster: both have spec.id {}, the uid of namespace \
             kube-system; delete one of the two Clusters",
            cluster.spec.id
        );
        return Condition::new(condition::READY, False, reason::DUPLICATE, message);
    }
    match (cluster.spec.sync_mode, &seen.access) {
        (SyncMode::Pull, _) => {
            if let Some(condition) = silence::ready(seen, cluster) {
                return condition;
            }
        }
        (SyncMode::Push, Err(missing)) => {
            return Condition::new(condition::READY, False, missing.reason, &missing.message);
        }
        (SyncMode::Push, Ok(_)) => {}
    }
    match seen.state.as_ref().and_then(|it| it.ready.as_ref()) {
        None => Condition::new(
            condition::READY,
            Unknown,
            reason::CONNECTING,
            "waiting for the cluster's first answer",
        ),
        Some(Ok(())) => Condition::new(
            condition::READY,
            True,
            reason::CLUSTER_READY,
            "the cluster answers and is in sync",
        ),
        Some(Err(Unready { reason, message })) => {
            let cause = Message::from(message);
            let message = match cluster.spec.sync_mode {
                _ if reason != reason::CREDENTIALS_REFUSED => cause,
                SyncMode::Push => {
                    let join = join_command(cluster);
                    cause.advice(&format!("for new credentials, run: {join}")).with_command(join)
                }
                SyncMode::Pull => cause.advice("check the kubeconfig of its agent"),
            };
            Condition::new(condition::READY, False, reason.as_ref(), message)
        }
    }
}

fn fill(status: &mut ClusterStatus, state: &ClusterState) {
    if !state.kubernetes_version.is_empty() {
        status.kubernetes_version.clone_from(&state.kubernetes_version);
        if !lists_same_kinds(status, state) {
            status.api_enablements = api_enablements(state).into();
        }
    }
    if state.agent.is_some() {
        status.agent.clone_from(&state.agent);
    }
    status.other_autoscalers.clone_from(&state.other_autoscalers);
    status.node_summary =
        Some(NodeSummary { total_num: state.nodes_total, ready_num: state.nodes_ready });
    status.resource_summary = Some(ResourceSummary {
        allocatable: state.allocatable.clone(),
        allocating: std::collections::BTreeMap::new(),
        allocated: state.allocated.clone(),
    });
}

fn lists_same_kinds(status: &ClusterStatus, state: &ClusterState) -> bool {
    status.api_enablements.len() == state.api_enablements.len()
        && status.api_enablements.iter().zip(&*state.api_enablements).all(
            |(stored, (version, reported))| {
                let kinds = stored.resources.iter().map(|it| (&it.name, &it.kind));
                stored.group_version == *version
                    && kinds.eq(reported.iter().map(|(name, kind)| (name, kind)))
            },
        )
}

fn api_enablements(state: &ClusterState) -> Vec<ApiEnablement> {
    let resource = |(name, kind)| ApiResource { name, kind };
    let groups = state.api_enablements.iter().map(|(group_version, kinds)| ApiEnablement {
        group_version: group_version.clone(),
        resources: kinds.iter().cloned().map(resource).collect(),
    });
    groups.collect()
}

#[cfg(test)]
mod tests;
