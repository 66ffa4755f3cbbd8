//! A fleet view over API servers in this process.

use std::{convert::Infallible, sync::Arc};

use bytes::Bytes;
use futures::StreamExt as _;
use http::{Request, Response, header};
use http_body_util::{BodyExt as _, Full};
use jiff::Timestamp;
use kogge_apiserver::{ApiServer, Authorization, Body, Config, User, resource_metrics};
use kogge_client::{Client, forward::ResponseBody};
use kogge_engine::cache::Cache;
use kogge_model::{Resource, object};
use kogge_store::Embedded;
use serde_json::{Value, json};

use crate::{
    access::{ClusterApis, Connection},
    view::{Budget, FleetView, mirrors::Mirrors},
};

pub const PODS: &str = "/api/v1/namespaces/default/pods";

pub struct Fleet {
    pub view: Arc<FleetView>,
    pub hub: ApiServer,
    connections: Vec<Connection>,
}

pub struct Answer {
    pub code: u16,
    pub warnings: Vec<String>,
    pub body: Value,
}

impl Answer {
    pub fn names(&self) -> Vec<&str> {
        self.body["items"].as_array().unwrap().iter().map(object::name).collect()
    }
}

fn now() -> Timestamp {
    Timestamp::constant(1_800_000_000, 0)
}

async fn server() -> ApiServer {
    let config = Config {
        kinds: resource_metrics::rows(),
        admission: Vec::new(),
        authorization: Authorization::AllowAll,
        now,
        git_version: "v1.37.0".into(),
        event_ttl: std::time::Duration::from_hours(1),
        audit: None,
    };
    ApiServer::start(Arc::new(Embedded::in_memory()), config).await.unwrap()
}

pub fn pod(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
        "spec": {"nodeName": "node", "containers": [{"name": "a", "image": "a"}]}})
}

impl Fleet {
    pub async fn start() -> Self {
        Self::with_budget(1 << 33).await
    }

    /// Mirrors and metrics each get a budget of this size.
    pub async fn with_budget(bytes: usize) -> Self {
        let hub = server().await;
        let apis = ClusterApis::new(Arc::new(|_, _| None));
        let mut view = FleetView::new(&hub, apis.clone(), Cache::default(), now);
        let own = Arc::get_mut(&mut view).unwrap();
        own.mirrors = Mirrors::new(
            apis,
            hub.store().clone(),
            Cache::default(),
            Budget::new("objects", bytes),
            now,
        );
        own.metrics = Budget::new("metrics", bytes);
        hub.serve_views(vec![view.clone()]);
        hub.delegate_to(view.clone());
        tokio::spawn(view.clone().expire_mirrors());
        Self { view, hub, connections: Vec::new() }
    }

    /// Adds a cluster with these pods.
    pub async fn join(&mut self, name: &str, pods: &[&str]) -> Client {
        let client = kogge_client::from_service(server().await.local(User::system("agent")));
        for name in pods {
            client.create(&Resource::pods(), &pod(name)).await.unwrap();
        }
        self.connect(name, client.clone());
        client
    }

    /// Adds a cluster that answers each list with `list`. Its watches stay silent.
    pub fn join_fake(&mut self, name: &str, list: fn() -> Body) {
        let service = tower::service_fn(move |request: Request<ResponseBody>| {
            let is_watch = request.uri().to_string().contains("watch=");
            let body = if is_watch { Body::stream(futures::stream::pending()) } else { list() };
            std::future::ready(Ok::<_, Infallible>(Response::new(body)))
        });
        self.connect(name, kogge_client::from_service(service));
    }

    fn connect(&mut self, name: &str, client: Client) {
        self.set_ready(name, "True");
        self.connections.push(self.view.apis.get(name).unwrap().connect(client));
    }

    pub fn set_ready(&self, name: &str, status: &str) {
        let ready = json!({"type": "Ready", "status": status, "reason": "Probed",
            "message": "no route", "lastTransitionTime": now()});
        let cluster = json!({"metadata": {"name": name}, "spec": {"syncMode": "Push"},
            "status": {"conditions": [ready]}});
        self.view.apis.update(name, Some(&serde_json::from_value(cluster).unwrap()));
    }

    pub async fn get(&self, path: &str) -> Answer {
        self.send("GET", path, &Value::Null).await
    }

    pub async fn send(&self, method: &str, path: &str, body: &Value) -> Answer {
        let (parts, body) = self.request(method, path, body).await.into_parts();
        let warnings = parts.headers.get_all(header::WARNING).into_iter();
        Answer {
            code: parts.status.as_u16(),
            warnings: warnings.map(|it| it.to_str().unwrap()[6..].replace('"', "")).collect(),
            body: serde_json::from_slice(&body.collect().await.unwrap().to_bytes()).unwrap(),
        }
    }

    /// Watches pods. Each item is the type of an event and the name of its object.
    pub async fn watch(&self, query: &str) -> futures::stream::BoxStream<'static, String> {
        let response = self.request("GET", &format!("{PODS}?watch=1&{query}"), &Value::Null).await;
        let events = response.into_body().into_data_stream().flat_map(|chunk| {
            let chunk = chunk.unwrap();
            let events = serde_json::Deserializer::from_slice(&chunk).into_iter::<Value>();
            futures::stream::iter(events.map(Result::unwrap).collect::<Vec<_>>())
        });
        events
            .map(|it| format!("{} {}", object::text(&it, "/type"), object::name(&it["object"])))
            .boxed()
    }

    async fn request(&self, method: &str, path: &str, body: &Value) -> Response<Body> {
        let media =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let request =
            Request::builder().method(method).uri(path).header(header::CONTENT_TYPE, media);
        let request = request.body(Full::new(Bytes::from(body.to_string()))).unwrap();
        Box::pin(self.hub.handle(Arc::new(User::new("ann", [])), request)).await
    }
}
