//! Authorization: the hub answers like a real kube-apiserver with the same roles and bindings.
//!
//! Kubernetes is the reference for its own kinds. `own` has the callers that only kogge has.

use crate::access::{Servers, grants, known, others, own, requests, reviews, who_can};

#[test]
fn access_reviews_agree_on_every_role() {
    let Some(servers) = Servers::or_skip() else { return };
    let served = servers.runtime.block_on(reviews::resources(&servers.real.admin));
    let resources = served.into_keys().collect();
    let compared = reviews::of_built_in_roles(&servers, &resources)
        .and(reviews::of_special_roles(&servers))
        .and(reviews::of_own_verbs_and_paths(&servers));
    known::judge(compared, known::REVIEWS);
}

#[test]
fn rules_reviews_list_the_same_rights() {
    let Some(servers) = Servers::or_skip() else { return };
    known::judge(reviews::of_rules(&servers), known::RULES);
}

#[test]
fn who_can_agrees_with_access_reviews() {
    let Some(servers) = Servers::or_skip() else { return };
    let (allowed, differences) = who_can::differences(&servers);
    assert_eq!(differences, [""; 0]);
    assert!(allowed > 100, "only {allowed} reviews were allowed");
}

#[test]
fn default_roles_of_kubernetes_are_no_finding() {
    let Some(servers) = Servers::or_skip() else { return };
    assert_eq!(who_can::findings_on_defaults(&servers), [""; 0]);
}

#[test]
fn requests_are_refused_alike() {
    let Some(servers) = Servers::or_skip() else { return };
    known::judge(requests::compare(&servers), known::REQUESTS);
}

#[test]
fn users_cannot_grant_rights_that_they_lack() {
    let Some(servers) = Servers::or_skip() else { return };
    known::judge(grants::compare(&servers), known::GRANTS);
}

#[test]
fn impersonation_needs_a_right_for_each_attribute() {
    let Some(servers) = Servers::or_skip() else { return };
    known::judge(others::impersonated(&servers), known::IMPERSONATION);
}

#[test]
fn callers_without_credentials_get_the_same_answers() {
    let Some(servers) = Servers::or_skip() else { return };
    known::judge(others::anonymous(&servers), known::ANONYMOUS);
}

#[test]
fn hub_serves_all_kinds_except_the_listed_ones() {
    let Some(servers) = Servers::or_skip() else { return };
    known::judge(reviews::of_discovery(&servers), known::DISCOVERY);
}

#[test]
fn agents_and_tokens_reach_only_their_own_cluster() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some((found, wanted)) = own::answers(dir.path()) else { return };
    assert_eq!(found, wanted);
}

#[test]
fn kustomizations_have_the_rights_of_their_service_account() {
    let dir = tempfile::tempdir().expect("temp dir");
    own::kustomizations(dir.path());
}
