//! Reads objects through the client, and prints them as `kubectl get` does.

use std::time::Duration;

use bytes::Bytes;
use http::{Request, StatusCode, header};
use kogge_client::watch::Scope;
use kogge_model::{ObjectKey, Resource, object, yaml};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    Api, expect,
    query::{Output, Query, Target},
    session::Session,
    table::{self, Layout},
    template,
};
use crate::programs::Words;

const JSON: &str = "application/json";
const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";

/// The start of the error for an object that does not exist. kubectl has the same word.
pub(super) const NOT_FOUND: &str = "NotFound";

/// A wait starts again with a new connection after this time, since the server may be another one.
const REQUEST_LIMIT: Duration = Duration::from_secs(20);

impl Api {
    /// Returns what `kubectl get` prints for these arguments.
    #[track_caller]
    pub fn get(&self, objects: impl Words) -> String {
        let words = objects.words();
        expect(self.try_get(&words), &format!("get {}", words.join(" ")))
    }

    /// Like `get`. The error for a missing object contains `NotFound`.
    #[track_caller]
    pub fn try_get(&self, objects: impl Words) -> Result<String, String> {
        let query = expect(Query::parse(&objects.words()), "get");
        self.block_on(async { self.session(query.context.as_deref()).await?.print(&query).await })
    }

    /// Checks that an object does not exist now.
    #[track_caller]
    pub fn lacks(&self, object: impl Words) {
        let words = object.words();
        let answer = self.try_get(&words);
        let is_missing = answer.as_ref().is_err_and(|it| it.contains(NOT_FOUND));
        assert!(is_missing, "{} must not exist: {answer:?}", words.join(" "));
    }

    /// Returns an object. `None` if it does not exist, or the request fails.
    pub fn find(&self, key: &ObjectKey) -> Option<Value> {
        self.block_on(async {
            let session = self.session(None).await.ok()?;
            let resource = session.resource_of_key(key).await.ok()?;
            session.client.get(&resource, &key.namespace, &key.name).await.ok()
        })
    }
}

impl Session {
    pub async fn print(&self, query: &Query) -> Result<String, String> {
        if matches!(query.output, Output::Table | Output::WideTable) {
            return self.print_tables(query).await;
        }
        let mut items = Vec::new();
        for (resource, mut found) in self.objects(query).await? {
            if query.output == Output::Name {
                found = format!("{}{}\n", name_prefix(&resource), object::name(&found)).into();
            } else if let (Output::Json | Output::Yaml, Some(metadata)) =
                (&query.output, found["metadata"].as_object_mut())
            {
                metadata.remove("managedFields");
            }
            items.push(found);
        }
        if query.output == Output::Name || query.ignores_missing && items.is_empty() {
            return Ok(items.iter().filter_map(Value::as_str).collect());
        }
        let printed = if query.is_single() {
            items.remove(0)
        } else {
            let metadata = json!({"resourceVersion": ""});
            json!({"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": items})
        };
        Ok(match &query.output {
            Output::Template(text) => template::render(text, &printed),
            Output::Yaml => yaml::to_string(&printed),
            _ => format!("{printed:#}\n"),
        })
    }

    /// The objects of a query, each with its resource.
    pub async fn objects(&self, query: &Query) -> Result<Vec<(Resource, Value)>, String> {
        let mut all = Vec::new();
        for target in &query.targets {
            let resource = self.resource_named(&target.kind).await?;
            let Some(found) = self.fetch(query, target, JSON).await? else { continue };
            let items = match target.name {
                Some(_) => vec![found],
                None => object::items(&found, "/items").to_vec(),
            };
            for mut item in items {
                // The items of a list have no kind.
                item["apiVersion"] = resource.api_version().into();
                item["kind"] = resource.kind.as_str().into();
                all.push((resource.clone(), item));
            }
        }
        Ok(all)
    }

    async fn print_tables(&self, query: &Query) -> Result<String, String> {
        let kinds: Vec<&[Target]> = query.targets.chunk_by(|a, b| a.kind == b.kind).collect();
        let mut printed = Vec::new();
        for targets in &kinds {
            let resource = self.resource_named(&targets[0].kind).await?;
            let mut tables = Vec::new();
            for target in *targets {
                tables.extend(self.fetch(query, target, TABLE).await?);
            }
            let layout = Layout {
                is_wide: query.output == Output::WideTable,
                has_labels: query.shows_labels,
                has_namespaces: resource.namespaced && self.scope(query).namespace.is_empty(),
                name_prefix: if kinds.len() > 1 { name_prefix(&resource) } else { String::new() },
            };
            printed.push(table::render(&tables, &layout));
        }
        printed.retain(|it| !it.is_empty());
        Ok(printed.join("\n"))
    }

    pub fn scope(&self, query: &Query) -> Scope {
        Scope {
            namespace: query.namespace.clone().unwrap_or_else(|| self.namespace.clone()),
            label_selector: query.labels.clone(),
            field_selector: query.fields.clone(),
            ..Scope::default()
        }
    }

    /// `None` for a missing object, if the query ignores those.
    async fn fetch(
        &self,
        query: &Query,
        target: &Target,
        accept: &'static str,
    ) -> Result<Option<Value>, String> {
        let scope = self.scope(query);
        let resource = self.resource_named(&target.kind).await?;
        let path = resource.path(&scope.namespace, target.name.as_deref());
        let request = Request::get(format!("{path}?{}", scope.selectors()));
        let request = request.header(header::ACCEPT, accept).body(Bytes::new());
        let request = request.map_err(|error| format!("{path}: {error}"))?;
        let exchange = async {
            let response = self.client.forward(request).await.map_err(|it| it.chain())?;
            let (head, body) = response.into_parts();
            let body = body.collect_bytes().await.map_err(|it| it.to_string())?;
            Ok::<_, String>((head.status, body))
        };
        let (status, body) =
            timeout(REQUEST_LIMIT, exchange).await.map_err(|_| format!("{path}: no answer"))??;
        let text = String::from_utf8_lossy(&body);
        match status {
            StatusCode::OK => serde_json::from_str(&text).map_err(|it| format!("{path}: {it}")),
            StatusCode::NOT_FOUND if query.ignores_missing => Ok(None),
            StatusCode::NOT_FOUND => Err(format!("{NOT_FOUND}: {text}")),
            _ => Err(format!("{status}: {text}")),
        }
    }
}

/// `deployment.apps/`, or `secret/`.
fn name_prefix(resource: &Resource) -> String {
    let kind = resource.kind.to_lowercase();
    if resource.group.is_empty() {
        format!("{kind}/")
    } else {
        format!("{kind}.{}/", resource.group)
    }
}
