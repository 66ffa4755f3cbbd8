//! Gives each copy of a custom workload its share of the replicas. Pure.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::ObjectKey;
use serde_json::Value;

use super::{
    desired::{DesiredObjects, Placed},
    overridden::{Failure, Overridden, OverriddenWorks, held},
    render,
};

/// Returns an object with this number of replicas.
pub type Revise<'a> = &'a dyn Fn(Value, u32) -> Result<Value, String>;

/// Replaces the template's own works. They must not be overridden yet.
pub fn apply(
    placed: &Placed<'_>,
    revise: Revise<'_>,
    wanted: &mut DesiredObjects,
) -> Result<(), String> {
    let key = ObjectKey::of(placed.template);
    let binding = placed.binding;
    let old = binding.graceful_eviction_tasks.iter().map(|it| (&it.from_cluster, it.replicas));
    let shares: BTreeMap<_, _> =
        old.chain(binding.clusters.iter().map(|it| (&it.name, it.replicas))).collect();
    let mut revised = BTreeMap::new();
    for (cluster, works) in &mut wanted.by_cluster {
        let own = works.iter_mut().find(|it| it.key == key);
        let Some((work, share)) = own.zip(shares.get(cluster).copied().flatten()) else { continue };
        let autoscaled = placed.autoscaled.contains(cluster);
        let variant = (work.hash.clone(), work.handling.suspended, autoscaled, share);
        if !revised.contains_key(&variant) {
            let object = revise(serde_json::from_slice(&work.manifest).unwrap_or_default(), share)?;
            let mut handling = work.handling.clone();
            handling.initial.retain(|it| it != "replicas");
            handling.initial.extend(render::initial_replicas(&object, autoscaled));
            revised.insert(variant.clone(), render::work(&object, work.mode, handling));
        }
        work.clone_from(&revised[&variant]);
    }
    Ok(())
}

/// Lets each cluster keep its last version of a template, and of its dependencies.
pub fn hold(key: &ObjectKey, failure: &Failure, wanted: &mut DesiredObjects) -> OverriddenWorks {
    let mut found = OverriddenWorks::new();
    for (cluster, works) in &mut wanted.by_cluster {
        for work in works.iter_mut() {
            *work = held(work);
        }
        wanted.outdated.insert(cluster.clone());
        let own = works.iter().filter(|it| it.key == *key);
        found.insert(
            cluster.clone(),
            own.map(|it| Arc::new(Overridden::failed(it, failure.clone()))).collect(),
        );
    }
    found
}
