//! Asks [`kogge_sync::removal`] which of the objects that a planned change removes would stay.

use std::collections::{BTreeMap, BTreeSet};

use kogge_flux_core::context::Context;
use kogge_flux_removal as removal;
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    kinds,
    lineage::{key_on, release_of},
    owner::Owner,
};
use kogge_sync::{
    data,
    removal::{Cause, OtherOwner, Planned, Progress, Removal, Wait, plan},
};
use serde_json::Value;

use super::{Objects, side::Expanded};

/// Returns the fate of each object. The CRDs of the hub and of `all` tell which kinds are stateless.
/// `affected` has the owners that the planned change adds or changes.
pub(super) fn fates(
    hub: &Context,
    removal: &Removal,
    affected: &BTreeSet<ObjectKey>,
    removed: &[&Value],
    all: &[&Value],
) -> BTreeMap<ObjectKey, Planned> {
    let candidate = |object: &&Value| {
        let key = ObjectKey::of(object);
        let defines = |definition: &&&Value| {
            definition["spec"]["group"] == key.group
                && definition["spec"]["names"]["kind"] == key.kind
        };
        let marked = data::marked(object, || {
            all.iter().find(defines).and_then(|it| data::says_stateless(it))
        });
        removal::candidate(
            kinds::is_kogges(&key) && !kinds::is_left_to_clusters(&hub.cache, &key),
            &marked,
        )
    };
    let candidates: Vec<_> = removed.iter().map(candidate).collect();
    let fates = plan(removal, affected, &candidates);
    candidates.into_iter().map(|it| it.key).zip(fates).collect()
}

/// An owner with its objects in the planned version.
pub(super) fn other<'a>(
    key: &ObjectKey,
    progress: Progress,
    objects: impl Iterator<Item = &'a ObjectKey>,
) -> OtherOwner {
    let namespaces = objects.filter(|key| !kinds::is_kogges(key)).map(|key| key.namespace.clone());
    OtherOwner {
        key: key.clone(),
        progress,
        wait: Wait::No,
        namespaces: namespaces.collect(),
        may_be_anywhere: false,
        is_writer: false,
    }
}

/// The fates of the objects that leave one cluster. `hubs` and `both` have the present and the planned
/// version.
pub(super) async fn on_cluster(
    hubs: [&Context; 2],
    cluster: &str,
    [old, new]: &[Expanded; 2],
) -> BTreeMap<ObjectKey, Planned> {
    let mut removed: BTreeMap<ObjectKey, Vec<&Value>> = BTreeMap::new();
    for (_, (origin, manifest)) in old.objects.iter().filter(|(key, _)| new.get(key).is_none()) {
        removed.entry(key_on(cluster, &origin.owner)).or_default().push(manifest);
    }
    if removed.is_empty() {
        return BTreeMap::new();
    }
    let [before, after] = [old, new].map(|side| by_owner(side, cluster));
    let none = BTreeMap::new();
    let mut planned = Vec::new();
    let mut affected = BTreeSet::new();
    for key in new.owners.keys() {
        let stored = Owner::find(&hubs[0].cache, key);
        let has_run = stored.as_ref().is_some_and(Owner::has_run);
        let is_stuck =
            stored.is_some_and(|stored| stored.spec.suspend || stored.unready_since().is_some());
        let [had, has] = [&before, &after].map(|all| all.get(key).unwrap_or(&none));
        let is_added = !has_run && !old.owners.contains_key(key);
        let progress = match had == has {
            _ if is_added => Progress::New,
            _ if !has_run => Progress::NeverRan,
            true if is_stuck => Progress::Behind,
            true => Progress::Unchanged,
            false => Progress::Changed,
        };
        if matches!(progress, Progress::New | Progress::Changed) {
            affected.insert(key.clone());
        }
        planned.push(other(key, progress, has.keys().copied()));
    }
    let all: Vec<&Value> = old.objects.values().map(|(_, manifest)| manifest).collect();
    let mut found = BTreeMap::new();
    for (owner, objects) in removed {
        let located = with_resources(hubs[1], &objects).await;
        let may_take_over = |other: &OtherOwner| {
            let both = old.owners.get(&owner).zip(new.owners.get(&other.key));
            both.is_none_or(|(own, theirs)| {
                let [own, theirs] = [own, theirs].map(|it| Owner::of(it.manifest.clone()));
                located.iter().any(|(key, _)| other.namespaces.contains(&key.namespace))
                    || removal::reach::may_take_over(hubs[1], &own, &theirs, &located)
            })
        };
        let writers: BTreeSet<&ObjectKey> =
            old.owners.get(&owner).iter().flat_map(|it| &it.writers).collect();
        let others = planned.iter().filter(|other| other.key != owner && may_take_over(other));
        let source_of = |key: &ObjectKey| Owner::find(&hubs[0].cache, key)?.source();
        let source = source_of(&owner);
        let others = others.map(|other| OtherOwner {
            is_writer: writers.contains(&other.key),
            may_be_anywhere: other.progress == Progress::Behind && source_of(&other.key) == source,
            ..other.clone()
        });
        // A deleted owner is a person's request, or has got an approval.
        let labels = Owner::find(&hubs[1].cache, &owner)
            .filter(|_| new.owners.contains_key(&owner))
            .and_then(|stored| removal::labels::observe(hubs[1], &stored));
        let by_labels = labels.is_some_and(|it| it.changed_at.is_some());
        let cause = if by_labels { Cause::Labels } else { Cause::Person };
        let removal = Removal { cause, others: others.collect(), ..Removal::default() };
        found.extend(fates(hubs[0], &removal, &affected, &objects, &all));
    }
    found
}

async fn with_resources(hub: &Context, objects: &[&Value]) -> Vec<removal::reach::Removed> {
    let mut all = Vec::new();
    for manifest in objects {
        let [api_version, kind] = ["/apiVersion", "/kind"].map(|it| object::text(manifest, it));
        all.push((ObjectKey::of(manifest), hub.resource(api_version, kind).await.ok()));
    }
    all
}

/// The objects of each owner, which has its name on the hub.
fn by_owner<'a>(
    side: &'a Expanded,
    cluster: &str,
) -> BTreeMap<ObjectKey, BTreeMap<&'a ObjectKey, &'a Value>> {
    let mut all: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
    for (key, (origin, manifest)) in &side.objects {
        all.entry(key_on(cluster, &origin.owner)).or_default().insert(key, manifest);
    }
    all
}

/// Takes the objects that would stay out of the present version of each release for the fleet.
/// `reinstalled` has the releases that get another name or chart.
pub(super) fn for_fleet(
    hubs: [&Context; 2],
    reinstalled: &BTreeSet<ObjectKey>,
    releases: &mut [(Value, [Objects; 2])],
) -> Vec<(ObjectKey, ObjectKey, Planned)> {
    let changed =
        releases.iter().filter(|(_, [_, new])| !new.is_empty()).map(|(release, [_, new])| {
            let key = ObjectKey::of(release);
            let exists = hubs[0].cache.get(&key).is_some();
            other(&key, if exists { Progress::Changed } else { Progress::New }, new.keys())
        });
    let changed: Vec<OtherOwner> = changed.collect();
    let affected = changed.iter().map(|other| other.key.clone()).collect();
    let mut staying = Vec::new();
    for (release, [old, new]) in releases {
        let me = ObjectKey::of(release);
        let counts = |other: &&OtherOwner| {
            let home = &other.key.namespace;
            other.key != me && (*home == me.namespace || !hubs[1].tenants.is_tenant(home))
        };
        let writer = release_of(release);
        let marked = |other: &OtherOwner| OtherOwner {
            is_writer: writer.as_ref() == Some(&other.key),
            ..other.clone()
        };
        let others = changed.iter().filter(counts).map(marked).collect();
        let cause = if reinstalled.contains(&me) { Cause::Reinstall } else { Cause::Person };
        let removed: Vec<&Value> =
            old.iter().filter(|(key, _)| !new.contains_key(key)).map(|(_, it)| it).collect();
        let all: Vec<&Value> = old.values().collect();
        let removal = Removal { cause, others, ..Removal::default() };
        let decided = fates(hubs[0], &removal, &affected, &removed, &all);
        for (key, fate) in decided.into_iter().filter(|(_, fate)| !fate.deletes()) {
            old.remove(&key);
            staying.push((me.clone(), key, fate));
        }
    }
    staying
}
