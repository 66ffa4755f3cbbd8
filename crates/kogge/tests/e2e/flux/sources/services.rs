//! Sources spare their servers: registries count pulls, and Git hosts count refused logins.

use std::fs;

use kogge_fetch::archive;
use kogge_testkit::{SOON, git, registry::Server, wait_until};

use super::{Sources, artifact};

#[test]
fn sources_repeat_no_download_and_wait_as_their_servers_ask() {
    let Some(hub) = Sources::start() else { return };
    let server = Server::start();
    let url = server.url();
    let registry = server.host();
    let plain = ["content-type: text/plain"];
    server.respond("/refused/info/refs", 401, &plain, "the token has expired");
    server.respond("/busy/info/refs", 429, &["retry-after: 600"], "");
    let limit = r#"{"errors":[{"code":"TOOMANYREQUESTS","message":"the pull limit is spent"}]}"#;
    server.respond("/v2/spent/manifests/latest", 429, &["retry-after: 3600"], limit);
    let index = archive::gzip(b"apiVersion: v1\nentries: {}\n");
    server.respond("/index.yaml", 200, &["etag: \"1\"", "content-encoding: gzip"], index);
    for name in ["refused", "busy"] {
        hub.source("GitRepository", name, "1s", &format!("url: '{url}/{name}'"));
    }
    let spent = format!("url: 'oci://{registry}/spent', insecure: true");
    hub.source("OCIRepository", "spent", "1s", &spent);
    hub.source("HelmRepository", "charts", "1s", &format!("url: '{url}'"));
    let pinned = artifact(&server, "pinned", &[("a", "a")]);
    let digest = server.push("pinned", "1", ("", b""), &[("", &archive::write(&[].into()))], &[]);
    hub.source("OCIRepository", "pinned", "1s", &format!("{pinned}, ref: {{digest: '{digest}'}}"));
    hub.source("OCIRepository", "tag", "1s", &artifact(&server, "tag", &[("a", "a")]));

    let requests = |path: &str| -> Vec<String> {
        let all = server.requests().into_iter().filter(|it| it.path.starts_with(path));
        all.map(|it| format!("{} {}", it.method, it.status)).collect()
    };
    let has_passed = || ["/v2/tag/manifests", "/index"].iter().all(|it| requests(it).len() > 3);
    wait_until(SOON, "three intervals pass", || has_passed().then_some(()));
    let paths = ["/refused", "/busy", "/v2/spent", "/v2/pinned/m", "/v2/tag/m", "/index"];
    let found = paths.map(|it| requests(it).into_iter().take(2).collect::<Vec<_>>().join(", "));
    let expected =
        ["GET 401", "GET 429", "GET 429", "GET 200", "GET 200, HEAD 200", "GET 200, GET 304"];
    assert_eq!(found, expected);
    hub.reports("gitrepo/refused", "(the token has expired)");
    hub.reports("ocirepo/spent", "(TOOMANYREQUESTS: the pull limit is spent)");
    hub.reports("helmrepo/charts", "Ready=True");

    let before = hub.get("ocirepo/tag", ".status.artifact.revision");
    artifact(&server, "tag", &[("a", "b")]);
    let has_moved = || hub.get("ocirepo/tag", ".status.artifact.revision") != before;
    wait_until(SOON, "the moved tag is pulled", || has_moved().then_some(()));
}

/// The server refuses each request, but a request shows that the hub has accepted its certificate.
#[test]
fn self_signed_certificate_is_trusted_for_an_issuer_and_a_bucket() {
    let dir = tempfile::tempdir().unwrap();
    let (server, pem) = git::Server::start_self_signed(dir.path().to_owned(), Some("nobody"));
    fs::write(dir.path().join("ca.crt"), pem).unwrap();
    fs::write(dir.path().join("aws"), kogge_testkit::s3::CREDENTIALS).unwrap();
    let url = &server.url;
    let dir = dir.path().display();
    let flags = format!("--oidc-issuer-url={url} --oidc-client-id=a --oidc-ca-file={dir}/ca.crt");
    let Some(hub) = Sources::start_with(&flags.split(' ').collect::<Vec<_>>()) else { return };
    let flags = format!("--s3-url={url} --cacert={dir}/ca.crt --credentials-file={dir}/aws");
    hub.api.kogge(format!("backup location add a s3://bucket {flags}")).fails("401");
    let is_discovery = |it: &String| it == "GET /.well-known/openid-configuration";
    wait_until(SOON, "the hub asks the issuer", || {
        server.requests().into_iter().find(is_discovery)
    });
}
