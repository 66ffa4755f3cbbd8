//! The remote bases and files of tenants, which the hub fetches instead of kustomize.

use std::sync::Arc;
use std::time::Duration;

use kogge_fetch::Retry;
use kogge_git::{Access, Options, init_with, render};
use kogge_testkit::registry;

use crate::repo::http::{Server, open};
use crate::repo::render::{has_kustomize, names, object, refused, rendered, single};
use crate::repo::{Fixture, Full, at, author, git, has_git};

fn tenant() -> Options {
    Options { access: Access::Network, ..Options::default() }
}

/// A server for files that tenants can reach. It runs until the process ends, so that no closed
/// server gets its port.
fn open_files() -> &'static registry::Server {
    let server = Box::leak(Box::new(registry::Server::start()));
    kogge_fetch::Gate::change(|it| it.open.push(server.host().parse().unwrap()));
    server
}

/// An empty repository, and the URL of `team/shared` beside it.
fn shared() -> Option<(Fixture, String)> {
    let place = (has_kustomize() && has_git()).then(|| single("a", ""))?;
    let server = open(Server::start(place.place.path().to_owned(), None));
    Some((place, format!("{}/team/shared", server.url)))
}

fn publish(place: &Fixture, files: &[(&str, &str)]) -> std::path::PathBuf {
    let path = place.place.path().join("team/shared");
    init_with(&path, files, "first", &author(), at(0)).unwrap();
    path
}

#[test]
fn tenant_gets_the_objects_that_kustomize_would_fetch() {
    let Some((place, url)) = shared() else { return };
    let files = open_files();
    files.put("/team/files/a.yaml", object("ConfigMap", "file"));
    files.put("/patch.yaml", object("ConfigMap", "file") + "data: {a: patched}\n");
    let overlay = format!("resources: [../base, '{}/team/files/a.yaml']\n", files.url());
    let component =
        "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nnameSuffix: -c\n";
    let path = publish(
        &place,
        &[
            (".sourceignore", "base\n"),
            ("base/kustomization.yaml", "configMapGenerator: [{name: base, files: [a.txt]}]\n"),
            ("base/a.txt", "first"),
            ("overlay/kustomization.yaml", &overlay),
            ("component/kustomization.yaml", component),
        ],
    );
    let module = "[submodule \"n\"]\npath = n\nurl = ../gone\nupdate = none\n";
    std::fs::write(path.join(".gitmodules"), module).unwrap();
    std::fs::create_dir(path.join("n")).unwrap();
    git(&path, &["add", ".gitmodules"]);
    git(&path, &["update-index", "--add", "--cacheinfo", &format!("160000,{},n", "1".repeat(40))]);
    git(&path, &["commit", "-qm", "inactive"]);
    git(&path, &["tag", "-am", "v1", "v1"]);
    let first = git(&path, &["rev-parse", "HEAD"]);
    std::fs::write(path.join("base/a.txt"), "second").unwrap();
    git(&path, &["commit", "-qam", "second"]);
    let by_commit = format!("//overlay?ref={first}");
    for (end, text) in [
        ("/overlay", "second"),
        ("//overlay?ref=v1", "first"),
        (&by_commit, "first"),
        ("//overlay?ref=tags/v1", "first"),
    ] {
        let kustomization = format!(
            "resources: ['{url}{end}']\ncomponents: ['{url}//component?ref=main']\n\
             patches: [{{path: '{}/patch.yaml'}}]\n",
            files.url()
        );
        let fixture = single("app/kustomization.yaml", &kustomization);
        let [ours, theirs] =
            [tenant(), Options::default()].map(|it| rendered(&fixture, "app", &it));
        assert!(ours.iter().map(|it| &it.value).eq(theirs.iter().map(|it| &it.value)), "{ours:?}");
        assert!(ours.len() == 2 && ours[0].value["data"]["a.txt"] == text, "{}", names(&ours));
    }
}

#[test]
fn failed_base_has_the_reason_and_the_wait_of_its_server() {
    let files = open_files();
    files.respond("/a/busy", 429, &["retry-after: 600"], "");
    files.respond("/a/private/info/refs?service=git-upload-pack", 401, &[], "");
    files.respond("/a/private/info/refs", 401, &[], "");
    files.put("/a/page", "a page");
    for (path, retry, expected, requests) in [
        ("a/busy", Retry::After(Duration::from_mins(10)), "429", 1),
        ("a/private//b", Retry::Late, "none are given (401 Unauthorized)", 1),
        ("a/b/releases/c.yaml", Retry::Soon, "as a file: it answered 404", 2),
        ("a/page", Retry::Soon, "/a/page", 2),
    ] {
        let before = files.requests().len();
        let kustomization = format!("resources: ['{}/{path}']\n", files.url());
        let fixture = single("kustomization.yaml", &kustomization);
        let error = render(&fixture.tree(""), &tenant()).unwrap_err();
        let text = error.to_string();
        assert!(text.contains(expected) && !text.contains("secretRef"), "{text}");
        assert_eq!((error.retry(), files.requests().len() - before), (Some(retry), requests));
    }
}

#[test]
fn base_has_the_limits_of_its_tenant() {
    let Some((place, url)) = shared() else { return };
    let files = open_files();
    let closed = registry::Server::start();
    files.redirect("/away", &closed.url());
    publish(
        &place,
        &[
            ("closed/kustomization.yaml", &format!("resources: ['{}/a']\n", closed.url())),
            ("away/kustomization.yaml", &format!("resources: ['{}/away']\n", files.url())),
            ("circle/kustomization.yaml", &format!("resources: ['{url}/circle']\n")),
            ("outside/kustomization.yaml", "resources: [../../a.yaml]\n"),
        ],
    );
    let full = Options { quota: Some(Arc::new(Full)), ..tenant() };
    for (path, options, expected) in [
        ("closed", tenant(), "closed to tenants"),
        ("away", tenant(), "closed to tenants"),
        ("circle", tenant(), "can be nested 10 times"),
        ("outside", tenant(), "lies outside of the repository"),
        ("outside?ref=gone", tenant(), "has no branch gone"),
        ("missing", tenant(), "path missing is not in commit"),
        ("outside", full, "is too large: no space"),
    ] {
        let with_login = url.replace("://", "://me:hunter2@");
        let fixture =
            single("kustomization.yaml", &format!("resources: ['{with_login}/{path}']\n"));
        let error = refused(&fixture, "", &options);
        assert!(error.contains(expected) && !error.contains("hunter2"), "{path}: {error}");
    }
    assert_eq!(closed.requests(), []);
}
