//! Authorization: decides whether a user may make a request.
//!
//! `impersonation` runs before and determines the user. Reading order: `rule` (matches one rule
//! with one request), `rbac` (the index of roles and bindings), `escalation` (nobody can grant more
//! rights than they have), `reviews` (access reviews), `bootstrap` (the default roles).

use std::borrow::Cow;

pub mod bootstrap;
pub mod escalation;
pub mod rbac;
pub mod reviews;
pub mod rule;
#[cfg(test)]
mod tests;

pub use self::{escalation::EscalationCheck, rbac::Rbac, rule::Rule};
use crate::{
    options::pairs,
    request::RequestInfo,
    selector::Selector,
    status::{Failure, StatusDetails},
    user::User,
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    pub allowed: bool,
    /// The binding that allowed the request, or an error that contributed to the denial. May be
    /// empty.
    pub reason: String,
}

/// Authorizes requests of authenticated users. Must not block, since it runs for every request.
pub trait Authorizer: Send + Sync {
    fn authorize(&self, user: &User, info: &RequestInfo) -> Decision;

    /// All rules for `user` in a namespace. `""` selects only cluster-wide ones.
    fn rules(&self, user: &User, namespace: &str) -> Vec<Rule>;

    /// Whether `user` has such a rule, cluster-wide or in any namespace.
    fn has_rule(&self, user: &User, is_wanted: &dyn Fn(&Rule) -> bool) -> bool {
        self.rules(user, "").iter().any(is_wanted)
    }

    /// The namespaces in which `user` has a RoleBinding, in alphabetical order.
    fn namespaces_of(&self, _user: &User) -> Vec<String> {
        Vec::new()
    }

    /// Whether a ClusterRole allows a request.
    fn role_allows(&self, _role: &str, _info: &RequestInfo) -> bool {
        false
    }
}

/// The error 403, worded as in Kubernetes.
pub fn forbidden(user: &User, info: &RequestInfo, reason: &str) -> Failure {
    let why = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let user_name = &user.name;
    let verb = &info.verb;
    if !info.is_resource {
        return Failure::forbidden(format!(
            "forbidden: User {user_name:?} cannot {verb} path {:?}{why}",
            info.path
        ));
    }
    let resource = match info.subresource.as_str() {
        "" => info.resource.clone(),
        sub => format!("{}/{sub}", info.resource),
    };
    let location = match info.namespace.as_deref() {
        Some(namespace) if !namespace.is_empty() => format!("in the namespace {namespace:?}"),
        _ => "at the cluster scope".to_owned(),
    };
    let name = info.name.clone().unwrap_or_default();
    let object = match name.as_str() {
        "" => info.qualified_resource(),
        name => format!("{} {name:?}", info.qualified_resource()),
    };
    let message = format!(
        "{object} is forbidden: User {user_name:?} cannot {verb} resource {resource:?} in API group {:?} \
         {location}{why}",
        info.group
    );
    Failure::forbidden(message).details(StatusDetails {
        group: info.group.clone(),
        kind: info.resource.clone(),
        name,
        uid: String::new(),
    })
}

/// Allows every request.
pub struct AllowAll;

impl Authorizer for AllowAll {
    fn authorize(&self, _user: &User, _info: &RequestInfo) -> Decision {
        Decision { allowed: true, reason: String::new() }
    }

    fn rules(&self, _user: &User, _namespace: &str) -> Vec<Rule> {
        let all = || vec!["*".to_owned()];
        vec![Rule { verbs: all(), groups: all(), resources: all(), urls: all(), ..Rule::default() }]
    }
}

/// Allows every request of `system:masters`. Asks `authorizer` about other users.
pub fn check(authorizer: &dyn Authorizer, user: &User, info: &RequestInfo) -> Result<(), Failure> {
    if user.is_master() {
        return Ok(());
    }
    let decision = authorizer.authorize(user, info);
    if decision.allowed { Ok(()) } else { Err(forbidden(user, info, &decision.reason)) }
}

/// The request as RBAC treats it. If the field selector of a list or watch selects one name, the
/// request is for that name. A rule with `resourceNames` then allows it.
pub fn with_selected_name<'a>(info: &'a RequestInfo, query: &str) -> Cow<'a, RequestInfo> {
    if info.name.is_some() || !matches!(info.verb.as_str(), "list" | "watch") {
        return Cow::Borrowed(info);
    }
    // The last selector applies, as in the list itself.
    let selector = pairs(query).filter(|(key, _)| key == "fieldSelector").last();
    let selector = selector.and_then(|(_, it)| Selector::parse("", &it, |_| true).ok());
    let name = selector.as_ref().and_then(Selector::name).map(str::to_owned);
    match name.filter(|it| !it.is_empty()) {
        Some(name) => Cow::Owned(RequestInfo { name: Some(name), ..info.clone() }),
        None => Cow::Borrowed(info),
    }
}
