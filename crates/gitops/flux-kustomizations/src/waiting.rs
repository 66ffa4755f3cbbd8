//! Waits for dependencies and for the health of objects. A waiting Kustomization holds no worker:
//! `triggers` starts its next attempt when one of them changes.

use std::{sync::Arc, time::Duration};

use kogge_api::{flux::Kustomization, kind::HELM_RELEASE, reason};
use kogge_client::{Error, Fault};
use kogge_flux_core::{
    bootstrap::Taken,
    destination::Destination,
    programs,
    rules::{HealthRules, Observed},
};
use kogge_health::is_custom;
use kogge_model::{ObjectKey, locks};
use tokio::time::Instant;

use super::{
    KustomizationController,
    apply::{Applier, Done},
    decide::{Attempt, Outcome, timeout},
    dependencies::{self, Unmet},
    health::{self, Health},
};

/// Health can also change with time alone, such as that of a pod that cannot be scheduled.
const RECHECK: Duration = Duration::from_secs(10);
/// The first wait before the objects on a cluster are read again. Later ones are longer.
const POLL: Duration = Duration::from_secs(1);
/// The longest time for the CEL rules of all objects of one Kustomization.
const RULES_TIME: Duration = Duration::from_secs(5);

impl KustomizationController {
    /// Returns the attempt that ends here, if a dependency is not ready.
    pub(super) async fn await_dependencies(
        &self,
        kustomization: &Kustomization,
        revision: &str,
    ) -> Result<(), Attempt> {
        if kustomization.spec.depends_on.is_empty() {
            return Ok(());
        }
        let cache = self.hub.cache.clone();
        let kustomization = kustomization.clone();
        let own = revision.to_owned();
        let checked =
            blocking(move || dependencies::check(&kustomization, &own, &|key| cache.value(key)));
        let checked = checked.await.unwrap_or_else(|error| Err(Unmet::Waits(error.chain())));
        checked.map_err(|unmet| match unmet {
            Unmet::Waits(message) => {
                Attempt::blocked(revision, reason::DEPENDENCY_NOT_READY, message)
            }
            Unmet::Invalid(message) => {
                Attempt::failed(revision, reason::INVALID_CEL_EXPRESSION, message)
            }
        })
    }

    /// Checks the objects that have to be healthy.
    pub(super) async fn await_health(
        &self,
        applier: &Applier<'_>,
        kustomization: &Kustomization,
        revision: &str,
        done: &Done,
        rules: Arc<HealthRules>,
    ) -> Result<Attempt, Error> {
        let me = applier.me;
        let to = &applier.to;
        if self.hub.recovery.is_active() {
            // Statuses do not change until the recovery ends, and the recovery waits for this
            // Kustomization.
            return Ok(Attempt::of(revision, Outcome::Applied { checked: false }));
        }
        let mut keys = if kustomization.spec.wait { done.keys.clone() } else { Vec::new() };
        if !kustomization.spec.wait || Taken::has_checks(&kustomization.metadata) {
            keys.extend(listed(to, kustomization, &done.left_out).await?);
        }
        if !keys.is_empty() {
            // The cache may still have the objects as they were before the apply, and healthy.
            self.hub.revisions.reached_revision(done.written).await;
        }
        let found = self.assess(me, to, keys, rules).await?;
        let mut waiting = locks::lock(&self.waiting);
        let (has_failed, message) = match found {
            Health::NotChecked | Health::Healthy => {
                waiting.remove(me);
                self.triggers.await_health(me, &[]);
                // The agent has vouched for the objects that were not read.
                let checked =
                    found == Health::Healthy || kustomization.spec.wait && done.has_unread;
                return Ok(Attempt::of(revision, Outcome::Applied { checked }));
            }
            Health::Failed(message) => (true, message),
            Health::InProgress(message) => (false, message),
        };
        let begun =
            || (format!("{revision} {}", kustomization.metadata.generation), Instant::now());
        let since = waiting.entry(me.clone()).or_insert_with(begun);
        if since.0 != begun().0 {
            *since = begun();
        }
        let (_, start) = *since;
        let remaining = timeout(&kustomization.spec).saturating_sub(start.elapsed());
        if has_failed || remaining.is_zero() {
            return Ok(Attempt::failed(revision, reason::HEALTH_CHECK_FAILED, message));
        }
        let pause =
            if to.is_remote() { (start.elapsed() / 8).clamp(POLL, RECHECK) } else { RECHECK };
        let recheck = Some(remaining.min(pause));
        Ok(Attempt { recheck, ..Attempt::of(revision, Outcome::Waiting(message)) })
    }

    async fn assess(
        &self,
        me: &ObjectKey,
        to: &Destination,
        mut keys: Vec<ObjectKey>,
        rules: Arc<HealthRules>,
    ) -> Result<Health, Error> {
        // A Kustomization that contains itself does not wait for itself.
        keys.retain(|it| it != me);
        if keys.is_empty() {
            return Ok(Health::NotChecked);
        }
        let on_hub: Vec<ObjectKey> = keys.iter().filter(|it| to.is_on_hub(it)).cloned().collect();
        self.triggers.await_health(me, &on_hub);
        let hub = self.hub.clone();
        let to = to.clone();
        let started = Instant::now();
        let fleet = hub.fleet.health_rules();
        let of = move |key: &ObjectKey| {
            if HELM_RELEASE.matches(key) && to.value(key).is_some_and(|it| programs::is_held(&it)) {
                return Health::NotChecked;
            }
            // On a cluster Flux's rules apply alone, so a repository behaves as it did there.
            if !rules.covers(key) && is_custom(key) && !to.is_remote() {
                let seen = Observed::of(&to, key);
                return health::of_custom(key, seen.as_ref(), &fleet, (hub.now)());
            }
            if !rules.covers(key) {
                return health::of(key, to.value(key).as_ref(), (hub.now)());
            }
            if started.elapsed() > RULES_TIME {
                return Health::InProgress("spec.healthCheckExprs takes too long".to_owned());
            }
            health::by_rule(key, Observed::of(&to, key).and_then(|it| rules.assess(&it)))
        };
        blocking(move || health::combine(keys.iter().map(of))).await
    }
}

/// Loads the objects of `spec.healthChecks`. Their keys have no namespace if their kind has none.
async fn listed(
    to: &Destination,
    kustomization: &Kustomization,
    left_out: &[ObjectKey],
) -> Result<Vec<ObjectKey>, Error> {
    let mut keys = health::listed(kustomization);
    for key in &mut keys {
        if to.resource_of(key).await?.is_some_and(|it| !it.namespaced) {
            key.namespace.clear();
        }
    }
    keys.retain(|it| !left_out.contains(it) || to.is_on_hub(it) && to.get(it).is_some());
    to.load(keys.clone()).await?;
    Ok(keys)
}

/// Compiles `spec.healthCheckExprs`.
pub(super) async fn health_rules(
    kustomization: &Kustomization,
) -> Result<Arc<HealthRules>, String> {
    let rules = kustomization.spec.health_check_exprs().map_err(|it| it.to_string())?;
    if rules.is_empty() {
        return Ok(Arc::default());
    }
    blocking(move || HealthRules::compile(&rules)).await.map_err(|it| it.chain())?.map(Arc::new)
}

/// A tenant's expressions may take seconds, which must not stop the hub's other tasks.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error {
        verb: "evaluate",
        target: "the rules of a Kustomization".to_owned(),
        fault: Fault::Server(error.to_string()),
    })
}
