//! The clusters, sources, kinds and numbers that a TenantPolicy allows.

use kogge_rig::{
    Rig,
    instances::{binding, config_map, kustomization_in, namespace, secret},
};
use kogge_testkit::Api;

use crate::shop::Shop;

const ON_FIRST: &str = "clusters: {clusterNames: [member1]}";
const VALUE: &str = "get configmap settings -n shop -o jsonpath=<{.data.value}>";
const STATUS: &str = "get tenantpolicy teams -o jsonpath={.status}";
const PARENTS: &str = "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}";

const WEB: &str = "---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 4
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: app, image: app}]}}
";

const QUOTA: &str = "---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: limit, namespace: shop}, spec: {hard: {pods: '9'}}}
";

/// Gives the namespace `shop` these limits, and returns when the hub has read them.
fn limit(hub: &Api, spec: &str) {
    hub.apply(format!(
        "{{apiVersion: kogge.dev/v1alpha1, kind: TenantPolicy, metadata: {{name: teams}}, \
         spec: {{namespaces: ['sho*'], {spec}}}}}"
    ));
    let generation = hub.get("tenantpolicy teams -o jsonpath={.metadata.generation}");
    hub.shows(STATUS, &format!("\"observedGeneration\":{generation}"));
}

fn placement(selector: &str, placement: &str) -> String {
    format!(
        "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: own, namespace: shop}}
spec: {{resourceSelectors: [{selector}], placement: {{{placement}}}}}
"
    )
}

fn source(name: &str, url: &str) -> String {
    format!(
        "---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {{name: {name}, namespace: shop}}
spec: {{url: '{url}', interval: 1h, suspend: true}}
"
    )
}

#[track_caller]
fn refuses(hub: &Api, manifests: &str, text: &str) {
    let refusal = hub.try_apply(manifests).unwrap_err();
    assert!(refusal.contains(text), "{refusal}");
}

#[test]
fn no_policy_and_no_failover_takes_a_template_to_another_cluster() {
    let Some(mut rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let [first, second] = rig.members();
    hub.apply(namespace("shop"));
    limit(&hub, ON_FIRST);
    let deployments = "{apiVersion: apps/v1, kind: Deployment}";
    let refusal = "TenantPolicy teams does not allow cluster member2";
    refuses(
        &hub,
        &placement(deployments, "clusterAffinity: {clusterNames: [member1, member2]}"),
        refusal,
    );
    refuses(&hub, &placement(deployments, "clusterAffinity: {exclude: [member1]}"), refusal);

    let divided =
        "replicaScheduling: {replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}";
    hub.apply(placement(deployments, divided) + WEB + &config_map("shop", "settings", 1));
    first.shows("get deployment web -n shop -o jsonpath=<{.spec.replicas}>", "<4>");
    first.shows(VALUE, "<1>");
    rig.pass_seconds(5);
    let why = hub.kogge("why deployment/web -n shop");
    assert!(why.out.contains("TenantPolicy teams does not allow it"), "{}", why.out);

    rig.kill_agent("member1");
    rig.pass_seconds(600);
    hub.shows("get cluster member1 -o jsonpath={.spec.taints}", "NoExecute");
    second.lacks("deployment web -n shop");
    second.lacks("configmap settings -n shop");
}

#[test]
fn narrowed_policy_deletes_nothing_and_lets_nothing_new_in() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let [first, second] = rig.members();
    hub.apply(namespace("shop") + &config_map("shop", "settings", 1));
    second.shows(VALUE, "<1>");

    hub.label("cluster member1 member2", "tier=open");
    limit(&hub, "clusters: {labelSelector: {matchLabels: {tier: open}}}");
    hub.label("cluster member2", "tier=closed");
    hub.shows(STATUS, "configmap/settings -n shop");
    hub.apply(config_map("shop", "settings", 2));
    first.shows(VALUE, "<2>");
    rig.pass_seconds(60);
    assert_eq!(second.get(VALUE.trim_start_matches("get ")), "<1>");
    assert!(hub.kogge("why configmap/settings -n shop").out.contains("TenantPolicy teams"));
    assert!(hub.kogge("check security").out.contains("tenant-outside"));

    limit(&hub, "");
    second.shows(VALUE, "<2>");
    limit(&hub, ON_FIRST);
    hub.delete("configmap settings -n shop");
    second.wait_gone("get configmap settings -n shop");
    hub.shows(STATUS, "NothingOutside");
}

#[test]
fn forbidden_cluster_keeps_its_share_unless_the_others_would_get_none() {
    let rig = Rig::up(2);
    let hub = rig.hub();
    let [first, second] = rig.members();
    let divided = "replicaScheduling: {replicaDivisionPreference: Weighted}";
    hub.apply(
        namespace("shop") + &placement("{apiVersion: apps/v1, kind: Deployment}", divided) + WEB,
    );
    let replicas = "get deployment web -n shop -o jsonpath=<{.spec.replicas}>";
    second.shows(replicas, "<2>");
    limit(&hub, ON_FIRST);
    for (total, allowed) in [(3, "<1>"), (6, "<4>"), (1, "<1>")] {
        hub.scale("deployment web -n shop", total);
        first.shows(replicas, allowed);
    }
    second.wait_gone("get deployment web -n shop");
}

#[test]
fn kinds_are_refused_unless_an_administrator_exempts_the_object() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let [cluster] = rig.members();
    hub.apply(namespace("shop") + &binding("shop", "cluster-admin", "kind: User, name: jane"));
    limit(&hub, "deniedKinds: [{group: '', kind: Resource*}]");
    refuses(&hub, QUOTA, "TenantPolicy teams does not allow the kind ResourceQuota");

    let exempt = QUOTA
        .replace("name: limit,", "name: limit, annotations: {kogge.dev/tenant-exempt: 'true'},");
    hub.kubectl_with("apply --as=jane", &exempt)
        .fails("jane needs the right to patch tenantpolicies");
    hub.apply(&exempt);
    cluster.shows("get resourcequota limit -n shop -o jsonpath=<{.spec.hard.pods}>", "<9>");
    hub.kubectl("--as=jane delete resourcequota limit -n shop").fails("tenantpolicies");

    let first_only = "{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: own, namespace: shop}, \
        spec: {preemption: Always, resourceSelectors: [{apiVersion: v1, kind: ResourceQuota, name: limit}], \
        placement: {clusterAffinity: {labelSelector: {matchLabels: {no: cluster}}}}}}";
    hub.kubectl_with("apply --as=jane", first_only).ok();
    rig.pass_seconds(5);
    assert!(!hub.get("resourcebindings -n shop -o json").contains("PropagationPolicy shop/own"));

    let raise = "{apiVersion: policy.karmada.io/v1alpha1, kind: OverridePolicy, metadata: {name: more, namespace: shop}, \
        spec: {resourceSelectors: [{apiVersion: v1, kind: ResourceQuota}], overrideRules: [{overriders: \
        {plaintext: [{path: /spec/hard/pods, operator: replace, value: '99'}]}}]}}";
    hub.kubectl_with("apply --as=jane", raise).ok();
    hub.apply(exempt.replace("'9'", "'8'"));
    cluster.shows("get resourcequota limit -n shop -o jsonpath=<{.spec.hard.pods}>", "<8>");
}

#[test]
fn tenant_cannot_relabel_its_namespace_out_of_a_policy() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    hub.apply(namespace("bank") + &binding("bank", "system:kogge:tenant", "kind: User, name: joe"));
    hub.apply(binding("bank", "cluster-admin", "kind: User, name: jane"));
    assert!(hub.kogge("check security").out.contains("tenant-unlimited"));

    hub.label("namespace bank", "tenant=yes");
    limit(&hub, "namespaceSelector: {matchLabels: {tenant: 'yes'}}");
    assert!(!hub.kogge("check security").out.contains("tenant-unlimited"));
    hub.kubectl("--as=jane label namespace bank other=label").ok();
    hub.kubectl("--as=jane label namespace bank tenant-").fails("TenantPolicy teams selects");
}

#[test]
fn numbers_and_sources_are_checked_at_the_write() {
    let rig = Rig::up(1);
    let hub = rig.hub();
    hub.apply(namespace("shop"));
    limit(&hub, "sources: ['https://git.invalid/shop/*'], limits: {objects: 3, sources: 1}");
    let foreign = "https://git.invalid/bank/a";
    refuses(&hub, &source("a", foreign), "TenantPolicy teams does not allow the source");
    hub.apply(source("a", "https://git.invalid/shop/a"));
    refuses(&hub, &source("a", foreign), foreign);
    hub.apply(
        namespace("bank") + &source("a", foreign).replace("namespace: shop", "namespace: bank"),
    );
    let reader = "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: a, namespace: shop},
        spec: {interval: 1h, prune: true, sourceRef: {kind: GitRepository, name: a, namespace: bank}}}";
    refuses(&hub, reader, "TenantPolicy teams does not allow the source GitRepository bank/a");
    refuses(&hub, &source("b", "https://git.invalid/shop/b"), "at most 1 source in namespace shop");

    hub.apply(config_map("shop", "one", 1) + &secret("shop", "two", "2"));
    refuses(&hub, &config_map("shop", "three", 3), "TenantPolicy teams allows at most 3 objects");
    hub.apply(config_map("shop", "one", 2));
    hub.delete("configmap one -n shop");
    hub.apply(config_map("shop", "three", 3));

    limit(&hub, "limits: {objects: 1}");
    hub.shows(STATUS, "allows at most 1 object in namespace shop, which has 3");
}

/// The parent `app` of the tenant writes the instance `nested` into another namespace.
fn with_nested_instance(limits: &str) -> (Shop, Api) {
    let nested = namespace("other") + &kustomization_in("other", "nested", "shop", "");
    let shop =
        Shop::on(Rig::up(2), &[("app", nested), ("nested", config_map("shop", "settings", 1))]);
    shop.hub.apply(namespace("shop"));
    limit(&shop.hub, limits);
    shop.hub.apply(placement(PARENTS, "") + &kustomization_in("shop", "app", "shop", ""));
    let second = shop.rig.cluster("member2");
    (shop, second)
}

#[test]
fn parent_has_instances_only_on_allowed_clusters() {
    let (shop, second) = with_nested_instance(ON_FIRST);
    shop.cluster.shows(VALUE, "<1>");
    shop.hub.shows(
        "get kustomization app -n shop -o json",
        "TenantPolicy teams does not allow member2",
    );
    shop.hub.lacks("kustomization app.member2 -n shop");
    let own = kustomization_in("shop", "far", "shop", "kubeConfig: {secretRef: {name: far}}");
    refuses(&shop.hub, &own, "does not allow spec.kubeConfig");

    limit(&shop.hub, "");
    second.shows(VALUE, "<1>");
    limit(&shop.hub, ON_FIRST);
    shop.hub.shows(STATUS, "nested.member2");
    shop.commit("nested", &config_map("shop", "settings", 2));
    shop.cluster.shows(VALUE, "<2>");
    shop.shows_ready_in(
        "other",
        "nested.member2",
        "TenantPolicy teams does not allow cluster member2",
    );
    assert_eq!(second.get(VALUE.trim_start_matches("get ")), "<1>");

    shop.hub.delete("tenantpolicy teams");
    second.shows(VALUE, "<2>");
}

#[test]
fn nested_instance_has_the_kinds_sources_and_numbers_of_its_writer() {
    let (shop, _) = with_nested_instance("deniedKinds: [{group: '', kind: ResourceQuota}]");
    shop.cluster.shows(VALUE, "<1>");
    shop.commit("nested", &(config_map("shop", "settings", 2) + QUOTA));
    shop.shows_ready_in("other", "nested.member1", "does not allow the kind ResourceQuota");
    shop.cluster.lacks("resourcequota limit -n shop");

    shop.commit("nested", &config_map("shop", "settings", 3));
    shop.cluster.shows(VALUE, "<3>");
    limit(&shop.hub, "sources: []");
    shop.commit("nested", &config_map("shop", "settings", 4));
    shop.shows_ready_in("other", "nested.member1", "does not allow the source");
    assert_eq!(shop.cluster.get(VALUE.trim_start_matches("get ")), "<3>");

    limit(&shop.hub, "limits: {instances: 3}");
    shop.hub.apply(kustomization_in("shop", "nested", "shop", ""));
    shop.shows_ready_in("shop", "nested", "allows at most 3 instances");
}

#[test]
fn remote_base_must_be_an_allowed_source() {
    let shop = Shop::with(&[]);
    shop.repository
        .commit(&[("app/kustomization.yaml", "resources: [https://git.invalid/bank/a//base]")]);
    shop.hub.apply(namespace("shop"));
    limit(&shop.hub, &format!("sources: ['{}']", shop.repository.url()));
    shop.hub.apply(kustomization_in("shop", "app", "shop", ""));
    shop.shows_ready_in(
        "shop",
        "app",
        "TenantPolicy teams does not allow the source https://git.invalid/bank/a",
    );
}

#[test]
fn object_keeps_the_limits_of_a_writer_that_is_gone() {
    let files = [
        ("app", kustomization_in("other", "leaf", "shop", "")),
        ("leaf", config_map("other", "settings", 1)),
    ];
    let shop = Shop::on(Rig::up(2), &files);
    let value = VALUE.replace("shop", "other");
    shop.hub.apply(namespace("shop") + &namespace("other"));
    limit(&shop.hub, ON_FIRST);
    shop.hub.apply(kustomization_in("shop", "app", "shop", "deletionPolicy: Orphan"));
    shop.cluster.shows(&value, "<1>");
    shop.hub.delete("kustomization app -n shop");
    shop.commit("leaf", &config_map("other", "settings", 2));
    shop.cluster.shows(&value, "<2>");
    shop.rig.pass_seconds(5);
    shop.rig.cluster("member2").lacks("configmap settings -n other");
    assert!(!shop.cluster.get("configmap settings -n other -o json").contains("written-for"));

    shop.hub.annotate("kustomization leaf -n other", "kogge.dev/written-for-");
    shop.commit("leaf", &config_map("other", "settings", 3));
    shop.rig.cluster("member2").shows(&value, "<3>");
}

#[test]
fn selector_finds_the_namespace_that_a_trusted_instance_has_created() {
    let labelled = "{apiVersion: v1, kind: Namespace, metadata: {name: team, labels: {toolkit.fluxcd.io/tenant: a}}}\n";
    let root = labelled.to_owned() + &kustomization_in("team", "nested", "shop", "");
    let shop = Shop::with(&[("root", root), ("nested", QUOTA.replace("shop", "team"))]);
    limit(&shop.hub, "namespaceSelector: {matchLabels: {toolkit.fluxcd.io/tenant: a}}, kinds: []");
    shop.add("root", "");
    shop.shows_ready_in("team", "nested.member1", "does not allow the kind ResourceQuota");
}

#[test]
fn list_of_clusters_that_would_allow_all_is_refused() {
    let rig = Rig::without_clusters();
    for (clusters, why) in
        [("clusterNames: []", "would allow all"), ("exclude: ['prod*']", "a whole name")]
    {
        let policy = format!(
            "{{apiVersion: kogge.dev/v1alpha1, kind: TenantPolicy, metadata: {{name: a}}, \
             spec: {{namespaces: [a], clusters: {{{clusters}}}}}}}"
        );
        refuses(&rig.hub(), &policy, why);
    }
}

#[test]
fn no_policy_places_the_credentials_of_a_cluster() {
    let rig = Rig::up(2);
    rig.hub().patch(
        "cluster member2",
        r#"{"spec": {"secretRef": {"namespace": "shop", "name": "login"}}}"#,
    );
    rig.hub()
        .apply(namespace("shop") + &secret("shop", "login", "1") + &secret("shop", "other", "2"));
    rig.cluster("member1").shows("get secrets -n shop", "other");
    rig.hub().shows("get resourcebinding login-secret -n shop -o json", "never leave the hub");
    rig.cluster("member1").lacks("secret login -n shop");
}

#[test]
fn secret_stays_hidden_in_the_variables_of_a_child() {
    let child = kustomization_in(
        "kogge-system",
        "child",
        "shop",
        "postBuild: {substitute: {kind: '${value}'}}",
    );
    let wrong = "{apiVersion: v1, kind: Service, metadata: {name: a, namespace: default}, spec: {type: '${kind}'}}";
    let shop = Shop::with(&[("root", child), ("child", wrong.to_owned())]);
    let reads = "postBuild: {substituteFrom: [{kind: Secret, name: login}]}";
    shop.hub.apply(
        secret("kogge-system", "login", "hunter2")
            + &kustomization_in("kogge-system", "root", "shop", reads),
    );
    let status =
        shop.hub.shows("get kustomization child -n kogge-system -o jsonpath={.status}", "Service");
    assert!(!status.contains("hunter2"), "{status}");
}

#[test]
fn login_that_only_the_hub_reads_causes_no_warning() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    hub.delete("clusterpropagationpolicy everywhere");
    hub.apply(
        "{apiVersion: notification.toolkit.fluxcd.io/v1beta3, kind: Provider,
          metadata: {name: chat, namespace: default}, spec: {type: slack, secretRef: {name: chat}}}",
    );
    rig.pass_seconds(1);
    assert_eq!(hub.kubectl("create secret generic chat").err, "");
    hub.kubectl("create secret generic other").warns("no PropagationPolicy selects this Secret");
}
