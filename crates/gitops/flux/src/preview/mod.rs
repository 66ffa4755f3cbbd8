//! Plans charts and instances: renders the hub's version and the planned one, and compares the two.
//!
//! Both are rendered in the same way, without clusters and without secrets. So the author of a change
//! cannot make a plan print a secret, and values that only a cluster has cause no difference.
//!
//! Reading order: `side` expands the instances of one version, and `releases` renders charts, with `release_input` and
//! `kept`. This file pairs the results, with `fates` for those that stay, and `release_warnings`. `commits` lists the
//! commits between two revisions of a rollout. `recovery` compares the hub's version with the clusters instead, with
//! `removals` for the deletions. `commit_effect` tells a rollout whether a commit is a revision. `switch` renders the
//! instances that replace templates.

mod apply;
pub mod commit_effect;
mod commits;
mod fates;
mod kept;
mod recovery;
mod release_input;
mod release_warnings;
mod releases;
mod removals;
mod side;
pub mod switch;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};

use kogge_api::{
    ObjectMeta,
    flux::{HelmRelease, KustomizationSpec},
    kind::{ARTIFACT_GENERATOR, HELM_CHART, HELM_RELEASE},
};
use kogge_flux_core::{
    artifacts::git::Git,
    context::{Context, Versions},
    destination::{Place, inputs::inputs_on},
    parents::is_parent,
};
use kogge_flux_instances::is_taken_over;
use kogge_flux_kustomizations::{Obstacle, deletes_objects};
use kogge_flux_releases::{HookRun, source_of};
use kogge_model::{ObjectKey, object, secrets::holds_secrets};
use kogge_owners::lineage::key_on;
use kogge_sync::{
    data::may_be_data,
    removal::{Cause, Fate, Planned, Removal},
};
use serde::Deserialize as _;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use self::{
    release_warnings::{hidden_values, kept_release, reinstall},
    releases::{Rendered, Renderer},
    side::{Expanded, Owner, Side},
};

pub use self::apply::apply;
pub use self::commits::{Log, logs};
pub use self::recovery::after_recovery;

/// A plan has a minute, and needs a part of it for its templates.
const TIME: Duration = Duration::from_secs(40);

const STAYS: &str = "its policy selects no cluster, so its instance stays until another owner takes it over; \
    the deletions after that are not planned";

type Objects = BTreeMap<ObjectKey, Value>;

#[derive(Default)]
pub struct Preview {
    /// The changes of instances.
    pub differences: Vec<Difference>,
    /// The HelmReleases that run for the fleet, each with its present and its planned objects.
    pub releases: Vec<(Value, [Objects; 2])>,
    /// The Jobs and Pods that Helm would run, once for each cluster.
    pub hooks: BTreeSet<(Origin, ObjectKey)>,
    pub obstacles: Vec<(Origin, Obstacle)>,
    /// After a recovery: the clusters that have a namespaced object of some instance.
    pub clusters_in_use: BTreeSet<String>,
    /// The time has ended before all clusters were compared.
    pub is_cut_short: bool,
}

/// The place of an object or of an obstacle. The keys have plain names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    /// The Kustomization or the HelmRelease that has rendered the object.
    pub owner: ObjectKey,
    /// The object that a user has written.
    pub root: ObjectKey,
    /// Empty for all clusters.
    pub cluster: String,
}

pub struct Difference {
    pub origin: Origin,
    pub key: ObjectKey,
    /// The present version and the planned one.
    pub versions: [Option<Value>; 2],
}

/// Each HelmRelease whose chart is in Git, with that GitRepository.
pub fn chart_repositories(hub: &Context) -> Vec<(ObjectKey, ObjectKey)> {
    let with_repository = |release: &HelmRelease| {
        let chart = hub.cache.value(&source_of(release).filter(|it| HELM_CHART.matches(it))?)?;
        let ObjectMeta { namespace, name, .. } = &release.metadata;
        Some((HELM_RELEASE.key(namespace, name), kogge_flux_removal::releases::git_source(&chart)?))
    };
    hub.cache.read_all(HELM_RELEASE).iter().filter_map(with_repository).collect()
}

/// Takes the hub and its changed copy, each with its sources.
pub async fn compare(hubs: [(Arc<Context>, Git); 2], versions: Versions) -> io::Result<Preview> {
    let scratch = tempfile::tempdir()?;
    let sides =
        hubs.map(|(hub, git)| Side { inputs: versions, ..Side::new(hub, git, scratch.path()) });
    let mut preview = Preview::default();
    let done = timeout_at(Instant::now() + TIME, Box::pin(preview.fill(&sides, versions))).await;
    Ok(Preview { is_cut_short: done.is_err(), ..preview })
}

impl Preview {
    /// Drops all findings about the roots that fail the test.
    pub fn retain(&mut self, is_wanted: impl Fn(&ObjectKey) -> bool) {
        self.differences.retain(|it| is_wanted(&it.origin.root));
        self.hooks.retain(|(origin, _)| is_wanted(&origin.root));
        self.obstacles.retain(|(origin, _)| is_wanted(&origin.root));
    }

    async fn fill(&mut self, sides: &[Side; 2], versions: Versions) {
        let mut renderer = Renderer::new(sides, versions);
        self.add_releases(sides, &mut renderer).await;
        let [(mut before, known), (mut after, found)] =
            sides.each_ref().map(|it| it.roots(versions));
        self.obstacles.extend(found.into_iter().filter(|it| !known.contains(it)));
        let clusters: BTreeSet<String> = before.keys().chain(after.keys()).cloned().collect();
        for cluster in &clusters {
            let present = before.remove(cluster).unwrap_or_default();
            let mut planned = after.remove(cluster).unwrap_or_default();
            let has_same_inputs = |root: &Owner| {
                let hubs = sides.each_ref().map(|it| &*it.hub);
                inputs_on(&hubs[0].cache, &root.origin.root, cluster).iter().all(|key| {
                    let [old, new] = hubs.map(|hub| hub.fleet.staged_template(key, cluster));
                    old == new
                })
            };
            if versions == Versions::Staged
                && manifests(&present).eq(manifests(&planned))
                && planned.values().all(has_same_inputs)
            {
                continue;
            }
            let is_given_up_now = |key: &ObjectKey, owner: &mut Owner| {
                owner.is_given_up && present.get(key).is_some_and(|it| !it.is_given_up)
            };
            let given_up =
                planned.extract_if(.., is_given_up_now).map(|(_, it)| it.origin).collect();
            let old = sides[0].expand(present, None).await;
            let new = sides[1].expand(planned, Some(&old)).await;
            if versions == Versions::Staged {
                self.obstacles.extend(generators(&new));
            }
            self.add_cluster([old, new], cluster, given_up, &mut renderer).await;
        }
        self.add_suspensions(&sides[1].hub);
    }

    fn add_suspensions(&mut self, hub: &Context) {
        let is_suspended = |plain: &ObjectKey, cluster: &str| {
            hub.cache.value(&key_on(cluster, plain)).is_some_and(|it| it["spec"]["suspend"] == true)
        };
        let mut origins: BTreeSet<&Origin> = self.differences.iter().map(|it| &it.origin).collect();
        origins.retain(|it| {
            is_suspended(&it.owner, &it.cluster) || is_suspended(&it.root, &it.cluster)
        });
        let why = "its instance is suspended, so it changes only after it is resumed";
        let waits = origins.into_iter().map(|it| (it.clone(), Obstacle::Waits(why.to_owned())));
        self.obstacles.extend(waits);
    }

    async fn add_releases(&mut self, sides: &[Side; 2], renderer: &mut Renderer<'_>) {
        let all =
            sides.iter().flat_map(|it| it.hub.cache.all(HELM_RELEASE.group, HELM_RELEASE.name));
        let keys: BTreeSet<ObjectKey> = all.map(|(key, _)| key).collect();
        let mut reinstalled = BTreeSet::new();
        for key in keys.into_iter().filter(|it| !sides[1].hub.is_left_to_clusters(it)) {
            let versions = sides.each_ref().map(|side| {
                let runs = |it: &Value| Place::of(it) == Place::Hub && !is_parent(&side.hub, it);
                side.hub.cache.value(&key).filter(|it| runs(it) && !object::is_deleting(it))
            });
            let Some(last) = versions.iter().flatten().next_back().cloned() else { continue };
            let origin = Origin { owner: key.clone(), root: key, cluster: String::new() };
            let nothing = [Expanded::default(), Expanded::default()];
            let has_secret = versions.iter().flatten().any(holds_secrets);
            let [old, new] =
                versions.each_ref().map(|version| version.as_ref().map(|it| &it["spec"]));
            if last["spec"]["suspend"] == true || has_secret {
                let why = if has_secret {
                    side::HAS_SECRETS
                } else {
                    "it is suspended, so it applies nothing"
                };
                self.obstacles
                    .extend((old != new).then(|| (origin, Obstacle::Waits(why.to_owned()))));
                continue;
            }
            let versions = versions.each_ref().map(Option::as_ref);
            if let Some(warning) = reinstall(versions) {
                reinstalled.insert(origin.owner.clone());
                self.obstacles.push((origin.clone(), warning));
            }
            let hidden = hidden_values(versions[1], sides, &nothing);
            self.obstacles.extend(hidden.map(|it| (origin.clone(), it)));
            match renderer.render(versions, &nothing, "").await {
                Ok(rendered) => {
                    self.add_hooks_for_fleet(sides, &origin, &last, &rendered);
                    let [old, new] = &rendered.objects;
                    self.releases.extend((old != new).then_some((last, rendered.objects)));
                }
                Err(obstacle) => self.obstacles.push((origin, obstacle)),
            }
        }
        // A release does not delete an object that another one takes over.
        let planned = self.releases.iter().flat_map(|(_, [_, new])| new.keys().cloned());
        let planned: BTreeSet<ObjectKey> = planned.collect();
        for (_, [old, new]) in &mut self.releases {
            old.retain(|key, _| new.contains_key(key) || !planned.contains(key));
        }
        let hubs = sides.each_ref().map(|side| &*side.hub);
        for (owner, key, fate) in fates::for_fleet(hubs, &reinstalled, &mut self.releases) {
            let origin = Origin { owner: owner.clone(), root: owner, cluster: String::new() };
            self.add_warning(&origin, &key, &fate);
        }
    }

    fn add_hooks_for_fleet(
        &mut self,
        sides: &[Side; 2],
        origin: &Origin,
        release: &Value,
        rendered: &Rendered,
    ) {
        let release = HelmRelease::deserialize(release).unwrap_or_default();
        let objects = rendered.objects.iter().flat_map(Objects::values);
        let run = HookRun::new(&release, rendered.hooks.iter(), objects);
        for (hook, cluster) in run.places(&sides[1].hub) {
            self.hooks.insert((Origin { cluster, ..origin.clone() }, hook));
        }
        // Only the hub itself has the rollouts.
        let held = run.hold(&sides[0].hub, &release);
        self.obstacles.extend(held.map(|it| (origin.clone(), Obstacle::Waits(it.text))));
    }

    /// Records the hooks of an instance, and returns its objects.
    fn add_hooks(&mut self, origin: &Origin, rendered: Rendered) -> [Objects; 2] {
        self.hooks.extend(rendered.hooks.iter().map(|it| (origin.clone(), ObjectKey::of(it))));
        rendered.objects
    }

    fn add_warning(&mut self, origin: &Origin, key: &ObjectKey, fate: &Planned) {
        self.obstacles.extend(fate.warning(key).map(|it| (origin.clone(), Obstacle::Waits(it))));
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
    async fn add_cluster(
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
            let hidden = hidden_values(new.map(|it| &it.manifest), renderer.sides, &both);
            self.obstacles.extend(hidden.map(|it| (origin.clone(), it)));
            // The failed version of a writer has no children.
            let is_orphan = |side: &Expanded| old.or(new).is_some_and(|it| side.lacks_writer(it));
            let failures = [old, new].map(|it| it.and_then(|owner| owner.failure.clone()));
            if both.iter().any(is_orphan) || failures.iter().any(Option::is_some) {
                unknown.insert(origin.owner.clone());
                let found = news(failures, renderer.versions);
                self.obstacles.extend(found.map(|it| (origin.clone(), it)));
            } else if HELM_RELEASE.matches(key) {
                let versions = [old, new].map(|it| it.map(|owner| &owner.manifest));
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
                        both.iter_mut()
                            .zip(rendered)
                            .for_each(|(side, objects)| side.add(origin, objects));
                    }
                    Err(obstacle) => self.obstacles.push((origin.clone(), obstacle)),
                }
            }
        }
        let decided = fates::on_cluster(renderer.hubs(), cluster, &both);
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

fn manifests(owners: &BTreeMap<ObjectKey, Owner>) -> impl Iterator<Item = &Value> {
    owners.values().map(|it| &it.manifest)
}

/// A generator builds the artifacts of a cluster only after that cluster has got the revision.
fn generators(planned: &Expanded) -> impl Iterator<Item = (Origin, Obstacle)> {
    let why = "not fully planned: the files of its ArtifactGenerator are not compared";
    let all = planned.objects.iter().filter(|(key, _)| ARTIFACT_GENERATOR.matches(key));
    all.map(|(_, (origin, _))| (origin.clone(), Obstacle::Waits(why.to_owned())))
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
