//! Checks the rights of ServiceAccounts with the API server, and creates clients with these rights
//! only.

use kogge_api::flux::{GitRepository, Kustomization};
use kogge_apiserver::{RequestInfo, User};
use kogge_client::{Client, Error};
use kogge_engine::{Engine, hub_client::checked_hub};
use kogge_fetch::Access;
use kogge_model::{ObjectKey, object, rbac::TENANT_ROLE, well_known::SYSTEM_NAMESPACE};
use kogge_placement::reserved::{self, Reserved};
use serde_json::Value;

use super::{
    Action, DEFAULT, Identity, LIST, Tenancy, Trust, advice,
    authors::{Authors, Cause},
    is_system,
    remedy::{self, Facts, Remedy},
    restored,
    upgrade::record,
    uses_machine,
};

/// The rights of every namespace, from the hub's options and its cache.
#[derive(Clone)]
pub struct Tenants {
    tenancy: Tenancy,
    pub(super) hub: Engine,
    pub authors: Authors,
}

impl Tenants {
    /// Must run before users can write to the hub, since the first start with a store records the
    /// trusted namespaces. No webhook may stop that write of `exempt`.
    pub async fn start(tenancy: Tenancy, hub: &Engine, exempt: &Client) -> Result<Self, Error> {
        record(exempt).await?;
        Ok(Self::new(tenancy, hub))
    }

    /// Like [`Self::start`], for a store that has run with a hub already.
    pub fn new(tenancy: Tenancy, hub: &Engine) -> Self {
        Self { tenancy, hub: hub.clone(), authors: Authors::default() }
    }

    /// The same rules for a copy of the hub.
    #[must_use]
    pub fn fork(&self, hub: &Engine) -> Self {
        Self::new(self.tenancy.clone(), hub)
    }

    fn trust(&self, namespace: &str) -> Trust {
        if is_system(namespace) {
            return Trust::Always;
        }
        let list = ObjectKey::new("", "ConfigMap", SYSTEM_NAMESPACE, LIST);
        let listed = self.hub.cache.value(&list).map(|it| it["data"][namespace].clone());
        let Some(Value::String(uid)) = listed else { return Trust::No };
        // A namespace that was deleted and created again may belong to another tenant.
        let live = self.hub.cache.value(&ObjectKey::new("", "Namespace", "", namespace));
        let is_same = live.is_some_and(|it| object::uid(&it) == uid);
        if is_same { Trust::UntilSwitched } else { Trust::No }
    }

    /// The user that a Kustomization acts as.
    pub fn identity(&self, kustomization: &Kustomization) -> Identity {
        self.identity_in(
            &kustomization.metadata.namespace,
            kustomization.spec.service_account_name.as_deref(),
        )
    }

    /// The user for an object of a namespace. `given` is its `spec.serviceAccountName`.
    pub fn identity_in(&self, namespace: &str, given: Option<&str>) -> Identity {
        self.tenancy.identity(self.trust(namespace), namespace, given)
    }

    /// Whether a Kustomization of namespace `from` may refer to objects of namespace `to`.
    pub fn allows_reference(&self, from: &str, to: &str) -> bool {
        self.tenancy.allows_reference(self.trust(from), from, to)
    }

    /// The parts of the hub's machine that GitRepositories of a namespace may use.
    pub fn access(&self, namespace: &str) -> Access {
        self.tenancy.access(self.trust(namespace))
    }

    /// The bytes that the sources of all tenants may have on disk. `None` for a trusted namespace.
    pub fn source_storage(&self, namespace: &str) -> Option<u64> {
        self.storage_for(self.access(namespace))
    }

    /// [`Self::source_storage`] for a fetch that may have less access than its namespace.
    pub fn storage_for(&self, access: Access) -> Option<u64> {
        (access == Access::Network).then_some(self.tenancy.source_storage)
    }

    pub fn is_tenant(&self, namespace: &str) -> bool {
        self.access(namespace) == Access::Network
    }

    pub fn allows_kubeconfig(&self, namespace: &str) -> bool {
        self.tenancy.kubeconfigs || !self.is_tenant(namespace)
    }

    pub fn helm_runs(&self) -> usize {
        self.tenancy.helm_runs
    }

    /// The limit of the timeouts of a HelmRelease, which holds one of Helm's runs for that long.
    pub fn longest_timeout(&self, namespace: &str) -> Option<std::time::Duration> {
        self.is_tenant(namespace).then_some(self.tenancy.helm_timeout)
    }

    pub fn remote_bases(&self) -> bool {
        self.tenancy.remote_bases
    }

    /// The parts of the machine that a build may use if it involves both namespaces.
    pub fn shared_access(&self, one: &str, other: &str) -> Access {
        let is_trusted = [one, other].iter().all(|it| self.access(it) == Access::Machine);
        if is_trusted { Access::Machine } else { Access::Network }
    }

    /// The user that a Kustomization will act as when its namespace is switched. `None` if it does
    /// not have the hub's rights, or keeps them.
    pub fn identity_after_switch(&self, kustomization: &Kustomization) -> Option<Identity> {
        let namespace = &kustomization.metadata.namespace;
        let changes =
            self.identity(kustomization) == Identity::Hub && self.is_unswitched(namespace);
        changes.then(|| self.tenancy.identity(Trust::No, namespace, None))
    }

    /// Like [`Tenants::allows_reference`], when namespace `from` is switched.
    pub fn allows_reference_after_switch(&self, from: &str, to: &str) -> bool {
        self.tenancy.allows_reference(Trust::No, from, to)
    }

    /// The warning for a GitRepository that may use the hub's files or SSH keys only until its
    /// namespace is switched.
    pub fn source_warning(&self, repository: &GitRepository) -> Option<String> {
        let namespace = &repository.metadata.namespace;
        let needs_it = uses_machine(&repository.spec.url, repository.spec.secret_ref.is_some());
        (needs_it && self.is_unswitched(namespace)).then(|| advice::switch_source(namespace))
    }

    /// Whether switching a namespace would change something.
    fn is_unswitched(&self, namespace: &str) -> bool {
        self.has_tenants() && self.trust(namespace) == Trust::UntilSwitched
    }

    /// Whether any namespace lacks the hub's own rights.
    pub fn has_tenants(&self) -> bool {
        self.tenancy.default_service_account.is_some()
    }

    /// The reasons why a recovering hub may still lack objects that its clusters run:
    /// Kustomizations that are not ready, and policies without the right to place. `None` if there
    /// are none.
    pub async fn unrestored(&self) -> Result<Option<String>, Error> {
        restored::unrestored(self.hub.client.checked(), &self.tenancy.policies.reserved).await
    }

    /// A client with the rights of `identity` and no others.
    pub fn client(&self, identity: &Identity) -> Client {
        self.client_of(user(identity).unwrap_or_else(checked_hub))
    }

    /// The client for all that the hub writes because a parent or an instance says so.
    pub fn client_for(&self, cause: Cause) -> Client {
        self.client_of(cause.user())
    }

    fn client_of(&self, user: User) -> Client {
        kogge_client::from_service(self.hub.server.local(user)).of_own_server()
    }

    /// Whether the ServiceAccount exists. Each namespace has one named `default`.
    pub fn exists(&self, identity: &Identity) -> bool {
        identity.service_account().is_none_or(|(namespace, name)| {
            let key = ObjectKey::new("", "ServiceAccount", namespace, name);
            name == DEFAULT || self.hub.cache.get(&key).is_some()
        })
    }

    /// The actions that the API server would refuse.
    pub fn refused<'a>(&self, identity: &Identity, actions: &[Action<'a>]) -> Vec<Action<'a>> {
        let Some(user) = user(identity) else { return Vec::new() };
        let is_refused = |it: &&Action<'_>| !self.hub.server.allows(&user, &request(it));
        actions.iter().filter(is_refused).copied().collect()
    }

    /// Names the rights that a ServiceAccount lacks for these actions. `None` if it lacks none.
    pub fn missing(&self, identity: &Identity, actions: &[Action<'_>]) -> Option<String> {
        advice::missing(identity, &self.remedies(identity, actions))
    }

    /// The steps to a namespace without the hub's rights. `identity` is the user that the
    /// Kustomization will act as, and `obstacles` would keep it from being built.
    pub fn steps_to_switch(
        &self,
        identity: &Identity,
        obstacles: Vec<String>,
        actions: &[Action<'_>],
    ) -> String {
        advice::switch_kustomization(identity, obstacles, &self.remedies(identity, actions))
    }

    fn remedies<'a>(
        &self,
        identity: &Identity,
        actions: &[Action<'a>],
    ) -> Vec<(Action<'a>, Remedy)> {
        let (home, _) = identity.service_account().unwrap_or_default();
        let with_remedy = |action: Action<'a>| {
            let facts = Facts {
                is_reserved: self.is_reserved(action.scope()),
                is_trusted: self.trust(action.scope()) != Trust::No,
                is_in_tenant_role: self.hub.server.role_allows(TENANT_ROLE, &request(&action)),
            };
            (action, remedy::of(home, &action, facts))
        };
        self.refused(identity, actions).into_iter().map(with_remedy).collect()
    }

    fn is_reserved(&self, namespace: &str) -> bool {
        let mut reserved = Reserved::new(self.tenancy.policies.reserved.clone());
        let live = self.hub.cache.value(&ObjectKey::new("", "Namespace", "", namespace));
        reserved.set(namespace, live.as_ref());
        reserved::is_system(namespace) || reserved.has(namespace)
    }
}

fn request(action: &Action<'_>) -> RequestInfo {
    let some = |text: &str| Some(text.to_owned()).filter(|it| !it.is_empty());
    RequestInfo {
        is_resource: true,
        verb: action.verb.to_owned(),
        group: action.resource.group.clone(),
        version: action.resource.version.clone(),
        resource: action.resource.plural.clone(),
        namespace: some(action.scope()),
        name: some(action.name),
        ..RequestInfo::default()
    }
}

fn user(identity: &Identity) -> Option<User> {
    let (namespace, _) = identity.service_account()?;
    let groups =
        ["system:serviceaccounts".to_owned(), format!("system:serviceaccounts:{namespace}")];
    Some(User::new(identity.user()?, groups))
}
