//! Tokens of ServiceAccounts.

use std::fs;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jiff::Timestamp;
use kogge_testkit::{Api, Fleet, Hub, SOON, kogge, wait_until};
use serde_json::{Value, json};

use super::assert_error;
use crate::{people::User as _, pulled::now};

const JANE: &str = "system:serviceaccount:default:jane";

pub fn secret(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": {"name": name, "annotations": {"kubernetes.io/service-account.name": "jane"}}})
}

/// Waits until a Secret has another token than `old`.
pub fn token_in(api: &Api, secret: &str, old: &str) -> String {
    let line = format!("get secret {secret} --template={{{{.data.token|base64decode}}}}");
    wait_until(SOON, "the Secret has a token", || {
        api.kubectl(&line).result().ok().filter(|it| it != old)
    })
}

#[test]
fn token_ends_with_its_service_account_or_its_bound_object() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let admin = &hub.api;
    admin.kubectl("create serviceaccount jane").ok();
    admin.kubectl("create secret generic laptop").ok();
    let bound = admin
        .kubectl("create token jane --bound-object-kind=Secret --bound-object-name=laptop")
        .ok();
    assert_eq!(admin.review(&bound, &[]).unwrap()["username"], JANE);
    admin.kubectl("delete secret laptop").ok();
    assert_error(admin.review(&bound, &[]), "Secret laptop was deleted");

    let jane = admin.with_token(&admin.kubectl("create token jane").ok());
    let groups =
        ["system:serviceaccounts", "system:serviceaccounts:default", "system:authenticated"];
    assert_eq!(jane.whoami()["groups"], json!(groups));
    jane.refuses("create token jane", "cannot create resource");
    admin
        .kubectl(r#"patch serviceaccount jane -p {"metadata":{"finalizers":["example.com/keep"]}}"#)
        .ok();
    admin.kubectl("delete serviceaccount jane --wait=false").ok();
    jane.refuses("auth whoami", "Unauthorized");
    admin.kubectl(r#"patch serviceaccount jane -p {"metadata":{"finalizers":null}}"#).ok();
    admin.kubectl("create serviceaccount jane").ok();
    jane.refuses("auth whoami", "Unauthorized");
}

#[test]
fn token_has_the_requested_audience_and_life() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let admin = &hub.api;
    admin.kubectl("create serviceaccount jane").ok();
    let token = admin.kubectl("create token jane --audience=vault --duration=2h").ok();
    assert_eq!(admin.review(&token, &["other", "vault"]).unwrap()["username"], JANE);
    admin.with_token(&token).refuses("auth whoami", "Unauthorized");
    assert_error(
        admin.review(&admin.kubectl("create token jane").ok(), &["vault"]),
        "audience vault",
    );

    let encoded = token.split('.').nth(1).unwrap();
    let mut claims: Value =
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(encoded).unwrap()).unwrap();
    let expires = Timestamp::from_second(claims["exp"].as_i64().unwrap()).unwrap();
    assert!((115..=120).contains(&expires.duration_since(now()).as_mins()), "{expires}");
    claims["exp"] = (expires.as_second() + 1).into();
    let changed = token.replace(encoded, &URL_SAFE_NO_PAD.encode(claims.to_string()));
    assert_error(admin.review(&changed, &["vault"]), "the token is unknown");
}

#[test]
fn invalid_token_request_is_refused_with_its_field() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    hub.api.kubectl("create serviceaccount jane").ok();
    hub.api.kubectl("run web --image=nginx").ok();
    hub.api.refuses("create token nobody", "not found");
    let bound =
        |kind, name, uid| json!({"boundObjectRef": {"kind": kind, "name": name, "uid": uid}});
    let file = dir.path().join("request.json");
    for (spec, reason) in [
        (json!({"expirationSeconds": 599}), "spec.expirationSeconds"),
        (json!({"expirationSeconds": i64::MAX}), "spec.expirationSeconds"),
        (json!({"audiences": "vault"}), "audiences"),
        (json!({"attestations": {"a": ["b"]}}), "spec.attestations"),
        (json!([]), "spec"),
        (bound("ConfigMap", "web", ""), "cannot be bound to \"ConfigMap\""),
        (bound("Node", "node-1.eu", ""), "stores no Node"),
        (bound("Pod", "web", "1"), "spec.boundObjectRef.uid"),
        (bound("Pod", "web", ""), "uses another ServiceAccount"),
    ] {
        fs::write(&file, json!({"spec": spec}).to_string()).unwrap();
        let path = "/api/v1/namespaces/default/serviceaccounts/jane/token";
        assert_error(
            hub.api.kubectl(["create", "--raw", path, "-f", file.to_str().unwrap()]).result(),
            reason,
        );
    }
}

#[test]
fn token_survives_a_recovery_from_the_identity_and_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    hub.api.kubectl("create serviceaccount jane").ok();
    let token = hub.api.kubectl("create token jane").ok();
    let data = hub.data();
    let identity = dir.path().join("identity.json");
    let exported =
        kogge().args(["identity", "export", "--data-dir"]).args([&data, &identity]).output();
    assert!(exported.unwrap().status.success());
    hub.process.kill().unwrap();
    fs::remove_dir_all(data.join("hub/pki")).unwrap();
    hub.setup.args.push(format!("--identity={}", identity.display()));
    hub.restart();
    assert_eq!(hub.api.with_token(&token).whoami()["username"], JANE);
}

#[test]
fn secret_gets_a_token_of_the_current_service_account() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let admin = &hub.api;
    let mut copied = secret("copied");
    copied["stringData"] = json!({"token": "of-a-cluster"});
    admin.submit(&copied).unwrap();
    admin.submit(&secret("own")).unwrap();
    admin.kubectl("create serviceaccount jane").ok();
    let first = token_in(admin, "own", "");
    assert_eq!(admin.review(&first, &[]).unwrap()["username"], JANE);
    admin.kubectl(r#"patch secret own -p {"data":{"token":null}}"#).ok();
    assert_error(admin.review(&first, &[]), "removed from its Secret");
    let second = token_in(admin, "own", &first);
    admin.kubectl("delete serviceaccount jane").ok();
    admin.kubectl("create serviceaccount jane").ok();
    admin.review(&token_in(admin, "own", &second), &[]).unwrap();
    assert_eq!(token_in(admin, "copied", ""), "of-a-cluster");
}

#[test]
fn placed_secret_has_the_token_of_its_cluster() {
    let Some(fleet) = Fleet::or_skip(&["--members", "1"]) else { return };
    let admin = &fleet.hub;
    admin.kubectl("create serviceaccount jane").ok();
    admin.submit(&secret("own")).unwrap();
    let on_hub = token_in(admin, "own", "");
    // The label proves that the cluster has the Secret as it is after the hub filled it.
    admin.kubectl("label secret own filled=yes").ok();
    admin.kubectl("config use-context member1").ok();
    admin.shows("get secrets -l filled", "own");
    assert_eq!(admin.review(&token_in(admin, "own", ""), &[]).unwrap()["username"], JANE);
    assert_error(admin.review(&on_hub, &[]), "the token is unknown");
}

#[test]
fn logs_contain_no_token() {
    let dir = tempfile::tempdir().unwrap();
    let [policy, log] =
        ["policy.json", "audit.log"].map(|it| dir.path().join(it).display().to_string());
    let all = json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "RequestResponse"}]});
    fs::write(&policy, all.to_string()).unwrap();
    let args = ["-vv", "--audit-policy-file", &policy, "--audit-log-path", &log];
    let Some(hub) = Hub::or_skip(&args) else { return };
    let admin = &hub.api;
    admin.kubectl("create serviceaccount jane").ok();
    admin.submit(&secret("own")).unwrap();
    let stored = token_in(admin, "own", "");
    let token = admin.kubectl("create token jane").ok();
    let encoded = admin.kubectl("get secret own -ojsonpath={.data.token}").ok();
    admin.review(&token, &[]).unwrap();
    admin.with_token(&format!("{token}x")).refuses("auth whoami", "Unauthorized");
    admin.with_token(&token).whoami();
    let audit = wait_until(SOON, "the last request is logged", || {
        fs::read_to_string(&log).ok().filter(|it| it.contains("JTI="))
    });
    let refused = audit.lines().find(|it| it.contains(r#""code":401"#)).expect("it is logged");
    assert!(refused.contains(r#""authentication.kogge.dev/failure":"the "#), "{refused}");
    let logs = audit + &hub.process.log();
    assert!([stored, token, encoded].iter().all(|it| !logs.contains(it)));
}
