//! Sends the static assignments of a FederatedResourceQuota to clusters, and writes its status.
//!
//! [`decide`] holds the rules, and this file reads and writes around them. `placement/quota` and
//! `works/admitted` enforce `spec.overall`.

mod decide;

use std::time::Duration;

use kogge_agent::link::Propagation;
use kogge_api::{
    kind::BINDING,
    work::{BindingSpec, ResourceBinding},
};
use kogge_client::Error;
use kogge_engine::{
    bindings,
    cache::{Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_model::ObjectKey;
use kogge_placement::Cluster;
use kogge_state::{
    context::Shared,
    kinds::is_cluster,
    policies::Policies,
    quotas::{is_quota, usage},
    reports::{ReportEvent, Reports},
    signals::{Signal, Wakes},
    templates,
    works::DesiredObjects,
};
use serde_json::{Value, json};

use self::decide::{Observed, Plan, decide};
use crate::placement::requirements;

pub struct QuotaController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
}

impl QuotaController {
    pub fn new(hub: Shared, policies: Policies, reports: Reports) -> Self {
        Self { hub, policies, reports }
    }

    fn observe<'a>(&self, key: &ObjectKey, clusters: &'a [Cluster]) -> Option<Observed<'a>> {
        let cache = &self.hub.cache;
        let copy = ObjectKey::new("", "ResourceQuota", &key.namespace, &key.name);
        let namespace = cache.value(&ObjectKey::new("", "Namespace", "", &key.namespace));
        let mut seen = Observed {
            quota: cache.read(key)?,
            namespace: namespace.map(|it| self.hub.written.of(&it)),
            is_reserved: self.policies.is_reserved(&key.namespace)
                || !bindings::may_be_template(&copy),
            clusters,
            reports: self.reports.object(&copy),
            now: (self.hub.now)(),
            ..Observed::default()
        };
        let all = cache.with_prefix(&BINDING.key(&key.namespace, ""), |_| true);
        for binding in all.iter().filter_map(Object::read::<ResourceBinding>) {
            seen.used.add(&usage::of(&binding.spec));
            seen.enlarged.extend(self.enlarged(&binding.spec));
        }
        Some(seen)
    }

    /// Names the first copy that overrides make larger than its share in the binding.
    fn enlarged(&self, spec: &BindingSpec) -> Option<String> {
        let template = spec.resource.key();
        spec.clusters.iter().map(|it| &it.name).zip(usage::pods(spec)).find_map(
            |(cluster, pods)| {
                let overridden = self.hub.works.overridden(cluster, &template);
                let own = overridden.iter().find(|it| it.work.key == template)?;
                let copy: Value = serde_json::from_slice(&own.work.manifest).ok()?;
                let sent =
                    requirements(&copy).times(templates::replicas(&copy).map_or(pods, i64::from));
                let uncounted = usage::of_pod(spec).times(pods).lacking(&sent);
                (!uncounted.is_empty()).then(|| format!("{template} on {cluster}"))
            },
        )
    }
}

impl Wakes for QuotaController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            // The template's overrides may have changed.
            Signal::Report(ReportEvent::Placement(template)) => {
                self.policies.quotas().keys(&template.namespace)
            }
            Signal::Report(ReportEvent::Object { key, .. }) if key.kind != "ResourceQuota" => {
                Vec::new()
            }
            Signal::Report(event) => {
                self.hub.reported_templates(event).into_iter().filter(is_quota).collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Controller for QuotaController {
    const NAME: &'static str = "quota";
    const PAUSED_IN_RECOVERY: bool = true;
    /// Each run reads all bindings of the namespace.
    const DEBOUNCE: Duration = Duration::from_millis(100);

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let quotas = self.policies.quotas();
        if is_quota(key) {
            vec![key.clone()]
        } else if change.is_status_only() {
            Vec::new()
        } else if is_cluster(key) {
            quotas.namespaces().iter().flat_map(|it| quotas.keys(it)).collect()
        } else {
            quotas.keys(if key.is_namespace() { &key.name } else { &key.namespace })
        }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let clusters = self.policies.clusters();
        let Some(seen) = self.observe(key, &clusters) else {
            // An unreadable quota keeps its ResourceQuotas.
            if self.hub.cache.get(key).is_none() {
                self.hub.works.set(key, DesiredObjects::default(), Some(Propagation::default()));
            }
            return Ok(None);
        };
        let Plan { by_cluster, status } = decide(&seen);
        self.hub.works.set(key, DesiredObjects { by_cluster, ..DesiredObjects::default() }, None);
        let mut status = json!(status);
        let stored = &seen.quota.status;
        // A merge patch removes a resource only if it is null.
        for (list, stored) in [("overall", &stored.overall), ("overallUsed", &stored.overall_used)]
        {
            for name in stored.keys() {
                if status[list].get(name).is_none() {
                    status[list][name] = Value::Null;
                }
            }
        }
        self.hub.patch_status(&seen.quota.api_version, key, &status).await?;
        Ok(None)
    }
}
