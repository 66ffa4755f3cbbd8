//! Checks a user's rights on objects, for routes that show data about these objects.

use http::Response;
use kogge_apiserver::{Body, RequestInfo, User};
use kogge_model::{ObjectKey, rbac::Attributes};

use super::{
    Routes,
    response::{Refusal, error, json_answer},
};

impl Routes {
    /// RBAC has no request for this, and the console needs it for users who may not list namespaces.
    pub(super) fn own_namespaces(&self, user: &User) -> Response<Body> {
        json_answer(&self.positions.server.namespaces_of(user))
    }

    /// Refuses a user who may list no kind in any namespace.
    pub(super) fn may_list_any(&self, user: &User) -> Result<(), Refusal> {
        let lists = |verb: &String| verb == "list" || verb == "*";
        if self.positions.server.has_rule(user, &|rule| rule.verbs.iter().any(lists)) {
            return Ok(());
        }
        Err(error(403, "Forbidden", &format!("User {:?} cannot list any resource", user.name)))
    }

    /// Whether a user may get some object of these groups and resources, in any namespace.
    pub(super) fn may_get_any(&self, user: &User, kinds: &[(&str, &str)]) -> bool {
        self.positions.server.has_rule(user, &|rule| {
            kinds.iter().any(|&(group, resource)| {
                rule.allows_some_name(Attributes {
                    verb: "get",
                    group,
                    resource,
                    ..Attributes::default()
                })
            })
        })
    }

    /// Refuses a user whose roles do not allow the verb on an object. `resource` is written as in a
    /// role: `deployments` or `deployments/scale`.
    pub(super) fn require(
        &self,
        user: &User,
        verb: &str,
        resource: &str,
        key: &ObjectKey,
    ) -> Result<(), Refusal> {
        let (plural, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        let subresource = subresource.to_owned();
        let request = RequestInfo { subresource, ..RequestInfo::of_object(verb, plural, key) };
        if self.positions.server.allows(user, &request) {
            return Ok(());
        }
        let scope = match &request.namespace {
            Some(namespace) => format!("in the namespace {namespace:?}"),
            None => "at the cluster scope".to_owned(),
        };
        let message = format!(
            "User {:?} cannot {verb} resource {resource:?} in API group {:?} {scope}",
            user.name, key.group
        );
        Err(error(403, "Forbidden", &message))
    }
}
