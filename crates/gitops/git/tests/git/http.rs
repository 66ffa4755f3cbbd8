//! Repositories over HTTP: minimal fetches, credentials, TLS, redirects, proxies and errors.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use kogge_fetch::Proxy;
use kogge_git::{Access, Credentials, FetchError, Reference, Remote};

use crate::{
    repo::http::{Server, open},
    repo::{Fixture, Full, git, has_git, proxy},
};

/// A repository with a history, and a server for it.
fn served(authorization: Option<&str>) -> Option<(Fixture, Server)> {
    if !has_git() {
        return None;
    }
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n"), ("big/b.yaml", "b: 1\n")]);
    for index in 0..5 {
        fixture.write("a.yaml", &format!("a: old {index}\n"));
        fixture.commit();
    }
    let server = Server::start(fixture.place.path().to_owned(), authorization);
    Some((fixture, server))
}

fn remote(server: &Server) -> Remote {
    Remote::new(format!("{}/origin", server.url))
}

fn objects(fixture: &Fixture) -> usize {
    let count = git(&fixture.place.path().join("cache/1.git"), &["count-objects", "-v"]);
    let number = |field: &str| {
        let line = count.lines().find_map(|it| it.strip_prefix(field)).unwrap();
        line.trim().parse::<usize>().unwrap()
    };
    number("count:") + number("in-pack:")
}

#[test]
fn only_the_latest_commit_is_fetched_and_only_if_it_is_new() {
    let Some((fixture, server)) = served(None) else { return };
    let branch = Reference::branch("main");
    let revision = fixture.cache.fetch(&remote(&server), &branch).unwrap();
    assert_eq!(revision.commit, git(&fixture.origin(), &["rev-parse", "main"]));
    assert_eq!(
        fixture.cache.tree(&revision.commit, "").unwrap().read("a.yaml").unwrap(),
        b"a: old 4\n"
    );
    assert_eq!(objects(&fixture), 5, "a commit, two trees, two blobs");
    server.requests();
    assert_eq!(fixture.cache.fetch(&remote(&server), &branch).unwrap(), revision);
    assert_eq!(server.requests(), ["GET /origin/info/refs", "POST /origin/git-upload-pack"]);
    fixture.write("a.yaml", "a: new\n");
    let commit = fixture.commit();
    let after = fixture.cache.fetch(&remote(&server), &branch).unwrap();
    assert_eq!(after.commit, commit);
    assert_eq!(fixture.cache.tree(&commit, "").unwrap().read("a.yaml").unwrap(), b"a: new\n");
    assert_eq!(fixture.cache.tree(&commit, "").unwrap().read("big/b.yaml").unwrap(), b"b: 1\n");
    assert_eq!(objects(&fixture), 8, "and the changes: a commit, a tree, a blob");
    assert!(
        fixture.cache.tree(&revision.commit, "").is_ok(),
        "the commit before is still readable"
    );
}

#[test]
fn a_rewritten_branch_is_fetched_again() {
    let Some((fixture, server)) = served(None) else { return };
    let branch = Reference::branch("main");
    fixture.cache.fetch(&remote(&server), &branch).unwrap();
    git(&fixture.origin(), &["reset", "-q", "--hard", "HEAD~2"]);
    fixture.write("a.yaml", "a: rewritten\n");
    let commit = fixture.commit();
    assert_eq!(fixture.cache.fetch(&remote(&server), &branch).unwrap().commit, commit);
    git(&fixture.origin(), &["reset", "-q", "--hard", "HEAD~3"]);
    let back = git(&fixture.origin(), &["rev-parse", "HEAD"]);
    assert_eq!(fixture.cache.fetch(&remote(&server), &branch).unwrap().commit, back);
    assert!(fixture.cache.tree(&back, "").unwrap().read("a.yaml").is_ok());
}

#[test]
fn tags_names_and_commits_are_found() {
    let Some((fixture, server)) = served(None) else { return };
    let head = git(&fixture.origin(), &["rev-parse", "main"]);
    let old = git(&fixture.origin(), &["rev-parse", "main~2"]);
    git(&fixture.origin(), &["tag", "-a", "-m", "x", "v1.1.0"]);
    git(&fixture.origin(), &["tag", "v1.0.0", "main~2"]);
    git(&fixture.origin(), &["update-ref", "refs/pull/7/head", "main~1"]);
    let find = |reference: &Reference| fixture.cache.fetch(&remote(&server), reference).unwrap();
    let none = Reference::default();
    let commit = find(&Reference { commit: Some(old.clone()), ..none.clone() });
    assert_eq!(commit.label, format!("sha1:{old}"));
    assert!(fixture.cache.tree(&old, "").is_ok());
    server.requests();
    find(&Reference { commit: Some(old.clone()), ..none.clone() });
    assert_eq!(server.requests(), [""; 0], "a commit in the store needs no request");
    assert_eq!(find(&Reference { tag: Some("v1.1.0".to_owned()), ..none.clone() }).commit, head);
    assert_eq!(find(&Reference { semver: Some("<1.1.0".to_owned()), ..none.clone() }).commit, old);
    let pull = find(&Reference { name: Some("refs/pull/7/head".to_owned()), ..none.clone() });
    assert_eq!(pull.commit, git(&fixture.origin(), &["rev-parse", "main~1"]));
    let missing =
        Reference { commit: Some("1".repeat(40)), branch: Some("main".to_owned()), ..none };
    let error = fixture.cache.fetch(&remote(&server), &missing).unwrap_err();
    assert!(matches!(error, FetchError::ReferenceMissing { .. }), "{error:?}");
}

#[test]
fn the_error_of_a_missing_branch_lists_existing_ones() {
    let Some((fixture, server)) = served(None) else { return };
    git(&fixture.origin(), &["branch", "release"]);
    let error = fixture.cache.fetch(&remote(&server), &Reference::branch("mian")).unwrap_err();
    let text = error.to_string().replace(&server.url, "URL");
    assert_eq!(text, "URL/origin has no branch mian; it has main, release");
}

#[test]
fn credentials_are_sent_and_a_refusal_is_reported() {
    // user:secret
    let Some((fixture, server)) = served(Some("Basic dXNlcjpzZWNyZXQ=")) else { return };
    let fetch = |credentials: Credentials| {
        let remote = Remote { credentials, ..remote(&server) };
        fixture.cache.fetch(&remote, &Reference::branch("main"))
    };
    let secret = |password: &str| {
        let pair = [("username", "user"), ("password", password)];
        let data: BTreeMap<_, _> =
            pair.iter().map(|(key, it)| ((*key).to_owned(), it.as_bytes().to_vec())).collect();
        Credentials::from_secret(&data).unwrap()
    };
    for (credentials, text) in [(Credentials::default(), "secretRef"), (secret("wrong"), "401")] {
        let error = fetch(credentials).unwrap_err();
        assert!(
            matches!(&error, FetchError::AuthRefused { reason, .. } if reason.contains(text)),
            "{error:?}"
        );
        assert!(!format!("{error:?}").contains("wrong"), "no secret in an error");
    }
    fetch(secret("secret\n")).unwrap();
    let in_url = Remote::new(remote(&server).url.replace("http://", "http://user:secret@"));
    fixture.cache.fetch(&in_url, &Reference::branch("main")).unwrap();
    assert!(!in_url.redacted().contains("secret"));
    let error = fixture.cache.fetch(&in_url, &Reference::branch("nope")).unwrap_err();
    assert!(!error.to_string().contains("secret"), "{error}");
}

#[test]
fn the_authority_in_the_secret_verifies_the_server() {
    if !has_git() {
        return;
    }
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let root = fixture.place.path().to_owned();
    let (server, authority) = Server::start_tls(root, Some("Bearer token"));
    let fetch = |data: &[(&str, &str)]| {
        let data =
            data.iter().map(|(key, it)| ((*key).to_owned(), it.as_bytes().to_vec())).collect();
        let remote =
            Remote { credentials: Credentials::from_secret(&data).unwrap(), ..remote(&server) };
        fixture.cache.fetch(&remote, &Reference::branch("main"))
    };
    let stranger = fetch(&[("bearerToken", "token")]).unwrap_err();
    assert!(
        matches!(&stranger, FetchError::Unreachable { reason, .. } if reason.contains("ca.crt")),
        "{stranger:?}"
    );
    let refused = fetch(&[("bearerToken", "wrong"), ("ca.crt", &authority)]).unwrap_err();
    assert!(matches!(refused, FetchError::AuthRefused { .. }), "{refused:?}");
    fetch(&[("bearerToken", "token"), ("caFile", &authority)]).unwrap();
    let broken = fetch(&[("ca.crt", "nothing")]).unwrap_err();
    assert!(matches!(broken, FetchError::BadCredentials { .. }), "{broken:?}");
}

#[test]
fn invalid_secrets_are_refused_before_a_request() {
    let read = |data: &[(&str, &str)]| {
        let data =
            data.iter().map(|(key, it)| ((*key).to_owned(), it.as_bytes().to_vec())).collect();
        Credentials::from_secret(&data).map(drop).map_err(|it| it.to_string())
    };
    assert!(read(&[("identity", "key")]).unwrap_err().contains("known_hosts"));
    assert!(read(&[("tls.crt", "x")]).unwrap_err().contains("tls.key"));
    assert!(read(&[("githubAppID", "1")]).unwrap_err().contains("githubAppID"));
    read(&[("identity", "key"), ("known_hosts", "h"), ("identity.pub", "x")]).unwrap();
    let cache = tempfile::tempdir().unwrap();
    let cache = kogge_git::Repository::open_or_init(cache.path()).unwrap();
    let credentials = Credentials { bearer_token: Some("t".to_owned()), ..Credentials::default() };
    let remote = Remote { credentials, ..Remote::new("http://localhost/x") };
    let error = cache.fetch(&remote, &Reference::branch("main")).unwrap_err();
    assert!(matches!(error, FetchError::BadCredentials { .. }), "{error:?}");
}

#[test]
fn a_store_with_too_many_packs_is_replaced() {
    let Some((fixture, server)) = served(None) else { return };
    let cache = fixture.place.path().join("cache");
    let mut tree = None;
    for index in 0..55 {
        fixture.write("a.yaml", &format!("a: new {index}\n"));
        let commit = fixture.commit();
        let found = fixture.cache.fetch(&remote(&server), &Reference::branch("main")).unwrap();
        assert_eq!(found.commit, commit);
        if index == 50 {
            tree = Some(fixture.cache.tree(&commit, "").unwrap());
        }
    }
    let packs = |store: &str| fs::read_dir(cache.join(store).join("objects/pack")).unwrap().count();
    assert!(packs("2.git") < 20, "{}", packs("2.git"));
    assert_eq!(
        tree.unwrap().read("a.yaml").unwrap(),
        b"a: new 50\n",
        "a tree stays readable after the replacement"
    );
    let again = kogge_git::Repository::open_or_init(&cache).unwrap();
    assert!(again.tree(&fixture.commit(), "").is_ok());
    assert!(!cache.join("1.git").exists());
}

#[test]
fn redirects_of_a_repository_are_followed() {
    let Some((fixture, server)) = served(None) else { return };
    let moved = Remote::new(format!("{}/moved/origin", server.url));
    let found = fixture.cache.fetch(&moved, &Reference::branch("main")).unwrap();
    assert!(fixture.cache.tree(&found.commit, "").is_ok());
}

#[test]
fn credentials_are_sent_along_redirects_to_the_same_host_only() {
    let authorization = Some("Basic dXNlcjpzZWNyZXQ=");
    let Some((fixture, server)) = served(authorization) else { return };
    let other = Server::start(fixture.place.path().to_owned(), authorization);
    let port = other.url.rsplit(':').next().unwrap();
    let fetch = |path: &str| {
        let credentials = Credentials {
            username: Some("user".to_owned()),
            password: Some("secret".to_owned()),
            ..Credentials::default()
        };
        let remote = Remote { credentials, ..Remote::new(format!("{}/{path}", server.url)) };
        fixture.cache.fetch(&remote, &Reference::branch("main"))
    };
    let found = fetch("moved/origin").unwrap();
    assert!(fixture.cache.tree(&found.commit, "").is_ok());
    let error = fetch(&format!("to/{port}/origin")).unwrap_err();
    assert!(
        matches!(&error, FetchError::AuthRefused { reason, .. } if reason.contains("another host")),
        "{error:?}"
    );
    assert_eq!(other.requests(), ["GET /origin/info/refs"], "asked, without credentials");
}

/// The system's authorities depend on the environment, so the fetch runs in a process of its own.
#[test]
fn the_authority_in_the_secret_is_trusted_in_addition_to_the_systems() {
    const URL: &str = "KOGGE_TEST_URL";
    if let Ok(url) = std::env::var(URL) {
        let other = rcgen::generate_simple_self_signed(["other".to_owned()]).unwrap();
        let credentials = Credentials { ca: Some(other.cert.pem()), ..Credentials::default() };
        let cache = tempfile::tempdir().unwrap();
        let cache = kogge_git::Repository::open_or_init(cache.path()).unwrap();
        let remote = Remote { credentials, ..Remote::new(url) };
        cache.fetch(&remote, &Reference::branch("main")).unwrap();
        return;
    }
    if !has_git() {
        return;
    }
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let (server, authority) = Server::start_tls(fixture.place.path().to_owned(), None);
    let roots = fixture.place.path().join("roots.pem");
    fs::write(&roots, authority).unwrap();
    let ended = Command::new(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "http::the_authority_in_the_secret_is_trusted_in_addition_to_the_systems",
        ])
        .env(URL, remote(&server).url)
        .env("SSL_CERT_FILE", &roots)
        .output()
        .unwrap();
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stdout));
}

#[test]
fn missing_and_unreachable_remotes_have_different_errors() {
    let Some((fixture, server)) = served(None) else { return };
    let fail = |url: String| {
        let remote = Remote { timeout: Duration::from_secs(2), ..Remote::new(url) };
        fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap_err()
    };
    let gone = fail(format!("{}/nothing", server.url));
    assert!(matches!(gone, FetchError::RemoteGone { .. }), "{gone:?}");
    let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let refused = fail(format!("http://{free}/x"));
    assert!(
        matches!(&refused, FetchError::Unreachable { reason, .. } if reason.contains("refused")),
        "{refused:?}"
    );
    // A host that accepts the connection and sends nothing.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let timeout = fail(format!("http://{}/x", silent.local_addr().unwrap()));
    assert!(
        matches!(&timeout, FetchError::Unreachable { reason, .. } if reason.contains("no answer")),
        "{timeout:?}"
    );
}

#[test]
fn a_store_can_change_between_local_and_remote_repositories() {
    let Some((fixture, server)) = served(None) else { return };
    let local = fixture.fetch();
    assert_eq!(objects(&fixture), 0, "read in place");
    let fetched = fixture.cache.fetch(&remote(&server), &Reference::branch("main")).unwrap();
    assert_eq!(local, fetched);
    assert_eq!(objects(&fixture), 5, "copied into the store");
    fs::rename(fixture.origin(), fixture.place.path().join("away")).unwrap();
    assert!(fixture.cache.tree(&fetched.commit, "").unwrap().read("a.yaml").is_ok());
}

/// A remote that only the proxy can reach.
fn behind_proxy(url: &str, address: &str, login: (&str, &str)) -> Remote {
    let proxy = Some(Proxy::new(address, Some(login)).unwrap());
    Remote { proxy, ..Remote::new(url.replace("localhost", proxy::NAME)) }
}

#[test]
fn repositories_are_fetched_through_http_and_socks5_proxies() {
    let Some((fixture, server)) = served(None) else { return };
    let url = remote(&server).url;
    let proxy = proxy::start();
    let fetch = |remote: &Remote| fixture.cache.fetch(remote, &Reference::branch("main"));
    for scheme in ["http", "socks5"] {
        let address = format!("{scheme}://{proxy}");
        fixture.write("a.yaml", scheme);
        let commit = fixture.commit();
        assert_eq!(fetch(&behind_proxy(&url, &address, proxy::LOGIN)).unwrap().commit, commit);

        let error = fetch(&behind_proxy(&url, &address, ("user", "hunter2"))).unwrap_err();
        assert!(matches!(error, FetchError::Unreachable { .. }), "{error:?}");
        assert!(!format!("{error:?}").contains("hunter2"), "{error:?}");

        let of_tenant =
            Remote { access: Access::Network, ..behind_proxy(&url, &address, proxy::LOGIN) };
        let error = fetch(&of_tenant).unwrap_err().to_string();
        assert!(error.contains("closed to tenants"), "{error}");
    }
}

#[test]
fn ssh_connects_through_a_socks5_proxy() {
    let ssh = Command::new("ssh").arg("-V").output().ok();
    let Some(_) = kogge_testkit::skip::unless(ssh, "ssh is not installed") else { return };
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("ssh://localhost:{}/x", server.local_addr().unwrap().port());
    let greeting = std::thread::spawn(move || {
        let mut start = [0; 7];
        server.accept().unwrap().0.read_exact(&mut start).map(|()| start)
    });
    let fixture = Fixture::with(&[]);
    let proxy = proxy::start();
    let fetch = |scheme: &str, login, access| {
        let identity = Some("none".to_owned());
        let known_hosts = Some("# none".to_owned());
        let credentials = Credentials { identity, known_hosts, ..Credentials::default() };
        let remote = behind_proxy(&url, &format!("{scheme}://{proxy}"), login);
        let remote = Remote { credentials, access, ..remote };
        fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap_err().to_string()
    };
    assert!(fetch("http", proxy::LOGIN, Access::Machine).contains("ssh needs a socks5 proxy"));
    assert!(fetch("socks5", ("a", "b"), Access::Machine).contains("refused the username"));
    assert!(fetch("socks5", proxy::LOGIN, Access::Network).contains("closed to tenants"));
    let error = fetch("socks5", proxy::LOGIN, Access::Machine);
    assert!(!error.contains("proxy"), "{error}");
    assert_eq!(&greeting.join().unwrap().unwrap(), b"SSH-2.0");
}

#[test]
fn old_server_sends_one_commit_and_may_name_a_charset() {
    let Some((fixture, server)) = served(None) else { return };
    let old = Remote::new(format!("{}/old/origin", server.url));
    fixture.cache.fetch(&old, &Reference::branch("main")).unwrap();
    assert_eq!(objects(&fixture), 5);
    fixture.write("a.yaml", "a: new\n");
    let commit = fixture.commit();
    assert_eq!(fixture.cache.fetch(&old, &Reference::branch("main")).unwrap().commit, commit);
}

#[test]
fn repository_with_other_hashes_is_refused_by_name() {
    let Some((fixture, server)) = served(None) else { return };
    git(fixture.place.path(), &["init", "-q", "-b", "main", "--object-format=sha256", "new"]);
    git(&fixture.place.path().join("new"), &["commit", "-qm", "x", "--allow-empty"]);
    let remote = Remote::new(format!("{}/new", server.url));
    let error = fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap_err();
    assert!(format!("{error:?}").contains("kogge supports only SHA-1"), "{error:?}");
}

#[test]
fn full_quota_stops_a_pack_and_shrinking_keeps_only_the_revisions_in_use() {
    let Some((fixture, server)) = served(None) else { return };
    let branch = Reference::branch("main");
    let free = remote(&open(server));
    let free = Remote { access: Access::Network, ..free };
    let full = Remote { quota: Some(Arc::new(Full)), ..free.clone() };
    let change = |text| (fixture.write("a.yaml", text), fixture.commit()).1;
    let [old, used, last] = ["a: old\n", "a: used\n", "a: last\n"].map(|text| {
        change(text);
        fixture.cache.tree(&fixture.cache.fetch(&free, &branch).unwrap().commit, "").unwrap()
    });
    let digests = [old.digest(), used.digest(), last.digest()];
    drop((used, last));
    fixture.cache.keep(&digests[1]);
    assert!(fixture.cache.shrink() && !fixture.cache.shrink());
    assert_eq!(digests.map(|it| fixture.cache.root(&it, "").is_some()), [false, true, true]);
    assert_eq!(old.read("a.yaml").unwrap(), b"a: old\n", "a reader keeps its store");
    drop(old);
    assert!(!fixture.place.path().join("cache/1.git").exists());

    fixture.cache.fetch(&full, &branch).expect("the last commit is not fetched again");
    let new = change("a: new\n");
    let error = fixture.cache.fetch(&full, &branch).unwrap_err();
    assert!(error.to_string().ends_with("is too large: no space"), "{error:?}");
    assert_eq!(fixture.cache.fetch(&free, &branch).unwrap().commit, new);
    assert!(fixture.cache.tree(&new, "").unwrap().read("big/b.yaml").is_ok());
}

#[test]
fn pack_of_a_tenant_with_a_large_file_is_fetched_again_in_its_turn() {
    let Some((fixture, server)) = served(None) else { return };
    let server = open(server);
    let tenant = Remote { access: Access::Network, ..remote(&server) };
    let requests = |text: &str| {
        fixture.write("a.yaml", text);
        let commit = fixture.commit();
        assert_eq!(
            fixture.cache.fetch(&tenant, &Reference::branch("main")).unwrap().commit,
            commit
        );
        server.requests().len()
    };
    assert!(requests("small") < requests(&"a".repeat(33 << 20)));
}

#[test]
fn proxy_with_connect_also_carries_plain_connections() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = proxy::start();
    let connect = |login| {
        let proxy = Proxy::new(&address, Some(login)).unwrap();
        proxy.connect(
            proxy::NAME,
            server.local_addr().unwrap().port(),
            Access::Machine,
            Duration::from_secs(30),
        )
    };
    assert_eq!(connect(("user", "wrong")).unwrap_err().to_string(), "it answered 407");
    connect(proxy::LOGIN).unwrap();
}

/// `openssl req -x509` makes such a certificate.
#[test]
fn server_whose_certificate_is_the_authority_in_the_secret_is_trusted() {
    let Some((fixture, _)) = served(None) else { return };
    let (server, ca) = Server::start_self_signed(fixture.place.path().to_owned(), None);
    let fetch = |ca| {
        let credentials = Credentials { ca, ..Credentials::default() };
        fixture.cache.fetch(&Remote { credentials, ..remote(&server) }, &Reference::branch("main"))
    };
    fetch(None).unwrap_err();
    fetch(Some(ca)).unwrap();
}
