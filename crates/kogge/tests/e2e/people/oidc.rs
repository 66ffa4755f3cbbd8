//! ID tokens of an OpenID Connect issuer.

use crate::people::User as _;
use std::{fs, sync::atomic::Ordering};

use kogge_apiserver::pki::Authority;
use kogge_testkit::{SOON, Setup, kogge, wait_until};
use serde_json::{Value, json};

use super::{
    assert_error,
    issuer::{Issuer, Key},
};
use crate::pulled::now;

#[test]
fn flags_map_claims_to_a_user() {
    let dir = tempfile::tempdir().unwrap();
    let mut issuer = Issuer::bind();
    let Some(key) = Key::rsa_or_skip(dir.path()) else { return };
    issuer.serve(&key);
    let more = json!({"aud": ["other", "fleet"], "email": "ada@example.com", "teams": ["a", "b"]});
    let email = "--oidc-username-claim=email --oidc-groups-claim=teams --oidc-groups-prefix=sso:";
    let prefixed =
        "--oidc-username-prefix=sso: --oidc-groups-claim=tenant --oidc-signing-algs=ES256,PS512";
    for (flags, algorithm, name, groups) in [
        ("", "RS256", format!("{}#ada", issuer.url).as_str(), &[][..]),
        (email, "RS256", "ada@example.com", &["sso:a", "sso:b"]),
        (prefixed, "PS512", "sso:ada", &["ours"]),
    ] {
        let Some(hub) = issuer.hub_or_skip(dir.path(), flags) else { return };
        let mut claims = issuer.claims(&more);
        let user = hub.api.with_token(&key.sign(algorithm, &claims)).whoami();
        let groups = [groups, &["system:authenticated"]].concat();
        assert_eq!(user, json!({"username": name, "groups": groups}));
        claims["email_verified"] = false.into();
        assert_eq!(hub.api.review(&key.sign(algorithm, &claims), &[]).is_err(), flags == email);
    }
}

#[test]
fn kogge_and_kubectl_take_turns_in_refreshing_the_token_of_an_auth_provider() {
    let dir = tempfile::tempdir().unwrap();
    let mut issuer = Issuer::bind();
    let key = Key::p256();
    issuer.serve(&key);
    let flags = "--oidc-signing-algs=ES256 --oidc-username-prefix -";
    let Some(hub) = issuer.hub_or_skip(dir.path(), flags) else { return };
    hub.api.kubectl("create clusterrolebinding ada --clusterrole=cluster-admin --user=ada").ok();
    let config = hub.api.kubectl("config view --flatten --minify -o json").ok();
    let mut config: Value = serde_json::from_str(&config).unwrap();
    let expired = key.sign("ES256", &issuer.claims(&json!({"exp": 1})));
    config["users"][0]["user"] = json!({"auth-provider": {"name": "oidc", "config": {
        "idp-issuer-url": issuer.url, "idp-certificate-authority": dir.path().join("issuer.crt"),
        "client-id": "fleet", "id-token": expired, "refresh-token": "once-0"}}});
    let ada = hub.api.with_kubeconfig(dir.path().join("ada"));
    let file = &ada.kubeconfig;
    let outdated = format!("# mine\n{config}");
    let run = || {
        let output = kogge().args(["kubeconfig", "--kubeconfig"]).arg(file).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert!(!printed.contains("origin") && !printed.contains("once-0"), "{printed}");
        let stderr = String::from_utf8(output.stderr).unwrap();
        if output.status.success() {
            Ok(issuer.refreshes.load(Ordering::SeqCst))
        } else {
            Err(stderr)
        }
    };
    fs::write(file, &outdated).unwrap();
    assert_eq!((run(), run()), (Ok(1), Ok(1)));
    assert!(fs::read_to_string(file).unwrap().starts_with("# mine\n"));
    ada.kubectl(format!("config set-credentials fleet --auth-provider-arg=id-token={expired}"))
        .ok();
    assert_eq!(ada.whoami()["username"], "ada");
    assert_eq!(run(), Ok(2));
    fs::write(file, &outdated).unwrap();
    assert_error(run(), "the issuer responded with \"invalid_grant\"; sign in again");
}

#[test]
fn invalid_claims_and_reserved_names_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut issuer = Issuer::bind();
    let key = Key::p256();
    issuer.serve(&key);
    let flags = "--oidc-signing-algs=ES256 --oidc-username-prefix - --oidc-groups-claim=groups \
                 --oidc-required-claim=tenant=ours";
    let Some(hub) = issuer.hub_or_skip(dir.path(), flags) else { return };
    let review =
        |algorithm, changes| hub.api.review(&key.sign(algorithm, &issuer.claims(&changes)), &[]);
    assert_eq!(review("ES256", json!({})).unwrap()["username"], "ada");
    for (changes, reason) in [
        (json!({"iss": "other"}), "claim iss"),
        (json!({"aud": ["other"]}), "claim aud"),
        (json!({"exp": null}), "exp is missing"),
        (json!({"exp": "never"}), "exp is not a number"),
        (json!({"exp": now().as_second()}), "has expired"),
        (json!({"nbf": now().as_second() + 500}), "not valid yet"),
        (json!({"tenant": "theirs"}), "claim tenant"),
        (json!({"sub": ""}), "claim sub"),
        (json!({"groups": [1]}), "claim groups"),
        (json!({"_claim_names": {"groups": "a"}}), "distributed claim"),
        (json!({"sub": "system:kogge:hub"}), "is reserved"),
        (json!({"groups": ["a", "system:masters"]}), "is reserved"),
        (json!({"groups": "system:clusters"}), "is reserved"),
    ] {
        assert_error(review("ES256", changes), reason);
    }
    for algorithm in ["none", "HS256", "RS256"] {
        assert_error(review(algorithm, json!({})), "algorithm is not allowed");
    }
}

#[test]
fn console_shows_why_a_sign_in_fails() {
    let dir = tempfile::tempdir().unwrap();
    let mut issuer = Issuer::bind();
    issuer.serve(&Key::p256());
    let flags = "--oidc-signing-algs=ES256 --oidc-groups-claim=groups";
    let Some(hub) = issuer.hub_or_skip(dir.path(), flags) else { return };
    let url = hub.api.kubectl("config view --minify -o jsonpath={..server}").ok();
    let options = kogge_fetch::Options::new(kogge_fetch::Access::Machine);
    let browser = kogge_fetch::Client::new(&options).unwrap().without_verification();
    for (code, reason) in
        [("other", "the secret has expired"), ("overfull", "more than 200 groups")]
    {
        let started = browser.send("GET", &format!("{url}/ui/oidc/start"), &[], None).unwrap();
        let cookie = started.header("set-cookie").unwrap().split(';').next().unwrap();
        let state =
            started.header("location").unwrap().split('&').find(|it| it.starts_with("state="));
        let callback = format!("{url}/ui/oidc/callback?code={code}&{}", state.unwrap());
        let page = browser.send("GET", &callback, &[("cookie", cookie)], None).unwrap();
        let page = String::from_utf8(page.bytes(1 << 20).unwrap()).unwrap();
        assert!(page.contains(reason), "{page}");
    }
}

#[test]
fn rotated_key_is_accepted_at_once_and_kept_while_fetches_fail() {
    let dir = tempfile::tempdir().unwrap();
    let mut issuer = Issuer::bind();
    let old = Key::p256();
    let new = Key::p256();
    let claims = issuer.claims(&json!({}));
    issuer.serve(&old);
    let Some(hub) = issuer.hub_or_skip(dir.path(), "--oidc-signing-algs=ES256") else { return };
    let review = |key: &Key| hub.api.review(&key.sign("ES256", &claims), &[]);
    review(&old).unwrap();
    issuer.serve(&new);
    review(&new).unwrap();
    assert_error(review(&old), "no key of the issuer has signed");
    issuer.authority = Authority::create("untrusted", now()).unwrap();
    issuer.serve(&old);
    assert_error(review(&old), "certificate");
    review(&new).unwrap();
}

#[test]
fn hub_starts_while_its_issuer_is_silent() {
    let dir = tempfile::tempdir().unwrap();
    let mut issuer = Issuer::bind();
    let key = Key::p256();
    let Some(hub) = issuer.hub_or_skip(dir.path(), "--oidc-signing-algs=ES256") else { return };
    let token = key.sign("ES256", &issuer.claims(&json!({})));
    assert_error(hub.api.review(&token, &[]), "did not send its keys in time");
    issuer.serve(&key);
    wait_until(SOON, "the token is accepted", || hub.api.review(&token, &[]).ok());
}

#[test]
fn invalid_flags_stop_the_start() {
    let issuer = Issuer::bind();
    let url = format!("--oidc-issuer-url={}", issuer.url);
    let both = format!("--oidc-client-id=fleet {url}");
    for (flags, reason) in [
        (url, "--oidc-client-id"),
        ("--oidc-groups-claim=groups".into(), "--oidc-issuer-url"),
        (both.replace("https", "http"), "--oidc-issuer-url: the URL must start with https://"),
        (format!("{both} --oidc-ca-file=/dev/null"), "contains no certificate"),
        (format!("{both} --oidc-signing-algs=ES512"), "ES512 is not supported"),
        (format!("{both} --oidc-required-claim=a"), "write CLAIM=VALUE"),
        (format!("{both} --oidc-groups-prefix=system:"), "are reserved"),
    ] {
        let log = Setup::new(&flags.split(' ').collect::<Vec<_>>()).failing_hub();
        assert!(log.contains(reason), "{flags}: {log}");
    }
}
