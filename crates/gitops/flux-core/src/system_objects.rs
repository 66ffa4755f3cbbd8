//! Finds the system objects of a Kustomization or a HelmRelease that the fleet places, for
//! [`crate::rules::placeable`].

use std::collections::BTreeSet;

use kogge_api::{Kind, flux::InventoryEntry};
use kogge_engine::{
    bindings,
    cache::{Cache, Changed},
};
use kogge_model::ObjectKey;
use kogge_placement::dependencies;

use crate::{
    context::Context,
    rules::placeable::{PLACEABLE, key_of},
};

fn is_system(key: &ObjectKey) -> bool {
    bindings::may_be_placed(key) && !bindings::may_be_template(key)
}

/// The system objects that have a policy, and the dependencies that are placed with them.
pub fn placed(hub: &Context, inventory: &[InventoryEntry]) -> BTreeSet<ObjectKey> {
    let mut found = BTreeSet::new();
    for key in inventory.iter().filter_map(key_of).filter(is_system) {
        let Some(template) = hub.cache.value(&key) else { continue };
        let binding = hub.cache.binding(&key);
        if binding.as_ref().is_some_and(|it| it.spec.propagate_deps) {
            found.extend(dependencies::of(&template).into_iter().filter(is_system));
        }
        if binding.is_some() || hub.fleet.placement(&template).is_some() {
            found.insert(key);
        }
    }
    found
}

/// The owners of `kind` with unplaced objects, if the change places a system object.
pub fn affected_keys(cache: &Cache, kind: Kind, change: &Changed) -> Vec<ObjectKey> {
    let places = bindings::is_binding(&change.key)
        && !change.is_status_only()
        && change.templates().iter().any(is_system);
    let all = if places { cache.all(kind.group, kind.name) } else { Vec::new() };
    all.into_iter().filter(|(_, object)| object.mentions(PLACEABLE)).map(|(key, _)| key).collect()
}
