//! The parts of a plan that its caller may see. The roles of the hub count, and not those of the
//! copy, since the planned change may grant rights.

use kogge_apiserver::{RequestInfo, User};
use kogge_model::ObjectKey;
use kogge_state::{HubState, overrides, policies};

use crate::sandbox::scope::namespace;

pub(super) struct Reader {
    pub live: HubState,
    pub copy: HubState,
    pub user: User,
}

impl Reader {
    pub fn may(&self, verb: &str, key: &ObjectKey) -> bool {
        let plural = |state: &HubState| {
            let registry = state.hub.server.registry();
            let found = registry.stored().find(|it| it.group == key.group && it.kind == key.kind);
            found.map(|it| it.plural.clone())
        };
        let plural = plural(&self.live).or_else(|| plural(&self.copy)).unwrap_or_default();
        let inside = ObjectKey { namespace: namespace(key).to_owned(), ..key.clone() };
        self.live.hub.server.allows(&self.user, &RequestInfo::of_object(verb, &plural, &inside))
    }

    /// Whether the caller may see an object with its clusters. A Namespace goes to the clusters of
    /// its objects, so the bindings in it count.
    pub fn sees_placement(&self, key: &ObjectKey) -> bool {
        let inside = ObjectKey { namespace: namespace(key).to_owned(), ..key.clone() };
        self.may("get", key) && self.may("get", &self.live.hub.cache.binding_key(&inside))
    }

    /// Whether the caller may read each override policy that can set values of an object.
    pub fn sees_overrides(&self, key: &ObjectKey) -> bool {
        [&self.live, &self.copy].into_iter().all(|state| {
            state.policies.overrides().candidates(key).into_iter().all(|policy| {
                let kind = overrides::KINDS[usize::from(policy.namespace.is_some())];
                let namespace = policy.namespace.as_deref().unwrap_or_default();
                self.may("get", &ObjectKey::new(policies::GROUP, kind, namespace, &policy.name))
            })
        })
    }
}
