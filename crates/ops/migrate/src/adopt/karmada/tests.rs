use kogge_agent::link::Mode;
use kogge_api::{fleet::SyncMode, kind::CLUSTER};
use kogge_hub::{Hub, Sandbox};
use serde_json::{Value, json};

use super::{
    clusters::missing_role,
    installation::{Installation, Selection, select},
    marks::{KARMADA, MANAGED},
};
use crate::adopt::{
    cluster::facts,
    copy,
    decide::{Action, Observed, Trial, Wanted, decide},
    handover::patch,
};

fn named(api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": namespace, "name": name}})
}

fn owner(manager: &str, fields: &Value) -> Value {
    json!({"manager": manager, "operation": "Apply", "fieldsV1": fields})
}

/// A Deployment of Karmada that kogge would apply without a change.
fn observed() -> Observed {
    let name = named("apps/v1", "Deployment", "shop", "web");
    let mut manifest = name.clone();
    manifest["spec"] = json!({"replicas": 2, "template": {"spec": {"hostname": "a"}}});
    let mut live = manifest.clone();
    let mut result = manifest.clone();
    live["metadata"]["labels"][MANAGED] = "true".into();
    result["metadata"]["managedFields"] = json!([owner("kogge", &json!({"f:spec": {}}))]);
    let wanted =
        Wanted { manifest, mode: Mode::Abort, initial: Vec::new(), trial: Trial::Applied(result) };
    Observed { name, sent: Some(live.clone()), live: Some(live), wanted: Some(wanted) }
}

#[track_caller]
fn check(change: impl Fn(&mut Observed), action: &Action, risk: &str) {
    let mut seen = observed();
    change(&mut seen);
    let step = decide(&KARMADA, &seen).unwrap();
    assert_eq!(step.action, *action);
    assert!(
        step.risk.as_ref().map_or(risk.is_empty(), |it| !risk.is_empty() && it.ends_with(risk)),
        "{step:?}"
    );
}

#[test]
fn each_change_on_a_cluster_is_a_risk() {
    check(|_| {}, &Action::Take(Some(json!({"f:spec": {}}))), "");
    let inherit = Action::Take(None);
    check(|it| it.live.as_mut().unwrap()["spec"]["replicas"] = 3.into(), &inherit, "spec.replicas");
    let removed = "spec.template.spec.subdomain; its pods would restart";
    check(
        |it| it.sent.as_mut().unwrap()["spec"]["template"]["spec"]["subdomain"] = "b".into(),
        &inherit,
        removed,
    );
    check(|it| it.wanted.as_mut().unwrap().trial = Trial::Failed("no".into()), &inherit, ": no");
    check(|it| it.wanted.as_mut().unwrap().trial = Trial::Suspended, &inherit, "");
    check(|it| it.live = None, &Action::Create, "would create it");
    check(|it| it.wanted = None, &Action::Release, "no more changes");
}

#[test]
fn object_without_karmadas_label_is_not_taken() {
    for (mode, risk) in [(Mode::Abort, ""), (Mode::Overwrite, "would overwrite it")] {
        let change = |it: &mut Observed| {
            it.live = Some(it.name.clone());
            it.wanted.as_mut().unwrap().mode = mode;
        };
        check(change, &Action::Leave, risk);
    }
}

#[test]
fn slice_of_an_exported_service_stays_with_its_service() {
    let slice = json!({"kind": "EndpointSlice",
        "metadata": {"labels": {MANAGED: "true"}, "ownerReferences": [{"kind": "Service"}]}});
    assert!(
        decide(&KARMADA, &Observed { live: Some(slice), wanted: None, ..observed() }).is_none()
    );
}

#[test]
fn handover_settles_in_one_round() {
    let hand_over = |it: &mut Observed| {
        let action = decide(&KARMADA, it).unwrap().action;
        let live = it.live.as_mut().unwrap();
        for (field, value) in patch(&KARMADA, live, &action)["metadata"].as_object().unwrap() {
            live["metadata"][field] = value.clone();
        }
    };
    check(hand_over, &Action::Keep, "");
}

#[test]
fn kogge_becomes_the_only_owner_of_its_fields() {
    let data = |key: &str| json!({"f:data": {key: {}}});
    let label = json!({"f:metadata": {"f:labels": {"f:karmada.io/managed": {}}}});
    let before =
        [owner("karmada", &label), owner("helm", &data("f:a")), owner("operator", &data("f:b"))];
    let patch = patch(
        &KARMADA,
        &json!({"metadata": {"managedFields": before}}),
        &Action::Take(Some(data("f:a"))),
    );
    let after = kogge_sync::fields::entries(&patch).map(|it| it.manager);
    assert_eq!(after.collect::<Vec<_>>(), ["operator", "kogge"]);
}

#[test]
fn objects_that_would_act_on_the_hub_are_not_copied() {
    let role = named("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "", "ops");
    assert_eq!(select(&role, true), Selection::Copy);
    assert_eq!(
        select(&named("v1", "Secret", "shop", "sh.helm.release.v1.a.v1"), false),
        Selection::Copy
    );
    assert_eq!(select(&named("v1", "Secret", "karmada-cluster", "eu"), false), Selection::Ignore);
    for (it, is_bound) in [
        (role, false),
        (named("apps.karmada.io/v1alpha1", "WorkloadRebalancer", "", "all"), false),
        (named("kustomize.toolkit.fluxcd.io/v1", "Kustomization", "shop", "a"), true),
    ] {
        assert!(matches!(select(&it, is_bound), Selection::Report(_)), "{it}");
    }
}

#[test]
fn tokens_for_clusters_are_not_copied() {
    let mut cluster = named("cluster.karmada.io/v1alpha1", "Cluster", "", "eu");
    cluster["spec"] = json!({"secretRef": {"namespace": "ops", "name": "eu"},
        "impersonatorSecretRef": {"namespace": "ops", "name": "proxy"}});
    let secrets = ["eu", "login", "proxy"].map(|it| named("v1", "Secret", "ops", it));
    let installation = Installation::of(secrets.into_iter().chain([cluster])).unwrap();
    let copied: Vec<_> = installation.items.iter().map(|it| it.key.name.as_str()).collect();
    assert_eq!(copied, ["login"]);
}

#[test]
fn lockout_in_pull_mode_needs_the_role_of_the_agent() {
    let push = "karmada-controller-manager:karmada-eu";
    let agent = "karmada-agent";
    for (mode, found, want) in [
        (SyncMode::Push, push, None),
        (SyncMode::Push, agent, Some(push)),
        (SyncMode::Pull, agent, None),
        (SyncMode::Pull, push, Some(agent)),
    ] {
        let roles = [json!({"metadata": {"name": found}})];
        assert_eq!(missing_role("eu", mode, &roles).as_deref(), want, "{mode:?}");
    }
}

#[test]
fn namespace_keeps_its_policies_and_gains_no_rights() {
    let mut namespace = named("v1", "Namespace", "", "velero");
    namespace["metadata"]["annotations"]["kogge.dev/allow-overwrite"] = "true".into();
    let policy = named("policy.karmada.io/v1alpha1", "PropagationPolicy", "velero", "all");
    let installation = Installation::of([namespace, policy].into_iter()).unwrap();
    assert_eq!(
        installation.items[0].object["metadata"]["annotations"],
        json!({"kogge.dev/reserved": "false"})
    );
}

#[tokio::test]
async fn helm_releases_stay_templates_even_if_the_hub_has_their_definition() {
    let name = "helmreleases.helm.toolkit.fluxcd.io";
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": name},
        "spec": {"group": "helm.toolkit.fluxcd.io", "scope": "Namespaced",
            "names": {"kind": "HelmRelease", "plural": "helmreleases"},
            "versions": [{"name": "v2", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object"}}}]},
    });
    let release = kogge_model::ObjectKey::new("helm.toolkit.fluxcd.io", "HelmRelease", "a", "b");
    let installation = Installation::of([definition.clone()].into_iter()).unwrap();
    for present in [vec![], vec![copy::Item::new(&definition, None)]] {
        let mut hub = Hub::empty_sandbox(|| jiff::Timestamp::UNIX_EPOCH).await.unwrap();
        let client = hub.client();
        assert!(hub.run(copy::write(&client, &present, false)).await.unwrap().is_empty());
        assert!(kogge_owners::kinds::is_run_by_hub(&client, &release).await);
        assert!(
            hub.run(copy::write(&client, &installation.items, false)).await.unwrap().is_empty()
        );
        assert!(!kogge_owners::kinds::is_run_by_hub(&client, &release).await);
    }
}

#[test]
fn cluster_gets_the_facts_that_it_lacks_on_the_hub() {
    let original = json!({"metadata": {"labels": {"a": "1", "b": "1"}}, "spec": {"region": "eu",
        "taints": [{"key": "gpu", "effect": "NoSchedule"}, {"key": "cluster.karmada.io/not-ready"}]}});
    let want = json!({"metadata": {"labels": {"a": "1", "b": "2"}},
        "spec": {"region": "eu", "taints": [{"key": "gpu", "effect": "NoSchedule"}]}});
    let on_hub = json!({"metadata": {"labels": {"b": "2"}}, "spec": {"syncMode": "Pull"}});
    assert_eq!(facts(&original, Some(&on_hub)).unwrap(), want);
    assert_eq!(facts(&original, Some(&want)).unwrap(), want);
}

/// Returns a sandbox with the cluster `a`, and with these objects under a policy for their kind.
async fn predict(objects: &[Value]) -> Sandbox {
    let mut sandbox = Hub::empty_sandbox(|| jiff::Timestamp::UNIX_EPOCH).await.unwrap();
    let client = sandbox.client();
    let clusters = CLUSTER.resource();
    let mut cluster = named(&CLUSTER.api_version(), "Cluster", "", "a");
    cluster["spec"] = json!({"syncMode": "Pull"});
    sandbox.run(client.create(&clusters, &cluster)).await.unwrap();
    let ready = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    sandbox.run(client.merge(&clusters, "", "a", Some("status"), &ready)).await.unwrap();
    let mut policy = named("policy.karmada.io/v1alpha1", "PropagationPolicy", "default", "all");
    let selector = json!({"apiVersion": objects[0]["apiVersion"], "kind": objects[0]["kind"]});
    policy["spec"] = json!({"resourceSelectors": [selector], "placement": {}});
    let items = objects.iter().chain([&policy]).map(|it| copy::Item::new(it, None));
    let refused = copy::write_to_sandbox(&mut sandbox, items.collect()).await.unwrap();
    assert!(refused.is_empty(), "{refused:?}");
    sandbox
}

#[tokio::test]
async fn prediction_places_roles_of_any_name() {
    let role = |name| named("rbac.authorization.k8s.io/v1", "Role", "default", name);
    let names = ["MyRole", "a.b", "a:b", "read_only", "web"];
    let sandbox = predict(&names.map(role)).await;
    let works = sandbox.works("a");
    let mut placed: Vec<&str> = works.iter().map(|it| it.key.name.as_str()).collect();
    placed.sort_unstable();
    assert_eq!(placed, names);
    assert!(sandbox.unplaced.is_empty());
}

#[tokio::test]
async fn prediction_places_workloads_before_their_quota_arrives() {
    let workload = |name| {
        let mut deployment = named("apps/v1", "Deployment", "default", name);
        let container = json!({"name": "a", "image": "a", "resources": {"requests": {"cpu": "2"}}});
        deployment["spec"] = json!({"selector": {"matchLabels": {"a": name}},
            "template": {"metadata": {"labels": {"a": name}}, "spec": {"containers": [container]}}});
        deployment
    };
    let mut quota = named("policy.karmada.io/v1alpha1", "FederatedResourceQuota", "default", "a");
    quota["spec"] = json!({"overall": {"cpu": "3"}});
    let works = predict(&[workload("one"), workload("two"), quota]).await.works("a");
    assert_eq!(works.iter().filter(|it| it.key.kind == "Deployment").count(), 2);
}
