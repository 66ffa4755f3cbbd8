//! The set of objects that the agent repairs for an instance.

use kogge_client::Error;
use kogge_flux_core::{destination::Admitted, leaving::is_leaving, rules::ownership::predecessors};
use kogge_model::ObjectKey;
use kogge_owners::owner::Owner;
use kogge_sync::applied::AppliedSet;

use super::{Applier, MANAGER, Need};
use crate::{item::Item, marks, owner};

impl Applier<'_> {
    /// Keeps the agent from reverting the writes that follow. Returns whether it already repairs
    /// exactly these objects.
    pub(super) async fn end_repairs(
        &self,
        admitted: &Admitted,
        items: &[Item],
        is_whole: bool,
    ) -> Result<bool, Error> {
        let Some(set) = self.applied_set(items) else { return Ok(false) };
        for other in predecessors(&self.to, self.me, items.iter().map(|it| it.key.clone())) {
            admitted.withdraw(&other).await?;
        }
        if is_whole {
            admitted.keep_only(&set).await
        } else {
            admitted.withdraw(self.me).await.map(|()| false)
        }
    }

    pub(super) fn applied_set(&self, items: &[Item]) -> Option<AppliedSet> {
        let mut set = self.to.applied_set(self.me, MANAGER, marks::exemptions())?;
        // The repair for a leaving instance must not revert the changes of the next owner.
        let is_leaving =
            Owner::find(&self.hub.cache, self.me).is_some_and(|me| is_leaving(self.hub, &me));
        let is_taken = |item: &Item| {
            let other = self.to.value(&item.key).and_then(|live| owner(&live));
            other.is_some_and(|it| it != *self.me) && !matches!(self.need(item), Need::Apply(_))
        };
        let on_cluster = items.iter().filter(|it| !self.to.is_on_hub(&it.key));
        for item in on_cluster.filter(|it| !(is_leaving && is_taken(it))) {
            set.add(item.value.clone(), item.ignored.clone());
        }
        set.objects.sort_by_cached_key(|it| ObjectKey::of(&it.manifest));
        Some(set)
    }
}
