//! Backups and restores of a real cluster, and their exchange with the real Velero.

use std::fs;

use kogge_testkit::{
    Api, Hub, TempDir,
    kube::{self, Cluster, Options},
    s3::{self, Moto},
    velero::Velero,
};
use serde_json::Value;

use crate::{
    scenarios::sets,
    support::path,
    velero::{FILES, Shop, State, assert_same},
};

const LOCATION: &str = "backupstoragelocation/default";

/// A hub with the real cluster `eu-1`, which runs the application.
struct Setup {
    fleet: Hub,
    shop: Shop,
    original: State,
    cluster: Cluster,
    dir: TempDir,
}

impl Setup {
    fn or_skip() -> Option<Self> {
        let binary = kube::or_skip()?;
        let dir = TempDir::new().unwrap();
        let fleet = Hub::or_skip(&[])?;
        let cluster = Cluster::start(&binary, &Options::named("eu-1").with_scheduler()).unwrap();
        let shop = Shop(Api::or_skip(cluster.kubeconfig().to_owned())?);
        shop.install();
        fleet.join("eu-1", cluster.kubeconfig());
        fleet.api.shows("get cluster eu-1", "True");
        fleet.api.kogge("backup grant --restore").ok();
        let original = shop.state("shop");
        assert_eq!(original.len(), 22, "{:?}", original.keys());
        Some(Self { fleet, shop, original, cluster, dir })
    }

    fn back_up(&self, name: &str, flags: &[&str]) {
        self.fleet.api.kogge([&["backup", "create", name, "--cluster=eu-1"], flags].concat()).ok();
    }

    /// Deletes the application, and returns its state after a restore by kogge.
    #[track_caller]
    fn restored(&self, backup: &str, namespace: &str) -> State {
        self.shop.delete();
        let mapping = format!("--namespace-mappings=shop:{namespace}");
        self.fleet.api.kogge(["restore", backup, "--cluster=eu-1", &mapping]).ok();
        self.shop.state(namespace)
    }

    #[track_caller]
    fn restored_by_velero(&self, velero: &Velero, backup: &str, namespace: &str) -> State {
        self.shop.delete();
        let name = format!("{backup}-to-{namespace}");
        let mapping = format!("--namespace-mappings=shop:{namespace}");
        velero.ok(&["restore", "create", &name, "--from-backup", backup, &mapping, "--wait"]);
        let phase = self
            .shop
            .0
            .kubectl(["get", "restore", &name, "-n=velero", "-o=jsonpath={..phase}"])
            .ok();
        assert_eq!(phase, "Completed", "{}", describe(velero, "restore", &name));
        self.shop.state(namespace)
    }

    fn wait_for_sync(&self, backup: &str) {
        let get = ["get", "backup", backup, "-n", "kogge-system", "-o", "yaml"];
        self.fleet.api.shows(get, "phase: Completed");
    }
}

#[test]
fn real_cluster_is_restored_from_own_and_from_veleros_backups() {
    let Some(it) = Setup::or_skip() else { return };
    it.back_up("whole", &["--to", path(&it.dir.path().join("backups"))]);
    it.fleet.api.kogge("backup verify whole").ok();
    it.fleet.api.kogge("backup drill whole").ok();
    upgrade_plan_counts_the_backup(&it.fleet);
    assert_same(&it.original, &it.restored("whole", "shop"));
    let excluded = it.shop.0.kubectl("get configmap left-out -n shop").result();
    assert!(excluded.unwrap_err().contains("NotFound"));
    copy_lacks_only_the_service_with_a_taken_port(&it);

    let bucket = format!("{FILES}/bucket");
    it.fleet
        .api
        .kogge(["backup", "location", "add", "velero", &bucket, "--access-mode=ReadOnly"])
        .ok();
    it.wait_for_sync("shop");
    it.fleet.api.kogge("backup verify shop").ok();
    assert_same(&it.original, &it.restored("shop", "shop"));
}

#[test]
fn real_controllers_adopt_restored_revisions() {
    let Some(it) = Setup::or_skip() else { return };
    let _nodes = it.cluster.sim_nodes(&["--nodes=2"]);
    it.shop.0.shows("get nodes", " Ready");
    sets::install(&it.shop.0);
    it.back_up(
        "sets",
        &["--include-namespaces=sets", "--to", path(&it.dir.path().join("backups"))],
    );
    it.fleet.api.kogge("backup drill sets").ok();
    it.fleet.api.kogge("restore sets --namespace-mappings=sets:copy").ok();
    sets::check_restored(&it.shop.0, "copy");
}

fn upgrade_plan_counts_the_backup(fleet: &Hub) {
    let plan = fleet.api.kogge("upgrade plan --to=1.38").out;
    assert!(plan.contains("eu-1: 1.37 to 1.38") && !plan.contains("(backup)"), "{plan}");
}

fn copy_lacks_only_the_service_with_a_taken_port(it: &Setup) {
    let copy = ["restore", "whole", "--include-namespaces=shop", "--namespace-mappings=shop:copy"];
    let output = it.fleet.api.kogge(copy);
    let text = output.out + &output.err;
    assert!(!output.is_success && text.contains("port is already allocated"), "{text}");
    let kinds = "services,secrets,rolebindings,deployments,jobs,pvc,widgets";
    let [original, copied] = ["shop", "copy"].map(|name| it.shop.names(&[kinds, "-n", name]));
    assert_eq!(original.difference(&copied).collect::<Vec<_>>(), ["Service/web"]);
    assert_same(&it.original, &it.shop.state("shop"));
}

#[test]
fn kogge_and_velero_restore_each_others_backups_alike() {
    let Some(_) = kogge_testkit::velero::or_skip() else { return };
    let (Some(it), Some(moto)) = (Setup::or_skip(), Moto::start_or_skip()) else { return };
    let mut velero = share_a_bucket(&it, &moto);
    it.back_up("ours", &["--include-namespaces=shop"]);
    velero.start();
    velero.ok(&["backup", "create", "theirs", "--include-namespaces=shop", "--wait"]);
    it.shop.0.shows("get backup ours -n velero -o yaml", "phase: Completed");
    assert_eq!(saved(&velero, "theirs"), saved(&velero, "ours"));
    assert!(velero.ok(&["backup", "logs", "ours"]).contains("level=info"));
    let described = describe(&velero, "backup", "ours");
    assert!(!described.contains("<error"), "{described}");
    it.wait_for_sync("theirs");

    assert_same(&it.original, &it.restored_by_velero(&velero, "ours", "shop"));
    assert_same(&it.original, &it.restored("theirs", "shop"));
    let by_velero = it.restored_by_velero(&velero, "theirs", "copy");
    assert_same(&by_velero, &it.restored("theirs", "copy"));

    velero.ok(&["backup", "delete", "ours", "--confirm"]);
    it.shop.0.wait_gone(["get", "backup", "ours", "-n", "velero"]);
    assert!(!moto.keys("shared").iter().any(|it| it.starts_with("backups/ours/")));
}

/// Installs Velero, and gives it the same location as the hub.
fn share_a_bucket(it: &Setup, moto: &Moto) -> Velero {
    moto.create_bucket("shared");
    it.shop.0.kubectl("create namespace velero").ok();
    // A restore of Velero reads the image of its own Deployment.
    it.shop.0.kubectl("create deploy velero -n=velero --image=velero --replicas=0").ok();
    let velero = Velero::install(it.cluster.kubeconfig(), it.dir.path());
    let config = format!("--config=region=us-east-1,s3ForcePathStyle=true,s3Url={}", moto.url());
    let flags = ["--provider=aws", "--bucket=shared", "--default", &config];
    velero.ok(&[&["backup-location", "create", "default"], &flags[..]].concat());
    // Without this status, Velero's first sync would leave the location out.
    let available = r#"-p={"status": {"phase": "Available"}}"#;
    it.shop.0.kubectl(["patch", LOCATION, "-n", "velero", "--type=merge", available]).ok();

    let credentials = it.dir.path().join("aws");
    fs::write(&credentials, s3::CREDENTIALS).unwrap();
    let flags = ["--s3-url", &moto.url(), "--credentials-file", path(&credentials)];
    let add = ["backup", "location", "add", "default", "s3://shared", "--region=us-east-1"];
    it.fleet.api.kogge([&add[..], &flags].concat()).ok();
    let sooner = r#"-p={"spec": {"backupSyncPeriod": "1s"}}"#;
    it.fleet.api.kubectl(["patch", LOCATION, "-n", "kogge-system", "--type=merge", sooner]).ok();
    velero
}

fn describe(velero: &Velero, kind: &str, name: &str) -> String {
    velero.ok(&[kind, "describe", name, "--details"])
}

/// Returns the objects of a backup as Velero lists them. Events come at any time.
fn saved(velero: &Velero, backup: &str) -> Value {
    let described = velero.ok(&["backup", "describe", backup, "--details", "-o", "json"]);
    let mut described: Value = serde_json::from_str(&described).unwrap();
    let mut list = described["status"]["resourceList"].take();
    list.as_object_mut().unwrap().remove("v1/Event").unwrap();
    list
}
