//! Finds the changes that an instance's next run makes on its cluster, by a dry run there.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use kogge_api::{flux::Kustomization, kind::KUSTOMIZATION};
use kogge_client::Fault;
use kogge_engine::cache::without_status;
use kogge_flux_core::{destination::Destination, stages};
use kogge_model::{
    ObjectKey,
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_sync::marks::is_protected;
use serde_json::Value;

use super::{
    KustomizationController, inventory,
    marks::{self, Treatment},
    omissions,
    pruning::is_own,
};

const AT_ONCE: usize = 8;

pub struct Forecast {
    pub to: Destination,
    /// The instances in the result.
    pub children: Vec<Value>,
    /// Each object of the result as it is on the cluster, and as it will be.
    pub applied: Vec<(ObjectKey, [Option<Value>; 2])>,
    /// The objects of the inventory that the run deletes unless a result has them.
    pub prunable: Vec<Value>,
}

impl KustomizationController {
    pub async fn forecast(&self, instance: &Kustomization) -> Result<Forecast, String> {
        if !self.may_use_source(instance) {
            return Err("the hub blocks references to other namespaces".to_owned());
        }
        let to = Destination::open_to_read(&self.hub, instance.into()).await;
        let files = self.files(instance).map_err(|it| it.to_string())?;
        let mut built = self.build(instance, files).await.map_err(|it| it.message)?;
        omissions::drop_argo_cd(instance, &mut built);
        super::syncing::drop_hooks(instance, &mut built);
        let rendered = built.iter().map(|it| it.value.clone());
        let (children, objects): (_, Vec<_>) =
            rendered.partition(|it| to.is_child(&ObjectKey::of(it)));
        let runs = stream::iter(objects).map(|it| dry_run(&to, it)).buffered(AT_ONCE);
        let applied: Vec<_> = runs.try_collect().await?;

        let stored =
            self.find(&instance.metadata.namespace, &instance.metadata.name).filter(|_| {
                instance.spec.prune && stages::reason_to_keep(&instance.metadata).is_none()
            });
        let mut owned: Vec<ObjectKey> =
            stored.iter().flat_map(inventory::entries).filter_map(inventory::key).collect();
        owned.retain(|key| applied.iter().all(|(other, _)| other != key));
        to.load(owned.clone()).await.map_err(|it| it.chain())?;
        let prunable = owned.iter().filter_map(|key| to.value(key));
        let me = KUSTOMIZATION.key(&instance.metadata.namespace, &instance.metadata.name);
        let prunable = prunable.filter(|live| is_prunable(&to, live, &me)).collect();
        Ok(Forecast { to, children, applied, prunable })
    }
}

/// Whether the Kustomization `me` deletes a live object that no result has.
pub fn is_prunable(to: &Destination, live: &Value, me: &ObjectKey) -> bool {
    is_own(to, live, me) && !is_protected(live)
}

async fn dry_run(
    to: &Destination,
    rendered: Value,
) -> Result<(ObjectKey, [Option<Value>; 2]), String> {
    let (resource, mut manifest) =
        match to.locate(vec![rendered.clone()], "default").await.remove(0) {
            // The same commit may bring the definition of its kind.
            Err(error) if matches!(error.fault, Fault::NoSuchKind { .. }) => {
                return Ok((ObjectKey::of(&rendered), [None, Some(rendered)]));
            }
            located => located.map_err(|it| it.chain())?,
        };
    let key = ObjectKey::of(&manifest);
    let live = match to.client.get(&resource, &key.namespace, &key.name).await {
        Err(error) if error.is_not_found() => None,
        found => Some(found.map_err(|it| it.chain())?),
    };
    if marks::treatment(&manifest, live.as_ref()) == Treatment::LeaveAlone {
        return Ok((key, [None, None]));
    }
    let Some(live) = live else { return Ok((key, [None, Some(manifest)])) };
    for label in [KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE] {
        if let Some(value) = live["metadata"]["labels"].get(label) {
            manifest["metadata"]["labels"][label] = value.clone();
        }
    }
    to.prepare(&mut manifest, Some(&live), &|_| false).await;
    let next = to.dry_run(&resource, &manifest, Some(&live)).await;
    let next = next.map_err(|it| kogge_model::secrets::without_values_of(&manifest, it.chain()))?;
    Ok((key, [live, next].map(|it| Some(without_status(it)))))
}
