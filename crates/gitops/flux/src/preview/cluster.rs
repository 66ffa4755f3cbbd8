//! Compares the two versions of the instances on one cluster.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{ObjectMeta, flux::KustomizationSpec, kind::HELM_RELEASE};
use kogge_flux_core::{context::Versions, stages};
use kogge_flux_instances::is_taken_over;
use kogge_flux_kustomizations::{Obstacle, deletes_objects};
use kogge_model::{ObjectKey, object};
use kogge_owners::lineage::key_on;
use kogge_sync::{
    data::may_be_data,
    inventory::Id,
    removal::{Cause, Fate, Removal},
};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{
    Difference, Objects, Origin, Preview, fates,
    release_warnings::{hidden_values, kept_release, reinstall},
    releases::{Rendered, Renderer},
    side::Expanded,
};

const STAYS: &str = "its policy selects no cluster, so its instance stays until another owner takes it over; \
    the deletions after that are not planned";

impl Preview {
    /// Records the hooks and the warnings of an instance, and returns its objects.
    fn add_hooks(&mut self, origin: &Origin, rendered: Rendered) -> [Objects; 2] {
        self.hooks.extend(rendered.hooks.iter().map(|it| (origin.clone(), ObjectKey::of(it))));
        self.obstacles.extend(rendered.warnings.into_iter().map(|it| (origin.clone(), it)));
        rendered.objects
    }

    /// Records the deletions of an uninstall. Returns the old objects that outlive it, and the new ones.
    async fn add_reinstall(
        &mut self,
        origin: &Origin,
        [old, new]: [Option<&Value>; 2],
        both: &[Expanded; 2],
        renderer: &mut Renderer<'_>,
    ) -> Result<[Objects; 2], Obstacle> {
        let uninstall = renderer.render([old, None], both, &origin.cluster).await?;
        let install = renderer.render([None, new], both, &origin.cluster).await?;
        let [mut before, _] = self.add_hooks(origin, uninstall);
        let [_, after] = self.add_hooks(origin, install);
        let all: Vec<&Value> = before.values().collect();
        let removal = Removal { cause: Cause::Reinstall, ..Removal::default() };
        let decided = fates::fates(renderer.hubs()[0], &removal, &BTreeSet::new(), &all, &all);
        for (key, fate) in decided.iter().filter(|(key, _)| !after.contains_key(key)) {
            self.add_warning(origin, key, fate);
        }
        let is_left = |key: &ObjectKey| {
            matches!(decided[key].fate, Fate::Left(_)) && !after.contains_key(key)
        };
        before.retain(|key, _| !is_left(key));
        let goes = |key: &ObjectKey, _: &mut Value| decided[key].deletes();
        for (key, deleted) in before.extract_if(.., goes) {
            let versions = [Some(deleted), None];
            self.differences.push(Difference { origin: origin.clone(), key, versions });
        }
        Ok([before, after])
    }

    /// `given_up` has the parents whose instance stays, unless the planned owners take it over.
    pub(super) async fn add_cluster(
        &mut self,
        mut both: [Expanded; 2],
        cluster: &str,
        mut given_up: Vec<Origin>,
        renderer: &mut Renderer<'_>,
    ) {
        let owners = both.iter().flat_map(|it| &it.owners);
        let owners: BTreeMap<ObjectKey, Origin> =
            owners.map(|(key, owner)| (key.clone(), owner.origin.clone())).collect();
        let mut unknown = BTreeSet::new();
        for (key, origin) in &owners {
            let [old, new] = both.each_ref().map(|it| it.owners.get(key));
            let versions = [old, new].map(|it| it.map(|owner| &owner.manifest));
            // The render of an upgrade has this warning.
            if let [Some(old), Some(new)] = versions
                && (!HELM_RELEASE.matches(key) || reinstall(versions).is_some())
            {
                let old = renderer.sides[0].hidden_inputs(old, &both[0]);
                let new = renderer.sides[1].hidden_inputs(new, &both[1]);
                self.obstacles.extend(hidden_values(&old, &new).map(|it| (origin.clone(), it)));
            }
            // The failed version of a writer has no children.
            let is_orphan = |side: &Expanded| old.or(new).is_some_and(|it| side.lacks_writer(it));
            let failures = [old, new].map(|it| it.and_then(|owner| owner.failure.clone()));
            if both.iter().any(is_orphan) || failures.iter().any(Option::is_some) {
                unknown.insert(origin.owner.clone());
                let found = news(failures, renderer.versions);
                self.obstacles.extend(found.map(|it| (origin.clone(), it)));
            } else if HELM_RELEASE.matches(key) {
                let warnings = [reinstall(versions), kept_release(versions)];
                self.obstacles
                    .extend(warnings.into_iter().flatten().map(|it| (origin.clone(), it)));
                let rendered = match reinstall(versions) {
                    None => {
                        let rendered = renderer.render(versions, &both, &origin.cluster).await;
                        rendered.map(|it| self.add_hooks(origin, it))
                    }
                    Some(_) => self.add_reinstall(origin, versions, &both, renderer).await,
                };
                match rendered {
                    Ok(rendered) => {
                        if let [None, Some(new)] = versions {
                            self.new_releases.push((origin.clone(), new.clone()));
                        }
                        both.iter_mut()
                            .zip(rendered)
                            .for_each(|(side, objects)| side.add(origin, objects));
                    }
                    Err(obstacle) => self.obstacles.push((origin.clone(), obstacle)),
                }
            }
        }
        for (key, origin) in owners.iter().filter(|(_, it)| !unknown.contains(&it.owner)) {
            let hooks = super::sync_hooks::take(&mut both, key, origin);
            self.hooks.extend(hooks.into_iter().map(|hook| (origin.clone(), hook)));
            let stored = renderer.hubs()[0].cache.value(key);
            if let Some(instance) = stored.filter(|_| renderer.versions == Versions::Staged) {
                self.differences.extend(kept_by_undo(&instance, origin, &both));
            }
        }
        let decided = fates::on_cluster(renderer.hubs(), cluster, &both).await;
        let [mut old, mut new] = both;
        given_up.retain(|Origin { root, .. }| {
            let own: Vec<_> =
                old.objects.iter().filter(|(_, (origin, _))| origin.root == *root).collect();
            let left =
                own.iter().map(|&(key, _)| key.clone()).filter(|it| !new.objects.contains_key(it));
            !is_taken_over(&left.collect::<Vec<_>>(), own.len(), may_be_data)
        });
        let stays = |it: &Origin| (it.clone(), Obstacle::Waits(STAYS.to_owned()));
        self.obstacles.extend(given_up.iter().map(stays));
        let keys: BTreeSet<ObjectKey> =
            old.objects.keys().chain(new.objects.keys()).cloned().collect();
        for key in keys {
            let before = old.objects.remove(&key);
            let after = new.objects.remove(&key);
            let origins = || before.iter().chain(&after).map(|(origin, _)| origin);
            let Some(origin) = origins().next_back().cloned() else { continue };
            let is_unknown = origins().any(|it| unknown.contains(&it.owner));
            let versions = [before, after].map(|it| it.map(|(_, manifest)| manifest));
            let keeps_all =
                given_up.iter().any(|it| it.root == origin.root) || !prunes(&origin, [&new, &old]);
            let fate = decided.get(&key);
            if let Some(fate) = fate.filter(|_| !is_unknown && !keeps_all) {
                self.add_warning(&origin, &key, fate);
            }
            let stays = fate.is_some_and(|fate| keeps_all || !fate.deletes());
            if !is_unknown && !stays && versions[0] != versions[1] {
                self.differences.push(Difference { origin, key, versions });
            }
        }
    }
}

/// The deletions of the objects that an automatic undo has kept, if the instance stops keeping them.
/// Neither render has these objects, so they come from its status.
fn kept_by_undo(instance: &Value, origin: &Origin, [old, new]: &[Expanded; 2]) -> Vec<Difference> {
    let keeps = |owner: &Value| {
        let metadata = ObjectMeta::deserialize(&owner["metadata"]).unwrap_or_default();
        stages::reason_to_keep(&metadata).is_some()
    };
    let key = ObjectKey::of(instance);
    let keeps_later = new.owners.get(&key).is_none_or(|it| keeps(&it.manifest));
    if !keeps(instance) || keeps_later || !prunes(origin, [new, old]) {
        return Vec::new();
    }
    let list = if HELM_RELEASE.matches(&key) { "leftovers" } else { "inventory" };
    let entries = object::items(instance, &format!("/status/{list}/entries")).iter();
    let owned = entries.filter_map(|it| Some(Id::parse(object::text(it, "/id"))?.key()));
    // Without the cluster, a render may have a namespace for a kind that has none.
    let is_rendered = |own: &ObjectKey| {
        let mut rendered = old.objects.keys().chain(new.objects.keys());
        rendered.any(|other| {
            (&other.group, &other.kind) == (&own.group, &own.kind)
                && ["", other.namespace.as_str()].contains(&own.namespace.as_str())
                && (other.name == own.name || *other == key_on(&origin.cluster, own))
        })
    };
    let deletion = |key: ObjectKey| {
        let version = if key.group.is_empty() { "v1".into() } else { format!("{}/v1", key.group) };
        let metadata = json!({"namespace": key.namespace, "name": key.name});
        let head = json!({"apiVersion": version, "kind": key.kind, "metadata": metadata});
        Difference { origin: origin.clone(), key, versions: [Some(head), None] }
    };
    owned.filter(|it| !is_rendered(it)).map(deletion).collect()
}

/// The obstacle that the change causes, or that hides its effect. An approval must not look harmless
/// because both versions fail.
fn news(failures: [Option<Obstacle>; 2], versions: Versions) -> Option<Obstacle> {
    match failures {
        [old, new] if old == new && versions == Versions::Newest => None,
        [Some(Obstacle::Waits(why) | Obstacle::Fails(why)), None] => {
            Some(Obstacle::Waits(format!("not planned, since its present version fails: {why}")))
        }
        [_, new] => new,
    }
}

/// Whether an owner deletes any object that it no longer has.
fn prunes(origin: &Origin, [new, old]: [&Expanded; 2]) -> bool {
    let key = key_on(&origin.cluster, &origin.owner);
    let spec = |side: &Expanded| {
        KustomizationSpec::deserialize(&side.owners.get(&key)?.manifest["spec"]).ok()
    };
    let when_deleted = || spec(old).is_none_or(|last| deletes_objects(&last));
    HELM_RELEASE.matches(&key) || spec(new).map_or_else(when_deleted, |next| next.prune)
}
