//! The warnings and errors of a plan: objects that would run nowhere, changes that would wait or
//! fail, and effects that the copy cannot predict.

use std::collections::BTreeSet;

use kogge_api::work::ResourceBinding;
use kogge_controllers::placement::{LAST_MOVE, Observed, observe, preview};
use kogge_engine::{bindings, cache::Object};
use kogge_model::{ObjectKey, omissions};
use kogge_plan::{Action, Change, Plan, Remark, list};
use kogge_state::{HubState, kinds::is_cluster, services::is_export_or_import};
use kogge_sync::{gate, prune::too_many};

use super::reader::Reader;
use crate::sandbox::{Sandbox, render::Rendered};

/// The kinds of the hub whose controllers run in the copy. Clusters count in part.
const PLANNED: [&str; 7] = [
    "ClusterOverridePolicy",
    "ClusterPropagationPolicy",
    "HelmRelease",
    "Kustomization",
    "OverridePolicy",
    "PropagationPolicy",
    "WorkloadRebalancer",
];

const TIE: &str = "clusters tie for a replica; the uid of the new object decides, so the replica \
                   may go to another of them";

pub(super) fn describe(reader: &Reader, sandbox: &Sandbox, rendered: &Rendered, plan: &mut Plan) {
    let works = rendered.after.values().flat_map(|it| &it.works);
    let desired: BTreeSet<&ObjectKey> = works.map(|it| &it.key).collect();
    let is_written =
        |it: &ObjectKey| sandbox.applied.contains(it) || sandbox.originals.contains_key(it);
    for key in sandbox.templates().iter().filter(|it| reader.sees_placement(it)) {
        let seen = observed(&reader.copy, key);
        let is_for_hub = || {
            let stored = reader.copy.hub.cache.value(key);
            stored.is_some_and(|it| kogge_model::rbac::binds_role_of_hub(&it))
        };
        let runs = desired.contains(key) || key.is_namespace() || is_for_hub();
        let is_old =
            |it: &String| placement(&observed(&reader.live, key), runs).as_ref() == Some(it);
        let message = placement(&seen, runs).filter(|it| is_written(key) || !is_old(it));
        plan.warnings.extend(message.map(|it| Remark::new(key, it)));
        if sandbox.is_new(key) && has_tie(seen) {
            plan.warnings.push(Remark::new(key, TIE));
        }
    }
    let old_failures = reader.live.hub.works.override_failures();
    for (id @ (key, message), clusters) in &rendered.failures {
        if is_written(key) || old_failures.get(id) != Some(clusters) {
            let is_visible = reader.sees_placement(key);
            plan.incomplete |= !is_visible;
            plan.errors.extend(is_visible.then(|| Remark::new(&list(clusters), message)));
        }
    }
    plan.warnings.extend(unplanned(&plan.hub));
    plan.warnings.extend(definitions(plan));
    plan.warnings.extend(endpoints(reader, sandbox));
    plan.warnings.extend(delays(reader, plan));
    if sandbox.is_outdated(&reader.live) {
        plan.warnings.push(Remark::new("hub", "objects changed during this plan; run it again"));
    }
}

/// Adds an error for each template with a refused binding, since no cluster's changes show it.
pub(super) fn add_unplaced(reader: &Reader, sandbox: &Sandbox, plan: &mut Plan) {
    for (key, why) in &sandbox.unplaced {
        let is_visible = reader.sees_placement(key);
        plan.incomplete |= !is_visible;
        plan.errors
            .extend(is_visible.then(|| Remark::new(key, format!("it cannot be placed: {why}"))));
    }
}

fn observed(state: &HubState, key: &ObjectKey) -> Observed {
    observe(&state.hub, &state.policies, &state.reports, key)
}

/// Returns the reason why a template is not placed as its author may expect. `runs` is also set for
/// a dependency, which needs no policy.
fn placement(seen: &Observed, runs: bool) -> Option<String> {
    let decided = preview(seen);
    if seen.policy.is_none() {
        return (seen.binding.is_some() || !runs).then(|| omissions::fold(&decided.message));
    }
    if !decided.scheduled {
        return Some(omissions::fold(&decided.message));
    }
    let details = decided.message.lines().skip(1).filter(|it| !it.starts_with("not on "));
    let details = details.filter(|it| !it.starts_with(LAST_MOVE) && *it != omissions::INCOMPLETE);
    Some(details.collect::<Vec<_>>().join("\n")).filter(|it| !it.is_empty())
}

/// Whether the placement of a new template depends on its uid, which is random.
fn has_tie(mut seen: Observed) -> bool {
    seen.binding = None;
    // These two uids break ties in opposite orders.
    let [one, other] = ["a", "b"].map(|uid| {
        if let Some(template) = &mut seen.template {
            template["metadata"]["uid"] = uid.into();
        }
        preview(&seen).clusters
    });
    one != other
}

/// Names the changes on the hub whose controllers do not run in the copy.
fn unplanned(changes: &[Change]) -> Vec<Remark> {
    let rows = kogge_api::rows();
    let remark = |change: &Change| {
        let key = &change.object;
        if is_cluster(key) && change.action == Action::Change {
            if change.fields.iter().any(|it| {
                format!("{} {}", it.path, it.new).contains(kogge_api::services::CLUSTER_SET)
            }) {
                return Some(Remark::new(key, "the plan omits the imports of its cluster set"));
            }
            let evicts = change.fields.iter().any(|it| it.new.to_string().contains("NoExecute"));
            return evicts
                .then(|| Remark::new(key, "the plan omits evictions by NoExecute taints"));
        }
        let is_own = rows.iter().any(|it| it.group == key.group && it.kind == key.kind);
        let is_for_velero = key.group == kogge_api::velero::GROUP && bindings::may_be_template(key);
        (is_own
            && !is_for_velero
            && !is_export_or_import(key)
            && !PLANNED.contains(&key.kind.as_str()))
        .then(|| Remark::new(key, "the plan omits the effects of this object"))
    };
    changes.iter().filter_map(remark).collect()
}

/// Names the definitions that leave a cluster. The plan does not read that cluster's own objects.
fn definitions(plan: &Plan) -> Vec<Remark> {
    let mut remarks = Vec::new();
    for equal in &plan.clusters {
        let deleted = equal.changes.iter().filter(|it| it.action == Action::Delete);
        for change in deleted.filter(|it| it.object.is_definition()) {
            let clusters = list(&equal.names);
            let message = format!("it stays on {clusters} while objects of its kind exist there");
            remarks.push(Remark::new(&change.object, message));
        }
    }
    remarks
}

/// Names the exports and imports whose clusters change. The copy reads no EndpointSlices.
fn endpoints(reader: &Reader, sandbox: &Sandbox) -> Vec<Remark> {
    let clusters = |binding: Option<ResourceBinding>| binding.map(|it| it.spec.clusters);
    let changed = sandbox.originals.iter().filter(|(key, _)| bindings::is_binding(key));
    let remarks = changed.filter_map(|(key, old)| {
        let old: Option<ResourceBinding> = old.as_ref().and_then(Object::read);
        let new: Option<ResourceBinding> = reader.copy.hub.cache.read(key);
        let template = new.as_ref().or(old.as_ref())?.spec.resource.key();
        let is_affected = is_export_or_import(&template) && clusters(old) != clusters(new);
        let message = "importers may gain or lose endpoints; the plan omits EndpointSlices and the imports of cluster sets";
        (is_affected && reader.sees_placement(&template)).then(|| Remark::new(&template, message))
    });
    remarks.collect()
}

/// The gate's answer for each cluster that takes no changes now. The plan shows the final state.
pub(super) fn add_waits(reader: &Reader, plan: &mut Plan) {
    let mut waits = Vec::new();
    for equal in &plan.clusters {
        let only_deletes = equal.changes.iter().all(|it| it.action == Action::Delete);
        let change = if only_deletes { gate::Change::Removal } else { gate::Change::Version };
        for name in equal.names.iter().filter(|_| !equal.changes.is_empty()) {
            let objects = equal.changes.iter().map(|it| &it.object);
            let wait = gate::decide(&reader.copy.hub.standing(name).about(objects), change).err();
            waits.extend(wait.map(|it| Remark::new(name, it.message().text)));
        }
    }
    plan.warnings.extend(waits);
}

/// Names the clusters on which changes would wait.
fn delays(reader: &Reader, plan: &Plan) -> Vec<Remark> {
    let works = &reader.live.hub.works;
    let cache = &reader.copy.hub.cache;
    let clusters = reader.copy.policies.clusters();
    let mut unready = Vec::new();
    let mut guarded = Vec::new();
    for equal in &plan.clusters {
        for name in &equal.names {
            if clusters.iter().any(|it| it.name == *name && !it.ready) {
                unready.push(name.clone());
            }
            let is_placed = |it: &ObjectKey| cache.stored_binding(it).is_some();
            let deleted =
                equal.changes.iter().filter(|it| it.action == Action::Delete && !it.suspended);
            let unrequested =
                deleted.filter(|it| works.templates(name, &it.object).iter().all(is_placed));
            if too_many(unrequested.count(), works.guarded_count(name)) {
                guarded.push(name.clone());
            }
        }
    }
    let all = [
        (unready, "not ready, so the changes may wait"),
        (guarded, "most objects would be deleted at once, which may wait for approval"),
    ];
    all.iter()
        .filter(|(names, _)| !names.is_empty())
        .map(|(names, text)| Remark::new(&list(names), *text))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn unplaced_template_is_an_error_or_makes_the_plan_incomplete() {
        let empty = kogge_hub::Hub::empty_sandbox(|| jiff::Timestamp::UNIX_EPOCH).await.unwrap();
        let mut sandbox = Sandbox::copy(&empty.state).await.unwrap();
        sandbox.unplaced.insert(ObjectKey::new("", "ConfigMap", "shop", "a"), "refused".into());
        let remarks = |user| {
            let live = sandbox.state.clone();
            let copy = sandbox.state.clone();
            let mut plan = Plan::default();
            add_unplaced(&Reader { live, copy, user }, &sandbox, &mut plan);
            (plan.errors.len(), plan.incomplete)
        };
        let admin = kogge_apiserver::User::system("admin");
        assert_eq!(remarks(admin.clone()), (1, false));
        assert_eq!(remarks(kogge_apiserver::User { groups: Vec::new(), ..admin }), (0, true));
    }
}
