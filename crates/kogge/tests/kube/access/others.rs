//! Callers that impersonate others, and callers without valid credentials.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{
    Compared, Servers, compare,
    server::{Answer, Call},
};

const WHOAMI: &str = "/apis/authentication.k8s.io/v1/selfsubjectreviews";

/// Headers of one request, without `impersonate-`.
type Others = &'static [(&'static str, &'static str)];

const OTHERS: [Others; 29] = [
    &[],
    &[("user", "reader")],
    &[("user", "stranger")],
    &[("user", "reader"), ("group", "developers")],
    &[("user", "reader"), ("group", "strangers")],
    &[("user", "reader"), ("group", "developers"), ("group", "strangers")],
    &[("user", "reader"), ("group", "system:masters")],
    &[("user", "reader"), ("group", "system:authenticated")],
    &[("user", "reader"), ("group", "system:unauthenticated")],
    &[("user", "reader"), ("uid", "7")],
    &[("user", "reader"), ("uid", "8")],
    &[("user", "reader"), ("extra-scopes", "all")],
    &[("user", "reader"), ("extra-scopes", "none")],
    &[("user", "reader"), ("extra-other", "all")],
    &[("user", "reader"), ("extra-example.com%2fteam", "a")],
    &[("user", "reader"), ("extra-Example.com%2FTeam", "a"), ("extra-example.com%2fteam", "b")],
    &[("user", "system:anonymous")],
    &[("user", "system:anonymous"), ("group", "developers")],
    &[("user", "system:serviceaccount:team-a:robot")],
    &[("user", "system:serviceaccount:team-b:robot")],
    &[("user", "system:serviceaccount:team-a:robot"), ("group", "developers")],
    &[("user", "system:serviceaccount:robot")],
    &[("user", "system:serviceaccount:team-a:")],
    &[("user", "system:node:eu-1")],
    &[("user", "")],
    &[("group", "developers")],
    &[("uid", "7")],
    &[("extra-scopes", "all")],
    &[("user", "lead"), ("user", "stranger")],
];

/// Callers with certificates. `operator` has all rights, but is not in `system:masters`.
const CALLERS: [&str; 4] = ["impersonates", "lead", "operator", "nobody"];

/// Returns the user that the server has identified, or the status code of a refusal. The messages
/// differ, since a newer server also has rights to impersonate for single verbs.
fn identity(answer: &Answer) -> String {
    if answer.code != 201 {
        return answer.code.to_string();
    }
    let user = &answer.body["status"]["userInfo"];
    let list = |it: &Value| -> BTreeSet<String> {
        it.as_array().into_iter().flatten().map(Value::to_string).collect()
    };
    let extra = user["extra"].as_object().into_iter().flatten();
    // A real server adds the fingerprint of the certificate.
    let extra = extra.filter(|(key, _)| !key.contains("credential-id"));
    let extra: Vec<String> = extra.map(|(key, it)| format!("{key}={:?}", list(it))).collect();
    let name = &user["username"];
    let uid = &user["uid"];
    let groups = list(&user["groups"]);
    format!("{name} {uid} {groups:?} {extra:?}")
}

/// Compares each right to impersonate, with SelfSubjectReviews.
pub fn impersonated(servers: &Servers) -> Compared {
    let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
    let mut compared = Compared::default();
    for caller in CALLERS {
        let questions: Vec<(String, Call)> = OTHERS
            .iter()
            .map(|others| {
                let mut call = Call::post(WHOAMI, review.clone());
                let header = |(name, value): &(&str, &str)| {
                    (format!("impersonate-{name}"), (*value).to_owned())
                };
                call.headers.extend(others.iter().map(header));
                (format!("{caller} impersonates {others:?}"), call)
            })
            .collect();
        compared = compared.and(servers.runtime.block_on(async {
            let real = servers.real.client(Some(caller)).await;
            let hub = servers.hub.client(Some(caller)).await;
            compare([&real, &hub], &questions, identity).await
        }));
    }
    compared
}

const PATHS: [&str; 22] = [
    "/",
    "/api",
    "/api/v1",
    "/api/v1/namespaces",
    "/api/v1/namespaces/team-a/secrets/web",
    "/apis",
    "/apis/apps/v1",
    "/apis/nothing/v1",
    "/healthz",
    "/healthz/ping",
    "/livez",
    "/livez/ping",
    "/metrics",
    "/nothing",
    "/openapi/v2",
    "/openapi/v3",
    "/readyz",
    "/readyz/ping",
    "/version",
    "/version/",
    "/debug/pprof",
    "/.well-known/openid-configuration",
];

/// Compares requests without credentials and with invalid ones.
pub fn anonymous(servers: &Servers) -> Compared {
    let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
    let mut calls: Vec<Call> = PATHS.map(Call::get).into();
    calls.push(Call::post(WHOAMI, review));
    let credentials =
        ["", "Bearer wrong", "bearer wrong", "Bearer", "Bearer ", "Basic d3Jvbmc6d3Jvbmc="];
    let mut questions = Vec::new();
    for credential in credentials {
        for call in &calls {
            let mut call = call.clone();
            if !credential.is_empty() {
                call.headers.push(("authorization".to_owned(), credential.to_owned()));
            }
            questions.push((format!("{} {} with {credential:?}", call.method, call.path), call));
        }
    }
    servers.runtime.block_on(async {
        let [real, hub] = [servers.real.client(None).await, servers.hub.client(None).await];
        compare([&real, &hub], &questions, Answer::verdict).await
    })
}
