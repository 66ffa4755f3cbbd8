//! The writes that the console offers. Each has a page that shows its effect and asks to confirm.
//!
//! Reading order: this file (the actions), `rights` (the rights that each needs), `plan` (an action
//! as data), `confirm` (its page and its execution). The other modules create the plans, and
//! `placement` helps `scale` and `relocate`.

mod backup;
mod confirm;
mod drain;
mod edit;
mod freeze;
mod git;
mod placement;
mod plan;
mod relocate;
mod rights;
mod rollout;
mod scale;
mod stages;

use kogge_api::{kind, rollout::RolloutRequest};
use kogge_model::ObjectKey;
use maud::{Markup, html};

use self::plan::{Plan, Request};
pub use self::{
    confirm::{Submitted, page, submit},
    stages::{approval, changes},
};
use crate::{data::Visit, kinds, problem::Result};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Scale,
    Restart,
    RollBack,
    Move,
    Sync,
    Suspend,
    Resume,
    Approve,
    Promote,
    Retry,
    Undo,
    Cordon,
    Drain,
    Uncordon,
    Freeze,
    Unfreeze,
    BackUp,
    Restore,
    Edit,
}

impl Action {
    const ALL: [Self; 19] = [
        Self::Scale,
        Self::Restart,
        Self::RollBack,
        Self::Move,
        Self::Sync,
        Self::Suspend,
        Self::Resume,
        Self::Approve,
        Self::Promote,
        Self::Retry,
        Self::Undo,
        Self::Cordon,
        Self::Drain,
        Self::Uncordon,
        Self::Freeze,
        Self::Unfreeze,
        Self::BackUp,
        Self::Restore,
        Self::Edit,
    ];

    /// The name in URLs.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    fn label(self) -> String {
        match self {
            Self::RollBack => "Roll back".to_owned(),
            Self::BackUp => "Back up".to_owned(),
            Self::Sync => "Sync now".to_owned(),
            _ => format!("{self:?}"),
        }
    }

    fn applies_to(self, key: &ObjectKey) -> bool {
        let is_app = |names: &[&str]| names.iter().any(|it| kinds::is(key, &kinds::apps(it)));
        match self {
            Self::Scale => is_app(&["Deployment", "StatefulSet"]),
            Self::Restart | Self::RollBack => is_app(&["Deployment", "StatefulSet", "DaemonSet"]),
            // A Job or a Pod would run again on its new cluster.
            Self::Move => kinds::is_workload(key) && !matches!(&*key.kind, "Job" | "Pod"),
            Self::Sync | Self::Suspend | Self::Resume => kinds::is_synced(key),
            Self::Promote | Self::Retry | Self::Undo => kinds::is_rollout(key),
            Self::Cordon | Self::Drain | Self::Uncordon | Self::Freeze | Self::Unfreeze => {
                kind::CLUSTER.matches(key)
            }
            Self::BackUp => key.group == kind::BACKUP.group && key.kind == "BackupStorageLocation",
            Self::Restore => kind::BACKUP.matches(key),
            // No page shows the values of a Secret.
            Self::Edit => !kinds::is(key, &kogge_model::Resource::secrets()),
            Self::Approve => {
                use kind::{CLUSTER, CLUSTER_ROLLOUT, FEDERATION, KUSTOMIZATION, ROLLOUT};
                [KUSTOMIZATION, CLUSTER, FEDERATION, ROLLOUT, CLUSTER_ROLLOUT]
                    .iter()
                    .any(|it| it.matches(key))
            }
        }
    }

    async fn plan(self, request: &Request<'_>) -> Result<Plan> {
        match self {
            Self::Scale => scale::plan(request).await,
            Self::Restart => rollout::restart(request).await,
            Self::RollBack => rollout::roll_back(request).await,
            Self::Move => relocate::plan(request).await,
            Self::Sync => git::sync(request).await,
            Self::Suspend => Ok(git::suspend(request, true)),
            Self::Resume => Ok(git::suspend(request, false)),
            Self::Approve if kinds::is_rollout(request.key) => {
                stages::plan(request, RolloutRequest::Approve).await
            }
            Self::Approve => git::approve(request).await,
            Self::Promote => stages::plan(request, RolloutRequest::Promote).await,
            Self::Retry => stages::plan(request, RolloutRequest::Retry).await,
            Self::Undo => stages::plan(request, RolloutRequest::Undo).await,
            Self::Cordon => drain::cordon(request),
            Self::Freeze => freeze::freeze(request),
            Self::Unfreeze => freeze::unfreeze(request),
            Self::Drain => drain::drain(request).await,
            Self::Uncordon => drain::uncordon(request),
            Self::Edit => Ok(edit::plan(request)),
            Self::BackUp => backup::back_up(request).await,
            Self::Restore => backup::restore(request).await,
        }
    }
}

/// Links to those of the actions that the object has and the user may perform.
pub async fn buttons(visit: &Visit, key: &ObjectKey, actions: &[Action]) -> Result<Markup> {
    let mut allowed = Vec::new();
    for it in actions {
        if it.is_allowed(visit, key).await? {
            allowed.push(it);
        }
    }
    Ok(html! {
        @for it in allowed {
            a.button.primary[*it == Action::Approve] href=(visit.action(&it.name(), key, "")) { (it.label()) }
        }
    })
}
