//! A local Git repository that a hub follows. It needs no `git`.

use std::{fs, path::Path};

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::TempDir;

/// A repository with the branch `main`, in a temporary directory.
pub struct Repository(TempDir);

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

impl Repository {
    /// Creates a repository whose first commit has these paths with these contents.
    pub fn with(files: &[(impl AsRef<str>, impl AsRef<str>)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let files: Vec<_> =
            files.iter().map(|(path, text)| (path.as_ref(), text.as_ref())).collect();
        init_with(dir.path(), &files, "first", &author(), Timestamp::UNIX_EPOCH).unwrap();
        Self(dir)
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    pub fn url(&self) -> String {
        format!("file://{}", self.path().display())
    }

    /// Returns the manifest of a GitRepository for it.
    pub fn source(&self, namespace: &str, name: &str, interval: &str) -> String {
        format!(
            "---\napiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
             metadata: {{name: {name}, namespace: {namespace}}}\n\
             spec: {{url: '{}', interval: {interval}, ref: {{branch: main}}}}\n",
            self.url()
        )
    }

    /// Like [`Self::commit`], on the branch `next`. All later commits go there too.
    pub fn propose(&self, files: &[(impl AsRef<str>, impl AsRef<str>)]) -> String {
        self.copy_branch("main", "next");
        fs::write(self.path().join(".git/HEAD"), "ref: refs/heads/next\n").unwrap();
        self.commit(files)
    }

    /// Moves `main` to the commit of `next`.
    pub fn merge(&self) {
        self.copy_branch("next", "main");
    }

    fn copy_branch(&self, from: &str, to: &str) {
        let git = self.path().join(".git");
        fs::copy(git.join("refs/heads").join(from), git.join("copy")).unwrap();
        fs::rename(git.join("copy"), git.join("refs/heads").join(to)).unwrap();
    }

    /// Writes and removes files in one commit, and returns its id. An empty text removes a file.
    pub fn commit(&self, files: &[(impl AsRef<str>, impl AsRef<str>)]) -> String {
        for (path, text) in files {
            let path = self.path().join(path.as_ref());
            if text.as_ref().is_empty() && path.exists() {
                fs::remove_file(path).unwrap();
            } else {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, text.as_ref()).unwrap();
            }
        }
        commit_all(self.path(), "next", &author(), Timestamp::UNIX_EPOCH).unwrap()
    }
}
