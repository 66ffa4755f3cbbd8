//! Shortens the calm pods in a context's lists and watches, before the hub of a trial keeps them.
//!
//! The fleet view holds each pod of each cluster, and pages show only a few fields of a healthy one.
//! A pod with a fault stays whole, and so does a pod that a page gets by its name.

use std::io;

use bytes::Bytes;
use futures::{FutureExt as _, TryStreamExt as _};
use http::{Request, Response, header};
use http_body_util::BodyExt as _;
use kogge_apiserver::Body;
use kogge_client::{Client, forward::ResponseBody};
use kogge_model::{
    Part::{self, Only, Whole},
    object::{self, items, text},
};
use serde::Deserialize;
use serde_json::{Value, value::RawValue};
use tower::{BoxError, service_fn};

const JSON: &str = "application/json";

/// All contexts send their pages at once, so these are shorter than usual.
const PAGE: (&str, &str) = ("limit=500", "limit=200");

const POD: Part = Only(&[
    ("apiVersion", Whole),
    ("kind", Whole),
    ("metadata", Part::Except(&[("annotations", Part::Nothing), ("managedFields", Part::Nothing)])),
    ("spec", SPEC),
    ("status", STATUS),
]);
const SPEC: Part = Only(&[
    ("containers", CONTAINER),
    ("initContainers", CONTAINER),
    ("nodeName", Whole),
    ("overhead", Whole),
    ("resources", Whole),
    ("restartPolicy", Whole),
]);
const CONTAINER: Part =
    Only(&[("image", Whole), ("name", Whole), ("resources", Whole), ("restartPolicy", Whole)]);
const STATUS: Part = Only(&[
    ("conditions", Only(&[("status", Whole), ("type", Whole)])),
    ("containerStatuses", CONTAINER_STATUS),
    ("initContainerStatuses", CONTAINER_STATUS),
    ("phase", Whole),
    ("startTime", Whole),
]);
const CONTAINER_STATUS: Part =
    Only(&[("name", Whole), ("ready", Whole), ("restartCount", Whole), ("state", Whole)]);

#[derive(Deserialize)]
struct List<'a> {
    #[serde(borrow)]
    metadata: &'a RawValue,
    #[serde(borrow)]
    items: Option<Vec<&'a RawValue>>,
}

#[derive(Deserialize)]
struct Event<'a> {
    #[serde(borrow, rename = "type")]
    kind: &'a RawValue,
    #[serde(borrow)]
    object: &'a RawValue,
}

/// Returns a read-only client of the same cluster.
pub fn client(cluster: Client) -> Client {
    kogge_client::from_service(service_fn(move |it| answer(cluster.clone(), it).boxed()))
        .read_only()
}

async fn answer(
    cluster: Client,
    request: Request<ResponseBody>,
) -> Result<Response<Body>, BoxError> {
    let (head, body) = request.into_parts();
    let accepts_json = head.headers.get(header::ACCEPT).is_none_or(|it| it == JSON);
    let has_pods = accepts_json && head.uri.path() == "/api/v1/pods";
    let is_watch = head.uri.query().unwrap_or_default().split('&').any(|it| it == "watch=true");
    if has_pods && !is_watch {
        let (usual, shorter) = PAGE;
        // Unlike a forwarded request, this one is compressed. A refusal is repeated for its status.
        match cluster.raw(&head.uri.to_string().replace(usual, shorter)).await {
            Ok(page) => return Ok(Response::new(Body::whole(list(&page).unwrap_or(page)))),
            Err(error) if error.is_unreachable() => return Err(error.fault.into()),
            Err(_) => {}
        }
    }
    let request = Request::from_parts(head, body.collect_bytes().await?);
    let mut response = cluster.forward(request).await.map_err(|it| it.fault)?;
    let has_events = has_pods && is_watch && response.status().is_success();
    response.headers_mut().remove(header::CONTENT_LENGTH);
    Ok(response.map(|body| {
        let chunks = body.into_data_stream().map_err(io::Error::other);
        let mut line = Vec::new();
        Body::try_stream(
            chunks.map_ok(move |it| if has_events { events(&mut line, &it) } else { it }),
        )
    }))
}

/// `None` if the text is no list.
fn list(page: &str) -> Option<String> {
    let List { metadata, items } = serde_json::from_str(page).ok()?;
    let items = items.into_iter().flatten().map(pod).collect::<Vec<_>>().join(",");
    Some(format!(
        r#"{{"apiVersion":"v1","kind":"PodList","metadata":{metadata},"items":[{items}]}}"#
    ))
}

/// Returns the lines that a chunk completes. `line` keeps the start of the next one.
fn events(line: &mut Vec<u8>, chunk: &[u8]) -> Bytes {
    let mut lines = Vec::new();
    for piece in chunk.split_inclusive(|it| *it == b'\n') {
        line.extend_from_slice(piece);
        if !piece.ends_with(b"\n") {
            break;
        }
        match serde_json::from_slice(line) {
            Ok(Event { kind, object }) => {
                lines.extend(format!("{{\"type\":{kind},\"object\":{}}}\n", pod(object)).bytes());
            }
            Err(_) => lines.extend_from_slice(line),
        }
        line.clear();
    }
    lines.into()
}

fn pod(whole: &RawValue) -> String {
    let short = POD.parse(whole.get().as_bytes()).ok().filter(is_calm);
    short.map_or_else(|| whole.get().to_owned(), |it| it.to_string())
}

/// A pod without an owner is a workload of its own, whose page needs all of it.
fn is_calm(pod: &Value) -> bool {
    let mut containers = items(pod, "/status/containerStatuses").iter();
    !items(pod, "/metadata/ownerReferences").is_empty()
        && (object::is_ready(pod) || text(pod, "/status/phase") == "Succeeded")
        && containers.all(|it| it["restartCount"] == 0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn web(ready: &str, restarts: u32) -> Value {
        json!({"metadata": {"name": "web", "ownerReferences": [{"name": "web"}]},
            "spec": {"containers": [{"name": "web", "image": "nginx", "env": [{"name": "A"}]}]},
            "status": {"conditions": [{"type": "Ready", "status": ready}],
                "containerStatuses": [{"name": "web", "restartCount": restarts}]}})
    }

    #[test]
    fn only_calm_pods_lose_fields() {
        let pods = [web("True", 0), web("False", 0), web("True", 1)];
        let page = json!({"metadata": {"continue": "next"}, "items": pods});
        let short: Value = serde_json::from_str(&list(&page.to_string()).unwrap()).unwrap();
        assert_eq!(short["metadata"]["continue"], "next");
        let containers = &short["items"][0]["spec"]["containers"];
        assert_eq!(*containers, json!([{"name": "web", "image": "nginx"}]));
        assert_eq!(items(&short, "/items")[1..], pods[1..]);
    }

    #[test]
    fn events_are_whole_lines_however_their_chunks_end() {
        let expired = json!({"type": "ERROR", "object": {"status": "Failure", "code": 410}});
        let stream = format!("{}\n{expired}\n", json!({"type": "ADDED", "object": web("True", 0)}));
        for size in [1, 7, 9000] {
            let mut line = Vec::new();
            let chunks = stream.as_bytes().chunks(size).flat_map(|it| events(&mut line, it));
            let text = String::from_utf8(chunks.collect()).unwrap();
            let read: Vec<Value> =
                text.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
            assert!(read[0]["object"]["metadata"]["name"] == "web" && !text.contains("env"));
            assert_eq!(read[1], expired);
        }
    }
}
