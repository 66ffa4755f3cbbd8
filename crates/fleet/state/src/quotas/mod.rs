//! The limits and the usage of each namespace with a FederatedResourceQuota.
//!
//! Usage comes from the bindings, so a restarted hub computes the same. A decision reserves its
//! usage before it writes the binding. So two decisions never get the same capacity. [`usage`] has
//! the arithmetic.

pub mod usage;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_api::{kind::BINDING, policy::FederatedResourceQuota, work::ResourceBinding};
use kogge_engine::{
    bindings,
    cache::{Cache, Object},
};
use kogge_model::{ObjectKey, Resources, locks};

use self::usage::{Amounts, Capacity};
use super::policies::GROUP;

const KIND: &str = "FederatedResourceQuota";

/// Karmada's reason of the condition `Scheduled`.
pub const QUOTA_EXCEEDED: &str = kogge_api::reason::QUOTA_EXCEEDED;

/// The annotation of a binding that is smaller than its template needs. Its value is
/// [`HELD_REQUESTS`] if the pod template waits, and otherwise `replicas`.
pub const HELD: &str = "kogge.dev/held-by-quota";
pub const HELD_REQUESTS: &str = "requests";

pub fn is_quota(key: &ObjectKey) -> bool {
    key.group == GROUP && key.kind == KIND
}

#[derive(Clone, Default)]
pub struct Quotas(Arc<Mutex<BTreeMap<String, Ledger>>>);

#[derive(Default)]
struct Ledger {
    /// `spec.overall`, by the name of the quota.
    limits: BTreeMap<String, Amounts>,
    /// By the name of the binding.
    used: BTreeMap<String, Resources>,
    /// The usage of bindings that are being written.
    reserved: BTreeMap<String, Resources>,
}

impl Ledger {
    fn record(&mut self, binding: &str, usage: Option<Resources>) {
        let before = self.used.remove(binding);
        // Only the reserved write changes the usage. Waiting templates need its freed capacity now.
        if before != usage {
            self.reserved.remove(binding);
        }
        self.used.extend(usage.map(|it| (binding.to_owned(), it)));
    }

    fn capacity(&self, binding: &str) -> Capacity {
        let mut used = Resources::default();
        let settled = self.used.iter().filter(|(name, _)| !self.reserved.contains_key(*name));
        for (_, amounts) in settled.chain(&self.reserved).filter(|(name, _)| *name != binding) {
            used.add(amounts);
        }
        Capacity { limits: self.limits.clone(), used }
    }
}

/// Keeps capacity for a binding until the hub has read the write, or until it is dropped.
pub struct Reservation {
    quotas: Quotas,
    binding: ObjectKey,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some(ledger) = locks::lock(&self.quotas.0).get_mut(&self.binding.namespace) {
            ledger.reserved.remove(&self.binding.name);
        }
    }
}

impl Quotas {
    /// Reads all quotas, and the bindings of their namespaces.
    pub fn read(&self, cache: &Cache) {
        for (key, _) in cache.all(GROUP, KIND) {
            self.read_limits(cache, &key.namespace);
            if let Some(ledger) = locks::lock(&self.0).get_mut(&key.namespace) {
                ledger.used = read_usage(cache, &key.namespace);
            }
        }
    }

    /// Reads a changed quota or binding. Returns whether a limit has changed.
    pub fn refresh(&self, cache: &Cache, key: &ObjectKey) -> bool {
        if bindings::is_binding(key)
            && let Some(ledger) = locks::lock(&self.0).get_mut(&key.namespace)
        {
            ledger.record(&key.name, cache.get(key).as_ref().and_then(usage::of_stored));
        }
        is_quota(key) && self.read_limits(cache, &key.namespace)
    }

    fn read_limits(&self, cache: &Cache, namespace: &str) -> bool {
        let first = ObjectKey::new(GROUP, KIND, namespace, "");
        let stored = cache.with_prefix(&first, |_| true);
        let quotas = stored.iter().filter_map(Object::read::<FederatedResourceQuota>);
        let limits: BTreeMap<_, _> =
            quotas.map(|it| (it.metadata.name, usage::amounts(&it.spec.overall))).collect();
        let mut all = locks::lock(&self.0);
        if limits.is_empty() {
            return all.remove(namespace).is_some();
        }
        let new = || Ledger { used: read_usage(cache, namespace), ..Ledger::default() };
        let ledger = all.entry(namespace.to_owned()).or_insert_with(new);
        let before = std::mem::replace(&mut ledger.limits, limits);
        before != ledger.limits
    }

    pub fn is_limited(&self, namespace: &str) -> bool {
        locks::lock(&self.0).contains_key(namespace)
    }

    pub fn namespaces(&self) -> Vec<String> {
        locks::lock(&self.0).keys().cloned().collect()
    }

    /// The quotas of a namespace.
    pub fn keys(&self, namespace: &str) -> Vec<ObjectKey> {
        let all = locks::lock(&self.0);
        let names = all.get(namespace).into_iter().flat_map(|it| it.limits.keys());
        names.map(|it| ObjectKey::new(GROUP, KIND, namespace, it)).collect()
    }

    /// The capacity that other templates leave. `None` without a quota.
    pub fn capacity(&self, cache: &Cache, template: &ObjectKey) -> Option<Capacity> {
        let all = locks::lock(&self.0);
        Some(all.get(&template.namespace)?.capacity(&cache.binding_key(template).name))
    }

    /// Reserves capacity for a change of a template's usage. `None` if others have taken it
    /// meanwhile.
    pub fn reserve(
        &self,
        cache: &Cache,
        template: &ObjectKey,
        before: &Resources,
        mut after: Resources,
    ) -> Option<Reservation> {
        let binding = cache.binding_key(template);
        if let Some(ledger) = locks::lock(&self.0).get_mut(&binding.namespace) {
            ledger.capacity(&binding.name).check(before, &after).ok()?;
            // The write may fail, so it frees nothing yet.
            after.raise_to(before);
            ledger.reserved.insert(binding.name.clone(), after);
        }
        Some(Reservation { quotas: self.clone(), binding })
    }
}

fn read_usage(cache: &Cache, namespace: &str) -> BTreeMap<String, Resources> {
    let all = cache.with_prefix(&BINDING.key(namespace, ""), |_| true);
    let bindings = all.iter().filter_map(Object::read::<ResourceBinding>);
    bindings.map(|it| (it.metadata.name, usage::of(&it.spec))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reserved_capacity_is_taken_until_the_reservation_ends() {
        let cache = Cache::default();
        let quotas = Quotas::default();
        let bytes = json!({"spec": {"overall": {"cpu": 1}}}).to_string().into();
        cache.update(&ObjectKey::new(GROUP, KIND, "shop", "q"), Some(Object::new(bytes, 1)));
        quotas.read(&cache);
        let reserve = |name| {
            let key = ObjectKey::new("apps", "Deployment", "shop", name);
            quotas.reserve(&cache, &key, &Resources::default(), Resources::new(600, 0))
        };
        let first = reserve("a");
        assert!(first.is_some() && reserve("b").is_none());
        drop(first);
        assert!(reserve("b").is_some());
    }
}
