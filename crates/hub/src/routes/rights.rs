//! Checks a user's rights on objects, for routes that show data about these objects.

use kogge_apiserver::{RequestInfo, User};
use kogge_client::ObjectKey;

use super::{
    Routes,
    response::{Refusal, error},
};

impl Routes {
    /// Refuses a user whose roles do not allow the verb on an object. `resource` is written as in a
    /// role: `deployments` or `deployments/scale`.
    pub(super) fn require(
        &self,
        user: &User,
        verb: &str,
        resource: &str,
        key: &ObjectKey,
    ) -> Result<(), Refusal> {
        let some = |text: &str| Some(text.to_owned()).filter(|it| !it.is_empty());
        let (plural, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        let request = RequestInfo {
            is_resource: true,
            verb: verb.to_owned(),
            group: key.group.clone(),
            resource: plural.to_owned(),
            subresource: subresource.to_owned(),
            namespace: some(&key.namespace),
            name: some(&key.name),
            ..RequestInfo::default()
        };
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
