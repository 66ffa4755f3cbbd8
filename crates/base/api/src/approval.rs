//! The approvals that a person can give. On-call duty may write them, and a plan previews them.

use kogge_model::{
    ObjectKey,
    well_known::{APPROVE_DELETIONS, APPROVE_FAILOVER},
};

use crate::{
    Kind,
    kind::{CLUSTER, CLUSTER_ROLLOUT, FEDERATION, HELM_RELEASE, KUSTOMIZATION, ROLLOUT},
    rollout::RolloutRequest,
};

/// The annotation that approves the removal of a large part of the fleet at once.
pub const APPROVE_REMOVAL: &str = "kogge.dev/approve-removal";

/// The annotation that starts a sync of an Application. Its value is `status.sync.approval`, or a list
/// of such values with commas.
pub const APPROVE_SYNC: &str = "kogge.dev/approve-sync";

/// Each kind of approval is an annotation of the object that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApprovalKind {
    Deletions,
    Failover,
    /// The removal of clusters from a Federation.
    Removal,
    Rollout(RolloutRequest),
    /// A sync of an Application of Argo CD.
    Sync,
}

impl ApprovalKind {
    /// `None` for any other annotation.
    pub fn of(annotation: &str) -> Option<Self> {
        let of_rollouts = RolloutRequest::ALL.map(Self::Rollout);
        let others = [Self::Deletions, Self::Failover, Self::Removal, Self::Sync];
        others.into_iter().chain(of_rollouts).find(|it| it.annotation() == annotation)
    }

    pub fn annotation(self) -> &'static str {
        match self {
            Self::Deletions => APPROVE_DELETIONS,
            Self::Failover => APPROVE_FAILOVER,
            Self::Removal => APPROVE_REMOVAL,
            Self::Rollout(request) => request.annotation(),
            Self::Sync => APPROVE_SYNC,
        }
    }

    /// Whether an object of this kind can wait for the approval.
    pub fn fits(self, key: &ObjectKey) -> bool {
        let kinds: &[Kind] = match self {
            Self::Deletions => &[CLUSTER, HELM_RELEASE, KUSTOMIZATION],
            Self::Failover => &[CLUSTER],
            Self::Removal => &[FEDERATION],
            Self::Rollout(_) => &[CLUSTER_ROLLOUT, ROLLOUT],
            Self::Sync => &[KUSTOMIZATION],
        };
        kinds.iter().any(|kind| kind.matches(key))
    }
}
