//! A join ends with a cluster that is Ready, or leaves nothing behind on the hub and the cluster.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{Request, Response, header};
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use kogge_apiserver::pki::Authority;
use kogge_client::{Client, forward::ResponseBody};
use kogge_testkit::{Api, Fleet, Hub, Process, SOON, agent, kogge, process::Leash};
use serde_json::{Value, json};
use tokio::{net::TcpListener, runtime::Runtime};

use crate::{
    proxy::{Proxy, acceptor, behind},
    pulled::{Member, now},
};

fn join(fleet: &Api, other: &Api, args: &[&str]) -> Output {
    let mut command = kogge();
    command.arg("join").args(args).args(["--cluster-context", "member1", "--cluster-kubeconfig"]);
    command.arg(&other.kubeconfig).arg("--kubeconfig").arg(&fleet.kubeconfig);
    command.output().expect("kogge runs")
}

/// Checks that a join of another fleet's member fails and leaves no objects behind.
#[track_caller]
fn fails(fleet: &Api, other: &Api, args: &[&str], because: &str) {
    let output = join(fleet, other, args);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success(), "kogge join {args:?} succeeded");
    assert!(stderr.contains(because), "kogge join {args:?}: {stderr}");
    let remaining = ["get", "serviceaccounts,clusterrolebindings", "-n", "kogge-system"];
    let remaining =
        other.kubectl([&remaining[..], &["-o", "name", "--context", "member1"]].concat()).ok();
    assert!(
        !remaining.lines().any(|it| it.ends_with("/kogge")),
        "kogge join {args:?} left {remaining}"
    );
    let remaining = fleet.get("clusters,secrets -n kogge-system -o name");
    assert!(!remaining.contains(args[0]), "kogge join {args:?} left {remaining}");
}

#[test]
fn failed_join_leaves_nothing_behind() {
    let Some(first) = Fleet::or_skip(&["--members=1"]) else { return };
    let second = Fleet::start(&["--members=1"]);
    let fleet = first.hub.clone();
    let other = second.hub.clone();
    fails(&fleet, &other, &["Bad_Name"], "RFC 1123");
    // The hub validates the Cluster before anything is written to the cluster.
    let labels = ["odd", "--labels", "tier=not a value"];
    fails(&fleet, &other, &labels, "the hub rejects the cluster");
    fails(&fleet, &other, &["theirs"], "belongs to another hub");
    // This user may not write namespaces, so the join fails after the account was created.
    for line in [
        "create clusterrole joins --verb=* --resource=clusters,secrets",
        "create clusterrolebinding joins --clusterrole=joins --serviceaccount=default:joins",
        "create serviceaccount joins",
        "config set-context joins --cluster=fleet --user=joins",
    ] {
        fleet.kubectl(line.split(' ').collect::<Vec<_>>()).ok();
    }
    let token = fleet.kubectl("create token joins").ok();
    fleet.kubectl(["config", "set-credentials", "joins", "--token", token.trim()]).ok();
    let late = ["late", "--take-over", "--context=joins"];
    fails(&fleet, &other, &late, "could not write the cluster to the hub");

    // The administrator's join succeeds, with a token of the simulated cluster.
    let joined = join(&fleet, &other, &late[..2]);
    assert!(joined.status.success(), "{}", String::from_utf8_lossy(&joined.stderr));
    assert_eq!(ready(&fleet, "late"), "True");
}

fn ready(hub: &Api, name: &str) -> String {
    hub.kubectl([
        "get",
        "cluster",
        name,
        "-ojsonpath={.status.conditions[?(@.type=='Ready')].status}",
    ])
    .ok()
}

/// Returns a command that joins a cluster as `eu`, by a kubeconfig with these entries.
fn join_with(hub: &Hub, dir: &Path, (cluster, user): &(Value, Value)) -> Command {
    let config = kogge_client::kubeconfig::single("a", cluster, user);
    fs::write(dir.join("given"), config.to_string()).unwrap();
    let mut command = kogge();
    command.args(["join", "eu", "--cluster-kubeconfig"]).arg(dir.join("given"));
    command.arg("--kubeconfig").arg(&hub.api.kubeconfig);
    command
}

#[track_caller]
fn check(join: &mut Command, fault: Option<&str>) {
    let output = join.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.success(), fault.is_none(), "{stderr}");
    assert!(stderr.contains(fault.unwrap_or_default()), "{stderr}");
}

#[track_caller]
fn check_undone(hub: &Hub, member: &Member) {
    assert_eq!(hub.api.get("clusters -o name"), "");
    hub.api.lacks("secret cluster-eu -n kogge-system");
    member.api.lacks("clusterrolebinding kogge");
    member.api.lacks("namespace kogge-system");
}

#[test]
fn a_join_that_the_hub_cannot_use_is_undone() {
    let dir = tempfile::tempdir().unwrap();
    let proxy = Proxy::start();
    let dir = dir.path();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir, "eu");
    let hidden = proxy.entries(&member.api);
    // Only the command has the proxy.
    let unreachable = |flags: &[&str]| {
        let mut join = behind(join_with(&hub, dir, &hidden), &proxy.url());
        check(
            join.arg("--timeout=3s").args(flags),
            Some("eu was not joined: the cluster is not Ready after 3s"),
        );
    };
    unreachable(&[]);
    check_undone(&hub, &member);

    // A cluster that is in the fleet keeps its address and its credentials.
    hub.api
        .kogge(["join", "eu", "--cluster-kubeconfig", member.api.kubeconfig.to_str().unwrap()])
        .ok();
    let stored = ["get", "cluster/eu", "secret/cluster-eu", "-n", "kogge-system"];
    let stored =
        || hub.api.kubectl([&stored[..], &["-ojsonpath={.items[*]['spec','data']}"]].concat()).ok();
    let before = stored();
    unreachable(&[]);
    assert_eq!(stored(), before);
    // It also stays managed.
    unreachable(&["--read-only"]);
    assert_eq!(stored().replace(r#""access":"Managed","#, ""), before);
    let bindings = member.api.get("clusterrolebindings -o name");
    assert!(!bindings.contains("kogge-reader"), "{bindings}");
    hub.api.kubectl("wait cluster/eu --for=condition=Ready --timeout=60s").ok();
}

#[test]
fn an_interrupted_join_is_undone() {
    let dir = tempfile::tempdir().unwrap();
    let proxy = Proxy::start();
    let dir = dir.path();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir, "eu");
    let join = behind(join_with(&hub, dir, &proxy.entries(&member.api)), &proxy.url());
    let mut join = Process::spawn("join", join, &dir.join("join.log"), Leash::Watchdog).unwrap();
    join.wait_log("Waiting until eu is Ready", SOON);
    join.terminate().unwrap();
    assert!(!join.wait_exit(SOON).unwrap().unwrap().success());
    assert!(join.log().contains("eu was not joined: the command was interrupted"));
    check_undone(&hub, &member);
}

#[test]
fn the_last_report_of_an_agent_does_not_end_a_join() {
    let dir = tempfile::tempdir().unwrap();
    let proxy = Proxy::start();
    let dir = dir.path();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir, "eu");
    let mut first = agent(&dir.join("agent"), &member.api.kubeconfig, &hub.local_token("eu"));
    hub.api.shows("get cluster eu", "True");
    let mut join = behind(join_with(&hub, dir, &proxy.entries(&member.api)), &proxy.url());
    check(join.arg("--timeout=8s"), Some("its agent has ended meanwhile"));
    first.wait_exit(SOON).unwrap().unwrap();
    let _again = agent(&dir.join("agent"), &member.api.kubeconfig, &["agent".to_owned()]);
    hub.api.shows("get cluster eu", "Pull True");
}

#[test]
fn the_hub_gets_the_server_name_and_the_proxy_of_a_kubeconfig() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::create("p", now()).unwrap();
    let identity = authority.server(&["127.0.0.1".into()], now()).unwrap();
    let proxy = Proxy::start_with(Some(acceptor(&identity)));
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir.path(), "eu");
    let mut hidden = proxy.entries(&member.api);
    hidden.0["proxy-url"] = proxy.url().replace("http", "https").into();
    check(&mut join_with(&hub, dir.path(), &hidden), Some("invalid peer certificate"));
    let trusted = &mut hidden.0["certificate-authority-data"];
    let own = STANDARD.decode(trusted.as_str().unwrap()).unwrap();
    *trusted = STANDARD.encode([&own, authority.certificate_pem().as_bytes()].concat()).into();
    let mut join = join_with(&hub, dir.path(), &hidden);
    let binary = hub.api.kubectl_binary.clone();
    Api::at(dir.path().join("given")).with_kubectl(&binary).kubectl("get namespaces").ok();
    check(&mut join, None);
    assert_eq!(ready(&hub.api, "eu"), "True");
}

/// A server in front of a cluster, as Rancher has it: under a path, and with its own tokens.
struct Front {
    cluster: Client,
    /// Whether it refuses every second request with 429, and accepts every token.
    is_busy: bool,
    requests: AtomicUsize,
}

impl Front {
    /// Returns the entries of its kubeconfig.
    fn serve(runtime: &Runtime, member: &Member, is_busy: bool) -> (Value, Value) {
        let kubeconfig = fs::read_to_string(&member.api.kubeconfig).unwrap();
        let cluster = runtime.block_on(kogge_client::from_kubeconfig(&kubeconfig, None)).unwrap();
        let front = Arc::new(Self { cluster, is_busy, requests: AtomicUsize::new(0) });
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let server = format!("http://{}/k8s/clusters/c-1", listener.local_addr().unwrap());
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let front = front.clone();
                let service = service_fn(move |it| front.clone().answer(it));
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        (json!({"server": server}), json!({"token": "rancher"}))
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> http::Result<Response<ResponseBody>> {
        let (mut head, body) = request.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        assert!(head.headers[header::USER_AGENT].as_bytes().starts_with(b"kogge-client/"));
        let is_own = head.headers.remove(header::AUTHORIZATION).unwrap() == "Bearer rancher";
        if self.is_busy && self.requests.fetch_add(1, Ordering::Relaxed).is_multiple_of(2) {
            let refusal = Response::builder().status(429).header(header::RETRY_AFTER, "0");
            return refusal.body(ResponseBody::empty());
        }
        if !self.is_busy && !is_own {
            return Response::builder().status(401).body(ResponseBody::empty());
        }
        head.uri = head.uri.to_string().strip_prefix("/k8s/clusters/c-1").unwrap().parse()?;
        Ok(self.cluster.forward(Request::from_parts(head, body)).await.unwrap())
    }
}

#[test]
fn a_server_that_refuses_the_hubs_token_is_not_joined() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Runtime::new().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir.path(), "eu");
    let mut join = join_with(&hub, dir.path(), &Front::serve(&runtime, &member, false));
    check(&mut join, Some("or join it with kogge agent"));
    check_undone(&hub, &member);
}

#[test]
fn a_busy_cluster_joins() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Runtime::new().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir.path(), "eu");
    check(&mut join_with(&hub, dir.path(), &Front::serve(&runtime, &member, true)), None);
}

#[test]
fn unjoin_keeps_the_namespace_of_kogge_only_for_the_objects_of_others() {
    let hub = Hub::start(&[]);
    let member = Member::start(hub.dir(), "eu");
    let join = |hub: &Hub| {
        hub.join("eu", &member.api.kubeconfig);
        member.api.shows("get configmaps -n kogge-system", "kogge-inventory");
    };
    join(&hub);
    let history = "secret sh.helm.release.v1.web.v1 -n kogge-system";
    member.api.apply(
        "{apiVersion: v1, kind: Secret, metadata: {name: sh.helm.release.v1.web.v1, namespace: kogge-system}}",
    );
    let printed = hub.api.kogge("unjoin eu").ok();
    member.api.wait_gone("get serviceaccount kogge -n kogge-system");
    member.api.lacks("clusterrolebinding kogge");
    member.api.get(history);
    assert!(printed.contains("namespace kogge-system is kept because it contains"), "{printed}");

    let other = Hub::start(&[]);
    join(&other);
    member.api.delete(history);
    other.api.kogge("unjoin eu").ok();
    member.api.wait_gone("get namespace kogge-system");
    member.api.wait_gone("get clusterrolebinding kogge");
}
