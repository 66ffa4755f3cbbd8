//! `kogge console --contexts` with 20 contexts of 2,000 pods: its first page, and its memory.
//!
//! All contexts lead to one API server in this process, each through a port of its own. Their user
//! may list and watch, but not get kube-system, so the console cannot recognize one cluster in them.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]
#![allow(clippy::unwrap_used, reason = "a bench may end by panicking")]

#[path = "../tests/e2e/pages.rs"]
mod pages;

use std::{
    fs,
    sync::Arc,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::ensure;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_apiserver::{
    ApiServer, Authorization, Config, User,
    authn::StaticTokens,
    pki::Authority,
    serve::{Serving, TlsConfig, listen},
};
use kogge_client::Client;
use kogge_model::{
    object::{name, namespace, text},
    yaml::{Reading, documents},
};
use kogge_store::Embedded;
use kogge_testkit::usage::memory_mib;
use serde_json::{Value, json};
use tokio::{net::TcpListener, runtime::Runtime};

use self::pages::Pages;

const CONTEXTS: usize = 20;
const WORKLOADS: usize = 100;
const REPLICAS: usize = 20;
const NODES: usize = 50;

const FIRST_PAGE: Duration = Duration::from_secs(5);
const MOST_MIB: u64 = 400;
const PATIENCE: Duration = Duration::from_mins(10);

const POD: &str = include_str!("../../ops/checks/benches/pod.yaml");
const TOKEN: &str = "bench";

const READER: &str = "
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader},
 rules: [{apiGroups: ['*'], resources: ['*'], verbs: [list, watch]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: reader},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reader},
 subjects: [{kind: User, name: reader}]}";

fn main() -> anyhow::Result<()> {
    let runtime = Runtime::new()?;
    let (kubeconfig, _servers) = runtime.block_on(serve())?;
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("kubeconfig");
    fs::write(&file, kubeconfig.to_string())?;

    let started = Instant::now();
    let pages = Pages::with_flags(&file, &["--contexts", "*"], dir.path());
    let first = pages.get("/ui/");
    let first_page = started.elapsed();
    ensure!(first.contains(&format!("{CONTEXTS} clusters")), "{first}");
    let report = |step: &str, time: Duration| {
        let (present, largest) = memory_mib(pages.console.pid()).unwrap();
        println!("| {step} | {time:.1?} | {present} MiB | {largest} MiB |");
        largest
    };
    println!("| step | time | memory | largest so far |");
    let mut largest = report("the start -> the first page", first_page);
    let all_pods = format!("{} pods", CONTEXTS * WORKLOADS * REPLICAS);
    for (path, part) in [
        ("/ui/", all_pods.as_str()),
        ("/ui/workloads?group=none", "1.42.0"),
        ("/ui/clusters/c19", "/ui/objects/Pod/"),
        ("/ui/nodes", "node-1"),
        ("/ui/checks", "rules passed"),
        ("/ui/cost", "Possible saving"),
        ("/ui/upgrade", "blocker"),
    ] {
        let opened = Instant::now();
        while !pages.get(path).contains(part) {
            ensure!(opened.elapsed() < PATIENCE, "{path} lacks {part}: {}", pages.get(path));
            sleep(Duration::from_millis(200));
        }
        largest = report(&format!("then {path}, with all its data"), opened.elapsed());
    }
    let status = fs::read_to_string(format!("/proc/{}/status", pages.console.pid()))?;
    let file = status.lines().find_map(|it| it.strip_prefix("RssFile:")).unwrap_or_default();
    println!("The program's own file has {} of that memory.", file.trim());
    ensure!(first_page <= FIRST_PAGE, "the first page took longer than {FIRST_PAGE:?}");
    ensure!(largest < MOST_MIB, "the console needed {MOST_MIB} MiB or more");
    Ok(())
}

/// Returns a kubeconfig, and the listeners of its contexts.
async fn serve() -> anyhow::Result<(Value, Vec<Serving>)> {
    let config = Config {
        kinds: Vec::new(),
        admission: Vec::new(),
        authorization: Authorization::Rbac,
        now: Timestamp::now,
        git_version: "v1.37.0".into(),
        event_ttl: Duration::from_hours(1),
        audit: None,
    };
    let server = ApiServer::start(Arc::new(Embedded::in_memory()), config).await?;
    let admin = kogge_client::from_service(server.local(User::system("bench")));
    for object in objects()? {
        create(&admin, &object).await?;
    }
    let authority = Authority::create("bench", Timestamp::now())?;
    let identity = authority.server(&["127.0.0.1".to_owned()], Timestamp::now())?;
    let tls = TlsConfig { identity, client_authority_pem: None, expiry_grace_group: None };
    let ca = STANDARD.encode(authority.certificate_pem());
    let mut servers = Vec::new();
    let mut clusters = Vec::new();
    let mut contexts = Vec::new();
    for name in (0..CONTEXTS).map(|it| format!("c{it}")) {
        let tokens = StaticTokens([(TOKEN.to_owned(), User::new("reader", []))].into());
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let serving = listen(server.clone(), listener, &tls, vec![Arc::new(tokens)])?;
        let address = format!("https://{}", serving.address());
        let cluster = json!({"server": address, "certificate-authority-data": ca});
        clusters.push(json!({"name": name, "cluster": cluster}));
        contexts.push(json!({"name": name, "context": {"cluster": name, "user": "reader"}}));
        servers.push(serving);
    }
    let users = json!([{"name": "reader", "user": {"token": TOKEN}}]);
    Ok((json!({"clusters": clusters, "contexts": contexts, "users": users}), servers))
}

async fn create(admin: &Client, object: &Value) -> anyhow::Result<()> {
    let resource = admin.resource(text(object, "/apiVersion"), text(object, "/kind")).await?;
    admin.create(&resource, object).await?;
    if let Some(status) = object.get("status") {
        let patch = json!({"status": status});
        admin.merge(&resource, namespace(object), name(object), Some("status"), &patch).await?;
    }
    Ok(())
}

fn objects() -> anyhow::Result<Vec<Value>> {
    let read = |yaml| documents(yaml, Reading::Kubectl);
    let mut all: Vec<Value> = read(READER)?.into_iter().map(|it| it.value).collect();
    let capacity = json!({"cpu": "16", "memory": "64Gi", "pods": "110"});
    all.extend((0..NODES).map(|number| {
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("node-{number}")},
            "status": {"capacity": capacity, "allocatable": capacity,
                "nodeInfo": {"kubeletVersion": "v1.37.0"},
                "conditions": [{"type": "Ready", "status": "True"}]}})
    }));
    let template = read(POD)?.remove(0).value.to_string().replace("TEAM", "default");
    for workload in 0..WORKLOADS {
        let app = format!("app-{workload}");
        let pod = |number: usize| -> anyhow::Result<Value> {
            let text = template.replace("APP", &app).replace("SUFFIX", &format!("x{number}"));
            let text = text.replace("NODE", &format!("node-{}", number % NODES));
            let mut pod: Value =
                serde_json::from_str(&text.replace("UID", &format!("{number:064}")))?;
            pod["metadata"]["resourceVersion"] = Value::Null;
            pod["metadata"]["ownerReferences"][0]["uid"] = app.as_str().into();
            Ok(pod)
        };
        let first = workload * REPLICAS;
        all.push(deployment(&app, &pod(first)?));
        for number in first..first + REPLICAS {
            all.push(pod(number)?);
        }
    }
    Ok(all)
}

fn deployment(app: &str, pod: &Value) -> Value {
    let labels = json!({"app": app});
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": app, "namespace": "default"},
        "spec": {"replicas": REPLICAS, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod["spec"]}},
        "status": {"observedGeneration": 1, "replicas": REPLICAS, "updatedReplicas": REPLICAS,
            "readyReplicas": REPLICAS, "availableReplicas": REPLICAS}})
}
