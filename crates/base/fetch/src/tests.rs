//! The client and the registry against a server on loopback.

use kogge_testkit::registry::{Auth, Server};

use super::*;

fn client(access: Access) -> Client {
    Client::new(&Options::new(access)).unwrap()
}

fn registry(server: &Server, password: Option<&str>, is_insecure: bool) -> Registry {
    let location = Location::parse(&format!("oci://{}/team/app", server.host())).unwrap();
    let login = password.map(|it| Login { username: "me".into(), password: it.into() });
    Registry::new(client(Access::Machine), location, login, is_insecure)
}

fn push(server: &Server, tag: &str) -> String {
    server.push("team/app", tag, ("config", b"{}"), &[("layer", b"content")], &[("a", "b")])
}

#[test]
fn credentials_follow_a_redirect_only_on_their_host() {
    let home = Server::start();
    let other = Server::start();
    home.redirect("/a", "/b");
    home.redirect("/b", &format!("{}/c", other.url()));
    other.put("/c", "found");
    let response = client(Access::Machine).get(&format!("{}/a", home.url()), &[], Some("secret"));
    assert_eq!(response.unwrap().bytes(5).unwrap(), b"found");
    let sent = |it: &Server| it.requests().iter().filter(|it| it.authorization.is_some()).count();
    assert_eq!((sent(&home), sent(&other)), (2, 0));
}

#[test]
fn credentials_in_a_url_are_decoded() {
    let server = Server::start();
    let url = format!("{}/a", server.url().replace("://", "://me:p%40ss@"));
    client(Access::Machine).send("GET", &url, &[], None).unwrap();
    let login = Login { username: "me".into(), password: "p@ss".into() };
    assert_eq!(server.requests()[0].authorization, Some(login.header()));
}

#[test]
fn longest_timeout_does_not_overflow() {
    let server = Server::start();
    let options = Options { timeout: std::time::Duration::MAX, ..Options::new(Access::Machine) };
    let response = Client::new(&options).unwrap().get(&format!("{}/a", server.url()), &[], None);
    assert_eq!(response.unwrap().status, 404);
}

#[test]
fn client_certificate_needs_its_own_key() {
    let [own, other] =
        ["a", "b"].map(|it| rcgen::generate_simple_self_signed([it.into()]).unwrap());
    let fault = |key: &rcgen::KeyPair| {
        let tls = Tls { ca: None, client: Some((own.cert.pem(), key.serialize_pem())) };
        Client::new(&Options { tls, ..Options::new(Access::Machine) }).err().map(|it| it.reason())
    };
    assert_eq!(fault(&own.signing_key), None);
    assert!(fault(&other.signing_key).unwrap().starts_with("tls.key is not the key of"));
}

#[test]
fn body_above_the_limit_is_refused() {
    let server = Server::start();
    server.put("/a", "123456");
    let url = format!("{}/a?token=hunter2", server.url());
    let error = client(Access::Machine).get(&url, &[], None).unwrap().bytes(5).unwrap_err();
    let expected = "/a is not valid: it has more than 5 bytes";
    assert!(error.to_string().ends_with(expected), "{error}");
}

#[test]
fn tenants_do_not_reach_loopback_by_address_name_or_proxy() {
    let server = Server::start();
    let proxy = Some(Proxy::new(&server.url(), None).unwrap());
    let proxied = Client::new(&Options { proxy, ..Options::new(Access::Network) }).unwrap();
    let by_name = server.url().replace("127.0.0.1", "localhost");
    for (client, url) in [
        (client(Access::Network), server.url()),
        (client(Access::Network), by_name.clone()),
        (proxied, by_name),
    ] {
        let error = client.get(&format!("{url}/hunter2"), &[], None).err().unwrap().to_string();
        assert!(error.contains("closed to tenants") && !error.contains("hunter2"), "{error}");
    }
    assert_eq!(server.requests(), []);
}

#[test]
fn registry_is_read_with_a_password_or_a_token() {
    for auth in [Auth::None, Auth::Basic("me", "right"), Auth::Token("me", "right")] {
        let server = Server::start();
        let tags = ["1", "2", "3", "4", "5"];
        let digests = tags.map(|it| push(&server, it));
        server.require(auth);
        let registry = registry(&server, Some("right"), true);
        assert_eq!(registry.tags().unwrap(), tags);
        let manifest = registry.manifest("1").unwrap();
        assert_eq!((&manifest.digest, manifest.annotations["a"].as_str()), (&digests[0], "b"));
        let mut content = Vec::new();
        registry.blob(&manifest.layers[0], &mut content, 7).unwrap();
        assert_eq!(content, b"content");
    }
}

#[test]
fn wrong_or_missing_password_is_refused() {
    let server = Server::start();
    for auth in [Auth::Basic("me", "right"), Auth::Token("me", "right")] {
        server.require(auth);
        for password in [None, Some("wrong")] {
            let error = registry(&server, password, true).tags().unwrap_err();
            assert!(matches!(error, Error::Refused { .. }), "{error}");
        }
    }
}

#[test]
fn plain_http_needs_insecure() {
    let server = Server::start();
    let error = registry(&server, Some("right"), false).tags().unwrap_err();
    assert!(error.to_string().contains("set spec.insecure"), "{error}");
    assert_eq!(server.requests(), []);
}

#[test]
fn content_with_another_digest_is_refused() {
    let server = Server::start();
    let digest = push(&server, "1");
    let registry = registry(&server, None, true);
    let layer = registry.manifest("1").unwrap().layers.remove(0);
    let pull = |limit| registry.blob(&layer, &mut Vec::new(), limit).unwrap_err().reason();
    assert!(pull(6).ends_with("has 7 bytes; the limit is 6"));
    server.put(&format!("/v2/team/app/blobs/{}", layer.digest), "changed");
    assert!(pull(7).contains("has the digest"));
    server.put(&format!("/v2/team/app/manifests/{digest}"), "{}");
    assert!(registry.manifest(&digest).unwrap_err().reason().contains("has the digest"));
}

#[test]
fn index_resolves_to_its_manifest_and_keeps_its_digest() {
    let server = Server::start();
    let index = format!(r#"{{"manifests":[{{"digest":"{}"}}]}}"#, push(&server, "1"));
    server.put("/v2/team/app/manifests/all", index.as_str());
    let manifest = registry(&server, None, true).manifest("all").unwrap();
    assert_eq!((manifest.digest, manifest.layers.len()), (digest(index.as_bytes()), 1));
}

#[test]
fn digest_after_a_tag_decides() {
    let server = Server::start();
    let digest = push(&server, "1");
    let registry = registry(&server, None, true);
    assert_eq!(registry.manifest(&format!("other@{digest}")).unwrap().digest, digest);
    let refusal = registry.manifest("1@sha256:short").unwrap_err().to_string();
    assert!(refusal.contains("neither a tag nor") && !refusal.contains("URL"), "{refusal}");
}

#[test]
fn errors_keep_the_reason_and_the_wait_of_the_registry() {
    let server = Server::start();
    let fail = |status, headers: &[&str]| {
        let body = r#"{"errors":[{"code":"DENIED","message":"the token has expired"}]}"#;
        server.respond("/v2/team/app/manifests/1", status, headers, body);
        let error = registry(&server, None, true).manifest("1").unwrap_err();
        assert!(error.to_string().contains("(DENIED: the token has expired)"), "{error}");
        error.retry()
    };
    assert_eq!(fail(403, &[]), Retry::Late);
    assert_eq!(fail(429, &["retry-after: 3600"]), Retry::After(std::time::Duration::from_hours(1)));
}

#[test]
fn gate_checks_the_target_of_a_redirect() {
    // It runs until the process ends, so that no closed server gets its port.
    let open = Box::leak(Box::new(Server::start()));
    let closed = Server::start();
    Gate::change(|it| it.open.push(open.host().parse().unwrap()));
    open.redirect("/away", &format!("{}/a", closed.url()));
    let error = client(Access::Network).get(&format!("{}/away", open.url()), &[], None).err();
    assert!(error.unwrap().to_string().ends_with("closed to tenants"));
    assert_eq!((open.requests().len(), closed.requests()), (1, vec![]));
}

#[test]
fn request_with_secrets_is_repeated_only_on_its_own_server() {
    let home = Server::start();
    let other = Server::start();
    home.redirect("/old", "/new");
    home.put("/new", "");
    home.redirect("/away", &other.url());
    home.respond("/done", 303, &["location: /new"], "");
    let status = |path: &str| {
        let url = format!("{}{path}", home.url());
        client(Access::Machine).send_to_server("POST", &url, &[], Some(b"")).unwrap().status
    };
    assert_eq!(["/old", "/away", "/done"].map(status), [200, 307, 303]);
    assert!(home.requests().iter().all(|it| it.method == "POST") && other.requests().is_empty());
}

#[test]
fn name_is_checked_before_the_proxy_of_the_hub_gets_it() {
    let server = Server::start();
    let proxy = Server::start();
    let through = Proxy::new(&proxy.url(), None).unwrap();
    let port = server.host().rsplit(':').next().unwrap().parse().unwrap();
    let timeout = std::time::Duration::from_secs(5);
    let error =
        Access::Network.connect("localhost", port, Some((&through, Access::Machine)), timeout);
    assert!(error.unwrap_err().to_string().ends_with("closed to tenants"));
    assert_eq!(proxy.requests(), []);
}
