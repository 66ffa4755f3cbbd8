//! The inventory of a Kustomization: the objects that it owns, as its status lists them.

use kogge_api::flux::{InventoryEntry, Kustomization};
use kogge_sync::inventory::Id;
pub(super) use kogge_sync::inventory::key;
use serde_json::Value;

/// The objects that the Kustomization owns.
pub(super) fn entries(kustomization: &Kustomization) -> &[InventoryEntry] {
    kustomization.status.inventory.as_ref().map_or(&[], |it| &it.entries)
}

pub(super) fn entry(object: &Value) -> InventoryEntry {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    let version = version.rsplit_once('/').map_or(version, |(_, version)| version);
    InventoryEntry { id: Id::of(object).to_string(), v: version.to_owned() }
}

/// Returns the inventory after a partly applied revision, if it has grown. Objects that exist must
/// be listed, so that they are pruned later.
pub(super) fn grown(
    kustomization: &Kustomization,
    applied: &[InventoryEntry],
) -> Option<Vec<InventoryEntry>> {
    let owned = entries(kustomization);
    let new = applied.iter().filter(|new| !owned.iter().any(|it| it.id == new.id));
    let mut all: Vec<InventoryEntry> = owned.iter().chain(new).cloned().collect();
    all.sort();
    (owned.len() < all.len()).then_some(all)
}

#[cfg(test)]
mod tests {
    use kogge_api::flux::Inventory;

    use super::*;

    #[test]
    fn objects_of_a_partly_applied_revision_are_owned() {
        let entries = |range: std::ops::Range<u32>| -> Vec<InventoryEntry> {
            range.map(|it| InventoryEntry { id: it.to_string(), v: "v1".into() }).collect()
        };
        let mut it = Kustomization::default();
        it.status.inventory = Some(Inventory { entries: entries(0..3) });
        assert_eq!(grown(&it, &entries(1..3)), None);
        assert_eq!(grown(&it, &entries(2..5)), Some(entries(0..5)));
    }
}
