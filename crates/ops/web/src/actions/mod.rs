//! The writes that the console offers. Each has a page that shows its effect and asks to confirm.
//!
//! Reading order: this file (actions and their rights), `plan` (an action as data), `confirm` (its
//! page and its execution). `scale`, `relocate`, `rollout`, `git`, `undo`, `drain`, `edit` and `backup` create
//! the plans, the first two with `placement`.

mod backup;
mod confirm;
mod drain;
mod edit;
mod git;
mod placement;
mod plan;
mod relocate;
mod rollout;
mod scale;
mod undo;

use kogge_api::kind;
use kogge_model::ObjectKey;
use maud::{Markup, html};

pub use self::confirm::{Submitted, page, submit};
use self::plan::{Plan, Request};
use crate::{
    data::{Rights, Visit},
    kinds,
    problem::Result,
};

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
    Undo,
    Drain,
    Uncordon,
    BackUp,
    Restore,
    Edit,
}

impl Action {
    const ALL: [Self; 14] = [
        Self::Scale,
        Self::Restart,
        Self::RollBack,
        Self::Move,
        Self::Sync,
        Self::Suspend,
        Self::Resume,
        Self::Approve,
        Self::Undo,
        Self::Drain,
        Self::Uncordon,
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
            Self::Undo => kind::ROLLOUT.matches(key) || kind::CLUSTER_ROLLOUT.matches(key),
            Self::Drain | Self::Uncordon => kind::CLUSTER.matches(key),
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

    pub async fn is_allowed(self, visit: &Visit, key: &ObjectKey) -> Result<bool> {
        if !self.applies_to(key) {
            return Ok(false);
        }
        let resource = visit.resource(key).await?;
        let name = key.name.as_str();
        let suffice = |rights: &Rights| {
            let allow = |verbs: &[&str], resource, target: &str| {
                verbs.iter().all(|it| rights.allow(it, &resource, target))
            };
            let may_patch = |target: &str| allow(&["get", "patch"], resource.clone(), target);
            match self {
                Self::Scale => may_patch(&format!("{name}/scale")),
                Self::RollBack => {
                    may_patch(name) && allow(&["list"], rollout::revisions_of(key), "")
                }
                Self::Move => {
                    allow(&["get", "create", "patch"], kind::POLICY.resource(), "")
                        && allow(&["get", "list"], kind::BINDING.resource(), "")
                }
                Self::BackUp => {
                    allow(&["get"], resource.clone(), name)
                        && allow(&["create"], kind::BACKUP.resource(), "")
                }
                Self::Restore => {
                    allow(&["get"], resource.clone(), name)
                        && allow(&["create"], kinds::velero("Restore"), "")
                }
                _ => may_patch(name),
            }
        };
        // Rights in the whole fleet save a review for each namespace of a table.
        Ok(suffice(&*visit.rights("").await?) || suffice(&*visit.rights(&key.namespace).await?))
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
            Self::Approve => git::approve(request).await,
            Self::Undo => undo::plan(request).await,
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
            a.button href=(visit.action(&it.name(), key, "")) { (it.label()) }
        }
    })
}
