//! Takes the place of the first sync, if `kogge adopt argocd` has found the render on the cluster.
//!
//! Argo CD has run the hooks and the waves of this render. So all objects are applied at once, as in a
//! repair, and ignored fields keep their values.

use kogge_api::argo::Definition;
use kogge_argo::{
    adoption::{self, Mark},
    sync::run,
};
use kogge_model::ObjectKey;

use super::{Run, Stop};
use crate::{
    apply::{Applier, Refused, Scope},
    decide::{Attempt, Outcome},
};

impl Run<'_> {
    /// A mark outlives its Application. If that is deleted with its objects and then returns, it needs its
    /// hooks.
    pub(super) async fn is_adopted(&self) -> Result<bool, Refused> {
        if self.hooks.sync.phase.is_some() || !self.has_mark() {
            return Ok(false);
        }
        let to = &self.applier().to;
        let objects = self.version.rendered.iter().map(|it| it.value.clone());
        let located = objects.filter(|it| !to.is_on_hub(&ObjectKey::of(it))).collect();
        let mut keys = Vec::new();
        for found in to.locate(located, "default").await {
            match found {
                Ok((_, manifest)) => keys.push(ObjectKey::of(&manifest)),
                Err(error) if error.is_unreachable() => return Err(Refused::NotYet(error.chain())),
                Err(_) => return Ok(false),
            }
        }
        to.load(keys.clone()).await.map_err(|it| Refused::NotYet(it.chain()))?;
        Ok(keys.iter().all(|key| to.get(key).is_some()))
    }

    fn has_mark(&self) -> bool {
        let Applier { hub, me, .. } = self.applier();
        let key = ObjectKey::new("", "ConfigMap", &me.namespace, adoption::LIST);
        let found = hub.cache.unmanaged(&key).zip(Definition::of(self.stored));
        found.is_some_and(|(list, definition)| {
            let objects = self.version.rendered.iter().map(|it| &it.value);
            let mark = || Mark::of(&definition.spec, self.version.revision, objects);
            list["data"][&me.name].as_str().is_some_and(|entry| mark().matches(entry))
        })
    }

    pub(super) async fn adopt(&mut self) -> Result<Attempt, Stop> {
        self.hooks.admit()?;
        let attempt = self.settle(Scope::Whole).await?;
        if matches!(attempt.outcome, Outcome::Applied { .. }) {
            let now = self.hooks.now();
            let sync = &mut self.hooks.sync;
            run::begin(sync, &self.render, false, now);
            run::conclude(sync, &self.rules.policy, now);
            "the hub has taken over from Argo CD, so no hook has run".clone_into(&mut sync.message);
        }
        Ok(attempt)
    }
}
