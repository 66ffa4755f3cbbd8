//! Makes an approval in the copy, and runs the controllers that act on it. A Kustomization needs
//! only its annotation, since `git` runs it after each change.

use kogge_api::{
    approval::ApprovalKind,
    condition,
    fleet::{Cluster, Federation, Taint},
    kind::HELM_RELEASE,
    rollout::{API_VERSION, RolloutRequest},
};
use kogge_client::Error;
use kogge_controllers::{failover::FailoverController, quota::QuotaController};
use kogge_engine::{cache::Changed, runner::Controller as _};
use kogge_model::ObjectKey;
use kogge_plan::{Action, Approval, Change, Plan, Remark};
use kogge_stages::rollout::RolloutController;
use kogge_state::{
    HubState, adopt,
    context::Context,
    kinds::{LEAVING, cluster_key, is_cluster},
};
use serde_json::{Value, json};

use super::{PlanError, reader::Reader};
use crate::sandbox::{Sandbox, place::Placer};

/// An approval of existing objects of one kind, all of which the caller may read.
pub(super) struct Accepted {
    pub kind: ApprovalKind,
    /// The first object.
    pub subject: ObjectKey,
    objects: Vec<ObjectKey>,
    value: String,
}

impl Accepted {
    /// The hub writes the annotation in the copy, so a caller must not be able to choose another one.
    pub fn of(reader: &Reader, approval: &Approval) -> Result<Self, PlanError> {
        let Approval { objects, annotation, value } = approval.clone();
        for key in &objects {
            if !reader.may("get", key) {
                return Err(PlanError::Forbidden(format!("you may not get {key}")));
            }
            if reader.copy.hub.cache.get(key).is_none() {
                return Err(PlanError::Invalid(format!("{key} does not exist")));
            }
        }
        let is_alike = |first: &&ObjectKey| objects.iter().all(|it| it.kind == first.kind);
        // The copy runs no controller of releases.
        let subject = objects.first().filter(is_alike).filter(|it| !HELM_RELEASE.matches(it));
        let Some(subject) = subject.cloned() else {
            return Err(PlanError::Invalid("the request is not an approval".to_owned()));
        };
        let kind =
            ApprovalKind::of(&annotation).filter(|kind| objects.iter().all(|it| kind.fits(it)));
        let kind = kind.ok_or_else(|| {
            PlanError::Invalid(format!(
                "annotation: {annotation:?} is no approval of a {}",
                subject.kind
            ))
        })?;
        Ok(Self { kind, subject, objects, value })
    }
}

pub(super) async fn approve(
    reader: &Reader,
    sandbox: &mut Sandbox,
    placer: &mut Placer,
    approval: &Accepted,
    plan: &mut Plan,
) -> Result<(), PlanError> {
    let subject = &approval.subject;
    let hub = &reader.copy.hub;
    if matches!(approval.kind, ApprovalKind::Rollout(_)) {
        return Ok(step_rollout(reader, sandbox, subject, approval).await?);
    }
    let mut clusters = Vec::new();
    if approval.kind == ApprovalKind::Removal {
        let members = hub.cache.read::<Federation>(subject).unwrap_or_default().status.members;
        for member in members.iter().filter(|it| it.reason == condition::REMOVAL_HELD) {
            let key = cluster_key(&member.name);
            sandbox.run(taint_as_leaving(hub, &key)).await?;
            plan.hub.push(Change::new(Action::Delete, key.clone()));
            clusters.push(key.name);
        }
    } else {
        let patch =
            json!({"metadata": {"annotations": {approval.kind.annotation(): approval.value}}});
        for key in &approval.objects {
            sandbox.run(merge(hub, key, &patch)).await?;
            clusters.extend(is_cluster(key).then(|| key.name.clone()));
        }
    }
    if !clusters.is_empty() {
        evict(reader, sandbox, placer, &clusters, plan).await?;
    }
    Ok(())
}

/// Moves the templates off clusters, to the point where their old copies go.
async fn evict(
    reader: &Reader,
    sandbox: &mut Sandbox,
    placer: &mut Placer,
    clusters: &[String],
    plan: &mut Plan,
) -> Result<(), Error> {
    let HubState { hub, policies, reports } = reader.copy.clone();
    let failover = FailoverController::in_copy(hub, policies, reports);
    let evicted = sandbox.run(failover.evict(clusters)).await?;
    placer.settle(sandbox).await?;
    for template in &evicted.moved {
        sandbox.run(failover.end_tasks(template)).await?;
    }
    let staying = evicted.staying.iter().filter(|(key, _)| reader.sees_placement(key));
    plan.warnings.extend(staying.map(|(key, why)| Remark::new(key, why)));
    Ok(())
}

/// The hub itself decides the next status, since only it has the health of the stages.
async fn step_rollout(
    reader: &Reader,
    sandbox: &mut Sandbox,
    key: &ObjectKey,
    approval: &Accepted,
) -> Result<(), Error> {
    let HubState { hub, policies, reports } = reader.live.clone();
    let controller = RolloutController::new(hub, policies, reports);
    if let Some(mut status) =
        controller.status_with(key, approval.kind.annotation(), &approval.value)
    {
        // A retry gives the newest content a further number, and the copy has no Secrets for that.
        let newest = reader.live.hub.rollouts.get(key).map_or(0, |it| it.status.revision);
        status.revision = status.revision.min(newest);
        for stage in &mut status.stages {
            stage.revision = stage.revision.min(newest);
        }
        // An approval is also for the clusters of its stage that wait for their turn.
        let approved = approval.value.split_once('/').map(|(_, stage)| stage);
        let is_approval = approval.kind == ApprovalKind::Rollout(RolloutRequest::Approve);
        for stage in status.stages.iter_mut().filter(|it| is_approval && approved == Some(&it.name))
        {
            stage.waiting.clear();
        }
        sandbox.run(reader.copy.hub.patch_status(API_VERSION, key, &json!(status))).await?;
    }
    follow_stages(sandbox);
    Ok(())
}

/// Places and renders everything, as the end of a recovery does.
pub(super) async fn recover(
    sandbox: &mut Sandbox,
    placer: &mut Placer,
    plan: &mut Plan,
) -> Result<(), Error> {
    let HubState { hub, policies, reports } = sandbox.state.clone();
    let refusal = sandbox.run(hub.tenants.unrestored()).await?;
    plan.warnings.extend(refusal.map(|it| Remark::new("the recovery", it)));
    sandbox.run(adopt::accept_all(&hub)).await?;
    sandbox.scope.add_everything();
    sandbox.has_new_rules = true;
    follow_stages(sandbox);
    placer.settle(sandbox).await?;
    let quotas = policies.quotas();
    let keys: Vec<ObjectKey> = quotas.namespaces().iter().flat_map(|it| quotas.keys(it)).collect();
    let controller = QuotaController::new(hub, policies.clone(), reports);
    for key in keys {
        sandbox.run(controller.reconcile(&key)).await?;
    }
    Ok(())
}

/// Makes the copy render the revision of each stage. A revision may have deleted templates.
fn follow_stages(sandbox: &mut Sandbox) {
    let rollouts = &sandbox.state.hub.rollouts;
    let cache = &sandbox.state.hub.cache;
    rollouts.read(cache);
    for rollout in rollouts.all() {
        let deleted = rollout.objects().filter(|it| cache.get(it).is_none());
        let deleted = deleted.filter(|it| sandbox.scope.has(it));
        sandbox.log.extend(deleted.map(|it| Changed::new(it.clone(), None, None)));
    }
}

async fn taint_as_leaving(hub: &Context, key: &ObjectKey) -> Result<(), Error> {
    let cluster: Cluster = hub.cache.read(key).unwrap_or_default();
    let leaving = Taint { key: LEAVING.into(), effect: "NoExecute".into(), ..Taint::default() };
    let taints = [cluster.spec.taints, vec![leaving]].concat();
    merge(hub, key, &json!({"spec": {"taints": taints}})).await
}

async fn merge(hub: &Context, key: &ObjectKey, patch: &Value) -> Result<(), Error> {
    let resource = hub.client.resource_of_kind(&key.group, &key.kind).await?;
    hub.client.merge(&resource, &key.namespace, &key.name, None, patch).await.map(drop)
}
