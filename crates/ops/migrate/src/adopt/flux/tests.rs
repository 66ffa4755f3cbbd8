use std::collections::BTreeMap;

use kogge_model::ObjectKey;
use kogge_sync::inventory::Id;
use serde_json::{Value, json};

use super::{combined::Combined, installation::Installation, instances, manifest, marks};

fn labels(owner: &str) -> Value {
    json!({"kustomize.toolkit.fluxcd.io/name": owner,
        "kustomize.toolkit.fluxcd.io/namespace": "flux-system"})
}

/// A Kustomization of the root Kustomization, with the ConfigMap `shop/NAME` in its inventory.
fn kustomization(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "spec": spec,
        "metadata": {"namespace": "flux-system", "name": name, "labels": labels("root")},
        "status": {"inventory": {"entries": [{"id": format!("shop_{name}__ConfigMap"), "v": "v1"}]}}})
}

fn config_map(owner: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"color": value},
        "metadata": {"namespace": "shop", "name": owner, "labels": labels(owner)}})
}

/// Each cluster has the root Kustomization, and the given objects.
fn combine<const N: usize>(clusters: [(&str, Vec<Value>); N]) -> Combined {
    let installation = |(name, objects): (&str, Vec<Value>)| {
        let (mut flux, others): (Vec<_>, Vec<_>) =
            objects.into_iter().partition(|it| it["kind"] != "ConfigMap");
        flux.push(kustomization("root", &json!({"path": "."})));
        (name.to_owned(), Installation::of(flux, &others))
    };
    Combined::of(&BTreeMap::from(clusters.map(installation)))
}

#[track_caller]
fn item<'a>(combined: &'a Combined, name: &str) -> &'a Value {
    let found = combined.items.iter().find(|it| it.0.name == name && it.0.kind != "ConfigMap");
    &found.unwrap_or_else(|| panic!("{name} is not in {:?}", combined.items.keys())).1.1.object
}

#[test]
fn manifest_has_only_the_fields_of_flux() {
    let container = json!({".": {}, "f:image": {}});
    let fields =
        json!({"f:spec": {"f:selector": {}, "f:containers": {r#"k:{"name":"web"}"#: container}}});
    let live = json!({"apiVersion": "v1", "kind": "Any",
        "metadata": {"name": "web", "annotations": {"by": "operator"},
            "managedFields": [{"manager": "kustomize-controller", "fieldsV1": fields}]},
        "spec": {"replicas": 7, "selector": {"app": "web"}, "containers": [
            {"name": "web", "image": "a", "imagePullPolicy": "Always"}, {"name": "sidecar"}]}});
    let want = json!({"apiVersion": "v1", "kind": "Any", "metadata": {"name": "web"},
        "spec": {"selector": {"app": "web"}, "containers": [{"name": "web", "image": "a"}]}});
    assert_eq!(manifest::of(&live), want);
}

#[test]
fn secret_keeps_the_keys_that_helm_applied_as_string_data() {
    let entry = json!({"manager": "helm-controller", "fieldsV1": {"f:stringData": {"f:a": {}}}});
    let live = json!({"kind": "Secret", "metadata": {"managedFields": [entry]},
        "data": {"a": "MQ==", "b": "Mg=="}});
    assert_eq!(manifest::of(&live)["data"], json!({"a": "MQ=="}));
}

#[test]
fn object_needs_the_label_and_the_inventory_of_its_owner() {
    let mut unlisted = config_map("a", "red");
    let mut ignored = config_map("b", "red");
    unlisted["metadata"]["name"] = "copy".into();
    ignored["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/ssa"] = "Ignore".into();
    let flux = ["a", "b"].map(|it| kustomization(it, &json!({}))).into();
    let found = Installation::of(flux, &[config_map("a", "red"), unlisted, ignored]);
    assert_eq!(found.manifests.keys().map(|it| it.name.as_str()).collect::<Vec<_>>(), ["a"]);
}

#[test]
fn new_name_reaches_the_dependents_and_the_parent() {
    let cluster = |name| {
        let apps = kustomization("apps", &json!({"dependsOn": [{"name": "infra"}]}));
        (name, vec![kustomization("infra", &json!({"path": name})), apps])
    };
    let combined = combine([cluster("eu"), cluster("us")]);
    assert!(combined.conflicts.is_empty(), "{:?}", combined.conflicts);
    let apps = item(&combined, "apps-us");
    assert_eq!(apps["spec"]["dependsOn"][0]["name"], "infra-us");
    assert_eq!(marks::owner(apps).unwrap().name, "root-us");
    let patches = item(&combined, "root-us")["spec"]["patches"].to_string();
    assert!(patches.contains("infra-us") && patches.contains("$patch: delete"), "{patches}");
}

#[test]
fn generators_that_differ_rename_their_artifacts() {
    let cluster = |name| {
        let generator = json!({"apiVersion": "source.extensions.fluxcd.io/v1beta1",
            "kind": "ArtifactGenerator", "metadata": {"namespace": "flux-system", "name": "parts"},
            "spec": {"artifacts": [{"name": "part", "copy": [{"from": name}]}]}});
        let artifact = json!({"apiVersion": "source.toolkit.fluxcd.io/v1",
            "kind": "ExternalArtifact", "metadata": {"namespace": "flux-system", "name": "part"},
            "spec": {"sourceRef": {"kind": "ArtifactGenerator", "name": "parts"}}});
        let source = json!({"sourceRef": {"kind": "ExternalArtifact", "name": "part"}});
        (name, vec![generator, artifact, kustomization("apps", &source)])
    };
    let combined = combine([cluster("eu"), cluster("us")]);
    assert_eq!(item(&combined, "parts-us")["spec"]["artifacts"][0]["name"], "part-us");
    assert_eq!(item(&combined, "apps-us")["spec"]["sourceRef"]["name"], "part-us");
    assert!(combined.items.keys().all(|it| it.kind != "ExternalArtifact"));
}

#[test]
fn objects_that_differ_between_clusters_are_conflicts() {
    let cluster =
        |name, color| (name, vec![kustomization("a", &json!({})), config_map("a", color)]);
    assert!(combine([cluster("eu", "red"), cluster("us", "red")]).conflicts.is_empty());
    let conflicts = combine([cluster("eu", "red"), cluster("us", "blue")]).conflicts;
    let want = "configmap/a -n shop differs between eu and us in data.color";
    assert_eq!(Vec::from_iter(conflicts), [want]);
}

/// A cluster after `flux bootstrap`, with a branch and one further Kustomization.
fn bootstrapped(name: &str, branch: &str, more: &Value) -> (String, Installation) {
    let spec = json!({"path": name, "sourceRef": {"kind": "GitRepository", "name": "root"}});
    let source = json!({"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository",
        "metadata": {"namespace": "flux-system", "name": "root", "labels": labels("root")},
        "spec": {"ref": {"branch": branch}}});
    let mut flux = vec![kustomization("root", &spec), kustomization("apps", more), source];
    let entries = flux.iter().map(|it| json!({"id": Id::of(it).to_string(), "v": "v1"})).collect();
    flux[0]["status"]["inventory"]["entries"] = entries;
    (name.to_owned(), Installation::of(flux, &[]))
}

#[test]
fn source_of_a_root_is_shared_only_if_it_is_equal() {
    for (branch, source) in [("main", "root"), ("next", "root.us")] {
        let clusters =
            [("eu", "main"), ("us", branch)].map(|it| bootstrapped(it.0, it.1, &json!({})));
        let combined = instances::combine(&clusters.into());
        let key = |kind, name| marks::key(kind, "flux-system", name).unwrap();
        let root = key("Kustomization", "root.us");
        assert_eq!(combined.items[&root].1.object["spec"]["sourceRef"]["name"], source);
        assert_eq!(
            combined.items[&key("GitRepository", source)].1.object["spec"]["ref"]["branch"],
            branch
        );
        let child = "flux-system_apps.us_kustomize.toolkit.fluxcd.io_Kustomization";
        assert_eq!(combined.start.inventories[&root], [json!({"id": child, "v": "v1"})]);
    }
}

#[test]
fn kustomization_for_a_remote_cluster_gets_no_instance() {
    let remote = json!({"kubeConfig": {"secretRef": {"name": "spoke"}}});
    let conflicts = instances::combine(&[bootstrapped("eu", "main", &remote)].into()).conflicts;
    assert!(conflicts.first().is_some_and(|it| it.contains("spec.kubeConfig")), "{conflicts:?}");
}

#[test]
fn object_on_fewer_clusters_than_its_owner_is_placed_by_name() {
    let owner = || kustomization("a", &json!({}));
    let combined = combine([("eu", vec![owner(), config_map("a", "red")]), ("us", vec![owner()])]);
    let policy = &item(&combined, "flux-eu-objects")["spec"];
    assert_eq!(policy["resourceSelectors"][0]["name"], "a");
    assert!(
        policy["priority"].as_i64() > item(&combined, "flux-eu.us")["spec"]["priority"].as_i64()
    );
}

#[test]
fn only_the_suspensions_of_the_takeover_end() {
    let mut stopped = kustomization("stopped", &json!({"suspend": true}));
    stopped["metadata"]["labels"][crate::adopt::requests::STOPPED] = "true".into();
    let combined =
        combine([("eu", vec![stopped, kustomization("paused", &json!({"suspend": true}))])]);
    let is_held = |name| item(&combined, name)["metadata"]["annotations"].is_object();
    assert!(is_held("stopped") && !is_held("paused"));
}

#[test]
fn tenant_with_a_service_account_gains_no_rights() {
    let mut tenant = kustomization("a", &json!({"serviceAccountName": "deploy"}));
    tenant["metadata"]["namespace"] = "shop".into();
    let combined = combine([("eu", vec![tenant])]);
    assert_eq!(Vec::from_iter(&combined.start.trusted), ["flux-system"]);
    let account = ObjectKey::new("", "ServiceAccount", "shop", "deploy").to_string();
    assert!(combined.risks.iter().any(|it| it.starts_with(&account)), "{:?}", combined.risks);
}

fn controller(name: &str, arguments: &[&str]) -> Value {
    let container = json!({"image": format!("ghcr.io/fluxcd/{name}:v1"), "args": arguments});
    json!({"spec": {"template": {"spec": {"containers": [container]}}}})
}

#[test]
fn each_controller_has_its_own_flags() {
    let helm = controller("helm-controller", &["--feature-gates=OOMWatch=true"]);
    let gate = "--feature-gates=StrictPostBuildSubstitutions=true";
    let kustomize =
        controller("kustomize-controller", &[gate, "--default-service-account", "default"]);
    let release = json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease",
        "metadata": {"namespace": "shop", "name": "cache"}, "spec": {}});
    let flux = vec![kustomization("a", &json!({"postBuild": {}})), release];
    let found = Installation { controllers: vec![helm, kustomize], ..Installation::of(flux, &[]) };
    let combined = Combined::of(&[("eu".to_owned(), found)].into());
    assert_eq!(Vec::from_iter(&combined.start.trusted), ["shop"]);
    assert!(!item(&combined, "a").to_string().contains("strict-substitute"));
}

#[test]
fn dashboard_of_flux_is_not_one_of_its_components() {
    let mut dashboard = config_map("a", "red");
    dashboard["metadata"]["labels"]["app.kubernetes.io/part-of"] = "flux".into();
    let found = Installation::of(vec![kustomization("a", &json!({}))], &[dashboard]);
    assert_eq!((found.manifests.len(), found.installers.len()), (1, 0));
}

#[test]
fn users_of_a_namespace_with_the_hubs_rights_are_a_risk() {
    let risks = |subject: &str| {
        let mut found = Installation::of(vec![kustomization("a", &json!({}))], &[]);
        let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
            "metadata": {"namespace": "flux-system", "name": "team", "labels": labels("a")},
            "subjects": [{"kind": subject, "name": "team"}]});
        found.manifests.insert(ObjectKey::of(&binding), binding);
        Vec::from_iter(Combined::of(&[("eu".to_owned(), found)].into()).risks).concat()
    };
    assert!(risks("Group").contains("control the whole fleet"));
    assert_eq!(risks("ServiceAccount"), "");
}

#[test]
fn release_keeps_its_objects_after_the_way_back() {
    let release = json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease",
        "metadata": {"namespace": "shop", "name": "cache"}});
    let mut live = config_map("a", "red");
    live["metadata"]["labels"] = json!({"helm.toolkit.fluxcd.io/name": "cache",
        "helm.toolkit.fluxcd.io/namespace": "shop"});
    live["metadata"]["managedFields"] = json!([{"manager": "kogge", "fieldsV1": {"f:data": {}}}]);
    let found = Installation::of(vec![release], &[live]);
    let colors: Vec<_> = found.manifests.values().map(|it| &it["data"]["color"]).collect();
    assert_eq!(colors, ["red"]);
}
