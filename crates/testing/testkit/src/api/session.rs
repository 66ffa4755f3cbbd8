//! A client for one method of an [`Api`], and the resources that names stand for.

use std::{
    collections::BTreeMap,
    fs, io,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use futures::FutureExt as _;
use kogge_client::{Client, Dial, Stream};
use kogge_model::{
    ObjectKey, Resource, chain, locks, object,
    yaml::{self, Reading},
};
use serde_json::Value;

use super::Api;
use crate::programs::Place;

/// Resources by the names that tests have used. Discovery costs more than most requests.
pub(super) type Resources = Mutex<BTreeMap<String, Resource>>;

pub(super) struct Session {
    pub client: Client,
    /// The namespace of the kubeconfig's context.
    pub namespace: String,
    resources: Arc<Resources>,
}

impl Api {
    /// Connects with a context of the kubeconfig, by default with the current one.
    pub(super) async fn session(&self, context: Option<&str>) -> Result<Session, String> {
        // Another context may be another server.
        let resources = if context.is_some() { Arc::default() } else { self.resources.clone() };
        if self.local_client().is_some() {
            let client =
                context.map_or_else(|| self.clone(), |name| self.member(name)).local_client();
            let client = client.ok_or("the rig has no cluster with the context's name")?;
            return Ok(Session { client, namespace: "default".to_owned(), resources });
        }
        let mut config = self.read_kubeconfig()?;
        if let Some(context) = context {
            config["current-context"] = context.into();
        }
        let context = entry(&config, "context", object::text(&config, "/current-context"));
        let namespace = context["namespace"].as_str().unwrap_or("default").to_owned();
        let dial = match &self.place {
            Some(place) => Some(dial(place.clone(), address(&config)?)),
            None => None,
        };
        let client = kogge_client::from_kubeconfig_with_dial(&config.to_string(), dial).await;
        Ok(Session { client: client.map_err(|error| chain(&error))?, namespace, resources })
    }

    /// The URL of the server in the kubeconfig's current context.
    #[track_caller]
    pub fn url(&self) -> String {
        url(&super::expect(self.read_kubeconfig(), "the server's URL")).to_owned()
    }

    #[track_caller]
    pub fn port(&self) -> u16 {
        let port = self.url().rsplit(':').next().and_then(|it| it.parse().ok());
        port.expect("the server's URL ends with its port")
    }

    /// The same server with another default namespace, in a copy of the kubeconfig.
    #[must_use]
    #[track_caller]
    pub fn in_namespace(&self, namespace: &str) -> Self {
        let mut config = super::expect(self.read_kubeconfig(), "another namespace");
        for entry in config["contexts"].as_array_mut().into_iter().flatten() {
            entry["context"]["namespace"] = namespace.into();
        }
        let copy = self.kubeconfig.with_extension(namespace);
        fs::write(&copy, config.to_string()).expect("the copy is written");
        self.with_kubeconfig(copy)
    }

    fn read_kubeconfig(&self) -> Result<Value, String> {
        let failed = |why: String| format!("could not read {}: {why}", self.kubeconfig.display());
        let text = fs::read_to_string(&self.kubeconfig).map_err(|it| failed(it.to_string()))?;
        let documents = yaml::documents(&text, Reading::Kubeconfig);
        let first = documents.map_err(|it| failed(it.to_string()))?.into_iter().next();
        first.map(|it| it.value).ok_or_else(|| failed("it is empty".to_owned()))
    }
}

/// The context or the cluster of this name in a kubeconfig.
fn entry<'a>(config: &'a Value, kind: &str, name: &str) -> &'a Value {
    let entries = object::items(config, &format!("/{kind}s"));
    entries.iter().find(|it| it["name"] == name).map_or(&Value::Null, |it| &it[kind])
}

fn url(config: &Value) -> &str {
    let context = entry(config, "context", object::text(config, "/current-context"));
    let cluster = entry(config, "cluster", object::text(context, "/cluster"));
    object::text(cluster, "/server")
}

fn address(config: &Value) -> Result<SocketAddr, String> {
    let url = url(config);
    let host_and_port = url.trim_start_matches("https://").split('/').next().unwrap_or_default();
    host_and_port.parse().map_err(|_| format!("the server {url:?} has no IP address and port"))
}

fn dial(place: Arc<dyn Place>, address: SocketAddr) -> Dial {
    Arc::new(move || {
        let place = place.clone();
        let connect = async move {
            let stream = tokio::task::spawn_blocking(move || place.connect(address)).await??;
            stream.set_nonblocking(true)?;
            let stream: Box<dyn Stream> = Box::new(tokio::net::TcpStream::from_std(stream)?);
            io::Result::Ok(stream)
        };
        connect.boxed()
    })
}

impl Session {
    /// The resource of a name as kubectl takes it, such as `deploy` or `deployments.apps`.
    pub async fn resource_named(&self, name: &str) -> Result<Resource, String> {
        self.cached(name, async {
            let found = self.client.resource_named(name).await.map_err(|it| it.chain())?;
            found.ok_or_else(|| format!("the server has no resource type {name:?}"))
        })
        .await
    }

    /// The resource of a key, in the server's preferred version.
    pub async fn resource_of_key(&self, key: &ObjectKey) -> Result<Resource, String> {
        self.cached(&format!("{} of {}", key.kind, key.group), async {
            self.client.resource_of_kind(&key.group, &key.kind).await.map_err(|it| it.chain())
        })
        .await
    }

    /// The resource of an object, in the object's version.
    pub async fn resource_of(&self, object: &Value) -> Result<Resource, String> {
        let version = object::text(object, "/apiVersion");
        let kind = object::text(object, "/kind");
        self.cached(&format!("{kind} in {version}"), async {
            let all = self.client.discover().await.map_err(|it| it.chain())?;
            let found = all.into_iter().find(|it| it.kind == kind && it.api_version() == version);
            found.ok_or_else(|| format!("the server has no kind {kind} of {version}"))
        })
        .await
    }

    async fn cached(
        &self,
        name: &str,
        discover: impl Future<Output = Result<Resource, String>>,
    ) -> Result<Resource, String> {
        let known = locks::lock(&self.resources).get(name).cloned();
        if let Some(resource) = known {
            return Ok(resource);
        }
        let resource = discover.await?;
        locks::lock(&self.resources).insert(name.to_owned(), resource.clone());
        Ok(resource)
    }
}
