//! The writes that remove a Machine, with a manager that has not acted on any of them yet.

use kogge_api::nodes::InstanceState;
use kogge_provider::{ErrorKind, Group, Provider as _};
use serde_json::{Value, json};

use crate::{
    objects::{MARK, TRUST, annotate, group, machine, workers},
    server::Frozen,
};

/// Returns the server, and its only group.
async fn start(mut objects: Vec<Value>, change: impl FnOnce(&mut [Value])) -> (Frozen, Group) {
    change(&mut objects);
    let server = Frozen::start(objects).await;
    let group = server.provider.list().await.unwrap().pop_first().unwrap().1.unwrap();
    (server, group)
}

/// Removes a Machine, and corrects the group as the driver does.
async fn remove(server: &Frozen, group: &mut Group, name: &str, size: u32) -> Vec<String> {
    let id = format!("test://{name}");
    server.provider.remove(group, &id, size).await.unwrap();
    group.size = size;
    group.instances.insert(id, InstanceState::Deleting);
    server.take_writes()
}

#[tokio::test]
async fn mark_of_a_finished_call_stays_and_that_of_an_abandoned_one_goes() {
    let (server, mut group) = start(workers(), |all| annotate(&mut all[2], MARK, "kogge")).await;
    assert_eq!(remove(&server, &mut group, "b", 2).await, ["unmark a", "mark b", "scale 2"]);
    assert_eq!(remove(&server, &mut group, "c", 1).await, ["mark c", "scale 1"]);
}

#[tokio::test]
async fn foreign_mark_lets_the_group_only_grow() {
    let (server, group) = start(workers(), |all| annotate(&mut all[2], MARK, "")).await;
    assert!(group.min == 3 && group.warnings[0].contains("the Machine a first"), "{group:?}");
    let error = server.provider.remove(&group, "test://b", 2).await.unwrap_err();
    assert_eq!(error.kind, ErrorKind::Refused);
    server.provider.set_size(&group, 4).await.unwrap();
    assert_eq!(server.take_writes(), ["scale 4"]);
}

#[tokio::test]
async fn mark_stays_only_if_the_size_may_have_fallen() {
    for (code, kind, writes) in [
        (403, ErrorKind::RightsMissing, &["mark b", "scale 2", "unmark b"][..]),
        (409, ErrorKind::Unavailable, &["mark b", "scale 2", "unmark b"]),
        (504, ErrorKind::Unavailable, &["mark b", "scale 2"]),
    ] {
        let (server, group) = start(workers(), |_| {}).await;
        server.with(|state| state.refused = vec![("PATCH", "/scale", code)]);
        assert_eq!(server.provider.remove(&group, "test://b", 2).await.unwrap_err().kind, kind);
        let mut sent = server.take_writes();
        sent.dedup();
        assert_eq!(sent, writes);
    }
}

#[tokio::test]
async fn conflict_with_a_write_of_the_status_is_no_failure() {
    let (server, mut group) = start(workers(), |_| {}).await;
    server.with(|state| state.conflicts = 3);
    let writes = remove(&server, &mut group, "b", 2).await;
    assert_eq!(writes, ["mark b", "scale 2", "scale 2", "scale 2", "scale 2"]);
}

#[tokio::test]
async fn size_stays_if_the_mark_fails() {
    let (server, group) = start(workers(), |_| {}).await;
    server.with(|state| state.refused = vec![("PATCH", "/b", 504)]);
    server.provider.remove(&group, "test://b", 2).await.unwrap_err();
    assert_eq!(server.take_writes(), ["mark b"]);
}

#[tokio::test]
async fn machine_is_deleted_if_the_size_has_room_for_it() {
    let (server, mut group) = start(workers(), |all| all[0]["spec"]["replicas"] = 4.into()).await;
    assert_eq!(remove(&server, &mut group, "a", 3).await, ["mark a", "scale 3", "delete a"]);
    assert_eq!(remove(&server, &mut group, "b", 3).await, ["delete b"]);
}

#[tokio::test]
async fn growth_does_not_revive_a_removed_machine() {
    let (server, mut group) = start(workers(), |_| {}).await;
    remove(&server, &mut group, "a", 2).await;
    server.provider.set_size(&group, 3).await.unwrap();
    assert_eq!(server.take_writes(), ["scale 3", "delete a"]);
}

#[tokio::test]
async fn change_since_the_list_prevents_all_writes() {
    let changes: [fn(&mut Vec<Value>); 5] = [
        |all| all[0]["spec"]["replicas"] = 9.into(),
        |all| annotate(&mut all[0], "cluster.x-k8s.io/paused", ""),
        |all| all[3]["status"]["conditions"] = json!([{"type": "UpToDate", "status": "False"}]),
        |all| all.push(machine("MachineSet", "workers-1", "d")),
        // The autoscaler has given up a request, and its machine has started since.
        |all| all[2]["spec"]["providerID"] = "test://a".into(),
    ];
    for change in changes {
        let (server, group) = start(workers(), |all| all[2]["spec"] = json!({})).await;
        server.with(|state| change(&mut state.objects));
        server.provider.remove(&group, "machine:a", 2).await.unwrap_err();
        assert_eq!(server.take_writes(), [""; 0]);
    }
}

#[tokio::test]
async fn lower_size_cancels_only_requests_without_a_machine() {
    let (server, group) = start(workers(), |all| all[0]["spec"]["replicas"] = 5.into()).await;
    server.provider.set_size(&group, 2).await.unwrap_err();
    server.provider.set_size(&group, 3).await.unwrap();
    assert_eq!(server.take_writes(), ["scale 3"]);
}

#[tokio::test]
async fn pool_shrinks_only_if_its_infrastructure_removes_marked_machines() {
    let pool = |names: &[&str]| {
        let mut all = vec![group("MachinePool", "pool", 2)];
        all[0]["spec"]["providerIDList"] = json!(["test://a", "test://b"]);
        all.extend(names.iter().map(|name| machine("MachinePool", "pool", name)));
        all
    };
    let trust = |all: &mut [Value]| annotate(&mut all[0], TRUST, "true");
    let (server, mut group) = start(pool(&["a", "b"]), trust).await;
    assert_eq!(remove(&server, &mut group, "b", 1).await, ["mark b", "scale 1"]);
    for ((server, group), cause) in [
        (start(pool(&[]), trust).await, "no Machines"),
        (start(pool(&["a", "b"]), |_| {}).await, TRUST),
    ] {
        let error = server.provider.remove(&group, "test://b", 1).await.unwrap_err().to_string();
        assert!(error.contains(cause) && group.warnings == [error] && group.min == 2, "{group:?}");
        assert_eq!(server.take_writes(), [""; 0]);
    }
}
