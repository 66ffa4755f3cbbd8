//! Gossip between members, with and without the hub.

use std::path::Path;

use kogge_model::yaml::{self, Reading};
use kogge_testkit::{Hub, Process, SOON, kogge, process::Leash, wait_until};
use serde_json::Value;

use crate::pulled::Member;

/// An agent with a status address of its own.
struct Agent {
    process: Process,
    status: String,
}

impl Agent {
    fn start(dir: &Path, hub: &Hub, member: &Member, name: &str) -> Self {
        let port = kogge_testkit::ports::free().expect("a free port");
        let status = format!("127.0.0.1:{port}");
        let mut args = hub.token(&[name]);
        args.extend(["--status-address", &status].map(str::to_owned));
        let process = kogge_testkit::agent(&dir.join(name), &member.api.kubeconfig, &args);
        Self { process, status }
    }

    /// Returns the fleet as this agent sees it, without the hub.
    fn view(&self) -> Value {
        let output = kogge().args(["gossip", "--agent", &self.status, "-o", "json"]).output();
        let output = output.expect("kogge runs");
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }
}

/// Returns the state of a member. The name `hub` stands for the hub.
fn state(view: &Value, name: &str) -> String {
    let is_it = |it: &&Value| it["name"] == name || name == "hub" && it["hub"] == true;
    let members = view["members"].as_array();
    let found = members.and_then(|it| it.iter().find(is_it));
    found.and_then(|it| it["state"].as_str()).unwrap_or("unknown").to_owned()
}

#[track_caller]
fn wait_states(view: impl Fn() -> Value, wanted: &[(&str, &str)]) {
    wait_until(SOON, &format!("{wanted:?} is seen"), || {
        let view = view();
        wanted.iter().all(|(name, want)| state(&view, name) == *want).then_some(())
    });
}

/// Waits until the members have found out that others can connect to all of them.
#[track_caller]
fn wait_all_dialable(view: impl Fn() -> Value) {
    wait_until(SOON, "others can connect to all members", || {
        view()["members"].as_array()?.iter().all(|it| it["dialable"] == true).then_some(())
    });
}

fn view_of(hub: &Hub) -> Value {
    serde_json::from_str(&hub.api.kogge("gossip -o json").ok()).expect("JSON")
}

#[test]
fn members_gossip_without_their_hub() {
    let dir = tempfile::tempdir().expect("temp dir");
    let mut hub = Hub::start(&[]);
    let names = ["eu", "us", "asia"];
    let members = names.map(|it| Member::start(dir.path(), it));
    let agent = |at: usize| Agent::start(dir.path(), &hub, &members[at], names[at]);
    let mut eu = agent(0);
    let us = agent(1);
    let asia = agent(2);
    let all = [("hub", "Alive"), ("eu", "Alive"), ("us", "Alive"), ("asia", "Alive")];
    wait_states(|| view_of(&hub), &all);
    wait_states(|| us.view(), &all);
    wait_all_dialable(|| us.view());
    let as_asia = hub.api.kogge("gossip --from asia -o json").ok();
    let as_asia: Value = serde_json::from_str(&as_asia).expect("JSON");
    assert_eq!(as_asia["from"], "asia");
    let nobody = hub.api.kogge("gossip --from nobody");
    assert!(!nobody.is_success);

    // Without the hub, the members still detect the death of another one.
    hub.process.kill().expect("killed");
    wait_states(|| us.view(), &[("hub", "Dead"), ("eu", "Alive"), ("asia", "Alive")]);
    eu.process.kill().expect("killed");
    wait_states(|| us.view(), &[("eu", "Dead"), ("asia", "Alive")]);
    wait_states(|| asia.view(), &[("eu", "Dead"), ("us", "Alive")]);

    // After its restart, the hub learns of the death and reacts to it.
    hub.restart();
    wait_states(|| view_of(&hub), &[("eu", "Dead"), ("us", "Alive"), ("asia", "Alive")]);
    let dead = "jsonpath={.status.conditions[?(@.type==\"Dead\")].status}";
    hub.api.shows(["get", "cluster", "eu", "-o", dead], "True");
    let path = "jsonpath={range .items[*]}{.reason} {.involvedObject.name},{end}";
    hub.api.shows(["get", "events", "-A", "-o", path], "ClusterDead eu,");

    // A cluster that leaves the fleet is removed from gossip.
    hub.api.kogge("unjoin asia").ok();
    wait_states(|| us.view(), &[("asia", "Removed"), ("hub", "Alive")]);
}

/// The kind ServiceExport of the multicluster SIG, shortened.
const EXPORTS: &str = r#"{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
"metadata": {"name": "serviceexports.multicluster.x-k8s.io"},
"spec": {"group": "multicluster.x-k8s.io", "scope": "Namespaced",
    "names": {"kind": "ServiceExport", "plural": "serviceexports"},
    "versions": [{"name": "v1alpha1", "served": true, "storage": true, "schema": {"openAPIV3Schema":
        {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}"#;

const EXPORT: &str = r#"{"apiVersion": "multicluster.x-k8s.io/v1alpha1", "kind": "ServiceExport",
"metadata": {"name": "web", "namespace": "default"}}"#;

#[test]
fn gossip_reports_exports_and_stopped_agents() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let members = ["eu", "us"].map(|it| Member::start(dir.path(), it));
    let apply = |file: &str, text: &str| {
        let path = dir.path().join(file);
        std::fs::write(&path, text).expect("written");
        // The server needs a moment to serve a new kind.
        members[0].api.shows(["apply", "-f", path.to_str().expect("UTF-8")], "created");
    };
    apply("exports.json", EXPORTS);
    apply("web.json", EXPORT);
    let mut eu = Agent::start(dir.path(), &hub, &members[0], "eu");
    let us = Agent::start(dir.path(), &hub, &members[1], "us");
    wait_until(SOON, "us learns of the export", || {
        let view = us.view();
        let exported =
            view["members"].as_array()?.iter().map(|it| &it["exportedServices"]["names"]);
        exported.into_iter().find(|it| it[0] == "default/web").map(drop)
    });
    let wide = hub.api.kogge("gossip -o wide").ok();
    assert!(line(&wide, "eu ").contains(" default/web "), "{wide}");

    eu.process.signal("TERM").expect("signalled");
    wait_states(|| us.view(), &[("eu", "Left"), ("hub", "Alive")]);
    assert!(eu.process.wait_exit(SOON).expect("waited").expect("it ends").success());
    let silent = ["get", "cluster", "eu", "-o", "yaml"];
    hub.api.shows(silent, "AgentSilent");
    // The taint follows the condition.
    let tainted = hub.api.shows(silent, "effect: NoSchedule");
    assert!(!tainted.contains("NoExecute"), "nothing has to leave it");
}

/// Returns the first line that starts with `begin`.
#[track_caller]
fn line<'a>(text: &'a str, begin: &str) -> &'a str {
    let found = text.lines().find(|it| it.starts_with(begin));
    found.unwrap_or_else(|| panic!("{begin:?} begins no line of\n{text}"))
}

#[test]
fn watch_continues_after_a_restart_of_the_hub() {
    let dir = tempfile::tempdir().expect("temp dir");
    let mut hub = Hub::start(&[]);
    let member = Member::start(dir.path(), "eu");
    let _eu = Agent::start(dir.path(), &hub, &member, "eu");
    wait_states(|| view_of(&hub), &[("hub", "Alive"), ("eu", "Alive")]);
    wait_all_dialable(|| view_of(&hub));
    check_formats(&hub);

    let mut command = kogge();
    command.args(["gossip", "--watch", "--kubeconfig"]).arg(&hub.api.kubeconfig);
    let log = dir.path().join("watch.log");
    let mut watch = Process::spawn("watch", command, &log, Leash::Watchdog).expect("it starts");
    let rounds = |watch: &Process| watch.log().matches("NAME ").count();
    wait_until(SOON, "two rounds", || (rounds(&watch) >= 2).then_some(()));
    hub.process.kill().expect("killed");
    watch.wait_log("error: could not get the fleet", SOON);
    let once = hub.api.kogge("gossip");
    assert_eq!((once.code, once.out.len()), (Some(1), 0));

    let before = rounds(&watch);
    hub.restart();
    wait_until(SOON, "two more rounds", || (before + 2 <= rounds(&watch)).then_some(()));
    let log = watch.log();
    let errors: Vec<&str> = log.lines().filter(|it| it.starts_with("error: ")).collect();
    assert!(errors.is_sorted_by(|a, b| a != b), "an error is repeated:\n{log}");
    let is_known =
        |it: &str| ["NAME ", "eu ", "hub-", "error: "].iter().any(|word| it.starts_with(word));
    assert!(log.lines().all(|it| it.is_empty() || is_known(it)), "{log}");
    watch.signal("INT").expect("signalled");
    let ended = watch.wait_exit(SOON).expect("waited").expect("it stops when asked");
    assert!(ended.success(), "{ended}");
}

#[track_caller]
fn check_formats(hub: &Hub) {
    let view = yaml::documents(&hub.api.kogge("gossip -o yaml").ok(), Reading::Kubectl);
    let view = view.expect("YAML").remove(0).value;
    assert_eq!([state(&view, "hub"), state(&view, "eu")], ["Alive", "Alive"]);
    assert!(view["members"][0]["vouchers"].is_array(), "{view:#}");

    let table = wait_until(SOON, "eu is healthy", || {
        let table = hub.api.kogge("gossip").ok();
        let cells: Vec<&str> = line(&table, "eu ").split_whitespace().collect();
        cells.starts_with(&["eu", "Alive", "Serving", "1"]).then_some(table)
    });
    let wide = hub.api.kogge("gossip -o wide").ok();
    assert!(line(&wide, "eu ").contains("Alive"), "{wide}");
    for column in ["VERSION", "CHANGED", "OBSERVED BY"] {
        assert!(line(&wide, "NAME ").contains(column), "{wide}");
        assert!(!line(&table, "NAME ").contains(column), "{table}");
    }
    assert!(line(&wide, "eu ").contains("s ago"), "when it changed:\n{wide}");
}
