//! An API server with a small shop, clients that play faults, and a location.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::BodyExt as _;
use jiff::Timestamp;
use kogge_apiserver::{ApiServer, Authorization, Config, User};
use kogge_backup::{Backup, BackupSpec, Restore, RestoreSpec};
use kogge_bucket::{Keys, Location, Stored};
use kogge_client::{Apply, Client, forward::ResponseBody};
use kogge_model::{Resource, object, well_known};
use kogge_store::Embedded;
use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

use crate::{Contents, Error, Limits, Restoring, Take, Taken};

pub const SOON: Duration = Duration::from_secs(30);
pub const PASSWORD: &str = "czNjcmV0LXBhc3N3b3Jk";

pub fn now() -> Timestamp {
    Timestamp::constant(1_800_000_000, 0)
}

/// Limits with small pages and short pauses.
pub fn limits() -> Limits {
    Limits {
        page_size: 4,
        retry_time: Duration::ZERO,
        pause: Duration::from_millis(1),
        checkpoint_interval: Duration::ZERO,
        ..Limits::default()
    }
}

/// The fate of one request.
pub enum Play {
    Pass,
    Answer(u16, Value),
    Unreachable,
    /// The server carries the request out, and its response is lost.
    LoseResponse,
    Hang,
}

pub fn refuse(code: u16, reason: &str, message: &str) -> Play {
    Play::Answer(code, json!({"kind": "Status", "reason": reason, "message": message}))
}

pub struct Cluster {
    pub server: ApiServer,
    pub client: Client,
}

impl Cluster {
    pub async fn empty() -> Self {
        let config = Config {
            kinds: Vec::new(),
            admission: Vec::new(),
            authorization: Authorization::Rbac,
            now,
            git_version: "v1.37.0".into(),
            event_ttl: Duration::from_hours(1),
            audit: None,
        };
        let server = ApiServer::start(Arc::new(Embedded::in_memory()), config).await.unwrap();
        let client = kogge_client::from_service(server.local(User::system("test")));
        Self { server, client }
    }

    /// Returns a cluster with the namespace `shop`. It has a Deployment, a Secret, two Widgets and
    /// the given number of ConfigMaps.
    pub async fn shop(config_maps: usize) -> Self {
        let cluster = Self::empty().await;
        let metadata = json!({"name": "shop", "labels": {"team": "sales"}});
        cluster.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})).await;
        cluster.apply(definition("v1")).await;
        let labels = json!({"app": "web"});
        let spec = json!({"selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels},
            "spec": {"containers": [{"name": "web", "image": "web:1"}]}}});
        cluster.apply(in_shop("apps/v1", "Deployment", "web", "spec", spec)).await;
        cluster.apply(in_shop("v1", "Secret", "db", "data", json!({"password": PASSWORD}))).await;
        for index in 0..config_maps {
            cluster.apply(config_map(index, "old")).await;
        }
        for name in ["a", "b"] {
            cluster
                .apply(in_shop("example.com/v1", "Widget", name, "spec", json!({"size": 1})))
                .await;
        }
        cluster
    }

    pub async fn apply(&self, object: Value) -> Value {
        let version = object::text(&object, "/apiVersion");
        let kind = object::text(&object, "/kind");
        let find = || async { self.client.resource(version, kind).await.ok() };
        let resource = wait_until_async(SOON, "the resource", find).await;
        let options = Apply { manager: "user", force: true, dry_run: false };
        self.client.apply(&resource, &object, options).await.unwrap()
    }

    pub async fn get(&self, resource: &Resource, name: &str) -> Value {
        self.client.get(resource, "shop", name).await.unwrap()
    }

    /// Returns a client of a user who has the given verbs for these resources of all groups.
    pub async fn user(&self, verbs: &[&str], resources: &[&str]) -> Client {
        let version = "rbac.authorization.k8s.io/v1";
        let group = "rbac.authorization.k8s.io";
        let rules = json!([{"apiGroups": ["*"], "resources": resources, "verbs": verbs}]);
        self.apply(json!({"apiVersion": version, "kind": "ClusterRole",
            "metadata": {"name": "ann"}, "rules": rules}))
            .await;
        self.apply(json!({"apiVersion": version, "kind": "ClusterRoleBinding",
            "metadata": {"name": "ann"},
            "subjects": [{"apiGroup": group, "kind": "User", "name": "ann"}],
            "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "ann"}}))
            .await;
        let client = self.stranger("ann");
        let list = || async { client.list(&Resource::config_maps(), "", "").await.ok() };
        wait_until_async(SOON, "the user's rights", list).await;
        client
    }

    pub fn stranger(&self, name: &str) -> Client {
        kogge_client::from_service(self.server.local(User::new(name, [])))
    }

    /// Returns a client whose requests pass `play` as `METHOD URL`, with their number and body.
    pub fn faulty(
        &self,
        play: impl Fn(usize, &str, &Value) -> Play + Send + Sync + 'static,
    ) -> Client {
        let client = self.client.clone();
        let play = Arc::new(play);
        let count = AtomicUsize::new(0);
        kogge_client::from_service(tower::service_fn(move |request: Request<ResponseBody>| {
            let client = client.clone();
            let play = play.clone();
            let number = count.fetch_add(1, Ordering::SeqCst);
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await.unwrap().to_bytes();
                let object = serde_json::from_slice(&body).unwrap_or_default();
                let fate = play(number, &format!("{} {}", head.method, head.uri), &object);
                carry_out(&client, Request::from_parts(head, body), fate).await
            }
        }))
    }
}

async fn carry_out(
    client: &Client,
    request: Request<Bytes>,
    play: Play,
) -> io::Result<Response<ResponseBody>> {
    match play {
        Play::Pass => Ok(client.forward(request).await.unwrap()),
        Play::Answer(code, body) => {
            let body = ResponseBody::from(Bytes::from(body.to_string()));
            Ok(Response::builder().status(code).body(body).unwrap())
        }
        Play::Unreachable => Err(io::ErrorKind::ConnectionRefused.into()),
        Play::LoseResponse => {
            client.forward(request).await.unwrap();
            Err(io::ErrorKind::ConnectionReset.into())
        }
        Play::Hang => std::future::pending().await,
    }
}

pub fn in_shop(version: &str, kind: &str, name: &str, field: &str, content: Value) -> Value {
    let metadata = json!({"name": name, "namespace": "shop"});
    let mut object = json!({"apiVersion": version, "kind": kind, "metadata": metadata});
    object[field] = content;
    object
}

pub fn config_map(index: usize, value: &str) -> Value {
    in_shop("v1", "ConfigMap", &format!("map-{index:02}"), "data", json!({"key": value}))
}

pub fn widgets() -> Resource {
    Resource::new("example.com", "v1", "Widget", "widgets", true)
}

pub fn definition(version: &str) -> Value {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "widgets.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced",
            "names": {"plural": "widgets", "singular": "widget", "kind": "Widget"},
            "versions": [{"name": version, "served": true, "storage": true,
                "subresources": {"status": {}}, "schema": {"openAPIV3Schema": schema}}]}})
}

/// Returns a backup of the shop, without the ConfigMap that each namespace gets at some time.
pub fn shop_backup() -> Take {
    struct WithoutRootCertificate;
    impl crate::Filter for WithoutRootCertificate {
        fn object(&self, _: &Resource, object: &Value) -> bool {
            object::name(object) != "kube-root-ca.crt"
        }
    }
    let spec = BackupSpec { included_namespaces: vec!["shop".into()], ..BackupSpec::default() };
    let mut backup = Backup::new("nightly", spec);
    backup.metadata.annotations.insert(well_known::CLUSTER_LABEL.into(), "eu-1".into());
    Take { limits: limits(), filter: Arc::new(WithoutRootCertificate), ..Take::new(backup, now) }
}

/// Returns a Restore of that backup with these fields in its spec.
pub fn restoring(mut spec: Value) -> Restoring {
    spec["backupName"] = "nightly".into();
    let spec: RestoreSpec = serde_json::from_value(spec).unwrap();
    Restoring { limits: limits(), ..Restoring::new(Restore::new("again", spec), now) }
}

pub struct Bucket {
    pub location: Location,
    pub directory: tempfile::TempDir,
}

impl Bucket {
    pub fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self {
            location: Location::from_url(directory.path().to_str().unwrap()).unwrap(),
            directory,
        }
    }

    pub async fn take(&self, client: &Client, take: Take) -> Result<Taken, Error> {
        crate::take(client, &self.location, take).await
    }

    pub async fn stored(&self) -> Stored {
        self.location.open("nightly", Keys::default()).await.unwrap()
    }

    pub async fn contents(&self) -> Contents {
        Contents::open(&self.stored().await, &kogge_bucket::Limits::default()).await.unwrap()
    }
}

/// Returns the backup of a cluster's shop.
pub async fn contents_of(cluster: &Cluster) -> Contents {
    let bucket = Bucket::new();
    let taken = bucket.take(&cluster.client, shop_backup()).await.unwrap();
    assert_eq!(taken.errors, [""; 0]);
    bucket.contents().await
}

/// Returns the errors and the warnings of a report.
pub fn messages(report: &kogge_backup::Report) -> (Vec<String>, Vec<String>) {
    let results = report.results();
    (results.errors.iter().cloned().collect(), results.warnings.iter().cloned().collect())
}
