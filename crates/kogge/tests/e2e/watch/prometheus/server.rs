//! A real Prometheus with the configuration and the rules of `deploy/`, at a faster pace.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
    process::Command,
};

use kogge_testkit::{Deadline, Process, SOON, ports, process::Leash, skip, wait_until};
use serde_json::{Value, json};

use super::files::{self, items, text};

/// Returns whether Prometheus is installed. If not, the test counts as skipped.
pub fn is_installed() -> bool {
    let runs = |program| Command::new(program).arg("--version").output().is_ok();
    let found = (runs("prometheus") && runs("promtool")).then_some(());
    skip::unless(found, "it needs prometheus and promtool").is_some()
}

/// Runs promtool with a file as its last argument.
#[track_caller]
pub fn promtool(args: &[&str], file: &Path) {
    check(Command::new("promtool").args(args).arg(file));
}

/// Checks the names and the format of the metrics at an address.
#[track_caller]
pub fn lint(address: &str, dir: &Path) {
    let file = dir.join("metrics.txt");
    // Two gauges keep the names of Kubernetes' autoscaler, whose suffix promtool refuses.
    let metrics = get(address, "/metrics").replace("_nodes_count", "_nodes");
    fs::write(&file, metrics).expect("written");
    check(
        Command::new("promtool").args(["check", "metrics"]).stdin(File::open(file).expect("open")),
    );
}

#[track_caller]
fn check(command: &mut Command) {
    let output = command.output().expect("promtool runs");
    let printed = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&printed));
}

#[track_caller]
fn get(address: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(address).expect(address);
    let mut response = String::new();
    stream.set_read_timeout(Some(SOON)).expect("a socket has timeouts");
    stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).expect("sent");
    stream.read_to_string(&mut response).expect("received");
    response.split_once("\r\n\r\n").expect("a response has a head").1.to_owned()
}

/// The addresses that Prometheus scrapes, as `IP:PORT`.
pub struct Targets<'a> {
    pub api: &'a str,
    pub metrics: &'a str,
    /// The agent of the cluster `edge`.
    pub agent: &'a str,
}

pub struct Prometheus {
    address: String,
    /// The alerts that a step of the test has seen firing.
    pub fired: BTreeSet<String>,
    _process: Process,
}

impl Prometheus {
    /// Starts Prometheus in a directory that has `ca.crt` and `token`.
    pub fn start(dir: &Path, targets: &Targets<'_>) -> Self {
        let config = files::read(files::CONFIG)
            .replace("127.0.0.1:9464", targets.metrics)
            .replace("127.0.0.1:6443", targets.api)
            .replace("interval: 15s", "interval: 1s");
        let agents = json!([{"targets": [targets.agent], "labels": {"cluster": "edge"}}]);
        fs::write(dir.join("prometheus.yaml"), config).expect("written");
        fs::write(dir.join("agents.yaml"), agents.to_string()).expect("written");
        fs::write(dir.join("rules.yaml"), hasty_rules()).expect("written");
        promtool(&["check", "config"], &dir.join("prometheus.yaml"));

        let address = format!("127.0.0.1:{}", ports::free().expect("a port"));
        let mut command = Command::new("prometheus");
        command
            .current_dir(dir)
            .args(["--config.file=prometheus.yaml", "--storage.tsdb.path=tsdb"]);
        command.arg(format!("--web.listen-address={address}"));
        let log = dir.join("prometheus.log");
        let mut process =
            Process::spawn("prometheus", command, &log, Leash::Watchdog).expect("it starts");
        process.wait_log("Server is ready", SOON);
        Self { address, fired: BTreeSet::new(), _process: process }
    }

    #[track_caller]
    fn query(&self, query: &str) -> Value {
        let encoded = query.bytes().fold(String::new(), |all, it| all + &format!("%{it:02X}"));
        let body = get(&self.address, &format!("/api/v1/query?query={encoded}"));
        let mut response: Value = serde_json::from_str(&body).expect("the response is JSON");
        assert_eq!(response["status"], "success", "{query}: {body}");
        response["data"]["result"].take()
    }

    #[track_caller]
    pub fn wait_data(&self, query: &str) {
        wait_until(SOON, query, || items(&self.query(query)).next().map(drop));
    }

    /// Returns whether a query had a number at some time since the start.
    pub fn had_data(&self, query: &str) -> bool {
        let series = self.query(&format!("({query})[5m:1s]"));
        items(&series).flat_map(|it| items(&it["values"])).any(|it| it[1] != "NaN")
    }

    /// Returns the name of each alert in the result of a query, sorted.
    fn names(&self, query: &str) -> Vec<String> {
        let series = self.query(query);
        let mut names: Vec<_> =
            items(&series).map(|it| text(&it["metric"]["alertname"]).to_owned()).collect();
        names.sort();
        names
    }

    /// Waits until each of these alerts fires.
    #[track_caller]
    pub fn fires(&mut self, alerts: &[&str]) {
        self.wait_alerts(alerts, |_, firing| alerts.iter().all(|it| firing.contains(it)));
    }

    /// Waits until each of these alerts fires once, and no other one was even pending for 4 s.
    #[track_caller]
    pub fn fires_only(&mut self, sorted: &[&str]) {
        self.wait_alerts(sorted, |it, firing| {
            firing == sorted && it.names("last_over_time(ALERTS[4s])") == sorted
        });
    }

    #[track_caller]
    fn wait_alerts(&mut self, alerts: &[&str], is_done: impl Fn(&Self, &[&str]) -> bool) {
        let end = Deadline::after(SOON);
        wait_until(2 * SOON, "the alerts fire", || {
            let firing = self.names(r#"ALERTS{alertstate="firing"}"#);
            let firing: Vec<_> = firing.iter().map(String::as_str).collect();
            let is_done = is_done(self, &firing);
            assert!(is_done || !end.is_over(), "expected {alerts:?}, but {firing:?} fire");
            is_done.then_some(())
        });
        self.check_rules();
        self.fired.extend(alerts.iter().map(|it| (*it).to_owned()));
    }

    /// Checks that no rule and no template has failed.
    #[track_caller]
    fn check_rules(&self) {
        let counters = [
            "prometheus_rule_evaluation_failures_total",
            "prometheus_template_text_expansion_failures_total",
        ];
        for line in get(&self.address, "/metrics").lines() {
            let counts = counters.iter().any(|it| line.starts_with(it));
            assert!(!counts || line.ends_with(" 0"), "{line}");
        }
    }
}

/// Returns the rules, with a second in place of each `for`.
fn hasty_rules() -> String {
    let rules = files::read(files::RULES);
    let lines =
        rules.lines().map(|it| if it.starts_with("    for: ") { "    for: 1s" } else { it });
    lines.collect::<Vec<_>>().join("\n")
}
