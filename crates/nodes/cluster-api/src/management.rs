//! The requests to the management cluster, with limits for their answers and a fix in each error.

use std::sync::{Arc, Mutex};

use http::{Request, header};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use kogge_client::{Client, DeleteOptions, Fault, encode};
use kogge_model::{Resource, locks::lock, object, text};
use kogge_provider::{Error, ErrorKind};
use serde_json::{Value, json};

use crate::machines::{DELETE_ANNOTATION, Machine};

pub(crate) const API_GROUP: &str = "cluster.x-k8s.io";

/// The supported versions of [`API_GROUP`], the best one first.
const VERSIONS: [&str; 2] = ["v1beta2", "v1beta1"];

const PAGE_OBJECTS: usize = 500;
const MAX_PAGE_BYTES: usize = 32 << 20;
const MAX_PAGES: usize = 100;

/// Twice the nodes of the largest cluster, as during a rollout.
const MAX_OBJECTS: usize = 10_000;

pub(crate) struct Management {
    client: Client,
    /// The last discovery. The client's own cache would keep a version that an upgrade has removed.
    resources: Mutex<Arc<Vec<Resource>>>,
}

/// The certain outcome of a write of the replicas.
pub(crate) enum Scaled {
    Done,
    /// The group has another resourceVersion.
    Conflict,
    Refused(Error),
}

/// A request as RBAC names it. It has no name of an object, so that its errors do not change.
struct Action<'a> {
    verb: &'a str,
    resource: &'a Resource,
    subresource: &'a str,
    namespace: &'a str,
}

impl Management {
    pub fn new(client: Client) -> Self {
        Self { client, resources: Mutex::default() }
    }

    /// Returns the resource of a kind, if the cluster serves it in a supported version.
    pub async fn find(&self, group: &str, kind: &str) -> Result<Option<Resource>, Error> {
        let find = |all: &[Resource]| {
            let mut served = all.iter().filter(|it| it.group == group && it.kind == kind);
            let in_version = |version| served.clone().find(|it| it.version == version);
            if group == API_GROUP {
                VERSIONS.into_iter().find_map(in_version)
            } else {
                served.next()
            }
            .cloned()
        };
        let known = lock(&self.resources).clone();
        if let Some(resource) = find(&known) {
            return Ok(Some(resource));
        }
        let all = Arc::new(self.client.discover().await.map_err(|error| {
            let (kind, why) = explain(&error.fault);
            Error::new(kind, format!("could not discover the API of the management cluster: {why}"))
        })?);
        *lock(&self.resources) = all.clone();
        Ok(find(&all))
    }

    /// Returns the resource of one of Cluster API's kinds.
    pub async fn resource(&self, kind: &str) -> Result<Resource, Error> {
        self.find(API_GROUP, kind).await?.ok_or_else(|| {
            let message = format!(
                "the management cluster serves no {kind} of {API_GROUP} in {}; give the agent the \
                 kubeconfig of the cluster that runs Cluster API",
                VERSIONS.join(" or ")
            );
            Error::new(ErrorKind::Invalid, message)
        })
    }

    pub async fn get(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, Error> {
        let action = Action { verb: "get", resource, subresource: "", namespace };
        self.read(&action, &resource.path(namespace, Some(&encode(name)))).await
    }

    /// Passes each object to `each`, so that only one page is in memory.
    pub async fn list(
        &self,
        resource: &Resource,
        namespace: &str,
        selector: &str,
        mut each: impl FnMut(Value),
    ) -> Result<(), Error> {
        let action = Action { verb: "list", resource, subresource: "", namespace };
        let path = resource.path(namespace, None);
        let selector = encode(selector);
        let mut next = String::new();
        let mut count = 0;
        for _ in 0..MAX_PAGES {
            let query = format!("limit={PAGE_OBJECTS}&labelSelector={selector}&continue={next}");
            let mut page = self.read(&action, &format!("{path}?{query}")).await?;
            let items = match page["items"].take() {
                Value::Array(items) if items.iter().all(Value::is_object) => items,
                _ => return Err(action.nonsense()),
            };
            count += items.len();
            if count > MAX_OBJECTS {
                break;
            }
            for mut item in items {
                item["kind"] = resource.kind.as_str().into();
                each(item);
            }
            next = encode(object::text(&page, "/metadata/continue"));
            if next.is_empty() {
                return Ok(());
            }
        }
        let why =
            format!("it has more than {MAX_OBJECTS} objects or {MAX_PAGES} pages; remove some");
        Err(action.error(ErrorKind::Invalid, &why))
    }

    /// The verbs of the client read answers of any size.
    async fn read(&self, action: &Action<'_>, path: &str) -> Result<Value, Error> {
        let request = Request::get(path).header(header::ACCEPT, "application/json");
        let request = request.body(Vec::new().into()).map_err(|_| action.nonsense())?;
        let response = self.client.forward(request).await;
        let (head, body) =
            response.map_err(|error| self.failed(action, &error.fault))?.into_parts();
        let body = Limited::new(body, MAX_PAGE_BYTES).collect().await.map_err(|error| {
            if error.is::<LengthLimitError>() {
                let limit = text::size(MAX_PAGE_BYTES as u64);
                action.error(ErrorKind::Invalid, &format!("the answer has more than {limit}"))
            } else {
                action.error(ErrorKind::Unavailable, "the answer broke off")
            }
        })?;
        let status = head.status.to_string();
        let fault = match head.status.as_u16() {
            200 => {
                let answer = serde_json::from_slice(&body.to_bytes()).ok().filter(Value::is_object);
                return answer.ok_or_else(|| action.nonsense());
            }
            401 => Fault::Unauthorized(status),
            403 => Fault::Forbidden(status),
            404 => Fault::NotFound(status),
            429 => Fault::TooManyRequests(status),
            _ => Fault::Server(status),
        };
        Err(self.failed(action, &fault))
    }

    /// Sets the replicas if the group is unchanged. The error is a write that may have had its effect.
    pub async fn scale(
        &self,
        resource: &Resource,
        group: &Value,
        size: u32,
    ) -> Result<Scaled, Error> {
        let namespace = object::namespace(group);
        let name = object::name(group);
        let action = Action { verb: "patch", resource, subresource: "/scale", namespace };
        let patch = json!({"metadata": {"resourceVersion": object::resource_version(group)},
            "spec": {"replicas": size}});
        match self.client.merge(resource, namespace, name, Some("scale"), &patch).await {
            Ok(_) => Ok(Scaled::Done),
            Err(error) if error.is_conflict() => Ok(Scaled::Conflict),
            Err(error) if error.is_unreachable() || matches!(error.fault, Fault::Server(_)) => {
                Err(self.failed(&action, &error.fault))
            }
            Err(error) => Ok(Scaled::Refused(self.failed(&action, &error.fault))),
        }
    }

    /// Sets the annotation for the deletion, or removes it.
    pub async fn mark(
        &self,
        namespace: &str,
        machine: &Machine,
        mark: Option<&str>,
    ) -> Result<(), Error> {
        let resource = &self.resource("Machine").await?;
        let action = Action { verb: "patch", resource, subresource: "", namespace };
        let patch =
            json!({"metadata": {"uid": machine.uid, "annotations": {DELETE_ANNOTATION: mark}}});
        let result = self.client.merge(resource, namespace, &machine.name, None, &patch).await;
        match result {
            Err(error) if error.is_not_found() => Err(crate::decide::changed()),
            result => result.map(drop).map_err(|error| self.failed(&action, &error.fault)),
        }
    }

    pub async fn delete(&self, namespace: &str, machine: &Machine) -> Result<(), Error> {
        let resource = &self.resource("Machine").await?;
        let action = Action { verb: "delete", resource, subresource: "", namespace };
        let options = DeleteOptions { uid: Some(machine.uid.clone()), ..DeleteOptions::default() };
        match self.client.delete(resource, namespace, &machine.name, &options).await {
            Err(error) if !error.is_not_found() => Err(self.failed(&action, &error.fault)),
            _ => Ok(()),
        }
    }

    fn failed(&self, action: &Action<'_>, fault: &Fault) -> Error {
        let (mut kind, why) = explain(fault);
        if kind == ErrorKind::NotFound {
            *lock(&self.resources) = Arc::default();
            // Only a version that is gone lets a list fail in this way.
            if action.verb == "list" {
                kind = ErrorKind::Unavailable;
            }
        }
        action.error(kind, &why)
    }
}

impl Action<'_> {
    fn error(&self, kind: ErrorKind, why: &str) -> Error {
        let Self { verb, resource: Resource { plural, group, .. }, subresource, namespace } = self;
        let place = match *namespace {
            "" => "all namespaces".to_owned(),
            name => format!("the namespace {name}"),
        };
        Error::new(
            kind,
            format!("could not {verb} {plural}{subresource} of {group} in {place}: {why}"),
        )
    }

    fn nonsense(&self) -> Error {
        let why = "the answer is not that of an API server; check the kubeconfig of the management cluster";
        self.error(ErrorKind::Invalid, why)
    }
}

fn explain(fault: &Fault) -> (ErrorKind, String) {
    let kubeconfig = "the kubeconfig of the management cluster";
    match fault {
        Fault::Forbidden(_) => (
            ErrorKind::RightsMissing,
            "grant the agent this right on the management cluster".into(),
        ),
        Fault::Unauthorized(_) => {
            (ErrorKind::RightsMissing, format!("the credentials were refused; renew {kubeconfig}"))
        }
        Fault::Untrusted(_) => (ErrorKind::Invalid, format!("{fault}; check {kubeconfig}")),
        Fault::NotFound(_) => (ErrorKind::NotFound, "it does not exist".into()),
        Fault::TooManyRequests(_) => (ErrorKind::Throttled, "the API server is busy".into()),
        Fault::Conflict(_) => (ErrorKind::Unavailable, "the object has changed meanwhile".into()),
        Fault::Invalid(_) => (ErrorKind::Refused, fault.to_string()),
        _ => (ErrorKind::Unavailable, format!("{fault}; check it, and Cluster API's manager")),
    }
}
