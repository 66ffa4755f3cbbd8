//! Objects that stay on a cluster, and deletions that are shown.

use super::{CLAIM, NAMESPACE, PODS, claim, definition, fleet, object};
use crate::common::Kubectl;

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
fn install(hub: &Kubectl, policy: &str) -> Kubectl {
    hub.send("apply", &[NAMESPACE, &definition("example.com", "Store"), policy].concat());
    hub.shows("get clusters.cluster.karmada.io member1 -o json", "stores");
    hub.shows("get clusters.cluster.karmada.io member2 -o json", "stores");
    let set = format!(
        "spec: {{{PODS}, volumeClaimTemplates: [{{metadata: {{name: v}}, spec: {CLAIM}}}], \
         persistentVolumeClaimRetentionPolicy: {{whenDeleted: Delete, whenScaled: Delete}}}}"
    );
    let (set, store) =
        (object("apps/v1 StatefulSet db", &set), object("example.com/v1 Store pg", "spec: {}"));
    hub.send(
        "apply",
        &[set, store, claim("files"), object("v1 Secret key", "type: Opaque")].concat(),
    );
    hub.member("member1")
}

#[test]
fn copied_labels_prove_nothing_and_a_hanging_deletion_is_shown() {
    let Some((hub, _up, _dir)) = fleet() else { return };
    let member = install(&hub, &on("member1"));
    let _ = ["pvc/files", "secret/key"].map(|it| member.uid(it));
    let copies = claim("copy") + &object("v1 Secret copy", "type: Opaque");
    member.send("create", &copies.replace("shop}", "shop, labels: {kogge.dev/managed: 'true'}}"));
    member
        .line(r#"patch pvc files -n shop -p {"metadata":{"finalizers":["example.com/snapshot"]}}"#)
        .ok();
    hub.line("delete secret/key pvc/files -n shop").ok();
    member.loses("secret/key");
    member.line("get pvc/copy secret/copy -n shop").ok();
    hub.reports("member1", "DeletionsHang", "files -n shop: its deletion does not end");
    let found = hub.kogge("check health -n shop --rule deletion-hangs").out;
    assert!(found.contains("shop/files") && found.contains("example.com/snapshot"), "{found}");
    member.line("get pvc/copy secret/copy -n shop").ok();
}

#[test]
fn changed_policy_leaves_the_data_and_names_it() {
    let Some((hub, _up, dir)) = fleet() else { return };
    let member = install(&hub, &on("member1"));
    let data = || ["pvc/v-db-0", "pvc/files", "store/pg", "sts/db"].map(|it| member.uid(it));
    let before = data();
    let file = dir.path().join("policy.yaml");
    std::fs::write(&file, on("member2")).unwrap();
    let plan = hub.kogge(&format!("plan -f {}", file.display())).out;
    hub.send("apply", &on("member2"));
    member.loses("secret/key");
    member.loses("pod/db-0");
    assert_eq!(data(), before);
    let command = "kubectl --context member1 delete persistentvolumeclaim/files -n shop";
    assert!(plan.contains(command) && plan.contains("scaled to zero"), "{plan}");
    hub.reports("member1", "DataLeft", command);
    hub.shows("get rb db-statefulset -n shop -o json", "DataLeft");
    let found = hub.kogge("check health --rule data-left").out;
    assert!(found.contains(command), "{found}");

    hub.send("apply", &on("member1"));
    member.shows("get sts db -n shop", "1/1");
    member.shows("get sts db -n shop -o jsonpath={..whenScaled}", "Delete");
    assert_eq!(data(), before);
    hub.line("delete namespace shop").ok();
    member.wait_gone(&["get", "namespace", "shop"]);
    hub.member("member2").line("get pvc/files store/pg sts/db -n shop").ok();
}

#[test]
fn smaller_share_keeps_its_claims_and_a_scale_down_deletes_them() {
    let Some((hub, _up, dir)) = fleet() else { return };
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
    let (member, other) = (install(&hub, &weights(1, 1)), hub.member("member2"));
    hub.line("scale sts/db -n shop --replicas=4").ok();
    member.shows("get sts db -n shop", "2/2");
    let claim = member.uid("pvc/v-db-1");
    let (file, command) =
        (dir.path().join("policy.yaml"), "member1 delete persistentvolumeclaim/v-db-1");
    std::fs::write(&file, weights(1, 3)).unwrap();
    assert!(hub.kogge(&format!("plan -f {}", file.display())).out.contains(command));
    hub.send("apply", &weights(1, 3));
    hub.reports("member1", "DataLeft", command);
    other.shows("get sts db -n shop", "3/3");
    member.loses("pod/db-1");
    hub.line("scale sts/db -n shop --replicas=3").ok();
    other.loses("pvc/v-db-2");
    member.line("get pvc/v-db-1 -n shop").ok();

    hub.send("apply", &on("member1"));
    member.shows("get sts db -n shop", "3/3");
    assert!(!member.line("get pvc/v-db-1 -n shop -o json").ok().contains("kogge.dev/managed"));
    let fewer = "spec: {resourceSelectors: [{apiVersion: apps/v1, kind: StatefulSet}], overrideRules: \
                 [{overriders: {plaintext: [{path: /spec/replicas, operator: add, value: 1}]}}]}";
    let small =
        |spec: &str| hub.send("apply", &object(&format!("{VERSION} OverridePolicy small"), spec));
    small(
        &fewer
            .replace("value: 1}", "value: 1}, {path: /spec/serviceName, operator: add, value: a}"),
    );
    hub.shows("get rb db-statefulset -n shop -o json", "Forbidden");
    assert!(!member.line("get pvc/v-db-1 -n shop -o json").ok().contains("kogge.dev/managed"));
    small(fewer);
    member.loses("pod/db-1");
    hub.reports("member1", "DataLeft", "v-db-2");
    assert_eq!(member.uid("pvc/v-db-1"), claim);
}

#[test]
fn claims_stay_when_an_override_ends_and_when_a_set_returns_smaller() {
    let Some((hub, _up, _dir)) = fleet() else { return };
    let member = install(&hub, &on("member1"));
    let more = "spec: {resourceSelectors: [{apiVersion: apps/v1, kind: StatefulSet}], overrideRules: \
                [{overriders: {plaintext: [{path: /spec/replicas, operator: add, value: 3}]}}]}";
    let grow = || {
        hub.send("apply", &object(&format!("{VERSION} OverridePolicy more"), more));
        member.shows("get sts db -n shop", "3/3");
        assert!(!member.line("get pvc/v-db-2 -n shop -o json").ok().contains("kogge.dev/managed"));
        member.uid("pvc/v-db-2")
    };
    let claim = grow();
    hub.line("delete overridepolicy/more -n shop").ok();
    member.loses("pod/db-1");
    hub.reports("member1", "DataLeft", "v-db-2");
    assert_eq!(grow(), claim);

    hub.send("apply", &on("member2"));
    member.loses("pod/db-0");
    hub.send("apply", &object(&format!("{VERSION} OverridePolicy more"), &more.replace('3', "1")));
    hub.send("apply", &on("member1"));
    member.shows("get sts db -n shop", "1/1");
    hub.reports("member1", "DataLeft", "v-db-2");
    assert_eq!(member.uid("pvc/v-db-2"), claim);
}

#[test]
fn custom_resource_fails_over_only_on_request_and_keeps_its_claim() {
    let Some((hub, _up, _dir)) = fleet() else { return };
    let groups = "{clusterAffinities: [{affinityName: a, clusterNames: [member1]}, \
                  {affinityName: b, clusterNames: [member2]}]}";
    let member = install(&hub, &policy(groups));
    let owner = format!(
        "{{apiVersion: example.com/v1, kind: Store, name: pg, uid: {}}}",
        member.uid("store/pg")
    );
    member.send(
        "create",
        &claim("pg-1").replace("shop}", &format!("shop, ownerReferences: [{owner}]}}")),
    );
    let taint = r#"{"spec":{"taints":[{"key":"outage","effect":"NoExecute"}]}}"#;
    hub.line(&format!("patch clusters.cluster.karmada.io member1 --type=merge -p {taint}")).ok();
    hub.member("member2").uid("secret/key");
    hub.shows("get rb pg-store.example.com -n shop -o json", "KeepsData");
    hub.send(
        "apply",
        &policy(&format!("{groups}, failover: {{cluster: {{purgeMode: Directly}}}}")),
    );
    hub.reports("member1", "DataLeft", "pg -n shop: it may hold data; the next copy waits");
    hub.member("member2").uid("sts/db");
    member.line("get pvc/pg-1 pvc/v-db-0 -n shop").ok();
    hub.member("member2").line("get store/pg -n shop").fails("NotFound");
    member.line("delete store/pg -n shop").ok();
    hub.member("member2").uid("store/pg");
}

#[test]
fn definition_stays_while_the_cluster_has_objects_of_it() {
    let Some((hub, _up, _dir)) = fleet() else { return };
    let policy = |clusters: &str| {
        format!(
            "{{apiVersion: {VERSION}, kind: ClusterPropagationPolicy, metadata: {{name: kinds}}, spec: {{
  resourceSelectors: [{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition}}],
  placement: {{clusterAffinity: {{clusterNames: [{clusters}]}}}}}}}}\n---\n"
        )
    };
    hub.line("delete clusterpropagationpolicy everywhere").ok();
    hub.send("apply", &policy("member1, member2, member3"));
    hub.send("apply", &definition("example.com", "Store"));
    let (member, name) = (hub.member("member2"), "crd/stores.example.com");
    hub.member("member3").uid(name);
    member.shows("api-resources", "stores");
    member.send("apply", &[NAMESPACE, &object("example.com/v1 Store own", "spec: {}")].concat());
    hub.shows("get clusterresourcebindings", "True True");
    hub.send("apply", &policy("member1"));
    hub.member("member3").loses(name);
    member.line("get store/own -n shop").ok();
    hub.reports("member2", "DataLeft", "is kept because the cluster has store.example.com/own");
    member.line("delete store/own -n shop").ok();
    member.loses(name);
}

#[test]
fn object_that_is_created_again_is_created_again_in_each_stage() {
    let Some((hub, _up, _dir)) = fleet() else { return };
    let web = object("apps/v1 Deployment web", &format!("spec: {{{PODS}}}"));
    hub.send("apply", &[NAMESPACE, &web].concat());
    let members = ["member1", "member3"].map(|it| hub.member(it));
    let _ = members.each_ref().map(|it| it.uid("deploy/web"));
    let stages = "spec: {stages: [{name: canary, targetCluster: {clusterNames: [member1]}, soak: 1s}, \
                  {name: production}]}";
    hub.send("apply", &object("kogge.dev/v1alpha1 StagedRollout shop", stages));
    hub.shows("get stagedrollout shop -n shop -o jsonpath=[{.status.revision}]", "[1]");
    hub.send("replace --force", &web.replace("app: a", "app: other"));
    for member in &members {
        member.shows("get deploy web -n shop -o jsonpath={.spec.selector}", "other");
    }
}
