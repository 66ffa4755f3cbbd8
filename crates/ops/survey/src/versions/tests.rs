use std::convert::Infallible;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_checks::{Target, title};
use kogge_client::forward::ResponseBody as Body;
use serde_json::{Value, json};
use zlib_rs::DeflateConfig;

use super::*;

/// Reads the cluster `eu` from a hub in memory. `answer` gets the path within that cluster. For
/// `None` the response is an empty list.
async fn usage(answer: impl Fn(&str) -> Option<(u16, String)> + Send + 'static) -> Usage {
    let hub = kogge_client::from_service(tower::service_fn(move |it: http::Request<Body>| {
        let response = it.uri().to_string().strip_prefix("/clusters/eu").and_then(&answer);
        let (code, body) = response.unwrap_or((200, json!({"items": []}).to_string()));
        let response = http::Response::builder().status(code).body(Body::from(body.into_bytes()));
        async { Ok::<_, Infallible>(response.unwrap()) }
    }));
    let clusters = vec![Cluster::new("eu", Target::Cluster)];
    let snapshot = Snapshot { clusters, ..Snapshot::default() };
    // It reads in a task, as the console does.
    let task = tokio::spawn(async move {
        read(&FleetSource::Hub(hub), &snapshot, Tables::default(), None, Duration::from_mins(1))
            .await
    });
    task.await.unwrap().clusters.remove("eu").unwrap()
}

fn found(usage: &Usage) -> Vec<String> {
    let uses = usage.uses.iter().map(|it| format!("{} {}", it.api.api_version, title(&it.object)));
    uses.chain(usage.unread.iter().map(|it| it.1.reason.clone())).collect()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut output = vec![0; bytes.len() + 100];
    let config = DeflateConfig { window_bits: 31, ..DeflateConfig::default() };
    zlib_rs::compress_slice(&mut output, bytes, config).0.to_vec()
}

fn secret(name: &str, release: &[u8]) -> Value {
    json!({"metadata": {"namespace": "shop", "name": name},
        "data": {"release": STANDARD.encode(STANDARD.encode(release))}})
}

#[tokio::test]
async fn objects_are_listed_in_the_current_version() {
    let usage = usage(|path| {
        let job = |name: &str| json!({"metadata": {"name": name, "managedFields": [{"apiVersion": "batch/v1beta1"}]}});
        let body = match path {
            "/apis" => json!({"groups": [{"name": "batch",
                "versions": [{"version": "v1beta1"}, {"version": "v1"}]}]}),
            "/apis/batch/v1" | "/apis/batch/v1beta1" => json!({"resources": [
                {"name": "cronjobs", "kind": "CronJob", "namespaced": true, "verbs": ["list"]}]}),
            "/apis/batch/v1/cronjobs?limit=200" => {
                json!({"items": [job("a")], "metadata": {"continue": "x"}})
            }
            "/apis/batch/v1/cronjobs?limit=200&continue=x" => json!({"items": [job("b")]}),
            _ => return None,
        };
        Some((200, body.to_string()))
    });
    assert_eq!(found(&usage.await), ["batch/v1beta1 CronJob a", "batch/v1beta1 CronJob b"]);
}

#[tokio::test]
async fn broken_release_is_named_and_the_others_are_read() {
    let manifest = "apiVersion: policy/v1beta1\nkind: PodDisruptionBudget\nmetadata: {name: db}";
    let release = json!({"manifest": manifest, "config": {"password": "hunter2"}}).to_string();
    let good = gzip(release.as_bytes());
    let with_length = |length: u32| [&good[..good.len() - 4], &length.to_le_bytes()].concat();
    let secrets = json!({"items": [
        secret("huge", &with_length(u32::MAX)),
        secret("longer", &with_length(9)),
        secret("text", b"hunter2"),
        secret("good", &good),
    ]});
    let usage = usage(move |it| it.contains("secrets").then(|| (200, secrets.to_string()))).await;
    let found = found(&usage);
    assert_eq!(found[0], "policy/v1beta1 PodDisruptionBudget db");
    for (line, name) in found[1..].iter().zip(["huge", "longer", "text"]) {
        assert!(line.starts_with(&format!("Secret shop/{name} is not a release")), "{line}");
    }
    assert_eq!(found.len(), 4);
    assert!(!format!("{usage:?}").contains("hunter2"));
}

#[tokio::test]
async fn only_the_newest_deployed_revision_counts() {
    let revision = |release: &str, number: u32, api_version: &str| {
        let manifest =
            format!("{{apiVersion: {api_version}, kind: CronJob, metadata: {{name: {release}}}}}");
        let content = json!({"manifest": manifest}).to_string();
        let mut it = secret(&format!("{release}.v{number}"), content.as_bytes());
        it["metadata"]["labels"] = json!({"name": release, "version": number.to_string()});
        it
    };
    let secrets = json!({"items": [
        revision("new", 10, "batch/v1"),
        revision("new", 9, "batch/v1beta1"),
        revision("old", 1, "batch/v1beta1"),
    ]});
    let usage = usage(move |it| it.contains("secrets").then(|| (200, secrets.to_string()))).await;
    assert_eq!(found(&usage), ["batch/v1beta1 CronJob old"]);
}

#[tokio::test]
async fn denied_requests_name_the_right() {
    let denial = json!({"kind": "Status", "status": "Failure", "code": 403,
        "reason": "Forbidden", "message": "forbidden"});
    let usage = usage(move |it| (it != "/apis").then(|| (403, denial.to_string()))).await;
    let expected =
        ["You may not get /metrics on the cluster.", "You may not list secrets on the cluster."];
    assert_eq!(found(&usage), expected);
}
