use jiff::{SignedDuration, Timestamp};
use kogge_model::object::{self, condition};
use serde_json::{Value, json};

use super::{decide, tally::is_tracked};
use crate::controllers::{
    Effect, Plan,
    cache::Cache,
    kind::{Key, Kind},
};

const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);

/// A cluster with one Job, whose pods end when the test ends them.
struct TestCluster {
    cache: Cache,
    version: u64,
    now: Timestamp,
    /// Every run is interrupted after this many effects.
    max_effects: usize,
}

impl TestCluster {
    fn start(spec: &Value) -> Self {
        Self::start_interrupted(spec, usize::MAX)
    }

    fn start_interrupted(spec: &Value, max_effects: usize) -> Self {
        let mut it = Self { cache: Cache::default(), version: 0, now: NOON, max_effects };
        let mut spec = spec.clone();
        spec["template"] =
            json!({"spec": {"restartPolicy": "Never", "containers": [{"name": "c"}]}});
        it.put(
            Kind::Job,
            json!({"apiVersion": "batch/v1", "kind": "Job", "spec": spec,
            "metadata": {"name": "j", "namespace": "shop", "uid": "j"}}),
        );
        it.settle();
        it
    }

    fn key() -> Key {
        Key::new(Kind::Job, "shop", "j")
    }

    fn put(&mut self, kind: Kind, mut it: Value) {
        self.version += 1;
        it["metadata"]["resourceVersion"] = self.version.to_string().into();
        self.cache.upsert(kind, it);
    }

    fn set_spec(&mut self, field: &str, value: Value) {
        let mut job = self.job().clone();
        job["spec"][field] = value;
        self.put(Kind::Job, job);
        self.settle();
    }

    fn plan(&self) -> Plan {
        decide(&self.cache, &Self::key(), self.now)
    }

    fn settle(&mut self) {
        for _ in 0..60 {
            let effects = self.plan().effects;
            if effects.is_empty() {
                return;
            }
            for effect in effects.into_iter().take(self.max_effects) {
                self.apply(effect);
            }
        }
        panic!("it does not settle: {:?}", self.plan());
    }

    fn apply(&mut self, effect: Effect) {
        match effect {
            Effect::Create { kind, object: mut it } => {
                let name =
                    format!("{}{}", object::text(&it, "/metadata/generateName"), self.version);
                it["metadata"]["name"] = name.clone().into();
                it["metadata"]["uid"] = name.into();
                it["status"] = json!({"phase": "Running"});
                self.put(kind, it);
            }
            Effect::Patch { key, patch, .. } => {
                let mut it = self.cache.get(&key).unwrap().clone();
                for (field, value) in patch["status"].as_object().into_iter().flatten() {
                    it["status"][field] = value.clone();
                }
                for (field, value) in patch["metadata"].as_object().into_iter().flatten() {
                    it["metadata"][field] = value.clone();
                }
                if object::is_deleting(&it) && !is_tracked(&it) {
                    self.cache.remove(key.kind, &it);
                } else {
                    self.put(key.kind, it);
                }
            }
            Effect::RecordWarning { message, .. } => panic!("{message}"),
            Effect::ConfirmOwner => {}
            Effect::Delete(key) | Effect::DeleteNow(key) => {
                let mut it = self.cache.get(&key).unwrap().clone();
                it["metadata"]["deletionTimestamp"] = "now".into();
                if is_tracked(&it) {
                    self.put(key.kind, it);
                } else {
                    self.cache.remove(key.kind, &it);
                }
            }
        }
    }

    fn job(&self) -> &Value {
        self.cache.get(&Self::key()).unwrap()
    }

    fn running(&self) -> Vec<Value> {
        let pods = self.cache.all(Kind::Pod);
        pods.filter(|it| super::is_active(it)).cloned().collect()
    }

    /// Ends the first pod that runs.
    fn end(&mut self, phase: &str) {
        let mut pod = self.running().remove(0);
        pod["status"] = json!({"phase": phase, "containerStatuses": [
            {"state": {"terminated": {"finishedAt": crate::time::seconds(self.now)}}}]});
        self.put(Kind::Pod, pod);
        self.settle();
    }

    /// Returns the type and the reason of the last condition.
    fn last_condition(&self) -> (String, String) {
        let last = self.job()["status"]["conditions"].as_array().and_then(|it| it.last().cloned());
        let last = last.unwrap_or_default();
        let text = |field: &str| last[field].as_str().unwrap_or_default().to_owned();
        (text("type"), text("reason"))
    }

    fn number(&self, field: &str) -> i64 {
        self.job()["status"][field].as_i64().unwrap_or(0)
    }
}

fn pair(kind: &str, reason: &str) -> (String, String) {
    (kind.to_owned(), reason.to_owned())
}

#[test]
fn pods_run_in_parallel_until_enough_have_succeeded() {
    let mut job = TestCluster::start(&json!({"parallelism": 2, "completions": 3}));
    assert_eq!(job.running().len(), 2);
    job.end("Succeeded");
    assert_eq!((job.running().len(), job.number("succeeded")), (2, 1));
    // Counted pods have no finalizer and can be deleted.
    for pod in job.cache.all(Kind::Pod).cloned().collect::<Vec<_>>() {
        if pod["status"]["phase"] == "Succeeded" {
            assert!(!is_tracked(&pod), "{pod}");
            job.cache.remove(Kind::Pod, &pod);
        }
    }
    job.end("Succeeded");
    assert_eq!((job.running().len(), job.number("succeeded")), (1, 2));
    job.end("Succeeded");
    assert_eq!(job.last_condition(), pair("Complete", "CompletionsReached"));
    assert_eq!((job.running().len(), job.number("succeeded")), (0, 3));
    assert!(job.job()["status"]["completionTime"].is_string());
}

#[test]
fn more_failures_than_the_backoff_limit_fail_the_job() {
    let mut job =
        TestCluster::start(&json!({"parallelism": 2, "completions": 2, "backoffLimit": 1}));
    job.end("Failed");
    assert_eq!(job.running().len(), 1, "the next pod waits");
    assert_eq!(job.plan().recheck_after, Some(SignedDuration::from_secs(10)));
    job.now += SignedDuration::from_secs(10);
    job.settle();
    assert_eq!(job.running().len(), 2);
    job.end("Failed");
    assert_eq!(job.last_condition(), pair("Failed", "BackoffLimitExceeded"));
    assert_eq!((job.running().len(), job.number("failed")), (0, 3));
    assert!(condition(job.job(), "Complete").is_none());
}

#[test]
fn a_job_past_its_deadline_fails() {
    let mut job = TestCluster::start(&json!({"completions": 1, "activeDeadlineSeconds": 30}));
    assert_eq!(job.plan().recheck_after, Some(SignedDuration::from_secs(30)));
    job.now += SignedDuration::from_secs(30);
    job.settle();
    assert_eq!(job.last_condition(), pair("Failed", "DeadlineExceeded"));
    assert!(job.running().is_empty());
}

#[test]
fn suspending_a_job_deletes_its_pods_until_it_is_resumed() {
    let mut job = TestCluster::start(&json!({"completions": 1, "suspend": true}));
    assert_eq!(job.last_condition(), pair("Suspended", "JobSuspended"));
    assert!(job.running().is_empty() && job.job()["status"]["startTime"].is_null());
    job.set_spec("suspend", false.into());
    assert_eq!((job.running().len(), job.last_condition()), (1, pair("Suspended", "JobResumed")));
    job.set_spec("suspend", true.into());
    assert_eq!(
        (job.running().len(), job.number("failed")),
        (0, 0),
        "suspended pods have not failed"
    );
    job.set_spec("suspend", false.into());
    job.end("Succeeded");
    assert_eq!(job.last_condition(), pair("Complete", "CompletionsReached"));
}

#[test]
fn failed_indexes_are_repeated() {
    let spec = json!({"parallelism": 2, "completions": 3, "completionMode": "Indexed"});
    let mut job = TestCluster::start(&spec);
    let numbers = |job: &TestCluster| -> Vec<i64> {
        let mut all: Vec<i64> = job.running().iter().filter_map(super::indexes::of).collect();
        all.sort_unstable();
        all
    };
    assert_eq!(numbers(&job), [0, 1]);
    job.end("Succeeded");
    assert_eq!(numbers(&job), [1, 2]);
    assert_eq!(job.job()["status"]["completedIndexes"], "0");
    job.end("Failed");
    job.now += SignedDuration::from_secs(10);
    job.settle();
    assert_eq!(numbers(&job), [1, 2]);
    job.end("Succeeded");
    job.end("Succeeded");
    assert_eq!(job.job()["status"]["completedIndexes"], "0-2");
    assert_eq!(job.last_condition(), pair("Complete", "CompletionsReached"));
}

#[test]
fn one_success_is_enough_without_completions() {
    let mut job = TestCluster::start(&json!({"parallelism": 2}));
    job.end("Succeeded");
    assert_eq!(job.running().len(), 1, "no new pod is created");
    job.end("Succeeded");
    assert_eq!(job.last_condition(), pair("Complete", "CompletionsReached"));
}

#[test]
fn pods_of_a_deleted_job_lose_their_finalizer() {
    let mut job = TestCluster::start(&json!({"completions": 1}));
    let it = job.job().clone();
    job.cache.remove(Kind::Job, &it);
    assert_eq!(job.plan().effects.len(), 1);
    job.settle();
    assert!(job.running().iter().all(|it| !is_tracked(it)));
}

#[test]
fn the_next_run_finishes_an_interrupted_one() {
    for max_effects in 1..4 {
        let spec = json!({"parallelism": 2, "completions": 3});
        let mut job = TestCluster::start_interrupted(&spec, max_effects);
        for phase in ["Succeeded", "Failed"] {
            job.end(phase);
        }
        job.now += SignedDuration::from_secs(10);
        job.settle();
        job.end("Succeeded");
        job.end("Succeeded");
        assert_eq!(job.last_condition(), pair("Complete", "CompletionsReached"));
        assert_eq!(
            (job.number("succeeded"), job.number("failed")),
            (3, 1),
            "{max_effects} at a time"
        );
    }
}
