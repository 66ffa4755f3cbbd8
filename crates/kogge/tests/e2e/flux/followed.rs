//! A hub that follows a local repository. Each Kustomization has the directory of its name.

use std::{fs, path::PathBuf};

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{Process, process::Leash};

use crate::common::{Kubectl, SOON, kogge, up};

pub struct Followed {
    pub hub: Kubectl,
    pub process: Process,
    repository: PathBuf,
    _dir: tempfile::TempDir,
}

pub type Files<'a> = &'a [(String, String)];

pub fn file(path: &str, content: &str) -> (String, String) {
    (path.to_owned(), content.to_owned())
}

pub fn config_map(name: &str, value: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata: {{a: {value}}}\n"
    )
}

/// `more` has further lines of the spec. The interval is so long that only changes start attempts.
pub fn kustomization(name: &str, more: &[&str]) -> String {
    format!(
        "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: {name}, namespace: default}}\nspec:\n  interval: 1h\n  prune: true\n  \
         path: ./{name}\n  sourceRef: {{kind: GitRepository, name: repo}}\n  {}\n",
        more.join("\n  ")
    )
}

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

impl Followed {
    /// A hub without clusters. Its log has a line for each render. `None` without kubectl.
    pub fn by_hub(files: Files<'_>) -> Option<Self> {
        Self::start(files, |data| {
            let mut command = kogge();
            command.args(["hub", "--default-service-account=", "--port", "0", "--data-dir"]);
            command.arg(&data).env("RUST_LOG", "info,kogge_git::render=debug");
            let log = data.with_extension("log");
            let mut hub = Process::spawn("hub", command, &log, Leash::Watchdog).expect("it starts");
            hub.wait_log("kogge join", SOON);
            hub
        })
    }

    pub fn by_fleet(files: Files<'_>) -> Option<Self> {
        Self::start(files, |data| up(&data))
    }

    fn start(files: Files<'_>, start: impl FnOnce(PathBuf) -> Process) -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let (data, repository) = (dir.path().join("data"), dir.path().join("repository"));
        let hub = Kubectl::or_skip(data.join("kubeconfig"))?;
        let files: Vec<(&str, &str)> = files.iter().map(|it| (&*it.0, &*it.1)).collect();
        init_with(&repository, &files, "first", &author(), Timestamp::UNIX_EPOCH).expect("made");
        let process = start(data);
        let source = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
             metadata: {{name: repo, namespace: default}}\n\
             spec: {{url: 'file://{}', interval: 1h, ref: {{branch: main}}}}\n",
            repository.display()
        );
        hub.send("apply", &source);
        Some(Self { hub, process, repository, _dir: dir })
    }

    /// Returns the id of the commit.
    pub fn commit_unfetched(&self, files: Files<'_>) -> String {
        for (path, content) in files {
            fs::write(self.repository.join(path), content).expect("written");
        }
        let id = commit_all(&self.repository, "next", &author(), Timestamp::UNIX_EPOCH);
        id.expect("committed")
    }

    /// Commits files and requests a fetch. Returns the id of the commit.
    pub fn commit(&self, files: Files<'_>) -> String {
        let id = self.commit_unfetched(files);
        let request = format!("reconcile.fluxcd.io/requestedAt={id}");
        self.hub.ok(&["annotate", "--overwrite", "gitrepository", "repo", &request]);
        id
    }

    /// Waits until `Status Reason: message` of a Kustomization's condition contains `text`.
    #[track_caller]
    pub fn reports(&self, name: &str, condition: &str, text: &str) {
        let field = |it| format!("{{.status.conditions[?(@.type==\"{condition}\")].{it}}}");
        let path =
            format!("jsonpath={} {}: {}", field("status"), field("reason"), field("message"));
        self.hub.wait(&["get", "kustomization", name, "-o", &path], text);
    }

    #[track_caller]
    pub fn get(&self, objects: &str, path: &str) -> String {
        self.hub.line(&format!("get {objects} -o jsonpath={{{path}}}")).ok()
    }
}
