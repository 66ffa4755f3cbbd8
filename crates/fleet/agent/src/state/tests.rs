//! Events in orders that matter.

mod properties;
mod simulation;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::BoxStream};
use jiff::Timestamp;
use kogge_client::Client;
use kogge_model::ObjectKey;
use kogge_sync::cluster_fields::Scaler;
use serde_json::{Value, json};
use tokio::{sync::watch, time::Instant};

use super::{State, Step};
use crate::{
    effects::{ApplyResult, EffectResult, FailureKind},
    inventory::Inventory,
    link::{Desired, Handling, HubLink, Mode, NoHub, Outcome, Report, Work},
    tracked_object::{Meta, Removal},
    watches::{GroupKind, Watches},
};

fn state(client: Client, awaited: BTreeSet<GroupKind>) -> State {
    let inventory = Arc::new(Inventory::new(client.clone()));
    let (watches, _) = Watches::new(client, inventory);
    let now = || Timestamp::UNIX_EPOCH;
    let mut state = State::new(Arc::new(NoHub), now, watches, awaited, watch::Sender::new(None));
    state.set_autoscaled(Some(Arc::default()));
    state
}

fn applied(object: &Value) -> EffectResult {
    let hash = "h".into();
    let status = object.get("status").cloned();
    EffectResult::Applied(ApplyResult {
        hash,
        meta: Meta::of(object),
        status,
        ..Default::default()
    })
}

/// A client without a server.
fn client() -> Client {
    kogge_client::from_service(tower::service_fn(async |_| {
        Err::<http::Response<http_body_util::Empty<bytes::Bytes>>, _>(std::io::Error::other("x"))
    }))
}

fn kind(name: &str) -> GroupKind {
    (String::new(), name.to_owned())
}

fn owned(version: u64) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {
        "name": "a", "namespace": "n", "uid": "u", "resourceVersion": version.to_string(),
        "managedFields": [{"manager": "kogge", "operation": "Apply", "fieldsV1": {}}]}})
}

#[tokio::test]
async fn an_older_list_shows_that_the_cluster_was_restored() {
    let mut state = state(client(), BTreeSet::new());
    state.on_list(&kind("ConfigMap"), &[], 10);
    state.on_list(&kind("ConfigMap"), &[], 10);
    state.on_applied(&owned(12));
    assert!(!state.is_rewound());
    state.on_list(&kind("Secret"), &[], 3);
    assert!(!state.is_rewound(), "each kind has its own versions");
    state.on_list(&kind("ConfigMap"), &[], 11);
    assert!(state.is_rewound());
}

#[tokio::test]
async fn nothing_is_deleted_before_every_kind_is_listed() {
    let awaited = BTreeSet::from([kind("ConfigMap"), kind("Secret")]);
    let mut state = state(client(), awaited);
    state.on_desired(Desired::Complete);
    state.on_list(&kind("ConfigMap"), &[owned(5)], 6);
    assert!(state.next_step(Instant::now()).is_none());
    state.on_list(&kind("Secret"), &[], 6);
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Delete { .. })));
}

fn work() -> Arc<Work> {
    Arc::new(Work {
        key: ObjectKey::of(&owned(0)),
        api_version: "v1".into(),
        manifest: bytes::Bytes::new(),
        hash: "h".into(),
        mode: Mode::Abort,
        handling: Handling::default(),
    })
}

#[tokio::test]
async fn a_denied_kind_does_not_stop_other_deletions() {
    let mut state = state(client(), BTreeSet::from([kind("ConfigMap"), kind("Secret")]));
    state.on_desired(Desired::Complete);
    state.on_list(&kind("ConfigMap"), &[owned(5)], 6);
    state.on_no_watch(&kind("Secret"), "forbidden", false);
    assert!(state.next_step(Instant::now()).is_none());
    state.on_denied(&kind("Secret"), "forbidden");
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Delete { .. })));
}

#[tokio::test]
async fn an_object_that_is_released_during_a_denial_is_not_deleted_afterwards() {
    let mut state = state(client(), BTreeSet::from([kind("ConfigMap")]));
    state.on_desired(Desired::Complete);
    state.on_denied(&kind("ConfigMap"), "forbidden");
    state.on_desired(Desired::Release { key: work().key.clone(), asked: true });
    assert!(state.next_step(Instant::now()).is_none());
    state.on_list(&kind("ConfigMap"), &[owned(5)], 6);
    let step = state.next_step(Instant::now());
    assert!(matches!(step, Some(Step::Delete { removal: Removal::Release, .. })));
}

#[tokio::test]
async fn a_denial_fails_only_objects_that_wait_for_their_list() {
    for (is_listed, failures) in [(false, 1), (true, 0)] {
        let mut state = state(client(), BTreeSet::new());
        state.on_desired(Desired::Put(work()));
        if is_listed {
            state.on_list(&kind("ConfigMap"), &[owned(5)], 6);
        }
        state.on_denied(&kind("ConfigMap"), "forbidden");
        assert_eq!(state.objects[&work().key].failures, failures);
    }
}

#[tokio::test]
async fn a_late_response_does_not_revive_a_deleted_object() {
    let mut state = state(client(), BTreeSet::new());
    state.on_list(&kind("ConfigMap"), &[], 1);
    state.on_desired(Desired::Put(work()));
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Apply { .. })));
    state.on_applied(&owned(5));
    state.on_deleted(&owned(6));
    state.on_result(&work().key, applied(&owned(5)));
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Apply { .. })), "repaired");
}

#[tokio::test]
async fn an_accepted_deletion_is_not_repeated() {
    let mut state = state(client(), BTreeSet::new());
    state.on_desired(Desired::Complete);
    state.on_list(&kind("ConfigMap"), &[owned(5)], 6);
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Delete { .. })));
    state.on_result(&work().key, EffectResult::Deleted { uid: "u".into() });
    assert!(state.next_step(Instant::now()).is_none());
    // A finalizer delays the deletion. Then somebody recreates the object.
    let mut again = owned(8);
    again["metadata"]["uid"] = "v".into();
    state.on_applied(&again);
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Delete { .. })));
}

#[tokio::test]
async fn the_deletion_guard_counts_again_after_each_deletion() {
    let mut state = state(client(), BTreeSet::new());
    let named = |n: usize| {
        let mut object = owned(5);
        object["metadata"]["name"] = format!("a{n}").into();
        object
    };
    let all: Vec<Value> = (0..30).map(named).collect();
    state.on_desired(Desired::Complete);
    state.on_list(&kind("ConfigMap"), &all, 6);
    assert!(state.next_step(Instant::now()).is_none(), "held");
    assert_eq!(state.tally.unrequested_of_owned(), (30, 30));
    for (n, object) in all.iter().enumerate() {
        assert_eq!(state.guard.is_holding(), n < 20, "after {n}");
        state.on_deleted(object);
    }
    assert_eq!(state.tally.unrequested_of_owned(), (0, 0));
}

#[tokio::test]
async fn the_deletion_guard_does_not_count_imported_slices() {
    let mut state = state(client(), BTreeSet::new());
    let (label, value) = crate::IMPORTED_SLICE_LABEL;
    let mut all = vec![owned(5); 30];
    for (n, slice) in all.iter_mut().enumerate() {
        slice["kind"] = "EndpointSlice".into();
        slice["metadata"]["name"] = format!("a{n}").into();
        slice["metadata"]["labels"][label] = value.into();
    }
    state.on_desired(Desired::Complete);
    state.on_list(&kind("EndpointSlice"), &all, 6);
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Delete { .. })));
}

#[tokio::test]
async fn an_object_that_inherits_the_label_is_not_deleted() {
    let mut state = state(client(), BTreeSet::new());
    let mut child = owned(5);
    child["metadata"]["labels"] = json!({"kogge.dev/managed": "true"});
    child["metadata"]["managedFields"][0]["manager"] = "operator".into();
    state.on_desired(Desired::Complete);
    state.on_list(&kind("ConfigMap"), &[child], 6);
    assert!(state.next_step(Instant::now()).is_none());
}

struct ReportRecorder(std::sync::Mutex<Vec<String>>);

impl HubLink for ReportRecorder {
    fn desired(&self) -> BoxStream<'static, Desired> {
        futures::stream::pending().boxed()
    }

    fn report(&self, report: Report) {
        let text = match report {
            Report::Drift(drift) => format!("{}: {}", drift.key, drift.what),
            Report::Status { key, status, .. } => format!("{key}: {status}"),
            Report::Applied { key, outcome: Outcome::Failed(message), .. } => {
                format!("{key}: {message}")
            }
            _ => return,
        };
        self.0.lock().expect("no test panics with the lock").push(text);
    }
}

#[tokio::test(start_paused = true)]
async fn an_aborted_request_is_repeated_and_not_reported() {
    let mut state = state(client(), BTreeSet::new());
    let recorder = Arc::new(ReportRecorder(std::sync::Mutex::default()));
    state.link = recorder.clone();
    state.on_list(&kind("ConfigMap"), &[], 1);
    state.on_desired(Desired::Put(work()));
    for (fault, message) in [(FailureKind::Aborted, "aborted"), (FailureKind::Other, "failed")] {
        tokio::time::advance(Duration::from_mins(1)).await;
        state.retry(Instant::now());
        let step = state.next_step(Instant::now());
        assert!(matches!(step, Some(Step::Apply { .. })), "{message}");
        let failed = EffectResult::Failed { hash: "h".into(), message: message.into(), fault };
        state.on_result(&work().key, failed);
    }
    let reports = recorder.0.lock().expect("no test panics with the lock").clone();
    assert_eq!(reports, ["configmap/a -n n: failed"]);
}

#[tokio::test]
async fn a_deleted_namespace_is_reported_once_with_the_number_of_its_objects() {
    let mut state = state(client(), BTreeSet::new());
    let recorder = Arc::new(ReportRecorder(std::sync::Mutex::default()));
    state.link = recorder.clone();
    let object = |kind: &str, name: &str, version: u64| {
        let mut it = owned(version);
        it["kind"] = kind.into();
        it["metadata"]["name"] = name.into();
        it["metadata"]["managedFields"] =
            json!([{"manager": crate::FIELD_MANAGER, "operation": "Apply", "fieldsV1": {}}]);
        if kind == "Namespace" {
            it["metadata"]["namespace"] = "".into();
        }
        it
    };
    let all =
        [object("Namespace", "n", 1), object("ConfigMap", "a", 2), object("ConfigMap", "b", 3)];
    for it in ["Namespace", "ConfigMap"] {
        state.on_list(&kind(it), &[], 0);
    }
    for it in &all {
        let work = Work { key: ObjectKey::of(it), ..(*work()).clone() };
        state.on_desired(Desired::Put(Arc::new(work)));
        assert!(matches!(state.next_step(Instant::now()), Some(Step::Apply { .. })));
        state.on_result(&ObjectKey::of(it), applied(it));
    }
    let repair = |state: &mut State, it: &Value| {
        let step = state.next_step(Instant::now());
        assert!(matches!(step, Some(Step::Apply { work, .. }) if work.key == ObjectKey::of(it)));
        state.on_result(&ObjectKey::of(it), applied(it));
    };
    // A single deleted object has its own report.
    state.on_deleted(&object("ConfigMap", "b", 4));
    repair(&mut state, &object("ConfigMap", "b", 5));
    let mut going = object("Namespace", "n", 6);
    going["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
    state.on_applied(&going);
    state.on_deleted(&object("ConfigMap", "a", 7));
    going["metadata"]["resourceVersion"] = "8".into();
    state.on_deleted(&going);
    repair(&mut state, &object("Namespace", "n", 9));
    repair(&mut state, &object("ConfigMap", "a", 10));
    let reports = recorder.0.lock().expect("no test panics with the lock").clone();
    assert_eq!(
        reports,
        [
            "configmap/b -n n: deleted at 1970-01-01T00:00:00Z",
            "namespace/n: deleted at 1970-01-01T00:00:00Z, with 2 objects in it",
        ]
    );
}

#[tokio::test]
async fn the_status_of_an_object_that_was_there_before_its_work_is_reported_once() {
    let mut state = state(client(), BTreeSet::new());
    let recorder = Arc::new(ReportRecorder(std::sync::Mutex::default()));
    state.link = recorder.clone();
    let mut object = owned(5);
    object["status"] = json!({"ready": 1});
    state.on_list(&kind("ConfigMap"), std::slice::from_ref(&object), 6);
    state.on_desired(Desired::Put(work()));
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Apply { .. })));
    // The apply changes nothing, so no watch event follows.
    state.on_result(&work().key, applied(&object));
    state.on_applied(&object);
    let reports = recorder.0.lock().expect("no test panics with the lock").clone();
    assert_eq!(reports, [r#"configmap/a -n n: {"ready":1}"#]);
}

#[tokio::test]
async fn an_object_that_somebody_else_recreated_is_a_conflict() {
    let mut state = state(client(), BTreeSet::new());
    let recorder = Arc::new(ReportRecorder(std::sync::Mutex::default()));
    state.link = recorder.clone();
    state.on_list(&kind("ConfigMap"), &[], 1);
    state.on_desired(Desired::Put(work()));
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Apply { .. })));
    state.on_result(&work().key, applied(&owned(2)));
    state.on_deleted(&owned(3));
    assert!(matches!(state.next_step(Instant::now()), Some(Step::Apply { .. })));
    let message = "owned by helm".to_owned();
    state.on_result(&work().key, EffectResult::Conflict { hash: "h".into(), message });
    // The other object is deleted later, which is not drift.
    state.retry(Instant::now() + Duration::from_mins(1));
    state.on_result(&work().key, applied(&owned(5)));
    assert_eq!(*recorder.0.lock().expect("no test panics with the lock"), Vec::<String>::new());
}

#[tokio::test]
async fn objects_that_exist_are_not_applied_before_the_autoscalers_are_known() {
    let mut state = state(client(), BTreeSet::new());
    state.set_autoscaled(None);
    state.on_desired(Desired::Put(work()));
    state.on_list(&kind("ConfigMap"), &[owned(5)], 6);
    assert!(state.next_step(Instant::now()).is_none());
    state.set_autoscaled(Some(Arc::new(BTreeSet::from([work().key.clone()]))));
    let step = state.next_step(Instant::now());
    assert!(matches!(step, Some(Step::Apply { scaler: Scaler::Autoscaler, .. })));
}
