//! CertificateSigningRequests of bootstrap tokens and agents.

use std::sync::atomic::{AtomicI64, Ordering};

use jiff::{SignedDuration, Timestamp};
use kogge_apiserver::User;
use kogge_client::{DeleteOptions, Fault};
use kogge_protocol::CLUSTERS;
use kogge_testkit::{SOON, wait_until_async};

use crate::local::{LocalHub, answer, now, request, requests};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_gives_one_certificate_even_if_the_request_is_created_again() {
    let fleet = LocalHub::start().await;
    fleet.cluster("victim", "victim-id").await;
    let holder = fleet.token("abcdef").await;
    holder.create(&requests(), &request("mine", "eu", "eu-id")).await.unwrap();
    answer(&fleet.admin, "mine").await.unwrap();

    // Answered requests are removed after a time.
    fleet.admin.delete(&requests(), "", "mine", &DeleteOptions::default()).await.unwrap();
    holder.create(&requests(), &request("mine", "victim", "victim-id")).await.unwrap();
    let refused = answer(&fleet.admin, "mine").await.unwrap_err();
    assert!(refused.contains("was already used, and is valid only once"), "{refused}");

    fleet.admin.delete(&requests(), "", "mine", &DeleteOptions::default()).await.unwrap();
    holder.create(&requests(), &request("mine", "eu", "eu-id")).await.unwrap();
    answer(&fleet.admin, "mine").await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_of_agents_are_limited_in_signer_size_and_rate() {
    let fleet = LocalHub::start().await;
    let holder = fleet.token("abcdef").await;
    let mut foreign = request("foreign", "eu", "eu-id");
    foreign["spec"]["signerName"] = "kubernetes.io/kube-apiserver-client".into();
    let refused = holder.create(&requests(), &foreign).await.unwrap_err();
    assert!(refused.is_forbidden(), "{}", refused.chain());

    let mut large = request("large", "eu", "eu-id");
    large["metadata"]["annotations"]["more"] = "x".repeat(64 << 10).into();
    let refused = holder.create(&requests(), &large).await.unwrap_err();
    assert!(refused.is_forbidden(), "{}", refused.chain());

    let mut refused = None;
    for number in 0..100 {
        let request = request(&format!("many-{number}"), "eu", "eu-id");
        refused = refused.or(holder.create(&requests(), &request).await.err());
    }
    let refused = refused.expect("a hundred at a time are too many");
    assert!(matches!(refused.fault, Fault::TooManyRequests(_)), "{}", refused.chain());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_is_readable_only_by_its_creator() {
    let fleet = LocalHub::start().await;
    let holder = fleet.token("abcdef").await;
    holder.create(&requests(), &request("mine", "eu", "eu-id")).await.unwrap();
    holder.get(&requests(), "", "mine").await.unwrap();
    answer(&fleet.admin, "mine").await.unwrap();

    fleet.cluster("us", "us-id").await;
    let other = User::new("system:cluster:us", [CLUSTERS.to_owned()]);
    let other = fleet.client(User { uid: "us-id".into(), ..other });
    let refused = other.get(&requests(), "", "mine").await.unwrap_err();
    assert!(refused.is_forbidden(), "{}", refused.chain());
}

/// Hours that the clock of the hub is ahead.
static AHEAD: AtomicI64 = AtomicI64::new(0);

fn later() -> Timestamp {
    now() + SignedDuration::from_hours(AHEAD.load(Ordering::Relaxed))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unanswered_requests_are_removed_after_a_day() {
    let fleet =
        LocalHub::start_with(std::sync::Arc::new(kogge_store::Embedded::in_memory()), later);
    let fleet = fleet.await;
    let mut foreign = request("foreign", "eu", "eu-id");
    foreign["spec"]["signerName"] = "example.com/signer".into();
    fleet.admin.create(&requests(), &foreign).await.unwrap();

    // The next start checks all stored requests.
    let store = fleet.stop();
    AHEAD.store(25, Ordering::Relaxed);
    let fleet = LocalHub::start_with(store, later).await;
    wait_until_async(SOON, "the request is gone", async || {
        let found = fleet.admin.get(&requests(), "", "foreign").await;
        found.is_err_and(|it| it.is_not_found()).then_some(())
    })
    .await;
}
