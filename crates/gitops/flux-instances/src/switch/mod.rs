//! Hands the running objects of a Kustomization or a HelmRelease from its templates to instances.
//!
//! The owner does not run meanwhile. `status.switch` records each phase, so a restart goes on:
//! 1. `Marking`: the agents mark each copy as preserved, and the rollout stores the owner as it runs. Until then the
//!    switch can still be given up.
//! 2. `Claiming`: the instances' field manager gets the fields, and the clusters get Helm's records.
//! 3. `Releasing`: the agents let the copies go. Only then does the hub delete the templates.
//!
//! Reading order: `survey` with `probe` finds the obstacles, this file takes the steps, and `cluster` has their requests.

mod cluster;
mod probe;
mod survey;

use std::time::Duration;

use kogge_api::{
    Condition, ConditionStatus, Message, condition,
    flux::{
        KeptRelease, ReleaseSnapshot, Switch,
        SwitchPhase::{Claiming, Marking, Releasing},
    },
    kind::HELM_CHART,
    reason, set_condition,
};
use kogge_client::{Client, DeleteOptions, Error};
use kogge_engine::{cache::Cache, events::Event, runner::Requeue};
use kogge_flux_core::{context::Fleet, live, stages};
use kogge_model::{ObjectKey, command, object, shell::Command, well_known::SWITCH_TO_INSTANCES};
use kogge_owners::{lineage::release_of, owner::Owner, switch::objects};
use kogge_sync::{
    canonical,
    gate::{self, Change},
    inventory::Id,
};
use serde::Deserialize as _;
use serde_json::{Value, json};

pub use self::{
    cluster::helm_records,
    survey::{Survey, selector, templates},
};
use super::{Parents, status::BY_POLICY};

const SWITCHING: &str = "Switching";
const SWITCH_REFUSED: &str = "SwitchRefused";

const CHECK: Duration = Duration::from_secs(1);
/// The time in which the agents must mark their copies. The owner follows no commit meanwhile.
const MARKING_TIME: Duration = Duration::from_mins(1);

/// The command that starts a switch.
pub fn command(owner: &ObjectKey) -> Command {
    command!("kogge switch {}/{} -n {}", owner.kind.to_lowercase(), owner.name, owner.namespace)
}

/// Whether the spec, the source and the overrides of an owner are those with which its switch has begun.
pub fn is_as_requested(fleet: &dyn Fleet, cache: &Cache, owner: &Value) -> bool {
    let owner = Owner::of(owner.clone());
    owner.status.switch.as_ref().is_some_and(|it| it.inputs == inputs(fleet, cache, &owner))
}

fn inputs(fleet: &dyn Fleet, cache: &Cache, owner: &Owner) -> String {
    let source = owner.source().and_then(|it| cache.unmanaged(&it)).unwrap_or_default();
    let overrides = format!("{:?}", fleet.overrides(&owner.key));
    let all =
        json!([stages::content(&owner.stored), source["status"]["artifact"]["digest"], overrides]);
    canonical::hash(&canonical::bytes(&all))
}

/// `chart` is the digest of the chart that the owner has run.
fn kept_release(owner: &Owner, survey: &Survey, chart: Option<String>) -> Option<KeptRelease> {
    let latest = owner.stored.pointer("/status/history/0").filter(|_| owner.is_release())?;
    let ReleaseSnapshot { version, digest, chart_version, .. } =
        ReleaseSnapshot::deserialize(latest).ok()?;
    Some(KeptRelease {
        version,
        digest,
        chart_version,
        overridden_on: survey.overridden_on.iter().cloned().collect(),
        chart_digest: chart.filter(|_| !survey.needs_upgrade()).unwrap_or_default(),
    })
}

impl Parents {
    /// Takes the next step of a switch. `None` if none runs, and nobody has asked for one.
    pub(super) async fn switch(&self, stored: &Value) -> Result<Option<Requeue>, Error> {
        let is_asked = object::annotation(stored, SWITCH_TO_INSTANCES).is_some();
        if !is_asked && stored["status"]["switch"].is_null() {
            return Ok(None);
        }
        let owner = Owner::of(stored.clone());
        let running = owner.status.switch.as_ref();
        if !is_asked {
            let Some(switch) = running else { return Ok(None) };
            return self.step(&owner, switch).await.map(|pause| Some(Some(pause)));
        }
        let runs_for_fleet = kogge_flux_core::parents::has_results(stored) && !owner.is_deleting();
        if running.is_none()
            && runs_for_fleet
            && owner.annotation(SWITCH_TO_INSTANCES) == Some("true")
        {
            self.start(&owner).await?;
        }
        // A refused request must not start a switch later, when its plan is no longer true.
        self.merge(&owner.key, &json!({"metadata": {"annotations": {SWITCH_TO_INSTANCES: null}}}))
            .await?;
        Ok(Some(Some(Duration::ZERO)))
    }

    async fn start(&self, owner: &Owner) -> Result<(), Error> {
        let hub = &self.hub;
        let Some(policy) = hub.fleet.instance_policy(&owner.stored) else {
            return self.refuse(owner, "no policy names it").await;
        };
        // The source may change while the survey asks the clusters.
        let inputs = inputs(&*hub.fleet, &hub.cache, owner);
        let chart = stages::source_digest(&hub.cache, &owner.stored);
        let survey = self.survey(owner, &policy).await;
        let unstaged = survey.missing_rollout.iter().map(|it| format!("{it} does not select it"));
        if let Some(why) = survey.obstacles.iter().cloned().chain(unstaged).next() {
            return self.refuse(owner, &why).await;
        }
        let switch = Switch {
            phase: Marking,
            start_time: (hub.now)(),
            objects: survey.objects.iter().map(|it| Id::of_key(it).to_string()).collect(),
            inputs: if survey.are_clusters_ahead { String::new() } else { inputs },
            release: kept_release(owner, &survey, chart),
            clusters: survey.clusters.into_iter().collect(),
        };
        self.report_step(owner, &switch, "has begun").await
    }

    /// Returns the time until the next step.
    async fn step(&self, owner: &Owner, switch: &Switch) -> Result<Duration, Error> {
        let is_late = switch.start_time + MARKING_TIME < (self.hub.now)();
        let waits = match self.on_clusters(owner, switch).await {
            Ok(()) if switch.phase == Releasing => self.delete_templates(owner, switch).await?,
            Ok(()) if switch.phase == Marking => self.awaited_rollout(owner, switch),
            done => done.err(),
        };
        let is_too_new = || {
            self.awaited_rollout(owner, switch).is_some()
                && !is_as_requested(&*self.hub.fleet, &self.hub.cache, &owner.stored)
        };
        let next = |phase| Switch { phase, ..switch.clone() };
        let written = match (switch.phase, &waits) {
            (Marking, _) if owner.is_deleting() => self.refuse(owner, "it was deleted").await,
            (Marking, _) if is_too_new() => {
                self.refuse(owner, "it has changed since the request").await
            }
            (Marking, Some(why)) if is_late => self.refuse(owner, why).await,
            (_, Some(why)) => self.report_step(owner, switch, &format!("waits: {why}")).await,
            (Marking, None) => self.report_step(owner, &next(Claiming), "claims the objects").await,
            (Claiming, None) => {
                self.report_step(owner, &next(Releasing), "waits for the agents").await
            }
            (Releasing, None) => self.finish(owner).await,
        };
        written?;
        Ok(if waits.is_some() { CHECK } else { Duration::ZERO })
    }

    /// The reason to wait, unless the revision of each cluster has the owner. The cluster would get no instance.
    fn awaited_rollout(&self, owner: &Owner, switch: &Switch) -> Option<String> {
        let fleet = &*self.hub.fleet;
        let clusters = fleet.clusters();
        let mut own = clusters
            .iter()
            .filter(|it| !switch.inputs.is_empty() && switch.clusters.contains(&it.name));
        own.find_map(|cluster| {
            let staged = fleet.staged(&owner.stored, cluster).filter(|it| it.parent.is_none())?;
            Some(format!("on {}: {}", cluster.name, staged.wait?.message().text))
        })
    }

    /// Returns the reason to wait, unless all templates are gone.
    async fn delete_templates(
        &self,
        owner: &Owner,
        switch: &Switch,
    ) -> Result<Option<String>, Error> {
        let hub = &self.hub;
        // A stage would apply a deleted template again.
        if let Some(key) = objects(switch).find(|it| hub.fleet.is_in_stages(it)) {
            let closed = switch.clusters.iter().find_map(|cluster| {
                let wait = gate::decide(&hub.fleet.standing(cluster).about_all(), Change::Version)
                    .err()?;
                Some(format!("on {cluster}: {}", wait.message().text))
            });
            return Ok(closed.or_else(|| Some(format!("a rollout still has {key}"))));
        }
        let mut present: Vec<ObjectKey> =
            objects(switch).filter(|it| hub.cache.get(it).is_some()).collect();
        present.sort_by_key(ObjectKey::is_definition);
        let client = cluster::on_hub(hub, owner);
        for key in &present {
            self.delete_on_hub(&client, key).await?;
        }
        Ok(present.first().map(|key| format!("the hub still has {key}")))
    }

    async fn delete_on_hub(&self, client: &Client, key: &ObjectKey) -> Result<(), Error> {
        let resource = self.hub.client.resource_of_kind(&key.group, &key.kind).await?;
        let options = DeleteOptions::default();
        match client.delete(&resource, &key.namespace, &key.name, &options).await {
            Err(error) if error.is_not_found() => Ok(()),
            deleted => deleted,
        }
    }

    /// Makes the owner a parent.
    async fn finish(&self, owner: &Owner) -> Result<(), Error> {
        let hub = &self.hub;
        let is_own_chart = |key: &ObjectKey| {
            HELM_CHART.matches(key)
                && !owner.stored["spec"]["chart"].is_null()
                && hub.cache.value(key).and_then(|it| release_of(&it)).as_ref() == Some(&owner.key)
        };
        if let Some(chart) = stages::source_keys(&owner.stored).into_iter().find(is_own_chart) {
            self.delete_on_hub(hub.client.checked(), &chart).await?;
        }
        for record in helm_records(hub, owner).await? {
            self.delete_on_hub(
                &cluster::on_hub(hub, owner),
                &ObjectKey::new("", "Secret", object::namespace(&record), object::name(&record)),
            )
            .await?;
        }
        hub.creations.release(&owner.key);
        let message = "its objects have passed to instances";
        let mut conditions = Vec::new();
        for new in [
            Condition::new(condition::INSTANCES, true, BY_POLICY, message),
            Condition::new(
                condition::READY,
                ConditionStatus::Unknown,
                reason::PROGRESSING,
                message,
            ),
        ] {
            set_condition(&mut conditions, new, (hub.now)());
        }
        live::write_status(hub, &owner.key, json!({"conditions": conditions})).await?;
        let is_deleted = owner.is_deleting();
        let message = if is_deleted {
            "it was deleted during its switch, so its objects stay on the clusters"
        } else {
            message
        };
        hub.events.record(Event::about(&owner.stored, is_deleted, SWITCHING, message.to_owned()));
        Ok(())
    }

    async fn report_step(&self, owner: &Owner, switch: &Switch, text: &str) -> Result<(), Error> {
        let state = Condition::new(
            condition::INSTANCES,
            false,
            SWITCHING,
            format!("the switch to instances {text}"),
        );
        self.write_switch(owner, Some(switch), state).await
    }

    async fn refuse(&self, owner: &Owner, why: &str) -> Result<(), Error> {
        let message = Message::from(format!("it stays with templates, since {why}"))
            .to("try again", command(&owner.key));
        self.hub.events.record(Event::about(
            &owner.stored,
            true,
            SWITCH_REFUSED,
            message.text.clone(),
        ));
        let state = Condition::new(condition::INSTANCES, false, SWITCH_REFUSED, message);
        self.write_switch(owner, None, state).await
    }

    async fn write_switch(
        &self,
        owner: &Owner,
        switch: Option<&Switch>,
        state: Condition,
    ) -> Result<(), Error> {
        let mut conditions = owner.status.conditions.clone();
        set_condition(&mut conditions, state, (self.hub.now)());
        let status = json!({"conditions": conditions, "switch": switch});
        if let Some(written) =
            self.hub.patch_status(&self.kind.api_version(), &owner.key, &status).await?
        {
            self.hub.revisions.reached(&written).await;
        }
        Ok(())
    }
}
