use proptest::{prelude::*, sample::subsequence};
use serde_json::json;

use super::*;
use crate::testing::{cluster, discovery, yaml};

fn selection(spec: &Value, source: &Source) -> BackupSelection {
    let spec = serde_json::from_value(spec.clone()).unwrap();
    BackupSelection::new(&spec, source, &discovery()).unwrap()
}

/// Takes a backup of the fixture's cluster, and returns the saved objects in their order.
fn take(mut selection: BackupSelection) -> Vec<ObjectRef> {
    let objects = cluster();
    let list = |resource: &ApiResource| {
        let id = resource.id();
        objects.iter().filter(move |it| it.0 == id)
    };
    let mut saved = Vec::new();
    for resource in selection.resources().to_vec() {
        saved.extend(list(&resource).filter(|(id, it)| selection.select(id, it)));
    }
    for resource in selection.binding_resources() {
        saved.extend(list(&resource).filter(|(id, it)| selection.select_binding(id, it)));
    }
    while let Some((resource, at)) = selection.next_additional() {
        let found = list(&resource).find(|(id, it)| ObjectRef::of(id, it) == at);
        saved.extend(found.filter(|(id, it)| selection.select_additional(id, it)));
    }
    saved.iter().map(|(id, it)| ObjectRef::of(id, it)).collect()
}

/// Compares the names of the saved objects.
#[track_caller]
fn check(spec: &str, want: &str) {
    let saved = take(selection(&yaml(&format!("{{{spec}}}")), &Source::Cluster("eu-1".into())));
    assert_eq!(saved.iter().map(|it| &*it.name).collect::<Vec<_>>().join(" "), want);
}

#[test]
fn a_whole_backup_lacks_only_excluded_and_terminating_objects() {
    check(
        "",
        "shop blog web data disk spare posts web web-reads reader widgets.example.com high gear",
    );
}

#[test]
fn a_backup_of_a_cluster_lacks_the_credentials_of_its_agent() {
    let is_saved = |source: &Source, text: &str| {
        let mut secret = yaml(text);
        let fields = BackupSelection::read_fields("secrets");
        secret.as_object_mut().unwrap().retain(|it, _| it == "metadata" || fields.contains(&&**it));
        selection(&json!({}), source).select("secrets", &secret)
    };
    let cluster = Source::Cluster("eu-1".into());
    for secret in [
        "{metadata: {name: a, namespace: b}, data: {identity.json: '', used-tokens: ''}}",
        "{metadata: {name: a, namespace: b, labels: {app.kubernetes.io/name: kogge-agent}}}",
        "{type: kubernetes.io/service-account-token, metadata: {name: a, namespace: kogge-system, \
         annotations: {kubernetes.io/service-account.name: kogge}}}",
    ] {
        assert!(!is_saved(&cluster, secret) && is_saved(&Source::Hub, secret), "{secret}");
    }
    assert!(is_saved(
        &cluster,
        "{metadata: {name: a, namespace: kogge-system}, data: {token: ''}}"
    ));
}

#[test]
fn a_namespace_brings_the_cluster_objects_that_it_needs() {
    let want = "shop web data web gear web-reads reader widgets.example.com disk high";
    check("includedNamespaces: [shop]", want);
    check("includedNamespaces: ['s*']", want);
    check("excludedNamespaces: ['b?og']", want);
}

#[test]
fn include_cluster_resources_selects_all_or_none() {
    check("includedNamespaces: [shop], includeClusterResources: false", "web data web gear");
    check(
        "includedNamespaces: [blog], includeClusterResources: true",
        "blog disk spare posts web-reads reader widgets.example.com high",
    );
}

#[test]
fn resources_have_kubectls_names_and_wildcards() {
    for name in ["cm", "ConfigMap", "configmaps", "config*"] {
        check(&format!("includedResources: ['{name}']"), "posts");
    }
    check("includedResources: [widget.example.com]", "gear");
    check("includedNamespaces: [shop], includedResources: [pvc, pv]", "data disk");
    check("includedNamespaces: [shop], excludedResources: [pv, pc, '*.*.*']", "shop web data web");
}

#[test]
fn scoped_lists_select_each_scope_by_itself() {
    check("includedNamespaceScopedResources: [pvc]", "shop blog data disk");
    check("includedNamespaceScopedResources: [pvc], excludedClusterScopedResources: ['*']", "data");
    check(
        "excludedNamespaceScopedResources: ['*'], includedClusterScopedResources: [pv]",
        "shop blog disk spare",
    );
}

#[test]
fn a_selector_does_not_apply_to_needed_objects() {
    check("labelSelector: {matchLabels: {app: web}}", "web shop data disk high");
    check(
        "orLabelSelectors: [{matchLabels: {app: web}}, {matchLabels: {app: blog}}]",
        "web posts blog shop data disk high",
    );
}

#[test]
fn the_hub_keeps_its_terminating_objects() {
    assert!(take(selection(&json!({}), &Source::Hub)).iter().any(|it| it.name == "old"));
}

#[test]
fn events_are_listed_in_one_group() {
    let selection = selection(&json!({"includedResources": ["events*"]}), &Source::Hub);
    let ids: Vec<_> = selection.resources().iter().map(ApiResource::id).collect();
    assert_eq!(ids, ["namespaces", "events"]);
}

#[test]
fn lists_are_narrowed_only_where_that_loses_nothing() {
    let of = |spec| selection(&yaml(spec), &Source::Hub);
    let named = of("{includedNamespaces: [b, a, c], excludedNamespaces: ['c*']}");
    assert_eq!(named.namespaces(), Some(vec!["a".into(), "b".into()]));
    assert_eq!(of("includedNamespaces: [a, 'b*']").namespaces(), None);
    assert_eq!(of("labelSelector: {matchLabels: {a: b}}").label_query().as_deref(), Some("a=b"));
    assert_eq!(of("labelSelector: {matchLabels: {a: 'b,c=d'}}").label_query(), None);
    assert_eq!(of("orLabelSelectors: [{matchLabels: {a: b}}, {}]").label_query(), None);
}

#[test]
fn ordered_objects_come_first_once() {
    let spec = "{excludedNamespaces: [c], orderedResources: {pods: 'b/2, a/1,b/2,c/3,4'}}";
    let pods = discovery().into_iter().find(|it| it.kind == "Pod").unwrap();
    let first = selection(&yaml(spec), &Source::Hub).first(&pods);
    assert_eq!(first, [ObjectRef::new("pods", "b", "2"), ObjectRef::new("pods", "a", "1")]);
}

#[test]
fn names_that_match_nothing_are_reported() {
    let spec = "{includedNamespaces: [shop, shpo], includedClusterScopedResources: [pods]}";
    let mut selection = selection(&yaml(spec), &Source::Hub);
    selection.select("namespaces", &json!({"metadata": {"name": "shop"}}));
    assert_eq!(selection.missing_namespaces(), ["shpo"]);
    assert_eq!(selection.warnings(), ["the source has no cluster-scoped resource \"pods\""]);
}

proptest! {
    #[test]
    fn no_object_is_saved_twice_or_against_an_exclusion(
        included in subsequence(vec!["shop", "b*", "private"], 0..3),
        excluded in subsequence(vec!["shop", "blog"], 0..2),
        resources in subsequence(vec!["pods", "persistentvolumes", "persistentvolumeclaims"], 0..3),
        cluster_resources: Option<bool>,
        selector in proptest::option::of(Just(json!({"matchLabels": {"app": "web"}}))),
    ) {
        let spec = json!({
            "includedNamespaces": included, "excludedNamespaces": excluded, "labelSelector": selector,
            "excludedResources": resources, "includeClusterResources": cluster_resources,
        });
        let saved = take(selection(&spec, &Source::Hub));
        prop_assert_eq!(saved.iter().collect::<BTreeSet<_>>().len(), saved.len());
        for at in &saved {
            prop_assert!(!excluded.contains(&&*at.namespace) && at.namespace != "private");
            prop_assert!(!resources.contains(&&*at.resource));
        }
    }
}
