//! The checks of a staged rollout as works.
//!
//! The works follow the rollout's status, so a restart of the hub starts nothing again. A check that
//! has ended is held: its cluster keeps the object for people to read, and never creates it again.

use std::{sync::Arc, time::Duration};

use kogge_agent::link::{Handling, Mode, Propagation, Work};
use kogge_api::rollout::{CheckResult, CheckStatus};
use kogge_model::ObjectKey;
use kogge_placement::{
    Cluster,
    stages::Stage,
    trust::{Exclusion, Requester},
    verification::{api_version, run_kind},
};
use kogge_sync::canonical;
use serde_json::Value;

use crate::{
    HubState,
    rollouts::{Rollout, revision::Version},
    templates::namespace_of,
    works::{
        DesiredObjects,
        render::{self, Variant},
    },
};

/// The part of a definition's name that its runs get. The name of a Job has at most 63 characters.
const NAME_BYTES: usize = 40;

/// The stage's timeout comes first, since its message names the fault of the pods.
const DEADLINE_MARGIN: Duration = Duration::from_secs(10);

/// A check of the newest revision on one cluster.
pub struct Check {
    /// The entry with which the check starts.
    pub status: CheckStatus,
    /// The error is the reason why the check cannot run.
    pub work: Result<Arc<Work>, String>,
}

impl HubState {
    /// The checks that a cluster's stage asks for.
    pub fn checks(&self, rollout: &Rollout, cluster: &Cluster) -> Vec<Check> {
        let Some(stage) = rollout.spec.stage_of(cluster) else { return Vec::new() };
        let stage = &rollout.spec.stages[stage];
        let verification = &stage.verification;
        let check = |definition: &ObjectKey| {
            let status = CheckStatus {
                revision: rollout.status.revision,
                cluster: cluster.name.clone(),
                kind: run_kind(definition).to_owned(),
                namespace: verification.namespace_in(&rollout.key.namespace).to_owned(),
                name: run_name(rollout, definition),
                since: (self.hub.now)(),
                ..CheckStatus::default()
            };
            let run = status.key();
            let work = match self.check_refusal(rollout, definition, &run, cluster) {
                Some(why) => Err(why),
                None => self.check_work(rollout, stage, definition, &run, cluster),
            };
            Check { status, work }
        };
        verification.definitions(&rollout.key.namespace).iter().map(check).collect()
    }

    /// A check may go only where a policy beside the rollout could place the same object.
    fn check_refusal(
        &self,
        rollout: &Rollout,
        definition: &ObjectKey,
        run: &ObjectKey,
        cluster: &Cluster,
    ) -> Option<String> {
        let own = &rollout.key.namespace;
        let requester = if own.is_empty() { Requester::Fleet } else { Requester::Namespace(own) };
        let tenants = &self.hub.tenants;
        let mut limits = tenants.limits_in(&run.namespace);
        let stored = self.stored_definition(rollout, definition);
        limits.0.extend(stored.iter().flat_map(|it| tenants.limits_without_exemption(it).0));
        match self.policies.exclusion(cluster, requester, &limits) {
            Some(Exclusion::Reserved(_)) => Some(format!(
                "namespace {own} is reserved, so only a ClusterStagedRollout runs checks there"
            )),
            Some(exclusion) => Some(exclusion.describe(&cluster.name)),
            None => limits.kind_refusal(run),
        }
    }

    /// The versions that tell which tenants have written a definition: the hub's and the revision's.
    fn stored_definition(&self, rollout: &Rollout, definition: &ObjectKey) -> Vec<Value> {
        let staged =
            rollout.revision(rollout.status.revision).and_then(|it| it.checks.get(definition));
        self.hub.cache.value(definition).into_iter().chain(staged.map(Version::object)).collect()
    }

    fn check_work(
        &self,
        rollout: &Rollout,
        stage: &Stage,
        definition: &ObjectKey,
        run: &ObjectKey,
        cluster: &Cluster,
    ) -> Result<Arc<Work>, String> {
        let stored =
            rollout.revision(rollout.status.revision).and_then(|it| it.checks.get(definition));
        // The check may have been added after the start of the revision.
        let present = || Some(self.hub.written.of(&self.hub.cache.value(definition)?));
        let found = stored.map(Version::object).or_else(present);
        let found = found.ok_or_else(|| format!("the hub has no {definition}"))?;
        let mut manifest = stage
            .verification
            .manifest(&found, run, cluster)
            .map_err(|why| format!("{definition}: {why}"))?;
        if run.kind == "Job" {
            // A Job that has run out of time stays on its cluster, but its pods must end.
            let deadline = &mut manifest["spec"]["activeDeadlineSeconds"];
            let limit = (stage.time_limit() + DEADLINE_MARGIN).as_secs();
            *deadline = deadline.as_u64().unwrap_or(limit).min(limit).into();
        }
        Ok(render::work(&manifest, Mode::Abort, Handling::default()))
    }

    /// Gives the clusters the checks in a rollout's status, and takes all others away.
    pub fn desire_checks(&self, key: &ObjectKey) {
        let mut wanted = DesiredObjects::default();
        if let Some(rollout) = self.hub.rollouts.get(key) {
            for check in &rollout.status.checks {
                wanted
                    .by_cluster
                    .entry(check.cluster.clone())
                    .or_default()
                    .extend(self.works_of(&rollout, check));
            }
        }
        self.hub.works.set(key, wanted, Some(Propagation::Background));
    }

    fn works_of(&self, rollout: &Rollout, check: &CheckStatus) -> Vec<Arc<Work>> {
        let run = check.key();
        let cluster =
            self.policies.cluster(&check.cluster).filter(|_| check.result == CheckResult::Running);
        let mut asked = cluster.iter().flat_map(|it| self.checks(rollout, it));
        let running = asked.find(|it| it.status.key() == run).and_then(|it| it.work.ok());
        let variant = Variant { suspended: running.is_none(), ..Variant::default() };
        let namespace = namespace_of(&run).map(|key| {
            let on_hub = self.hub.cache.value(&key).map(|it| self.hub.written.of(&it));
            render::namespace(&key.name, on_hub.as_ref(), &variant)
        });
        let own = running.unwrap_or_else(|| render::held(&run, api_version(&run)));
        namespace.into_iter().chain([own]).collect()
    }
}

/// A retry is a new revision, so each attempt has its own name.
fn run_name(rollout: &Rollout, definition: &ObjectKey) -> String {
    let name = &definition.name;
    let start = name[..name.floor_char_boundary(NAME_BYTES)].replace('.', "-");
    let hash = canonical::hash(format!("{} {definition}", rollout.metadata.uid).as_bytes());
    format!("{start}-{}-{}", rollout.status.revision, &hash[..8])
}
