//! The metrics that agents measure, on the hub and on the agent's own port.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
};

use kogge_testkit::{Api, Hub, Process, SOON, wait_until};
use serde_json::Value;

use crate::pulled::{self, Member, POLICY};

/// Two nodes of 4 CPU have capacity for two of the three pods.
const OBJECTS: &str = r"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {prometheus.io/scrape: 'true'}}
    spec: {containers: [{name: web, image: nginx, resources: {requests: {cpu: 3}}}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: taken, namespace: default}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: default}
---
apiVersion: autoscaling/v1beta2
kind: ClusterAutoscaler
metadata: {name: nodes}
spec: {minAvailable: 1, maxAvailable: 2}
";

/// The series of a cluster with these objects: name, other labels, value.
const SERIES: [(&str, &str, f64); 11] = [
    ("kogge_agent_cluster_ready", "", 1.0),
    ("kube_node_status_condition", r#"status="true""#, 2.0),
    ("kube_node_status_allocatable", r#"resource="cpu",unit="core""#, 8.0),
    ("kube_pod_container_resource_requests", r#"resource="cpu""#, 6.0),
    ("kube_pod_status_phase", r#"phase="Running""#, 2.0),
    ("kube_pod_status_unschedulable", "", 1.0),
    ("kogge_sync_objects", r#"state="conflict""#, 1.0),
    ("kogge_sync_objects", r#"state="pending""#, 0.0),
    ("cluster_autoscaler_scaled_up_nodes_total", "", 1.0),
    ("kogge_autoscaler_at_limit", r#"autoscaler="nodes""#, 1.0),
    ("kogge_autoscaler_problem", r#"reason="NotTriggerScaleUp""#, 1.0),
];

struct Agent {
    process: Process,
    status: String,
}

impl Agent {
    fn start(dir: &Path, member: &Member, mut args: Vec<String>) -> Self {
        let status = format!("127.0.0.1:{}", kogge_testkit::ports::free().expect("a free port"));
        args.push(format!("--status-address={status}"));
        let process = kogge_testkit::agent(&dir.join("agent"), &member.api.kubeconfig, &args);
        Self { process, status }
    }

    /// Returns the whole response. It is empty while the agent does not listen.
    fn get(&self, path: &str) -> String {
        let mut response = String::new();
        if let Ok(mut stream) = TcpStream::connect(&self.status) {
            write!(stream, "GET {path} HTTP/1.0\r\n\r\n").expect("sent");
            stream.read_to_string(&mut response).expect("received");
        }
        response
    }
}

fn scrape(server: &Api) -> String {
    server.kubectl("get --raw /metrics").ok()
}

/// The sum of the series with this name that contain all `labels`.
fn sum(text: &str, name: &str, labels: &[&str]) -> Option<f64> {
    let is_wanted = |line: &&str| {
        line.split(['{', ' ']).next() == Some(name) && labels.iter().all(|it| line.contains(it))
    };
    let values =
        text.lines().filter(is_wanted).filter_map(|it| it.rsplit(' ').next()?.parse().ok());
    values.reduce(|a: f64, b| a + b)
}

#[track_caller]
fn wait_series(scrape: impl Fn() -> String, cluster: &str, series: &[(&str, &str, f64)]) {
    let cluster = format!(r#"cluster="{cluster}""#);
    for (name, labels, value) in series {
        wait_until(SOON, &format!("{name} {cluster} {labels} is {value}"), || {
            (sum(&scrape(), name, &[&cluster, labels]) == Some(*value)).then_some(())
        });
    }
}

/// The open watches of nodes and pods on a cluster. A mirror keeps one for ten minutes.
fn watches(cluster: &Member) -> f64 {
    let text = scrape(&cluster.api);
    let count = |it| sum(&text, "apiserver_longrunning_requests", &[r#"verb="WATCH""#, it]);
    [r#"resource="nodes""#, r#"resource="pods""#].map(|it| count(it).expect("watched")).iter().sum()
}

/// Waits for a sample that arrives without a write to the hub's store.
fn wait_sample_without_write(hub: &Hub) {
    let read = || {
        let text = scrape(&hub.api);
        let probes = sum(&text, "kogge_gossip_probes_total", &[r#"cluster="eu""#]);
        (sum(&text, "kogge_store_revision", &[]).expect("a revision").to_bits(), probes)
    };
    wait_until(SOON, "counters change, and the store does not", || {
        let (before, probes) = read();
        wait_until(SOON, "the next sample", || (read().1 != probes).then_some(()));
        (read().0 == before).then_some(())
    });
}

/// The hub cannot dial `eu`, so its list and the scrape use the agent's connection.
fn discovery_works_through_the_agent(hub: &Hub, eu: &Member) {
    pulled::admit_admins(&eu.api);
    let targets = |role: &str| -> Vec<Value> {
        let path = format!("/kogge/v1/targets/{role}?cluster=eu");
        let json =
            wait_until(SOON, &path, || hub.api.kubectl(["get", "--raw", &path]).result().ok());
        serde_json::from_str(&json).expect("a list")
    };
    assert_eq!(targets("pods").len(), 2, "the third pod does not run");
    let servers = targets("apiservers");
    let path = servers[0]["labels"]["__metrics_path__"].as_str().expect("a path");
    assert!(hub.api.kubectl(["get", "--raw", path]).ok().contains("apiserver_request_total"));
}

#[test]
fn the_hub_and_the_agent_export_the_same_sums() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    let [eu, us] = ["eu", "us"].map(|it| Member::start(dir.path(), it));
    for member in [&eu, &us] {
        member.api.create("configmap taken -n default");
    }
    hub.api.apply(POLICY);
    hub.api.apply(OBJECTS);
    let agent = Agent::start(dir.path(), &eu, hub.local_token("eu"));
    hub.api
        .kogge(["join", "us", "--cluster-kubeconfig", us.api.kubeconfig.to_str().expect("UTF-8")])
        .ok();
    let own = || agent.get("/metrics");
    wait_series(own, "eu", &SERIES);

    let before = watches(&eu);
    eu.api.delete("configmap settings -n default");
    let on_hub = || scrape(&hub.api);
    wait_series(on_hub, "eu", &SERIES);
    wait_series(on_hub, "us", &SERIES);
    let of_eu = [
        ("kogge_drift_healed_total", "", 1.0),
        ("kogge_agent_hub_connected", "", 1.0),
        ("kogge_gossip_members", r#"state="Alive""#, 2.0),
        ("kogge_gossip_member_state", r#"state="Alive""#, 1.0),
    ];
    wait_series(on_hub, "eu", &of_eu);
    wait_series(on_hub, "us", &[("kogge_drift_healed_total", "", 0.0)]);
    wait_sample_without_write(&hub);

    discovery_works_through_the_agent(&hub, &eu);

    // Scrapes and discovery have started no mirror. A user's list does.
    assert!(watches(&eu) <= before, "more than {before} watches");
    hub.api.kubectl("get pods -A").ok();
    wait_until(SOON, "the mirror watches the pods", || (before < watches(&eu)).then_some(()));

    hub.process.kill().expect("killed");
    wait_series(own, "eu", &[("kogge_agent_hub_connected", "", 0.0)]);
    wait_series(own, "eu", &SERIES);
    assert!(agent.get("/readyz").contains(" 200 "));
}

#[test]
fn series_begin_and_end_with_their_agent() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let eu = Member::start(dir.path(), "eu");
    let token = hub.local_token("eu");
    hub.process.signal("STOP").expect("signalled");
    let mut agent = Agent::start(dir.path(), &eu, token);
    wait_until(SOON, "the agent is alive", || {
        agent.get("/healthz").contains(" 200 ").then_some(())
    });
    assert!(agent.get("/readyz").contains(" 503 "));
    assert_eq!(sum(&agent.get("/metrics"), "kogge_agent_enrolled", &[]), Some(0.0));
    hub.process.signal("CONT").expect("signalled");

    let on_hub = || scrape(&hub.api);
    wait_series(on_hub, "eu", &[("kogge_agent_cluster_ready", "", 1.0)]);
    assert!(agent.get("/readyz").contains(" 200 "));
    agent.process.kill().expect("killed");
    let has = |name| sum(&on_hub(), name, &[r#"cluster="eu""#]).is_some();
    let last_sample = "kogge_agent_last_sample_timestamp_seconds";
    wait_until(SOON, "the series end", || (!has("kogge_agent_cluster_ready")).then_some(()));
    assert!(!has("kube_node_status_condition") && has(last_sample));
    hub.api.delete("cluster eu");
    wait_until(SOON, "the cluster has no series", || (!has(last_sample)).then_some(()));
}
