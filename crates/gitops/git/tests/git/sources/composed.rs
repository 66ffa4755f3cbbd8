//! The tree of a GitRepository with submodules, sparse paths and includes.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use insta::assert_snapshot;
use kogge_git::{
    Access, Composition, Credentials, Include, Reference, Remote, Tree, init_with, lacks_space,
};

use crate::repo::http::{Server, open};
use crate::repo::{Fixture, Full, at, author, git, has_git};

/// The paths of the composed tree's files, or the error with its causes.
fn composed(fixture: &Fixture, remote: &Remote, composition: &Composition) -> String {
    let commit = fixture.cache.fetch(remote, &Reference::branch("main")).unwrap().commit;
    match fixture.cache.compose(&commit, composition) {
        Ok(tree) => paths(&tree),
        Err(error) => {
            let causes = std::iter::successors(Some(&error as &dyn Error), |it| (*it).source());
            causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
        }
    }
}

fn paths(tree: &Tree) -> String {
    tree.list(None).unwrap().into_keys().collect::<Vec<_>>().join(" ")
}

/// Commits a submodule at `path` with the head of the repository `module`.
fn link(repository: &Path, path: &str, url: &str, module: &Path) {
    let entry = format!("160000,{},{path}", git(module, &["rev-parse", "HEAD"]));
    git(repository, &["update-index", "--add", "--cacheinfo", &entry]);
    for (name, value) in [("path", path), ("url", url)] {
        git(
            repository,
            &["config", "-f", ".gitmodules", &format!("submodule.{path}.{name}"), value],
        );
    }
    git(repository, &["add", ".gitmodules"]);
    git(repository, &["commit", "-qm", "submodule"]);
}

/// A repository with the submodule `deploy/base` from `url`, which has the submodule `inner`.
fn with_submodules(url: impl FnOnce(&Path) -> String) -> Option<Fixture> {
    let fixture = has_git().then(|| Fixture::with(&[("deploy/a", ""), ("docs/b", "")]))?;
    let [base, inner] = ["base", "inner"].map(|name| {
        let path = fixture.place.path().join(name);
        init_with(&path, &[(&format!("{name}.yaml"), "")], "first", &author(), at(0)).unwrap();
        path
    });
    link(&base, "inner", "../inner", &inner);
    link(&fixture.origin(), "deploy/base", &url(fixture.place.path()), &base);
    // The submodule stays at its commit when its branch moves on.
    git(&inner, &["rm", "-q", "inner.yaml"]);
    git(&inner, &["commit", "-qm", "later"]);
    Some(fixture)
}

const WITH_SUBMODULES: &str = ".gitmodules deploy/a deploy/base/.gitmodules deploy/base/base.yaml \
                               deploy/base/inner/inner.yaml docs/b";

fn recursing(remote: &Remote) -> Composition {
    Composition { submodules: Some(remote.clone()), ..Composition::default() }
}

fn with_password(server: &Server) -> Remote {
    let username = Some("a".to_owned());
    let password = Some("b".to_owned());
    let credentials = Credentials { username, password, ..Credentials::default() };
    Remote { credentials, ..Remote::new(format!("{}/origin", server.url)) }
}

#[test]
fn nested_submodules_are_fetched_once_with_the_credentials_of_their_host() {
    let Some(fixture) = with_submodules(|_| "../base".into()) else { return };
    let server = open(Server::start(fixture.place.path().to_owned(), Some("Basic YTpi")));
    let remote = Remote { access: Access::Network, ..with_password(&server) };
    assert_eq!(composed(&fixture, &remote, &recursing(&remote)), WITH_SUBMODULES);
    server.requests();
    assert_eq!(composed(&fixture, &remote, &recursing(&remote)), WITH_SUBMODULES);
    assert!(server.requests().iter().all(|it| it.contains("/origin/")));
    let caches =
        || std::fs::read_dir(fixture.place.path().join("cache/submodules")).unwrap().count();
    assert_eq!(caches(), 2);
    composed(&fixture, &remote, &Composition::default());
    assert_eq!(caches(), 0);
}

#[test]
fn submodule_on_another_host_gets_no_credentials_and_has_the_limits_of_the_tenant() {
    let other = |root: &Path| Server::start(root.to_owned(), Some("Basic YTpi")).url + "/base";
    let Some(fixture) = with_submodules(other) else { return };
    let home = open(Server::start(fixture.place.path().to_owned(), Some("Basic YTpi")));
    let remote = with_password(&home);
    let error = composed(&fixture, &remote, &recursing(&remote));
    assert!(error.starts_with("could not fetch the submodule deploy/base: "), "{error}");
    assert!(error.contains("none are given"), "{error}");
    let remote = Remote { access: Access::Network, ..remote };
    let error = composed(&fixture, &remote, &recursing(&remote));
    assert!(error.contains("closed to tenants"), "{error}");
}

#[test]
fn only_a_local_repository_has_local_submodules() {
    let Some(fixture) = with_submodules(|it| format!("file://{}/base", it.display())) else {
        return;
    };
    let remote = with_password(&Server::start(fixture.place.path().to_owned(), None));
    let error = composed(&fixture, &remote, &recursing(&remote));
    assert!(error.contains("only a repository on the hub's machine"), "{error}");
    let local = fixture.remote();
    assert_eq!(composed(&fixture, &local, &recursing(&local)), WITH_SUBMODULES);
}

#[test]
fn sparse_checkout_keeps_its_paths_and_skips_other_submodules() {
    let Some(fixture) = with_submodules(|_| "../base".into()) else { return };
    let remote = fixture.remote();
    let sparse = |paths: &[&str]| {
        let sparse = paths.iter().map(|it| (*it).to_owned()).collect();
        composed(&fixture, &remote, &Composition { sparse, ..recursing(&remote) })
    };
    assert_eq!(sparse(&["./docs/", "deploy/base/inner"]), "deploy/base/inner/inner.yaml docs/b");
    assert_eq!(sparse(&["docs", "."]), WITH_SUBMODULES);
    assert_snapshot!(sparse(&["doc"]), @"spec.sparseCheckout names doc, which is not in the repository");
    assert_snapshot!(sparse(&["../x"]), @"spec.sparseCheckout names ../x, which is not in the repository");
    std::fs::remove_dir_all(fixture.place.path().join("base")).unwrap();
    assert_eq!(sparse(&["docs"]), "docs/b");
}

fn including(other: &Fixture, from: &str, to: &str) -> Composition {
    let name = "other".to_owned();
    let ignore = Some("*.md".to_owned());
    let include =
        Include { name, source: other.tree(""), ignore, from: from.into(), to: to.into() };
    Composition { includes: vec![include], ..Composition::default() }
}

#[test]
fn include_copies_the_files_of_the_other_artifact_to_a_new_path() {
    let fixture = Fixture::with(&[("deploy/a", "")]);
    let other =
        Fixture::with(&[(".sourceignore", "*.txt"), ("x/b", ""), ("x/c.txt", ""), ("x/d.md", "")]);
    let include = |from, to| composed(&fixture, &fixture.remote(), &including(&other, from, to));
    assert_eq!(include("", "other"), "deploy/a other/.sourceignore other/x/b");
    assert_eq!(include("./x/", "./deploy/base"), "deploy/a deploy/base/b");
    assert_eq!(include("x/b", "deploy/b"), "deploy/a deploy/b");
    assert_snapshot!(include("x/c.txt", "c"), @"could not include other: fromPath x/c.txt is not in its artifact");
    assert_snapshot!(include("../x", "c"), @"could not include other: fromPath ../x is not in its artifact");
    assert_snapshot!(include("x", "../c"), @"could not include other: toPath ../c leaves the repository");
    for to in [".", "deploy", "deploy/a/below"] {
        assert!(include("x", to).ends_with("exists already; choose a new path"), "{to}");
    }
}

#[test]
fn composed_tree_outlives_its_includes_and_a_restart() {
    let fixture = Fixture::with(&[("a", "")]);
    let other = Fixture::with(&[("b", "")]);
    let tree = fixture.cache.compose(&fixture.fetch().commit, &including(&other, "", "x"));
    let digest = tree.unwrap().digest();
    drop(other);
    let again = Fixture::in_place(fixture.place);
    assert_eq!(paths(&again.cache.root(&digest, "").unwrap()), "a x/b");
}

#[test]
fn included_files_need_space_on_disk() {
    let fixture = Fixture::with(&[("a", "")]);
    let other = Fixture::with(&[("b", "other")]);
    let composition = Composition { quota: Some(Arc::new(Full)), ..including(&other, "", "x") };
    let error = fixture.cache.compose(&fixture.fetch().commit, &composition).unwrap_err();
    assert!(lacks_space(&error), "{error:?}");
}

#[test]
fn kept_tree_survives_the_replacement_of_stores() {
    let fixture = Fixture::in_place(tempfile::tempdir().unwrap());
    let import = |index: usize| {
        let files =
            BTreeMap::from([(format!("d/{index}"), Vec::new()), (".git/x".into(), Vec::new())]);
        fixture.cache.import(&files, "").unwrap().digest()
    };
    let kept = import(0);
    let other = import(1);
    fixture.cache.keep(&kept);
    (2..110).for_each(|it| drop(import(it)));
    assert_eq!(paths(&fixture.cache.root(&kept, "").unwrap()), "d/0");
    assert!(fixture.cache.root(&other, "").is_none());
    assert!(!fixture.place.path().join("cache/1.git").exists());
}
