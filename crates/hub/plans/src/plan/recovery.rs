//! The end of a recovery: its changes on clusters, and the clusters that it would roll back.

use std::{
    collections::{BTreeMap, BTreeSet},
    io, mem,
};

use kogge_flux::{
    Git,
    preview::{self, Preview},
};
use kogge_model::ObjectKey;
use kogge_plan::{Action, Change, Plan, Remark};
use kogge_stages::{
    fleet::flux_context,
    rollout::{Comparison, RolloutController},
};
use kogge_state::{
    HubState,
    ahead::{Ahead, Marks},
    kinds::cluster_key,
};
use tokio::runtime::Handle;

use super::{PlanError, approval, charts, live, reader::Reader, remarks};
use crate::sandbox::{Sandbox, place::Placer, render};

/// The parent of each object of an instance, by its cluster and its key.
type Parents = BTreeMap<(String, ObjectKey), ObjectKey>;

/// Ends the recovery in the copy, and compares its works and instances with the clusters.
pub(super) async fn describe(
    reader: &Reader,
    runtime: &Handle,
    git: Git,
    sandbox: &mut Sandbox,
    plan: &mut Plan,
) -> Result<Marks, PlanError> {
    let copy = &reader.copy;
    let instances = runtime.spawn(preview::after_recovery(flux_context(&reader.live), git));
    let mut placer = Placer::new(sandbox);
    approval::recover(sandbox, &mut placer, plan).await?;
    remarks::add_unplaced(reader, sandbox, plan);
    render::render(sandbox).await?;
    for rollout in copy.hub.rollouts.all() {
        copy.desire_checks(&rollout.key);
    }
    let clusters = copy.policies.clusters();
    let works = clusters.iter().map(|it| (it.name.clone(), copy.hub.works.of_cluster(&it.name)));
    let mut read = live::describe(reader, runtime, works.collect(), plan).await;
    let instances = instances.await.map_err(io::Error::from)??;
    plan.incomplete |= instances.is_cut_short;
    if plan.incomplete {
        read.clear();
    }
    let compared = read
        .into_iter()
        .map(|(name, live)| (name.clone(), comparison(&name, live, plan, &instances)));
    let marks = marks(copy, &compared.collect());
    let of_instances = instances.differences.iter();
    let parents: Parents = of_instances
        .map(|it| ((it.origin.cluster.clone(), it.key.clone()), it.origin.root.clone()))
        .collect();
    charts::describe(reader, instances, plan);
    suspend(&marks, &parents, plan);
    Ok(marks)
}

pub(super) fn marks(state: &HubState, compared: &BTreeMap<String, Comparison>) -> Marks {
    let HubState { hub, policies, reports } = state.clone();
    RolloutController::new(hub, policies, reports).clusters_ahead(compared)
}

/// Warns that the preview of a rollout's step cannot know the objects of a release that the hub has lost.
pub(super) fn add_lost_releases(live: &HubState, rollouts: &[ObjectKey], plan: &mut Plan) {
    let message = "it may run a release that the hub has lost, and this list compares with the backup; \
        so it may have some of these changes already, and also loses the objects that only the lost \
        release has, unless they hold data";
    for cluster in live.policies.clusters().iter() {
        let mark = Ahead::stored(&live.hub, &cluster.name).unwrap_or_default();
        if rollouts.iter().any(|it| mark.waits_for(it)) {
            plan.warnings.push(Remark::new(&cluster_key(&cluster.name), message));
        }
    }
}

/// `plan` has only the changes of templates. Another number of replicas is no sign of a newer release,
/// and neither is an object that the empty replacement of a cluster lacks.
fn comparison(
    cluster: &str,
    live: BTreeSet<ObjectKey>,
    plan: &Plan,
    instances: &Preview,
) -> Comparison {
    let is_in_use = !live.is_empty() || instances.clusters_in_use.contains(cluster);
    let mut found = Comparison { live, ..Comparison::default() };
    let groups = plan.clusters.iter().filter(|group| group.names.iter().any(|it| it == cluster));
    for Change { action, object, fields, .. } in groups.flat_map(|it| &it.changes) {
        if *action == Action::Delete || fields.iter().any(|it| it.path != "spec.replicas") {
            found.differing.insert(object.clone());
        } else if *action == Action::Create && is_in_use {
            found.missing.insert(object.clone());
        }
    }
    for it in instances.differences.iter().filter(|it| it.origin.cluster == cluster) {
        let [running, _] = &it.versions;
        if running.is_some() {
            found.differing.insert(it.origin.root.clone());
        } else if is_in_use {
            found.doubtful.insert(it.origin.root.clone());
        }
    }
    let failed = instances.obstacles.iter().filter(|(origin, _)| origin.cluster == cluster);
    found.doubtful.extend(failed.map(|(origin, _)| origin.root.clone()));
    found
}

/// The changes stay in the list, since a user who removes the mark gets them.
fn suspend(marks: &Marks, parents: &Parents, plan: &mut Plan) {
    for group in mem::take(&mut plan.clusters) {
        for name in &group.names {
            let is_held = |object: &ObjectKey| {
                let parent = parents.get(&(name.clone(), object.clone()));
                marks.get(name).is_some_and(|it| it.holds(parent.unwrap_or(object)))
            };
            let changes = group
                .changes
                .iter()
                .map(|it| Change { suspended: is_held(&it.object), ..it.clone() });
            plan.add_cluster(name, changes.collect());
        }
    }
    let remarks =
        marks.iter().map(|(name, it)| Remark::new(&cluster_key(name), it.message(name).text));
    plan.warnings.extend(remarks);
}
