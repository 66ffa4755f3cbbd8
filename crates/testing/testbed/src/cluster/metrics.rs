//! A stand-in for metrics-server: serves `metrics.k8s.io` with the figures of the real kubelets.
//!
//! It stores nothing. For each request it lists the same objects of the core API, with the
//! request's selectors, and reads the summary of each ready node.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::sync::Arc;

use anyhow::Context as _;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

use super::api::{Api, has_condition, text};
use crate::run::PATIENCE;

const VERSION: &str = "metrics.k8s.io/v1beta1";

/// The server's TLS settings. The APIService does not verify its certificate.
pub(super) fn tls() -> anyhow::Result<Arc<ServerConfig>> {
    let own = rcgen::generate_simple_self_signed(["metrics".to_owned()])?;
    let key = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![own.cert.der().clone()], key.into())?;
    Ok(Arc::new(config))
}

/// Answers one request, and closes the connection.
pub(super) fn serve(api: &Api, tls: Arc<ServerConfig>, socket: TcpStream) -> anyhow::Result<()> {
    socket.set_read_timeout(Some(PATIENCE))?;
    let mut stream = StreamOwned::new(ServerConnection::new(tls)?, socket);
    let lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|it| !it.is_empty()).collect();
    let target = head.first().and_then(|it| it.split(' ').nth(1)).context("no request")?;
    let (code, body) = match answer(api, target) {
        Ok(body) => (200, body),
        Err(error) => (404, not_found(&error)),
    };
    let body = body.to_string();
    let headers = "Content-Type: application/json\r\nConnection: close\r\nContent-Length";
    write!(stream, "HTTP/1.1 {code} \r\n{headers}: {}\r\n\r\n{body}", body.len())?;
    stream.conn.send_close_notify();
    Ok(stream.flush()?)
}

fn not_found(error: &anyhow::Error) -> Value {
    json!({"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 404,
        "reason": "NotFound", "message": format!("{error:#}")})
}

fn answer(api: &Api, target: &str) -> anyhow::Result<Value> {
    let rest = target.strip_prefix(&format!("/apis/{VERSION}")).context("no such path")?;
    if rest.is_empty() || rest.starts_with('?') {
        return Ok(resources());
    }
    anyhow::ensure!(!rest.contains("watch="), "metrics cannot be watched");
    let found = api.get(&format!("/api/v1{rest}"))?;
    let summaries = summaries(api)?;
    let is_node = rest.starts_with("/nodes");
    let kind = if is_node { "NodeMetrics" } else { "PodMetrics" };
    let measure = if is_node { node } else { pod };
    let typed = |object| {
        let mut metrics = measure(object, &summaries)?;
        metrics["apiVersion"] = VERSION.into();
        metrics["kind"] = kind.into();
        Some(metrics)
    };
    let Some(objects) = found["items"].as_array() else {
        return typed(&found).context("the kubelet has no figures yet");
    };
    let items: Vec<Value> = objects.iter().filter_map(typed).collect();
    Ok(
        json!({"apiVersion": VERSION, "kind": format!("{kind}List"), "metadata": {}, "items": items}),
    )
}

fn resources() -> Value {
    let resource = |name, kind| {
        json!({"name": name, "singularName": "", "kind": kind, "namespaced": name == "pods",
            "verbs": ["get", "list"]})
    };
    json!({"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": VERSION,
        "resources": [resource("nodes", "NodeMetrics"), resource("pods", "PodMetrics")]})
}

/// The summaries of the nodes that answer.
fn summaries(api: &Api) -> anyhow::Result<Vec<Value>> {
    let summary = |node: &Value| {
        let name = text(node, "/metadata/name").ok()?;
        api.get(&format!("/api/v1/nodes/{name}/proxy/stats/summary?only_cpu_and_memory=true")).ok()
    };
    let nodes = api.list("/api/v1/nodes?resourceVersion=0")?;
    Ok(nodes.iter().filter(|it| has_condition(it, "Ready")).filter_map(summary).collect())
}

fn node(node: &Value, summaries: &[Value]) -> Option<Value> {
    let mut all = summaries.iter().map(|it| &it["node"]);
    let figures = all.find(|it| it["nodeName"] == node["metadata"]["name"])?;
    Some(json!({"metadata": metadata(node), "timestamp": figures["cpu"]["time"], "window": "10s",
        "usage": usage(figures)?}))
}

fn pod(pod: &Value, summaries: &[Value]) -> Option<Value> {
    let mut all = summaries.iter().filter_map(|it| it["pods"].as_array()).flatten();
    let figures = all.find(|it| it["podRef"]["uid"] == pod["metadata"]["uid"])?;
    let containers = figures["containers"].as_array()?;
    let container = |it: &Value| Some(json!({"name": it["name"], "usage": usage(it)?}));
    Some(json!({
        "metadata": metadata(pod), "timestamp": containers.first()?["cpu"]["time"], "window": "10s",
        "containers": containers.iter().map(container).collect::<Option<Vec<_>>>()?,
    }))
}

fn metadata(object: &Value) -> Value {
    let all = &object["metadata"];
    json!({"name": all["name"], "namespace": all["namespace"], "labels": all["labels"]})
}

fn usage(figures: &Value) -> Option<Value> {
    let cpu = figures["cpu"]["usageNanoCores"].as_u64()?;
    let memory = figures["memory"]["workingSetBytes"].as_u64()? / 1024;
    Some(json!({"cpu": format!("{cpu}n"), "memory": format!("{memory}Ki")}))
}
