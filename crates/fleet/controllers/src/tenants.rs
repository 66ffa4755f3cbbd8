//! Reports the objects that run outside a TenantPolicy. It deletes nothing.

use std::{collections::BTreeSet, time::Duration};

use kogge_api::{
    Condition,
    dns::{self, DnsName},
    flux::Instance,
    reason, set_condition,
    tenant::{KIND, OBEYED, Outside, TenantPolicy, TenantPolicyStatus},
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, text::count};
use kogge_owners::{kinds, lineage::inventory, tenancy::namespace_labels};
use kogge_placement::{Cluster, tenants::Limits};
use kogge_state::{
    context::Shared,
    limits::may_change_limits,
    policies::{self, Policies},
    templates,
    usage::{self, Counted},
};
use serde_json::{Value, json};

const NOTHING_OUTSIDE: &str = "NothingOutside";

const MOST_LISTED: usize = 100;
/// The time until a mended object leaves the list.
const WHILE_BROKEN: Duration = Duration::from_secs(10);
/// A restore may bring objects that no write could.
const RESYNC: Duration = Duration::from_mins(2);

pub struct TenantsController {
    pub hub: Shared,
    pub policies: Policies,
}

impl TenantsController {
    fn namespaces(&self, policy: &TenantPolicy) -> Vec<String> {
        let cache = &self.hub.cache;
        let all = cache.all("", "Namespace").into_iter().map(|(key, _)| key.name);
        all.filter(|it| policy.spec.selects(it, &namespace_labels(cache, it))).collect()
    }

    /// The objects of the namespaces, and those that a Kustomization or a HelmRelease writes elsewhere.
    fn candidates(
        &self,
        namespaces: &[String],
        limits_of: impl Fn(&Value) -> Limits,
    ) -> BTreeSet<ObjectKey> {
        let cache = &self.hub.cache;
        let inside = namespaces.iter().flat_map(|it| cache.in_namespace(it)).map(|(key, _)| key);
        let mut all: BTreeSet<_> = inside.collect();
        for key in cache.keys(|(group, kind)| policies::is_parent_kind(group, kind)) {
            if let Some(owner) = cache.value(&key).filter(|it| !limits_of(it).is_empty()) {
                all.extend(inventory(&owner).filter(|_| Instance::of(&owner).is_none()));
                all.insert(key);
            }
        }
        all
    }

    fn breaches(&self, limits: &Limits, stored: &Value) -> Vec<String> {
        let cache = &self.hub.cache;
        let key = ObjectKey::of(stored);
        let clusters = self.policies.clusters();
        let of_names = self.names(stored).into_iter().filter_map(|it| limits.name_refusal(&it));
        if !templates::is_template(cache, &key) {
            let is_remote =
                Instance::of(stored).is_some() || !stored["spec"]["kubeConfig"].is_null();
            let mut delivered =
                inventory(stored).filter(|it| is_remote && !kinds::runs_on_hub(cache, it));
            let mut all = self.hub.tenants.breaches(limits, stored, &clusters);
            all.extend(
                delivered.find_map(|it| limits.kind_refusal(&it)).into_iter().chain(of_names),
            );
            return all;
        }
        let binding = cache.binding(&key).unwrap_or_default().spec;
        let is_placed =
            |cluster: &&Cluster| binding.clusters.iter().any(|it| it.name == cluster.name);
        let of_clusters =
            clusters.iter().filter(is_placed).filter_map(|it| limits.cluster_refusal(it));
        let mut delivered =
            self.hub.works.objects_of(&key).into_iter().filter(|it| !it.is_namespace());
        of_clusters
            .chain(delivered.find_map(|it| limits.kind_refusal(&it)))
            .chain(of_names)
            .collect()
    }

    /// The names in DNS of an object, or of the objects of an instance.
    fn names(&self, stored: &Value) -> BTreeSet<String> {
        let mut all = kogge_dns::settings::published_by(stored);
        let Some(Instance { cluster, .. }) = Instance::of(stored) else { return all };
        let key = ObjectKey::of(stored);
        for name in self.hub.cache.shared_all::<DnsName>(dns::KIND) {
            if name.status.on(cluster).is_some_and(|it| it.instances.first() == Some(&key)) {
                all.insert(name.spec.name.clone());
            }
        }
        all
    }

    fn outside(&self, policy: &TenantPolicy, namespaces: &[String]) -> Vec<Outside> {
        let cache = &self.hub.cache;
        let name = &policy.metadata.name;
        let limits_of = |stored: &Value| {
            let mut limits = self.hub.tenants.limits_of(stored);
            limits.0.retain(|it| it.metadata.name == *name);
            limits
        };
        let mut all = Vec::new();
        for namespace in namespaces {
            let present = usage::of(cache, namespace);
            for what in Counted::ALL {
                let number = present.values().filter(|it| it.contains(&what)).count();
                all.extend(what.limit(&policy.spec.limits).filter(|it| number > *it).map(|most| {
                    Outside {
                        object: ObjectKey::new("", "Namespace", "", namespace).to_string(),
                        message: format!(
                            "{}, which has {number}",
                            what.refusal(name, most, namespace)
                        ),
                    }
                }));
            }
        }
        for key in self.candidates(namespaces, limits_of) {
            let is_at_stake = kinds::runs_on_hub(cache, &key)
                || dns::ENDPOINT.matches(&key)
                || cache.stored_binding(&key).is_some();
            let Some(stored) = is_at_stake.then(|| cache.value(&key)).flatten() else { continue };
            let message = self.breaches(&limits_of(&stored), &stored).join("; ");
            all.extend((!message.is_empty()).then(|| Outside { object: key.to_string(), message }));
        }
        all
    }
}

fn condition(outside: &[Outside]) -> Condition {
    let Some(first) = outside.first() else {
        return Condition::new(
            OBEYED,
            true,
            NOTHING_OUTSIDE,
            "nothing runs outside this policy".to_owned(),
        );
    };
    let message = format!(
        "it does not allow {}, which stay as they are and get no changes; the first is {}: {}",
        count(outside.len(), "object"),
        first.object,
        first.message
    );
    Condition::new(OBEYED, false, reason::OUTSIDE_TENANT_POLICY, message)
}

impl Controller for TenantsController {
    const NAME: &'static str = "tenants";
    const DEBOUNCE: Duration = Duration::from_millis(200);

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if may_change_limits(change) {
            return self
                .hub
                .cache
                .all(KIND.group, KIND.name)
                .into_iter()
                .map(|(key, _)| key)
                .collect();
        }
        Vec::from_iter(
            (KIND.matches(&change.key) && !change.is_status_only()).then(|| change.key.clone()),
        )
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(policy) = self.hub.cache.shared::<TenantPolicy>(key) else { return Ok(None) };
        let namespaces = self.namespaces(&policy);
        let mut outside = self.outside(&policy, &namespaces);
        let again = if outside.is_empty() { RESYNC } else { WHILE_BROKEN };
        let mut conditions = policy.status.conditions.clone();
        let wanted = condition(&outside).observed(policy.metadata.generation);
        set_condition(&mut conditions, wanted, (self.hub.now)());
        outside.truncate(MOST_LISTED);
        let namespaces = namespaces.len().try_into().unwrap_or(u32::MAX);
        let status = TenantPolicyStatus { conditions, namespaces, outside };
        if status != policy.status {
            self.hub.patch_status(&KIND.api_version(), key, &json!(status)).await?;
        }
        Ok(Some(again))
    }
}
