//! A webhook whose path selects its behaviour.

use std::convert::Infallible;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use kogge_testkit::s3::Proxy;
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// Returns the proxy that adds TLS.
pub async fn start() -> Proxy {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = Proxy::start_tls(listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(
                http1::Builder::new().serve_connection(TokioIo::new(stream), service_fn(answer)),
            );
        }
    });
    proxy
}

async fn answer(request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
    let path = request.uri().path().to_owned();
    let mut review: Value =
        serde_json::from_slice(&request.collect().await.unwrap().to_bytes()).unwrap();
    if path == "/slow" {
        std::future::pending::<()>().await;
    }
    let request = review["request"].take();
    review["response"] = response(&path, request.clone());
    review["response"]["uid"] =
        if path == "/other-uid" { "other".into() } else { request["uid"].clone() };
    let response = Response::builder().status(if path == "/broken" { 500 } else { 200 });
    Ok(response.header("content-type", "application/json").body(review.to_string().into()).unwrap())
}

fn response(path: &str, mut request: Value) -> Value {
    let patch = |at: &str, value: Value| {
        let operations =
            STANDARD.encode(json!([{"op": "add", "path": at, "value": value}]).to_string());
        json!({"allowed": true, "patchType": "JSONPatch", "patch": operations})
    };
    match path.split('/').collect::<Vec<_>>()[1..] {
        ["deny"] => {
            json!({"allowed": false, "status": {"code": 403, "reason": "Forbidden", "message": "no"}})
        }
        ["silent"] => json!({"allowed": false}),
        ["warn"] => json!({"allowed": true, "warnings": ["take care"]}),
        ["replicas"] => patch("/spec/replicas", 2.into()),
        ["container"] => patch(
            "/spec/template/spec/containers/-",
            json!({"name": "side", "image": "side:1", "unknown": 1}),
        ),
        ["nowhere"] => patch("/no/such/field", 1.into()),
        // Appends its name to a field, which so shows the order of the calls.
        ["append", name] => patch(
            "/data/calls",
            format!("{}{name}", request["object"]["data"]["calls"].as_str().unwrap()).into(),
        ),
        ["echo"] => {
            super::server::neutralize(&mut request);
            request["userInfo"] = request["userInfo"]["username"].is_string().into();
            json!({"allowed": false, "status": {"message": request.to_string()}})
        }
        _ => json!({"allowed": true}),
    }
}
