//! Applies a plan: writes its status, and performs its action or starts Helm for it.

use std::sync::Arc;

use kogge_api::{
    Message,
    flux::{InstanceStage, RequestCause},
    reason,
};
use kogge_engine::runner::Requeue;
use kogge_flux_core::{
    destination::{Admitted, Destination},
    rules::{HealthRules, Observed},
};
use kogge_flux_removal::request;
use kogge_model::{ObjectKey, Resource, object};
use kogge_release::{
    Action, Carried, Finished, Obstacle, Plan, Storage, Stored, Wanted, crds,
    helm::{self, Activity, Job, Judge, Program, Readiness},
    next_check, origin_labels,
};
use kogge_sync::{gate::Change, health::State};
use serde_json::Value;

use super::{
    ReleaseController, Stop, Subject, capabilities,
    chart::Origin,
    children, delivery,
    holds::Renders,
    inputs::Inputs,
    keeper::Keeper,
    objects,
    runs::LONG_QUEUE,
    slots::Ask,
    windows::{admit, change_of},
    writes::Writer,
};

const HELM_MISSING: &str = "HelmMissing";

impl ReleaseController {
    /// `inputs` is `None` for a HelmRelease that is being deleted.
    pub(super) async fn apply(
        &self,
        subject: &mut Subject,
        mut plan: Plan,
        inputs: Option<Inputs>,
        storage: &Storage,
    ) -> Result<Requeue, Stop> {
        let admitted = admit(subject, plan.action)?;
        if let Some(Action::Rollback(version)) = plan.action {
            self.check_rollback(subject, version).await?;
        }
        let program = match plan.action.filter(|it| it.needs_helm()) {
            Some(_) => {
                Some(self.runs.program().await.map_err(|it| Obstacle::new(HELM_MISSING, it))?)
            }
            None => None,
        };
        if plan.action.is_some_and(|it| it != Action::Test && it != Action::CorrectDrift) {
            let withdrawn = admitted.withdraw(&subject.key).await;
            withdrawn.map_err(|it| Obstacle::new(reason::CLUSTER_NOT_REACHABLE, it.chain()))?;
        }
        if let Some(
            action @ (Action::Install | Action::Upgrade | Action::TakeOver | Action::Uninstall),
        ) = plan.action
        {
            let owner = subject.owner();
            let mut request = request::of(&self.hub, &owner);
            if !owner.is_deleting() && (!owner.has_run() || action == Action::Uninstall) {
                request.cause = RequestCause::NewRelease;
            }
            plan.status.open_request = Some(request);
            subject.it.status.open_request.clone_from(&plan.status.open_request);
        }
        if matches!(plan.action, Some(Action::Uninstall | Action::UninstallFailed)) {
            children::write(subject, &Carried::default(), &mut plan.status).await?;
        }
        self.write(subject, &plan).await?;
        subject.it.status = plan.status;
        let Some(action) = plan.action else {
            return Ok(Some(next_check(&subject.it, plan.wait, (self.hub.now)())));
        };
        self.renders.begin(&subject.key);
        let wanted = inputs.as_ref().map(|it| it.wanted.clone()).unwrap_or_default();
        let mut done = Finished::new(action, wanted, storage);
        if let Some(program) = program {
            self.start_helm(subject, admitted, program, done, inputs, storage).await;
            return Ok(Some(LONG_QUEUE));
        }
        let result = match (action, &storage.latest, &inputs) {
            (Action::Leave, ..) => Ok(Vec::new()),
            (Action::TakeOver, Some(stored), _) => {
                self.create_missing(subject, &admitted, stored).await
            }
            (Action::CorrectDrift, Some(stored), Some(inputs)) => {
                self.drift(subject, stored, &inputs.ignored, Some(&admitted)).await
            }
            _ => {
                self.unlock(subject, &admitted).await.map(|()| Vec::new()).map_err(|it| it.chain())
            }
        };
        done.result = result.map_err(Message::from);
        self.record(subject, &done).await
    }

    async fn unlock(
        &self,
        subject: &Subject,
        admitted: &Admitted,
    ) -> Result<(), kogge_client::Error> {
        let Some(secret) = Storage::unlocked(&self.secrets(subject).await?) else { return Ok(()) };
        let secret = objects::typed(secret, &Resource::secrets());
        admitted.client().update(&Resource::secrets(), &secret).await.map(drop)
    }

    async fn start_helm(
        &self,
        subject: &Subject,
        admitted: Admitted,
        program: Program,
        done: Finished,
        inputs: Option<Inputs>,
        storage: &Storage,
    ) {
        let (origin, secrets, health) = match inputs {
            Some(it) => (Some(it.origin), it.secrets, it.health),
            None => Default::default(),
        };
        let request = kogge_apiserver::request_id::generate();
        tracing::info!(target: "kogge_hub::controllers::release::act", object = %subject.key, request = &*request, "queued a run of helm");
        let keeper =
            Keeper::new(subject, done.action, self.renders.clone(), storage.latest.as_ref()).await;
        let keeps_objects = keeper.keeps_any().await;
        let mut release = subject.it.clone();
        // Helm would wait for the end of the objects that stay.
        release.spec.uninstall.disable_wait |= keeps_objects || subject.is_approved();
        let activity = Activity::default();
        let job = Job {
            release,
            is_shared: keeper.is_shared(),
            writes: Arc::new(Writer {
                subject: subject.clone(),
                admitted: admitted.clone(),
                renders: self.renders.clone(),
            }),
            action: done.action,
            wanted: done.wanted.clone(),
            chart: Vec::new(),
            was_applied_on_server: self.was_applied_on_server(subject, done.action, storage).await,
            is_remote: subject.to.is_remote(),
            is_undo: done.action == Action::Upgrade && self.is_undo(subject, &done.wanted).await,
            is_recovering: self.hub.recovery.is_active(),
            access: self.hub.tenants.access(&subject.key.namespace),
            client: admitted.client().for_request(Some(&request)),
            judge: judge(subject, self.renders.clone(), health),
            activity: activity.clone(),
            running: storage.latest.clone().filter(|_| !subject.to.is_remote()),
            withholds: capabilities::withholds(subject),
            guard: self.renders.guard(subject, admitted, &done, storage.latest.as_ref()),
        };
        let to = subject.to.clone();
        let ask = Ask {
            release: subject.key.clone(),
            place: to.place.clone(),
            is_tenant: self.hub.tenants.is_tenant(&subject.key.namespace),
            has_failed: subject.it.status.failures > 0,
        };
        let claim = subject.claim.clone();
        let change = change_of(subject, Some(done.action));
        let renders = self.renders.clone();
        self.runs.start(ask, &subject.it, done, activity, move |rendering| async move {
            let run = async {
                // The run may have waited long for its slot.
                if let Err(wait) = to.still_admits(change) {
                    renders.stop(&claim);
                    return Err(wait.message());
                }
                let job = prepare(&to, job, origin).await?;
                Ok(helm::run(&program, &job, || drop(rendering)).await?)
            };
            let result = Box::pin(run).await;
            drop(claim);
            result.map_err(|error| error.reworded(|text| helm::shortened(&secrets.hide(text))))
        });
    }

    /// Whether an upgrade belongs to an undo. Its values may come back later than its chart, when another instance
    /// writes them. The upgrade then leads to a release that the cluster has had before.
    async fn is_undo(&self, subject: &Subject, wanted: &Wanted) -> bool {
        if subject.to.version == Change::Undo {
            return true;
        }
        let stage = InstanceStage::of_metadata(&subject.it.metadata);
        if !stage.is_some_and(|it| it.is_undo && it.has_gone_back) {
            return false;
        }
        // Helm meets the same error, and reports it.
        let secrets = self.secrets(subject).await.unwrap_or_default();
        wanted.goes_back_in(secrets.iter().filter_map(|it| Stored::decode(it).ok()).collect())
    }

    /// The method of the revision that an action builds on.
    async fn was_applied_on_server(
        &self,
        subject: &Subject,
        action: Action,
        storage: &Storage,
    ) -> bool {
        let Action::Rollback(version) = action else {
            return storage.latest.as_ref().is_some_and(|it| it.is_applied_on_server);
        };
        self.revision(subject, version)
            .await
            .ok()
            .flatten()
            .is_some_and(|it| it.is_applied_on_server)
    }

    pub(super) async fn revision(
        &self,
        subject: &Subject,
        version: i64,
    ) -> Result<Option<Stored>, kogge_client::Error> {
        let mut secrets = self.secrets(subject).await?;
        secrets.retain(|it| object::label(it, "version") == Some(&version.to_string()));
        Ok(Storage::of(&secrets).ok().and_then(|it| it.latest))
    }
}

/// Ends the wait for an object that only the gate holds. Otherwise applies `healthCheckExprs` to the
/// object and its copies on the clusters.
fn judge(subject: &Subject, renders: Renders, rules: HealthRules) -> Judge {
    let to = subject.to.clone();
    let release = subject.key.clone();
    Arc::new(move |live: &Value| {
        if delivery::is_left_to_gate(&to, &release, live) {
            renders.leave_to_gate(&release);
            return Some(Readiness::LeftToGate);
        }
        let key = Some(ObjectKey::of(live)).filter(|it| rules.covers(it))?;
        // The cache may be behind the watch.
        let copies = Observed::of(&to, &key).map(|it| it.copies).unwrap_or_default();
        let health = rules.assess(&Observed { template: live.clone(), copies })?;
        Some(match health.state {
            State::Current => Readiness::Ready,
            State::Failed => Readiness::Failed(health.message),
            _ => Readiness::InProgress(health.message),
        })
    })
}

/// Adds the chart to an install or an upgrade, and applies its CustomResourceDefinitions.
async fn prepare(to: &Destination, mut job: Job, origin: Option<Origin>) -> Result<Job, Message> {
    let (options, origin) = match (job.action, origin) {
        (Action::Install, Some(origin)) => (&job.release.spec.install, origin),
        (Action::Upgrade, Some(origin)) => (&job.release.spec.upgrade, origin),
        _ => return Ok(job),
    };
    let policy = crds::Policy::of(options);
    job.chart = origin.archive().await.map_err(|why| why.after("could not load the chart: "))?;
    if policy == crds::Policy::Skip {
        return Ok(job);
    }
    let search = tokio::task::spawn_blocking(|| {
        let found = crds::of(&job.chart, &job.wanted.values, &origin_labels(&job.release));
        (job, found)
    });
    let (job, found) = search.await.map_err(|it| it.to_string())?;
    let found = found?;
    to.tenant_refusal(&found).map_or(Ok(()), Err)?;
    let applied = objects::apply_definitions(to, &job.client, found, policy).await;
    applied.map_err(|it| format!("failed to apply CustomResourceDefinitions: {}", it.chain()))?;
    Ok(job)
}
