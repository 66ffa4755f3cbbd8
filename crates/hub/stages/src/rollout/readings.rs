//! Reads the state of the current stage's checks from the clusters' reports.

use std::collections::BTreeMap;

use kogge_agent::link::Outcome;
use kogge_api::{
    rollout::{CheckResult, CheckStatus},
    work::BindingSpec,
};
use kogge_flux::stages;
use kogge_model::text::shorten;
use kogge_placement::{
    Cluster,
    verification::{self, Reading},
};
use kogge_state::{checks::Check, rollouts::Rollout};

use super::{RolloutController, observed::ObservedCheck};
use crate::rating::Gate;

const LONGEST_MESSAGE: usize = 300;

impl RolloutController {
    /// `clusters` are those of the stage, and `rated` has the ones with the newest revision.
    pub(super) fn read_checks(
        &self,
        rollout: &Rollout,
        clusters: &[&Cluster],
        rated: &BTreeMap<String, Gate>,
    ) -> Vec<ObservedCheck> {
        if rollout.check_definitions().next().is_none() {
            return Vec::new();
        }
        let fleet = self.state();
        let workloads = self.workloads(rollout);
        let has_left = |name: &str| {
            workloads
                .iter()
                .flat_map(|it| &it.graceful_eviction_tasks)
                .any(|it| it.from_cluster == name)
        };
        let has_pods = |name: &str| {
            workloads.is_empty()
                || workloads.iter().any(|it| it.is_placed_on(name))
                || rollout.objects().any(|it| stages::has_instance(&self.hub.cache, it, name))
        };
        // A check of a cluster without the workloads would fail a good revision. Other clusters decide
        // then, and without any the stage has no verdict.
        let is_testable = |name: &str| has_pods(name) && !has_left(name);
        let has_others = clusters.iter().any(|it| is_testable(&it.name));
        let mut all = Vec::new();
        for cluster in
            clusters.iter().filter(|it| is_testable(&it.name) || has_left(&it.name) && !has_others)
        {
            let Some(gate) = rated.get(&cluster.name) else { continue };
            for check in fleet.checks(rollout, cluster) {
                let Reading { result, message } = if has_others {
                    self.read_check(&check, cluster)
                } else {
                    Reading::new(CheckResult::Error, "workloads have moved off this cluster")
                };
                let message = shorten(&message, LONGEST_MESSAGE);
                let status = CheckStatus { result, message, ..check.status };
                all.push(ObservedCheck { status, may_start: gate.rating.is_healthy() });
            }
        }
        all
    }

    /// The bindings of the newest revision's templates with replicas.
    fn workloads(&self, rollout: &Rollout) -> Vec<BindingSpec> {
        let keys =
            rollout.revision(rollout.status.revision).into_iter().flat_map(|it| it.objects.keys());
        keys.filter_map(|it| Some(self.hub.cache.binding(it)?.spec))
            .filter(|it| it.replicas.is_some())
            .collect()
    }

    fn read_check(&self, check: &Check, cluster: &Cluster) -> Reading {
        if let Err(why) = &check.work {
            return Reading::new(CheckResult::Error, why);
        }
        let waits = |why: &str| Reading::new(CheckResult::Running, why);
        let key = check.status.key();
        let report = self.reports.object_on(&key, &cluster.name).unwrap_or_default();
        let reading = verification::read(&key, &report.status.unwrap_or_default());
        match report.outcome {
            _ if !cluster.ready => waits("the cluster is not ready"),
            None => waits("no report yet"),
            Some(Outcome::Conflict(why) | Outcome::Failed(why)) => waits(&why),
            Some(Outcome::Applied) if reading.result == CheckResult::Running => {
                report.fault.map_or(reading, |it| waits(&it.message))
            }
            Some(Outcome::Applied) => reading,
        }
    }
}
