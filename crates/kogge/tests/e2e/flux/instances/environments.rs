//! Instances of a Kustomization, and the instances that they write.

use std::fs;

use jiff::Timestamp;
use kogge_git::commit_all;

use super::{Instances, author, kustomization};
use crate::{
    flux::followed::file,
    scenarios::helm::{
        charts::{apply, watch},
        instances::{policy, ready},
    },
};

const HOME: &str = "kogge-system";

fn config_map(name: &str, data: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: env}}\ndata: {{{data}}}\n"
    )
}

fn files() -> Vec<(String, String)> {
    let apps =
        "path: ./apps, wait: true, postBuild: {substituteFrom: [{kind: ConfigMap, name: vars}]}";
    let flux = "---\napiVersion: v1\nkind: Service\nspec: {ports: [{port: 80}]}\nmetadata: {name: source-controller, \
        namespace: env, labels: {app.kubernetes.io/part-of: flux, app.kubernetes.io/version: v2.7.0}}\n";
    let common = "apiVersion: v1\nkind: Namespace\nmetadata: {name: env}\n".to_owned()
        + flux
        + &kustomization(HOME, "root", "clusters", "path: ./elsewhere")
        + &kustomization(HOME, "apps", "clusters", apps);
    vec![
        file("member1/all.yaml", &(common.clone() + &config_map("only-here", ""))),
        file("member2/all.yaml", &common),
        file("apps/app.yaml", &config_map("app", "tier: '${tier}'")),
        file("apps/old.yaml", &config_map("old", "")),
    ]
}

pub(super) fn changed_label_leaves_data_with_its_namespace(fleet: &Instances) {
    let hub = &fleet.hub;
    let files = ["blue", "green"].map(|name| {
        let objects = format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n---\n\
             {{apiVersion: v1, kind: ConfigMap, metadata: {{name: app, namespace: {name}}}}}\n---\n\
             {{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: app, namespace: {name}}}, \
             spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}\n"
        );
        file(&format!("{name}/all.yaml"), &objects)
    });
    fleet.repository(HOME, "colours", &files);
    hub.label("cluster member1", "colour=blue");
    let path = "path: './${MEMBER-CLUSTER-LABEL-KEY-colour}'";
    let parent = kustomization(HOME, "colour", "colours", path);
    apply(hub, &(parent + &policy("Kustomization", "colour", "clusterNames: [member1]")));
    ready(hub, HOME, "ks/colour", "True");
    hub.label("cluster member1", "colour=green");
    fleet.members[0].wait_gone(["-n", "blue", "get", "configmap", "app"]);
    watch(hub, HOME, "cluster/member1", "{.status.notices[*].namespace}", |it| it.contains("blue"));
    ready(hub, HOME, "ks/colour", "True");
    let phase = |name| fleet.on_members(&format!("namespace/{name}"), ".status.phase")[0].clone();
    assert_eq!([phase("blue"), phase("green")], ["Active"; 2]);
    assert_eq!(fleet.on_members("-n blue pvc/app", ".kind")[0], "PersistentVolumeClaim");

    fleet.members[0].delete("-n blue pvc app");
    fleet.members[0].wait_gone("-n blue get pvc app");
    hub.annotate(format!("-n {HOME} ks colour"), "reconcile.fluxcd.io/requestedAt=emptied");
    fleet.members[0].wait_gone(["get", "namespace", "blue"]);
}

pub(super) fn each_cluster_runs_its_own_directory(fleet: &Instances) {
    let hub = &fleet.hub;
    fleet.repository(HOME, "clusters", &files());
    hub.kubectl("-n kogge-system create configmap vars --from-literal=tier=hub").ok();
    hub.annotate("-n kogge-system configmap vars", "kogge.dev/share-with-clusters=*");
    fleet.members[1].kubectl("-n kogge-system create configmap vars --from-literal=tier=own").ok();
    let root =
        kustomization(HOME, "root", "clusters", "path: './${MEMBER-CLUSTER-NAME}', wait: true");
    apply(hub, &(root + &policy("Kustomization", "root", "")));
    ready(hub, HOME, "ks/root", "True ReconciliationSucceeded: 2 of 2 clusters");
    assert_eq!(fleet.on_members("-n env configmap/app", ".data.tier"), ["hub", "own"]);
    assert_eq!(fleet.on_members("-n env configmap/only-here", ".kind"), ["ConfigMap", ""]);
    assert_eq!(fleet.on_members("-n env service/source-controller", ".kind"), [""; 2]);
    let owner = r".metadata.labels.kustomize\.toolkit\.fluxcd\.io/name";
    assert_eq!(fleet.on_members("-n env configmap/app", owner), ["apps"; 2]);
    hub.lacks("namespace env");

    fleet.members[0].delete("-n env configmap app");
    let repository = fleet.running.dir().join("clusters");
    fs::remove_file(repository.join("apps/old.yaml")).unwrap();
    let commit = commit_all(&repository, "next", &author(), Timestamp::UNIX_EPOCH).unwrap();
    hub.annotate("-n kogge-system gitrepository clusters", "reconcile.fluxcd.io/requestedAt=1");
    for instance in ["ks/apps.member1", "ks/apps.member2"] {
        ready(hub, HOME, instance, &format!("Applied revision: main@sha1:{commit}"));
    }
    for member in &fleet.members {
        member.wait_gone("-n env get configmap old");
    }
    assert_eq!(fleet.on_members("-n env configmap/app", ".data.tier"), ["hub", "own"]);

    let rival = kustomization(
        HOME,
        "rival",
        "clusters",
        "path: ./apps, postBuild: {substitute: {tier: x}}",
    );
    apply(hub, &(policy("Kustomization", "rival", "clusterNames: [member2]") + &rival));
    ready(
        hub,
        HOME,
        "ks/rival",
        "rival.member2 and Kustomization kogge-system/apps.member2 both have",
    );

    hub.delete("-n kogge-system ks rival root");
    hub.wait_gone(["-n", HOME, "get", "ks", "apps.member1"]);
    for member in &fleet.members {
        member.wait_gone(["get", "namespace", "env"]);
    }
}
