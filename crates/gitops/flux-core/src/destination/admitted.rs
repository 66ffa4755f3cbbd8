//! Asks the gate of a cluster for a client that writes.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{flux::HelmRelease, kind::HELM_RELEASE, read};
use kogge_client::Client;
use kogge_dns::settings::published_by;
use kogge_model::{ObjectKey, object};
use kogge_owners::{kinds, lineage};
use kogge_sync::gate::{self, Change, Deletion, Pass, Request, Standing, Wait};

use super::{Destination, open};
use crate::context::Context;

/// A destination whose gate has let a change through.
#[derive(Clone)]
pub struct Admitted {
    pub(super) to: Destination,
    pass: Pass,
}

/// The namespaces of the objects that an owner has on its cluster, and those of its release.
pub(super) fn namespaces_of(
    hub: &Context,
    owner: &serde_json::Value,
    standing: &Standing,
) -> BTreeSet<String> {
    if standing.paused.is_empty() {
        return BTreeSet::new();
    }
    let keys = lineage::inventory(owner);
    let mut all: BTreeSet<_> =
        keys.filter(|it| !kinds::runs_on_hub(&hub.cache, it)).map(|it| it.namespace).collect();
    if HELM_RELEASE.matches(&ObjectKey::of(owner))
        && let Ok(release) = read::<HelmRelease>(owner)
    {
        all.extend([release.target_namespace(), release.storage_namespace()].map(str::to_owned));
    }
    all
}

impl Destination {
    pub fn admit(&self, request: impl Into<Request>) -> Result<Admitted, Wait> {
        let mut request = Request { outside: self.outside.clone(), ..request.into() };
        request.namespaces.extend(self.namespaces.iter().cloned());
        let pass = gate::decide(&self.standing, request)?;
        Ok(Admitted { to: self.clone(), pass })
    }

    /// The refusal of a kind or a name in DNS among these objects. The hub checks its own objects at
    /// their write.
    pub fn tenant_refusal<'a>(
        &self,
        objects: impl IntoIterator<Item = &'a serde_json::Value>,
    ) -> Option<String> {
        let mut open: Vec<_> = objects.into_iter().filter(|_| !self.limits.is_empty()).collect();
        open.reverse();
        while let Some(object) = open.pop() {
            let key = ObjectKey::of(object);
            let of_name =
                || published_by(object).iter().find_map(|it| self.limits.name_refusal(it));
            let refusal =
                self.limits.kind_refusal(&key).or_else(of_name).filter(|_| !self.is_on_hub(&key));
            if refusal.is_some() {
                return refusal;
            }
            // Helm takes an object of any kind for a list if it has this field.
            open.extend(
                object["items"].as_array().into_iter().flatten().filter(|it| it.is_object()),
            );
        }
        None
    }

    /// A paused namespace that one of these objects is in.
    pub fn paused_namespace<'a>(
        &self,
        objects: impl IntoIterator<Item = &'a serde_json::Value>,
    ) -> Option<String> {
        let paused =
            objects.into_iter().filter(|it| self.standing.paused.contains(object::namespace(it)));
        paused.map(ObjectKey::of).find(|it| !self.is_on_hub(it)).map(|it| it.namespace)
    }

    /// Lets the gate know the objects of a new version.
    #[must_use]
    pub fn delivering<'a>(
        mut self,
        objects: impl IntoIterator<Item = &'a serde_json::Value> + Clone,
    ) -> Self {
        self.namespaces.extend(self.paused_namespace(objects.clone()));
        self.outside = self.outside.take().or_else(|| self.tenant_refusal(objects));
        self
    }

    /// The breach of a TenantPolicy. It counts also while there is nothing to change.
    pub fn breach(&self) -> Option<Wait> {
        self.admit(Change::Version).err().filter(|it| matches!(it, Wait::OutsideTenantPolicy(_)))
    }

    pub fn closed_since(&self) -> Option<Timestamp> {
        self.standing.closed_since
    }

    /// Whether a change would still pass, with the present facts of the cluster.
    pub fn still_admits(&self, change: Change) -> Result<(), Wait> {
        let tenants = &self.hub.tenants;
        let owner = self.hub.cache.value(&self.owner).unwrap_or_default();
        let breaches =
            tenants.breaches(&tenants.limits_of(&owner), &owner, &self.hub.fleet.clusters());
        let standing = open::standing(&self.hub, &self.place, &self.owner);
        let namespaces = namespaces_of(&self.hub, &owner, &standing);
        let request = Request { outside: breaches.into_iter().next(), namespaces, ..change.into() };
        gate::decide(&standing, request).map(drop)
    }

    /// The wait of a version that deletes objects, if it needs an approval.
    pub fn hold(&self, deletion: Deletion) -> Option<Wait> {
        let request = Request { deletion: Some(deletion), ..Change::Repair.into() };
        self.admit(request).err().filter(|it| matches!(it, Wait::Approval(_)))
    }
}

impl Admitted {
    /// Has the rights of the Kustomization or the HelmRelease.
    pub fn client(&self) -> &Client {
        self.to.client.writing(&self.pass)
    }

    /// The client that writes an object. Only the hub may write an instance, so the caller has to
    /// check the rights to one.
    pub fn client_for(&self, key: &ObjectKey) -> &Client {
        if self.to.is_child(key) { self.to.nested() } else { self.client() }
    }

    /// The client that deletes an object which its owner no longer has.
    pub fn client_to_remove(&self, key: &ObjectKey) -> &Client {
        assert!(self.pass.allows_removals(), "the pass of a repair removes nothing");
        self.client_for(key)
    }

    /// Has the rights of the agent or of the kubeconfig.
    pub(super) fn own(&self) -> &Client {
        self.to.own.writing(&self.pass)
    }
}
