//! Plans charts and instances: renders the hub's version and the planned one, and compares the two.
//!
//! Both are rendered in the same way, without clusters and without secrets. So the author of a change
//! cannot make a plan print a secret, and values that only a cluster has cause no difference.
//!
//! Reading order: `side` expands the instances of one version, and `releases` renders charts, with `release_input` and
//! `kept`. This file pairs the results, with `cluster` for instances, `fates` for those that stay, and `release_warnings`. `commits` lists the
//! commits between two revisions of a rollout. `recovery` compares the hub's version with the clusters instead, with
//! `removals` for the deletions. `commit_effect` tells a rollout whether a commit is a revision. `switch` renders the
//! instances that replace templates, and `trial` the Applications of a takeover.

mod applications;
mod apply;
mod cluster;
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
mod sync_hooks;
pub mod trial;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};

use kogge_api::{
    ObjectMeta,
    flux::HelmRelease,
    kind::{ARTIFACT_GENERATOR, HELM_CHART, HELM_RELEASE},
};
use kogge_flux_core::{
    artifacts::git::Git,
    context::{Context, Versions},
    destination::{Place, inputs::inputs_on},
    parents::is_parent,
};
use kogge_flux_kustomizations::Obstacle;
use kogge_flux_releases::{HookRun, source_of};
use kogge_model::{ObjectKey, object, secrets::holds_secrets};
use kogge_owners::lineage::key_on;
use kogge_sync::removal::{Planned, Warning};
use serde::Deserialize as _;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use self::{
    release_warnings::{other_apis, reinstall},
    releases::{Rendered, Renderer},
    side::{Expanded, Owner, Side},
};

pub use self::apply::apply;
pub use self::commits::{Log, logs};
pub use self::recovery::{after_recovery, installed};

/// A plan has a minute, and needs a part of it for its templates.
const TIME: Duration = Duration::from_secs(40);

type Objects = BTreeMap<ObjectKey, Value>;

#[derive(Default)]
pub struct Preview {
    /// The changes of instances.
    pub differences: Vec<Difference>,
    /// The HelmReleases that run for the fleet, each with its present and its planned objects.
    pub releases: Vec<(Value, [Objects; 2])>,
    /// The new instances of HelmReleases. Helm upgrades a release of that name, if the cluster has one.
    pub new_releases: Vec<(Origin, Value)>,
    /// The Jobs and Pods that Helm would run, once for each cluster.
    pub hooks: BTreeSet<(Origin, ObjectKey)>,
    pub obstacles: Vec<(Origin, Obstacle)>,
    /// The data that stays without an owner, or may do so.
    pub data_left: Vec<(Origin, Warning)>,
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
    let mut sides =
        hubs.map(|(hub, git)| Side { inputs: versions, ..Side::new(hub, git, scratch.path()) });
    let mut preview = Preview::default();
    let fill = async {
        for side in &mut sides {
            side.follow_applications(versions).await;
        }
        preview.fill(&sides, versions).await;
    };
    let done = timeout_at(Instant::now() + TIME, Box::pin(fill)).await;
    Ok(Preview { is_cut_short: done.is_err(), ..preview })
}

impl Preview {
    /// Drops all findings about the roots that fail the test.
    pub fn retain(&mut self, is_wanted: impl Fn(&ObjectKey) -> bool) {
        self.differences.retain(|it| is_wanted(&it.origin.root));
        self.hooks.retain(|(origin, _)| is_wanted(&origin.root));
        self.obstacles.retain(|(origin, _)| is_wanted(&origin.root));
        self.data_left.retain(|(origin, _)| is_wanted(&origin.root));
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
            match renderer.render(versions, &nothing, "").await {
                Ok(rendered) => {
                    self.add_hooks_for_fleet(sides, &origin, &last, &rendered);
                    self.obstacles
                        .extend(rendered.warnings.into_iter().map(|it| (origin.clone(), it)));
                    let [old, new] = &rendered.objects;
                    let [running, _] = versions;
                    self.obstacles.extend(other_apis(running, sides, new).map(|it| (origin, it)));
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

    fn add_warning(&mut self, origin: &Origin, key: &ObjectKey, fate: &Planned) {
        self.data_left.extend(fate.warning(key).map(|it| (origin.clone(), it)));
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
