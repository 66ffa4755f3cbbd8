//! Objects that stay on a cluster, and deletions that are shown.

use kogge_rig::Rig;
use kogge_testkit::Api;

use super::{CLAIM, NAMESPACE, PODS, Shop as _, claim, definition, object};

const VERSION: &str = "policy.karmada.io/v1alpha1";

fn policy(placement: &str) -> String {
    let kinds = "[{apiVersion: apps/v1, kind: StatefulSet}, {apiVersion: example.com/v1, kind: Store}, \
                 {apiVersion: v1, kind: PersistentVolumeClaim}, {apiVersion: v1, kind: Secret}]";
    let spec = format!("spec: {{resourceSelectors: {kinds}, placement: {placement}}}");
    object(&format!("{VERSION} PropagationPolicy app"), &spec)
}

fn on(cluster: &str) -> String {
    policy(&format!("{{clusterAffinity: {{clusterNames: [{cluster}]}}}}"))
}

/// Places a StatefulSet, a custom resource, a claim and a Secret on member1.
fn install(hub: &Api, policy: &str) -> Api {
    hub.apply([NAMESPACE, &definition("example.com", "Store"), policy].concat());
    hub.shows("get clusters.cluster.karmada.io member1 -o json", "stores");
    hub.shows("get clusters.cluster.karmada.io member2 -o json", "stores");
    let set = format!(
        "spec: {{{PODS}, volumeClaimTemplates: [{{metadata: {{name: v}}, spec: {CLAIM}}}], \
         persistentVolumeClaimRetentionPolicy: {{whenDeleted: Delete, whenScaled: Delete}}}}"
    );
    let set = object("apps/v1 StatefulSet db", &set);
    let store = object("example.com/v1 Store pg", "spec: {}");
    hub.apply([set, store, claim("files"), object("v1 Secret key", "type: Opaque")].concat());
    hub.member("member1")
}

#[test]
fn copied_labels_prove_nothing_and_a_hanging_deletion_is_shown() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    let member = install(&hub, &on("member1"));
    let _ = ["pvc/files", "secret/key"].map(|it| member.uid(it));
    let copies = claim("copy") + &object("v1 Secret copy", "type: Opaque");
    member
        .kubectl_with(
            "create",
            copies.replace("shop}", "shop, labels: {kogge.dev/managed: 'true'}}"),
        )
        .ok();
    member
        .kubectl(
            r#"patch pvc files -n shop -p {"metadata":{"finalizers":["example.com/snapshot"]}}"#,
        )
        .ok();
    hub.delete("secret/key pvc/files -n shop");
    member.loses("secret/key");
    member.get("pvc/copy secret/copy -n shop");
    hub.reports("member1", "DeletionsHang", "files -n shop: its deletion does not end");
    let found = hub.kogge("check health -n shop --rule deletion-hangs").out;
    assert!(found.contains("shop/files") && found.contains("example.com/snapshot"), "{found}");
    member.get("pvc/copy secret/copy -n shop");
}

#[test]
fn changed_policy_leaves_the_data_and_names_it() {
    let rig = Rig::up(3);
    let hub = rig.hub();
    let member = install(&hub, &on("member1"));
    let data = || ["pvc/v-db-0", "pvc/files", "store/pg", "sts/db"].map(|it| member.uid(it));
    let before = data();
    let file = rig.dir().join("policy.yaml");
    std::fs::write(&file, on("member2")).unwrap();
    let plan = hub.kogge(format!("plan -f {}", file.display())).out;
    hub.apply(on("member2"));
    member.loses("secret/key");
    member.loses("pod/db-0");
    assert_eq!(data(), before);
    let command = "kubectl --context member1 delete persistentvolumeclaim/files -n shop";
    assert!(plan.contains(command) && plan.contains("scaled to zero"), "{plan}");
    hub.reports("member1", "DataLeft", command);
    hub.shows("get rb db-statefulset -n shop -o json", "DataLeft");
    let found = hub.kogge("check health --rule data-left").out;
    assert!(found.contains(command), "{found}");

    hub.apply(on("member1"));
    member.shows("get sts db -n shop", "1/1");
    member.shows("get sts db -n shop -o jsonpath={..whenScaled}", "Delete");
    assert_eq!(data(), before);
    hub.reports("member2", "DataLeft", "statefulset.apps/db");
    hub.delete("namespace shop");
    member.wait_gone(["get", "namespace", "shop"]);
    hub.member("member2").get("pvc/files store/pg sts/db -n shop");
}

#[test]
fn smaller_share_keeps_its_claims_and_a_scale_down_deletes_them() {
    let rig = Rig::up(3);
    let hub = rig.hub();
    let weights = |first: u32, second: u32| {
        let weight =
            |name, it| format!("{{targetCluster: {{clusterNames: [{name}]}}, weight: {it}}}");
        policy(&format!(
            "{{replicaScheduling: {{replicaSchedulingType: Divided, replicaDivisionPreference: Weighted, \
             weightPreference: {{staticWeightList: [{}, {}]}}}}}}",
            weight("member1", first),
            weight("member2", second)
        ))
    };
    let member = install(&hub, &weights(1, 1));
    let other = hub.member("member2");
    hub.scale("sts/db -n shop", 4);
    member.shows("get sts db -n shop", "2/2");
    let claim = member.uid("pvc/v-db-1");
    let file = rig.dir().join("policy.yaml");
    let command = "member1 delete persistentvolumeclaim/v-db-1";
    std::fs::write(&file, weights(1, 3)).unwrap();
    assert!(hub.kogge(format!("plan -f {}", file.display())).out.contains(command));
    hub.apply(weights(1, 3));
    hub.reports("member1", "DataLeft", command);
    other.shows("get sts db -n shop", "3/3");
    member.loses("pod/db-1");
    hub.scale("sts/db -n shop", 3);
    other.loses("pvc/v-db-2");
    member.get("pvc/v-db-1 -n shop");

    hub.apply(on("member1"));
    member.shows("get sts db -n shop", "3/3");
    assert!(!member.get("pvc/v-db-1 -n shop -o json").contains("kogge.dev/managed"));
    let fewer = "spec: {resourceSelectors: [{apiVersion: apps/v1, kind: StatefulSet}], overrideRules: \
                 [{overriders: {plaintext: [{path: /spec/replicas, operator: add, value: 1}]}}]}";
    let small = |spec: &str| hub.apply(object(&format!("{VERSION} OverridePolicy small"), spec));
    small(
        &fewer
            .replace("value: 1}", "value: 1}, {path: /spec/serviceName, operator: add, value: a}"),
    );
    hub.shows("get rb db-statefulset -n shop -o json", "Forbidden");
    assert!(!member.get("pvc/v-db-1 -n shop -o json").contains("kogge.dev/managed"));
    small(fewer);
    member.loses("pod/db-1");
    hub.reports("member1", "DataLeft", "v-db-2");
    assert_eq!(member.uid("pvc/v-db-1"), claim);
}

#[test]
fn claims_stay_when_an_override_ends_and_when_a_set_returns_smaller() {
    let rig = Rig::up(3);
    let hub = rig.hub();
    let member = install(&hub, &on("member1"));
    // A template without a number of its own would keep that of the override.
    hub.scale("sts/db -n shop", 2);
    hub.scale("sts/db -n shop", 1);
    let more = "spec: {resourceSelectors: [{apiVersion: apps/v1, kind: StatefulSet}], overrideRules: \
                [{overriders: {plaintext: [{path: /spec/replicas, operator: add, value: 3}]}}]}";
    let grow = || {
        hub.apply(object(&format!("{VERSION} OverridePolicy more"), more));
        member.shows("get sts db -n shop", "3/3");
        assert!(!member.get("pvc/v-db-2 -n shop -o json").contains("kogge.dev/managed"));
        member.uid("pvc/v-db-2")
    };
    let claim = grow();
    hub.delete("overridepolicy/more -n shop");
    member.loses("pod/db-1");
    hub.reports("member1", "DataLeft", "v-db-2");
    assert_eq!(grow(), claim);

    hub.apply(on("member2"));
    member.loses("pod/db-0");
    hub.apply(object(&format!("{VERSION} OverridePolicy more"), &more.replace('3', "1")));
    hub.apply(on("member1"));
    member.shows("get sts db -n shop", "1/1");
    hub.reports("member1", "DataLeft", "v-db-2");
    assert_eq!(member.uid("pvc/v-db-2"), claim);
}

#[test]
fn custom_resource_fails_over_only_on_request_and_keeps_its_claim() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    let groups = "{clusterAffinities: [{affinityName: a, clusterNames: [member1]}, \
                  {affinityName: b, clusterNames: [member2]}]}";
    let member = install(&hub, &policy(groups));
    let owner = format!(
        "{{apiVersion: example.com/v1, kind: Store, name: pg, uid: {}}}",
        member.uid("store/pg")
    );
    member
        .kubectl_with(
            "create",
            claim("pg-1").replace("shop}", &format!("shop, ownerReferences: [{owner}]}}")),
        )
        .ok();
    let taint = r#"{"spec":{"taints":[{"key":"outage","effect":"NoExecute"}]}}"#;
    hub.patch("clusters.cluster.karmada.io member1", taint);
    hub.shows("get rb pg-store.example.com -n shop -o json", "KeepsData");
    assert_eq!(hub.member("member2").get("secret/key -n shop --ignore-not-found"), "");
    hub.apply(policy(&format!("{groups}, failover: {{cluster: {{purgeMode: Directly}}}}")));
    hub.reports("member1", "DataLeft", "pg -n shop: it may hold data; the next copy waits");
    hub.member("member2").uid("sts/db");
    hub.member("member2").uid("secret/key");
    member.get("pvc/pg-1 pvc/v-db-0 -n shop");
    assert_eq!(hub.member("member2").get("store/pg -n shop --ignore-not-found"), "");
    member.delete("store/pg -n shop");
    hub.member("member2").uid("store/pg");
}

#[test]
fn definition_stays_while_the_cluster_has_objects_of_it() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    let policy = |clusters: &str| {
        format!(
            "{{apiVersion: {VERSION}, kind: ClusterPropagationPolicy, metadata: {{name: kinds}}, spec: {{
  resourceSelectors: [{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition}}],
  placement: {{clusterAffinity: {{clusterNames: [{clusters}]}}}}}}}}\n---\n"
        )
    };
    hub.delete("clusterpropagationpolicy everywhere");
    hub.apply(policy("member1, member2, member3"));
    hub.apply(definition("example.com", "Store"));
    let member = hub.member("member2");
    let name = "crd/stores.example.com";
    hub.member("member3").uid(name);
    member.shows("api-resources", "stores");
    member.apply([NAMESPACE, &object("example.com/v1 Store own", "spec: {}")].concat());
    hub.shows("get clusterresourcebindings", "True True");
    hub.apply(policy("member1"));
    hub.member("member3").loses(name);
    member.get("store/own -n shop");
    hub.reports("member2", "DataLeft", "is kept because the cluster has store.example.com/own");
    member.delete("store/own -n shop");
    member.loses(name);
}

#[test]
fn object_that_is_created_again_is_created_again_in_each_stage() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    let web = object("apps/v1 Deployment web", &format!("spec: {{{PODS}}}"));
    hub.apply([NAMESPACE, &web].concat());
    let members = ["member1", "member3"].map(|it| hub.member(it));
    let _ = members.each_ref().map(|it| it.uid("deploy/web"));
    let stages = "spec: {stages: [{name: canary, targetCluster: {clusterNames: [member1]}, soak: 1s}, \
                  {name: production}]}";
    hub.apply(object("kogge.dev/v1alpha1 StagedRollout shop", stages));
    hub.shows("get stagedrollout shop -n shop -o jsonpath=[{.status.revision}]", "[1]");
    hub.kubectl_with("replace --force", web.replace("app: a", "app: other")).ok();
    for member in &members {
        member.shows("get deploy web -n shop -o jsonpath={.spec.selector}", "other");
    }
}
