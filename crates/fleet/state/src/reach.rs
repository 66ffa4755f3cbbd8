//! The objects that one propagation policy selects, and the templates that its change affects.

use std::collections::BTreeSet;

use kogge_api::policy::ResourceSelector;
use kogge_engine::cache::{Cache, Changed};
use kogge_model::{ObjectKey, labels_of, object, well_known::WRITTEN_AS};
use kogge_placement::{Policy, PolicyIndex, Template};
use serde::Deserialize;
use serde_json::Value;

use super::{followers::Followers, policies::policy, templates};

/// The part of a template that selectors read, besides its key.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Head {
    api_version: String,
    metadata: Metadata,
}

#[derive(Deserialize)]
struct Metadata {
    #[serde(default)]
    labels: Value,
}

/// A policy without its rivals.
pub struct Reach(PolicyIndex);

impl Reach {
    pub fn of(policy: &Policy) -> Self {
        Self(PolicyIndex::new(vec![policy.clone()]))
    }

    /// Whether the policy selects a stored object. It reads only the labels, and only if the key fits.
    pub fn has(&self, cache: &Cache, key: &ObjectKey) -> bool {
        let ObjectKey { kind, namespace, name, .. } = key;
        let may_fit = self.0.policies().any(|it| it.may_select(kind, namespace, name));
        let stored = may_fit.then(|| cache.get(key)).flatten();
        let head = stored.as_ref().and_then(|it| serde_json::from_slice::<Head>(&it.bytes).ok());
        let whole = stored.filter(|it| it.mentions(WRITTEN_AS)).map(|it| it.value());
        head.is_some_and(|head| {
            let api_version = &head.api_version;
            let labels = &labels_of(&head.metadata.labels);
            let written_as = whole.as_ref().and_then(|it| object::annotation(it, WRITTEN_AS));
            let template = Template {
                api_version,
                written_as,
                kind,
                namespace,
                name,
                labels,
                ..Template::default()
            };
            self.0.select(&template).is_some()
        })
    }
}

/// The stored objects whose kind, namespace and name fit a selector of a policy in `scope`.
pub fn named_by(
    cache: &Cache,
    scope: Option<&str>,
    selectors: &[ResourceSelector],
) -> BTreeSet<ObjectKey> {
    let of_one = |selector: &ResourceSelector| {
        let is_kind = |_: &str, kind: &str| selector.kind == "*" || selector.kind == kind;
        cache.keys_named(is_kind, scope.unwrap_or(&selector.namespace), &selector.name)
    };
    selectors.iter().flat_map(of_one).collect()
}

/// Returns the templates that follow the policy, and those that it selects before or after the
/// change. `None` if a version of the policy cannot be read.
pub fn of_policy(cache: &Cache, followers: &Followers, change: &Changed) -> Option<Vec<ObjectKey>> {
    let versions = change.object.iter().chain(&change.previous);
    let versions: Vec<_> = versions.map(|it| policy(&it.value())).collect::<Option<_>>()?;
    let mut found: BTreeSet<_> = followers.of(versions.iter()).into_iter().collect();
    for policy in &versions {
        let reach = Reach::of(policy);
        let named = named_by(cache, policy.namespace.as_deref(), &policy.spec.resource_selectors);
        found.extend(
            named
                .into_iter()
                .filter(|it| templates::is_template(cache, it) && reach.has(cache, it)),
        );
    }
    Some(found.into_iter().collect())
}
