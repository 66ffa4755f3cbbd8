//! Repositories on this machine: references, trees, and new commits.

use std::fs;

use insta::assert_snapshot;
use kogge_git::{FetchError, Reference, Remote, Repository, TreeError, commit_all, init_with};

use crate::repo::{Fixture, at, author, git, has_git};

fn text(error: &dyn std::error::Error, fixture: &Fixture) -> String {
    error.to_string().replace(&fixture.place.path().display().to_string(), "PLACE")
}

#[test]
fn revisions_have_the_same_labels_as_in_flux() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let revision = fixture.fetch();
    assert_eq!(revision.label, format!("main@sha1:{}", revision.commit));
    let by_name = Reference { name: Some("refs/heads/main".to_owned()), ..Reference::default() };
    let found = fixture.cache.fetch(&fixture.remote(), &by_name).unwrap();
    assert_eq!(found.label, format!("refs/heads/main@sha1:{}", revision.commit));
    let by_commit = Reference { commit: Some(revision.commit.clone()), ..Reference::default() };
    let found = fixture.cache.fetch(&fixture.remote(), &by_commit).unwrap();
    assert_eq!(found.label, format!("sha1:{}", revision.commit));
    let on_branch = Reference { branch: Some("main".to_owned()), ..by_commit };
    assert_eq!(fixture.cache.fetch(&fixture.remote(), &on_branch).unwrap(), revision);
}

#[test]
fn a_new_commit_is_fetched_and_the_old_one_stays_readable() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let before = fixture.fetch();
    assert_eq!(fixture.fetch(), before);
    fixture.write("a.yaml", "a: 2\n");
    assert_eq!(fixture.fetch(), before, "an uncommitted change has no effect");
    let commit = fixture.commit();
    assert_eq!(fixture.fetch().commit, commit);
    let read = |commit: &str| fixture.cache.tree(commit, "").unwrap().read("a.yaml").unwrap();
    assert_eq!(read(&before.commit), b"a: 1\n");
    assert_eq!(read(&commit), b"a: 2\n");
}

#[test]
fn file_urls_and_paths_are_equivalent() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let remote = Remote::new(format!("file://{}", fixture.origin().display()));
    let found = fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap();
    assert_eq!(found, fixture.fetch());
}

#[test]
fn errors_of_missing_references_list_existing_ones() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let fail = |reference: &Reference| {
        let error = fixture.cache.fetch(&fixture.remote(), reference).unwrap_err();
        text(&error, &fixture)
    };
    assert_snapshot!(fail(&Reference::branch("mian")), @"PLACE/origin has no branch mian; it has main");
    assert_snapshot!(fail(&Reference::default()), @"PLACE/origin has no branch master; it has main");
    assert_snapshot!(fail(&Reference { tag: Some("v1".to_owned()), ..Reference::default() }), @"PLACE/origin has no tag v1");
    assert_snapshot!(fail(&Reference { semver: Some(">=1".to_owned()), ..Reference::default() }), @r#"PLACE/origin has no tag in the range ">=1""#);
    assert_snapshot!(fail(&Reference { semver: Some("latest".to_owned()), ..Reference::default() }), @r#"the reference is not valid: semver "latest": "latest" is not a version"#);
    assert_snapshot!(fail(&Reference { commit: Some("abc".to_owned()), ..Reference::default() }), @r#"the reference is not valid: commit "abc" is not 40 hexadecimal digits"#);
    assert_snapshot!(fail(&Reference { commit: Some("1".repeat(40)), ..Reference::default() }), @"PLACE/origin has no commit 1111111111111111111111111111111111111111");
    assert_snapshot!(fail(&Reference { name: Some("main".to_owned()), ..Reference::default() }), @r#"the reference is not valid: "main" is not the full name of a reference, such as refs/heads/main"#);
}

#[test]
fn a_missing_repository_is_reported_and_deletes_nothing() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let before = fixture.fetch();
    fs::create_dir(fixture.place.path().join("empty")).unwrap();
    for gone in ["nowhere", "empty"] {
        let remote = Remote::new(fixture.place.path().join(gone).display().to_string());
        let error = fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap_err();
        assert!(matches!(error, FetchError::RemoteGone { .. }), "{error:?}");
    }
    assert!(fixture.cache.tree(&before.commit, "").is_ok(), "the earlier commit stays readable");
    for url in ["ftp://h/x", "git://h/x"] {
        let error = fixture.cache.fetch(&Remote::new(url), &Reference::branch("main")).unwrap_err();
        assert!(matches!(error, FetchError::BadUrl { .. }), "{error:?}");
    }
}

#[test]
fn errors_of_missing_paths_name_the_path() {
    let fixture = Fixture::with(&[("deploy/a.yaml", "a: 1\n")]);
    let commit = fixture.fetch().commit;
    let fail = |path: &str| {
        let error = fixture.cache.tree(&commit, path).unwrap_err();
        assert!(matches!(error, TreeError::PathMissing { .. }), "{error:?}");
        error.to_string().replace(&commit, "COMMIT")
    };
    assert_snapshot!(fail("./deplyo"), @"path ./deplyo is not in commit COMMIT");
    assert_snapshot!(fail("deploy/a.yaml"), @"path deploy/a.yaml is not in commit COMMIT: it is a file, not a directory");
    assert_snapshot!(fail("../etc"), @"path ../etc is not in commit COMMIT");
    for path in ["", ".", "./", "/", "./deploy", "deploy/", "/deploy/../deploy"] {
        let tree = fixture.cache.tree(&commit, path).unwrap();
        assert!(["", "deploy"].contains(&tree.path()), "{path:?} is {:?}", tree.path());
        assert_eq!(tree.read("deploy/a.yaml").unwrap(), b"a: 1\n", "{path:?}");
    }
}

#[test]
fn the_hash_of_a_directory_ignores_changes_in_others() {
    let fixture = Fixture::with(&[("deploy/a.yaml", "a: 1\n"), ("README.md", "x\n")]);
    let before = fixture.tree("deploy").hash();
    fixture.write("README.md", "y\n");
    fixture.commit();
    assert_eq!(fixture.tree("deploy").hash(), before);
    fixture.write("deploy/b.yaml", "b: 1\n");
    fixture.commit();
    let after = fixture.tree("deploy").hash();
    assert_ne!(after, before);
    fixture.write(".sourceignore", "/deploy/b.yaml\n");
    fixture.commit();
    assert_ne!(fixture.tree("deploy").hash(), after, "patterns above count as well");
}

#[test]
fn symlinks_are_followed_only_within_the_repository() {
    let fixture = Fixture::with(&[("common/a.yaml", "a: 1\n")]);
    fixture.link("deploy/a.yaml", "../common/a.yaml");
    fixture.link("deploy/more", "../common");
    fixture.link("deploy/twice.yaml", "a.yaml");
    fixture.link("deploy/out.yaml", "../../secret.yaml");
    fixture.link("deploy/root.yaml", "/etc/passwd");
    fixture.link("deploy/lost.yaml", "nowhere.yaml");
    fixture.link("deploy/me.yaml", "me.yaml");
    fixture.link("alias", "deploy");
    fixture.commit();
    let tree = fixture.tree("deploy");
    for file in ["deploy/a.yaml", "deploy/more/a.yaml", "deploy/twice.yaml", "alias/twice.yaml"] {
        assert_eq!(tree.read(file).unwrap(), b"a: 1\n", "{file}");
    }
    let fail = |file: &str| tree.read(file).unwrap_err().to_string();
    assert_snapshot!(fail("deploy/out.yaml"), @"deploy/out.yaml is a symlink to ../../secret.yaml, which is outside of the repository");
    assert_snapshot!(fail("deploy/root.yaml"), @"deploy/root.yaml is a symlink to /etc/passwd, which is outside of the repository");
    assert_snapshot!(fail("deploy/lost.yaml"), @"deploy/lost.yaml is a symlink to nowhere.yaml, which does not exist");
    assert_snapshot!(fail("deploy/me.yaml"), @"deploy/me.yaml is a symlink to me.yaml, which leads through too many symlinks");
    assert_eq!(fixture.tree("alias").path(), "deploy");
}

#[test]
fn tags_are_resolved_to_commits_and_ranges_to_the_highest_tag() {
    if !has_git() {
        return;
    }
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let mut commits = Vec::new();
    for (index, tag) in ["v1.0.0", "v1.2.0", "v1.10.0", "v2.0.0-rc.1", "nightly"].iter().enumerate()
    {
        fixture.write("a.yaml", &format!("a: {index}{index}\n"));
        let time = at(i64::try_from(index).unwrap());
        commits.push(commit_all(&fixture.origin(), tag, &author(), time).unwrap());
        let annotate: &[&str] = if index % 2 == 0 { &["-a", "-m", "x"] } else { &[] };
        git(&fixture.origin(), &[&["tag"], annotate, &[tag]].concat());
    }
    git(&fixture.origin(), &["pack-refs", "--all"]);
    let find = |reference: Reference| fixture.cache.fetch(&fixture.remote(), &reference).unwrap();
    let tag = |it: &str| Reference { tag: Some(it.to_owned()), ..Reference::default() };
    let semver = |it: &str| Reference { semver: Some(it.to_owned()), ..Reference::default() };
    assert_eq!(find(tag("v1.0.0")).label, format!("v1.0.0@sha1:{}", commits[0]));
    assert_eq!(find(semver("1.x")).label, format!("v1.10.0@sha1:{}", commits[2]));
    assert_eq!(find(semver(">=1.0.0 <1.10.0")).commit, commits[1]);
    assert_eq!(find(semver(">=1.0.0-0")).commit, commits[3]);
    // Versions that differ only in build metadata are equal, so the tag with the later commit is
    // used.
    git(&fixture.origin(), &["tag", "v3.0.0+b", "v1.0.0"]);
    git(&fixture.origin(), &["tag", "v3.0.0+a", "v2.0.0-rc.1"]);
    assert_eq!(find(semver(">=3.0.0")).label, format!("v3.0.0+a@sha1:{}", commits[3]));
    git(&fixture.origin(), &["tag", "2024.12.10", "v1.0.0"]);
    git(&fixture.origin(), &["tag", "2025.02.03", "v1.2.0"]);
    assert_eq!(find(semver(">=2024.0.0")).label, format!("2025.02.03@sha1:{}", commits[1]));
    git(&fixture.origin(), &["gc", "-q"]);
    assert_eq!(find(tag("nightly")).commit, commits[4], "packed references and objects are read");
    assert!(fixture.cache.tree(&commits[0], "").is_ok());
}

#[test]
fn submodules_are_not_followed() {
    if !has_git() {
        return;
    }
    let other = Fixture::with(&[("b.yaml", "b: 1\n")]);
    let fixture = Fixture::with(&[("deploy/a.yaml", "a: 1\n")]);
    let url = other.origin().display().to_string();
    git(&fixture.origin(), &["submodule", "add", "-q", &url, "deploy/other"]);
    git(&fixture.origin(), &["commit", "-qm", "submodule"]);
    assert!(fixture.tree("deploy").read("deploy/other/b.yaml").is_err());
    let commit = fixture.fetch().commit;
    let error = fixture.cache.tree(&commit, "deploy/other").unwrap_err();
    assert_snapshot!(error.to_string().replace(&commit, "COMMIT"), @"path deploy/other is not in commit COMMIT: it is a submodule, and spec.recurseSubmodules is not set");
}

#[test]
fn git_accepts_the_repository_and_reports_no_changes() {
    if !has_git() {
        return;
    }
    let place = tempfile::tempdir().unwrap();
    let files = [
        ("manifests/a.yaml", "a: 1\n"),
        ("scripts/apply.sh", "#!/bin/sh\n"),
        (".gitignore", "*.log\n"),
    ];
    let commit = init_with(place.path(), &files, "kogge init\n\nwhy\n", &author(), at(0)).unwrap();
    let see = |arguments: &[&str]| git(place.path(), arguments);
    assert_eq!(see(&["rev-parse", "main"]), commit);
    assert_eq!(see(&["symbolic-ref", "HEAD"]), "refs/heads/main");
    assert_eq!(see(&["status", "--porcelain"]), "");
    see(&["fsck", "--strict"]);
    assert_eq!(
        see(&["log", "-1", "--format=%an <%ae> %at %s"]),
        "A Author <a@example.com> 1700000000 kogge init"
    );
    assert!(see(&["ls-files", "-s", "scripts/apply.sh"]).starts_with("100755"));
    // A user continues with git, and then kogge commits again.
    fs::write(place.path().join("manifests/b.yaml"), "b: 1\n").unwrap();
    fs::write(place.path().join("x.log"), "noise\n").unwrap();
    see(&["add", "-A"]);
    see(&["commit", "-qm", "by git"]);
    fs::remove_file(place.path().join("manifests/a.yaml")).unwrap();
    let commit = commit_all(place.path(), "less", &author(), at(2)).unwrap();
    assert_eq!(see(&["rev-parse", "HEAD"]), commit);
    assert_eq!(see(&["status", "--porcelain"]), "");
    assert_eq!(
        see(&["ls-tree", "-r", "--name-only", "HEAD"]),
        ".gitignore\nmanifests/b.yaml\nscripts/apply.sh"
    );
    let again = commit_all(place.path(), "nothing", &author(), at(3)).unwrap();
    assert_eq!(again, commit, "there is no new commit without a change");
}

#[test]
fn an_existing_repository_is_not_initialised_again() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    assert!(init_with(&fixture.origin(), &[], "again", &author(), at(1)).is_err());
}

#[test]
fn an_unreadable_store_is_replaced_without_deleting_other_files() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let cache = fixture.place.path().join("cache");
    fs::remove_file(cache.join("1.git/HEAD")).unwrap();
    fs::write(cache.join("thesis.txt"), "x").unwrap();
    let again = Repository::open_or_init(&cache).unwrap();
    let found = again.fetch(&fixture.remote(), &Reference::branch("main")).unwrap();
    assert!(again.tree(&found.commit, "").is_ok());
    assert!(cache.join("thesis.txt").exists());
}

#[test]
fn a_reopened_store_has_its_commits() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let commit = fixture.fetch().commit;
    let again = Repository::open_or_init(&fixture.place.path().join("cache")).unwrap();
    assert!(again.tree(&commit, "").is_ok(), "without a fetch");
}
