//! Ordinary manifests, written in every way. Results, warnings and errors match those of
//! Kubernetes.

use std::time::Duration;

use kogge_testkit::wait_until_async;
use serde_json::{Value, json};

use crate::common::{Answer, TestServer};

const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const SETS: &str = "/apis/apps/v1/namespaces/default/statefulsets";
const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const AUTOSCALERS: &str = "namespaces/default/horizontalpodautoscalers";

fn deployment(container: &Value) -> Value {
    let mut first = json!({"name": "a", "image": "nginx"});
    for (field, value) in container.as_object().unwrap() {
        first[field] = value.clone();
    }
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": {
            "metadata": {"labels": {"app": "web"}}, "spec": {"containers": [first]}}}})
}

async fn apply(server: &TestServer, path: &str, manager: &str, object: &Value) -> Answer {
    let path = format!("{path}?fieldManager={manager}");
    server.ask("PATCH", &path, "application/apply-patch+yaml", object.to_string()).await
}

#[track_caller]
fn check_error(answer: &Answer, code: u16, words: &str) {
    let message = answer.body["message"].as_str().unwrap_or_default();
    assert!(answer.code == code && message.contains(words), "{}: {}", answer.code, answer.body);
}

#[tokio::test]
async fn stateful_set_mounts_its_claim_templates() {
    let server = TestServer::start().await;
    let set = |mount: &str| {
        let mounts = json!([{"name": mount, "mountPath": "/data"}]);
        let mut set = deployment(&json!({ "volumeMounts": mounts }));
        set["kind"] = "StatefulSet".into();
        set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}]);
        set
    };
    let made = server.post(SETS, &set("data")).await;
    assert_eq!(made.code, 201, "{}", made.body);
    assert_eq!(server.put(&format!("{SETS}/web"), &made.body).await.code, 200);
    let mut other = set("data");
    other["metadata"]["name"] = "db".into();
    let applied = apply(&server, &format!("{SETS}/db"), "a", &other).await;
    assert_eq!(applied.code, 201, "{}", applied.body);
    assert_eq!(apply(&server, &format!("{SETS}/db"), "a", &other).await.body, applied.body);
    let missing = server.post(SETS, &set("other")).await;
    check_error(&missing, 422, "volumeMounts[0].name: Not found: \"other\"");
}

#[tokio::test]
async fn equal_quantities_are_no_change() {
    let server = TestServer::start().await;
    let path = format!("{DEPLOYMENTS}/web");
    let with = |cpu: Value, memory: Value| {
        deployment(&json!({"resources": {"requests": {"cpu": cpu, "memory": memory}}}))
    };
    let first = apply(&server, &path, "a", &with(json!(0.5), json!(1e8))).await;
    assert_eq!(first.code, 201, "{}", first.body);
    let stored = &first.body["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"];
    assert_eq!(*stored, json!({"cpu": "500m", "memory": "100M"}));
    // The same quantity in another notation, and from another manager: no conflict, no new revision
    // or generation.
    for amount in ["500m", "0.5"] {
        let again = apply(&server, &path, "a", &with(json!(amount), json!("100M"))).await;
        assert_eq!(again.body, first.body, "{amount}");
    }
    let wrong = apply(&server, &path, "a", &with(json!("lots"), json!("1Gi"))).await;
    check_error(&wrong, 400, "quantities must match the regular expression");
    let list = apply(&server, &path, "a", &with(json!([1]), json!("1Gi"))).await;
    check_error(&list, 400, ".requests.cpu: expected any scalar");
    let other = apply(&server, &path, "b", &with(json!(0.5), json!(100_000_000))).await;
    assert_eq!(other.code, 200, "{}", other.body);
    assert_eq!(other.body["metadata"]["generation"], 1);
    let patch = json!({"spec": {"template": {"spec": {"containers": [
        {"name": "a", "resources": {"requests": {"cpu": 0.5}}}]}}}});
    let patched =
        server.ask("PATCH", &path, "application/strategic-merge-patch+json", patch.to_string());
    assert_eq!(patched.await.body, other.body);
}

#[tokio::test]
async fn repeated_variable_or_port_causes_a_warning() {
    let server = TestServer::start().await;
    let env = json!([{"name": "LEVEL", "value": "info"}, {"name": "LEVEL", "value": "debug"}]);
    let ports = json!([{"name": "a", "containerPort": 90}, {"name": "b", "containerPort": 90}]);
    let twice = deployment(&json!({"env": env, "ports": ports}));
    let applied = apply(&server, &format!("{DEPLOYMENTS}/web"), "a", &twice).await;
    check_error(&applied, 400, "duplicate entries for key [name=\"LEVEL\"]");
    let made = server.post(DEPLOYMENTS, &twice).await;
    assert_eq!(made.code, 201, "{}", made.body);
    let words = ["hides previous definition of \\\"LEVEL\\\"", "duplicate port definition with"];
    assert_eq!(made.warnings.len(), 2, "{:?}", made.warnings);
    for (warning, words) in made.warnings.iter().zip(words) {
        assert!(warning.contains(words), "{warning}");
    }
    // Unchanged content does not repeat the warning.
    let labelled = json!({"metadata": {"labels": {"a": "b"}}});
    let again = server.merge(&format!("{DEPLOYMENTS}/web"), &labelled).await;
    assert_eq!((again.code, again.warnings), (200, Vec::new()));
}

#[tokio::test]
async fn autoscaler_is_the_same_object_in_both_versions() {
    let server = TestServer::start().await;
    let old = format!("/apis/autoscaling/v1/{AUTOSCALERS}");
    let new = "/apis/autoscaling/v2";
    let new = format!("{new}/{AUTOSCALERS}");
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let object = json!({"apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web"}, "spec": {"scaleTargetRef": target, "maxReplicas": 4,
            "targetCPUUtilizationPercentage": 70}});
    let made = server.post(&old, &object).await;
    assert_eq!(made.code, 201, "{}", made.body);
    assert_eq!(made.body["spec"]["targetCPUUtilizationPercentage"], 70);
    let goal = "/spec/metrics/0/resource/target/averageUtilization";
    let seen = server.get(&format!("{new}/web")).await.body;
    assert_eq!(
        (&seen["apiVersion"], seen.pointer(goal)),
        (&json!("autoscaling/v2"), Some(&json!(70)))
    );
    // All kinds of writes in the old version change the new one.
    let patch = json!({"spec": {"targetCPUUtilizationPercentage": 60}});
    assert_eq!(server.merge(&format!("{old}/web"), &patch).await.code, 200);
    assert_eq!(server.get(&format!("{new}/web")).await.body.pointer(goal), Some(&json!(60)));
    let mut applied = object.clone();
    applied["spec"]["targetCPUUtilizationPercentage"] = 50.into();
    let answer = server
        .ask(
            "PATCH",
            &format!("{old}/web?fieldManager=a&force=true"),
            "application/apply-patch+yaml",
            applied.to_string(),
        )
        .await;
    assert_eq!(answer.code, 200, "{}", answer.body);
    let mut seen = server.get(&format!("{new}/web")).await.body;
    assert_eq!(seen.pointer(goal), Some(&json!(50)));
    // Fields that only the new version has survive writes through the old one.
    seen["spec"]["metrics"] = json!([{"type": "Resource", "resource": {"name": "memory",
        "target": {"type": "AverageValue", "averageValue": "1Gi"}}}]);
    let put = server.put(&format!("{new}/web"), &seen).await.body;
    let through = server.get(&format!("{old}/web")).await.body;
    assert_eq!(server.put(&format!("{old}/web"), &through).await.code, 200);
    assert_eq!(server.get(&format!("{new}/web")).await.body["spec"], put["spec"]);
    let list = server.get(&old).await.body;
    assert_eq!(list["items"], json!([server.get(&format!("{old}/web")).await.body]));
    let mut watch = server.watch(&format!("{old}?watch=true")).await;
    assert_eq!(watch.next().await.unwrap()["object"]["apiVersion"], "autoscaling/v1");
    let wrong = json!({"spec": {"maxReplicas": 0}});
    check_error(&server.merge(&format!("{old}/web"), &wrong).await, 422, "spec.maxReplicas");
}

#[tokio::test]
async fn config_maps_and_secrets_are_limited_to_one_mebibyte() {
    let server = TestServer::start().await;
    let map = |size: usize| json!({"metadata": {"name": "m"}, "data": {"a": "x".repeat(size)}});
    assert_eq!(server.post(MAPS, &map(900_000)).await.code, 201);
    assert_eq!(server.put(&format!("{MAPS}/m"), &map(1024 * 1024)).await.code, 200);
    let why = "Too long: may not be more than 1048576 bytes";
    check_error(&server.put(&format!("{MAPS}/m"), &map(1024 * 1024 + 1)).await, 422, why);
    check_error(&server.merge(&format!("{MAPS}/m"), &map(1_100_000)).await, 422, why);
    let secrets = "/api/v1/namespaces/default/secrets";
    let secret =
        |size: usize| json!({"metadata": {"name": "s"}, "stringData": {"a": "x".repeat(size)}});
    check_error(&server.post(secrets, &secret(1024 * 1024 + 1)).await, 422, why);
    assert_eq!(server.post(secrets, &secret(1024 * 1024)).await.code, 201);
}

#[tokio::test]
async fn unknown_path_has_status_details() {
    let server = TestServer::start().await;
    let pod =
        json!({"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
    let pods = "/api/v1/namespaces/default/pods";
    assert_eq!(server.post(pods, &pod).await.code, 201);
    for part in ["ephemeralcontainers", "log", "nothing"] {
        let answer = server.get(&format!("{pods}/p/{part}")).await;
        assert_eq!((answer.code, &answer.body["details"]), (404, &json!({})), "{part}");
    }
}

#[tokio::test]
async fn api_server_has_a_service() {
    let server = TestServer::start().await;
    let service = server.get("/api/v1/namespaces/default/services/kubernetes").await.body;
    assert_eq!(service["spec"]["clusterIP"], "10.96.0.1", "{service}");
    assert_eq!(service["spec"]["ports"][0]["port"], 443);
}

#[tokio::test]
async fn finished_job_is_deleted_after_its_ttl() {
    let server = TestServer::start().await;
    let jobs = "/apis/batch/v1/namespaces/default/jobs";
    let mut job = deployment(&json!({}));
    job["kind"] = "Job".into();
    job["apiVersion"] = "batch/v1".into();
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never".into();
    job["spec"]["ttlSecondsAfterFinished"] = 0.into();
    job["spec"].as_object_mut().unwrap().remove("selector");
    assert_eq!(server.post(jobs, &job).await.code, 201);
    let over = json!({"status": {"succeeded": 1, "conditions": [{"type": "Complete",
        "status": "True", "lastTransitionTime": "2027-01-15T07:59:00Z"}]}});
    assert_eq!(server.merge(&format!("{jobs}/web/status"), &over).await.code, 200);
    wait_until_async(Duration::from_secs(20), "the Job is gone", || async {
        (server.get(&format!("{jobs}/web")).await.code == 404).then_some(())
    })
    .await;
}
