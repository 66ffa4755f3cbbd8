//! Logs, exec, delete, evict and patch on objects of the view. They go to the object's cluster as
//! the calling user, so the RBAC of the hub and that of the cluster both apply.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderValue, Request, Response, StatusCode, header};
use kogge_apiserver::{
    Body, Delegate, RequestInfo, User, decode, resource_metrics, response,
    status::{Cause, Failure},
};
use kogge_model::{ObjectKey, command, object};
use serde_json::Value;

use super::{
    FleetView, Located, changes, instances, is_viewed, names,
    responses::{self, MAX_OBJECT},
};
use crate::access::proxy;

const JSON: HeaderValue = HeaderValue::from_static("application/json");

impl Delegate for FleetView {
    fn handles(&self, _: &User, info: &RequestInfo) -> bool {
        if !is_viewed(info) || info.group == resource_metrics::GROUP {
            return proxy::handles(info) || self.written_instance(info).is_some();
        }
        let is_action = info.is_stream() || info.verb != "get" && !info.is_apply;
        is_action && self.locate(info).is_some() || info.is_stream() && info.resource == "pods"
    }

    fn answer(
        &self,
        user: Arc<User>,
        info: RequestInfo,
        request: Request<Bytes>,
    ) -> BoxFuture<'_, Result<Response<Body>, Failure>> {
        Box::pin(async move {
            if proxy::handles(&info) {
                return proxy::answer(&self.apis, &user, &info, request).await;
            }
            if let Some(owner) = self.written_instance(&info)
                && !is_restart(&info, &request)
            {
                return Err(refusal(&info, &owner));
            }
            let (at, warning) = match self.locate(&info) {
                Some(at) => (at, None),
                None => self.locate_template(&info)?,
            };
            let mut response = self.act(&at, &user, &info, request).await?;
            response::add_warnings(&mut response, warning.as_slice());
            Ok(response)
        })
    }
}

impl FleetView {
    async fn act(
        &self,
        at: &Located,
        user: &User,
        info: &RequestInfo,
        mut request: Request<Bytes>,
    ) -> Result<Response<Body>, Failure> {
        let on_fleet = at.resource.path(info.namespace.as_deref(), name_of(info));
        let target = format!("{}{}", at.path, proxy::below(request.uri(), &on_fleet)?);
        if info.subresource == "proxy" {
            return at.api.forward(user, &target, request).await;
        }
        if !info.is_stream() {
            self.convert_request(at, info, &mut request)?;
        }
        // The hub must be able to read the response.
        request.headers_mut().remove(header::ACCEPT_ENCODING);
        request
            .headers_mut()
            .insert(header::ACCEPT, HeaderValue::from_static("application/json, */*"));
        let response = at.api.forward(user, &target, request).await?;
        if info.is_stream() && response.status() < StatusCode::BAD_REQUEST {
            return Ok(response);
        }
        convert_response(at, response).await
    }

    /// The instance that has the object which a request would change. An apply creates a template.
    fn written_instance(&self, info: &RequestInfo) -> Option<ObjectKey> {
        let kind = instances::kind_of(info).filter(|_| !info.is_apply)?;
        let is_write = matches!(info.verb.as_str(), "update" | "patch" | "delete");
        let at = self.locate(info).filter(|_| is_write)?;
        let namespace = info.namespace.as_deref()?;
        let owners =
            instances::owners(&self.cache, &ObjectKey::new(&info.group, kind, namespace, &at.name));
        owners.into_iter().find(|(cluster, _)| *cluster == at.api.name).map(|(_, owner)| owner)
    }

    /// Finds the pod of a Pod template. If several clusters run it, a warning names the choice.
    fn locate_template(&self, info: &RequestInfo) -> Result<(Located, Option<String>), Failure> {
        let namespace = info.namespace.as_deref().unwrap_or_default();
        let name = name_of(info);
        if !info.is_stream() || info.resource != "pods" || !self.is_stored(info) {
            return Err(Failure::not_found(&info.group, &info.resource, name));
        }
        let binding =
            self.cache.binding(&ObjectKey::new("", "Pod", namespace, name)).unwrap_or_default();
        let mut pods =
            binding.spec.clusters.iter().filter_map(|it| self.locate_on(&it.name, name, info));
        let first = pods.next().ok_or_else(|| {
            Failure::bad_request(format!(
                "pod {name} runs on no cluster; for the reason, run: {run}",
                run = command!("kogge why pod/{} -n {}", name, namespace)
            ))
        })?;
        let choice =
            format!("pod {name} runs on several clusters; using {name}.{}", first.api.name);
        Ok((first, pods.next().map(|_| choice)))
    }

    /// Checks a write, and gives its body the name and the resourceVersion of the cluster.
    fn convert_request(
        &self,
        at: &Located,
        info: &RequestInfo,
        request: &mut Request<Bytes>,
    ) -> Result<(), Failure> {
        let action = (info.verb.as_str(), info.subresource.as_str());
        if !matches!(action, ("delete" | "patch", "") | ("create", "eviction")) {
            let message = format!(
                "the fleet does not support this request for {}; {}",
                name_of(info),
                advice(at)
            );
            return Err(Failure::new(405, "MethodNotAllowed", message));
        }
        if request.body().is_empty() {
            return Ok(());
        }
        let media = request.headers().get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
        let mut body = decode::body(media.unwrap_or_default(), request.body())?.value;
        if info.verb == "patch" {
            if !changes::is_restart(&body) || instances::kind_of(info).is_none() {
                check_patch(at, info, &body)?;
            }
        } else {
            request.headers_mut().insert(header::CONTENT_TYPE, JSON);
        }
        if let Some(name) = body.pointer_mut("/metadata/name").filter(|it| *it == name_of(info)) {
            *name = at.name.as_str().into();
        }
        if let Some(mirror) = self.mirrors.get(&at.resource) {
            let translate =
                |it: &str| mirror.origin_version(info.namespace.as_deref(), name_of(info), it);
            changes::translate_versions(&mut body, translate);
        }
        *request.body_mut() = body.to_string().into();
        Ok(())
    }
}

fn is_restart(info: &RequestInfo, request: &Request<Bytes>) -> bool {
    let patch = serde_json::from_slice(request.body()).unwrap_or_default();
    info.verb == "patch" && info.subresource.is_empty() && changes::is_restart(&patch)
}

fn refusal(info: &RequestInfo, owner: &ObjectKey) -> Failure {
    let restart =
        if info.group == "apps" { "; the fleet allows only kubectl rollout restart" } else { "" };
    Failure::forbidden(format!(
        "{} belongs to {}, so change it in that object's source{restart}",
        name_of(info),
        instances::title(owner)
    ))
}

fn check_patch(at: &Located, info: &RequestInfo, patch: &Value) -> Result<(), Failure> {
    let Some(field) = changes::refused_field(patch) else { return Ok(()) };
    let message = format!("Forbidden: cannot be changed on the fleet; {}", advice(at));
    let cause = Cause { reason: "FieldValueForbidden", message, field };
    Err(Failure::invalid(&info.group, &at.resource.kind, name_of(info), vec![cause]))
}

fn advice(at: &Located) -> String {
    format!(
        "use the name {} with {run} (see kogge kubeconfig)",
        at.name,
        run = command!("kubectl --context {}", at.api.name)
    )
}

fn name_of(info: &RequestInfo) -> &str {
    info.name.as_deref().unwrap_or_default()
}

/// Gives an object its form on the fleet, and names the cluster in an error.
async fn convert_response(
    at: &Located,
    response: Response<Body>,
) -> Result<Response<Body>, Failure> {
    let (mut parts, body) = response.into_parts();
    let bytes = at.api.collect(body, MAX_OBJECT).await?;
    let converted = match responses::value(&at.api, &bytes) {
        Ok(status) if status["kind"] == "Status" => Some(convert_status(at, status)),
        Ok(object) => names::on_fleet(object, &at.resource, &at.api.name),
        Err(_) => None,
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    let bytes = converted.map_or(bytes, |it| it.to_string().into());
    Ok(Response::from_parts(parts, Body::whole(bytes)))
}

fn convert_status(at: &Located, mut status: Value) -> Value {
    let cluster = &at.api.name;
    if let Some(name) = status.pointer_mut("/details/name").filter(|it| **it == at.name) {
        *name = format!("{}.{cluster}", at.name).into();
    }
    if status["status"] == "Failure" {
        let message = object::text(&status, "/message");
        let is_rbac = status["code"] == 403 && message.contains(" cannot ");
        let hint = if is_rbac {
            "; the hub allows this, but a role on the cluster must allow it too"
        } else {
            ""
        };
        status["message"] = format!("cluster {cluster}: {message}{hint}").into();
    }
    status
}
