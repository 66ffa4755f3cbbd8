//! Answers the requests to Receivers. An accepted request annotates the selected objects, as `flux
//! reconcile` does. Their controllers then reconcile them.
//!
//! Callers have no credentials of the hub. The body is read only if the path is a Receiver's.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::{Body as _, Incoming};
use kogge_api::flux::Receiver;
use kogge_client::Error;
use kogge_flux_core::context::Shared;
use kogge_model::{ObjectKey, locks, well_known::REQUESTED_AT};
use kogge_notify::{
    Trigger, Triggers, namespace_of,
    webhook::{self, Refusal, lookup_key},
};
use serde_json::{Value, json};

use super::{read, receiver::observe};

/// The largest body in bytes, as in Flux.
const LARGEST_BODY: usize = 3 << 20;

/// The number of objects that are annotated at a time, so that they share one write to disk.
const CONCURRENCY: usize = 32;

/// The status and the text of a response that is not a success.
type Failure = (StatusCode, String);

/// The webhooks of all Receivers. Cheap to clone.
#[derive(Clone)]
pub struct Webhooks {
    pub(super) hub: Shared,
    /// Receivers by the [`lookup_key`] of their path.
    paths: Arc<Mutex<BTreeMap<Vec<u8>, ObjectKey>>>,
}

impl Webhooks {
    pub(crate) fn new(hub: Shared) -> Self {
        Self { hub, paths: Arc::default() }
    }

    pub(super) fn set_path(&self, receiver: &ObjectKey, path: Option<&str>) {
        let mut paths = locks::lock(&self.paths);
        paths.retain(|_, it| it != receiver);
        paths.extend(path.map(|it| (lookup_key(it), receiver.clone())));
    }

    /// Responds when the request to reconcile is stored. The caller limits the time.
    pub async fn answer(&self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let key = locks::lock(&self.paths).get(&lookup_key(request.uri().path())).cloned();
        let result = match &key {
            Some(key) => self.receive(key, request).await.inspect_err(|(status, reason)| {
                tracing::warn!(target: "kogge_hub::controllers::notification::webhooks", object = %key, receiver = %key, %status, reason, "a webhook failed");
            }),
            None => Err(not_found()),
        };
        let (status, text) = result
            .map_or_else(|it| it, |it| (StatusCode::OK, format!("objects to reconcile: {it}")));
        let mut response = Response::new(Full::from(text + "\n"));
        *response.status_mut() = status;
        let text = header::HeaderValue::from_static("text/plain; charset=utf-8");
        response.headers_mut().insert(header::CONTENT_TYPE, text);
        response
    }

    /// Returns the number of annotated objects.
    async fn receive(&self, key: &ObjectKey, request: Request<Incoming>) -> Result<usize, Failure> {
        let receiver: Receiver = read(&self.hub, key).ok_or_else(not_found)?;
        let observed = observe(&self.hub, key, &receiver).await;
        // The controller may not have seen a new token yet.
        let is_current = |it: String| lookup_key(&it) == lookup_key(request.uri().path());
        let token = observed.token.as_ref().map_err(|_| not_found())?;
        if !observed.path(&receiver).is_some_and(is_current) {
            return Err(not_found());
        }
        let unavailable =
            |state| (StatusCode::SERVICE_UNAVAILABLE, format!("the Receiver is {state}"));
        if receiver.spec.suspend {
            return Err(unavailable("suspended"));
        }
        let triggers = observed.triggers(&receiver).map_err(|_| unavailable("not ready"))?;
        let (head, body) = request.into_parts();
        let body = read_body(body).await?;
        let request = webhook::Request { headers: &head.headers, body: &body };
        let refused = |it: Refusal| (StatusCode::BAD_REQUEST, it.to_string());
        request.check(&receiver.spec, token).map_err(refused)?;
        let payload =
            if triggers.need_payload() { request.payload().map_err(refused)? } else { Value::Null };
        // A task of its own goes on if the sender closes the connection.
        let task = tokio::spawn(self.clone().trigger(key.namespace.clone(), triggers, payload));
        task.await.unwrap_or_else(|it| Err((StatusCode::INTERNAL_SERVER_ERROR, it.to_string())))
    }

    /// Annotates all selected objects, also if some are missing.
    async fn trigger(
        self,
        own: String,
        triggers: Triggers,
        payload: Value,
    ) -> Result<usize, Failure> {
        let mut selected = BTreeSet::new();
        let mut errors = BTreeSet::new();
        for trigger in triggers.all() {
            for key in self.candidates(trigger, &own) {
                let object =
                    self.hub.cache.value(&key).filter(|_| !self.hub.is_left_to_clusters(&key));
                let object = object.ok_or_else(|| format!("{key} does not exist"));
                match object.and_then(|it| trigger.selects(&it, &payload)) {
                    Ok(true) => drop(selected.insert(key)),
                    Ok(false) => {}
                    Err(error) => drop(errors.insert(error)),
                }
            }
            tokio::task::yield_now().await;
        }
        let count = selected.len();
        let mut writes =
            stream::iter(selected).map(|key| self.annotate(key)).buffer_unordered(CONCURRENCY);
        while let Some(result) = writes.next().await {
            errors.extend(result.err().map(|it| it.chain()));
        }
        errors.pop_first().map_or(Ok(count), |it| Err((StatusCode::INTERNAL_SERVER_ERROR, it)))
    }

    /// The objects of a trigger's kind, namespace and name.
    fn candidates(&self, trigger: &Trigger, own: &str) -> Vec<ObjectKey> {
        let kind = &trigger.selector.kind;
        let namespace = namespace_of(&trigger.selector, own);
        if let Some(name) = trigger.name() {
            return vec![ObjectKey::new(trigger.group, kind, namespace, name)];
        }
        let all = self.hub.cache.all(trigger.group, kind).into_iter().map(|(key, _)| key);
        all.filter(|it| it.namespace == namespace).collect()
    }

    async fn annotate(&self, key: ObjectKey) -> Result<(), Error> {
        let client = &self.hub.client;
        let resource = client.resource_of_kind(&key.group, &key.kind).await?;
        // The time has fractions of a second, so that two pushes in one second are two changes.
        let patch = json!({"metadata": {"annotations": {REQUESTED_AT: (self.hub.now)()}}});
        client.merge(&resource, &key.namespace, &key.name, None, &patch).await.map(drop)
    }
}

fn not_found() -> Failure {
    (StatusCode::NOT_FOUND, "no Receiver has this path".to_owned())
}

async fn read_body(body: Incoming) -> Result<Bytes, Failure> {
    let too_large = || (StatusCode::PAYLOAD_TOO_LARGE, "the body is larger than 3 MiB".to_owned());
    if (LARGEST_BODY as u64) < body.size_hint().lower() {
        return Err(too_large());
    }
    match Limited::new(body, LARGEST_BODY).collect().await {
        Ok(body) => Ok(body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => Err(too_large()),
        Err(_) => Err((StatusCode::BAD_REQUEST, "the body is incomplete".to_owned())),
    }
}
