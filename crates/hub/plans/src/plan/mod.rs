//! Computes the effect of a change on each cluster, by making the change in a copy of the hub.
//!
//! The copy runs the hub's own API server, admission and controllers, so a plan has no rules of its
//! own. It has no agents, writes no events, and ends with the plan.
//!
//! Reading order: `files`, `git` and `approval` make the change in a [`Sandbox`], which places and
//! renders it, with `charts`. `compare`, `live`, `stages` and `remarks` describe the result, as far as
//! `reader` allows, and without the releases in `waiting`. `loss` needs no copy, since it calls only the planners. `recovery` compares a
//! restored hub with its clusters, and `switch` the copies of templates with the instances that replace them.
//! `acceptance` ends the read-only mode of a cluster.

mod acceptance;
mod approval;
mod charts;
mod compare;
mod files;
mod git;
mod live;
pub mod loss;
mod reader;
mod recovery;
mod remarks;
mod stages;
mod switch;
mod waiting;

use std::{collections::BTreeMap, io, time::Duration};

use kogge_api::rollout::RolloutRequest;
use kogge_apiserver::User;
use kogge_flux::{Git, Versions};
use kogge_model::well_known::APPROVE_DELETIONS;
use kogge_plan::{Action, Plan, Request};
use kogge_state::{HubState, ahead::Marks, kinds::is_cluster, rollouts::is_rollout};
use serde_json::value::RawValue;
use tokio::runtime::Handle;

use self::{acceptance::Acceptance, git::GitSync, reader::Reader, waiting::Waiting};
use crate::sandbox::{Sandbox, place::Placer, render};

/// An object of a request as JSON text, which is far smaller than its parsed form.
pub type RawObject = Box<RawValue>;

const TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    #[error("{0}")]
    Forbidden(String),
    #[error("{0}")]
    Invalid(String),
    #[error("the plan took longer than {} s", TIMEOUT.as_secs())]
    Timeout,
    #[error("could not copy the hub's store")]
    Store(#[from] kogge_store::HistoryError),
    #[error("could not start a copy of the hub")]
    Start(#[from] io::Error),
    #[error("a controller failed in the copy of the hub")]
    Controller(#[from] kogge_client::Error),
}

/// Blocks. The copy has a runtime of its own on this thread, so it delays no task of the hub.
pub fn compute(
    live: &HubState,
    git: &Git,
    user: &User,
    request: Request<RawObject>,
) -> Result<Plan, PlanError> {
    let (copy, _directory) = git.fork()?;
    on_own_runtime(run(live, Handle::current(), [git.clone(), copy], user, request))
}

/// The clusters that the end of a recovery would roll back. Blocks like [`compute`].
pub fn clusters_ahead(live: &HubState, git: &Git, user: &User) -> Marks {
    let runtime = Handle::current();
    let compared = on_own_runtime(async {
        let mut sandbox = Sandbox::copy(live).await?;
        let reader = Reader { live: live.clone(), copy: sandbox.state.clone(), user: user.clone() };
        recovery::describe(&reader, &runtime, git.clone(), &mut sandbox, &mut Plan::default()).await
    });
    // Without a comparison, each cluster whose stage is behind the hub may be ahead.
    compared.unwrap_or_else(|error| {
        tracing::warn!(%error, "could not compare the clusters with the restored hub");
        recovery::marks(live, &BTreeMap::new())
    })
}

fn on_own_runtime<T>(work: impl Future<Output = Result<T, PlanError>>) -> Result<T, PlanError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    let work = Box::pin(work);
    let result = runtime.block_on(async { tokio::time::timeout(TIMEOUT, work).await });
    runtime.shutdown_background();
    result.map_err(|_| PlanError::Timeout)?
}

async fn run(
    live: &HubState,
    runtime: Handle,
    git: [Git; 2],
    user: &User,
    request: Request<RawObject>,
) -> Result<Plan, PlanError> {
    if matches!(request, Request::Loss(_) | Request::Drain(_) | Request::Resilience) {
        return loss::plan(live, user, &request).await;
    }
    if let Request::Switch(owner) = &request {
        let reader = Reader { live: live.clone(), copy: live.clone(), user: user.clone() };
        let [git, _] = git;
        return switch::plan(&reader, &runtime, git, owner).await;
    }
    let mut sandbox = Sandbox::copy(live).await?;
    let reader = Reader { live: live.clone(), copy: sandbox.state.clone(), user: user.clone() };
    let mut placer = Placer::new(&sandbox);
    let mut sync = GitSync::new(&reader, git.clone());
    let mut plan = Plan::default();
    let is_approval = matches!(request, Request::Approval(_));
    let mut rollouts = match &request {
        Request::Approval(it) => it.objects.clone(),
        _ => Vec::new(),
    };
    rollouts.retain(|key| is_rollout(&key.group, &key.kind));
    let steps_rollout = !rollouts.is_empty();
    let is_undo = matches!(&request, Request::Approval(it) if it.annotation == RolloutRequest::Undo.annotation());
    let mut accepted = None;
    match request {
        Request::Acceptance(name) => {
            accepted = Some(Acceptance::make(&reader, &mut sandbox, name).await?);
        }
        Request::Files(it) => files::apply(&mut sandbox, &mut placer, user, it, &mut plan).await?,
        Request::Revision(it) => sync.fetch(&mut sandbox, &it, &mut plan).await?,
        Request::Approval(it)
            if it.annotation == APPROVE_DELETIONS && it.objects.iter().all(is_cluster) =>
        {
            let name = &approval::Accepted::of(&reader, &it)?.subject.name;
            // The agent makes all other changes without an approval.
            return Ok(
                live::removals(&reader, &runtime, name, live.hub.works.of_cluster(name)).await
            );
        }
        Request::Approval(it) => {
            let it = approval::Accepted::of(&reader, &it)?;
            approval::approve(&reader, &mut sandbox, &mut placer, &it, &mut plan).await?;
        }
        Request::Loss(_) | Request::Drain(_) | Request::Resilience | Request::Switch(_) => {}
        Request::Recovery => {
            let [live_git, _] = git;
            recovery::describe(&reader, &runtime, live_git, &mut sandbox, &mut plan).await?;
            return Ok(plan);
        }
    }
    sync.settle(&mut sandbox, &mut plan).await;
    let [live_git, git] = git;
    let git = [live_git.clone(), if sync.is_trusted { git } else { git.restricted() }];
    let versions = if steps_rollout { Versions::Staged } else { Versions::Newest };
    let mut preview = charts::render(&reader, &runtime, &mut sandbox, git, versions).await?;
    placer.settle(&mut sandbox).await?;
    // A deleted namespace needs a second round, since it waits for the deletion of its bindings.
    sync.settle(&mut sandbox, &mut plan).await;
    placer.settle(&mut sandbox).await?;
    let rendered = render::render(&mut sandbox).await?;
    let waiting = match versions {
        Versions::Newest => Box::pin(Waiting::of(live, &sandbox.scope)).await?,
        Versions::Staged => Waiting::beside(live, &rollouts),
    };
    compare::describe(&reader, &sandbox, &rendered, &waiting, &mut plan);
    remarks::add_unplaced(&reader, &sandbox, &mut plan);
    if is_approval {
        // These changes are the approval itself, and the taints that follow from it.
        plan.hub.retain(|it| it.action != Action::Change);
        if steps_rollout {
            recovery::add_lost_releases(live, &rollouts, &mut plan);
            preview
                .differences
                .splice(..0, stages::describe(&reader, &live_git, &waiting, &mut plan));
            preview.retain(|root| !waiting.is_foreign(root));
        }
    } else {
        remarks::describe(&reader, &sandbox, &rendered, &mut plan);
        stages::add_undone(&reader, &preview, &mut plan);
    }
    if is_undo {
        stages::add_old_secrets(&reader, &preview, &mut plan);
    }
    plan.hub.extend(accepted.iter().flat_map(|it| it.instances(&reader, &preview)));
    let releases = std::mem::take(&mut preview.new_releases);
    charts::describe(&reader, preview, &mut plan);
    if let Some(accepted) = accepted {
        accepted.compare(&reader, &runtime, releases, &mut plan).await?;
    }
    if !is_approval {
        remarks::add_waits(&reader, &mut plan);
    }
    Ok(plan)
}
