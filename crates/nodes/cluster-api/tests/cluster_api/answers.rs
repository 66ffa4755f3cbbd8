//! Answers that are refusals, nonsense or too large.

use kogge_cluster_api::ClusterApi;
use kogge_provider::{Error, ErrorKind, Provider as _};

use crate::{
    objects::{CLUSTER_LABEL, POOL_LABEL, group, machine},
    server::{self, Answer, refusal},
};

async fn list(versions: &'static [&str], answer: Answer) -> Error {
    let client =
        server::start(move |call| call.discover(versions).unwrap_or_else(|| answer.clone()));
    let selection = ["clusterapi:namespace=eu".to_owned()];
    ClusterApi::new(client.await, &selection).unwrap().list().await.unwrap_err()
}

#[tokio::test]
async fn bad_answer_is_an_error_with_its_cause() {
    let ok = |body: &str| (200, body.to_owned());
    let many = format!(r#"{{"items": [{}{{}}]}}"#, "{},".repeat(99_999));
    for (answer, kind, cause) in [
        (refusal(401), ErrorKind::RightsMissing, "renew the kubeconfig"),
        (refusal(403), ErrorKind::RightsMissing, "of cluster.x-k8s.io in the namespace eu: grant"),
        (refusal(429), ErrorKind::Throttled, "busy"),
        (refusal(500), ErrorKind::Unavailable, "500"),
        (ok("<html>Welcome"), ErrorKind::Invalid, "not that of an API server"),
        (ok("[]"), ErrorKind::Invalid, "not that of an API server"),
        (ok("{}"), ErrorKind::Invalid, "not that of an API server"),
        (ok(r#"{"items": [7]}"#), ErrorKind::Invalid, "not that of an API server"),
        (ok(r#"{"items": [], "metadata": {"continue": "on"}}"#), ErrorKind::Invalid, "100 pages"),
        (ok(&many), ErrorKind::Invalid, "more than 10000 objects"),
        (ok(&" ".repeat(33 << 20)), ErrorKind::Invalid, "the answer has more than 32"),
    ] {
        let error = list(&["v1beta2"], answer).await;
        let message = error.to_string();
        assert!(error.kind == kind && message.contains(cause), "{cause}: {error:?}");
        assert!(message.starts_with("could not list machinedeployments"), "{message}");
    }
}

#[tokio::test]
async fn cluster_without_a_supported_version_is_named_as_the_fault() {
    for versions in [&[][..], &["v1alpha4"]] {
        let error = list(versions, refusal(404)).await;
        assert!(error.to_string().contains("the cluster that runs Cluster API"), "{error}");
    }
}

#[tokio::test]
async fn crowded_group_hides_no_other() {
    let mut objects = ["crowded", "small"].map(|name| group("MachinePool", name, 1)).to_vec();
    objects.push(machine("MachinePool", "small", "a"));
    let many = format!(r#"{{"items": [{}{{}}]}}"#, "{},".repeat(99_999));
    let client = server::start(move |call| {
        let is_small = call.selector == format!("{CLUSTER_LABEL}=eu,{POOL_LABEL}=small");
        call.discover(&["v1beta2"]).unwrap_or_else(|| match call.plural.as_str() {
            "machines" if !is_small => (200, many.clone()),
            _ => call.read(&objects, 500),
        })
    });
    let listing = ClusterApi::new(client.await, &[]).unwrap().list().await.unwrap();
    let error = listing["MachinePool/default/crowded"].as_ref().unwrap_err();
    assert!(error.to_string().contains("more than 10000 objects"), "{error}");
    assert_eq!(listing["MachinePool/default/small"].as_ref().unwrap().instances.len(), 1);
}
