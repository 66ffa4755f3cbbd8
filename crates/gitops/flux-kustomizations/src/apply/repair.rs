//! The set of objects that the agent repairs for an instance.

use kogge_client::Error;
use kogge_flux_core::{destination::Admitted, leaving::is_leaving, rules::ownership::predecessors};
use kogge_model::{ObjectKey, object};
use kogge_owners::owner::Owner;
use kogge_sync::applied::{AppliedObject, AppliedSet};

use super::{Applier, MANAGER, Need, Scope};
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
        // The agent goes on to repair the last version while a hook runs.
        let set = self.applied_set(items).filter(|_| self.scope != Scope::Hook);
        let Some(set) = set else { return Ok(false) };
        for other in predecessors(&self.to, self.me, items.iter().map(|it| it.key.clone())) {
            admitted.withdraw(&other).await?;
        }
        if is_whole && matches!(self.scope, Scope::Whole | Scope::Recorded) {
            admitted.keep_only(&set).await
        } else {
            admitted.withdraw(self.me).await.map(|()| false)
        }
    }

    /// `None` if there is no agent, or if its set stays as it is.
    pub(super) fn applied_set(&self, items: &[Item]) -> Option<AppliedSet> {
        let set = self.to.applied_set(self.me, MANAGER, marks::exemptions());
        let mut set = set.filter(|_| !self.is_untouched)?;
        if let Some(application) = &self.application {
            if !application.policy.self_heals {
                return Some(set);
            }
            set.namespace =
                application.policy.namespace.as_ref().map(|it| object::name(it).to_owned());
        }
        // The repair for a leaving instance must not revert the changes of the next owner.
        let is_leaving =
            Owner::find(&self.hub.cache, self.me).is_some_and(|me| is_leaving(self.hub, &me));
        let is_taken = |item: &Item| {
            let other = self.to.value(&item.key).and_then(|live| owner(&live));
            other.is_some_and(|it| it != *self.me) && !matches!(self.need(item), Need::Apply(_))
        };
        let on_cluster = items.iter().filter(|it| !self.to.is_on_hub(&it.key));
        for item in on_cluster.filter(|it| !(is_leaving && is_taken(it))) {
            set.add_object(AppliedObject {
                manifest: item.value.clone(),
                ignored: item.ignored.clone(),
                managers: item.ignored_managers.clone(),
            });
        }
        set.objects.sort_by_cached_key(|it| ObjectKey::of(&it.manifest));
        Some(set)
    }
}
