//! Adds the hub's kinds to the roles `view`, `edit` and `admin`. Quotas and staged rollouts
//! restrict the users of a namespace, so these roles only read them. They also only read Flux's
//! kinds, since a Kustomization or a HelmRelease may have more rights than its author.

use kogge_api::{rollout, scaling};
use kogge_client::{Client, Error};
use serde_json::json;

use crate::state::policies;

const API_VERSION: &str = "rbac.authorization.k8s.io/v1";

/// A built-in role, and the verbs that it gains.
type Access = (&'static str, &'static [&'static str]);

const VIEW: Access = ("view", &["get", "list", "watch"]);
const EDIT: Access = ("edit", &["create", "delete", "deletecollection", "patch", "update"]);

const AUTOSCALERS: &[&str] = &["cronfederatedhpas", "federatedhpas"];

const FLUX: &[&str] = &[
    "helm.toolkit.fluxcd.io",
    "kustomize.toolkit.fluxcd.io",
    "notification.toolkit.fluxcd.io",
    "source.toolkit.fluxcd.io",
];

/// Without Providers and Receivers, since the address of a webhook may be its only secret.
const FLUX_RESOURCES: &[&str] = &[
    "alerts",
    "gitrepositories",
    "helmcharts",
    "helmreleases",
    "helmrepositories",
    "kustomizations",
    "ocirepositories",
];

/// The topic, the access, the API groups and the resources of each ClusterRole.
const ROLES: [(&str, Access, &[&str], &[&str]); 5] = [
    ("scaling", VIEW, &[scaling::GROUP], AUTOSCALERS),
    ("scaling", EDIT, &[scaling::GROUP], AUTOSCALERS),
    ("quotas", VIEW, &[policies::GROUP], &["federatedresourcequotas"]),
    ("rollouts", VIEW, &[rollout::GROUP], &["stagedrollouts"]),
    ("flux", VIEW, FLUX, FLUX_RESOURCES),
];

/// Creates missing ClusterRoles. Existing ones stay, since an administrator may have changed them.
pub(super) async fn create(client: &Client) -> Result<(), Error> {
    let roles = client.resource(API_VERSION, "ClusterRole").await?;
    for (topic, (role, verbs), groups, resources) in ROLES {
        let label = format!("rbac.authorization.k8s.io/aggregate-to-{role}");
        let role = json!({
            "apiVersion": API_VERSION, "kind": "ClusterRole",
            "metadata": {"name": format!("system:kogge:{topic}-{role}"), "labels": {label: "true"}},
            "rules": [{"apiGroups": groups, "verbs": verbs, "resources": resources}],
        });
        match client.create(&roles, &role).await {
            Err(error) if !error.is_conflict() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
