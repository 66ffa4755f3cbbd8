//! A hub that lost its disk: with its exported identity it gets its fleet back and deletes nothing.
//! Without the identity, no agent accepts it.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{Api, Hub, Process, SOON, agent, kogge, wait_until};
use serde_json::{Value, json};

use crate::pulled::{self, Member, POLICY};

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

struct Agent {
    process: Process,
    member: Member,
    data: PathBuf,
    status: String,
}

impl Agent {
    fn join(dir: &Path, hub: &Hub, name: &str) -> Self {
        let member = Member::start(dir, name);
        let port = kogge_testkit::ports::free().expect("a free port");
        let data = dir.join(name);
        let status = format!("127.0.0.1:{port}");
        let args = [hub.token(&[name]), args(&status)[1..].to_vec()].concat();
        let process = agent(&data, &member.api.kubeconfig, &args);
        Self { process, member, data, status }
    }

    fn restart(&mut self) {
        let args = args(&self.status);
        self.process = agent(&self.data, &self.member.api.kubeconfig, &args);
    }

    fn check_repair(&self) {
        let api = &self.member.api;
        api.kubectl("delete deployment web -n shop --wait=true").ok();
        api.shows(WEB, "2/2");
    }

    fn uid(&self) -> String {
        self.member.api.kubectl([&WEB[..], &["-o", "jsonpath={.metadata.uid}"]].concat()).ok()
    }

    /// Puts a label on the Cluster of `eu`, and waits until its agent has stored it.
    fn label_cluster(&self, hub: &Hub, key: &str, value: &str) {
        hub.api.kubectl(["label", "cluster", "eu", &format!("{key}={value}")]).ok();
        wait_until(SOON, "the agent stores the label", || {
            let kept = fs::read_to_string(self.data.join("remembered.json")).ok()?;
            kept.contains(value).then_some(())
        });
    }

    /// Returns whether this member has learned that a cluster was removed.
    fn knows_removed(&self, name: &str) -> bool {
        let output = kogge().args(["gossip", "--agent", &self.status]).output();
        let message = String::from_utf8(output.expect("kogge runs").stdout).unwrap_or_default();
        message.lines().any(|it| it.starts_with(name) && it.to_lowercase().contains("removed"))
    }
}

fn args(status: &str) -> Vec<String> {
    ["agent", "--gossip-address", "127.0.0.1:0", "--status-address", status]
        .map(str::to_owned)
        .into()
}

fn create_objects(hub: &Hub) {
    hub.api.apply(POLICY);
    hub.api.create("namespace shop");
    let web = ["create", "deployment", "web", "-n", "shop", "--image=nginx", "--replicas=2"];
    hub.api.kubectl(web).ok();
}

fn wait_adopted(hub: &Api, name: &str) {
    let ready = hub.shows(["get", "cluster", name], "True");
    assert!(ready.contains("Pull"), "{ready}");
    let output = hub.shows(["get", "cluster", name, "-o", "yaml"], "HubRecovering");
    assert!(output.contains("kogge recovery end") && output.contains("Adopted"), "{output}");
}

/// Applies the Cluster as the user had it. Then it no longer counts as adopted.
#[track_caller]
fn apply_cluster(hub: &Hub, name: &str) {
    let id = hub.api.get(["cluster", name, "-o", "jsonpath={.spec.id}"]);
    let cluster = json!({
        "apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": name}, "spec": {"id": id, "syncMode": "Pull", "region": "east"},
    });
    hub.api.apply(cluster.to_string());
    wait_until(SOON, "it is no longer adopted", || {
        let yaml = hub.api.get(["cluster", name, "-o", "yaml"]);
        (!yaml.contains("GoodCertificate") && yaml.contains("HubRecovering")).then_some(())
    });
}

#[track_caller]
fn export_identity(data: &Path, file: &Path) {
    let export = || {
        let mut command = kogge();
        command.args(["identity", "export"]).arg(file).arg("--data-dir").arg(data);
        command.output().expect("kogge runs")
    };
    let exported = export();
    assert!(exported.status.success(), "{}", String::from_utf8_lossy(&exported.stderr));
    let mode = fs::metadata(file).expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    assert!(!export().status.success(), "the file was overwritten");
}

/// Restores only the keys of an identity, without the id of the store.
fn restore_keys_only(data: &Path, exported: &Path) {
    let text = fs::read_to_string(exported).expect("exported");
    let identity: Value = serde_json::from_str(&text).expect("JSON");
    let field = |name: &str| identity[name].as_str().expect("text").to_owned();
    let decoded = |name: &str| STANDARD.decode(field(name)).expect("base64");
    let files = [
        ("pki/ca.crt", field("caCertificate").into_bytes()),
        ("pki/ca.key", field("caKey").into_bytes()),
        ("gossip/fleet.json", decoded("fleetKeys")),
    ];
    fs::remove_dir_all(data).expect("removed");
    for (name, content) in files {
        let path = data.join("hub").join(name);
        fs::create_dir_all(path.parent().expect("has one")).expect("made");
        fs::write(path, content).expect("written");
    }
}

/// Restores the hub's objects and ends the recovery. No workload is recreated, and the hub places
/// objects again.
fn end_recovery(hub: &Hub, eu: &Agent, us: &Agent) {
    let before = eu.uid();
    create_objects(hub);
    hub.api.create("configmap late -n shop");
    let placed = || hub.api.get("resourcebindings -A -o name");
    assert_eq!(placed(), "");
    hub.api.kogge("identity recovered").ok();
    hub.api.shows(WEB, "2/2");
    us.member.api.shows("get configmap late -n shop", "late");
    assert_eq!(eu.uid(), before);
    let again = hub.api.kogge("identity recovered");
    assert!(!again.is_success);
    wait_until(SOON, "no cluster reports a recovery", || {
        let yaml = hub.api.get("clusters -o yaml");
        (!yaml.contains("HubRecovering")).then_some(())
    });
    hub.api.delete("deployment web -n shop");
    for agent in [eu, us] {
        agent.member.api.wait_gone(WEB);
    }
}

/// Starts an agent after the end of the recovery. Its cluster keeps its objects until the user
/// removes the annotation. Then `web` is deleted, since the hub no longer has it.
fn start_late(hub: &Hub, late: &mut Agent) {
    late.restart();
    let adopted = hub.api.shows("get cluster late -o yaml", "GoodCertificate");
    assert!(adopted.contains("kogge.dev/adopted-"), "{adopted}");
    late.process.wait_log("the hub has paused until its state is confirmed", SOON);
    late.check_repair();
    hub.api.annotate("cluster late", "kogge.dev/adopted-");
    late.member.api.wait_gone(WEB);
}

/// Starts a hub with a fixed gossip port, so that members find it again.
fn hub_or_skip() -> Option<Hub> {
    let port = kogge_testkit::ports::free().expect("a free port").to_string();
    Hub::or_skip(&["--gossip-port", &port])
}

#[test]
fn restored_identity_brings_the_fleet_back() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = hub_or_skip() else { return };
    let data = hub.data();
    let names = ["eu", "us", "asia", "late"];
    let [mut eu, us, mut asia, mut late] = names.map(|it| Agent::join(dir.path(), &hub, it));
    for name in names {
        hub.api.shows(["get", "cluster", name], "True");
    }
    eu.label_cluster(&hub, "tier", "gold");
    create_objects(&hub);
    hub.api.shows(WEB, "2/2");
    for agent in [&eu, &us, &asia, &late] {
        agent.member.api.shows(WEB, "2/2");
    }

    // This cluster is removed while its agent is down. The other members remember that.
    wait_until(SOON, "asia is a member", || {
        hub.api.kogge("gossip").ok().contains("asia").then_some(())
    });
    asia.process.kill().expect("killed");
    hub.api.kogge("unjoin asia --force").ok();
    wait_until(SOON, "us learns of the removal", || us.knows_removed("asia").then_some(()));

    // This agent is down until the recovery has ended.
    late.process.kill().expect("killed");

    let file = dir.path().join("identity.json");
    export_identity(&data, &file);

    // Without its identity, no agent accepts the hub, and their logs contain the solution.
    hub.process.kill().expect("killed");
    fs::remove_dir_all(&data).expect("removed");
    hub.restart();
    eu.process.wait_log("restore its identity", SOON);
    assert!(!hub.api.get("clusters").contains("eu"));
    eu.check_repair();

    // The keys alone are not enough either, and the hub accepts no agent.
    hub.process.kill().expect("killed");
    restore_keys_only(&data, &file);
    hub.restart();
    hub.process.wait_log("an agent was refused: the certificate of", SOON);
    eu.process.wait_log("which has the same keys and another store", SOON);
    assert!(!hub.api.get("clusters").contains("eu"));
    eu.check_repair();
    let before = eu.uid();

    // With the whole identity, the hub gets its fleet back. A restart does not end the recovery.
    hub.process.kill().expect("killed");
    fs::remove_dir_all(&data).expect("removed");
    hub.setup.args.extend(["--identity".to_owned(), file.display().to_string()]);
    hub.restart();
    for name in ["eu", "us"] {
        wait_adopted(&hub.api, name);
    }
    hub.api.shows("get events", "Adopted");
    let labels = ["get", "cluster", "eu", "-o", "jsonpath={.metadata.labels}"];
    assert_eq!(hub.api.kubectl(labels).ok(), r#"{"tier":"gold"}"#);
    assert!(hub.api.kogge("gossip").ok().contains("RECOVERING"));
    hub.process.kill().expect("killed");
    hub.setup.args.truncate(2);
    hub.restart();
    for name in ["eu", "us"] {
        wait_adopted(&hub.api, name);
    }
    apply_cluster(&hub, "us");
    assert_eq!(eu.uid(), before);
    eu.process.kill().expect("killed");
    let api = &eu.member.api;
    api.kubectl("delete deployment web -n shop --wait=true").ok();
    eu.restart();
    eu.process.wait_log("the hub has paused until its state is confirmed", SOON);
    eu.member.api.shows(WEB, "2/2");

    // The agent of the removed cluster learns that from the other members.
    asia.restart();
    let ended = asia.process.wait_exit(SOON).expect("waited");
    assert!(ended.is_some_and(|it| it.success()), "{}", asia.process.log_tail(20));
    asia.member.api.shows(WEB, "2/2");

    end_recovery(&hub, &eu, &us);
    start_late(&hub, &mut late);
}

/// The only member that knows of the removal is down at first. So the hub accepts the cluster
/// again, and receives its fence later.
#[test]
fn removed_cluster_is_released_again_after_a_restore() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = hub_or_skip() else { return };
    let [eu, mut asia] = ["eu", "asia"].map(|it| Agent::join(dir.path(), &hub, it));
    for name in ["eu", "asia"] {
        hub.api.shows(["get", "cluster", name], "True");
    }
    wait_until(SOON, "asia is a member", || {
        hub.api.kogge("gossip").ok().contains("asia").then_some(())
    });
    asia.process.kill().expect("killed");
    hub.api.kogge("unjoin asia").ok();
    wait_until(SOON, "eu learns of the removal", || eu.knows_removed("asia").then_some(()));
    eu.process.signal("STOP").expect("stopped");

    let data = hub.data();
    let file = dir.path().join("identity.json");
    export_identity(&data, &file);
    hub.process.kill().expect("killed");
    fs::remove_dir_all(&data).expect("removed");
    hub.setup.args.extend(["--identity".to_owned(), file.display().to_string()]);
    hub.restart();
    asia.restart();
    wait_adopted(&hub.api, "asia");

    eu.process.signal("CONT").expect("continued");
    hub.api.wait_gone(["get", "cluster", "asia"]);
    let ended = asia.process.wait_exit(SOON).expect("waited");
    assert!(ended.is_some_and(|it| it.success()), "{}", asia.process.log_tail(20));
    wait_adopted(&hub.api, "eu");
}

/// Copies a hub's directory, as a backup does.
fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").arg(from).arg(to).status();
    assert!(copied.is_ok_and(|it| it.success()));
}

#[test]
fn older_store_starts_a_recovery() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = hub_or_skip() else { return };
    let data = hub.data();
    let old = dir.path().join("old");
    let eu = Agent::join(dir.path(), &hub, "eu");
    hub.api.apply(POLICY);
    hub.api.create("namespace shop");
    hub.api.shows("get cluster eu", "True");
    hub.process.kill().expect("killed");
    copy(&data, &old);
    hub.restart();
    let create = ["create", "deployment", "web", "-n", "shop", "--image=nginx", "--replicas=2"];
    hub.api.kubectl(create).ok();
    eu.member.api.shows(WEB, "2/2");
    let before = eu.uid();
    wait_until(SOON, "eu has stored the hub's position", || {
        let kept = fs::read_to_string(eu.data.join("remembered.json")).ok()?;
        kept.contains("\"0-").then_some(())
    });

    hub.process.kill().expect("killed");
    fs::remove_dir_all(&data).expect("removed");
    copy(&old, &data);
    hub.restart();
    let message = hub.api.shows("get cluster eu -o yaml", "HubRecovering");
    assert!(message.contains("the hub has an older state than cluster eu remembers"), "{message}");
    assert!(hub.api.kubectl(WEB).result().is_err(), "the older store lacks it");
    // A restart does not end the recovery.
    hub.process.kill().expect("killed");
    hub.restart();
    assert!(hub.api.kogge("gossip").ok().contains("RECOVERING"));
    assert_eq!(eu.uid(), before);

    // The hub reads the cluster of a dialling agent with the caller's rights.
    let dry_run = || hub.api.kogge("identity recovered --dry-run");
    wait_until(SOON, "the list is refused", || {
        dry_run().out.contains("need the right").then_some(())
    });
    pulled::admit_admins(&eu.member.api);
    let listed = dry_run().ok();
    assert!(listed.contains("- delete deployment.apps/web -n shop"), "{listed}");

    hub.api.kubectl(create).ok();
    hub.api.kogge("identity recovered").ok();
    hub.api.shows(WEB, "2/2");
    assert_eq!(eu.uid(), before);
    hub.api.delete("deployment web -n shop");
    eu.member.api.wait_gone(WEB);
}

/// Reads the output of `kogge identity keys` and `rotate`: the id of each key, and whether it
/// signs.
fn keys(output: &str) -> Vec<(String, bool)> {
    let lines = output.lines().skip(1).map(|it| it.split_whitespace().collect::<Vec<_>>());
    let keys = lines.filter(|it| it.len() == 4 || it.ends_with(&["no", "limit"]));
    keys.map(|it| (it[0].to_owned(), it[1] == "yes")).collect()
}

/// Sets a time of a key to now, as if that time had come.
fn pass_time(hub: &mut Hub, data: &Path, key: usize, field: &str) {
    hub.process.kill().expect("killed");
    let file = data.join("hub/gossip/fleet.json");
    let mut keys: Value = serde_json::from_slice(&fs::read(&file).expect("there")).expect("JSON");
    assert!(keys[key][field].is_string(), "{field}");
    keys[key][field] = pulled::now().to_string().into();
    fs::write(&file, keys.to_string()).expect("written");
    hub.restart();
}

/// Lets an agent renew its certificate, as it does every 16 hours. Returns the number of keys that
/// it trusts afterwards.
fn renew_certificate(agent: &mut Agent) -> usize {
    let file = agent.data.join("gossip/member.json");
    let read =
        || -> Value { serde_json::from_slice(&fs::read(&file).expect("there")).expect("JSON") };
    agent.process.kill().expect("killed");
    let mut member = read();
    member["admitted"] = "2020-01-01T00:00:00Z".into();
    fs::write(&file, member.to_string()).expect("written");
    agent.restart();
    wait_until(SOON, "it has renewed its certificate", || {
        let member = read();
        let is_new = member["admitted"] != "2020-01-01T00:00:00Z";
        is_new
            .then(|| member["admission"]["issued"]["trust"]["keys"].as_array().map_or(0, Vec::len))
    })
}

/// Waits until the hub has direct contact with these members.
fn wait_contact(hub: &Hub, names: &[&str]) {
    wait_until(SOON, "the hub has contact with the members", || {
        let output = hub.api.kogge("gossip").ok();
        let has_contact = |name: &&str| {
            let line = output.lines().find(|it| it.starts_with(*name)).unwrap_or_default();
            line.to_lowercase().contains("alive") && line.contains(" ago")
        };
        names.iter().all(has_contact).then_some(())
    });
}

#[test]
fn signing_key_is_rotated_while_the_fleet_runs() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = hub_or_skip() else { return };
    let data = hub.data();
    let [mut eu, mut us] = ["eu", "us"].map(|it| Agent::join(dir.path(), &hub, it));
    wait_contact(&hub, &["eu", "us"]);
    let first = keys(&hub.api.kogge("identity keys").ok());
    assert!(first.len() == 1 && first[0].1, "{first:?}");

    let output = hub.api.kogge("identity rotate").ok();
    assert!(output.contains("kogge identity export"), "{output}");
    let both = keys(&output);
    assert!(both.len() == 2 && both[0] == first[0] && !both[1].1, "{both:?}");
    let again = hub.api.kogge("identity rotate");
    let why = again.err;
    assert!(!again.is_success && why.contains("is being rotated already, until"), "{why}");
    assert_eq!((renew_certificate(&mut eu), renew_certificate(&mut us)), (2, 2));
    wait_contact(&hub, &["eu", "us"]);

    // After eight days the new key signs. Members that have not renewed yet are still accepted.
    pass_time(&mut hub, &data, 1, "signsFrom");
    let signing = keys(&hub.api.kogge("identity keys").ok());
    assert_eq!(signing, [(both[0].0.clone(), false), (both[1].0.clone(), true)]);
    wait_contact(&hub, &["eu", "us"]);
    assert_eq!(renew_certificate(&mut eu), 2);
    wait_contact(&hub, &["eu", "us"]);
    assert_eq!(renew_certificate(&mut us), 2);

    // When the last certificate of the old key has expired, the key is removed everywhere.
    pass_time(&mut hub, &data, 0, "trustedUntil");
    assert_eq!(keys(&hub.api.kogge("identity keys").ok()), [signing[1].clone()]);
    wait_contact(&hub, &["eu", "us"]);
    assert_eq!((renew_certificate(&mut eu), renew_certificate(&mut us)), (1, 1));
    wait_contact(&hub, &["eu", "us"]);
}
