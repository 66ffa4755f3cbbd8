//! An encrypted fleet backup and its key are all that is left of the hub and of one cluster.

use std::{fs, process::Command};

use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{
    Api, Process, SOON,
    manifests::{NAMESPACE, deployment, policy},
    process::Leash,
    wait_until,
};
use serde_json::Value;

use super::{Installation, RESTORE, WEB};
use crate::pulled::{self, Member};

/// The kind `Coupon` is stored in a version that is not its preferred one.
const OBJECTS: &str = "---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {password: hunter2}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: robot, namespace: shop}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {ports: [{port: 80}]}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: leaving, namespace: kogge-system, finalizers: [example.com/hold]}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: coupons.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Coupon, plural: coupons}
  versions:
  - {name: v1beta1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
  - {name: v1, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: shop, namespace: kogge-system}
spec: {interval: 1h, prune: true, sourceRef: {kind: GitRepository, name: shop}}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: shop, namespace: kogge-system}
spec: {interval: 1h, url: 'file://REPOSITORY', ref: {branch: main}}
";

const COUPON: &str =
    "{apiVersion: example.com/v1, kind: Coupon, metadata: {name: tea, namespace: shop}}";

#[test]
fn encrypted_backup_brings_the_fleet_back() {
    let Some(mut fleet) = Installation::or_skip() else { return };
    let asia = Member::start(fleet.dir.path(), "asia");
    fleet.ok("join asia --cluster-kubeconfig asia.kubeconfig");
    let token = deploy(&fleet, &asia.api);
    let recipient = fleet.ok("backup location keygen key.txt");
    let recipient = recipient.split_whitespace().find(|it| it.starts_with("age1")).unwrap();
    fleet.ok(&format!("backup create nightly --to vault --recipient {recipient}"));
    fleet.place("late");
    let news = commit_news(&fleet);
    let objects = hub_objects(&fleet.hub.api);
    let versions = fleet.versions();
    let last_revision = revision(&fleet.hub.api, "configmap/late");

    let admin = fleet.lose_hub();
    drop(asia);
    let restore = format!("{RESTORE} --key-file key.txt");
    check_guards(&fleet, &restore);
    kill_restore(&fleet, &restore);
    let report = fleet.ok(&restore);
    assert!(report.contains("asia, eu, us") && !report.contains("Warning"), "{report}");
    assert!(report.contains(&format!("--gossip-port={}", fleet.hub.setup.args[1])), "{report}");
    fleet.refuses(&restore, "has a hub already");
    let store = fs::read(fleet.path("hub-data/hub/store/store.redb")).unwrap();
    assert!(!store.windows(12).any(|it| it == b"aHVudGVyMg=="), "Secrets are encrypted");

    fleet.hub.restart();
    fleet.hub.process.wait_log("RECOVERING: the hub was restored from backup nightly", SOON);
    // The hub has to fetch the commit that is newer than the backup.
    admin.shows("get kustomization shop -n kogge-system -o yaml", "shop_news");
    assert_eq!(hub_objects(&admin), objects);
    assert!(revision(&admin, "secret/db") > last_revision);
    assert_eq!(user_of(&admin, &token), "system:serviceaccount:shop:robot");
    fleet.agent.wait_log("the hub has paused until its state is confirmed", SOON);
    for suffix in [".us ", ".eu "] {
        admin.shows("get pods -n shop", suffix);
    }
    admin.shows("get backup.velero.io nightly -n kogge-system -o yaml", "Completed");
    let asia = Member::start(fleet.dir.path(), "asia");
    fleet.ok("unjoin asia --force");
    fleet.ok("join asia --cluster-kubeconfig asia.kubeconfig");
    end_recovery(&fleet);
    assert_eq!(hub_objects(&admin), objects);
    assert_eq!(fleet.versions(), versions);
    assert_eq!(fleet.clusters().map(|it| revision(it, "configmap/news")), news);
    restore_cluster(&fleet, &report, &asia.api);
}

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

/// Adds a ConfigMap to Git. Returns its revisions on the clusters.
fn commit_news(fleet: &Installation) -> [u64; 2] {
    let hub = &fleet.hub.api;
    let repository = fleet.path("repository");
    let news = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: news, namespace: shop}\n";
    fs::write(repository.join("news.yaml"), news).unwrap();
    commit_all(&repository, "news", &author(), pulled::now()).unwrap();
    let request = "reconcile.fluxcd.io/requestedAt=now";
    hub.kubectl(["annotate", "gitrepository", "shop", "-n", "kogge-system", request]).ok();
    hub.shows("get kustomization shop -n kogge-system -o yaml", "shop_news");
    fleet.clusters().map(|it| {
        it.shows("get configmap news -n shop", "news");
        revision(it, "configmap/news")
    })
}

/// Creates the shop on the hub, and a till on `asia` without the hub. Returns the robot's token.
fn deploy(fleet: &Installation, asia: &Api) -> String {
    let hub = &fleet.hub.api;
    let repository = fleet.path("repository");
    let web = deployment("web", 2);
    init_with(&repository, &[("web.yaml", &web)], "first", &author(), pulled::now()).unwrap();
    let objects = OBJECTS.replace("REPOSITORY", repository.to_str().unwrap());
    let api = deployment("api", 3);
    let divided = policy("api").on(&["eu", "us"]).divided();
    fleet.hub.api.apply(format!("{NAMESPACE}{divided}{api}{objects}"));
    hub.delete("configmap leaving -n kogge-system --wait=false");
    hub.kubectl("wait crd/coupons.example.com --for=condition=Established").ok();
    fleet.hub.api.apply(format!("---\n{COUPON}"));
    for cluster in [hub, asia, &fleet.us.api, &fleet.eu.api] {
        cluster.shows(WEB, "2/2");
    }
    hub.shows("get deployment api -n shop", "3/3");
    hub.shows("get kustomization shop -n kogge-system", "True");
    asia.kubectl("create deployment till -n shop --image=till").ok();
    hub.kubectl("create token robot -n shop").ok()
}

/// Returns the hub's objects, without the statuses that follow the clusters.
fn hub_objects(hub: &Api) -> Vec<Value> {
    let list = |args: &[&str]| -> Vec<Value> {
        let all =
            hub.kubectl([&["get", "-o", "json", "--show-managed-fields"], args].concat()).ok();
        serde_json::from_str::<Value>(&all).unwrap()["items"].as_array().unwrap().clone()
    };
    let kinds =
        "deployments,services,secrets,serviceaccounts,coupons,propagationpolicies,resourcebindings";
    let own =
        ["configmap/leaving", "kustomization/shop", "secret/cluster-us", "-n", "kogge-system"];
    let revisions = ["replicasets", "-n", "shop", "-l", "!kogge.dev/cluster"];
    let mut all = [list(&[kinds, "-n", "shop"]), list(&own), list(&revisions)].concat();
    // The bindings of ConfigMaps are newer than the backup. That of the Coupon grows whenever a
    // cluster reports the new kind.
    for kind in ["ConfigMap", "Coupon"] {
        all.retain(|it| it["spec"]["resource"]["kind"] != kind);
    }
    for object in &mut all {
        object["status"] = object["status"]["inventory"].take();
        object["metadata"]["resourceVersion"].take();
        // An object with only a name has no managers.
        if let Some(managers) = object["metadata"]["managedFields"].as_array_mut() {
            managers.retain(|it| it["subresource"] != "status");
        }
    }
    all
}

fn revision(hub: &Api, object: &str) -> u64 {
    let path = "jsonpath={.metadata.resourceVersion}";
    hub.get([object, "-n", "shop", "-o", path]).parse().unwrap()
}

fn user_of(admin: &Api, token: &str) -> String {
    admin.kubectl(["config", "set-credentials", "robot", "--token", token.trim()]).ok();
    admin.kubectl("auth whoami --user=robot -o jsonpath={.status.userInfo.username}").ok()
}

/// Neither a refused restore nor a dry run creates the data directory.
fn check_guards(fleet: &Installation, restore: &str) {
    fleet.refuses(RESTORE, "is encrypted; set its private key with --key-file");
    fleet.ok("backup location keygen other.txt");
    fleet.refuses(&format!("{RESTORE} --key-file other.txt"), "could not decrypt");
    fleet.refuses(&format!("{restore} nightly.eu"), "the hub's objects are in nightly");
    fleet.refuses(&format!("{restore} --include-namespaces shop"), "cannot be used with");
    fleet.refuses("restore nightly.eu --cluster us --new-identity", "cannot be used with");
    let report = fleet.ok(&format!("{restore} --dry-run"));
    assert!(report.starts_with("Would restore") && report.contains("nightly"), "{report}");
    assert!(!fleet.path("hub-data").exists());
}

/// Kills a restore that has begun to write. A pipe in the place of the store's keys holds it there.
fn kill_restore(fleet: &Installation, restore: &str) {
    assert!(Command::new("mkfifo").arg(fleet.path("pipe")).status().unwrap().success());
    let command = fleet.command(&format!("{restore} --encryption-provider-config pipe"));
    let log = fleet.path("restore.log");
    let mut process = Process::spawn("restore", command, &log, Leash::Watchdog).unwrap();
    let staged = fleet.path("hub-data/restore.part/hub");
    wait_until(SOON, "the restore has begun to write", || staged.exists().then_some(()));
    assert!(!process.kill().unwrap().success());
    fleet.refuses("hub --port 0 --data-dir hub-data", "run kogge restore again");
    assert!(!fleet.path("hub-data/hub").exists());
}

/// The object that is newer than the backup stays until an administrator confirms.
fn end_recovery(fleet: &Installation) {
    let late = ["get", "configmap", "late", "-n", "shop"];
    assert!(fleet.hub.api.kubectl(late).result().is_err());
    for cluster in fleet.clusters() {
        cluster.kubectl(late).ok();
    }
    fleet.ok("identity recovered");
    for cluster in fleet.clusters() {
        cluster.wait_gone(late);
    }
    fleet.place("later");
}

/// Runs the command that the report prints. The hub places its own objects on the new cluster.
fn restore_cluster(fleet: &Installation, report: &str, asia: &Api) {
    let line = report.lines().find_map(|it| it.trim().strip_prefix("kogge restore ")).unwrap();
    let line = line.replace("CLUSTER", "asia").replace("FILE", "asia.kubeconfig").replace('\'', "");
    fleet.ok(&format!("restore {line}"));
    asia.shows("get deployment till -n shop", "1/1");
    asia.shows(WEB, "2/2");
    let restored =
        ["get", "deployments,pods", "-n", "shop", "-l", "velero.io/restore-name", "-o", "name"];
    assert_eq!(asia.kubectl(restored).ok(), "deployment.apps/till\n");
}
