//! Ends a deleted parent. A person's delete acts at once, and a removal from Git passes the stages.

use std::collections::BTreeMap;

use kogge_client::Error;
use kogge_engine::runner::Requeue;
use kogge_flux_core::stages;
use kogge_flux_removal::{is_back_in_git, request};
use kogge_model::ObjectKey;
use kogge_owners::{lineage::key_on, owner::Owner};

use super::{Parents, decide::Plan, departed::delete};

impl Parents {
    /// `instances` are those on the clusters of the fleet.
    pub(super) async fn leave(
        &self,
        parent: Owner,
        instances: BTreeMap<String, Owner>,
    ) -> Result<Option<Requeue>, Error> {
        if !self.passes_stages(&parent) {
            self.delete_instances(&parent).await?;
        } else if is_back_in_git(&parent) {
            // Its writer creates the next parent, which finds the remaining instances by their names.
        } else if request::store_first(&self.hub, &parent).await? {
            return Ok(Some(Some(std::time::Duration::ZERO)));
        } else {
            return self.advance(&parent, instances).await.map(Some);
        }
        self.set_finalizer(&parent, false).await?;
        Ok(Some(None))
    }

    fn passes_stages(&self, parent: &Owner) -> bool {
        let namespace = ObjectKey::new("", "Namespace", "", &parent.key.namespace);
        self.hub.fleet.is_in_stages(&parent.key)
            && request::of(&self.hub, parent).is_from_git
            && !parent.spec.suspend
            && self.hub.cache.get(&namespace).is_some_and(|it| !it.is_deleting())
    }

    /// Takes a parent that has left Git off the clusters whose revision lacks it.
    pub(super) fn plan_staged_removal(
        &self,
        parent: &Owner,
        instances: &BTreeMap<String, Owner>,
        plan: &mut Plan,
    ) {
        let request = request::of(&self.hub, parent);
        let fleet = &self.hub.fleet;
        for cluster in fleet.clusters().iter() {
            let name = &cluster.name;
            if !fleet.staged(&parent.stored, cluster).is_some_and(|it| it.is_absent) {
                continue;
            }
            plan.clusters.retain(|it| it != name);
            if instances.get(name).is_some_and(|it| !it.is_deleting()) {
                request::pass_on(&self.hub, &parent.key, &request, &key_on(name, &parent.key));
                plan.removed.push(name.clone());
            }
        }
    }

    /// It waits for no cluster.
    async fn delete_instances(&self, parent: &Owner) -> Result<(), Error> {
        let instances = stages::instances(&self.hub.cache, &parent.key);
        let instances: Vec<Owner> = instances.into_iter().map(Owner::of).collect();
        if let Some(policy) = &self.hub.fleet.instance_policy(&parent.stored) {
            self.record_preservation(policy, instances.iter()).await?;
        }
        let keeps_objects = parent.spec.suspend;
        let request = request::of(&self.hub, parent);
        for instance in &instances {
            request::pass_on(&self.hub, &parent.key, &request, &instance.key);
            delete(&self.hub, &instance.key, keeps_objects).await?;
        }
        Ok(())
    }
}
