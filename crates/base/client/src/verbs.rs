//! The verbs of the Kubernetes API on plain JSON objects.

use http::{Method, header};
use kogge_model::Resource;
use serde_json::{Value, json};

use crate::{
    client::{Client, JSON, encode, request},
    error::Error,
    limits::{Pages, Size},
};

const MERGE_PATCH: &str = "application/merge-patch+json";
const METADATA_ONLY: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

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

    /// Returns the objects with this name in all namespaces. Without the right to list them, it
    /// reads only the namespace `usual`.
    pub(crate) async fn list_named(
        &self,
        resource: &Resource,
        name: &str,
        usual: &str,
    ) -> Result<Vec<Value>, Error> {
        let selector = encode(&format!("metadata.name={name}"));
        // Without its cache, a server before Kubernetes 1.31 would read the whole kind from etcd.
        let path =
            format!("{}?resourceVersion=0&fieldSelector={selector}", resource.path("", None));
        let list = self.allowance(Size::PAGE).attach(request(Method::GET, &path, JSON, None));
        match self.send("list", &path, list).await {
            Err(error) if error.is_forbidden() => match self.get(resource, usual, name).await {
                Err(error) if error.is_not_found() => Ok(Vec::new()),
                found => Ok(vec![found?]),
            },
            list => Ok(list?["items"].as_array().cloned().unwrap_or_default()),
        }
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

    /// Returns an object as its [update](Self::update) would store it, and writes nothing.
    pub async fn try_update(&self, resource: &Resource, object: &Value) -> Result<Value, Error> {
        let path = object_path(resource, object) + "?dryRun=All";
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

    /// Sends a merge patch that leaves no owner behind, before an apply that the API server
    /// would refuse. A second owner would keep each later apply from removing the patch's fields.
    pub async fn overwrite(&self, resource: &Resource, object: &Value) -> Result<(), Error> {
        const MANAGER: &str = "kogge-overwrite";
        const ATTEMPTS: usize = 5;
        let key = kogge_model::ObjectKey::of(object);
        let mut live = self.merge_as(resource, object, MANAGER).await?;
        let mut attempt = 1;
        loop {
            let managers = kogge_model::object::items(&live, "/metadata/managedFields");
            let Some(place) = managers.iter().position(|entry| entry["manager"] == MANAGER) else {
                return Ok(());
            };
            let path = format!("/metadata/managedFields/{place}");
            let operations = serde_json::json!([
                {"op": "test", "path": format!("{path}/manager"), "value": MANAGER},
                {"op": "remove", "path": path},
            ]);
            let removed = self.json_patch(resource, &key.namespace, &key.name, &operations).await;
            if removed.is_ok() || attempt == ATTEMPTS {
                return removed.map(drop);
            }
            // The workload's controller answers the patch with a status, which reorders the entries.
            live = self.get(resource, &key.namespace, &key.name).await?;
            attempt += 1;
        }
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
