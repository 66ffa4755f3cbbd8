//! The rights of instances, and of objects with `spec.kubeConfig`.

use std::fs;

use super::{Instances, kustomization};
use crate::{
    flux::followed::file,
    scenarios::helm::{
        charts::apply,
        instances::{policy, ready, release},
    },
};

const ADMIN: &str = "create rolebinding all --clusterrole=cluster-admin --serviceaccount";

fn config_map(namespace: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a, namespace: {namespace}}}\n")
}

pub(super) fn instance_has_only_the_rights_of_its_service_account(fleet: &Instances) {
    let hub = &fleet.hub;
    let member = &fleet.members[0];
    let child = |namespace| kustomization(namespace, "child", "team", "path: ./own");
    let files = [
        file("own/a.yaml", &config_map("team")),
        file("system/a.yaml", &config_map("kube-system")),
        file("near/a.yaml", &child("team")),
        file("far/a.yaml", &child("kogge-system")),
    ];
    fleet.repository("kogge-system", "team", &files);
    hub.create("namespace team");
    let follow = |path: &str| {
        apply(hub, &kustomization("team", "team", "team", &format!("path: ./{path}")));
    };
    apply(hub, &policy("Kustomization", "team", "clusterNames: [member1]"));
    follow("near");
    ready(
        hub,
        "team",
        "ks/team",
        "team/default may not create kustomizations.kustomize.toolkit.fluxcd.io in namespace team on cluster member1",
    );
    member.shows("get namespace team", "Active");
    member.kubectl(format!("-n team {ADMIN}=team:default")).ok();
    ready(hub, "team", "ks/child.member1", "True");
    assert_eq!(fleet.on_members("-n team configmap/a", ".kind"), ["ConfigMap", ""]);

    follow("system");
    ready(hub, "team", "ks/team", r#"User "system:serviceaccount:team:default" cannot get"#);
    member.kubectl(format!("-n kogge-system {ADMIN}=team:default")).ok();
    follow("far");
    ready(hub, "team", "ks/team", "on the hub, ServiceAccount team/default may not");

    apply(hub, &policy("HelmRelease", "escape", "clusterNames: [member1]"));
    apply(hub, &release("team", "escape", "shop", "storageNamespace: kube-system"));
    ready(hub, "team", "hr/escape", "could not read Helm's Secrets on cluster member1");

    hub.kubectl("-n team create rolebinding jane --clusterrole=cluster-admin --user=jane").ok();
    let home = "kogge.dev/instance-home=kogge-system --overwrite";
    for name in ["team", "team.member1"] {
        hub.kubectl(format!("--as=jane -n team annotate ks {name} {home}"))
            .fails("only the hub sets");
    }
}

pub(super) fn kubeconfig_reaches_a_cluster_without_plugins(fleet: &Instances) {
    let hub = &fleet.hub;
    let member = &fleet.members[1];
    fleet.repository("kogge-system", "spoke", &[file("a.yaml", &config_map("kube-public"))]);
    let secret = |namespace: &str, name: &str, kubeconfig: &str| {
        let path = fleet.running.dir().join(format!("{name}.kubeconfig"));
        fs::write(&path, kubeconfig).unwrap();
        hub.kubectl(format!(
            "-n {namespace} create secret generic {name} --from-file=value={}",
            path.display()
        ))
        .ok();
    };
    let follow = |namespace: &str, secret: &str, more: &str| {
        let spec = format!("kubeConfig: {{secretRef: {{name: {secret}}}}}, {more}");
        apply(hub, &kustomization(namespace, "spoke", "spoke", &spec));
    };
    let kubeconfig = member.kubectl("config view --minify --flatten").ok();
    secret(
        "kogge-system",
        "plugin",
        &kubeconfig.replace("  user:\n", "  user:\n    exec: {command: id}\n"),
    );
    follow("kogge-system", "plugin", "");
    ready(hub, "kogge-system", "ks/spoke", "the kubeconfig has exec, but the hub runs no plugin");

    secret("kogge-system", "spoke", &kubeconfig);
    follow("kogge-system", "spoke", "serviceAccountName: nobody");
    ready(hub, "kogge-system", "ks/spoke", r#""system:serviceaccount:kogge-system:nobody" cannot"#);
    follow("kogge-system", "spoke", "");
    ready(hub, "kogge-system", "ks/spoke", "True");
    assert_eq!(fleet.on_members("-n kube-public configmap/a", ".kind"), ["", "ConfigMap"]);
    hub.delete("-n kogge-system ks spoke");
    assert_eq!(fleet.on_members("-n kube-public configmap/a", ".kind"), [""; 2]);

    hub.create("namespace spoke");
    secret("spoke", "tenant", &kubeconfig);
    follow("spoke", "tenant", "");
    ready(hub, "spoke", "ks/spoke", "cannot be reached: 127.0.0.1:");
}
