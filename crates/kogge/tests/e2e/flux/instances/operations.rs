//! `kogge why`, checks, metrics, Alerts, the console and backups, on a hub with instances.
//!
//! The hub is a process of its own, so that it can be lost while its clusters run.

use std::{fs, path::Path};

use jiff::Timestamp;
use kogge_git::init_with;
use kogge_testkit::{Api, Hub, SOON};
use serde_json::Value;

use super::{author, kustomization};
use crate::{
    flux::notify::server::Server,
    pulled::{Member, admit_admins},
    scenarios::helm::{
        charts::{Charts, apply},
        instances::{policy, ready, release, value_override},
    },
};

const HOME: &str = "kogge-system";
const CLUSTERS: [&str; 2] = ["member1", "member2"];

#[test]
fn tools_for_operations_know_instances() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    let Some(_charts) = Charts::or_skip(&hub.api, "shop") else { return };
    let members = CLUSTERS.map(|name| {
        let member = Member::start(dir.path(), name);
        admit_admins(&member.api);
        let kubeconfig = member.api.kubeconfig.display().to_string();
        hub.api.kogge(["join", name, "--cluster-kubeconfig", &kubeconfig]).ok();
        member
    });
    let receiver = Server::start(|_| (200, "application/json", Vec::new()));
    install(&hub.api, dir.path(), &receiver.url);

    why_explains_parents_instances_and_their_objects(&hub.api);
    failure_is_reported_once_with_its_cluster(&hub.api, &receiver);
    kogge_testkit::browser::run("add-ons.mjs", Some(&hub.api.kubeconfig));

    hub.api.delete(format!("-n {HOME} hr cni"));
    hub.api.wait_gone(["-n", HOME, "get", "hr", "cni.member1"]);
    let before = versions(&members);
    let vault = dir.path().join("vault").display().to_string();
    hub.api.kogge(["backup", "create", "all", "--hub-only", "--to", &vault]).ok();
    let compared = hub.api.kogge("restore all --dry-run").ok();
    assert!(!compared.contains("Different"), "{compared}");
    lost_hub_returns(&mut hub, &vault);
    assert_eq!(versions(&members), before);
    user_restores_a_parent(&hub.api, &vault);
    assert_eq!(versions(&members), before);
}

/// `dns` works, and `cni` fails on `member2`. The parent `root` has the Kustomization `flags`.
fn install(hub: &Api, dir: &Path, receiver: &str) {
    let flags = kustomization(HOME, "flags", "repo", "path: ./flags");
    let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: flags, namespace: default}}";
    let repository = dir.join("repo");
    let files = [("root/a.yaml", &*flags), ("flags/a.yaml", map)];
    init_with(&repository, &files, "first", &author(), Timestamp::UNIX_EPOCH).unwrap();
    let mut all = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
         metadata: {{name: repo, namespace: {HOME}}}\n\
         spec: {{url: 'file://{}', interval: 1h, ref: {{branch: main}}}}\n---\n\
         apiVersion: notification.toolkit.fluxcd.io/v1beta3\nkind: Provider\n\
         metadata: {{name: hook, namespace: {HOME}}}\n\
         spec: {{type: generic, address: '{receiver}/hook'}}\n---\n\
         apiVersion: notification.toolkit.fluxcd.io/v1beta3\nkind: Alert\n\
         metadata: {{name: hook, namespace: {HOME}}}\n\
         spec: {{providerRef: {{name: hook}}, eventSources: [{{kind: HelmRelease, name: cni}}]}}\n",
        repository.display()
    );
    all += &value_override("cni", "refuse", "here", "clusterNames: [member2]");
    all += &policy("Kustomization", "root", "");
    all += &kustomization(HOME, "root", "repo", "path: ./root");
    for name in ["dns", "cni"] {
        let spec = format!(
            "releaseName: {name}, targetNamespace: kube-system, storageNamespace: kube-system, \
             install: {{disableHooks: true}}, uninstall: {{disableHooks: true}}"
        );
        all += &(policy("HelmRelease", name, "") + &release(HOME, name, "shop", &spec));
    }
    apply(hub, &all);
    ready(hub, HOME, "hr/cni", "InstanceFailed: up to date on 1 of 2 clusters");
    wait_ready(hub);
}

fn wait_ready(hub: &Api) {
    ready(hub, HOME, "hr/dns", "True ReconciliationSucceeded: 2 of 2 clusters");
    for cluster in CLUSTERS {
        ready(hub, HOME, &format!("ks/flags.{cluster}"), "True ReconciliationSucceeded");
    }
}

/// A failed release is in progress during each retry. Any run of white space counts as one space.
#[track_caller]
fn eventually_has(parts: &[&str], read: impl Fn() -> String) {
    kogge_testkit::wait_until(SOON, &format!("the output has {parts:?}"), || {
        let text = read().split_whitespace().collect::<Vec<_>>().join(" ");
        eprintln!("{text}");
        parts.iter().all(|it| text.contains(it)).then_some(())
    });
}

fn why_explains_parents_instances_and_their_objects(hub: &Api) {
    for (object, namespace, want) in [
        ("hr/dns", HOME, ["is healthy on 2 of 2 clusters", "member2 healthy, at 1.0.0"]),
        ("hr/cni", HOME, ["is unhealthy on 1 of 2 clusters", "member2 unhealthy: Helm install"]),
        ("hr/cni.member2", HOME, ["from HelmRelease kogge-system/cni placed", "refused here"]),
        ("ks/flags", HOME, ["healthy on 2 of 2", "from Kustomization kogge-system/root.member1,"]),
        ("deploy/dns", "kube-system", ["is healthy on 2 of 2", "kogge-system/dns.member2"]),
        (
            "deploy/dns.member1",
            "kube-system",
            ["on 1 of 1 cluster", "member1 healthy, 1 of 1 ready"],
        ),
        ("cm/flags", "default", ["is applied on 2 of 2", "kogge-system/flags.member1"]),
        (
            "customresourcedefinition/carts.shop.example.com",
            "default",
            ["is applied", "from HelmRelease"],
        ),
    ] {
        eventually_has(&want, || hub.why(object, namespace));
    }
    hub.kogge("why deploy/dns").fails("is not in namespace default");
    hub.kogge("why nothing/dns").fails("the hub serves no kind named nothing");
}

fn failure_is_reported_once_with_its_cluster(hub: &Api, receiver: &Server) {
    let want = ["HelmRelease kogge-system/cni.member2, on the hub", "1 error, 0 warnings"];
    eventually_has(&want, || hub.kogge("check health").out);

    let series = r#"name="cni.member2",cluster="member2",condition="Ready",status="false""#;
    hub.shows("get --raw /metrics", series);

    for (reason, cluster) in [("InstallSucceeded", "member1"), ("InstallFailed", "member2")] {
        assert_eq!(receiver.wait("POST", reason).json()["metadata"]["cluster"], cluster);
    }
    let reasons: Vec<Value> =
        receiver.requests("POST").iter().map(|it| it.json()["reason"].take()).collect();
    assert!(!reasons.contains(&"InstanceFailed".into()), "{reasons:?}");
}

/// These change with each install, upgrade or deletion on a cluster.
fn versions(members: &[Member; 2]) -> [String; 2] {
    let line = "get deployments,configmaps,secrets -A \
                -l helm.toolkit.fluxcd.io/name!=cni,name!=cni \
                --field-selector metadata.namespace!=kogge-system \
                -o custom-columns=:.kind,:.metadata.name,:.metadata.uid,:.metadata.resourceVersion";
    let found = members.each_ref().map(|it| it.api.kubectl(line).ok());
    assert!(found.iter().all(|it| it.contains("flags") && it.contains(".dns.v1")), "{found:?}");
    found
}

fn lost_hub_returns(hub: &mut Hub, vault: &str) {
    let data = hub.data();
    hub.api.kogge("identity export ../identity.json --data-dir .").ok();
    let outside = hub.api.with_kubeconfig(hub.dir().join("old"));
    fs::copy(&hub.api.kubeconfig, &outside.kubeconfig).unwrap();
    hub.process.kill().unwrap();
    fs::remove_dir_all(data).unwrap();
    let line = format!("restore --from {vault} --data-dir data --identity identity.json");
    outside.kogge(&line).ok();
    hub.restart();
    hub.api.kogge("identity recovered").ok();
    // The restored statuses are ready, so only a request proves a new run.
    let hub = &hub.api;
    for object in ["hr/dns", "ks/flags"] {
        for instance in CLUSTERS.map(|it| format!("-n {HOME} {object}.{it}")) {
            hub.annotate(&instance, "reconcile.fluxcd.io/requestedAt=back");
            let path = r#"{..lastHandledReconcileAt},{..conditions[?(@.type=="Ready")].status}"#;
            hub.shows(format!("get {instance} -o jsonpath={path}"), "back,True");
        }
    }
    wait_ready(hub);
}

/// A suspended parent leaves its releases behind. The user may write only HelmReleases, and the
/// policy returns after the parent.
fn user_restores_a_parent(hub: &Api, vault: &str) {
    hub.patch(format!("-n {HOME} hr dns"), r#"{"spec":{"suspend":true}}"#);
    hub.delete(format!("-n {HOME} hr/dns clusterpropagationpolicy/dns"));
    for cluster in CLUSTERS {
        hub.wait_gone(["-n", HOME, "get", "hr", &format!("dns.{cluster}")]);
    }
    for line in [
        "create serviceaccount ann",
        "create clusterrole releases --verb=get,list,create --resource=helmreleases,namespaces",
        "create clusterrolebinding ann --clusterrole=releases --serviceaccount=default:ann",
    ] {
        hub.kubectl(line).ok();
    }
    let ann = hub.with_kubeconfig(hub.kubeconfig.with_extension("a"));
    fs::copy(&hub.kubeconfig, &ann.kubeconfig).unwrap();
    let token = hub.kubectl("create token ann").ok();
    ann.kubectl(format!("config set-credentials ann --token={}", token.trim())).ok();
    ann.kubectl("config set-context --current --user=ann").ok();
    let report = ann.kogge(format!("restore all --from {vault} --include-resources helmreleases"));
    let report = report.ok();
    assert!(report.contains("1 created") && report.contains("2 skipped"), "{report}");
    ready(hub, HOME, "hr/dns", "False NoPolicy");
    apply(hub, &policy("HelmRelease", "dns", ""));
    wait_ready(hub);
}
