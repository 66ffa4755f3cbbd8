//! The hub's `/metrics`: its two ports, and the series of API server, controllers and store.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{TcpListener, TcpStream},
    path::Path,
    process::{Command, Stdio},
};

use kogge_testkit::{Api, Fleet, Process, SOON, Setup, skip, wait_until};

/// The plain port of a hub.
struct Port(String);

impl Port {
    /// Finds the address in the output of `kogge up` or `kogge hub`.
    fn of(process: &Process) -> Self {
        let log = process.log();
        let url = log.lines().find_map(|it| it.strip_suffix("/metrics")).expect("it is printed");
        Self(url.split_once("http://").expect("a URL").1.to_owned())
    }

    /// Returns the head and the body of the response.
    fn send(&self, method: &str, path: &str) -> (String, String) {
        let mut stream = TcpStream::connect(&self.0).expect("the port is open");
        write!(stream, "{method} {path} HTTP/1.1\r\nHost: hub\r\n\r\n").expect("sent");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        let (head, body) = response.split_once("\r\n\r\n").expect("a head");
        (head.to_owned(), body.to_owned())
    }

    /// The sum of the series of `name` that have all `labels`. `None` if there are none.
    fn sum(&self, name: &str, labels: &[&str]) -> Option<f64> {
        let text = self.send("GET", "/metrics").1;
        let named = text.lines().filter(|it| it.split(['{', ' ']).next() == Some(name));
        let selected = named.filter(|line| labels.iter().all(|it| line.contains(it)));
        selected.filter_map(|it| it.rsplit(' ').next()?.parse::<f64>().ok()).reduce(|a, b| a + b)
    }

    #[track_caller]
    fn wait_positive(&self, name: &str, labels: &[&str]) {
        let is_positive = || self.sum(name, labels).filter(|it| *it > 0.0);
        wait_until(SOON, &format!("{name} {labels:?} is above 0"), is_positive);
    }
}

#[test]
fn fleet_serves_metrics_on_both_ports() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let api = &fleet.hub;
    let port = Port::of(&fleet.process);
    plain_port_serves_only_metrics_and_health(&port);
    api_port_needs_the_monitoring_role(api);
    parts_of_the_hub_have_series(&port, api);
    clients_cannot_name_series(&port, api);
    promtool_accepts(&port.send("GET", "/metrics").1);
}

fn plain_port_serves_only_metrics_and_health(port: &Port) {
    let _idle: Vec<_> = (0..40).map(|_| TcpStream::connect(&port.0).expect("connects")).collect();
    for (method, path, code) in [
        ("GET", "/metrics", 200),
        ("GET", "/healthz", 200),
        ("GET", "/livez", 200),
        ("HEAD", "/readyz", 200),
        ("GET", "/api/v1/secrets", 404),
        ("POST", "/metrics", 405),
    ] {
        let head = port.send(method, path).0;
        assert!(head.starts_with(&format!("HTTP/1.1 {code}")), "{method} {path}: {head}");
    }
    assert!(port.send("GET", "/metrics").0.contains("content-type: text/plain; version=0.0.4"));
}

fn api_port_needs_the_monitoring_role(api: &Api) {
    let scrape = ["get", "--raw", "/metrics", "--as=prometheus", "--as-group=system:monitoring"];
    assert!(api.kubectl(scrape).ok().contains("\nkogge_build_info{version="));
    assert!(api.kubectl(&scrape[..4]).result().expect_err("no role").contains("Forbidden"));
}

fn parts_of_the_hub_have_series(port: &Port, api: &Api) {
    api.kubectl("create namespace brief").ok();
    api.kubectl("delete namespace brief").ok();
    let created = [r#"verb="CREATE""#, r#"resource="namespaces""#, r#"code="201""#];
    port.wait_positive("apiserver_request_total", &created);
    port.wait_positive("apiserver_request_total", &[r#"code="403""#]);
    let released_bound = [&created[..], &[r#"le="10""#]].concat();
    port.wait_positive("apiserver_request_duration_seconds_bucket", &released_bound);
    for name in ["placement", "works", "kustomization", "namespace", "root-ca-cert-publisher"] {
        let label = format!("controller=\"{name}\"");
        port.wait_positive("controller_runtime_reconcile_total", &[&label]);
        port.wait_positive("workqueue_work_duration_seconds_count", &[&label]);
    }
    for name in [
        "kogge_store_revision",
        "kogge_hub_dispatched_revision",
        "kogge_store_commit_duration_seconds_count",
        "kogge_store_disk_available_bytes",
        "apiserver_storage_size_bytes",
        "process_cpu_seconds_total",
        "process_resident_memory_bytes",
        "process_open_fds",
    ] {
        port.wait_positive(name, &[]);
    }
    let clusters = [r#"resource="clusters.cluster.karmada.io""#];
    assert_eq!(port.sum("apiserver_storage_objects", &clusters), Some(3.0));
    assert_eq!(port.sum("kogge_hub_recovering", &[]), Some(0.0));
    assert_eq!(port.sum("kogge_store_write_failures_total", &[]), Some(0.0));
    assert!(port.sum("kogge_hub_dropped_events_total", &[]).is_some());
    assert_eq!(port.sum("workqueue_depth", &[r#"name="helm""#]), Some(0.0));
    let started = port.sum("process_start_time_seconds", &[]).expect("a start");
    for role in [r#"certificate="ca""#, r#"certificate="serving""#] {
        let expiry = port.sum("kogge_certificate_expiration_timestamp_seconds", &[role]);
        assert!(Some(started) < expiry, "{role}: {expiry:?}");
    }
}

fn clients_cannot_name_series(port: &Port, api: &Api) {
    for path in ["/typo", "/apis/typo/v1/typos", "/api/v1/namespaces/a/secrets/b/typo"] {
        api.kubectl(["get", "--raw", path]).result().expect_err("not found");
    }
    port.wait_positive("apiserver_request_total", &[r#"subresource="other""#, r#"code="404""#]);
    assert!(!port.send("GET", "/metrics").1.contains("typo"));
}

fn promtool_accepts(text: &str) {
    let mut promtool = Command::new("promtool");
    promtool.args(["check", "metrics"]).stdin(Stdio::piped()).stderr(Stdio::piped());
    let Some(mut child) = skip::unless(promtool.spawn().ok(), "promtool is missing") else {
        return;
    };
    child.stdin.take().expect("piped").write_all(text.as_bytes()).expect("written");
    let output = child.wait_with_output().expect("promtool ends");
    let findings = String::from_utf8_lossy(&output.stderr);
    // These names are those of Kubernetes' Cluster Autoscaler, so that its dashboards work.
    let is_upstream = |it: &str| it.starts_with("cluster_autoscaler_") && it.contains("\"_count\"");
    assert!(findings.lines().all(is_upstream), "{findings}");
    assert!(output.status.success() || !findings.is_empty(), "{}", output.status);
}

#[test]
fn refused_requests_and_a_full_disk_are_counted() {
    let args =
        ["--gossip-port=0", "--metrics-address=127.0.0.1:0", "--max-mutating-requests-inflight=1"];
    let Some(setup) = Setup::or_skip(&args) else { return };
    // A write that makes a file larger than the limit fails, as on a full disk.
    let hub = setup.after_shell("trap '' XFSZ; ulimit -f 16384").hub();
    let api = hub.api.clone();
    let port = Port::of(&hub.process);
    second_write_is_refused(&port, &api);
    fill_the_disk(&api, hub.dir());
    port.wait_positive("kogge_store_write_failures_total", &[]);
}

fn second_write_is_refused(port: &Port, api: &Api) {
    api.kubectl("create clusterrolebinding ann --clusterrole=edit --user=ann").ok();
    // Each of these requests waits for its body, until its input closes.
    let writes = [(); 2].map(|()| {
        let mut command = api.kubectl_command();
        command.args(["create", "--as=ann", "--raw=/api/v1/namespaces/default/configmaps", "-f-"]);
        command.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().expect("kubectl starts")
    });
    port.wait_positive("kogge_limit_refusals_total", &[r#"limit="mutating_requests""#]);
    port.wait_positive("apiserver_current_inflight_requests", &[r#"request_kind="mutating""#]);
    for write in writes {
        write.wait_with_output().expect("kubectl ends");
    }
    port.wait_positive("apiserver_request_total", &[r#"code="429""#]);
}

fn fill_the_disk(api: &Api, dir: &Path) {
    let file = dir.join("large");
    fs::write(&file, "x".repeat(900_000)).expect("written");
    let from = format!("--from-file={}", file.display());
    let fails =
        |n: u32| api.kubectl(["create", "configmap", &format!("c{n}"), &from]).result().is_err();
    assert!((0..40).any(fails), "the store has outgrown the limit");
}

#[test]
fn taken_metrics_address_is_an_error() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = taken.local_addr().expect("bound").to_string();
    let error = Setup::new(&["--gossip-port=0", "--metrics-address", &address]).failing_hub();
    assert!(error.contains(&format!("could not listen on --metrics-address {address}")), "{error}");
}
