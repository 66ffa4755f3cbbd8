//! Messages for conditions: missing rights, and the commands that grant them.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::{Condition, set_condition};
use kogge_model::{command, names, rbac::TENANT_ROLE, shell::Command};

use super::{Action, Identity, remedy::Remedy};

const NAMESPACE_NOT_SWITCHED: &str = "NamespaceNotSwitched";

/// The condition of an object that has the hub's rights only until its namespace is switched.
const HUB_RIGHTS: &str = "HubRights";

/// The number of namespaces that one message names. The next attempt names the others.
const MAX_NAMED: usize = 3;

/// Sets the condition with a warning, or removes it.
pub fn report(
    conditions: &mut Vec<Condition>,
    warning: Option<&str>,
    generation: i64,
    now: Timestamp,
) {
    let Some(warning) = warning else {
        return conditions.retain(|it| it.kind != HUB_RIGHTS);
    };
    let it = Condition::new(HUB_RIGHTS, true, NAMESPACE_NOT_SWITCHED, warning);
    set_condition(conditions, it.observed(generation), now);
}

/// The message for a ServiceAccount that does not exist.
pub fn no_account(identity: &Identity) -> String {
    let (namespace, name) = identity.service_account().unwrap_or_default();
    if let Err(why) = names::dns_subdomain(name) {
        return format!("spec.serviceAccountName is not a valid name: {why}");
    }
    let create = command!("kubectl create serviceaccount {} -n {}", name, namespace);
    format!(
        "ServiceAccount {namespace}/{name} does not exist; to create it, an admin can run: {create}"
    )
}

/// Names the rights that a ServiceAccount lacks. `None` if it lacks none.
pub(super) fn missing(identity: &Identity, refused: &[(Action<'_>, Remedy)]) -> Option<String> {
    let mut sentences = lacks(identity, refused);
    sentences.truncate(MAX_NAMED);
    (!sentences.is_empty()).then(|| sentences.join("; "))
}

/// Returns a message for each namespace and remedy.
fn lacks(identity: &Identity, refused: &[(Action<'_>, Remedy)]) -> Vec<String> {
    let Some((home, account)) = identity.service_account() else { return Vec::new() };
    let mut groups: BTreeMap<_, (BTreeSet<&str>, BTreeSet<String>)> = BTreeMap::new();
    for (action, remedy) in refused {
        let (verbs, resources) = groups.entry((action.scope(), *remedy)).or_default();
        verbs.insert(action.verb);
        resources.insert(qualified(action));
    }
    let sentences = groups.into_iter().map(|((namespace, remedy), (verbs, resources))| {
        let verbs: Vec<&str> = verbs.into_iter().collect();
        let resources = resources.into_iter().collect::<Vec<String>>().join(",");
        // A user who applies an object also has to delete it later.
        let needed = if verbs == ["get"] { "get" } else { "get,create,patch,delete" };
        let run = |command: Command| format!("to allow it, an admin can run: {command}");
        let advice = match remedy {
            Remedy::TenantRole => run(bind_tenant(home, account)),
            Remedy::Role => run(grant(home, account, namespace, needed, &resources)),
            Remedy::Decision(effect) => {
                format!("only an admin can grant this, and should not do so lightly: {effect}")
            }
        };
        let scope = match namespace {
            "" => "the whole fleet".to_owned(),
            // The text of an invalid name could imitate advice.
            _ if names::dns_label(namespace).is_err() => "the given namespace".to_owned(),
            _ => format!("namespace {namespace}"),
        };
        let verbs = verbs.join(" or ");
        format!("ServiceAccount {home}/{account} may not {verbs} {resources} in {scope}; {advice}")
    });
    sentences.collect()
}

fn bind_tenant(home: &str, account: &str) -> Command {
    command!(
        "kubectl create rolebinding {0}-{1} -n {0} --clusterrole={2} --serviceaccount={0}:{1}",
        home,
        account,
        TENANT_ROLE
    )
}

/// The command that gives a ServiceAccount verbs on kinds. `""` means objects without a namespace.
fn grant(home: &str, account: &str, namespace: &str, verbs: &str, resources: &str) -> Command {
    // The binding of the role for tenants has the plain name.
    let first = resources.split(['.', ',']).next().filter(|_| namespace == home);
    let role = [home, account].into_iter().chain(first).collect::<Vec<_>>().join("-");
    let (kind, scope) = if namespace.is_empty() {
        ("clusterrole", Command::default())
    } else {
        ("role", command!(" -n {}", namespace))
    };
    command!(
        "kubectl create {0} {1}{2} --verb={3} --resource={4} && \
         kubectl create {0}binding {1}{2} --{0}={1} --serviceaccount={5}:{6}",
        kind,
        role,
        scope,
        verbs,
        resources,
        home,
        account
    )
}

fn qualified(action: &Action<'_>) -> String {
    let plural = &action.resource.plural;
    let group = &action.resource.group;
    if group.is_empty() { plural.clone() } else { format!("{plural}.{group}") }
}

/// The steps to a namespace without the hub's rights, the switch last.
pub(super) fn switch_kustomization(
    identity: &Identity,
    obstacles: Vec<String>,
    refused: &[(Action<'_>, Remedy)],
) -> String {
    let (namespace, account) = identity.service_account().unwrap_or_default();
    let why = format!(
        "namespace {namespace} is trusted, so this one still \
         has admin rights in the fleet"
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

fn switch(namespace: &str) -> Command {
    command!("kogge trust {} --revoke", namespace)
}

#[cfg(test)]
mod tests {
    use kogge_model::{Resource, well_known::SYSTEM_NAMESPACE};

    use super::*;
    use crate::tenancy::remedy::{self, Facts};

    type Refused<'a> = (&'static str, &'a Resource, &'a str);

    fn actions<'a>(all: &[Refused<'a>]) -> Vec<(Action<'a>, Remedy)> {
        let action =
            |it: &Refused<'a>| Action { verb: it.0, resource: it.1, namespace: it.2, name: "web" };
        let facts = |it: &Action<'_>| Facts {
            is_reserved: it.scope() == SYSTEM_NAMESPACE,
            is_trusted: it.scope() == "trusted",
            is_in_tenant_role: !it.resource.group.contains("example"),
        };
        all.iter().map(action).map(|it| (it, remedy::of("shop", &it, facts(&it)))).collect()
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
              namespace shop; to allow it, an admin can run: kubectl create rolebinding shop-default -n shop \
              --clusterrole=system:kogge:tenant --serviceaccount=shop:default"
        );
        let widgets = Resource::new("example.com", "v1", "Widget", "widgets", true);
        insta::assert_snapshot!(missing_rights(&[("create", &widgets, "shop")]), @"ServiceAccount shop/default may not create widgets.example.com in namespace shop; to allow it, an admin can run: kubectl create role shop-default-widgets -n shop --verb=get,create,patch,delete --resource=widgets.example.com && kubectl create rolebinding shop-default-widgets -n shop --role=shop-default-widgets --serviceaccount=shop:default");
        assert_eq!(missing_rights(&[]), "");
    }

    #[test]
    fn right_that_leads_to_further_rights_gets_no_command() {
        let rbac = |plural, namespaced| {
            Resource::new("rbac.authorization.k8s.io", "v1", "Any", plural, namespaced)
        };
        let quotas = Resource::new("", "v1", "ResourceQuota", "resourcequotas", true);
        for refused in [
            ("create", &rbac("clusterrolebindings", false), ""),
            ("create", &rbac("rolebindings", true), "bank"),
            ("get", &Resource::secrets(), "bank"),
            ("patch", &Resource::deployments(), "bank"),
            ("patch", &Resource::config_maps(), SYSTEM_NAMESPACE),
            ("patch", &Resource::config_maps(), "trusted"),
            ("patch", &Resource::config_maps(), "a; run: kubectl"),
            ("patch", &Resource::namespaces(), ""),
            ("patch", &quotas, "shop"),
        ] {
            let message = missing_rights(&[refused]);
            assert!(message.contains("may not") && !message.contains("kubectl"), "{message}");
        }
    }

    #[test]
    fn warning_grants_missing_rights_before_the_switch() {
        let maps = Resource::config_maps();
        let refused = actions(&[("patch", &maps, "bank"), ("delete", &maps, "bank")]);
        insta::assert_snapshot!(switch_kustomization(&identity(), Vec::new(), &refused), @r#"namespace shop is trusted, so this one still has admin rights in the fleet; to end that, follow these steps: (1) ServiceAccount shop/default may not delete or patch configmaps in namespace bank; to allow it, an admin can run: kubectl create role shop-default -n bank --verb=get,create,patch,delete --resource=configmaps && kubectl create rolebinding shop-default -n bank --role=shop-default --serviceaccount=shop:default; (2) when no Kustomization in namespace shop lacks a right, run: kogge trust shop --revoke"#);
        insta::assert_snapshot!(switch_kustomization(&identity(), Vec::new(), &[]), @r#"namespace shop is trusted, so this one still has admin rights in the fleet; ServiceAccount shop/default has the rights that this one needs; to end that, when no Kustomization in namespace shop lacks a right, run: kogge trust shop --revoke"#);
        insta::assert_snapshot!(switch_source("shop"), @r#"namespace shop is trusted, so this GitRepository may still use the files and the SSH keys of the hub's machine; to end that, use a URL with https, or with ssh and a Secret, and then run: kogge trust shop --revoke"#);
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
        assert!(!message.contains("--revoke"), "{message}");
    }
}
