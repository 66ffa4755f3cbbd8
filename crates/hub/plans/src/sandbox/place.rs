//! Runs placement in the copy, for the templates that the hub would place again.

use std::collections::BTreeSet;

use kogge_api::fleet::{ApiEnablement, ApiResource, Cluster};
use kogge_client::{Error, Fault};
use kogge_controllers::{placement::PlacementController, rebalancer::RebalancerController};
use kogge_engine::{cache::Changed, runner::Controller};
use kogge_model::{ObjectKey, object};
use kogge_state::{context::Context, kinds::cluster_key, templates};
use kogge_view::CLUSTER_API_VERSION;
use serde_json::{Value, json};

use super::Sandbox;

pub(crate) struct Placer {
    placement: PlacementController,
    rebalancer: RebalancerController,
    /// The number of handled changes in the sandbox's log.
    seen: usize,
    /// Templates that need a run although the log has no change of them.
    added: BTreeSet<ObjectKey>,
}

impl Placer {
    pub fn new(sandbox: &Sandbox) -> Self {
        let state = sandbox.state.clone();
        let statuses = sandbox.statuses.clone();
        Self {
            rebalancer: RebalancerController::new(state.hub.clone()),
            placement: PlacementController::new(state.hub, state.policies, state.reports, statuses)
                .for_plan(),
            seen: 0,
            added: BTreeSet::new(),
        }
    }

    pub(crate) fn add(&mut self, templates: Vec<ObjectKey>) {
        self.added.extend(templates);
    }

    /// Runs the controllers until they write no more. Records a refused binding in the sandbox's
    /// `unplaced`, which the caller must report.
    pub async fn settle(&mut self, sandbox: &mut Sandbox) -> Result<(), Error> {
        let hub = sandbox.state.hub.clone();
        let mut queue = std::mem::take(&mut self.added);
        while self.seen < sandbox.log.len() || sandbox.has_new_rules || !queue.is_empty() {
            let changes = &sandbox.log[std::mem::replace(&mut self.seen, sandbox.log.len())..];
            queue.extend(affected(&self.placement, changes));
            for key in affected(&self.rebalancer, changes) {
                sandbox.run(self.rebalancer.reconcile(&key)).await?;
            }
            if std::mem::take(&mut sandbox.has_new_rules) {
                queue.extend(sandbox.templates());
            }
            queue.extend(sandbox.take_staged_deletions());
            let Some(key) = queue.pop_first() else { continue };
            sandbox.unplaced.remove(&key);
            match sandbox.run(Box::pin(self.placement.reconcile(&key))).await {
                Err(error) if matches!(error.fault, Fault::Invalid(_)) => {
                    sandbox.unplaced.insert(key.clone(), error.fault.to_string());
                }
                result => _ = result?,
            }
            let has_changed = |it: &ObjectKey| sandbox.originals.contains_key(it);
            if key.is_definition()
                && (has_changed(&key) || has_changed(&hub.cache.binding_key(&key)))
            {
                sandbox.run(report_kind(&hub, &key)).await?;
            }
        }
        Ok(())
    }
}

/// Passes changes to a controller. Returns the keys that it has to reconcile.
pub(crate) fn affected(controller: &impl Controller, changes: &[Changed]) -> BTreeSet<ObjectKey> {
    changes
        .iter()
        .flat_map(|it| [controller.index(it), controller.affected_keys(it)])
        .flatten()
        .collect()
}

/// Adds a custom kind to the status of the clusters that get its definition, as their agents would.
async fn report_kind(hub: &Context, key: &ObjectKey) -> Result<(), Error> {
    let definition = hub.cache.value(key).unwrap_or_default();
    for name in templates::clusters(hub.cache.binding(key).unwrap_or_default().spec) {
        let key = cluster_key(&name);
        let mut apis =
            hub.cache.read::<Cluster>(&key).unwrap_or_default().status.api_enablements.to_vec();
        // A cluster without a list counts as serving every kind.
        if !apis.is_empty() {
            add_kind(&mut apis, &definition);
            hub.patch_status(CLUSTER_API_VERSION, &key, &json!({"apiEnablements": apis})).await?;
        }
    }
    Ok(())
}

fn add_kind(apis: &mut Vec<ApiEnablement>, definition: &Value) {
    let text = |path| object::text(definition, path).to_owned();
    let versions = definition["spec"]["versions"].as_array().into_iter().flatten();
    for version in versions.filter(|it| it["served"] == true) {
        let group_version = format!("{}/{}", text("/spec/group"), object::text(version, "/name"));
        let kind = ApiResource { name: text("/spec/names/plural"), kind: text("/spec/names/kind") };
        match apis.iter_mut().find(|it| it.group_version == group_version) {
            Some(api) if api.resources.contains(&kind) => {}
            Some(api) => api.resources.push(kind),
            None => apis.push(ApiEnablement { group_version, resources: vec![kind] }),
        }
    }
}
