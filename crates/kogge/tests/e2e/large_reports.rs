//! A namespace whose Ingresses would make gigabytes of reports, beside a hub whose memory has a cap.

use kogge_testkit::{
    Api, Hub, Setup, agent,
    manifests::{NAMESPACE, deployment},
};
use serde_json::{Value, json};

use crate::pulled::{Member, POLICY};

/// The cap on the hub's data, which includes memory that it has only reserved.
const CAP_MIB: u64 = 1024;

const CONDITIONS: &str = "get cluster eu -o jsonpath={.status.conditions[*].message}";

fn capped_hub() -> Hub {
    let capped =
        Setup::new(&[]).after_shell(&format!("ulimit -c 0 && ulimit -d {}", CAP_MIB << 10));
    // The allocator would reserve 1 GiB at a time, and each processor adds the stack of a thread.
    capped.env("MIMALLOC_ARENA_RESERVE", "64MiB").env("TOKIO_WORKER_THREADS", "2").hub()
}

/// Each of 1,000 names has 20 backends with selectors of 60 kB, which makes 1.2 GB.
fn fill(cluster: &Api) {
    cluster.create("namespace ads");
    let metadata = |name: String| json!({"name": name, "namespace": "ads"});
    let selector: serde_json::Map<_, _> =
        (0..450).map(|it| (format!("k{it:062}"), "v".repeat(63).into())).collect();
    let mut paths = Vec::new();
    for number in 0..20 {
        let name = format!("s{number}");
        let backend = json!({"service": {"name": name, "port": {"number": 80}}});
        paths.push(json!({"path": format!("/{name}"), "pathType": "Prefix", "backend": backend}));
        cluster.apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata(name),
            "spec": {"selector": selector, "ports": [{"port": 80}]}}));
    }
    for number in 0..20 {
        let names: Vec<_> = (0..50).map(|it| format!("p{number}-{it}.example.com")).collect();
        let mut ingress: Value = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
            "metadata": metadata(format!("i{number}")), "spec": {"rules": [{"http": {"paths": paths}}]}});
        ingress["metadata"]["annotations"] = json!({"kogge.dev/dns-names": names.join(",")});
        cluster.apply(ingress);
    }
}

#[track_caller]
fn check_rollout(hub: &Api) {
    hub.shows(CONDITIONS, "DNS names of namespace ads");
    hub.apply(POLICY);
    for replicas in [2, 3] {
        hub.apply(format!("{NAMESPACE}{}", deployment("web", replicas)));
        hub.shows("get deployment web -n shop", &format!("{replicas}/{replicas}"));
    }
    let ready = "cluster eu -o jsonpath={.status.conditions[?(@.type=='Ready')].status}";
    assert_eq!(hub.get(ready), "True");
}

#[test]
fn oversized_ingresses_do_not_fill_the_hub_that_dials_their_cluster() {
    let hub = capped_hub();
    let member = Member::start(hub.dir(), "eu");
    fill(&member.api);
    hub.join("eu", &member.api.kubeconfig);
    check_rollout(&hub.api);
}

#[test]
fn oversized_ingresses_do_not_silence_the_agent_that_dials_the_hub() {
    let hub = capped_hub();
    let member = Member::start(hub.dir(), "eu");
    fill(&member.api);
    let _agent = agent(&hub.dir().join("agent"), &member.api.kubeconfig, &hub.local_token("eu"));
    hub.api.shows("get clusters", "eu");
    check_rollout(&hub.api);
}
