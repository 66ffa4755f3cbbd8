//! Adds the hub's kinds to the roles `view`, `edit` and `admin`. Quotas and staged rollouts
//! restrict the users of a namespace, so these roles only read them. They also only read Flux's
//! kinds, since a Kustomization or a HelmRelease may have more rights than its author.
//!
//! The role for tenants adds policies and Flux's kinds to `admin`. It cannot write the Namespace:
//! a tenant could pass that right on to a pod, and change the Pod Security level on a cluster.
//! The role for on-call duty adds the verb `operate` to `view`, and the planner's the verb `plan`.
//! The releaser writes releases, but not the policies and roles that limit them.

use kogge_admission::on_call;
use kogge_api::{
    dns,
    kind::{GIT_REPOSITORY, HELM_RELEASE, HELM_REPOSITORY, OCI_REPOSITORY},
    rollout, scaling, services,
};
use kogge_client::{Client, Error};
use kogge_engine::bindings;
use kogge_model::rbac::TENANT_ROLE;
use kogge_state::policies;
use serde_json::{Value, json};

const API_VERSION: &str = "rbac.authorization.k8s.io/v1";

/// A built-in role, and the verbs that it gains.
struct Access {
    role: &'static str,
    verbs: &'static [&'static str],
}

const VIEW: Access = Access { role: "view", verbs: &["get", "list", "watch"] };
const EDIT: Access =
    Access { role: "edit", verbs: &["create", "delete", "deletecollection", "patch", "update"] };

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

/// These kinds have roles of their own, since an upgrade changes no existing role.
const ARTIFACT_GROUPS: &[&str] = &["source.extensions.fluxcd.io", "source.toolkit.fluxcd.io"];
const ARTIFACTS: &[&str] = &["artifactgenerators", "externalartifacts"];

/// The topic, the access, the API groups and the resources of each ClusterRole.
const ROLES: [(&str, Access, &[&str], &[&str]); 7] = [
    ("scaling", VIEW, &[scaling::GROUP], AUTOSCALERS),
    ("scaling", EDIT, &[scaling::GROUP], AUTOSCALERS),
    ("quotas", VIEW, &[policies::GROUP], &["federatedresourcequotas"]),
    ("rollouts", VIEW, &[rollout::GROUP], &["stagedrollouts"]),
    ("dns", VIEW, &[dns::KIND.group], &[dns::KIND.plural]),
    ("flux", VIEW, FLUX, FLUX_RESOURCES),
    ("artifacts", VIEW, ARTIFACT_GROUPS, ARTIFACTS),
];

/// The label of ClusterRoles that add to the role for tenants.
const TO_TENANT: &str = "rbac.kogge.dev/aggregate-to-tenant";

/// Creates missing ClusterRoles. Existing ones stay, since an administrator may have changed them.
pub(super) async fn create(client: &Client) -> Result<(), Error> {
    let roles = client.resource(API_VERSION, "ClusterRole").await?;
    let parts = ROLES.map(|(topic, Access { role, verbs }, groups, resources)| {
        let rules = [rule(verbs, groups, resources)];
        part(&format!("system:kogge:{topic}-{role}"), &label_of(role), &rules)
    });
    let own = for_tenants().into_iter().chain(for_on_call()).chain(for_plans());
    for role in parts.into_iter().chain(own).chain([for_releases()]) {
        match client.create(&roles, &role).await {
            Err(error) if !error.is_conflict() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

fn for_tenants() -> [Value; 3] {
    let verbs = [VIEW.verbs, EDIT.verbs].concat();
    let rules = [
        rule(&verbs, &[policies::GROUP], &["overridepolicies", "propagationpolicies"]),
        rule(&verbs, FLUX, &[FLUX_RESOURCES, &["providers", "receivers"]].concat()),
        rule(&verbs, &[services::GROUP], &["serviceexports", "serviceimports"]),
        rule(VIEW.verbs, &[bindings::GROUP], &["resourcebindings"]),
    ];
    let artifacts = [rule(&verbs, ARTIFACT_GROUPS, ARTIFACTS)];
    [
        part("system:kogge:aggregate-to-tenant", TO_TENANT, &rules),
        part("system:kogge:artifacts-tenant", TO_TENANT, &artifacts),
        extended(TENANT_ROLE, "admin", TO_TENANT),
    ]
}

fn for_on_call() -> [Value; 2] {
    const TO_ON_CALL: &str = "rbac.kogge.dev/aggregate-to-on-call";
    let verbs = [VIEW.verbs, &[kogge_state::rollouts::OPERATE]].concat();
    let mut rules: Vec<_> =
        on_call::KINDS.iter().map(|it| rule(&verbs, &[it.group], &[it.plural])).collect();
    rules.push(rule(
        VIEW.verbs,
        &[bindings::GROUP],
        &["clusterresourcebindings", "resourcebindings"],
    ));
    rules.push(rule(
        VIEW.verbs,
        &[policies::GROUP],
        &["clusterpropagationpolicies", "propagationpolicies"],
    ));
    [
        part("system:kogge:aggregate-to-on-call", TO_ON_CALL, &rules),
        extended("system:kogge:on-call", "view", TO_ON_CALL),
    ]
}

/// A plan shows a change on clusters only to those who may read its bindings and override policies.
fn for_plans() -> [Value; 2] {
    const TO_PLANNER: &str = "rbac.kogge.dev/aggregate-to-planner";
    let rules = [
        rule(&["plan"], &[GIT_REPOSITORY.group], &[GIT_REPOSITORY.plural]),
        rule(VIEW.verbs, &[bindings::GROUP], &["resourcebindings"]),
        rule(VIEW.verbs, &[policies::GROUP], &["overridepolicies", "propagationpolicies"]),
    ];
    [
        part("system:kogge:aggregate-to-planner", TO_PLANNER, &rules),
        extended("system:kogge:planner", "view", TO_PLANNER),
    ]
}

/// Without PropagationPolicies, since a team could place a Job past its stages with one.
fn for_releases() -> Value {
    let verbs = [VIEW.verbs, EDIT.verbs].concat();
    let kinds = [HELM_RELEASE, HELM_REPOSITORY, OCI_REPOSITORY];
    let mut rules = Vec::from(kinds.map(|it| rule(&verbs, &[it.group], &[it.plural])));
    rules.push(rule(&verbs, &[policies::GROUP], &["overridepolicies"]));
    json!({
        "apiVersion": API_VERSION, "kind": "ClusterRole",
        "metadata": {"name": "system:kogge:releaser"}, "rules": rules,
    })
}

/// A ClusterRole with the rules of the built-in role `base`, and of the parts with `label`.
fn extended(name: &str, base: &str, label: &str) -> Value {
    let selectors = [label_of(base).as_str(), label].map(|it| json!({"matchLabels": {it: "true"}}));
    json!({
        "apiVersion": API_VERSION, "kind": "ClusterRole", "metadata": {"name": name},
        "aggregationRule": {"clusterRoleSelectors": selectors},
    })
}

fn label_of(role: &str) -> String {
    format!("rbac.authorization.k8s.io/aggregate-to-{role}")
}

fn rule(verbs: &[&str], groups: &[&str], resources: &[&str]) -> Value {
    json!({"apiGroups": groups, "verbs": verbs, "resources": resources})
}

/// A ClusterRole that other roles select by a label.
fn part(name: &str, label: &str, rules: &[Value]) -> Value {
    json!({
        "apiVersion": API_VERSION, "kind": "ClusterRole",
        "metadata": {"name": name, "labels": {label: "true"}}, "rules": rules,
    })
}
