use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use jiff::Timestamp;
use kogge_api::Kind;
use kogge_checks::Snapshot;
use kogge_checks::kinds::{NAMESPACE, POD, POD_METRICS, SECRET, SERVICE};
use kogge_client::{Client, forward::ResponseBody as Body};
use serde_json::{Value, json};

use crate::{Error, FleetSource, Request, read};

/// A response. With the code 0 it never comes.
struct Reply(u16, Value, Option<&'static str>);

#[expect(clippy::needless_pass_by_value, reason = "callers write literals")]
fn page(items: Value) -> Reply {
    Reply(200, json!({"items": items}), None)
}

fn refusal(code: u16, message: &str) -> Reply {
    Reply(code, json!({"message": message}), None)
}

fn clusters(all: &[(&str, &str)]) -> Reply {
    let cluster = |(name, ready): &(&str, &str)| {
        json!({"metadata": {"name": name, "labels": {"tier": "gold"}}, "spec": {}, "status":
            {"kubernetesVersion": "v1.37.0", "conditions": [{"type": "Ready", "status": ready}]}})
    };
    page(all.iter().map(cluster).collect())
}

fn is_cluster_list(uri: &str) -> bool {
    uri.contains("v1alpha1/clusters?")
}

/// Returns a client of a hub in memory.
fn hub(answer: impl Fn(&str) -> Reply + Send + 'static) -> Client {
    kogge_client::from_service(tower::service_fn(move |request: http::Request<Body>| {
        let Reply(code, body, warning) = answer(&request.uri().to_string());
        async move {
            if code == 0 {
                std::future::pending::<()>().await;
            }
            let mut response = http::Response::builder().status(code);
            if let Some(text) = warning {
                response = response.header("warning", format!("299 - \"{text}\""));
            }
            Ok::<_, Infallible>(response.body(Body::from(body.to_string().into_bytes())).unwrap())
        }
    }))
}

/// Returns a hub with the ready cluster `eu`.
fn fleet(answer: impl Fn(&str) -> Reply + Send + 'static) -> Client {
    hub(move |uri| if is_cluster_list(uri) { clusters(&[("eu", "True")]) } else { answer(uri) })
}

fn request(kinds: &[Kind]) -> Request {
    Request { kinds: kinds.iter().copied().collect(), ..Request::default() }
}

/// It reads in a task, as the console does.
async fn try_read(hub: Client, request: Request) -> Result<Snapshot, Error> {
    let hub = FleetSource::Hub(hub);
    tokio::spawn(async move { read(&hub, &request, Timestamp::UNIX_EPOCH).await }).await.unwrap()
}

fn reasons(snapshot: &Snapshot) -> Vec<String> {
    let all = snapshot.clusters.iter().flat_map(|cluster| {
        let unread = cluster.unread.iter();
        unread.map(|(kind, it)| format!("{} {}: {}", cluster.name, kind.name, it.reason))
    });
    all.collect()
}

#[tokio::test]
async fn pages_are_joined_and_pods_get_their_own_names() {
    let hub = fleet(|uri| {
        let pod = |name| {
            json!([{"metadata": {"name": name, "namespace": "shop",
            "labels": {"kogge.dev/cluster": "eu"}}, "spec": {"nodeName": "n.eu.eu"}}])
        };
        match uri.strip_prefix("/api/v1/pods?limit=500&labelSelector=kogge.dev%2Fcluster%3Deu") {
            Some("") => {
                Reply(200, json!({"metadata": {"continue": "a/b"}, "items": pod("b.eu")}), None)
            }
            Some("&continue=a%2Fb") => page(pod("a.eu")),
            _ => panic!("{uri}"),
        }
    });
    let snapshot = try_read(hub, request(&[POD])).await.unwrap();
    let eu = &snapshot.clusters[0];
    assert_eq!((eu.version.as_deref(), &*eu.labels["tier"]), (Some("v1.37.0"), "gold"));
    let [a, b] = eu.within(POD, "shop") else { panic!("{eu:?}") };
    assert_eq!((a.name(), b.name(), &a["spec"]["nodeName"]), ("a", "b", &json!("n.eu")));
    assert_eq!(a.label("kogge.dev/cluster"), None);
}

#[tokio::test]
async fn values_of_secrets_stay_out() {
    let applied = json!({"kubectl.kubernetes.io/last-applied-configuration": r#"{"data": {"a": "aHVudGVyMg=="}}"#});
    let secret = json!([{"metadata": {"name": "db", "annotations": applied}, "data": {"a": "aHVudGVyMg=="}}]);
    let snapshot =
        try_read(fleet(move |_| page(secret.clone())), request(&[SECRET])).await.unwrap();
    assert_eq!(snapshot.clusters[0].all(SECRET).len(), 1);
    assert!(!format!("{snapshot:?}").contains("aHVudGVyMg"));
}

#[tokio::test]
async fn each_fault_has_its_reason_and_the_rest_goes_on() {
    let hub = hub(|uri| {
        let has = |part| uri.contains(part);
        if is_cluster_list(uri) {
            let ready = ["cut", "denied", "good", "odd", "silent"].map(|it| (it, "True"));
            return clusters(&[&ready[..], &[("down", "False")]].concat());
        }
        match () {
            () if has("%3Dcut") => Reply(
                200,
                json!({"items": []}),
                Some("some pods are missing: cluster cut is unreachable"),
            ),
            () if has("/cut/") && has("continue") => refusal(503, "cluster cut is unreachable"),
            () if has("/cut/") => Reply(
                200,
                json!({"metadata": {"continue": "x"}, "items": [{"metadata": {}}]}),
                None,
            ),
            () if has("/denied/") => refusal(403, "services is forbidden"),
            () if has("/odd/") => page(json!([7])),
            () if has("/silent/") => refusal(0, ""),
            () if has("/good/") => refusal(404, "the server could not find the requested resource"),
            () => page(json!([])),
        }
    });
    let request = Request { timeout: Duration::from_secs(1), ..request(&[POD, SERVICE]) };
    let snapshot = try_read(hub, request).await.unwrap();
    assert!(snapshot.clusters.iter().all(|it| it.objects().next().is_none()));
    insta::assert_snapshot!(reasons(&snapshot).join("\n"), @"
    cut Pod: Reading failed: cluster cut is unreachable.
    cut Service: Reading failed: cluster cut is unreachable.
    denied Service: You may not list services on the cluster.
    down Pod: The cluster is not ready.
    down Service: The cluster is not ready.
    odd Service: Reading failed: the response is not a list of objects.
    silent Service: The server did not answer within 1s.
    ");
}

#[tokio::test]
async fn a_cluster_that_denies_all_kinds_has_one_reason_and_the_command() {
    let hub =
        fleet(|uri| if uri.contains("/clusters/") { refusal(403, uri) } else { page(json!([])) });
    let snapshot = try_read(hub, request(&[POD, SECRET, SERVICE])).await.unwrap();
    let unread = &snapshot.clusters[0].unread;
    assert_eq!(unread[&SECRET], unread[&SERVICE]);
    assert_eq!(unread[&SECRET].reason, "You may not list secrets, services on the cluster.");
    assert!(unread[&SECRET].fix.ends_with("--group=kogge:cluster-admins"));
}

#[tokio::test]
async fn a_slow_first_list_is_awaited() {
    let calls = AtomicUsize::new(0);
    let hub = fleet(move |uri| {
        let warning = if uri.contains("metrics") {
            Some("some metrics are missing: cluster eu has no metrics API; install it")
        } else {
            let slow = "some pods are missing: cluster eu did not answer within 2 s";
            (calls.fetch_add(1, Relaxed) == 0).then_some(slow)
        };
        Reply(200, json!({"items": []}), warning)
    });
    let snapshot = try_read(hub, request(&[POD, POD_METRICS])).await.unwrap();
    assert_eq!(reasons(&snapshot), ["eu PodMetrics: The cluster has no metrics API."]);
}

#[tokio::test]
async fn a_silent_cluster_costs_one_timeout() {
    let kinds =
        ["a", "b", "c", "d", "e", "f", "g", "h", "i"].map(|it| Kind::global("", "v1", it, it));
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let hub = fleet(|_| {
        CALLS.fetch_add(1, Relaxed);
        refusal(0, "")
    });
    let request = Request { timeout: Duration::from_secs(1), ..request(&kinds) };
    let snapshot = try_read(hub, request).await.unwrap();
    assert_eq!((reasons(&snapshot).len(), CALLS.load(Relaxed)), (9, 4));
}

#[tokio::test]
async fn a_cluster_that_leaves_midway_is_not_empty() {
    let calls = AtomicUsize::new(0);
    let hub = hub(move |_| match calls.fetch_add(1, Relaxed) {
        0 => clusters(&[("eu", "True")]),
        _ => page(json!([])),
    });
    let snapshot = try_read(hub, request(&[POD])).await.unwrap();
    assert_eq!(reasons(&snapshot), ["eu Pod: The cluster has left the fleet meanwhile."]);
}

#[tokio::test]
async fn a_tenant_needs_rights_in_its_namespace_only() {
    let tenant = hub(|uri| match uri.split_once("/namespaces/shop") {
        Some((_, "")) => Reply(200, json!({"metadata": {"name": "shop"}}), None),
        Some((_, rest)) if rest.contains("resourcebindings") => {
            page(json!([{"metadata": {}, "spec": {"clusters": [{"name": "eu"}]}}]))
        }
        Some(_) => page(json!([{"metadata": {"name": "web"}}])),
        None => refusal(403, "forbidden"),
    });
    let all = request(&[POD, SERVICE, NAMESPACE]);
    assert!(matches!(try_read(tenant.clone(), all.clone()).await, Err(Error::Denied)));
    let own = Request { namespace: Some("shop".into()), ..all };
    let snapshot = try_read(tenant.clone(), own.clone()).await.unwrap();
    assert_eq!((snapshot.clusters[0].objects().count(), snapshot.unlisted.is_some()), (3, true));
    let named = try_read(tenant, Request { clusters: vec!["eu".into()], ..own }).await.unwrap();
    assert_eq!(named.unlisted, None);
}

#[tokio::test]
async fn a_viewer_finds_its_clusters_by_their_pods() {
    let viewer = hub(|uri| {
        let pod = json!([{"metadata": {"name": "a.eu", "labels": {"kogge.dev/cluster": "eu"}}}]);
        let lost = "some pods are missing: cluster us is unreachable";
        match uri.split_once("/namespaces/shop/pods") {
            Some((_, query)) => {
                Reply(200, json!({"items": pod}), (!query.ends_with("eu")).then_some(lost))
            }
            None => refusal(403, "forbidden"),
        }
    });
    let within = |name: &str| Request { namespace: Some(name.into()), ..request(&[POD]) };
    let snapshot = try_read(viewer.clone(), within("shop")).await.unwrap();
    assert_eq!(snapshot.cluster("eu").unwrap().all(POD)[0].name(), "a");
    assert!(snapshot.unlisted.is_some());
    assert!(matches!(try_read(viewer, within("bank")).await, Err(Error::NamespaceDenied(_))));
}

#[tokio::test]
async fn an_unknown_cluster_is_an_error() {
    let request = Request { clusters: vec!["e*".into(), "us".into()], ..Request::default() };
    let error = try_read(fleet(|_| page(json!([]))), request).await.unwrap_err();
    assert_eq!(error.to_string(), r#"no cluster matches "us"; you can read eu"#);
}
