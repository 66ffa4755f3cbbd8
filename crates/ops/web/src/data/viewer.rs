//! One user of the console: a client with their credentials, their rights, and their cache.
//!
//! Users share nothing, so a page can show only data that the hub has sent to this user.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use http::StatusCode;
use kogge_client::Client;
use kogge_model::{locks, object};
use kogge_survey::FleetSource;
use serde_json::{Value, json};
use tokio::{sync::OnceCell, time::Instant};

use super::{api, cache::Cache, rights::Rights};
use crate::{
    link::NO_NAMESPACE,
    problem::{Problem, Result},
};

/// Cached data stays readable for this long after a right or a credential is revoked.
const RIGHTS_LIFE: Duration = Duration::from_secs(2);

/// The most namespaces that a user without rights in the whole fleet sees at once.
pub(super) const MAX_NAMESPACES: usize = 16;

type Review = Arc<OnceCell<Result<Arc<Rights>>>>;

pub struct Viewer {
    pub name: String,
    pub client: Client,
    /// Checks, costs and plans read from here. In a trial, `client` leads to a hub in memory.
    pub source: FleetSource,
    pub(super) cache: Cache,
    reviews: Mutex<BTreeMap<String, (Instant, Review)>>,
    /// The namespaces that the user has opened, the latest first.
    namespaces: Mutex<Vec<String>>,
}

impl Viewer {
    /// Fails with status 401 if the hub does not accept the client's credentials.
    pub async fn connect(client: Client) -> Result<Self> {
        let status = review(&client, "authentication", "SelfSubjectReview", None).await;
        let status = status.map_err(|problem| match problem.status {
            StatusCode::FORBIDDEN => Problem { status: StatusCode::UNAUTHORIZED, ..problem },
            _ => problem,
        })?;
        let name = object::text(&status, "/userInfo/username").to_owned();
        let account = name.strip_prefix("system:serviceaccount:").and_then(|it| it.split_once(':'));
        let namespaces =
            Mutex::new(vec![account.map_or("default", |(namespace, _)| namespace).to_owned()]);
        let source = FleetSource::Hub(client.clone());
        Ok(Self {
            name,
            client,
            source,
            cache: Cache::new(),
            reviews: Mutex::default(),
            namespaces,
        })
    }

    /// Returns the rights in a namespace. For an empty one, returns those in the whole fleet.
    pub async fn rights(&self, namespace: &str) -> Result<Arc<Rights>> {
        let namespace = if namespace.is_empty() { NO_NAMESPACE } else { namespace };
        let cell = {
            let mut reviews = locks::lock(&self.reviews);
            reviews.retain(|_, (since, _)| since.elapsed() < RIGHTS_LIFE);
            let new = || (Instant::now(), Review::default());
            let (_, cell) = reviews.entry(namespace.to_owned()).or_insert_with(new);
            cell.clone()
        };
        let fetch = || async {
            let spec = Some(json!({"namespace": namespace}));
            let status =
                review(&self.client, "authorization", "SelfSubjectRulesReview", spec).await?;
            Ok(Arc::new(serde_json::from_value(status).unwrap_or_default()))
        };
        cell.get_or_init(fetch).await.clone()
    }

    pub fn remember(&self, namespace: &str) {
        let mut namespaces = locks::lock(&self.namespaces);
        namespaces.retain(|it| it != namespace);
        namespaces.insert(0, namespace.to_owned());
        namespaces.truncate(MAX_NAMESPACES);
    }

    pub(super) fn remembered(&self) -> Vec<String> {
        locks::lock(&self.namespaces).clone()
    }
}

/// Creates a review and returns its status.
async fn review(client: &Client, group: &str, kind: &str, spec: Option<Value>) -> Result<Value> {
    let version = format!("{group}.k8s.io/v1");
    let mut review = json!({"apiVersion": version, "kind": kind});
    if let Some(spec) = spec {
        review["spec"] = spec;
    }
    let path = format!("/apis/{version}/{}s", kind.to_lowercase());
    let mut response: Value = api::post(client, &path, &review).await?;
    Ok(response.get_mut("status").map(Value::take).unwrap_or_default())
}
