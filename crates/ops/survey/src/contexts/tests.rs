use std::{
    convert::Infallible,
    future::{pending, ready},
    pin::pin,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use futures::{FutureExt as _, TryFutureExt as _};
use jiff::Timestamp;
use kogge_checks::{OwnContext, Report, output, upgrade, versions::Tables};
use kogge_client::{Client, forward::ResponseBody as Body};
use kogge_model::Resource;
use serde_json::{Value, json};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{advance, timeout},
};

use super::{
    context::{Connect, Login, SignedIn},
    *,
};
use crate::FleetSource;

const LIMIT: Duration = Duration::from_secs(30);

/// Returns a server with empty lists. `refusal` has the status for the paths that fail.
fn server(version: &'static str, uid: &'static str, refusal: fn(&str) -> Option<u16>) -> Client {
    kogge_client::from_service(tower::service_fn(move |request: http::Request<Body>| {
        assert_eq!(request.method(), "GET");
        let path = request.uri().path();
        let (code, body) = match (refusal(path), path) {
            (Some(code), _) => (code, json!({"kind": "Status", "code": code, "message": "no"})),
            (_, "/version") => (200, json!({"gitVersion": version})),
            (_, "/api/v1/namespaces/kube-system") => (200, json!({"metadata": {"uid": uid}})),
            _ => (200, json!({"items": []})),
        };
        let body = Body::from(body.to_string().into_bytes());
        ready(Ok::<_, Infallible>(http::Response::builder().status(code).body(body).unwrap()))
    }))
}

fn cluster(uid: &'static str) -> Client {
    server("v1.30.1", uid, |_| None)
}

fn with_login(name: &str, plugin: Option<SignedIn>, connect: Connect) -> Context {
    let entries = [name.to_owned(), name.to_owned()];
    let login = Login { entries, server: format!("https://{name}"), plugin, connect };
    Context::new(OwnContext { name: name.to_owned(), kubeconfig: None }, None, login)
}

fn context(name: &str, client: Client) -> Context {
    with_login(name, None, Box::new(move || ready(Ok(client.clone())).boxed()))
}

/// It reads in a task, as the console does.
async fn check(all: Vec<Context>) -> Report {
    let source = FleetSource::Contexts(Contexts::new(all));
    let task =
        tokio::spawn(async move { crate::check(&source, None, Timestamp::UNIX_EPOCH).await });
    task.await.unwrap().unwrap()
}

fn passed(report: &Report) -> Vec<&str> {
    report.passed.iter().map(|it| it.id).collect()
}

#[tokio::test]
async fn context_that_is_down_is_named_and_lets_no_rule_pass() {
    let alone = check(vec![context("eu", cluster("1"))]).await;
    assert!(passed(&alone).contains(&"pod-crash-loop"));
    assert!(alone.skipped.iter().any(|it| it.id == "cluster-not-ready"));

    let down = kogge_client::unreachable("connection refused".to_owned());
    let both = check(vec![context("eu", cluster("1")), context("us", down)]).await;
    assert_eq!((passed(&both), &both.unreached[..]), (vec![], &["us".to_owned()][..]));
    assert!(output::text(&both, None).contains("cannot be reached: connection refused."));
    assert!(both.summary().ends_with("Not read: us."));
    assert!(output::sarif(&both).contains(r#""executionSuccessful": false"#));
}

#[tokio::test]
async fn forbidden_kinds_are_named_without_a_word_about_a_hub() {
    let strict = server("v1.30.1", "1", |path| (path != "/version").then_some(403));
    let report = check(vec![context("eu", strict)]).await;
    let text = output::text(&report, None);
    assert!(text.contains("You may not list") && !text.contains("hub"), "{text}");
    assert!(!text.contains("kogge doctor"), "{text}");
    let reads_objects = report.passed.iter().find(|it| !it.needs.is_empty());
    assert!(reads_objects.is_none() && report.is_incomplete(), "{text}");
}

#[tokio::test]
async fn server_without_kubernetes_is_no_empty_cluster() {
    let report = check(vec![context("web", server("", "", |_| Some(404)))]).await;
    assert_eq!(report.unreached, ["web"]);
}

#[tokio::test]
async fn hubs_and_duplicates_are_left_out() {
    let hub = server("v1.37.0+kogge", "9", |_| None);
    let all = [("a", cluster("1")), ("b", cluster("1")), ("c", cluster("2")), ("fleet", hub)];
    let mut all = all.map(|(name, it)| context(name, it));
    all[1].login.server = "https://a/".to_owned();
    let contexts = Contexts::new(all.into());
    assert_eq!(contexts.reach(LIMIT).await.into_keys().collect::<Vec<_>>(), ["a", "c"]);
    insta::assert_snapshot!(contexts.notes().join("\n"), @r"
    Context b is left out: it is the cluster of a. To read that cluster as b, do not select a.
    Context fleet is a hub, and is left out. To read its fleet, use --context fleet without --contexts.
    ");
    let report = crate::check(&FleetSource::Contexts(contexts), None, Timestamp::UNIX_EPOCH).await;
    assert!(report.unwrap().summary().ends_with("Left out: b, fleet."));
}

#[tokio::test]
async fn clone_with_another_server_is_read_too() {
    let contexts = Contexts::new(vec![context("a", cluster("1")), context("b", cluster("1"))]);
    assert_eq!(contexts.reach(LIMIT).await.len(), 2);
    assert!(contexts.notes()[0].contains("Unless one is a clone"));
}

#[tokio::test]
async fn one_server_with_unknown_clusters_counts_twice_with_a_note() {
    let mut all = vec![context("a", cluster("1")), context("b", cluster(""))];
    all[1].login.server = "https://a".to_owned();
    let contexts = Contexts::new(all);
    assert_eq!(contexts.reach(LIMIT).await.len(), 2);
    assert!(contexts.notes()[0].contains("may count twice"));
}

#[tokio::test]
async fn client_of_a_context_sends_no_write() {
    let client = context("eu", cluster("1")).reach(LIMIT).await.unwrap().client;
    let refused = client.create(&Resource::namespaces(), &json!({})).await.unwrap_err();
    assert!(refused.is_forbidden());
    assert!(client.can_i(kogge_client::Access::default()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn hanging_plugin_is_slow_then_fails_and_does_not_run_again_at_once() {
    static RUNS: AtomicUsize = AtomicUsize::new(0);
    let hangs = Box::new(|| {
        RUNS.fetch_add(1, Relaxed);
        pending().boxed()
    });
    let stuck = with_login("us", Some(SignedIn::default()), hangs);
    let contexts = Contexts::new(vec![context("eu", cluster("1")), stuck]);
    let mut reaching = pin!(contexts.reach(LIMIT));
    assert!(timeout(Duration::from_secs(7), &mut reaching).await.is_err());
    let line = contexts.progress().line();
    let reached = reaching.await;
    assert_eq!(line.unwrap(), "Signing in: 1 of 2 contexts done; slow: us (7 s)");
    assert!(reached["eu"].is_ok());
    let reason = &reached["us"].as_ref().err().unwrap().reason;
    assert_eq!(reason, "The sign-in failed: its credential plugin did not end within 30s.");
    advance(LIMIT).await;
    contexts.reach(LIMIT).await;
    assert_eq!(RUNS.load(Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn shared_plugin_runs_alone_once_and_then_for_all_at_once() {
    static RUNS: AtomicUsize = AtomicUsize::new(0);
    static ANSWERS: Semaphore = Semaphore::const_new(0);
    let signed_in = SignedIn::default();
    let asking = |name: &'static str| {
        let connect = Box::new(move || {
            RUNS.fetch_add(1, Relaxed);
            ANSWERS
                .acquire()
                .map_ok(SemaphorePermit::forget)
                .map(move |_| Ok(cluster(name)))
                .boxed()
        });
        with_login(name, Some(signed_in.clone()), connect)
    };
    let contexts = Contexts::new(["a", "b", "c"].map(asking).into());
    let mut reaching = pin!(contexts.reach(LIMIT));
    for runs in [1, 3] {
        assert!(timeout(Duration::from_secs(9), &mut reaching).await.is_err());
        assert_eq!(RUNS.load(Relaxed), runs);
        ANSWERS.add_permits(runs);
    }
    assert!(reaching.await.values().all(Result::is_ok));
}

#[tokio::test]
async fn plan_names_the_own_contexts_and_the_one_that_is_down() {
    let down = kogge_client::unreachable("connection refused".to_owned());
    let all = [("a@b", cluster("1")), ("c,d", cluster("2")), ("us", down)];
    let all = all.into_iter().map(|(name, it)| context(name, it)).collect();
    let source = FleetSource::Contexts(Contexts::new(all));
    let now = "2026-06-01T12:00:00Z".parse().unwrap();
    let observed = crate::versions::observe(&source, Vec::new(), Tables::default(), now).await;
    let options = upgrade::Options { to: "1.31".parse().ok(), ..upgrade::Options::default() };
    let text = upgrade::text(&upgrade::decide(&observed.unwrap(), &options));
    for part in [
        "us: Reading failed",
        "kubectl --context a@b get --raw /readyz",
        "kogge check health --contexts c,d",
        "Each wave has one cluster",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(!text.contains("hub") && !text.contains("--cluster"), "{text}");
}

fn select(patterns: &[&str]) -> Result<Vec<String>, String> {
    let names = ["a,b", "arn:aws:eks:eu:1:cluster/shop", "prod-1", "prod-2", "test"];
    let contexts: Value = names.iter().map(|it| json!({"name": it, "context": {}})).collect();
    let selection = Selection {
        kubeconfig: &json!({"current-context": "prod-2", "contexts": contexts}),
        file: None,
        patterns: &patterns.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>(),
        client: None,
        is_trial: false,
    };
    let contexts = selection.contexts().map_err(|it| it.to_string())?;
    Ok(contexts.all().iter().map(|it| it.name.clone()).collect())
}

#[test]
fn patterns_select_each_context_once_and_the_current_one_first() {
    assert_eq!(select(&["test,prod-*", "prod-1"]).unwrap(), ["prod-2", "prod-1", "test"]);
    assert_eq!(select(&["a,b"]).unwrap(), ["a,b"]);
    assert!(select(&["test,prod-3"]).unwrap_err().starts_with(r#"no context matches "prod-3""#));
    assert!(select(&["shop*"]).unwrap_err().contains("(did you mean '*shop*'?)"));
    assert!(select(&[""]).is_err());
}
