//! Prepares each write of a Kustomization or a HelmRelease, by the rules of [`kogge_sync::write`] and
//! [`kogge_sync::takeover`].

use kogge_api::kind::{HELM_RELEASE, KUSTOMIZATION, Kind};
use kogge_client::{Apply, Error};
use kogge_model::{ObjectKey, Resource};
use kogge_owners::{
    lineage::{kustomization_of, release_of},
    owner::Owner,
};
use kogge_sync::{
    cluster_fields::{Ownership, Scaler, scale_target},
    couple::StrategySwitch,
    fields::entries,
    ownership::{HELM_MANAGER, KUSTOMIZATION_MANAGER},
    takeover::{self, Takeover, Taker},
    write,
};
use serde_json::Value;

use super::{Admitted, Destination, Place};
use crate::{leaving::yields, reader::Reader};

/// Selects the objects that the same change deletes.
pub type Deleted<'a> = &'a (dyn Fn(&ObjectKey) -> bool + Sync);

impl Destination {
    /// The field manager of the owner's objects.
    pub fn manager(&self) -> &'static str {
        if KUSTOMIZATION.matches(&self.owner) { KUSTOMIZATION_MANAGER } else { HELM_MANAGER }
    }

    /// Turns a manifest into the object to send. A workload whose autoscaler is `deleted` gets the
    /// replicas of the manifest.
    pub async fn prepare(&self, object: &mut Value, live: Option<&Value>, deleted: Deleted<'_>) {
        let mut has_autoscaler = false;
        if let Some(live) = live.filter(|it| self.is_on_cluster(it))
            && object.pointer("/spec/replicas").is_some_and(|it| *it != live["spec"]["replicas"])
        {
            let key = ObjectKey::of(live);
            let scales = |autoscaler: &Value| {
                scale_target(autoscaler).as_ref() == Some(&key)
                    && !deleted(&ObjectKey::of(autoscaler))
            };
            // As for the agent, a cluster that shows no autoscalers counts as one without any.
            let all = self.own.list(&Resource::pod_autoscalers(), &key.namespace, "").await;
            let autoscaler = all.unwrap_or_default().into_iter().find(scales);
            has_autoscaler = autoscaler.is_some();
            // The deletion of another owner's autoscaler turns the replicas into drift.
            if autoscaler.is_some_and(|it| self.get(&ObjectKey::of(&it)).is_none()) {
                self.check_again();
            }
        }
        self.prepare_with(object, live, has_autoscaler);
    }

    fn prepare_with(&self, object: &mut Value, live: Option<&Value>, has_autoscaler: bool) {
        if !self.is_on_cluster(object) {
            return write::prepare_template(object, live, self.manager());
        }
        let scaler = live.map(|it| Scaler::of(it, has_autoscaler)).unwrap_or_default();
        let ownership = Ownership { ours: self.manager(), initial: &[], scaler };
        write::prepare_for_one_request(object, live, &ownership.into());
    }

    fn is_on_cluster(&self, object: &Value) -> bool {
        matches!(self.place, Place::Cluster(_)) && !self.is_on_hub(&ObjectKey::of(object))
    }

    /// Returns a prepared object as its apply would leave it.
    pub async fn dry_run(
        &self,
        resource: &Resource,
        object: &Value,
        live: Option<&Value>,
    ) -> Result<Value, Error> {
        let is_child = self.is_child(&ObjectKey::of(object));
        let client = if is_child { &Reader::from(self.nested.clone()) } else { &self.client };
        let Some(switch) = live.and_then(|it| StrategySwitch::of(object, it)) else {
            return client.dry_run(resource, object, self.manager()).await;
        };
        let mut result = client.dry_run(resource, &switch.trial(object), self.manager()).await?;
        switch.complete(&mut result);
        Ok(result)
    }

    /// Whether the write of a manifest depends on its live object, as far as the loaded one shows.
    pub fn needs_live(&self, manifest: &Value) -> bool {
        let Some(loaded) = self.value(&ObjectKey::of(manifest)) else { return false };
        let prepared = |live| {
            let mut object = manifest.clone();
            self.prepare_with(&mut object, live, false);
            object
        };
        // An autoscaler may change the replicas at any time.
        loaded.pointer("/spec/replicas").is_some()
            || self.takeover(&loaded).is_some()
            || prepared(Some(&loaded)) != prepared(None)
    }

    fn takeover(&self, live: &Value) -> Option<Takeover> {
        let is_kustomization = KUSTOMIZATION.matches(&self.owner);
        // A Kustomization and a release may add fields to each other's objects.
        let (other_kind, other_manager) = if is_kustomization {
            (HELM_RELEASE, HELM_MANAGER)
        } else {
            (KUSTOMIZATION, KUSTOMIZATION_MANAGER)
        };
        let has_fields = entries(live).any(|entry| entry.manager == other_manager);
        let sharer = (has_fields && self.is_shared(live, other_kind)).then_some(other_manager);
        // Argo CD leaves the fields that Git never had.
        let reverts_edits = is_kustomization && !self.runs_application;
        let taker = Taker { manager: self.manager(), reverts_edits, sharer };
        takeover::plan(live, &taker)
    }

    /// Whether a staying owner of a kind has an object. The labels do not tell, since they name only the
    /// last writer, which may be gone. But an owner lists an object only at the end of its run.
    fn is_shared(&self, live: &Value, kind: Kind) -> bool {
        let key = ObjectKey::of(live);
        let labelled = [release_of(live), kustomization_of(live)];
        self.owners(kind).into_iter().any(|(other, stored)| {
            let lists_it = || {
                stored.mentions(&key.name)
                    && Owner::of(stored.unmanaged()).objects().any(|listed| listed == key)
            };
            (labelled.contains(&Some(other.clone())) || lists_it())
                && !yields(&self.hub, &other, &self.owner)
        })
    }
}

/// An object whose fields have changed their owner.
pub struct TakenOver {
    pub takeover: Takeover,
    pub live: Value,
}

impl Admitted {
    /// Applies a prepared object.
    pub async fn apply(
        &self,
        resource: &Resource,
        object: &Value,
        live: Option<&Value>,
    ) -> Result<Value, Error> {
        self.switch_strategy(resource, object, live).await?;
        let options = Apply { manager: self.to.manager(), force: true, dry_run: false };
        self.client_for(&ObjectKey::of(object)).apply(resource, object, options).await
    }

    /// Makes the change that an apply cannot make, if the object needs one.
    pub async fn switch_strategy(
        &self,
        resource: &Resource,
        object: &Value,
        live: Option<&Value>,
    ) -> Result<(), Error> {
        match live.and_then(|it| StrategySwitch::of(object, it)) {
            Some(switch) => self.client().overwrite(resource, &switch.patch(object)).await,
            None => Ok(()),
        }
    }

    /// Takes the fields of an earlier deployer over, if the loaded object has any.
    pub async fn take_over(
        &self,
        resource: &Resource,
        key: &ObjectKey,
    ) -> Result<Option<TakenOver>, Error> {
        let to = &self.to;
        if to.value(key).is_none_or(|it| to.takeover(&it).is_none()) {
            return Ok(None);
        }
        // The loaded object may be slightly behind, and the API server would refuse the patch.
        let client = self.client_for(key);
        let before = to.record(key, client.get(resource, &key.namespace, &key.name).await?);
        let Some(takeover) = to.takeover(&before) else { return Ok(None) };
        let live = client.json_patch(resource, &key.namespace, &key.name, &takeover.patch).await?;
        Ok(Some(TakenOver { takeover, live: to.record(key, live) }))
    }
}
