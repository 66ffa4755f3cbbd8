//! Workloads whose pods fail, on a cluster with an agent (`eu`) and on one that the hub dials (`us`).

use kogge_testkit::{Hub, Process, SOON, TempDir, agent, wait_until};
use serde_json::{Value, json};

use crate::pulled::{Member, POLICY};

const CRASH: &str = "container app keeps crashing with exit code 1 (CrashLoopBackOff)";
const MEMORY: &str = "container app keeps running out of memory (OOMKilled)";
const PULL: &str = "container app cannot pull image web:sim-missing-image: the image does not exist \
    (ImagePullBackOff)";

/// A hub with the clusters `eu` and `us`.
struct Pair {
    hub: Hub,
    eu: Member,
    us: Member,
    _agent: Process,
    _dir: TempDir,
}

impl Pair {
    /// `us` has not joined yet.
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let hub = Hub::start(&[]);
        let [eu, us] = ["eu", "us"].map(|it| Member::start(dir.path(), it));
        let agent = agent(&dir.path().join("agent"), &eu.api.kubeconfig, &hub.local_token("eu"));
        hub.api.shows("get cluster eu", "True");
        hub.api.create("namespace shop");
        Self { hub, eu, us, _agent: agent, _dir: dir }
    }

    fn join_us(&self) {
        let kubeconfig = self.us.api.kubeconfig.to_str().unwrap();
        self.hub.api.kogge(["join", "us", "--cluster-kubeconfig", kubeconfig]).ok();
        self.hub.api.shows("get cluster us", "True");
    }

    /// Applies a workload. `pod` has more fields of its pods' spec.
    fn apply(&self, workload: &str, image: &str, pod: &Value) {
        let (kind, name) = workload.split_once('/').unwrap();
        let mut spec = pod.clone();
        spec["containers"] = json!([{"name": "app", "image": image}]);
        let mut it = json!({"apiVersion": "v1", "spec": spec, "metadata": {"labels": {"app": name},
            "annotations": {"kogge.dev/sim-back-off": "100ms"}}});
        if kind == "Job" {
            it = json!({"apiVersion": "batch/v1", "spec": {"template": it, "backoffLimit": 0}});
        } else if kind != "Pod" {
            let selector = json!({"matchLabels": {"app": name}});
            it = json!({"apiVersion": "apps/v1", "spec": {"template": it, "selector": selector}});
        }
        if let Some(template) = it["spec"].get_mut("template") {
            template.as_object_mut().unwrap().remove("apiVersion");
        }
        it["kind"] = kind.into();
        it["metadata"]["name"] = name.into();
        it["metadata"]["namespace"] = "shop".into();
        self.hub.api.apply(it.to_string());
    }

    /// Waits until `kogge why` has a summary, and the cause for each of `clusters`.
    #[track_caller]
    fn check(&self, workload: &str, summary: &str, cause: &str, clusters: usize) {
        wait_until(SOON, &format!("{workload} {summary}: {cause}"), || {
            let why = self.hub.api.why(&workload.to_lowercase(), "shop");
            (why.contains(summary) && why.matches(cause).count() == clusters).then_some(())
        });
    }

    fn get(&self, object: &str, path: &str) -> String {
        self.hub.api.get([object, "-n=shop", &format!("-o=jsonpath={{{path}}}")])
    }

    /// Waits until the pod of a workload on `eu` has restarted so many more times.
    fn await_restarts(&self, app: &str, more: u32) {
        let app = format!("-l=app={app}");
        let path = "-o=jsonpath={..restartCount}";
        let count = || self.eu.api.get(["pods", "-n=shop", &app, path]).parse::<u32>();
        let first = count().unwrap();
        wait_until(SOON, "more restarts", || count().ok().filter(|it| first + more <= *it));
    }
}

#[test]
fn each_kind_of_workload_is_unhealthy_with_the_cause_of_its_pods() {
    let fleet = Pair::start();
    fleet.join_us();
    fleet.hub.api.apply(POLICY);
    let init = json!({"initContainers": [{"name": "app-setup", "image": "web:sim-crash"}]});
    // No scheduler has this name, so the pod waits as it would for its volume.
    let mount =
        json!({"schedulerName": "none", "volumes": [{"name": "v", "configMap": {"name": "lost"}}]});
    let cases = [
        ("Deployment/crash", "web:sim-crash", json!({}), CRASH),
        ("StatefulSet/memory", "web:sim-oom", json!({}), MEMORY),
        ("DaemonSet/init", "web", init, "init container app-setup keeps crashing"),
        ("Pod/bare", "web:sim-crash", json!({}), CRASH),
        ("Job/pull", "web:sim-missing-image", json!({"restartPolicy": "Never"}), PULL),
        ("Deployment/mount", "web", mount, "ConfigMap lost does not exist"),
    ];
    for (workload, image, pod, _) in &cases {
        fleet.apply(workload, image, pod);
    }
    fleet.apply("Deployment/large", "web", &json!({"nodeSelector": {"size": "large"}}));
    fleet.check("Deployment/crash", "is unhealthy on 2 of 2", CRASH, 2);
    restarts_cause_no_write(&fleet);
    for (workload, _, _, cause) in cases {
        fleet.check(workload, "is unhealthy on 2 of 2 clusters", cause, 2);
        let message = r#"-o=jsonpath={.status.conditions[?(@.type=="PodFailure")].message}"#;
        let message = fleet.hub.api.shows(["get", workload, "-n=shop", message], "on eu, us: ");
        assert!(message.contains(cause), "{message}");
    }
    fleet.check("Deployment/large", "is rolling out", "a pod fits on no node: 0/", 2);

    fleet.apply("Deployment/crash", "web", &json!({}));
    fleet.check("Deployment/crash", "is healthy on 2 of 2", CRASH, 0);
    assert!(!fleet.get("deployment/crash", ".status.conditions").contains("PodFailure"));
}

fn restarts_cause_no_write(fleet: &Pair) {
    let objects = ["deployment/crash", "resourcebinding/crash-deployment"];
    let versions = || objects.map(|it| fleet.get(it, ".metadata.resourceVersion"));
    let before = versions();
    fleet.await_restarts("crash", 2);
    assert_eq!(versions(), before);
}

/// Before an upgrade of its agent, this workload counted as rolling out.
#[test]
fn fault_of_pods_moves_no_workload_that_still_serves() {
    let fleet = Pair::start();
    fleet.join_us();
    let mut policy: Value = serde_json::from_str(POLICY).unwrap();
    let spread = json!([{"spreadByField": "cluster", "minGroups": 1, "maxGroups": 1}]);
    policy["spec"]["placement"]["spreadConstraints"] = spread;
    policy["spec"]["failover"] =
        json!({"application": {"decisionConditions": {"tolerationSeconds": 5}}});
    fleet.hub.api.apply(policy.to_string());
    fleet.apply("Deployment/web", "web", &json!({}));
    fleet.check("Deployment/web", "is healthy on 1 of 1", CRASH, 0);
    let placed = || fleet.get("resourcebinding/web-deployment", ".spec");
    let before = placed();
    assert!(before.contains(r#""name":"eu""#), "{before}");

    fleet.apply("Deployment/web", "web:sim-crash", &json!({}));
    fleet.check("Deployment/web", "is unhealthy on 1 of 1", CRASH, 1);
    // The back-offs up to the eighth restart take 12 seconds, which is longer than the toleration.
    fleet.eu.api.shows("get pods -n=shop -o=jsonpath={..restartCount}", "8");
    assert_eq!(placed(), before);
}

#[test]
fn job_that_has_ended_does_not_run_on_a_new_cluster() {
    let fleet = Pair::start();
    fleet.hub.api.apply(POLICY);
    let once = json!({"restartPolicy": "Never"});
    fleet.apply("Job/good", "web", &once);
    fleet.apply("Job/bad", "web:sim-oom", &once);
    fleet.apply("Deployment/web", "web", &json!({}));
    fleet.check("Job/good", "is complete on 1 of 1 cluster", "complete", 2);
    fleet.check("Job/bad", "has failed on 1 of 1 cluster", "container app ran out of memory", 1);

    fleet.join_us();
    fleet.check("Deployment/web", "is healthy on 2 of 2", CRASH, 0);
    for (job, summary) in
        [("Job/good", "is complete on 1 of 1"), ("Job/bad", "has failed on 1 of 1")]
    {
        fleet.check(job, summary, "not on us: the object has ended", 1);
    }
    assert_eq!(fleet.us.api.get("jobs -n=shop -o=name"), "");
}

#[test]
fn volume_claim_on_the_hub_shows_its_capacity_and_access_modes() {
    let fleet = Pair::start();
    fleet.hub.api.apply(POLICY);
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "shop"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "3Gi"}}}});
    fleet.hub.api.apply(claim.to_string());
    let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    fleet.apply("Deployment/db", "db", &json!({"volumes": volumes}));
    let table = fleet.hub.api.shows("get pvc -n=shop", "Bound");
    assert!(table.contains("3Gi") && table.contains("RWO"), "{table}");
}
