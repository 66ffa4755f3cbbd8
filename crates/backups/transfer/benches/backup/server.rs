//! An API server that generates its objects, and accepts every write without storing it.

use std::convert::Infallible;

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::objects::{KINDS, Kind};

pub async fn serve(listener: TcpListener, total: usize) -> std::io::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let service = service_fn(move |request| respond(request, total));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

async fn respond(
    request: Request<Incoming>,
    total: usize,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    if head.method != Method::GET {
        let body = body.collect().await.map(http_body_util::Collected::to_bytes);
        return Ok(Response::new(Full::new(body.unwrap_or_default())));
    }
    let path = head.uri.path();
    let query = head.uri.query().unwrap_or_default();
    let document = match KINDS.iter().find(|it| path.ends_with(it.plural)) {
        // A restore looks for its settings by label.
        Some(_) if query.contains("labelSelector=") => json!({"metadata": {}, "items": []}),
        Some(kind) => page(kind, query, total),
        None if path == "/api" => discovery(""),
        None if path == "/apis" => discovery("apps"),
        None => json!({"metadata": {}}),
    };
    Ok(Response::new(Full::from(document.to_string())))
}

fn page(kind: &Kind, query: &str, total: usize) -> Value {
    let number = |name| query.split('&').find_map(|it| it.strip_prefix(name)?.parse().ok());
    let start: usize = number("continue=").unwrap_or(0);
    let count = kind.count(total);
    let end = count.min(start + number("limit=").unwrap_or(count));
    let token = if end < count { end.to_string() } else { String::new() };
    let mut page = json!({"metadata": {"continue": token, "remainingItemCount": count - end}});
    page["items"] = (start..end).map(|it| kind.item(it)).collect();
    page
}

fn discovery(group: &str) -> Value {
    let row = |it: &Kind| {
        json!({"resource": it.plural, "responseKind": {"kind": it.name},
            "scope": if it.name == "Namespace" { "Cluster" } else { "Namespaced" },
            "verbs": ["create", "delete", "get", "list"]})
    };
    let rows: Vec<Value> = KINDS.iter().filter(|it| it.group == group).map(row).collect();
    json!({"kind": "APIGroupDiscoveryList", "items": [
        {"metadata": {"name": group}, "versions": [{"version": "v1", "resources": rows}]}]})
}
