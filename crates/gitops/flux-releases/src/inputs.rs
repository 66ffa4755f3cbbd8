//! Checks the prerequisites of a HelmRelease, and gathers its chart, its values and its rules.

use kogge_api::{
    Condition, condition, find_condition,
    flux::{Dependency, HelmRelease, ValuesReference},
    kind::HELM_RELEASE,
    reason,
};
use kogge_cel::Expression;
use kogge_engine::cache::Cache;
use kogge_flux_core::{destination, programs, rules::HealthRules, upgrade::why_stopped};
use kogge_flux_removal::releases::{is_passed_on, repository_of};
use kogge_flux_sources::source::Unsupported;
use kogge_model::{ObjectKey, Resource, object};
use kogge_owners::{
    ignore::IgnoreRules,
    tenancy::{self, Action},
};
use kogge_release::{
    Obstacle, Target, Wanted,
    values::{self, Composed, Secrets},
};
use serde_json::Value;

use super::{
    KIND, ReleaseController, Stop, Subject,
    chart::{Origin, source_of},
    key_of,
    triggers::is_watched,
};

const VALUES_ERROR: &str = "ValuesError";

pub(super) struct Inputs {
    pub wanted: Wanted,
    pub origin: Origin,
    /// The revision of the source, for the status.
    pub revision: String,
    /// A change of `valuesFrom` is on its way to the instance's cluster. Its arrival triggers nothing.
    pub awaits_values: bool,
    pub secrets: Secrets,
    pub health: HealthRules,
    pub ignored: IgnoreRules,
}

pub(super) fn dependencies(
    release: &HelmRelease,
) -> impl Iterator<Item = (ObjectKey, &Dependency)> {
    release.spec.depends_on.iter().map(|dependency| {
        let reference = &dependency.reference;
        let namespace = reference.namespace.as_deref().unwrap_or(&release.metadata.namespace);
        (key_of(namespace, &reference.name), dependency)
    })
}

impl ReleaseController {
    pub(super) async fn inputs(&self, subject: &mut Subject) -> Result<Inputs, Stop> {
        let refusal = Unsupported::of(KIND, &subject.object["spec"]).refusal();
        if let Some(refusal) = refusal.or_else(|| why_stopped(&subject.object, None)) {
            return Err(Obstacle::new(condition::UNSUPPORTED, refusal).into());
        }
        let spec = &subject.it.spec;
        let health = HealthRules::compile(&spec.health_check_exprs);
        let health = health.map_err(|why| Obstacle::new(reason::INVALID_CEL_EXPRESSION, why))?;
        let ignored =
            IgnoreRules::compile(spec.drift_detection.ignore.clone(), "spec.driftDetection.ignore");
        let ignored = ignored.map_err(|why| super::state_error(&why))?;
        self.check_access(subject)?;
        // The chart is fetched while the release waits for its dependencies.
        self.apply_chart(&mut subject.it).await?;
        for (key, dependency) in dependencies(&subject.it) {
            self.check_dependency(subject, &key, dependency)?;
        }
        let it = &subject.it;
        let (chart, origin) = self.chart(it).await?;
        let key = |from: &ValuesReference| {
            ObjectKey::new("", &from.kind, &it.metadata.namespace, &from.name)
        };
        let keys = it.spec.values_from.iter().map(key).collect();
        let found = destination::inputs::read(&self.hub, &subject.object, keys).await;
        let found = found.map_err(|it| Obstacle::new(it.reason(VALUES_ERROR), it.message))?;
        let composed = values::compose(it, |from| found.value(&key(from)));
        let Composed { values, secrets } =
            composed.map_err(|it| Obstacle::new(VALUES_ERROR, it))?;
        let awaits_values =
            it.spec.values_from.iter().map(key).any(|it| is_underway(subject, &it, &found));
        let wanted = Wanted::new(it, chart, values);
        let revision = origin.revision().to_owned();
        Ok(Inputs { wanted, origin, revision, awaits_values, secrets, health, ignored })
    }

    /// Checks that the ServiceAccount can read Helm's Secrets. Helm reports other missing rights,
    /// and a cluster checks them itself.
    pub(super) fn check_access(&self, subject: &Subject) -> Result<(), Obstacle> {
        let Subject { it: release, to, .. } = subject;
        let tenants = &self.hub.tenants;
        if to.is_remote() {
            return to
                .unavailable
                .clone()
                .map_or(Ok(()), |it| Err(Obstacle::new(it.reason, it.message)));
        }
        let identity = &to.identity;
        let resource = Resource::secrets();
        let storage = Target::present(release).storage;
        let list = Action { verb: "list", resource: &resource, namespace: &storage, name: "" };
        let message = if !tenants.exists(identity) {
            tenancy::no_account(identity)
        } else if let Some(missing) = tenants.missing(identity, &[list]) {
            format!("Helm stores its releases in Secrets, but {missing}")
        } else {
            return Ok(());
        };
        Err(Obstacle::new(reason::ACCESS_DENIED, message))
    }

    /// Whether the rights for an uninstall are gone for good. The deletion of a namespace removes
    /// its RoleBindings, and must not wait forever for its HelmReleases.
    pub(super) fn is_orphaned(&self, subject: &Subject) -> bool {
        let release = &subject.it;
        let is_going = |name: &str| {
            let namespace = self.hub.cache.value(&ObjectKey::new("", "Namespace", "", name));
            namespace.is_none_or(|it| object::is_deleting(&it))
        };
        let namespaces = [release.metadata.namespace.as_str(), &release.status.storage_namespace];
        self.check_access(subject).is_err() && namespaces.into_iter().any(is_going)
    }

    /// Holds an upgrade while a ready dependency has yet to notice its own change. One commit may have
    /// brought both.
    pub(super) async fn await_upgrades(&self, subject: &Subject) -> Option<Obstacle> {
        for (key, dependency) in dependencies(&subject.it) {
            let has_expression = dependency.ready_expr.as_ref().is_some_and(|it| !it.is_empty());
            let Some(other) = self.hub.cache.value(&key).filter(|_| !has_expression) else {
                continue;
            };
            let runs = other["spec"]["suspend"] != true && !programs::is_held(&other);
            if runs && !self.is_current(subject, other).await {
                let message = format!(
                    "dependency '{}/{}' has not run its new version yet",
                    key.namespace, key.name
                );
                return Some(Obstacle::new(reason::DEPENDENCY_NOT_READY, message));
            }
        }
        None
    }

    async fn is_current(&self, subject: &Subject, dependency: Value) -> bool {
        // Its upgrade may have begun since `check_dependency`, while this release read its chart.
        if !is_ready(dependency.clone()) {
            return false;
        }
        let is_passed_on = is_passed_on(&self.hub.cache, &dependency);
        let Ok(other) = serde_json::from_value::<HelmRelease>(dependency) else { return true };
        let repository = |it: &HelmRelease| self.repository_of(it).map(|(key, _)| key);
        let is_built = self.repository_of(&other).is_none_or(|(_, is_built)| is_built)
            || repository(&other) != repository(&subject.it);
        let wanted = self.wanted_version(&other).await;
        is_passed_on && is_built && wanted == Some(other.status.last_attempted_revision)
    }

    fn repository_of(&self, release: &HelmRelease) -> Option<(ObjectKey, bool)> {
        repository_of(&self.hub.cache, &source_of(release)?, release)
    }

    fn check_dependency(
        &self,
        subject: &Subject,
        key: &ObjectKey,
        dependency: &Dependency,
    ) -> Result<(), Obstacle> {
        let tenants = &self.hub.tenants;
        if !tenants.allows_reference(&subject.key.namespace, &key.namespace) {
            let resource = HELM_RELEASE.resource();
            if let Some(message) =
                tenants.missing(&subject.to.identity, &[Action::new("get", &resource, key)])
            {
                return Err(Obstacle::new(reason::ACCESS_DENIED, message));
            }
        }
        let name = format!("dependency '{}/{}'", key.namespace, key.name);
        let waits =
            |why: &str| Obstacle::new(reason::DEPENDENCY_NOT_READY, format!("{name} {why}"));
        let found = self.hub.cache.value(key).ok_or_else(|| waits("does not exist"))?;
        if programs::is_held(&found) {
            return Ok(());
        }
        let Some(source) = dependency.ready_expr.as_deref().filter(|it| !it.is_empty()) else {
            return if is_ready(found) { Ok(()) } else { Err(waits("is not ready")) };
        };
        let invalid = |why| {
            Obstacle::new(reason::INVALID_CEL_EXPRESSION, format!("readyExpr of {name}: {why}"))
        };
        let expression = Expression::compile(source).map_err(invalid)?;
        match expression.holds(&[("dep", &found), ("self", &subject.object)]) {
            Ok(true) => Ok(()),
            Ok(false) => Err(waits("is not ready according to readyExpr eval")),
            Err(error) => Err(waits(&format!("is not ready: {error}"))),
        }
    }
}

/// Whether a policy is about to give the cluster other content of a watched input than the instance has `found`.
fn is_underway(subject: &Subject, input: &ObjectKey, found: &Cache) -> bool {
    let hub = &subject.to.hub;
    let template = hub.cache.value(input).filter(is_watched);
    let Some((cluster, template)) = subject.to.cluster().zip(template) else { return false };
    let differs = || found.value(input).is_none_or(|it| it["data"] != template["data"]);
    hub.fleet
        .placed_on(input, cluster)
        .is_some_and(|it| !it.is_applied || !it.is_overridden && differs())
}

fn is_ready(release: Value) -> bool {
    serde_json::from_value::<HelmRelease>(release).is_ok_and(|other| {
        other.metadata.generation == other.status.observed_generation
            && find_condition(&other.status.conditions, condition::READY)
                .is_some_and(Condition::is_true)
    })
}
