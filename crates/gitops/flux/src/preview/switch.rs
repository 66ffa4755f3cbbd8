//! The objects that each instance would have after a switch from templates.
//!
//! They start from the hub's real objects, with their secrets and random values. Renders add only the effect of
//! the instance's overrides and variables.

use std::{collections::BTreeMap, io, sync::Arc};

use kogge_api::flux::{Artifact, Kustomization};
use kogge_flux_core::{
    artifacts::git::Git,
    context::{Context, Versions},
    destination::{inputs, sharing},
    stages,
};
use kogge_flux_instances::{Parents, switch::helm_records};
use kogge_flux_kustomizations::{Obstacle, restore};
use kogge_model::{ObjectKey, object};
use kogge_owners::owner::Owner;
use kogge_placement::Policy;
use kogge_release::{Storage, Stored, values};
use serde::Deserialize as _;
use serde_json::Value;

pub use kogge_flux_instances::switch::{Survey, selector, templates};

use super::{
    Objects,
    release_input::with_defaults,
    releases::{Rendered, Renderer},
    side::{Expanded, Side},
};

/// The result for one cluster.
#[derive(Default)]
pub struct Planned {
    pub objects: Objects,
    /// The Jobs and Pods that Helm runs.
    pub hooks: Vec<ObjectKey>,
    /// Inputs that the instance reads on its cluster change these objects, or this release.
    pub changed_by_inputs: Vec<ObjectKey>,
}

/// `real` has the owner's templates as their author wrote them. The result is by cluster.
pub async fn plan(
    hub: Arc<Context>,
    git: Git,
    owner: Owner,
    policy: Policy,
    mut real: Objects,
) -> io::Result<(Survey, BTreeMap<String, Result<Planned, String>>)> {
    let kind =
        if owner.is_release() { super::HELM_RELEASE } else { kogge_api::kind::KUSTOMIZATION };
    let mut survey = Parents::new(hub.clone(), kind).survey(&owner, &policy).await;
    let mut all = BTreeMap::new();
    if !survey.obstacles.is_empty() {
        return Ok((survey, all));
    }
    let records = helm_records(&hub, &owner).await.map_err(io::Error::other)?;
    let stored = Storage::of(&records).map_err(io::Error::other)?.latest;
    if let Some(stored) = &stored {
        // The instance keeps the release's manifest, and no edit that somebody has made on the hub.
        real.extend(located(stored.objects(), &stored.namespace, &real));
    }
    let scratch = tempfile::tempdir()?;
    let sides = [(); 2].map(|()| Side::new(hub.clone(), git.clone(), scratch.path()));
    let mut renderer = Renderer::new(&sides, Versions::Newest);
    if !survey.has_held_change {
        match other_chart(&sides[0], &owner).await {
            Ok(version) => survey.other_chart = version,
            Err(why) => survey.obstacles.push(why),
        }
    }
    for (cluster, instances) in &survey.instances {
        let planned = match &stored {
            Some(stored) => {
                let running = Some(stored).filter(|_| survey.clusters.contains(cluster));
                of_release(&mut renderer, instances, running, cluster, &real).await
            }
            None => of_kustomization(&sides[0], instances, &real).await,
        };
        all.insert(cluster.clone(), planned);
    }
    Ok((survey, all))
}

/// Instances build a chart of their own from the present source. Returns its version, unless it is the running chart.
async fn other_chart(side: &Side, owner: &Owner) -> Result<Option<String>, String> {
    let key = stages::source_keys(&owner.stored).into_iter().next();
    let key = key.filter(|_| !owner.stored["spec"]["chart"].is_null());
    let Some(mut chart) = key.and_then(|it| side.hub.cache.value(&it)) else { return Ok(None) };
    let running = Artifact::deserialize(chart["status"]["artifact"].take()).unwrap_or_default();
    // The generation is part of the version of a chart with `valuesFiles`.
    chart["metadata"]["generation"] = 1.into();
    let built = side.charts.preview(chart, None).await?;
    if built.version != running.revision {
        Ok(Some(built.version))
    } else if kogge_fetch::digest(&built.archive) == running.digest {
        Ok(None)
    } else {
        Err(format!(
            "the files of its chart have changed since version {} was released; raise that version or revert them",
            built.version
        ))
    }
}

/// Gives the objects of a render the keys that they have among the real ones.
fn located(objects: Vec<Value>, namespace: &str, real: &Objects) -> Objects {
    let locate = |mut object: Value| {
        let key = ObjectKey::of(&object);
        let namespaced = ObjectKey { namespace: namespace.to_owned(), ..key.clone() };
        if key.namespace.is_empty() && real.contains_key(&namespaced) {
            object["metadata"]["namespace"] = namespace.into();
        }
        (ObjectKey::of(&object), object)
    };
    objects.into_iter().map(locate).collect()
}

/// Makes the change between two renders in the real objects.
fn changed(real: &Objects, [plain, own]: [Objects; 2]) -> Objects {
    let mut all = real.clone();
    all.retain(|key, _| own.contains_key(key) || !plain.contains_key(key));
    for (key, mut object) in own {
        if let Some((plain, real)) = plain.get(&key).zip(real.get(&key)) {
            restore(&mut object, plain, real);
        }
        all.insert(key, object);
    }
    all
}

fn text(obstacle: Obstacle) -> String {
    let (Obstacle::Waits(why) | Obstacle::Fails(why)) = obstacle;
    why
}

/// `stored` is `None` for a cluster that gets the release for the first time.
async fn of_release(
    renderer: &mut Renderer<'_>,
    [plain, own]: &[Value; 2],
    stored: Option<&Stored>,
    cluster: &str,
    real: &Objects,
) -> Result<Planned, String> {
    let [hub, _] = renderer.hubs();
    let release = with_defaults(own)?;
    let read = inputs::read(hub, own, sharing::values_of(own)).await.map_err(|it| it.message)?;
    let namespace = object::namespace(own);
    let values = values::compose(&release, |it| {
        read.value(&ObjectKey::new("", &it.kind, namespace, &it.name))
    })?
    .values;
    let versions = [stored.and(Some(plain)), Some(own)];
    let nothing = [Expanded::default(), Expanded::default()];
    let Rendered { objects, hooks, .. } =
        renderer.render(versions, &nothing, cluster).await.map_err(text)?;
    let has_other_inputs =
        plain["spec"] == own["spec"] && stored.is_some_and(|it| it.values != values);
    let parent = kogge_owners::lineage::parent_of(own);
    Ok(Planned {
        objects: changed(real, objects),
        hooks: hooks.iter().map(ObjectKey::of).collect(),
        changed_by_inputs: Vec::from_iter(parent.filter(|_| has_other_inputs)),
    })
}

async fn of_kustomization(
    side: &Side,
    instances: &[Value; 2],
    real: &Objects,
) -> Result<Planned, String> {
    let mut renders = [Objects::new(), Objects::new()];
    let mut last = Kustomization::default();
    for (manifest, render) in instances.iter().zip(&mut renders) {
        last = Kustomization::deserialize(manifest).map_err(|it| it.to_string())?;
        let find = |key: &ObjectKey| side.input(manifest, key, &Expanded::default());
        *render = located(
            side.kustomizations.preview(&last, &find).await.map_err(text)?,
            "default",
            real,
        );
    }
    // Only a dry run has the inputs on the cluster, and the verdict of its API server.
    let applied = side.kustomizations.forecast(&last).await?.applied.into_iter();
    let pods = |version: &Option<Value>| Some(version.as_ref()?["spec"]["template"].clone());
    let restarted = applied.filter(|(_, [now, next])| now.is_some() && pods(now) != pods(next));
    Ok(Planned {
        objects: changed(real, renders),
        changed_by_inputs: restarted.map(|(key, _)| key).collect(),
        ..Planned::default()
    })
}
