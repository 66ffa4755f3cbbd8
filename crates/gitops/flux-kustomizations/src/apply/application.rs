//! The ways in which the apply of an Application differs: it writes one wave at a time, may leave drift,
//! and finds its ignored fields in the live objects.

use kogge_api::flux::Kustomization;
use kogge_argo::{adoption, ignore::Differences, sync::Policy};
use kogge_client::Apply;
use kogge_flux_core::rules::ownership::named;
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, Resource};
use kogge_sync::{gate::Change, inventory::Id};

use super::{Applier, Need, Refused};
use crate::{
    item::{Item, normalized},
    memory::LastApply,
    owner,
    resolve::refused,
};

/// The field manager of `CreateNamespace`. That of Kustomizations would remove the fields of another one.
const NAMESPACE_MANAGER: &str = "kogge-create-namespace";

/// The settings of an Application for its writes.
pub(crate) struct Rules {
    pub policy: Policy,
    pub ignore: Differences,
}

/// The share of its objects that an apply gets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Whole,
    /// All objects, of which only the instances on the hub are written. They carry the stage of a rollout.
    Recorded,
    Wave,
    /// A wave that has been applied, and whose health is awaited.
    WaveAgain,
    Hook,
}

impl Rules {
    /// `None` unless the Kustomization runs an Application. The error names an unsupported field.
    pub fn of(kustomization: &Kustomization) -> Result<Option<Self>, String> {
        let Some(application) = kustomization.spec.application().map_err(|it| it.to_string())?
        else {
            return Ok(None);
        };
        let policy = Policy::of(&application.spec)?;
        Ok(Some(Self { policy, ignore: Differences::of(&application.spec)? }))
    }

    /// As in Argo CD, a sync overwrites ignored fields unless an option forbids that.
    pub fn overwrites_ignored(&self) -> bool {
        !self.policy.options.is_on("RespectIgnoreDifferences")
    }
}

impl Applier<'_> {
    /// Finds the ignored fields of loaded objects.
    pub(super) async fn find_ignored(&self, items: &mut [Item]) {
        let Some(rules @ Rules { policy, ignore }) = self.application.as_deref() else { return };
        let overwrites =
            matches!(self.scope, Scope::Wave | Scope::Hook) && rules.overwrites_ignored();
        let skips_equal = policy.options.is_on("ApplyOutOfSyncOnly");
        for item in items {
            let live = self.to.value(&item.key);
            let found = ignore.of_object(&item.value, live.as_ref());
            item.ignored = found.pointers;
            item.ignored_managers = found.managers;
            if overwrites
                && !item.ignored.is_empty()
                && (!skips_equal || self.would_change(item).await)
            {
                item.ignored.clear();
            }
            item.ignored.extend(live.iter().flat_map(|it| adoption::tracking(&item.value, it)));
        }
    }

    /// Whether the options let the hub delete an object whose change is refused, and create it again.
    pub(super) fn is_forced(&self, item: &Item) -> bool {
        let forces = |rules: &Rules| rules.policy.options.of_object(&item.value).is_on("Force");
        self.application.as_deref().is_some_and(forces)
    }

    /// The ids of the objects that an apply would change.
    pub async fn differences(&self, rendered: &[RenderedObject]) -> Result<Vec<String>, Refused> {
        let mut ids = Vec::new();
        let mut items = Vec::new();
        for object in rendered {
            match self.resolve(std::slice::from_ref(object)).await {
                Ok((found, _)) => items.extend(found),
                // The cluster lacks the kind.
                Err(Refused::Invalid(_)) => ids.push(Id::of(&object.value).to_string()),
                Err(other) => return Err(other),
            }
        }
        self.load(&items).await?;
        self.find_ignored(&mut items).await;
        for item in items.iter().filter(|it| matches!(self.need_to_match(it), Need::Apply(_))) {
            match self.to.value(&item.key) {
                Some(live) if !self.would_change(item).await => {
                    // The object needs no further dry run until it changes.
                    let known = LastApply::new(item.manifest(), &live, None);
                    self.memory.record(self.me, item.key.clone(), known);
                }
                _ => ids.push(Id::of(&item.value).to_string()),
            }
        }
        Ok(ids)
    }

    /// Finds the faults that would stop a later wave, before any hook runs.
    pub async fn check_all(&self, rendered: &[RenderedObject]) -> Result<(), Refused> {
        let Some(Rules { policy, .. }) = self.application.as_deref() else { return Ok(()) };
        let mut checked = Vec::new();
        for object in rendered {
            let options = policy.options.of_object(&object.value);
            let is_served = || self.resolve(std::slice::from_ref(object));
            if !options.is_on("SkipDryRunOnMissingResource") || is_served().await.is_ok() {
                checked.push(object.clone());
            }
        }
        let (items, _) = self.resolve(&checked).await?;
        if !policy.options.is_on("FailOnSharedResource") {
            return Ok(());
        }
        self.load(&items).await?;
        for item in &items {
            if let Some(other) = self.other_owner(&item.key) {
                let other = named(&other);
                return Err(Refused::Conflict(format!(
                    "{} belongs to {other}, and FailOnSharedResource is true",
                    item.place
                )));
            }
        }
        Ok(())
    }

    /// The other Kustomization that has a loaded object.
    pub fn other_owner(&self, key: &ObjectKey) -> Option<ObjectKey> {
        owner(&self.to.value(key)?).filter(|it| it != self.me && self.to.has_owner(it))
    }

    /// Carries out `CreateNamespace`, unless Git has the Namespace. It never enters the inventory.
    pub async fn create_namespace(
        &self,
        rendered: &[RenderedObject],
        change: Change,
    ) -> Result<(), Refused> {
        let wanted = self.application.as_ref().and_then(|it| it.policy.namespace.as_ref());
        let Some(manifest) = wanted.map(|it| normalized(it, false)) else { return Ok(()) };
        let key = ObjectKey::of(&manifest);
        let is_rendered = |it: &RenderedObject| {
            ObjectKey::of(&it.value).is_namespace() && it.value["metadata"]["name"] == key.name
        };
        if rendered.iter().any(is_rendered) {
            return Ok(());
        }
        let failed = |error| refused(&key.to_string(), &manifest, &error);
        self.to.load(vec![key.clone()]).await.map_err(failed)?;
        let has_metadata = manifest["metadata"].as_object().is_some_and(|it| it.len() > 1);
        if self.to.get(&key).is_some() && (!has_metadata || change == Change::Repair) {
            return Ok(());
        }
        if let Some(why) = self.to.tenant_refusal([&manifest]) {
            return Err(Refused::Invalid(format!("CreateNamespace: {why}")));
        }
        let admitted = self.to.admit(change).map_err(Refused::Waits)?;
        let options = Apply { manager: NAMESPACE_MANAGER, force: true, dry_run: false };
        let resource = Resource::namespaces();
        admitted.client().apply(&resource, &manifest, options).await.map(drop).map_err(failed)
    }
}
