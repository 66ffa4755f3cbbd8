//! Shows Helm's wait the readiness of templates, where its own rules (kstatus) cannot find it.
//!
//! Helm waits with a list and a watch for each kind. Only their responses are changed. Helm writes
//! nothing that it has read this way.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::{StreamExt as _, stream};
use http::{Response, Uri, header::CONTENT_LENGTH};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use kogge_api::condition;
use serde_json::{Value, json};

use super::gateway::Body;

/// The result of a user's rule in `healthCheckExprs`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readiness {
    Ready,
    InProgress(String),
    Failed(String),
}

/// Returns `None` for an object that no rule covers.
pub type Judge = Arc<dyn Fn(&Value) -> Option<Readiness> + Send + Sync>;

/// Whether a GET belongs to a list and its watch. The lists of `lookup` have no such parameter.
pub(super) fn is_informer(uri: &Uri) -> bool {
    let mut parameters = uri.query().unwrap_or_default().split('&');
    parameters.any(|it| it == "watch=true" || it.starts_with("resourceVersion="))
}

/// Changes each line of a response: a list, or an event of a watch.
pub(super) fn with_readiness(response: Response<Body>, judge: Judge) -> Response<Body> {
    let (mut parts, body) = response.into_parts();
    parts.headers.remove(CONTENT_LENGTH);
    let mut pending = BytesMut::new();
    // A list may end without a line break.
    let chunks = body.into_data_stream().chain(stream::iter([Ok(Bytes::from_static(b"\n"))]));
    let frames = chunks.map(move |chunk| {
        let chunk = chunk?;
        let rest = chunk.iter().rev().position(|it| *it == b'\n');
        pending.extend_from_slice(&chunk);
        let lines = pending.split_to(rest.map_or(0, |it| pending.len() - it));
        let lines = lines.split_inclusive(|it| *it == b'\n').flat_map(|it| changed(it, &judge));
        Ok(Frame::data(lines.collect::<Bytes>()))
    });
    Response::from_parts(parts, StreamBody::new(frames).boxed_unsync())
}

fn changed(line: &[u8], judge: &Judge) -> Vec<u8> {
    let Ok(mut it) = serde_json::from_slice::<Value>(line) else { return line.to_vec() };
    let kind = it["kind"].as_str().and_then(|it| it.strip_suffix("List")).map(Value::from);
    let api_version = it["apiVersion"].clone();
    if let (Some(kind), Some(Value::Array(items))) = (kind, it.get_mut("items")) {
        for item in items.iter_mut().filter(|it| it.is_object()) {
            item["apiVersion"] = api_version.clone();
            item["kind"] = kind.clone();
            show(item, judge);
        }
    } else if let Some(object) = it.get_mut("object") {
        show(object, judge);
    }
    format!("{it}\n").into_bytes()
}

fn show(object: &mut Value, judge: &Judge) {
    // kstatus waits for the cluster IP of a LoadBalancer. Only the clusters assign one.
    let is_service = object["apiVersion"] == "v1" && object["kind"] == "Service";
    if is_service
        && object["spec"]["type"] == "LoadBalancer"
        && object["spec"]["clusterIP"].is_null()
    {
        object["spec"]["clusterIP"] = "None".into();
    }
    let Some(readiness) = judge(object) else { return };
    let condition = |kind, message| json!({"type": kind, "status": "True", "message": message});
    let first = match readiness {
        Readiness::Ready => None,
        Readiness::InProgress(message) => Some(condition(condition::RECONCILING, message)),
        Readiness::Failed(message) => Some(condition(condition::STALLED, message)),
    };
    let is_generic = |condition: &&Value| {
        [condition::READY, condition::RECONCILING, condition::STALLED]
            .iter()
            .any(|kind| condition["type"] == *kind)
    };
    let others = kogge_model::object::items(object, "/status/conditions")
        .iter()
        .filter(|it| !is_generic(it));
    let conditions: Vec<Value> = first.into_iter().chain(others.cloned()).collect();
    crate::values::merge(object, &json!({"status": {"conditions": conditions}}));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn lists_and_events_show_readiness_across_chunks() {
        let list = json!({"apiVersion": "v1", "kind": "ServiceList",
            "items": [{"spec": {"type": "LoadBalancer"}}]});
        let event = json!({"type": "ADDED", "object": {"kind": "Db",
            "status": {"conditions": [{"type": "Ready", "status": "True"}]}}});
        let text = format!("{event}\n{list}");
        let chunks: Vec<_> = text.as_bytes().chunks(7).map(Bytes::copy_from_slice).collect();
        let body = StreamBody::new(stream::iter(chunks).map(|it| Ok(Frame::data(it))));
        let judge: Judge =
            Arc::new(|it| (it["kind"] == "Db").then(|| Readiness::Failed("m".into())));
        let body = with_readiness(Response::new(body.boxed_unsync()), judge).into_body();
        let bytes = body.collect().await.unwrap().to_bytes();
        let all = serde_json::Deserializer::from_slice(&bytes).into_iter::<Value>();
        let all: Vec<Value> = all.map(Result::unwrap).collect();
        let stalled = json!([{"type": "Stalled", "status": "True", "message": "m"}]);
        assert_eq!(all[0]["object"]["status"]["conditions"], stalled);
        assert_eq!(all[1]["items"][0]["spec"]["clusterIP"], "None");
    }
}
