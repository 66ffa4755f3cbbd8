//! Shows Helm's wait the readiness of templates, where its own rules (kstatus) cannot find it.
//!
//! Helm waits with a list and a watch for each kind. Only their responses are changed. Helm writes
//! nothing that it has read this way.

use std::{
    collections::BTreeMap,
    future::ready,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use futures::{StreamExt as _, stream};
use http::{Response, Uri, header::CONTENT_LENGTH};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use kogge_api::condition;
use kogge_model::{ObjectKey, locks, object};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{
    Activity,
    gateway::{Body, BoxError},
};
use crate::Target;

/// The time between two looks at the objects that Helm waits for.
const JUDGE_INTERVAL: Duration = Duration::from_secs(1);

/// The result of a user's rule in `healthCheckExprs`, or of the gate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readiness {
    Ready,
    /// Only the gate keeps the object off some clusters, which must not fail the release.
    LeftToGate,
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

pub(super) fn is_watch(uri: &Uri) -> bool {
    uri.query().unwrap_or_default().split('&').any(|it| it == "watch=true")
}

/// The lists and watches of one run.
pub(super) struct Informers {
    judge: Judge,
    activity: Activity,
    release: String,
    /// The objects of the release as Helm has last read them, by the path of their list.
    shown: Mutex<BTreeMap<String, BTreeMap<ObjectKey, Shown>>>,
}

struct Shown {
    live: Value,
    readiness: Option<Readiness>,
}

enum Input {
    Chunk(Result<Bytes, BoxError>),
    Tick,
    End,
}

impl Informers {
    pub fn new(judge: Judge, activity: Activity, target: &Target) -> Self {
        Self { judge, activity, release: target.name.clone(), shown: Mutex::default() }
    }

    /// Changes each line of a response: a list, or an event of a watch. A watch also gets an event when the
    /// readiness of an object changes without the object.
    pub fn with_readiness(self: &Arc<Self>, uri: &Uri, response: Response<Body>) -> Response<Body> {
        let (mut parts, body) = response.into_parts();
        parts.headers.remove(CONTENT_LENGTH);
        let this = self.clone();
        let path = uri.path().to_owned();
        let is_watch = is_watch(uri) && parts.status.is_success();
        let mut pending = BytesMut::new();
        // A list may end without a line break.
        let chunks = body.into_data_stream().chain(stream::iter([Ok(Bytes::from_static(b"\n"))]));
        let chunks = chunks.map(Input::Chunk).chain(stream::iter([Input::End]));
        let ticks = stream::repeat(()).then(|()| sleep(JUDGE_INTERVAL)).map(|()| Input::Tick);
        let inputs =
            stream::select(chunks, ticks).take_while(|it| ready(!matches!(it, Input::End)));
        let frames = inputs.map(move |input| {
            let Input::Chunk(chunk) = input else {
                return Ok(Frame::data(if is_watch { this.news(&path) } else { Bytes::new() }));
            };
            let chunk = chunk?;
            let rest = chunk.iter().rev().position(|it| *it == b'\n');
            pending.extend_from_slice(&chunk);
            let lines = pending.split_to(rest.map_or(0, |it| pending.len() - it));
            let lines =
                lines.split_inclusive(|it| *it == b'\n').flat_map(|it| this.changed(&path, it));
            Ok(Frame::data(lines.collect::<Bytes>()))
        });
        Response::from_parts(parts, StreamBody::new(frames).boxed_unsync())
    }

    fn changed(&self, path: &str, line: &[u8]) -> Vec<u8> {
        let Ok(mut it) = serde_json::from_slice::<Value>(line) else { return line.to_vec() };
        let kind = it["kind"].as_str().and_then(|it| it.strip_suffix("List")).map(Value::from);
        let api_version = it["apiVersion"].clone();
        let is_deleted = it["type"] == "DELETED";
        if let (Some(kind), Some(Value::Array(items))) = (kind, it.get_mut("items")) {
            for item in items.iter_mut().filter(|it| it.is_object()) {
                item["apiVersion"] = api_version.clone();
                item["kind"] = kind.clone();
                self.read(path, item, false);
            }
        } else if let Some(object) = it.get_mut("object") {
            self.read(path, object, is_deleted);
        }
        format!("{it}\n").into_bytes()
    }

    fn read(&self, path: &str, live: &mut Value, is_deleted: bool) {
        let readiness = (self.judge)(live);
        let is_own = object::annotation(live, "meta.helm.sh/release-name") == Some(&self.release);
        // Objects without a spec, such as Secrets, are ready at once.
        if is_own && live["spec"].is_object() {
            self.activity.record_object(live, is_deleted);
            let key = ObjectKey::of(live);
            let mut all = locks::lock(&self.shown);
            let shown = all.entry(path.to_owned()).or_default();
            if is_deleted {
                shown.remove(&key);
            } else {
                shown.insert(key, Shown { live: live.clone(), readiness: readiness.clone() });
            }
        }
        show(live, readiness);
    }

    /// The events for the objects of one list whose readiness has changed.
    fn news(&self, path: &str) -> Bytes {
        // By now Helm has read all lists of this wait, and so its Jobs.
        self.activity.record_wait();
        let mut events = String::new();
        for shown in
            locks::lock(&self.shown).get_mut(path).into_iter().flat_map(|it| it.values_mut())
        {
            let readiness = (self.judge)(&shown.live);
            if readiness != shown.readiness {
                let mut object = shown.live.clone();
                show(&mut object, readiness.clone());
                shown.readiness = readiness;
                events.push_str(&format!("{}\n", json!({"type": "MODIFIED", "object": object})));
            }
        }
        events.into()
    }
}

/// Gives an object the status that kstatus takes for current.
fn show_as_current(object: &mut Value) {
    let holds = |kind| json!({"type": kind, "status": "True", "reason": "NewReplicaSetAvailable"});
    let mut status = match object::text(object, "/kind") {
        "Deployment" => json!({"conditions": [holds("Available"), holds(condition::PROGRESSING)]}),
        "DaemonSet" => json!({"desiredNumberScheduled": 0, "currentNumberScheduled": 0,
            "updatedNumberScheduled": 0, "numberAvailable": 0, "numberReady": 0}),
        "Job" => json!({"conditions": [{"type": "Complete", "status": "True"}]}),
        "Pod" => json!({"phase": "Succeeded"}),
        "PersistentVolumeClaim" => json!({"phase": "Bound"}),
        _ => json!({}),
    };
    if let Some(generation) = object["metadata"].get("generation") {
        status["observedGeneration"] = generation.clone();
    }
    object["status"] = status;
    if object::group(object) == "apps" {
        object["spec"]["replicas"] = 0.into();
        object["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    }
}

fn show(object: &mut Value, readiness: Option<Readiness>) {
    // kstatus waits for the cluster IP of a LoadBalancer. Only the clusters assign one.
    let is_service = object["apiVersion"] == "v1" && object["kind"] == "Service";
    if is_service
        && object["spec"]["type"] == "LoadBalancer"
        && object["spec"]["clusterIP"].is_null()
    {
        object["spec"]["clusterIP"] = "None".into();
    }
    let Some(readiness) = readiness else { return };
    let condition = |kind, message| json!({"type": kind, "status": "True", "message": message});
    let first = match readiness {
        Readiness::LeftToGate => return show_as_current(object),
        Readiness::Ready => None,
        Readiness::InProgress(message) => Some(condition(condition::RECONCILING, message)),
        Readiness::Failed(message) => Some(condition(condition::STALLED, message)),
    };
    let is_generic = |condition: &&Value| {
        [condition::READY, condition::RECONCILING, condition::STALLED]
            .iter()
            .any(|kind| condition["type"] == *kind)
    };
    let others = object::items(object, "/status/conditions").iter().filter(|it| !is_generic(it));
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
        let target = Target { name: "web".into(), namespace: "a".into(), storage: "a".into() };
        let informers = Arc::new(Informers::new(judge, Activity::default(), &target));
        let response = Response::new(body.boxed_unsync());
        let body = informers.with_readiness(&Uri::default(), response).into_body();
        let bytes = body.collect().await.unwrap().to_bytes();
        let all = serde_json::Deserializer::from_slice(&bytes).into_iter::<Value>();
        let all: Vec<Value> = all.map(Result::unwrap).collect();
        let stalled = json!([{"type": "Stalled", "status": "True", "message": "m"}]);
        assert_eq!(all[0]["object"]["status"]["conditions"], stalled);
        assert_eq!(all[1]["items"][0]["spec"]["clusterIP"], "None");
    }
}
