//! The changes that instances make when a recovery ends.
//!
//! A restored hub has no record of the versions that clusters run, so this asks the clusters. A
//! Kustomization makes a dry run there. A release is compared with Helm's record of it.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
};

use futures::{StreamExt as _, stream};
use kogge_api::{
    flux::{Artifact, HelmRelease, Instance, Kustomization},
    kind::{HELM_CHART, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_client::Client;
use kogge_flux_core::{
    artifacts::{git::Git, sources::pinned},
    context::{Context, Versions},
    destination::{Destination, inputs, sharing},
    reader::Reader,
};
use kogge_flux_kustomizations::Obstacle;
use kogge_flux_releases::source_of;
use kogge_model::{ObjectKey, Resource, object};
use kogge_owners::lineage::inventory;
use kogge_release::{Storage, Stored, Target, values};
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};

use super::{
    Difference, Origin, Preview, TIME,
    release_input::with_defaults,
    removals::Removals,
    side::{Owner, Side},
};

const CLUSTERS_AT_ONCE: usize = 8;

pub async fn after_recovery(hub: Arc<Context>, git: Git) -> io::Result<Preview> {
    let scratch = tempfile::tempdir()?;
    let side = Side::new(hub, git, scratch.path());
    let (mut roots, obstacles) = side.roots(Versions::Staged);
    let mut removals = Removals::of_roots(&side);
    for cluster in removals.keys() {
        roots.entry(cluster.clone()).or_default();
    }
    let mut all = Preview { obstacles, ..Preview::default() };
    let runs: Vec<_> = roots
        .into_iter()
        .map(|(cluster, own)| {
            Box::pin(of_cluster(&side, own, removals.remove(&cluster).unwrap_or_default()))
        })
        .collect();
    let mut clusters = stream::iter(runs).buffered(CLUSTERS_AT_ONCE);
    let collect = async {
        while let Some(found) = clusters.next().await {
            all.differences.extend(found.differences);
            all.obstacles.extend(found.obstacles);
            all.clusters_in_use.extend(found.clusters_in_use);
        }
    };
    let done = timeout_at(Instant::now() + TIME, collect).await;
    Ok(Preview { is_cut_short: done.is_err(), ..all })
}

/// The state of the walk through one cluster's instances.
#[derive(Default)]
struct Walk {
    found: Preview,
    removals: Removals,
    next: Vec<(Origin, Value)>,
    /// The objects that some result has.
    wanted: BTreeSet<ObjectKey>,
}

async fn of_cluster(side: &Side, roots: BTreeMap<ObjectKey, Owner>, removals: Removals) -> Preview {
    let mut walk = Walk { wanted: roots.keys().cloned().collect(), removals, ..Walk::default() };
    // An instance that cannot be written keeps its stored version.
    let manifest = |key: &ObjectKey, planned: Value| {
        if planned.is_null() { side.hub.cache.value(key) } else { Some(planned) }
    };
    walk.next.extend(
        roots.into_iter().filter_map(|(key, it)| Some((it.origin, manifest(&key, it.manifest)?))),
    );
    while let Some((origin, instance)) = walk.next.pop() {
        let key = ObjectKey::of(&instance);
        let stored = side.hub.cache.value(&key).unwrap_or_default();
        let compared = match &key {
            _ if instance["spec"]["suspend"] == true || stored["spec"]["suspend"] == true => Ok(()),
            it if KUSTOMIZATION.matches(it) => {
                walk.add_kustomization(side, &origin, &instance).await
            }
            it if HELM_RELEASE.matches(it) => walk.add_release(side, &origin, &instance).await,
            _ => Ok(()),
        };
        if let Err(why) = compared {
            walk.found
                .obstacles
                .push((origin, Obstacle::Fails(format!("its changes are not listed: {why}"))));
        }
    }
    walk.found.differences.retain(|Difference { versions: [now, next], .. }| now != next);
    walk.removals.list(&side.hub, &walk.wanted, &mut walk.found).await;
    walk.found
}

impl Walk {
    fn add_child(&mut self, origin: &Origin, child: Value) {
        let key = ObjectKey::of(&child);
        let Some(name) = Instance::of(&child).map(|it| it.name.to_owned()) else { return };
        if self.wanted.insert(key.clone()) {
            self.next.push((Origin { owner: ObjectKey { name, ..key }, ..origin.clone() }, child));
        }
    }

    async fn add_kustomization(
        &mut self,
        side: &Side,
        origin: &Origin,
        instance: &Value,
    ) -> Result<(), String> {
        let instance = Kustomization::deserialize(instance).map_err(|it| it.to_string())?;
        let forecast = side.kustomizations.forecast(&instance).await?;
        self.wanted.extend(forecast.applied.iter().map(|(key, _)| key.clone()));
        if forecast.applied.iter().any(|(key, [now, _])| {
            now.is_some() && !key.namespace.is_empty() && !forecast.to.is_on_hub(key)
        }) {
            self.found.clusters_in_use.insert(origin.cluster.clone());
        }
        for live in forecast.prunable {
            self.removals.add(origin, &forecast.to, live);
        }
        let changes = forecast.applied.into_iter().filter(|(_, [now, next])| now != next);
        self.found.differences.extend(changes.map(|(key, versions)| Difference {
            origin: origin.clone(),
            key,
            versions,
        }));
        for child in forecast.children {
            self.add_child(origin, child);
        }
        Ok(())
    }

    /// Values may be secret, so the difference only says that they change.
    async fn add_release(
        &mut self,
        side: &Side,
        origin: &Origin,
        instance: &Value,
    ) -> Result<(), String> {
        let stored = side.hub.cache.value(&ObjectKey::of(instance)).unwrap_or_default();
        for child in inventory(&stored).filter_map(|it| side.hub.cache.value(&it)) {
            self.add_child(origin, child);
        }
        self.wanted.extend(inventory(&stored));
        let release = with_defaults(instance)?;
        let to = Destination::open_to_read(&side.hub, (&release).into()).await;
        let installed = latest(&to.client, &release).await?;
        let read = inputs::read(&side.hub, instance, sharing::values_of(instance))
            .await
            .map_err(|it| it.message)?;
        let values = values::compose(&release, |it| {
            read.value(&ObjectKey::new("", &it.kind, &release.metadata.namespace, &it.name))
        })?
        .values;
        let versions = match installed {
            None => [None, Some(json!({}))],
            Some(now) => {
                self.found.clusters_in_use.insert(origin.cluster.clone());
                let next_values = if now.values == values { "as installed" } else { "others" };
                let next_chart = next_chart(&side.hub, &release, &now.chart_version)?;
                [
                    json!({"chart": now.chart_version, "values": "as installed"}),
                    json!({"chart": next_chart, "values": next_values}),
                ]
                .map(Some)
            }
        };
        self.found.differences.push(Difference {
            origin: origin.clone(),
            key: origin.owner.clone(),
            versions,
        });
        Ok(())
    }
}

/// Helm's last record of a release on a cluster.
async fn latest(cluster: &Reader, release: &HelmRelease) -> Result<Option<Stored>, String> {
    let target = Target::wanted(release);
    let records = cluster.list(&Resource::secrets(), &target.storage, &target.selector()).await;
    Ok(Storage::of(&records.map_err(|it| it.chain())?).map_err(|it| it.to_string())?.latest)
}

/// The objects of the release that a new instance would upgrade, each with the namespace that it needs.
pub async fn installed(cluster: Client, instance: Value) -> Result<Vec<Value>, String> {
    let cluster = Reader::from(cluster);
    let Some(stored) = latest(&cluster, &with_defaults(&instance)?).await? else {
        return Ok(Vec::new());
    };
    let mut objects = stored.objects();
    for it in objects.iter_mut().filter(|it| object::namespace(it).is_empty()) {
        let key = ObjectKey::of(it);
        if cluster.resource_of_kind(&key.group, &key.kind).await.is_ok_and(|it| it.namespaced) {
            it["metadata"]["namespace"] = stored.namespace.as_str().into();
        }
    }
    Ok(objects)
}

/// The version of a release's next chart, or its revision if only the archive has the version.
fn next_chart(hub: &Context, release: &HelmRelease, installed: &str) -> Result<String, String> {
    let source = source_of(release).ok_or("spec.chart or spec.chartRef must be set")?;
    let newest = || Artifact::deserialize(&hub.cache.value(&source)?["status"]["artifact"]).ok();
    let Some(Artifact { revision, .. }) = pinned(&source, &release.metadata).or_else(newest) else {
        let asked =
            release.spec.chart.as_ref().and_then(|it| it.spec.rest.get("version")?.as_str());
        return asked
            .filter(|it| *it == installed)
            .map(str::to_owned)
            .ok_or_else(|| format!("the hub has not fetched {source} yet"));
    };
    // The version of a chart from an OCIRepository ends with the start of its digest.
    let has_digest =
        installed.split_once('+').is_some_and(|(_, start)| revision.contains(&format!(":{start}")));
    Ok(if !HELM_CHART.matches(&source) && has_digest { installed.to_owned() } else { revision })
}
