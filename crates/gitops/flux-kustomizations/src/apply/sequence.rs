//! The order of the dry runs and the writes of a set.

use std::collections::{BTreeMap, BTreeSet};

use kogge_flux_core::destination::Admitted;
use kogge_flux_removal::reachable;
use kogge_model::ObjectKey;
use kogge_owners::owner::Owner;
use kogge_sync::order;

use super::{Applier, Done, Need, Refused};
use crate::item::Item;

impl Applier<'_> {
    /// Dry-runs the changed objects. Returns the changed definitions whose present schema has refused
    /// an object.
    pub(super) async fn try_out_all<'a>(
        &self,
        items: &'a [Item],
    ) -> Result<Vec<&'a Item>, Refused> {
        let mut early: Vec<&Item> = Vec::new();
        for item in items {
            let Need::Apply(mode) = self.need(item) else { continue };
            if early.iter().any(|it| defines(it, item)) {
                continue;
            }
            let Err(refused) = self.try_out(item, mode, items).await else { continue };
            match items.iter().find(|it| defines(it, item)) {
                Some(definition) if self.would_change(definition).await => early.push(definition),
                _ => return Err(refused),
            }
        }
        Ok(early)
    }

    /// Applies definitions before all other objects, and dry-runs the objects of their kinds.
    pub(super) async fn put_definitions(
        &self,
        admitted: &Admitted,
        definitions: &[&Item],
        items: &[Item],
        done: &mut Done,
    ) -> Result<(), Refused> {
        for definition in definitions {
            if let Need::Apply(mode) = self.need(definition) {
                self.write(admitted, definition, mode, done).await?;
            }
        }
        self.hub.revisions.reached_revision(done.written).await;
        for item in items.iter().filter(|item| definitions.iter().any(|it| defines(it, item))) {
            let Need::Apply(mode) = self.need(item) else { continue };
            self.try_out(item, mode, items).await.map_err(|refused| match refused {
                // An API server takes a moment to use the new schema.
                Refused::Invalid(message) if self.to.is_remote() => Refused::NotYet(message),
                other => other,
            })?;
        }
        Ok(())
    }
}

/// Sorts objects for their writes. A Kustomization or a HelmRelease follows its dependencies, so it
/// finds their new spec when it runs.
pub(super) fn sort(items: &mut [Item]) {
    items.sort_by(|a, b| order::compare(&a.value, &b.value));
    let edges: BTreeMap<ObjectKey, BTreeSet<ObjectKey>> = items
        .iter()
        .filter(|it| !it.value["spec"]["dependsOn"].is_null())
        .map(|it| (it.key.clone(), Owner::of(it.value.clone()).dependencies()))
        .collect();
    // An object has more direct and indirect dependencies than each of these has.
    items.sort_by_cached_key(|it| (order::phase(&it.value), reachable(&it.key, &edges).len()));
}

fn defines(definition: &Item, item: &Item) -> bool {
    definition.key.is_definition()
        && definition.value["spec"]["group"] == item.key.group
        && definition.value["spec"]["names"]["kind"] == item.key.kind
}
