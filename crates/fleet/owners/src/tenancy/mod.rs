//! The rights of Kustomizations and GitRepositories.
//!
//! A namespace belongs to a tenant unless it is trusted. A tenant's Kustomization acts as a
//! ServiceAccount of its namespace, as in Flux with its multi-tenancy lockdown. The rules are in
//! this file. `rights` checks them with the API server, and `upgrade` records the namespaces that
//! an older release trusted. `restored` finds objects that a recovered hub lacks because of a
//! missing right. `remedy` decides which rights the `advice` grants.

mod advice;
mod authors;
mod limits;
mod remedy;
mod restored;
mod rights;
mod sources;
pub mod trust;
mod upgrade;

use std::time::Duration;

use kogge_fetch::Access;
use kogge_model::{ObjectKey, Resource, well_known::SYSTEM_NAMESPACE};
use kogge_placement::reserved::PolicyRights;

pub use self::{
    advice::{no_account, report},
    authors::Cause,
};
pub use self::{limits::namespace_labels, rights::Tenants, sources::blocked_reference};

/// The ConfigMap that lists the namespaces with [`Trust::UntilSwitched`], each with the uid of its
/// Namespace.
const LIST: &str = kogge_model::well_known::TRUSTED_NAMESPACES;

/// The ServiceAccount that every namespace has. On the hub it has no object.
const DEFAULT: &str = "default";

/// The limits for tenants. The default is that of `kogge hub`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tenancy {
    /// The ServiceAccount of a Kustomization that names none. `None`: the hub's own rights.
    pub default_service_account: Option<String>,
    /// Whether a Kustomization may use a source of another namespace.
    pub cross_namespace_refs: bool,
    /// Whether kustomize may fetch from other hosts, in any namespace.
    pub remote_bases: bool,
    /// The bytes that the sources of all tenants may have on disk.
    pub source_storage: u64,
    /// Whether a tenant may write to a cluster of its own choice, with `spec.kubeConfig`.
    pub kubeconfigs: bool,
    /// The Helm processes that run at the same time.
    pub helm_runs: usize,
    /// The longest timeout of a tenant's HelmRelease.
    pub helm_timeout: Duration,
    /// The rights of PropagationPolicies on clusters.
    pub policies: PolicyRights,
}

impl Default for Tenancy {
    fn default() -> Self {
        Self {
            default_service_account: Some(DEFAULT.to_owned()),
            cross_namespace_refs: false,
            remote_bases: true,
            source_storage: 32 << 30,
            kubeconfigs: true,
            helm_runs: 32,
            helm_timeout: Duration::from_mins(30),
            policies: PolicyRights::default(),
        }
    }
}

/// Whether a namespace has the hub's own rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    /// The namespace belongs to a tenant.
    No,
    /// The namespace is `kogge-system`.
    Always,
    /// The namespace had Kustomizations before the hub supported tenants, or under Flux. No
    /// administrator has switched it yet.
    UntilSwitched,
}

/// The user that a Kustomization acts as.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    Hub,
    ServiceAccount { namespace: String, name: String },
}

/// A request that a Kustomization is about to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Action<'a> {
    pub verb: &'static str,
    pub resource: &'a Resource,
    pub namespace: &'a str,
    pub name: &'a str,
}

impl<'a> Action<'a> {
    pub fn new(verb: &'static str, resource: &'a Resource, key: &'a ObjectKey) -> Self {
        let namespace = if resource.namespaced { key.namespace.as_str() } else { "" };
        Self { verb, resource, namespace, name: &key.name }
    }

    /// The namespace that needs the right. For a Namespace that is itself, as in Kubernetes.
    fn scope(&self) -> &'a str {
        let is_namespace = self.resource.group.is_empty() && self.resource.kind == "Namespace";
        if is_namespace { self.name } else { self.namespace }
    }
}

impl Tenancy {
    /// For a fleet with one user, who is its administrator: a Kustomization has the hub's own
    /// rights.
    pub fn single_user() -> Self {
        Self {
            default_service_account: None,
            cross_namespace_refs: true,
            policies: PolicyRights::single_user(),
            ..Self::default()
        }
    }

    /// `given` is `spec.serviceAccountName`. It counts in every namespace.
    fn identity(&self, trust: Trust, namespace: &str, given: Option<&str>) -> Identity {
        let default = self.default_service_account.as_deref().filter(|_| trust == Trust::No);
        let name = given.filter(|it| !it.is_empty()).or(default);
        name.map_or(Identity::Hub, |name| Identity::ServiceAccount {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }

    /// Whether a Kustomization may refer to objects of another namespace.
    fn allows_reference(&self, trust: Trust, from: &str, to: &str) -> bool {
        from == to || self.cross_namespace_refs || trust != Trust::No
    }

    /// The parts of the hub's machine that GitRepositories of a namespace may use.
    fn access(&self, trust: Trust) -> Access {
        let is_trusted = trust != Trust::No || self.default_service_account.is_none();
        if is_trusted { Access::Machine } else { Access::Network }
    }
}

impl Identity {
    /// The name under which an API server knows the ServiceAccount.
    pub fn user(&self) -> Option<String> {
        self.service_account()
            .map(|(namespace, name)| format!("system:serviceaccount:{namespace}:{name}"))
    }

    /// `None` for the hub itself.
    pub fn service_account(&self) -> Option<(&str, &str)> {
        match self {
            Self::Hub => None,
            Self::ServiceAccount { namespace, name } => Some((namespace.as_str(), name.as_str())),
        }
    }
}

/// Whether a fetch of this URL reads files of the hub's machine or uses its SSH keys.
fn uses_machine(url: &str, has_secret: bool) -> bool {
    let is_ssh = match url.split_once("://") {
        Some((scheme, _)) if ["http", "https"].contains(&scheme) => return false,
        Some((scheme, _)) => scheme == "ssh",
        // `git@host:path`
        None => url.split('/').next().is_some_and(|it| it.contains(':')),
    };
    !(is_ssh && has_secret)
}

fn is_system(namespace: &str) -> bool {
    namespace == SYSTEM_NAMESPACE
}

/// Whether an object is the list of trusted namespaces.
pub fn is_trust_list(key: &ObjectKey) -> bool {
    let kind = key.kind.as_str();
    let name = key.name.as_str();
    key.group.is_empty() && is_system(&key.namespace) && (kind, name) == ("ConfigMap", LIST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(tenancy: &Tenancy, trust: Trust, given: Option<&str>, want: Option<&str>) {
        let found = tenancy.identity(trust, "shop", given);
        assert_eq!(found.service_account(), want.map(|it| ("shop", it)), "{trust:?} {given:?}");
    }

    #[test]
    fn kustomization_acts_as_a_service_account_unless_its_namespace_is_trusted() {
        let strict = Tenancy::default();
        check(&strict, Trust::No, None, Some("default"));
        check(&strict, Trust::No, Some(""), Some("default"));
        check(&strict, Trust::Always, None, None);
        check(&strict, Trust::UntilSwitched, None, None);
        let other = Tenancy { default_service_account: Some("flux".into()), ..strict };
        check(&other, Trust::No, None, Some("flux"));
        check(&Tenancy::single_user(), Trust::No, None, None);
    }

    #[test]
    fn named_service_account_always_counts() {
        for tenancy in [Tenancy::default(), Tenancy::single_user()] {
            for trust in [Trust::No, Trust::Always, Trust::UntilSwitched] {
                check(&tenancy, trust, Some("ci"), Some("ci"));
            }
        }
    }

    #[test]
    fn only_trusted_namespaces_refer_to_others_unless_the_hub_allows_it() {
        let strict = Tenancy::default();
        assert!(strict.allows_reference(Trust::No, "shop", "shop"));
        assert!(!strict.allows_reference(Trust::No, "shop", "infra"));
        assert!(strict.allows_reference(Trust::Always, "kogge-system", "infra"));
        assert!(strict.allows_reference(Trust::UntilSwitched, "shop", "infra"));
        let open = Tenancy { cross_namespace_refs: true, ..strict };
        assert!(open.allows_reference(Trust::No, "shop", "infra"));
    }

    #[test]
    fn only_trusted_namespaces_fetch_with_files_and_keys_of_the_machine() {
        assert_eq!(Tenancy::default().access(Trust::No), Access::Network);
        assert_eq!(Tenancy::default().access(Trust::Always), Access::Machine);
        assert_eq!(Tenancy::default().access(Trust::UntilSwitched), Access::Machine);
        assert_eq!(Tenancy::single_user().access(Trust::No), Access::Machine);
    }

    #[test]
    fn files_and_ssh_without_a_secret_need_the_machine() {
        for url in ["file:///srv/git", "/srv/git", "./git"] {
            assert!(uses_machine(url, false) && uses_machine(url, true), "{url}");
        }
        for url in ["ssh://git@example.com/a", "git@example.com:a/b"] {
            assert!(uses_machine(url, false) && !uses_machine(url, true), "{url}");
        }
        for url in ["https://example.com/a", "http://example.com/a"] {
            assert!(!uses_machine(url, false) && !uses_machine(url, true), "{url}");
        }
    }
}
