//! The fleet view and the proxy on two real control planes: the hub dials `push`, and the agent of
//! `pull` dials the hub. One test runs all parts, since each control plane takes long to start.

use std::{fs, path::Path, process::Command};

use futures::{StreamExt as _, TryStreamExt as _};
use kogge_testkit::{
    Api, Hub, Process, SOON, agent,
    kube::{self, Cluster, Options},
    kubectl::{self, Version},
    process::Leash,
    wait_until,
};

use crate::{support::path, tour::Tour};

const NAMES: [&str; 2] = ["push", "pull"];

const OBJECTS: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all}
spec:
  resourceSelectors:
  - {apiVersion: apps/v1, kind: Deployment}
  - {apiVersion: apps/v1, kind: DaemonSet}
  - {apiVersion: batch/v1, kind: Job}
  - {apiVersion: v1, kind: Service}
  - {apiVersion: v1, kind: Pod}
  placement: {clusterAffinity: {}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: logger}
spec:
  selector: {matchLabels: {app: logger}}
  template:
    metadata: {labels: {app: logger}}
    spec: {containers: [{name: logger, image: logger}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: look}
rules:
- {apiGroups: [''], resources: [pods, pods/log, pods/exec], verbs: [get, list]}
- {apiGroups: [cluster.karmada.io], resources: [clusters/proxy], verbs: [get]}
";

fn tour(version: Version, kubeconfig: &Path, websockets: bool) -> Tour {
    let binary = kubectl::path(version).unwrap();
    let kubeconfig = kubeconfig.to_owned();
    Tour { api: Api::at(kubeconfig).with_kubectl(&binary), websockets }
}

#[test]
fn fleet_of_real_clusters_acts_as_one() {
    let (Some(binary), Some(_)) = (kube::or_skip(), kubectl::or_skip(Version::V1_33)) else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let mut real =
        NAMES.map(|it| Cluster::start(&binary, &Options::named(it).with_scheduler()).unwrap());
    let _nodes = [0, 1].map(|it| real[it].sim_nodes(&["--nodes=2", "--metrics"]));
    hub.join("push", real[0].kubeconfig());
    let _agent = agent(&dir.path().join("agent"), real[1].kubeconfig(), &hub.token(&["pull"]));
    hub.api.shows("get cluster pull", "True");
    let kubeconfig = dir.path().join("fleet.kubeconfig");
    hub.api.kogge(["kubeconfig", "--output", path(&kubeconfig)]).ok();
    let fleet = tour(Version::V1_37, &kubeconfig, true);
    hub.api.apply(OBJECTS);
    fleet.prints("create deployment web --image=nginx --port=80", "created");
    fleet.prints("expose deployment web", "exposed");
    fleet.prints(
        "create clusterrolebinding look --clusterrole=look --user=hub --user=both",
        "created",
    );

    for (name, cluster) in NAMES.iter().zip(&real) {
        both_sides_decide_on_rights(
            &fleet,
            name,
            &tour(Version::V1_37, cluster.kubeconfig(), true),
        );
    }
    for (name, cluster) in NAMES.iter().zip(&real) {
        for version in Version::ALL {
            everyday_commands_work(&kubeconfig, version, name);
        }
        fleet.read_as_browser("default", name);
        vanished_client_ends_its_exec(&fleet, name, cluster);
        thousand_watches_pass_the_proxy(&fleet, name, cluster);
    }
    kogge_testkit::browser::run("real.mjs", Some(&kubeconfig));
    fleet.read_job();
    large_log_arrives_whole(&fleet);
    informer_survives_a_restart_of_the_hub(&binary, &fleet, &mut hub);
    for (index, cluster) in real.iter_mut().enumerate() {
        frozen_cluster_affects_no_other(&fleet, cluster, NAMES[index], NAMES[1 - index]);
    }
}

fn both_sides_decide_on_rights(fleet: &Tour, name: &str, direct: &Tour) {
    let pod = fleet.pod_on(name);
    fleet.fails(&format!("logs {pod}"), "a role on the cluster must allow it too");
    let bind = "create clusterrolebinding fleet --clusterrole=cluster-admin";
    direct.prints(
        &format!("{bind} --group=kogge:cluster-admins --user=cluster --user=both"),
        "created",
    );
    fleet.wait(&format!("--as=both logs {pod}"), "web-");
    fleet.prints(&format!("--as=both --context={name} get namespaces"), "kube-system");
    fleet.fails(
        &format!("--as=both exec {pod} -- hostname"),
        r#"cannot create resource "pods/exec""#,
    );
    fleet.prints("--as=hub get pods", &pod);
    fleet.fails(&format!("--as=hub logs {pod}"), &format!("cluster {name}: "));
    fleet.fails(&format!("--as=hub --context={name} get secrets"), r#"User "hub" cannot list"#);
    for user in ["cluster", "neither"] {
        let log = format!("/api/v1/namespaces/default/pods/{pod}/log");
        fleet.fails(&format!("--as={user} get --raw {log}"), r#"cannot get resource "pods/log""#);
        fleet.fails(&format!("--as={user} get --raw /clusters/{name}/version"), "clusters/proxy");
    }
    fleet.prints(&format!("--context={name} auth whoami"), "kogge-admin");
    let karmada = format!("/apis/cluster.karmada.io/v1alpha1/clusters/{name}/proxy");
    fleet.prints(&format!("get --raw {karmada}/version"), &format!("v{}", kube::VERSION));
}

fn everyday_commands_work(kubeconfig: &Path, version: Version, name: &str) {
    let fleet = tour(version, kubeconfig, true);
    fleet.read(name);
    fleet.wait("get controllerrevisions", &format!("logger.{name}"));
    fleet.forward("port-forward svc/web :80", "web-");
    let pod = fleet.pod_on(name);
    for websockets in [true, false] {
        tour(version, kubeconfig, websockets).stream("", &pod);
    }
    let proxied = tour(version, kubeconfig, version == Version::V1_37);
    proxied.stream(&format!("--context={name} "), pod.split('.').next().unwrap());
    fleet.drain(name);
}

/// The number of a cluster's open requests whose labels contain `label`.
fn open_requests(cluster: &Cluster, label: &str) -> u32 {
    let metrics = cluster.get("/metrics").unwrap().1;
    let open = metrics.lines().filter(|it| it.starts_with("apiserver_longrunning_requests"));
    open.filter(|it| it.contains(label))
        .filter_map(|it| it.rsplit(' ').next()?.parse::<u32>().ok())
        .sum()
}

fn vanished_client_ends_its_exec(fleet: &Tour, name: &str, cluster: &Cluster) {
    let mut shell = fleet.shell(&fleet.pod_on(name));
    assert_ne!(open_requests(cluster, r#""exec""#), 0);
    shell.kill().unwrap();
    shell.wait().unwrap();
    wait_until(SOON, "the exec ends", || (open_requests(cluster, r#""exec""#) == 0).then_some(()));
}

fn thousand_watches_pass_the_proxy(fleet: &Tour, name: &str, cluster: &Cluster) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let watches: Vec<_> = runtime.block_on(async {
        let config = fs::read_to_string(&fleet.api.kubeconfig).unwrap();
        let client = kogge_client::from_kubeconfig(&config, Some(name)).await.unwrap();
        let open = |_| client.lines("/api/v1/podtemplates?watch=true&resourceVersion=0");
        futures::stream::iter(0..1000).map(open).buffered(20).try_collect().await.unwrap()
    });
    assert!(open_requests(cluster, "podtemplates") >= 1000);
    let mut shell = fleet.shell(&fleet.pod_on(name));
    drop((watches, runtime));
    wait_until(SOON, "the watches end", || {
        (open_requests(cluster, "podtemplates") < 10).then_some(())
    });
    assert!(shell.try_wait().unwrap().is_none(), "the end of the watches has broken an exec");
    assert!(shell.wait().unwrap().success());
}

fn large_log_arrives_whole(fleet: &Tour) {
    fleet.prints("run big --image=big --annotations=kogge.dev/sim-log-bytes=51000000", "created");
    for name in NAMES {
        fleet.wait(&format!("get pod big.{name}"), "Running");
        let log = fleet.run(&format!("logs big.{name} --limit-bytes=50000000"));
        assert_eq!(log.unwrap().len(), 50_000_000);
    }
    let printed = fleet.prints("logs big --limit-bytes=100", "runs on several clusters");
    assert!(printed.contains("; using big.p"), "{printed}");
}

fn informer_survives_a_restart_of_the_hub(binary: &Path, fleet: &Tour, hub: &mut Hub) {
    let kubeconfig = &fleet.api.kubeconfig;
    let mut informers = ["true", "false"].map(|streams_lists| {
        let mut command = Command::new(binary);
        command.arg("informer").env("KUBECONFIG", kubeconfig);
        command.env("KUBE_FEATURE_WatchListClient", streams_lists);
        let log = kubeconfig.with_file_name(format!("informer-{streams_lists}.log"));
        Process::spawn("informer", command, &log, Leash::Watchdog).unwrap()
    });
    let mut wait = |text: &str| informers.iter_mut().for_each(|it| it.wait_log(text, SOON));
    wait("synced");
    let pods = NAMES.map(|it| fleet.pod_on(it));
    for pod in &pods {
        wait(&format!("added default/{pod}"));
        fleet.prints(&format!("label pod {pod} seen=yes"), "labeled");
        wait(&format!("updated default/{pod}"));
    }
    hub.process.kill().unwrap();
    hub.restart();
    for (name, pod) in NAMES.iter().zip(&pods) {
        fleet.wait(&format!("delete pod {pod}"), "deleted");
        wait(&format!("deleted default/{pod}"));
        wait(&format!("added default/{}", fleet.pod_on(name)));
    }
}

fn frozen_cluster_affects_no_other(fleet: &Tour, cluster: &mut Cluster, name: &str, other: &str) {
    let pod = fleet.pod_on(name);
    let mut log = fleet.spawn(&format!("logs -f {pod}"));
    log.wait_log("web-", SOON);
    let server = cluster.processes().iter().find(|it| it.name().contains("apiserver")).unwrap();
    server.signal("STOP").unwrap();
    fleet.prints(&format!("logs {}", fleet.pod_on(other)), "web-");
    fleet.fails(&format!("logs {pod}"), &format!("cluster {name} "));
    assert!(log.wait_exit(SOON).unwrap().is_some_and(|it| !it.success()), "{}", log.log());
    let unavailable = format!("cluster {name} is unavailable");
    assert!(fleet.wait("get pods", &unavailable).contains(&format!(".{other} ")));
    fleet.fails(&format!("get --raw /clusters/{name}/version"), &unavailable);
    server.signal("CONT").unwrap();
    fleet.wait(&format!("logs {pod}"), "web-");
    wait_until(SOON, "the warning ends", || {
        fleet.run("get pods").ok().filter(|it| !it.contains("Warning"))
    });
}
