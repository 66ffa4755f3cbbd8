//! Test repositories. They are created without git, but some tests change them with git.

pub mod http;
pub mod proxy;
pub mod render;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use jiff::Timestamp;
use kogge_git::{
    Author, Quota, Reference, Remote, Repository, Revision, Tree, commit_all, init_with,
};
use tempfile::TempDir;

/// A repository and a cache of it.
pub struct Fixture {
    pub place: TempDir,
    pub cache: Repository,
}

impl Fixture {
    /// Creates a repository with one commit of `files` on the branch main.
    pub fn with(files: &[(&str, &str)]) -> Self {
        let place = tempfile::tempdir().unwrap();
        init_with(&place.path().join("origin"), files, "first", &author(), at(0)).unwrap();
        Self::in_place(place)
    }

    pub fn in_place(place: TempDir) -> Self {
        let cache = Repository::open_or_init(&place.path().join("cache")).unwrap();
        Self { place, cache }
    }

    pub fn origin(&self) -> PathBuf {
        self.place.path().join("origin")
    }

    pub fn remote(&self) -> Remote {
        Remote::new(self.origin().display().to_string())
    }

    pub fn write(&self, path: &str, content: &str) {
        let path = self.origin().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    pub fn link(&self, path: &str, target: &str) {
        let path = self.origin().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(target, path).unwrap();
    }

    pub fn commit(&self) -> String {
        commit_all(&self.origin(), "more", &author(), at(1)).unwrap()
    }

    pub fn fetch(&self) -> Revision {
        self.cache.fetch(&self.remote(), &Reference::branch("main")).unwrap()
    }

    /// The directory `path` in the latest commit of the branch main.
    pub fn tree(&self, path: &str) -> Tree {
        self.cache.tree(&self.fetch().commit, path).unwrap()
    }
}

/// A quota without any space.
#[derive(Debug)]
pub struct Full;

impl Quota for Full {
    fn charge(&self, _: u64) -> Result<(), String> {
        Err("no space".to_owned())
    }
}

pub fn author() -> Author {
    Author { name: "A Author".to_owned(), email: "a@example.com".to_owned() }
}

pub fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_700_000_000 + second).unwrap()
}

/// Whether git is installed. Otherwise the test counts as skipped.
pub fn has_git() -> bool {
    kogge_testkit::programs::has_one_of(&["git"])
}

/// Runs git in `dir` without the configuration of the current user.
#[track_caller]
pub fn git(dir: &Path, arguments: &[&str]) -> String {
    let output = Command::new("git")
        .args([
            "-c",
            "user.name=G",
            "-c",
            "user.email=g@example.com",
            "-c",
            "protocol.file.allow=always",
        ])
        .args(arguments)
        .current_dir(dir)
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_NOSYSTEM", "1")
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "git {arguments:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
