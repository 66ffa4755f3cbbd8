//! Lists, watches and memory with 20,000 pods. The 50 clusters are API servers in this process.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::{StreamExt as _, TryStreamExt as _};
use kogge_apiserver::{
    ApiServer, Authorization, Config, User,
    authn::StaticTokens,
    pki::Authority,
    serve::{Serving, TlsConfig, listen},
};
use kogge_client::Client;
use kogge_model::Resource;
use kogge_store::Embedded;
use kogge_testkit::{Hub, usage::memory_mib};
use serde_json::{Value, json};
use tokio::{net::TcpListener, time::sleep};

use crate::{PODS, client, delays, print, pulled::now, time_kubectl, watch};

const CLUSTERS: usize = 50;
const PODS_EACH: usize = 400;
const TOKEN: &str = "bench";

/// The time in which the hub's agents list their clusters, and its allocator returns memory.
const SETTLE: Duration = Duration::from_secs(15);

pub async fn measure(pod: &Value) -> anyhow::Result<()> {
    let hub = Hub::or_skip(&[]).context("kubectl is missing")?;
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kogge-system"}});
    hub.api.apply(namespace.to_string());
    let mut clusters = Vec::new();
    for number in 0..CLUSTERS {
        clusters.push(join(&hub, &format!("c{number}"), pod).await?);
    }
    hub.api.kubectl("wait clusters --all --for=condition=Ready").ok();
    println!("{CLUSTERS} clusters with {PODS_EACH} pods of {} bytes", pod.to_string().len());
    let fleet = client(&hub.api.kubeconfig).await?;
    print_memory(&hub, "before the first list").await?;
    let started = Instant::now();
    let complete = format!(r#""remainingItemCount":{}"#, CLUSTERS * PODS_EACH - 1);
    while !fleet.raw(&format!("{PODS}?limit=1")).await?.contains(&complete) {
        sleep(Duration::from_millis(20)).await;
    }
    println!("the first list -> the view is complete: {:.2?}", started.elapsed());
    print_memory(&hub, "with all pods").await?;
    for query in ["", "limit=500", "labelSelector=app=web-1", "fieldSelector=spec.nodeName=n1.c1"] {
        let mut times = Vec::new();
        for _ in 0..10 {
            let started = Instant::now();
            fleet.raw(&format!("{PODS}?{query}")).await?;
            times.push(started.elapsed());
        }
        print(&format!("list ?{query}"), times);
    }
    for line in ["get pods -A", "get pods -A --chunk-size=0"] {
        print(&format!("kubectl {line}"), time_kubectl(&hub.api, line)?);
    }
    for count in [1, 1000] {
        let opening = futures::stream::iter(0..count).map(|_| watch(&fleet)).buffered(20);
        let mut watches: Vec<_> = opening.try_collect().await?;
        let times = delays(&clusters[0].0, "web-0", &mut watches, 200).await?;
        print(&format!("a patch of a pod -> {count} watches have its event"), times);
        print_memory(&hub, &format!("with {count} watches")).await?;
    }
    Ok(())
}

async fn print_memory(hub: &Hub, when: &str) -> anyhow::Result<()> {
    sleep(SETTLE).await;
    let (present, largest) = memory_mib(hub.process.pid())?;
    println!("hub memory {when}: {present} MiB, at most {largest} MiB so far");
    Ok(())
}

/// Starts a cluster with copies of a pod, and lets the hub dial it.
async fn join(hub: &Hub, name: &str, pod: &Value) -> anyhow::Result<(Client, Serving)> {
    let (server, client) = filled_server(pod).await?;
    let authority = Authority::create(name, now())?;
    let identity = authority.server(&["127.0.0.1".to_owned()], now())?;
    let tls = TlsConfig { identity, client_authority_pem: None, expiry_grace_group: None };
    let tokens = StaticTokens([(TOKEN.to_owned(), User::system("hub"))].into());
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let serving = listen(server, listener, &tls, vec![Arc::new(tokens)])?;
    let secret = json!({"name": name, "namespace": "kogge-system"});
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "Secret", "metadata": secret, "data": {
            "token": STANDARD.encode(TOKEN),
            "caBundle": STANDARD.encode(authority.certificate_pem())}},
        {"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
            "metadata": {"name": name},
            "spec": {"syncMode": "Push", "secretRef": secret,
                "apiEndpoint": format!("https://{}", serving.address())}},
    ]});
    hub.api.apply(objects.to_string());
    Ok((client, serving))
}

async fn filled_server(pod: &Value) -> anyhow::Result<(ApiServer, Client)> {
    let config = Config {
        kinds: Vec::new(),
        admission: Vec::new(),
        authorization: Authorization::Rbac,
        now,
        git_version: "v1.37.0".into(),
        event_ttl: Duration::from_hours(1),
        audit: None,
    };
    let server = ApiServer::start(Arc::new(Embedded::in_memory()), config).await?;
    let client = kogge_client::from_service(server.local(User::system("bench")));
    let pods = Resource::pods();
    let status = json!({"status": pod["status"]});
    for number in 0..PODS_EACH {
        let mut pod = pod.clone();
        let name = format!("web-{number}");
        pod["metadata"] = json!({"name": name, "namespace": "default", "labels": {"app": name}});
        pod["spec"]["nodeName"] = format!("n{}", number % 20).into();
        client.create(&pods, &pod).await?;
        client.merge(&pods, "default", &name, Some("status"), &status).await?;
    }
    Ok((server, client))
}
