//! Messages for conditions: missing rights, and the commands that grant them.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_agent::SYSTEM_NAMESPACE;
use kogge_api::{Condition, set_condition};

use super::{Action, Identity, LIST};

/// The condition of an object that has the hub's rights only until its namespace is switched.
const HUB_RIGHTS: &str = "HubRights";

/// The number of namespaces that one message names. The next attempt names the others.
const MAX_NAMED: usize = 3;

/// Sets the condition with a warning, or removes it.
pub(crate) fn report(
    conditions: &mut Vec<Condition>,
    warning: Option<&str>,
    generation: i64,
    now: Timestamp,
) {
    let Some(warning) = warning else {
        return conditions.retain(|it| it.kind != HUB_RIGHTS);
    };
    let it = Condition::new(HUB_RIGHTS, true, "NamespaceNotSwitched", warning);
    set_condition(conditions, it.observed(generation), now);
}

/// The message for a ServiceAccount that does not exist.
pub(crate) fn no_account(identity: &Identity) -> String {
    let (namespace, name) = identity.service_account().unwrap_or_default();
    format!(
        "ServiceAccount {namespace}/{name} does not exist; to create it, run: kubectl create \
         serviceaccount {name} -n {namespace}"
    )
}

/// Names the rights that a ServiceAccount lacks. `None` if it lacks none.
pub(crate) fn missing(identity: &Identity, refused: &[Action<'_>]) -> Option<String> {
    let mut sentences = lacks(identity, refused);
    sentences.truncate(MAX_NAMED);
    (!sentences.is_empty()).then(|| sentences.join("; "))
}

/// Returns a message with a command for each namespace in which a ServiceAccount lacks rights.
fn lacks(identity: &Identity, refused: &[Action<'_>]) -> Vec<String> {
    let Some((home, account)) = identity.service_account() else { return Vec::new() };
    let mut by_namespace: BTreeMap<&str, (BTreeSet<&str>, BTreeSet<String>)> = BTreeMap::new();
    for action in refused {
        let (verbs, resources) = by_namespace.entry(action.scope()).or_default();
        verbs.insert(action.verb);
        resources.insert(qualified(action));
    }
    let sentences = by_namespace.into_iter().map(|(namespace, (verbs, resources))| {
        let verbs: Vec<&str> = verbs.into_iter().collect();
        let resources = resources.into_iter().collect::<Vec<String>>().join(",");
        // A user who applies an object also has to delete it later.
        let needed = if verbs == ["get"] { "get" } else { "get,create,patch,delete" };
        let command = grant(home, account, namespace, needed, &resources);
        let verbs = verbs.join(" or ");
        let scope = if namespace.is_empty() {
            "in the whole fleet".to_owned()
        } else {
            format!("in namespace {namespace}")
        };
        format!(
            "ServiceAccount {home}/{account} may not {verbs} {resources} {scope}; \
             to allow it, run: {command}"
        )
    });
    sentences.collect()
}

/// The command that gives a ServiceAccount the rights it lacks.
///
/// In its own namespace that is everything, as with `flux create tenant`: the built-in role `admin`
/// has neither policies nor the Namespace itself. Elsewhere (`""`: objects without a namespace) the
/// command names verbs and kinds.
fn grant(home: &str, account: &str, namespace: &str, verbs: &str, resources: &str) -> String {
    let role = format!("{home}-{account}");
    let subject = format!("--serviceaccount={home}:{account}");
    if namespace == home {
        return format!(
            "kubectl create rolebinding {role} -n {home} --clusterrole=cluster-admin {subject}"
        );
    }
    let (cluster, scope) = if namespace.is_empty() {
        ("cluster", String::new())
    } else {
        ("", format!(" -n {namespace}"))
    };
    format!(
        "kubectl create {cluster}role {role}{scope} --verb={verbs} --resource={resources} && \
         kubectl create {cluster}rolebinding {role}{scope} --{cluster}role={role} {subject}"
    )
}

fn qualified(action: &Action<'_>) -> String {
    let (plural, group) = (&action.resource.plural, &action.resource.group);
    if group.is_empty() { plural.clone() } else { format!("{plural}.{group}") }
}

/// The steps to a namespace without the hub's rights, the switch last. `identity` is the user that
/// the Kustomization will act as, `refused` are its present actions that this user may not do, and
/// `obstacles` would keep it from being built.
pub(crate) fn switch_kustomization(
    identity: &Identity,
    obstacles: Vec<String>,
    refused: &[Action<'_>],
) -> String {
    let (namespace, account) = identity.service_account().unwrap_or_default();
    let why = format!(
        "namespace {namespace} is trusted, so this one still \
         has the hub's own rights"
    );
    let switch = format!(
        "when no Kustomization in namespace {namespace} lacks a right, run: {}",
        switch(namespace)
    );
    let mut steps = obstacles;
    steps.extend(lacks(identity, refused));
    if steps.is_empty() {
        return format!(
            "{why}; ServiceAccount {namespace}/{account} has the rights that this one needs; to \
             end that, {switch}"
        );
    }
    let unnamed = steps.len().saturating_sub(MAX_NAMED);
    steps.truncate(MAX_NAMED);
    // A switch before all rights are granted would stop updates of the Kustomization.
    steps.push(match unnamed {
        0 => switch,
        count => format!("after that, this warning names {count} more steps"),
    });
    let steps: Vec<String> =
        (1..).zip(steps).map(|(number, step)| format!("({number}) {step}")).collect();
    format!("{why}; to end that, follow these steps: {}", steps.join("; "))
}

pub(super) fn switch_source(namespace: &str) -> String {
    format!(
        "namespace {namespace} is trusted, so this GitRepository may \
         still use the files and the SSH keys of the hub's machine; to end that, use a URL with \
         https, or with ssh and a Secret, and then run: {}",
        switch(namespace)
    )
}

fn switch(namespace: &str) -> String {
    format!(
        "kubectl patch configmap {LIST} -n {SYSTEM_NAMESPACE} --type=merge \
         -p '{{\"data\":{{\"{namespace}\":null}}}}'"
    )
}

#[cfg(test)]
mod tests {
    use kogge_client::Resource;

    use super::*;

    type Refused<'a> = (&'static str, &'a Resource, &'a str);

    fn actions<'a>(all: &[Refused<'a>]) -> Vec<Action<'a>> {
        let action =
            |it: &Refused<'a>| Action { verb: it.0, resource: it.1, namespace: it.2, name: "web" };
        all.iter().map(action).collect()
    }

    fn identity() -> Identity {
        Identity::ServiceAccount { namespace: "shop".into(), name: "default".into() }
    }

    fn missing_rights(refused: &[Refused<'_>]) -> String {
        missing(&identity(), &actions(refused)).unwrap_or_default()
    }

    #[test]
    fn missing_right_comes_with_the_command_that_grants_it() {
        let maps = Resource::config_maps();
        let apps = Resource::deployments();
        insta::assert_snapshot!(
            missing_rights(&[("patch", &maps, "shop"), ("create", &apps, "shop"), ("patch", &apps, "shop")]),
            @"ServiceAccount shop/default may not create or patch configmaps,deployments.apps in \
              namespace shop; to allow it, run: kubectl create rolebinding shop-default -n shop \
              --clusterrole=cluster-admin --serviceaccount=shop:default"
        );
        let bindings = Resource::new(
            "rbac.authorization.k8s.io",
            "v1",
            "ClusterRoleBinding",
            "clusterrolebindings",
            false,
        );
        insta::assert_snapshot!(missing_rights(&[("create", &bindings, "")]), @"ServiceAccount shop/default may not create clusterrolebindings.rbac.authorization.k8s.io in the whole fleet; to allow it, run: kubectl create clusterrole shop-default --verb=get,create,patch,delete --resource=clusterrolebindings.rbac.authorization.k8s.io && kubectl create clusterrolebinding shop-default --clusterrole=shop-default --serviceaccount=shop:default");
        assert_eq!(missing_rights(&[]), "");
    }

    #[test]
    fn namespace_object_needs_rights_in_that_namespace() {
        let namespaces = Resource::namespaces();
        let message = missing_rights(&[("patch", &namespaces, "")]);
        assert!(message.contains("patch namespaces in namespace web; to allow it"), "{message}");
        assert!(message.contains("create role shop-default -n web --verb="), "{message}");
    }

    #[test]
    fn warning_grants_missing_rights_before_the_switch() {
        let maps = Resource::config_maps();
        let refused = actions(&[("patch", &maps, "bank"), ("delete", &maps, "bank")]);
        insta::assert_snapshot!(switch_kustomization(&identity(), Vec::new(), &refused), @r#"namespace shop is trusted, so this one still has the hub's own rights; to end that, follow these steps: (1) ServiceAccount shop/default may not delete or patch configmaps in namespace bank; to allow it, run: kubectl create role shop-default -n bank --verb=get,create,patch,delete --resource=configmaps && kubectl create rolebinding shop-default -n bank --role=shop-default --serviceaccount=shop:default; (2) when no Kustomization in namespace shop lacks a right, run: kubectl patch configmap trusted-namespaces -n kogge-system --type=merge -p '{"data":{"shop":null}}'"#);
        insta::assert_snapshot!(switch_kustomization(&identity(), Vec::new(), &[]), @r#"namespace shop is trusted, so this one still has the hub's own rights; ServiceAccount shop/default has the rights that this one needs; to end that, when no Kustomization in namespace shop lacks a right, run: kubectl patch configmap trusted-namespaces -n kogge-system --type=merge -p '{"data":{"shop":null}}'"#);
        insta::assert_snapshot!(switch_source("shop"), @r#"namespace shop is trusted, so this GitRepository may still use the files and the SSH keys of the hub's machine; to end that, use a URL with https, or with ssh and a Secret, and then run: kubectl patch configmap trusted-namespaces -n kogge-system --type=merge -p '{"data":{"shop":null}}'"#);
    }

    #[test]
    fn warning_has_no_switch_until_it_names_every_missing_right() {
        let maps = Resource::config_maps();
        let refused = ["a", "b", "c", "d", "e"].map(|it| ("patch", &maps, it));
        let message = switch_kustomization(&identity(), Vec::new(), &actions(&refused));
        assert!(
            message.ends_with("; (4) after that, this warning names 2 more steps"),
            "{message}"
        );
        assert!(!message.contains(LIST), "{message}");
    }
}
