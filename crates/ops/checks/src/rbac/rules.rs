//! The findings on roles and bindings. A binding gets only the finding of its worst risk.

use kogge_model::{
    json::items,
    rbac::TENANT_ROLE,
    well_known::{KUBE_PUBLIC, KUBE_SYSTEM, MASTERS, SYSTEM_NAMESPACE},
};

use super::{
    grants::{Binding, Grants, KINDS, Subject, is_builtin},
    indirect::{APPROVAL, MUTATING_WEBHOOKS, enter_pods, run_pods, takes_any_object},
    rule::{Request, Rule as PolicyRule},
};
use crate::{Cluster, Command, Finding, Fix, Group, Rule, Severity, Snapshot, Target, kinds};

/// Namespaces with ServiceAccounts or Secrets that control the whole cluster.
const PRIVILEGED_NAMESPACES: [&str; 2] = [KUBE_SYSTEM, SYSTEM_NAMESPACE];

/// Rights that lead to more rights: a text, and the verbs and resources that are each enough.
const ESCALATIONS: [(&str, &[&str], &[&str]); 7] = [
    ("bind roles", &["bind"], ROLES),
    ("escalate roles", &["escalate"], ROLES),
    ("impersonate others", &["impersonate"], &["users", "groups", "serviceaccounts"]),
    ("create tokens of ServiceAccounts", &["create"], &["serviceaccounts/token"]),
    ("use the kubelet's API", &["get", "create"], &["nodes/proxy"]),
    ("approve certificates", &["update", "patch"], &[APPROVAL]),
    (
        "change admission webhooks",
        &["create", "update", "patch"],
        &[MUTATING_WEBHOOKS, "validatingwebhookconfigurations.admissionregistration.k8s.io"],
    ),
];

const ROLES: &[&str] =
    &["roles.rbac.authorization.k8s.io", "clusterroles.rbac.authorization.k8s.io"];

/// The paths of the default role `system:public-info-viewer`, and of OIDC discovery.
const PUBLIC_PATHS: [&str; 9] = [
    "/healthz",
    "/livez",
    "/readyz",
    "/version",
    "/version/",
    "/.well-known/openid-configuration",
    "/.well-known/openid-configuration/",
    "/openid/v1/jwks",
    "/openid/v1/jwks/",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Risk {
    Admin,
    Escalation,
    Secrets,
    Pods,
}

pub const ANONYMOUS: Rule = Rule {
    id: "rbac-anonymous",
    group: Group::Security,
    title: "Requests without credentials have rights",
    severity: Severity::Error,
    targets: &[Target::Cluster, Target::Hub, Target::Manifests],
    needs: KINDS,
    uses: &[],
    check: anonymous,
};

pub const ADMIN: Rule = Rule {
    id: "rbac-cluster-admin",
    title: "A binding grants every right",
    severity: Severity::Warning,
    check: |_, cluster| risky(cluster, Risk::Admin),
    ..ANONYMOUS
};

pub const ESCALATION: Rule = Rule {
    id: "rbac-escalation",
    title: "A binding lets its subjects gain more rights",
    check: |_, cluster| risky(cluster, Risk::Escalation),
    ..ADMIN
};

pub const SECRETS: Rule = Rule {
    id: "rbac-secrets",
    title: "A binding reveals privileged Secrets",
    check: |_, cluster| risky(cluster, Risk::Secrets),
    ..ADMIN
};

pub const PODS: Rule = Rule {
    id: "rbac-pods",
    title: "A binding allows code in privileged namespaces",
    check: |_, cluster| risky(cluster, Risk::Pods),
    ..ADMIN
};

pub const TENANT: Rule = Rule {
    id: "rbac-tenant",
    title: "A tenant can lift its own limits",
    targets: &[Target::Hub],
    check: unlimited_tenants,
    ..ADMIN
};

pub const WILDCARD: Rule = Rule {
    id: "rbac-wildcard",
    title: "A role has a wildcard",
    severity: Severity::Info,
    check: wildcard,
    ..ANONYMOUS
};

pub const MISSING_ROLE: Rule = Rule {
    id: "rbac-missing-role",
    title: "A binding refers to a missing role",
    targets: &[Target::Cluster],
    check: missing_role,
    ..WILDCARD
};

fn anonymous(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let grants = Grants::read(cluster);
    let finding = |binding: &Binding<'_>| {
        let subject = binding.subjects.iter().find(|it| it.is_anonymous())?;
        let is_unknown =
            cluster.target == Target::Manifests && !grants.roles.contains_key(&binding.role);
        (is_unknown || grants.rules(binding).any(|it| !is_public(binding, it))).then(|| {
            Finding::new(
                binding.object,
                format!("It grants {} to {subject}.", binding.role_title()),
            )
            .advice(
                "Remove this subject. Everybody who can connect to the API server has its rights.",
            )
        })
    };
    grants.bindings.iter().filter_map(finding).collect()
}

/// Whether a rule reveals only data that Kubernetes and kubeadm publish.
fn is_public(binding: &Binding<'_>, rule: &PolicyRule) -> bool {
    let is_cluster_info = binding.namespace == KUBE_PUBLIC
        && rule.resources == ["configmaps"]
        && rule.names == ["cluster-info"];
    let has_public_paths =
        rule.resources.is_empty() && rule.urls.iter().all(|it| PUBLIC_PATHS.contains(&it.as_str()));
    rule.verbs == ["get"] && (is_cluster_info || has_public_paths)
}

fn risky(cluster: &Cluster, wanted: Risk) -> Vec<Finding> {
    let grants = Grants::read(cluster);
    let mut findings = Vec::new();
    let mut lacks_role = false;
    for binding in &grants.bindings {
        let is_reported = |it: &&Subject| !it.is_anonymous() && !binding.is_default_for(it);
        let subjects: Vec<&Subject> = binding.subjects.iter().filter(is_reported).collect();
        let is_everyone = subjects.iter().any(|it| it.is_everyone());
        let is_wide =
            binding.namespace.is_empty() || PRIVILEGED_NAMESPACES.contains(&binding.namespace);
        if subjects.is_empty() || !(is_wide || is_everyone) {
            continue;
        }
        lacks_role |= !grants.roles.contains_key(&binding.role);
        if let Some((_, rights)) = worst_risk(&grants, binding).filter(|(it, _)| *it == wanted) {
            let finding = risky_binding(binding, &subjects, &rights);
            findings.push(if is_everyone { finding.severity(Severity::Error) } else { finding });
        }
    }
    if lacks_role && cluster.target == Target::Manifests {
        let fix = "Add the role's manifest, or check a cluster that has it.";
        findings.push(Finding::not_assessable(
            "A binding refers to a role that is not among the manifests.",
            fix,
        ));
    }
    findings
}

fn risky_binding(binding: &Binding<'_>, subjects: &[&Subject], rights: &str) -> Finding {
    let subjects: Vec<String> = subjects.iter().map(ToString::to_string).collect();
    let place = if binding.namespace.is_empty() { "the whole cluster" } else { binding.namespace };
    let message =
        format!("{} lets {} {rights} in {place}.", binding.role_title(), subjects.join(", "));
    let (role_namespace, role_name) = binding.role;
    let kind = if role_namespace.is_empty() { kinds::CLUSTER_ROLE } else { kinds::ROLE };
    Finding::new(binding.object, message)
        .show(Command::on("describe", &kind.key(role_namespace, role_name), &[]))
        .advice("Remove the subjects that do not need these rights, or bind a narrower role in their own namespaces.")
}

/// Returns the risk, and the rights that cause it as the end of "lets somebody ...".
fn worst_risk<'a>(grants: &Grants<'a>, binding: &Binding<'a>) -> Option<(Risk, String)> {
    let allows = |request: &Request| grants.rules(binding).any(|it| it.allows(request));
    let allows_any = |verbs: &[&str], resources: &[&str]| {
        let requests =
            verbs.iter().flat_map(|verb| resources.iter().map(|it| Request::new(verb, it, "", "")));
        // A RoleBinding has no effect on cluster-wide resources. `bind` is checked in its namespace.
        let is_in_scope = |request: &Request| {
            binding.namespace.is_empty()
                || request.verb == "bind"
                || ["roles", "serviceaccounts", "secrets"].contains(&request.resource.as_str())
        };
        requests.filter(is_in_scope).any(|it| allows(&it) || allows_by_name(grants, binding, &it))
    };
    if allows(&Request::new("*", "*.*", "", "")) {
        return Some((Risk::Admin, "do everything".into()));
    }
    let escalations =
        ESCALATIONS.iter().filter(|(_, verbs, resources)| allows_any(verbs, resources));
    let escalations: Vec<&str> = escalations.map(|(text, ..)| *text).collect();
    if !escalations.is_empty() {
        Some((Risk::Escalation, escalations.join(" and ")))
    } else if allows_any(&["get", "list", "watch"], &["secrets"]) {
        Some((Risk::Secrets, "read all Secrets".into()))
    } else if run_pods("").iter().any(|it| allows(it) || allows_by_name(grants, binding, it)) {
        Some((Risk::Pods, "run pods with any ServiceAccount".into()))
    } else {
        enter_pods("")
            .iter()
            .any(allows)
            .then(|| (Risk::Pods, "exec into or change all pods".into()))
    }
}

/// Whether a rule with `resourceNames` is as dangerous as one that allows the request for all names.
fn allows_by_name<'a>(grants: &Grants<'a>, binding: &Binding<'a>, request: &Request) -> bool {
    let mut rules = grants.rules(binding).filter(|it| it.allows_some_name(request));
    let name = match (request.verb.as_str(), request.resource.as_str()) {
        ("bind", "clusterroles") => "cluster-admin",
        ("impersonate", "groups") => MASTERS,
        ("escalate", _) => return rules.next().is_some(),
        // Many controllers renew the CA of their own webhook, or a token of their own account.
        _ if request.group.starts_with("admission") || !request.subresource.is_empty() => {
            return false;
        }
        _ => return takes_any_object(request) && rules.next().is_some(),
    };
    rules.any(|rule| rule.names.iter().any(|it| it == name))
}

/// Finds RoleBindings that let their subjects write their own Namespace, as `cluster-admin` does.
fn unlimited_tenants(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let grants = Grants::read(cluster);
    let finding = |binding: &Binding<'_>| {
        let namespace = binding.namespace;
        let request = Request::new("patch", "namespaces", namespace, namespace);
        let is_tenant = !namespace.is_empty() && !PRIVILEGED_NAMESPACES.contains(&namespace);
        let subjects: Vec<String> = binding.subjects.iter().map(ToString::to_string).collect();
        let is_unlimited = grants.rules(binding).any(|it| it.allows(&request));
        (is_tenant && is_unlimited && !subjects.is_empty()).then(|| {
            let message = format!(
                "{} lets {} lift the limits of namespace {namespace}.",
                binding.role_title(),
                subjects.join(", ")
            );
            Finding::new(binding.object, message).advice(format!(
                "Bind the ClusterRole {TENANT_ROLE} to these subjects, and then delete this \
                 binding. With it they can give their pods the same rights on clusters."
            ))
        })
    };
    grants.bindings.iter().filter_map(finding).collect()
}

fn wildcard(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let roles = cluster.all(kinds::CLUSTER_ROLE).iter().chain(cluster.all(kinds::ROLE));
    let own = roles.filter(|role| {
        let is_kogges = role.label("app.kubernetes.io/part-of") == Some("kogge");
        // The parts of an aggregated role get their own findings.
        !is_builtin(role) && !is_kogges && role["aggregationRule"].is_null()
    });
    let findings = own.filter_map(|role| {
        let has_wildcard = |field: &&str| items(&role["rules"]).iter().any(|rule| items(&rule[*field]).iter().any(|it| it == "*"));
        let fields: Vec<&str> = ["apiGroups", "resources", "verbs"].into_iter().filter(has_wildcard).collect();
        (!fields.is_empty()).then(|| {
            Finding::new(role, format!("It has * in {}.", fields.join(", ")))
                .advice("List the needed values. A wildcard also covers kinds and verbs that are added later.")
        })
    });
    findings.collect()
}

fn missing_role(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let grants = Grants::read(cluster);
    let dangling = grants
        .bindings
        .iter()
        .filter(|it| !grants.roles.contains_key(&it.role) && !is_builtin(it.object))
        // Only the hub has this role.
        .filter(|it| it.role != ("", TENANT_ROLE));
    let finding = |binding: &Binding<'_>| {
        Finding::new(binding.object, format!("{} does not exist.", binding.role_title()))
            .advice("Create the role, or delete the binding. A later role of this name takes effect at once.")
            .fix(Fix::Delete)
    };
    dangling.map(finding).collect()
}
