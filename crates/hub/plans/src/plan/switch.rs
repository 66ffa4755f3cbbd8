//! Plans the switch of a Kustomization or a HelmRelease from templates to instances.
//!
//! `Plan::hub` has the policy and the rollout that must name the owner. The command adds these selectors.

use std::{collections::BTreeMap, io};

use kogge_agent::link::Work;
use kogge_flux::{
    Git, InRollout,
    preview::switch::{self, Planned, Survey, selector},
};
use kogge_model::{
    ObjectKey, object,
    well_known::{HELM_HOOK, RESTARTED_AT},
};
use kogge_owners::{
    lineage::has_instances,
    owner::{Owner, is_owner},
};
use kogge_placement::Policy;
use kogge_plan::{Action, Change, Field, Hook, Plan, Remark, list};
use kogge_stages::fleet::flux_context;
use kogge_state::rollouts::{APPROVING_VERBS, revision::owner_of};
use kogge_sync::{pod::runs_once, strip::strip};
use serde_json::Value;
use tokio::runtime::Handle;

use super::{PlanError, compare::fields, reader::Reader};

pub(super) async fn plan(
    reader: &Reader,
    runtime: &Handle,
    git: Git,
    key: &ObjectKey,
) -> Result<Plan, PlanError> {
    let hub = &reader.live.hub;
    if !reader.may("get", key) {
        return Err(PlanError::Forbidden(format!("you may not get {key}")));
    }
    let found = Owner::find(&hub.cache, key).filter(|owner| {
        is_owner(key)
            && owner.instance().is_none()
            && !has_instances(&owner.stored)
            && !owner.entries().is_empty()
    });
    let owner = found.ok_or_else(|| PlanError::Invalid(format!("{key} has no templates")))?;
    let written = |key: ObjectKey| Some((key.clone(), hub.written.of(&hub.cache.value(&key)?)));
    let real: BTreeMap<_, _> =
        switch::templates(&hub.cache, &owner).into_iter().filter_map(written).collect();
    let mut plan = Plan::default();
    let Some(policy) = policy(reader, &owner, &real, &mut plan) else { return Ok(plan) };
    let planned = switch::plan(flux_context(&reader.live), git, owner.clone(), policy, real);
    let (survey, clusters) = runtime.spawn(planned).await.map_err(io::Error::from)??;
    plan.errors.extend(survey.obstacles.iter().map(|why| Remark::new(key, why)));
    if let Some(rollout) = &survey.missing_rollout {
        add_selector(reader, rollout, &owner, &mut plan);
    }
    if let Some(InRollout { rollout, .. }) = survey.rollout.as_ref().filter(|it| it.has_approval)
        && !APPROVING_VERBS.iter().any(|verb| reader.may(verb, rollout))
    {
        plan.errors.push(Remark::new(
            key,
            format!("a switch reaches all stages, and you may not approve {rollout}"),
        ));
    }
    let mut hooks: BTreeMap<ObjectKey, Vec<String>> = BTreeMap::new();
    for (cluster, planned) in clusters {
        match planned {
            Ok(planned) => {
                for hook in &planned.hooks {
                    hooks.entry(hook.clone()).or_default().push(cluster.clone());
                }
                add_cluster(reader, &owner, &survey, &cluster, &planned, &mut plan);
            }
            Err(why) => plan.errors.push(Remark::new(key, format!("on {cluster}: {why}"))),
        }
    }
    plan.hooks.extend(hooks.into_iter().map(|(object, clusters)| Hook { object, clusters }));
    if plan.errors.is_empty() {
        let warnings = warnings(&owner, &survey, plan.does_more_than_take_over());
        plan.warnings.extend(warnings.into_iter().map(|it| Remark::new(key, it)));
    }
    Ok(plan)
}

fn warnings(owner: &Owner, survey: &Survey, has_changes: bool) -> Vec<String> {
    let mut all = Vec::new();
    let other_chart = survey.other_chart.as_ref();
    let is_staged = survey.rollout.is_some();
    let upgrades = owner.is_release() && (survey.needs_upgrade() || other_chart.is_some());
    all.extend(
        other_chart.map(|it| {
            format!("the instances build version {it} of its chart, so Helm upgrades them")
        }),
    );
    if survey.are_clusters_ahead {
        all.push("its newest change follows, and is not part of this plan; under a rollout, each cluster gets its \
            instance only with its stage, and has no repair until then".to_owned());
    } else if upgrades && is_staged {
        all.push("an upgrade with its hooks follows as the next revision; until its stage, a cluster keeps the release \
            without repair or rotated values".to_owned());
    } else if has_changes && is_staged {
        all.push(
            "these changes reach all clusters at once, without stages and approvals".to_owned(),
        );
    }
    all.push(
        "its workloads will no longer move when a cluster fails, and there is no switch back"
            .to_owned(),
    );
    all
}

/// The policy that names the owner, or else the one that places its templates.
fn policy(
    reader: &Reader,
    owner: &Owner,
    templates: &BTreeMap<ObjectKey, Value>,
    plan: &mut Plan,
) -> Option<Policy> {
    let all = &reader.live.policies;
    if let Some(named) = all.select_for_instances(&owner.stored) {
        return Some(named);
    }
    let mut placing: BTreeMap<_, _> =
        templates.values().filter_map(|it| all.select(it)).map(|it| (it.key(), it)).collect();
    if placing.len() != 1 {
        let names = if placing.is_empty() {
            "no policy".to_owned()
        } else {
            list(&placing.keys().map(ToString::to_string).collect::<Vec<_>>())
        };
        let why = format!(
            "its objects are placed by {names}; write one policy for its instances, with the resourceSelector {}",
            selector(&owner.stored, false)
        );
        plan.errors.push(Remark::new(&owner.key, why));
        return None;
    }
    let (key, policy) = placing.pop_first()?;
    add_selector(reader, &key, owner, plan);
    Some(policy)
}

/// Plans the entry that names the owner in a policy or a rollout, or explains how to write it.
fn add_selector(reader: &Reader, key: &ObjectKey, owner: &Owner, plan: &mut Plan) {
    let stored = reader.live.hub.cache.value(key).unwrap_or_default();
    let entry = selector(&owner.stored, key.namespace.is_empty());
    let why = if !["", owner.key.namespace.as_str()].contains(&key.namespace.as_str()) {
        format!(
            "it cannot select {}; write another {} in that namespace, with the resourceSelector {entry}",
            owner.key, key.kind
        )
    } else if let Some(writer) = owner_of(&stored) {
        format!("it comes from {writer}, so add {entry} to its spec.resourceSelectors in Git")
    } else if !reader.may("patch", key) {
        format!("you may not change it, so ask for {entry} in its spec.resourceSelectors")
    } else {
        let mut changed = stored.clone();
        if let Some(all) = changed["spec"]["resourceSelectors"].as_array_mut() {
            all.push(entry);
        }
        let fields = fields(key, &stored, &changed);
        return plan.hub.push(Change { fields, ..Change::new(Action::Change, key.clone()) });
    };
    plan.errors.push(Remark::new(key, why));
}

fn add_cluster(
    reader: &Reader,
    owner: &Owner,
    survey: &Survey,
    cluster: &str,
    planned: &Planned,
    plan: &mut Plan,
) {
    let works = &reader.live.hub.works;
    let mut changes = Vec::new();
    for (key, manifest) in planned.objects.iter().filter(|(key, _)| !key.is_namespace()) {
        let work = works.get(cluster, key).filter(|_| survey.objects.contains(key));
        // Helm runs no hook again, and no Job that has expired.
        let has_run = object::annotation(manifest, HELM_HOOK).is_some()
            || owner.is_release()
                && runs_once(key)
                && !survey.objects.contains(key)
                && survey.clusters.contains(cluster);
        changes.extend(match work {
            Some(work) => Some(difference(reader, &work, manifest)),
            None => (!has_run).then(|| Change::new(Action::Create, key.clone())),
        });
    }
    let dropped = survey.objects.iter().filter(|key| !planned.objects.contains_key(key));
    let action = if owner.is_release() { Action::Delete } else { Action::Release };
    for key in dropped.filter(|key| works.get(cluster, key).is_some()) {
        let data = action == Action::Delete && kogge_sync::data::may_be_data(key);
        changes.push(Change { data, ..Change::new(action, key.clone()) });
    }
    for key in planned
        .changed_by_inputs
        .iter()
        .filter(|_| !survey.has_held_change && !survey.are_clusters_ahead)
    {
        if !changes.iter().any(|it| it.object == *key && it.action == Action::Change) {
            changes.retain(|it| it.object != *key);
            changes.push(Change::new(Action::Change, key.clone()));
            let why = format!(
                "on {cluster}, a ConfigMap or a Secret gives it other values than on the hub"
            );
            plan.warnings.push(Remark::new(key, why));
        }
    }
    // No stage holds the upgrade, so the command must stop for it.
    if survey.other_chart.is_some()
        && survey.rollout.is_none()
        && !changes.iter().any(|it| it.object == owner.key)
    {
        changes.push(Change::new(Action::Change, owner.key.clone()));
    }
    for change in &mut changes {
        let key = &change.object;
        if !reader.may("get", key)
            || !reader.sees_overrides(key)
            || !reader.sees_overrides(&owner.key)
        {
            change.fields.iter_mut().for_each(Field::hide);
        }
    }
    plan.add_cluster(cluster, changes);
}

fn difference(reader: &Reader, work: &Work, manifest: &Value) -> Change {
    let stored =
        |object: Value| strip(reader.live.hub.written.with_defaults(&object).unwrap_or(object));
    let running = serde_json::from_slice(&work.manifest).unwrap_or_default();
    let mut fields = fields(&work.key, &stored(running), &stored(strip(manifest.clone())));
    // The instance leaves these fields alone.
    fields.retain(|field| {
        let is_initial = work.handling.initial.iter().any(|it| field.path == format!("spec.{it}"));
        !is_initial && !field.path.contains(RESTARTED_AT) && !field.path.contains("kogge.dev/")
    });
    let action = if fields.is_empty() { Action::TakeOver } else { Action::Change };
    Change { fields, ..Change::new(action, work.key.clone()) }
}
