//! The client, and the verbs of the Kubernetes API on plain JSON objects.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use http::{Method, Request, Response, header};
use kogge_model::{Part, Resource};
use serde_json::{Value, json};

use crate::{
    error::Error,
    forward::{self, ResponseBody, Transports},
    kinds::Kinds,
    limits::{Allowance, Pages, Size},
};

pub(crate) const JSON: &str = "application/json";
const MERGE_PATCH: &str = "application/merge-patch+json";
const METADATA_ONLY: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

/// A client of one cluster's API. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    pub(crate) kube: kube::Client,
    pub(crate) kinds: Arc<Kinds>,
    reconnects: tokio::sync::watch::Sender<()>,
    /// `None` if `kube` has no timeouts, and so can forward requests itself.
    transports: Option<Arc<Transports>>,
    pub(crate) request_id: Option<header::HeaderValue>,
    pub(crate) user: Option<header::HeaderValue>,
    pub(crate) program: Option<&'static str>,
    pub(crate) write_check: Option<WriteCheck>,
    pub(crate) on_warning: Option<OnWarning>,
    /// The part of an answer that the verbs return.
    pub(crate) answer: Part,
    /// See [`Client::of_own_server`].
    pub(crate) is_own_server: bool,
}

/// Returns the reason why a client may not write now, if there is one.
pub type WriteCheck = Arc<dyn Fn() -> Option<&'static str> + Send + Sync>;

type OnWarning = Arc<dyn Fn(&str) + Send + Sync>;

/// Options of a server-side apply.
#[derive(Clone, Copy, Debug)]
pub struct Apply<'a> {
    pub manager: &'a str,
    /// Take fields over from other managers instead of failing with a conflict.
    pub force: bool,
    pub dry_run: bool,
}

#[derive(Clone, Debug, Default)]
pub struct DeleteOptions {
    /// Delete only the object with this uid.
    pub uid: Option<String>,
    /// Delete the object only if it has not changed since this version.
    pub resource_version: Option<String>,
    /// `Background` (if none is given), `Foreground` or `Orphan`.
    pub propagation: Option<&'static str>,
    pub grace_period_seconds: Option<u32>,
}

impl Client {
    pub(crate) fn new(kube: kube::Client) -> Self {
        let reconnects = tokio::sync::watch::Sender::new(());
        let transports = None;
        let request_id = None;
        let user = None;
        let write_check = None;
        Self {
            kube,
            kinds: Arc::default(),
            reconnects,
            transports,
            request_id,
            user,
            write_check,
            program: None,
            on_warning: None,
            answer: Part::Whole,
            is_own_server: false,
        }
    }

    /// Returns a client with higher limits for answers. Use it for a server that this program
    /// belongs to, or that its user has named, and never for a cluster of the hub.
    #[must_use]
    pub fn of_own_server(self) -> Self {
        Self { is_own_server: true, ..self }
    }

    pub(crate) fn allowance(&self, limit: Size) -> Allowance {
        Allowance::of_server(limit, self.is_own_server)
    }

    /// Returns a client whose verbs call `check` before each write. A refused write fails as
    /// unreachable. Forwarded requests are not checked.
    #[must_use]
    pub fn with_write_check(&self, check: WriteCheck) -> Self {
        Self { write_check: Some(check), ..self.clone() }
    }

    /// Returns a client for writes. Its verbs return a *receipt*: the object with nothing but its name
    /// and its resourceVersion.
    #[must_use]
    pub fn with_receipts(&self) -> Self {
        const METADATA: Part =
            Part::Only(&[("name", Part::Whole), ("resourceVersion", Part::Whole)]);
        Self { answer: Part::Only(&[("metadata", METADATA)]), ..self.clone() }
    }

    /// Returns a client whose verbs pass the warnings of successful requests to `show`.
    #[must_use]
    pub fn with_warnings(&self, show: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { on_warning: Some(Arc::new(show)), ..self.clone() }
    }

    /// Returns a client whose verbs and forwarded requests carry `id` in the header `Audit-ID`. A
    /// server writes it into its audit log.
    #[must_use]
    pub fn for_request(&self, id: Option<&str>) -> Self {
        Self { request_id: id.and_then(|it| it.parse().ok()), ..self.clone() }
    }

    pub fn request_id(&self) -> Option<&str> {
        self.request_id.as_ref()?.to_str().ok()
    }

    /// Returns a client with this user agent. A server takes it for the field manager of patches.
    #[must_use]
    pub fn named(&self, program: &'static str) -> Self {
        Self { program: Some(program), ..self.clone() }
    }

    /// Returns a client whose verbs impersonate a user. `None` if no header can have that name.
    pub fn impersonating(&self, user: &str) -> Option<Self> {
        Some(Self { user: Some(user.parse().ok()?), ..self.clone() })
    }

    pub(crate) fn with_transports(self, transports: Arc<Transports>) -> Self {
        Self { transports: Some(transports), ..self }
    }

    /// Sends any request with this client's credentials, without a time limit. Returns the response
    /// with any status. `hyper::upgrade::on` takes over its connection after status 101.
    pub async fn forward(&self, request: Request<Bytes>) -> Result<Response<ResponseBody>, Error> {
        let path = request.uri().path().to_owned();
        let request = self.with_headers(request);
        let response = match &self.transports {
            Some(transports) => transports.forward(request).boxed().await,
            None => forward::send(&self.kube, request).boxed().await,
        };
        response.map_err(|fault| Error::new("request", path, fault))
    }

    /// Aborts the requests of all clones. Watches continue over new connections. Call this when a
    /// silent server is back: its old connections may be dead, and would only time out after
    /// minutes.
    pub fn reconnect(&self) {
        if let Some(transports) = &self.transports {
            transports.reset();
        }
        self.reconnects.send_replace(());
    }

    /// Returns at the next call of [`Client::reconnect`].
    pub(crate) async fn aborted(&self) {
        // The sender lives as long as the client does.
        let _ = self.reconnects.subscribe().changed().await;
    }

    pub async fn get(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, Error> {
        let path = resource.path(namespace, Some(name));
        self.send("get", &path, request(Method::GET, &path, JSON, None)).await
    }

    /// Returns only an object's metadata: labels, annotations, owners and managers.
    pub async fn get_metadata(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, Error> {
        let path = resource.path(namespace, Some(name));
        let mut request = request(Method::GET, &path, JSON, None);
        request
            .headers_mut()
            .insert(header::ACCEPT, header::HeaderValue::from_static(METADATA_ONLY));
        self.send("get", &path, request).await
    }

    /// Lists the objects of a namespace, or of all namespaces if it is empty.
    pub async fn list(
        &self,
        resource: &Resource,
        namespace: &str,
        label_selector: &str,
    ) -> Result<Vec<Value>, Error> {
        self.list_by(resource, namespace, "labelSelector", label_selector).await
    }

    /// Lists the pods that are bound to a node.
    pub async fn pods_on(&self, node: &str) -> Result<Vec<Value>, Error> {
        let selector = format!("spec.nodeName={node}");
        self.list_by(&Resource::pods(), "", "fieldSelector", &selector).await
    }

    async fn list_by(
        &self,
        resource: &Resource,
        namespace: &str,
        parameter: &str,
        selector: &str,
    ) -> Result<Vec<Value>, Error> {
        let mut query = String::new();
        if !selector.is_empty() {
            query.push_str(&format!("&{parameter}={}", encode(selector)));
        }
        let mut items = Vec::new();
        let mut next = String::new();
        let base = resource.path(namespace, None);
        let mut pages = Pages::new(Size::LIST, self.is_own_server);
        loop {
            let path = format!("{base}?limit={}{query}{next}", pages.length);
            let request = pages.allowance.attach(request(Method::GET, &path, JSON, None));
            let mut page = match self.send("list", &path, request).await {
                Err(_) if pages.shorten() => continue,
                page => page?,
            };
            if let Some(Value::Array(more)) = page.get_mut("items").map(Value::take) {
                items.extend(more);
            }
            match page.pointer("/metadata/continue").and_then(Value::as_str) {
                Some(token) if !token.is_empty() => next = format!("&continue={}", encode(token)),
                _ => break,
            }
            pages.turn().map_err(|fault| Error::new("list", &base, fault))?;
        }
        for item in &mut items {
            // Kubernetes leaves the kind out of list items. Callers that store an item need it.
            item["apiVersion"] = resource.api_version().into();
            item["kind"] = resource.kind.clone().into();
        }
        Ok(items)
    }

    pub async fn create(&self, resource: &Resource, object: &Value) -> Result<Value, Error> {
        let path = resource.path(kogge_model::object::namespace(object), None);
        self.send("create", &path, request(Method::POST, &path, JSON, Some(object))).await
    }

    /// Replaces an object; its resourceVersion, if set, must still be the newest.
    pub async fn update(&self, resource: &Resource, object: &Value) -> Result<Value, Error> {
        let path = object_path(resource, object);
        self.send("update", &path, request(Method::PUT, &path, JSON, Some(object))).await
    }

    /// Server-side apply.
    pub async fn apply(
        &self,
        resource: &Resource,
        object: &Value,
        options: Apply<'_>,
    ) -> Result<Value, Error> {
        let mut path = object_path(resource, object);
        path.push_str("?fieldManager=");
        path.push_str(&encode(options.manager));
        if options.force {
            path.push_str("&force=true");
        }
        if options.dry_run {
            path.push_str("&dryRun=All");
        }
        self.patch("apply", &path, "application/apply-patch+yaml", object).await
    }

    /// Sends a JSON merge patch for an object, or for its subresource `status` or `scale`.
    pub async fn merge(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
        subresource: Option<&str>,
        patch: &Value,
    ) -> Result<Value, Error> {
        let mut path = resource.path(namespace, Some(name));
        if let Some(subresource) = subresource {
            path.push('/');
            path.push_str(subresource);
        }
        self.patch("patch", &path, MERGE_PATCH, patch).await
    }

    /// Sends all of `object` as a JSON merge patch, with its own field manager.
    pub async fn merge_as(
        &self,
        resource: &Resource,
        object: &Value,
        manager: &str,
    ) -> Result<Value, Error> {
        let path = format!("{}?fieldManager={}", object_path(resource, object), encode(manager));
        self.patch("patch", &path, MERGE_PATCH, object).await
    }

    /// Sends a JSON patch: a list of operations that apply together or not at all.
    pub async fn json_patch(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
        operations: &Value,
    ) -> Result<Value, Error> {
        let path = resource.path(namespace, Some(name));
        self.patch("patch", &path, "application/json-patch+json", operations).await
    }

    /// POSTs to a subresource, such as a pod's `eviction` or `binding`.
    pub async fn post(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
        subresource: &str,
        body: &Value,
    ) -> Result<Value, Error> {
        let path = format!("{}/{subresource}", resource.path(namespace, Some(name)));
        self.send("create", &path, request(Method::POST, &path, JSON, Some(body))).await
    }

    pub async fn delete(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
        options: &DeleteOptions,
    ) -> Result<(), Error> {
        let path = resource.path(namespace, Some(name));
        let mut body = json!({
            "kind": "DeleteOptions", "apiVersion": "v1",
            "propagationPolicy": options.propagation.unwrap_or("Background"),
        });
        if let Some(uid) = &options.uid {
            body["preconditions"] = json!({"uid": uid});
        }
        if let Some(version) = &options.resource_version {
            body["preconditions"]["resourceVersion"] = version.as_str().into();
        }
        if let Some(seconds) = options.grace_period_seconds {
            body["gracePeriodSeconds"] = seconds.into();
        }
        self.send("delete", &path, request(Method::DELETE, &path, JSON, Some(&body))).await?;
        Ok(())
    }

    async fn patch(
        &self,
        verb: &'static str,
        path: &str,
        content_type: &str,
        body: &Value,
    ) -> Result<Value, Error> {
        self.send(verb, path, request(Method::PATCH, path, content_type, Some(body))).await
    }
}

fn object_path(resource: &Resource, object: &Value) -> String {
    resource.path(kogge_model::object::namespace(object), Some(kogge_model::object::name(object)))
}

pub(crate) fn request(
    method: Method,
    path: &str,
    content_type: &str,
    body: Option<&Value>,
) -> Request<Vec<u8>> {
    let body = body.map(|it| serde_json::to_vec(it).expect("JSON values always serialise"));
    let mut request = Request::new(body.unwrap_or_default());
    *request.method_mut() = method;
    *request.uri_mut() = path.parse().unwrap_or_else(|_| http::Uri::from_static("/invalid-path"));
    let content_type = header::HeaderValue::from_str(content_type)
        .expect("content types here are constants of visible ASCII");
    request.headers_mut().insert(header::CONTENT_TYPE, content_type);
    request.headers_mut().insert(header::ACCEPT, header::HeaderValue::from_static(JSON));
    request
}

/// Percent-encodes a query value.
pub fn encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => {
                encoded.push(char::from(byte));
            }
            _ => {
                const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
                encoded.push('%');
                encoded.push(char::from(DIGITS[usize::from(byte >> 4)]));
                encoded.push(char::from(DIGITS[usize::from(byte & 15)]));
            }
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn reconnect_aborts_running_requests() {
        let silent_server = tower::service_fn(|_: Request<kube::client::Body>| {
            std::future::pending::<Result<Response<kube::client::Body>, std::io::Error>>()
        });
        let client = crate::from_service(silent_server);
        let pods = Resource::pods();
        let reconnect = async {
            tokio::task::yield_now().await;
            client.reconnect();
        };
        let (response, ()) = tokio::join!(client.get(&pods, "n", "a"), reconnect);
        assert!(matches!(response, Err(Error { fault: crate::Fault::Aborted, .. })));
    }
}
