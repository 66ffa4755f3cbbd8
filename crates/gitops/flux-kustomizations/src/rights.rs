//! Checks which objects a Kustomization's user may read and write.

use kogge_api::{
    flux::{InventoryEntry, Kustomization},
    kind::KUSTOMIZATION,
};
use kogge_client::{Error, Fault};
use kogge_flux_core::{
    context::Context,
    destination::{Destination, Place, Writer},
};
use kogge_model::{ObjectKey, Resource, object};
use kogge_owners::tenancy::{Action, Identity, no_account};

use super::{
    KustomizationController,
    apply::{Applier, Refused},
    health::listed,
    inventory,
    item::Item,
    marks::{Treatment, treatment},
    prune::Pruned,
    source_of,
};

impl KustomizationController {
    /// Returns the reason why the Kustomization may not be built, if there is one.
    pub(super) async fn denied(
        &self,
        to: &Destination,
        kustomization: &Kustomization,
    ) -> Result<Option<String>, Error> {
        if !to.is_remote() && !self.hub.tenants.exists(&to.identity) {
            return Ok(Some(no_account(&to.identity)));
        }
        if !self.may_use_source(kustomization) {
            return Ok(Some(foreign_source(kustomization)));
        }
        self.unreadable(to, kustomization).await
    }

    /// The warning for a Kustomization that has the hub's rights only until its namespace is
    /// switched. It names the rights that are missing for `owned`, since nothing would be applied
    /// without them.
    pub(super) async fn warning(
        &self,
        kustomization: &Kustomization,
        owned: &[InventoryEntry],
    ) -> Result<Option<String>, Error> {
        let tenants = &self.hub.tenants;
        let identity = tenants.identity_after_switch(kustomization);
        let Some(identity) = identity.filter(|_| Writer::from(kustomization).place() == Place::Hub)
        else {
            return Ok(None);
        };
        let may_refer_to =
            |to: &str| tenants.allows_reference_after_switch(&kustomization.metadata.namespace, to);
        let mut obstacles = Vec::new();
        if !tenants.exists(&identity) {
            obstacles.push(no_account(&identity));
        }
        if !may_refer_to(&source_of(kustomization).namespace) {
            obstacles.push(foreign_source(kustomization));
        }
        let written = self.resolve_keys(owned.iter().filter_map(inventory::key)).await?;
        let read = self.resolve_keys(references(kustomization, may_refer_to)).await?;
        let writes = written.iter().flat_map(|(resource, key)| {
            ["patch", "delete"].map(|verb| Action::new(verb, resource, key))
        });
        let reads = read.iter().map(|(resource, key)| Action::new("get", resource, key));
        let actions: Vec<Action<'_>> = writes.chain(reads).collect();
        Ok(Some(tenants.steps_to_switch(&identity, obstacles, &actions)))
    }

    pub(super) fn may_use_source(&self, kustomization: &Kustomization) -> bool {
        let further = super::application::further_sources(kustomization);
        let mut sources = further.into_iter().chain([source_of(kustomization)]);
        sources.all(|it| self.may_refer_to(kustomization, &it.namespace))
    }

    fn may_refer_to(&self, kustomization: &Kustomization, namespace: &str) -> bool {
        self.hub.tenants.allows_reference(&kustomization.metadata.namespace, namespace)
    }

    /// Returns the missing right to read the dependencies and the objects of `spec.healthChecks`.
    async fn unreadable(
        &self,
        to: &Destination,
        kustomization: &Kustomization,
    ) -> Result<Option<String>, Error> {
        let identity = &to.identity;
        if *identity == Identity::Hub {
            return Ok(None);
        }
        let mut keys =
            references(kustomization, |namespace| self.may_refer_to(kustomization, namespace));
        // A cluster checks the rights to its own objects.
        let is_checked = |key: &ObjectKey| {
            (to.is_on_hub(key) || KUSTOMIZATION.matches(key))
                && !self.may_refer_to(kustomization, &key.namespace)
        };
        keys.retain(|it| !to.is_remote() || is_checked(it));
        let read = self.resolve_keys(keys).await?;
        let actions: Vec<Action<'_>> =
            read.iter().map(|(resource, key)| Action::new("get", resource, key)).collect();
        Ok(self.hub.tenants.missing(identity, &actions))
    }

    /// Objects with their resources. Kinds that the hub does not serve are omitted, since their
    /// objects are reported as missing elsewhere.
    async fn resolve_keys(
        &self,
        keys: impl IntoIterator<Item = ObjectKey>,
    ) -> Result<Vec<(Resource, ObjectKey)>, Error> {
        let mut found = Vec::new();
        for key in keys {
            match self.hub.client.resource_of_kind(&key.group, &key.kind).await {
                Ok(resource) => found.push((resource, key)),
                Err(error) if matches!(error.fault, Fault::NoSuchKind { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    /// The objects that left Kustomization `from` and that `other` can take. In the same namespace
    /// that is all of them: without the right to change one, `other` waits for the right. A
    /// Kustomization of another namespace cannot prevent the deletion of objects that it may not
    /// change.
    pub(super) async fn takeable<'a>(
        &self,
        from: &Kustomization,
        other: &Kustomization,
        departed: &'a [InventoryEntry],
    ) -> Vec<&'a InventoryEntry> {
        let identity = self.hub.tenants.identity(other);
        let is_remote = Writer::from(from).place() != Place::Hub;
        if identity == Identity::Hub
            || is_remote
            || from.metadata.namespace == other.metadata.namespace
        {
            return departed.iter().collect();
        }
        let live = on_hub(&self.hub, departed.iter().collect()).await;
        let actions: Vec<Action<'_>> = live.iter().map(|it| it.action("patch")).collect();
        let refused = self.hub.tenants.refused(&identity, &actions);
        let is_allowed = |it: &&Live<'_>| !refused.contains(&it.action("patch"));
        live.iter().filter(is_allowed).map(|it| it.entry).collect()
    }
}

fn foreign_source(kustomization: &Kustomization) -> String {
    kogge_owners::tenancy::blocked_reference(
        &source_of(kustomization),
        &kustomization.metadata.namespace,
    )
}

/// The objects that a Kustomization needs the right to read: the dependencies in namespaces that it
/// may not refer to freely, and the objects of `spec.healthChecks`.
fn references(
    kustomization: &Kustomization,
    may_refer_to: impl Fn(&str) -> bool,
) -> Vec<ObjectKey> {
    let dependencies = kustomization.spec.depends_on.iter().filter_map(|dependency| {
        let reference = &dependency.reference;
        let namespace = reference.namespace.as_ref()?;
        let key = KUSTOMIZATION.key(namespace, &reference.name);
        (!may_refer_to(namespace)).then_some(key)
    });
    let mut keys: Vec<ObjectKey> = dependencies.collect();
    if !kustomization.spec.wait {
        keys.extend(listed(kustomization));
    }
    keys
}

impl Applier<'_> {
    /// Refuses a set if the ServiceAccount may not write each of its templates.
    pub(super) fn check_rights(&self, items: &[Item]) -> Result<(), Refused> {
        if self.to.is_remote() {
            return Ok(());
        }
        let mut actions = Vec::new();
        // An object that Git itself leaves alone needs no right.
        let is_written = |it: &&Item| treatment(&it.value, None) != Treatment::LeaveAlone;
        for item in items.iter().filter(is_written) {
            let exists = self.hub.cache.get(&item.key).is_some();
            let verbs: &[&'static str] = if exists { &["patch"] } else { &["create", "patch"] };
            actions.extend(verbs.iter().map(|verb| Action::new(verb, &item.resource, &item.key)));
        }
        let missing = self.hub.tenants.missing(&self.to.identity, &actions);
        missing.map_or(Ok(()), |message| Err(Refused::Invalid(message)))
    }

    /// Returns the missing right to delete objects and to hand others over.
    pub(super) async fn cannot_prune(&self, plan: &Pruned) -> Result<Option<String>, Error> {
        if self.to.identity == Identity::Hub || self.to.is_remote() {
            return Ok(None);
        }
        let deleted = on_hub(self.hub, plan.delete.iter().collect()).await;
        let handed_over = plan.hand_over.iter().map(|(entry, _)| entry).collect();
        let handed_over = on_hub(self.hub, handed_over).await;
        let deletions = deleted.iter().map(|it| it.action("delete"));
        let changes = handed_over.iter().map(|it| it.action("patch"));
        let actions: Vec<Action<'_>> = deletions.chain(changes).collect();
        Ok(self.hub.tenants.missing(&self.to.identity, &actions))
    }
}

/// An entry of an inventory whose object is on the hub.
struct Live<'a> {
    entry: &'a InventoryEntry,
    resource: Resource,
    key: ObjectKey,
}

impl Live<'_> {
    fn action(&self, verb: &'static str) -> Action<'_> {
        Action::new(verb, &self.resource, &self.key)
    }
}

async fn on_hub<'a>(hub: &Context, entries: Vec<&'a InventoryEntry>) -> Vec<Live<'a>> {
    let mut found = Vec::new();
    for entry in entries {
        let Some(key) = inventory::key(entry) else { continue };
        let Some(live) = hub.cache.value(&key) else { continue };
        if let Ok(resource) = hub.resource(object::text(&live, "/apiVersion"), &key.kind).await {
            found.push(Live { entry, resource, key });
        }
    }
    found
}
