//! Asks the gate whether a set may be applied. On a closed cluster only a repair passes.

use kogge_flux_core::destination::Admitted;
use kogge_sync::gate::{self, Wait};

use super::{Applier, Need};
use crate::{changes::Change, item::Item, memory::LastApply};

impl Applier<'_> {
    /// `has_new_kinds`: the set has further objects, whose kind comes with it.
    pub(super) async fn admit(
        &self,
        items: &[Item],
        has_new_kinds: bool,
    ) -> Result<Admitted, Wait> {
        match self.to.admit(self.to.version) {
            Err(_) if !has_new_kinds && self.is_repair(items).await => {
                self.to.admit(gate::Change::Repair)
            }
            answer => answer,
        }
    }

    /// Whether the cluster has had exactly these objects before. A restarted hub has lost its memory,
    /// so the agent's set and the live objects count as proof too.
    async fn is_repair(&self, items: &[Item]) -> bool {
        if self.departed.get().is_some_and(|it| !it.is_empty()) {
            return false;
        }
        if let Some(set) = self.applied_set(items)
            && self.to.has_published(&set).await
        {
            return true;
        }
        // Further instances ask the gate themselves.
        for item in items.iter().filter(|it| !self.to.is_child(&it.key)) {
            let is_known =
                |last: Option<&LastApply>| last.is_some_and(|it| it.has_manifest(item.manifest()));
            if matches!(self.need(item), Need::Apply(_))
                && !self.memory.read(self.me, &item.key, is_known)
                && self.would_change(item).await
            {
                return false;
            }
        }
        true
    }

    /// A refused apply counts as a change.
    pub(super) async fn would_change(&self, item: &Item) -> bool {
        let Ok(after) = self.dry_run(item).await else {
            return true;
        };
        Change::between(self.to.value(&item.key), &self.to.with_hub_names(after)).is_some()
    }
}
