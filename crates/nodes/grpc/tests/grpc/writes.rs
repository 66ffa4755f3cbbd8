//! The calls that change a group.

use std::sync::{Arc, Mutex};

use kogge_api::{ObjectMeta, nodes::InstanceState};
use kogge_provider::{
    ErrorKind::{OutOfQuota, OutOfStock, Refused, RightsMissing, Throttled, Unavailable},
    Group, Provider as _,
};
use tokio::sync::Notify;
use tonic::Code;

use crate::{
    check,
    protobuf::{Message, message},
    server::{LAG, Reply, Server, usual},
};

const INCREASE: &str = "NodeGroupIncreaseSize";
const DELETE: &str = "NodeGroupDeleteNodes";

type Calls = Arc<Mutex<Vec<(String, Message)>>>;

async fn recording() -> (Server, Calls) {
    let calls = Calls::default();
    let shared = calls.clone();
    let server = Server::start(move |method, request| {
        shared.lock().unwrap().push((method.to_owned(), request.clone()));
        usual(method, request)
    });
    (server.await, calls)
}

/// A group with the machines `x` and `y`.
fn group(min: u32, size: u32, max: u32) -> Group {
    let instances = ["x", "y"].map(|id| (id.to_owned(), InstanceState::Running)).into();
    Group { id: "a".to_owned(), min, size, max, instances, ..Group::default() }
}

#[tokio::test]
async fn removal_stays_within_the_bounds_and_buys_only_a_replacement() {
    let (server, calls) = recording().await;
    for (group, size, expected) in [
        (group(0, 2, 5), 1, &[DELETE][..]),
        (group(0, 2, 2), 2, &[DELETE, INCREASE]),
        (group(2, 2, 5), 2, &[INCREASE, DELETE]),
        (group(0, 1, 5), 1, &[DELETE]),
    ] {
        server.provider("").remove(&group, "x", size).await.unwrap();
        let methods: Vec<_> = calls.lock().unwrap().drain(..).map(|it| it.0).collect();
        assert_eq!(methods, expected);
    }
    check(server.provider("").remove(&group(2, 2, 2), "x", 2).await, Refused, "raise the maximum");
    assert_eq!(*calls.lock().unwrap(), []);
}

#[tokio::test]
async fn removal_names_the_node_or_stands_in_for_it() {
    let (server, calls) = recording().await;
    let mut group = group(0, 2, 5);
    let one = |key: &str| [(key.to_owned(), "7".to_owned())].into();
    let name = "node-x".to_owned();
    let labels = one("id");
    let annotations = one("machine");
    let node = ObjectMeta { name, labels, annotations, ..ObjectMeta::default() };
    group.leaving.insert("x".to_owned(), node);
    let known =
        message().with(1, "x").with(2, "node-x").entry(3, "id", "7").entry(4, "machine", "7");
    let reason = "k8s.io/cluster-autoscaler/fake-node-reason";
    let unknown = message().with(1, "y").with(2, "y").entry(4, reason, "unregistered");
    for (instance, node) in [("x", known), ("y", unknown)] {
        server.provider("").remove(&group, instance, 1).await.unwrap();
        assert_eq!(calls.lock().unwrap().pop().unwrap().1, message().with(1, node).with(2, "a"));
    }
}

#[tokio::test]
async fn failed_increase_has_the_kind_of_its_code_or_its_words() {
    for (code, text, kind) in [
        (Code::Unknown, "server limit reached (resource_limit_exceeded)", OutOfQuota),
        (Code::Unknown, "InsufficientInstanceCapacity", OutOfStock),
        (Code::ResourceExhausted, "out of stock", OutOfStock),
        (Code::ResourceExhausted, "slow down", Throttled),
        (Code::Unauthenticated, "no token", RightsMissing),
        (Code::NotFound, "no such group", Refused),
        (Code::Unknown, "broken", Unavailable),
    ] {
        let server = Server::with(INCREASE, Reply::Status(code, text)).await;
        check(server.provider("").set_size(&group(0, 2, 5), 3).await, kind, text);
    }
}

#[tokio::test]
async fn half_a_replacement_is_a_passing_failure() {
    let server = Server::with(INCREASE, Reply::Status(Code::Unknown, "out of stock")).await;
    check(server.provider("").remove(&group(0, 2, 5), "x", 2).await, Unavailable, "out of stock");
}

#[tokio::test]
async fn slow_increase_counts_until_lists_show_it() {
    let has_started = Arc::new(Notify::new());
    let may_end = Arc::new(Notify::new());
    let started = has_started.clone();
    let end = may_end.clone();
    let server = Server::start(move |method, request| {
        if method != INCREASE {
            return usual(method, request);
        }
        started.notify_one();
        Reply::After(end.clone())
    });
    let provider = server.await.provider("");
    let list = async || provider.list().await.unwrap().remove("a").unwrap().unwrap();
    let group = list().await;
    // The driver gives the call up.
    tokio::select! {
        result = provider.set_size(&group, 3) => panic!("{result:?}"),
        () = has_started.notified() => {}
    }
    assert_eq!(list().await.size, 3);
    check(provider.set_size(&group, 3).await, Unavailable, "busy with an earlier change");
    may_end.notify_one();
    // The server's lists may lag behind its answer.
    let end = tokio::time::Instant::now();
    let has_ended = async { while list().await.size != group.size {} };
    tokio::time::timeout(std::time::Duration::from_secs(30), has_ended).await.unwrap();
    assert!(end.elapsed() >= LAG);
}
