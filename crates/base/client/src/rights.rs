//! Asks a server for the rights of the client's user.

use kogge_model::Resource;
use serde_json::json;

use crate::{client::Client, error::Error};

/// An action on a resource. An empty namespace or name stands for all.
#[derive(Clone, Copy, Debug, Default)]
pub struct Access<'a> {
    pub verb: &'a str,
    pub group: &'a str,
    pub resource: &'a str,
    pub namespace: &'a str,
    pub name: &'a str,
}

impl Client {
    /// Whether the server allows an action, as `kubectl auth can-i` asks it.
    pub async fn can_i(&self, access: Access<'_>) -> Result<bool, Error> {
        let Access { verb, group, resource, namespace, name } = access;
        let kind = "SelfSubjectAccessReview";
        let reviews =
            Resource::new("authorization.k8s.io", "v1", kind, "selfsubjectaccessreviews", false);
        let attributes = json!({"verb": verb, "group": group, "resource": resource,
            "namespace": namespace, "name": name});
        let review = json!({"apiVersion": reviews.api_version(), "kind": kind,
            "spec": {"resourceAttributes": attributes}});
        Ok(self.create(&reviews, &review).await?["status"]["allowed"] == true)
    }
}
