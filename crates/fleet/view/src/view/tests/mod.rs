//! The view in virtual time. `crates/kogge/tests/kube/view.rs` has the tests with real clusters.

mod fleet;

use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use kogge_apiserver::{Body, User};
use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use self::fleet::{Fleet, PODS, pod};
use super::mirrors::PATIENCE;

/// Lets virtual time pass.
async fn pass(time: Duration) {
    let _ = timeout(time, std::future::pending::<()>()).await;
}

#[tokio::test(start_paused = true)]
async fn selectors_use_the_names_of_the_fleet() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    fleet.join("us", &["a"]).await;
    fleet.send("POST", PODS, &pod("own")).await;
    for (query, want) in [
        ("", &["a.eu", "a.us", "own"][..]),
        ("fieldSelector=spec.nodeName=node.us", &["a.us"]),
        ("labelSelector=kogge.dev/cluster=eu", &["a.eu"]),
        ("labelSelector=!kogge.dev/cluster", &["own"]),
    ] {
        assert_eq!(fleet.get(&format!("{PODS}?{query}")).await.names(), want, "{query}");
    }
}

#[tokio::test(start_paused = true)]
async fn pages_show_one_moment_and_a_watch_continues_there() {
    let mut fleet = Fleet::start().await;
    let eu = fleet.join("eu", &["a", "c"]).await;
    let first = fleet.get(&format!("{PODS}?limit=1")).await;
    eu.create(&Resource::pods(), &pod("b")).await.unwrap();
    let mut watch =
        fleet.watch(&format!("resourceVersion={}", object::resource_version(&first.body))).await;
    assert_eq!(watch.next().await.unwrap(), "ADDED b.eu");
    let next = object::text(&first.body, "/metadata/continue");
    assert_eq!(fleet.get(&format!("{PODS}?continue={next}")).await.names(), ["c.eu"]);
    fleet.send("POST", PODS, &pod("own")).await;
    assert_eq!(watch.next().await.unwrap(), "ADDED own");
}

#[tokio::test(start_paused = true)]
async fn watch_after_a_get_starts_with_the_object_or_an_error() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    for (name, first) in [("a.eu", "ADDED a.eu"), ("deleted.eu", "ERROR ")] {
        let query = format!("resourceVersion=7&fieldSelector=metadata.name={name}");
        assert_eq!(fleet.watch(&query).await.next().await.unwrap(), first);
    }
}

#[tokio::test(start_paused = true)]
async fn proxy_of_a_pod_takes_a_port() {
    let mut fleet = Fleet::start().await;
    fleet.join_fake("eu", || Body::whole("42"));
    assert_eq!(fleet.get(&format!("{PODS}/a.eu:80/proxy/health")).await.body, 42);
}

#[tokio::test(start_paused = true)]
async fn listed_version_is_a_precondition_for_one_write() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    fleet.send("POST", PODS, &pod("own")).await;
    let list = fleet.get(PODS).await;
    assert_eq!(list.names(), ["a.eu", "own"]);
    for item in list.body["items"].as_array().unwrap() {
        let path = format!("{PODS}/{}", object::name(item));
        let version = object::resource_version(item);
        for (value, code) in [("1", 200), ("2", 409)] {
            let patch = json!({"metadata": {"resourceVersion": version, "labels": {"a": value}}});
            assert_eq!(fleet.send("PATCH", &path, &patch).await.code, code, "{path}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn slow_cluster_delays_only_the_first_list() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    fleet.join_fake("slow", || Body::stream(stream::pending()));
    for wait in [PATIENCE, Duration::ZERO] {
        let started = Instant::now();
        let list = fleet.get(PODS).await;
        assert_eq!((list.names(), started.elapsed()), (vec!["a.eu"], wait));
        assert_eq!(
            list.warnings,
            ["some pods are missing: cluster slow did not answer within 2 s"]
        );
    }
    assert_eq!(fleet.get(&format!("{PODS}/a.slow")).await.code, 504);
    assert_eq!(fleet.get(&format!("{PODS}?fieldSelector=metadata.name=a.slow")).await.code, 503);
    let other = fleet.get(&format!("{PODS}?labelSelector=kogge.dev/cluster=eu")).await;
    assert!(other.warnings.is_empty());
    let metrics = fleet.get("/apis/metrics.k8s.io/v1beta1/pods").await;
    assert_eq!(
        metrics.warnings,
        ["some metrics are missing: cluster slow did not answer within 2 s"]
    );
}

#[tokio::test(start_paused = true)]
async fn pods_of_a_dead_cluster_leave_and_come_back() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    let mut watch = fleet.watch("").await;
    assert_eq!(watch.next().await.unwrap(), "ADDED a.eu");
    fleet.set_ready("eu", "False");
    pass(Duration::from_secs(20)).await;
    let list = fleet.get(PODS).await;
    assert_eq!(list.names(), ["a.eu"]);
    assert_eq!(list.warnings, ["some pods may be outdated: cluster eu is unavailable: no route"]);
    assert_eq!(fleet.get(&format!("{PODS}/a.eu/log")).await.code, 503);
    assert_eq!(watch.next().await.unwrap(), "DELETED a.eu");
    assert!(fleet.get(PODS).await.warnings[0].starts_with("some pods are missing"));
    fleet.set_ready("eu", "True");
    assert_eq!(watch.next().await.unwrap(), "ADDED a.eu");
    assert!(fleet.get(PODS).await.warnings.is_empty());
}

#[tokio::test(start_paused = true)]
async fn short_outage_sends_only_real_changes() {
    let mut fleet = Fleet::start().await;
    let eu = fleet.join("eu", &["a"]).await;
    let mut watch = fleet.watch("").await.skip(1);
    fleet.set_ready("eu", "False");
    pass(Duration::from_secs(20)).await;
    eu.create(&Resource::pods(), &pod("b")).await.unwrap();
    fleet.set_ready("eu", "True");
    assert_eq!(watch.next().await.unwrap(), "ADDED b.eu");
    assert!(timeout(Duration::from_mins(10), watch.next()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn watch_follows_clusters_that_join_and_leave() {
    let mut fleet = Fleet::start().await;
    let mut watch = fleet.watch("").await;
    fleet.join("eu", &["a"]).await;
    assert_eq!(watch.next().await.unwrap(), "ADDED a.eu");
    fleet.view.apis.update("eu", None);
    assert_eq!(watch.next().await.unwrap(), "DELETED a.eu");
}

#[tokio::test(start_paused = true)]
async fn kind_is_held_only_while_it_is_used() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    let pods = fleet.hub.registry().find("", "v1", "pods").unwrap().clone();
    assert_eq!(fleet.get(&format!("{PODS}/a.eu")).await.code, 200);
    assert!(fleet.view.mirrors.get(&pods).is_none(), "a get needs no mirror");
    let watch = fleet.watch("").await;
    let mirror = std::sync::Arc::downgrade(&fleet.view.mirrors.get(&pods).unwrap());
    pass(Duration::from_mins(20)).await;
    drop(watch);
    pass(Duration::from_mins(9)).await;
    assert!(mirror.upgrade().is_some());
    pass(Duration::from_mins(2)).await;
    assert!(mirror.upgrade().is_none());
}

#[tokio::test(start_paused = true)]
async fn thousand_watches_share_one_on_the_cluster() {
    let mut fleet = Fleet::start().await;
    let eu = fleet.join("eu", &[]).await;
    let watches = futures::future::join_all((0..1000).map(|_| fleet.watch(""))).await;
    eu.create(&Resource::pods(), &pod("a")).await.unwrap();
    for mut watch in watches {
        assert_eq!(watch.next().await.unwrap(), "ADDED a.eu");
    }
    let metrics = eu.raw("/metrics").await.unwrap();
    let open = metrics.lines().filter(|it| it.starts_with("apiserver_longrunning_requests"));
    let open: u32 = open.map(|it| it.rsplit(' ').next().unwrap().parse::<u32>().unwrap()).sum();
    assert_eq!(open, 1);
}

#[tokio::test(start_paused = true)]
async fn huge_or_broken_answers_affect_only_their_cluster() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    fleet.join_fake("big", || {
        let items = json!([pod("a"), {"metadata": 1}, pod("../b")]);
        Body::whole(format!(r#"{{"items":{items},"padding":"{}"}}"#, "x".repeat(50_000_000)))
    });
    fleet.join_fake("endless", || Body::stream(stream::repeat(Bytes::from(vec![b' '; 1 << 20]))));
    fleet.join_fake("page", || Body::whole("<html>"));
    let list = fleet.get(PODS).await;
    assert_eq!(list.names(), ["a.big", "a.eu"]);
    insta::assert_snapshot!(list.warnings.join("\n"), @r"
    some pods are missing: cluster endless sent more than 64 MiB
    some pods are missing: cluster page is unavailable: its response is not valid
    ");
}

#[tokio::test(start_paused = true)]
async fn pod_named_like_another_cluster_stays_on_its_own() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["web"]).await;
    fleet.join("us", &["web.eu"]).await;
    assert_eq!(fleet.get(PODS).await.names(), ["web.eu", "web.eu.us"]);
    let deleted = fleet.send("DELETE", &format!("{PODS}/web.eu.us"), &json!({})).await;
    assert_eq!((deleted.code, object::name(&deleted.body)), (200, "web.eu.us"));
    let other = fleet.get(&format!("{PODS}/web.eu")).await;
    assert!(other.code == 200 && !object::is_deleting(&other.body));
}

#[tokio::test(start_paused = true)]
async fn unsupported_requests_get_a_clear_answer() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    fleet.send("POST", PODS, &pod("own")).await;
    let mut answers = Vec::new();
    for (method, path, body) in [
        ("PUT", "a.eu", pod("a.eu")),
        ("PATCH", "a.eu", json!({"spec": {"activeDeadlineSeconds": 1}})),
        ("DELETE", "b.eu", json!({})),
        ("GET", "a.us/log", Value::Null),
        ("GET", "own/log", Value::Null),
    ] {
        let answer = fleet.send(method, &format!("{PODS}/{path}"), &body).await;
        answers.push(format!("{} {}", answer.code, object::text(&answer.body, "/message")));
    }
    insta::assert_snapshot!(answers.join("\n"), @r#"
    405 the fleet does not support this request for a.eu; use the name a with kubectl --context eu (see kogge kubeconfig)
    422 Pod "a.eu" is invalid: spec.activeDeadlineSeconds: Forbidden: cannot be changed on the fleet; use the name a with kubectl --context eu (see kogge kubeconfig)
    404 cluster eu: pods "b" not found
    404 pods "a.us" not found
    400 pod own runs on no cluster; for the reason, run: kogge why pod/own -n default
    "#);
}

#[tokio::test(start_paused = true)]
async fn controllers_of_the_hub_see_only_stored_objects() {
    let mut fleet = Fleet::start().await;
    fleet.join("eu", &["a"]).await;
    let own = kogge_client::from_service(fleet.hub.local(User::system("controller")));
    assert!(own.list(&Resource::pods(), "", "").await.unwrap().is_empty());
    let options = kogge_client::DeleteOptions::default();
    assert!(
        own.delete(&Resource::pods(), "default", "a.eu", &options)
            .await
            .unwrap_err()
            .is_not_found()
    );
}

#[tokio::test(start_paused = true)]
async fn cluster_beyond_its_share_of_the_budget_is_left_out() {
    let mut fleet = Fleet::with_budget(8 << 20).await;
    fleet.join("eu", &["a"]).await;
    fleet.join_fake("us", || {
        let large = |index: usize| {
            let mut it = pod(&format!("p{index}"));
            it["spec"]["padding"] = "a".repeat(100_000).into();
            it
        };
        Body::whole(json!({"items": (0..12).map(large).collect::<Value>()}).to_string())
    });
    let pods = fleet.get(PODS).await;
    assert_eq!(pods.names(), ["a.eu"]);
    assert!(pods.warnings[0].contains("us: its objects exceed 1 MiB"), "{:?}", pods.warnings);
    let metrics = fleet.get("/apis/metrics.k8s.io/v1beta1/pods").await;
    assert!(metrics.warnings.concat().contains("us: its metrics exceed 1 MiB"));
}
