//! Checks the sources that an object reads against its TenantPolicies.
//!
//! A refusal goes to the tenant. So it has no URL of another namespace, and does not tell whether a source exists that
//! the tenant may not refer to.

use std::collections::BTreeSet;

use kogge_model::{ObjectKey, object};
use kogge_placement::tenants::Limits;
use serde_json::Value;

use super::Tenants;
use crate::kinds;

/// The references to sources, each with the kind of one that names none.
const SOURCES: [(&str, &str); 4] = [
    ("/spec/sourceRef", ""),
    ("/spec/chartRef", ""),
    ("/spec/chart/spec/sourceRef", ""),
    ("/repository", "GitRepository"),
];

impl Tenants {
    /// The refusals of an object's own URL, and of all sources that it reads at any depth.
    pub(super) fn source_breaches(&self, limits: &Limits, reader: &Value) -> BTreeSet<String> {
        let allowed = limits.sources();
        let mut found = BTreeSet::new();
        if !allowed.is_limited() {
            return found;
        }
        let home = object::namespace(reader);
        let mut seen = BTreeSet::new();
        // Each object comes with the reference by which the way to it has left `home`.
        let mut open: Vec<(Value, Option<ObjectKey>)> = vec![(reader.clone(), None)];
        while let Some((next, exit)) = open.pop() {
            let url = next["spec"]["url"].as_str();
            found.extend(url.and_then(|url| match &exit {
                None => allowed.check(url).err(),
                Some(reference) => refusal_by_reference(limits, url, reference),
            }));
            for key in sources_of(&next).into_iter().filter(|it| seen.insert(it.clone())) {
                if exit.is_none() && !self.allows_reference(home, &key.namespace) {
                    found.insert(blocked_reference(&key, home));
                    continue;
                }
                let source = self.hub.cache.value(&key);
                let exit = exit.clone().or(Some(key).filter(|it| it.namespace != home));
                open.extend(source.map(|it| (it, exit)));
            }
        }
        found
    }
}

/// The refusal of a reference from the namespace `home` to a source of another one.
pub fn blocked_reference(source: &ObjectKey, home: &str) -> String {
    let ObjectKey { kind, namespace, name, .. } = source;
    format!(
        "{kind} {namespace}/{name} cannot be used from namespace {home}: the hub blocks references to \
         other namespaces; use a source in namespace {home}, or ask an administrator for one"
    )
}

fn refusal_by_reference(limits: &Limits, url: &str, reference: &ObjectKey) -> Option<String> {
    let mut policies = limits.0.iter();
    let policy = policies.find(|it| Limits(vec![(*it).clone()]).sources().check(url).is_err())?;
    let ObjectKey { kind, namespace, name, .. } = reference;
    let policy = &policy.metadata.name;
    Some(format!("TenantPolicy {policy} does not allow the source {kind} {namespace}/{name}"))
}

fn sources_of(reader: &Value) -> Vec<ObjectKey> {
    let key = |reference: &Value, default: &str| {
        let field = |name: &str| reference[name].as_str().filter(|it| !it.is_empty());
        let kind = field("kind").unwrap_or(default);
        let namespace = field("namespace").unwrap_or(object::namespace(reader));
        Some(ObjectKey::new(kinds::group_and_version(kind)?.0, kind, namespace, field("name")?))
    };
    let holders = std::iter::once(reader).chain(object::items(reader, "/spec/include"));
    let named = holders.flat_map(|holder| {
        SOURCES.iter().filter_map(move |(path, default)| key(holder.pointer(path)?, default))
    });
    let listed = object::items(reader, "/spec/sources").iter().filter_map(|it| key(it, ""));
    named.chain(listed).collect()
}
