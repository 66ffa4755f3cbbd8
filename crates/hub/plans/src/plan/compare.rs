//! Compares the hub with its changed copy: stored objects, bindings, and the works of each cluster.

use std::collections::{BTreeMap, BTreeSet};

use kogge_agent::link::{Outcome, Work};
use kogge_api::work::{ResourceBinding, TargetCluster};
use kogge_engine::{
    bindings,
    cache::{Object, without_status},
};
use kogge_model::{
    ObjectKey,
    secrets::{is_secret, is_secret_field},
    well_known::{LAST_APPLIED, ROOT_CA},
};
use kogge_plan::{Action, Change, Field, Move, Plan, Remark};
use kogge_state::{reports::notices::removal, templates, works::snapshot::ClusterSnapshot};
use kogge_sync::{data::is_data, retention};
use serde_json::Value;

use super::{reader::Reader, waiting::Waiting};
use crate::sandbox::{Sandbox, render::Rendered};

pub(super) fn describe(
    reader: &Reader,
    sandbox: &Sandbox,
    rendered: &Rendered,
    waiting: &Waiting,
    plan: &mut Plan,
) {
    for (key, old) in &sandbox.originals {
        let old = old.as_ref();
        let cache = &reader.copy.hub.cache;
        if bindings::is_binding(key) {
            let found = old.and_then(|old| moved(old.read()?, cache.read(key)?));
            plan.moves.extend(found.filter(|it| reader.sees_placement(&it.object)));
        } else if let Some(change) = on_hub(key, old.map(Object::value), cache.value(key)) {
            let is_visible = reader.may("get", key);
            plan.incomplete |= !is_visible;
            plan.hub.extend(is_visible.then_some(change));
        }
    }
    let mut comparison = Comparison { reader, known: BTreeMap::new(), incomplete: false };
    let nothing = ClusterSnapshot::default();
    for name in rendered.after.keys() {
        let states = [&rendered.before, &rendered.after, &rendered.resumed];
        let states = states.map(|it| it.get(name).unwrap_or(&nothing));
        let keys: BTreeSet<_> = states.iter().flat_map(|it| &it.works).map(|it| &it.key).collect();
        let caused = keys.into_iter().filter(|it| !waiting.is_untouched(rendered, name, it));
        let changes = caused.filter_map(|it| comparison.on_cluster(name, it, states));
        let mut changes: Vec<Change> = changes.collect();
        plan.warnings.extend(take_left(reader, name, states[0], &mut changes));
        plan.warnings.extend(changes.iter().flat_map(|it| kept_claims(name, &it.object, states)));
        plan.add_cluster(name, changes);
    }
    plan.incomplete |= comparison.incomplete;
}

/// Removes the deletions that the agent will not make, since the object may hold data and stays on
/// the hub. Returns a warning for each.
fn take_left(
    reader: &Reader,
    cluster: &str,
    before: &ClusterSnapshot,
    changes: &mut Vec<Change>,
) -> Vec<Remark> {
    let is_left = |change: &mut Change| {
        let manifest = || serde_json::from_slice(&before.get(&change.object)?.manifest).ok();
        change.action == Action::Delete
            && reader.copy.hub.cache.get(&change.object).is_some()
            && manifest().is_some_and(|it| is_data(&it))
    };
    let left: Vec<ObjectKey> = changes.extract_if(.., is_left).map(|it| it.object).collect();
    changes.retain(|change| {
        let is_namespace = change.action == Action::Delete && change.object.is_namespace();
        !(is_namespace && left.iter().any(|key| key.namespace == change.object.name))
    });
    let remark = |key: &ObjectKey| {
        let scaled = if key.group == "apps" { ", scaled to zero" } else { "" };
        let removal = removal(cluster, key);
        Remark::new(
            key,
            format!("it stays on {cluster}{scaled}, since it may hold data; {removal}"),
        )
    };
    left.iter().map(remark).collect()
}

/// Returns a warning for each claim that a StatefulSet keeps in spite of its `whenScaled`.
fn kept_claims(
    cluster: &str,
    key: &ObjectKey,
    [before, after, _]: [&ClusterSnapshot; 3],
) -> Vec<Remark> {
    let manifest = |it: &ClusterSnapshot| {
        serde_json::from_slice(&it.get(key).filter(|_| key.kind == "StatefulSet")?.manifest).ok()
    };
    let both = manifest(after).filter(retention::is_marked).zip(manifest(before));
    let claims = both.and_then(|(mut new, old)| {
        retention::keep_claims(&mut new, &old).then(|| retention::lost_claims(&old, &new))
    });
    let remark = |name: &String| {
        let claim = ObjectKey::new("", "PersistentVolumeClaim", &key.namespace, name);
        let removal = removal(cluster, &claim);
        Remark::new(&claim, format!("it stays on {cluster} without its replica; {removal}"))
    };
    claims.iter().flatten().map(remark).collect()
}

fn moved(old: ResourceBinding, new: ResourceBinding) -> Option<Move> {
    let targets =
        |all: Vec<TargetCluster>| all.into_iter().map(|it| (it.name, it.replicas)).collect();
    Move::between(
        &new.spec.resource.key(),
        &targets(old.spec.clusters),
        &targets(new.spec.clusters),
    )
}

fn on_hub(key: &ObjectKey, old: Option<Value>, new: Option<Value>) -> Option<Change> {
    let change = |action| Change::new(action, key.clone());
    // The hub creates these objects itself, and deletes them with their owner or namespace.
    let is_generated =
        ["ReplicaSet", "ControllerRevision"].contains(&key.kind.as_str()) || key.name == ROOT_CA;
    match (old, new) {
        (None, new) => new.map(|_| change(Action::Create)),
        (Some(_), None) => (!is_generated).then(|| change(Action::Delete)),
        (Some(old), Some(new)) => {
            let mut fields = fields(key, &without_status(old), &without_status(new));
            fields.retain(|it| !it.path.contains(LAST_APPLIED));
            (!fields.is_empty()).then(|| Change { fields, ..change(Action::Change) })
        }
    }
}

pub(super) fn fields(key: &ObjectKey, old: &Value, new: &Value) -> Vec<Field> {
    let mut fields = kogge_plan::compare(old, new);
    // No caller sees a secret, since plans end up in pull requests.
    let is_hidden =
        |path: &str| is_secret(key) || [old, new].iter().any(|it| is_secret_field(it, path));
    fields.iter_mut().filter(|it| is_hidden(&it.path)).for_each(Field::hide);
    fields
}

struct Comparison<'a> {
    reader: &'a Reader,
    /// Results by object and by the hashes of both works, since most clusters share them.
    known: BTreeMap<(&'a ObjectKey, [Option<&'a str>; 2]), Option<Change>>,
    incomplete: bool,
}

impl<'a> Comparison<'a> {
    fn on_cluster(
        &mut self,
        cluster: &str,
        key: &'a ObjectKey,
        [before, after, resumed]: [&'a ClusterSnapshot; 3],
    ) -> Option<Change> {
        let old = before.get(key).filter(|it| !it.handling.suspended || self.runs(cluster, key));
        let suspended = after.get(key).is_some_and(|it| it.handling.suspended);
        let mut new = if suspended { resumed.get(key) } else { after.get(key) };
        // A work without content keeps the object, since its override fails or its deletion waits.
        if new.is_some_and(|it| it.hash.is_empty()) {
            if self.reader.copy.hub.cache.get(key).is_some() {
                return None;
            }
            new = None;
        }
        let hashes = [old, new].map(|it| it.map(|work| work.hash.as_str()));
        if hashes[0] == hashes[1] {
            return None;
        }
        let known = self.known.entry((key, hashes)).or_insert_with(|| {
            let mut change = between(key, old, new)?;
            if !self.reader.sees_overrides(key) {
                change.fields.iter_mut().for_each(Field::hide);
                change.replicas = None;
            }
            let is_visible = self.reader.sees_placement(key);
            self.incomplete |= !is_visible;
            is_visible.then_some(change)
        });
        let change = known.clone()?;
        let action = if after.released.contains(key) { Action::Release } else { change.action };
        Some(Change { action, suspended, ..change })
    }

    /// A work that was suspended from its start has never reached its cluster.
    fn runs(&self, cluster: &str, key: &ObjectKey) -> bool {
        let report = self.reader.live.reports.object_on(key, cluster);
        report.is_some_and(|it| it.status.is_some() || it.outcome == Some(Outcome::Applied))
    }
}

fn between(key: &ObjectKey, old: Option<&Work>, new: Option<&Work>) -> Option<Change> {
    let content = |it: &Work| serde_json::from_slice::<Value>(&it.manifest).unwrap_or_default();
    let whole = |action, work| Change {
        replicas: templates::replicas(&content(work)).map(u64::from),
        ..Change::new(action, key.clone())
    };
    match (old, new) {
        (None, new) => new.map(|it| whole(Action::Create, it)),
        (Some(old), None) => {
            Some(Change { data: is_data(&content(old)), ..whole(Action::Delete, old) })
        }
        // The hub has no record of the version that the cluster has kept.
        (Some(old), _) if old.hash.is_empty() => Some(Change::new(Action::Change, key.clone())),
        (Some(old), Some(new)) => {
            let mut fields = fields(key, &content(old), &content(new));
            for initial in &new.handling.initial {
                fields.retain(|it| it.path.strip_prefix("spec.") != Some(initial.as_str()));
            }
            let change = Change { fields, ..Change::new(Action::Change, key.clone()) };
            (!change.fields.is_empty()).then_some(change)
        }
    }
}
