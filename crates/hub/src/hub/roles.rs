//! Adds the hub's autoscalers to the roles `view`, `edit` and `admin`, which also cover
//! HorizontalPodAutoscalers.

use kogge_api::scaling;
use kogge_client::{Client, Error};
use serde_json::json;

const API_VERSION: &str = "rbac.authorization.k8s.io/v1";

const VERBS: [(&str, &[&str]); 2] = [
    ("view", &["get", "list", "watch"]),
    ("edit", &["create", "delete", "deletecollection", "patch", "update"]),
];

/// Creates missing ClusterRoles. Existing ones stay, since an administrator may have changed them.
pub(super) async fn create(client: &Client) -> Result<(), Error> {
    let roles = client.resource(API_VERSION, "ClusterRole").await?;
    for (role, verbs) in VERBS {
        let label = format!("rbac.authorization.k8s.io/aggregate-to-{role}");
        let role = json!({
            "apiVersion": API_VERSION, "kind": "ClusterRole",
            "metadata": {"name": format!("system:kogge:scaling-{role}"), "labels": {label: "true"}},
            "rules": [{"apiGroups": [scaling::GROUP], "verbs": verbs,
                "resources": ["cronfederatedhpas", "federatedhpas"]}],
        });
        match client.create(&roles, &role).await {
            Err(error) if !error.is_conflict() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
