//! A hub that follows a local repository. Each Kustomization has the directory of its name.

use kogge_rig::{Repository, Rig};
use kogge_testkit::{Api, Hub, Setup};

pub struct Followed {
    pub hub: Api,
    repository: Repository,
    running: Running,
}

enum Running {
    Rig(Box<Rig>),
    Process(Box<Hub>),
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

impl Followed {
    /// A hub without clusters, on the rig.
    pub fn by_hub(files: Files<'_>) -> Self {
        Self::on_rig(files, 0)
    }

    pub fn by_fleet(files: Files<'_>) -> Self {
        Self::on_rig(files, 3)
    }

    /// The process of a hub without clusters. Its log has a line for each render.
    pub fn by_process(files: Files<'_>) -> Self {
        let setup = Setup::new(&["--default-service-account="]);
        let hub = setup.env("RUST_LOG", "info,kogge_git::render=debug").hub();
        Self::start(files, hub.api.clone(), Running::Process(Box::new(hub)))
    }

    fn on_rig(files: Files<'_>, members: usize) -> Self {
        let rig = Rig::up(members);
        if members == 0 {
            rig.hub().delete("clusterpropagationpolicy everywhere");
        }
        Self::start(files, rig.hub(), Running::Rig(Box::new(rig)))
    }

    fn start(files: Files<'_>, hub: Api, running: Running) -> Self {
        let repository = Repository::with(files);
        hub.apply(repository.source("default", "repo", "1h"));
        Self { hub, repository, running }
    }

    /// The log of a hub from `by_process`.
    pub fn log(&self) -> String {
        let Running::Process(hub) = &self.running else { panic!("the rig has no log") };
        hub.process.log()
    }

    pub fn rig(&self) -> &Rig {
        let Running::Rig(rig) = &self.running else { panic!("a process has no virtual time") };
        rig
    }

    /// Returns the id of the commit.
    pub fn commit_unfetched(&self, files: Files<'_>) -> String {
        self.repository.commit(files)
    }

    /// Commits files and requests a fetch. Returns the id of the commit.
    pub fn commit(&self, files: Files<'_>) -> String {
        let id = self.commit_unfetched(files);
        let request = format!("reconcile.fluxcd.io/requestedAt={id}");
        self.hub.annotate("gitrepository repo", request);
        id
    }

    /// Waits until `Status Reason: message` of a Kustomization's condition contains `text`.
    #[track_caller]
    pub fn reports(&self, name: &str, condition: &str, text: &str) {
        let field = |it| format!("{{.status.conditions[?(@.type==\"{condition}\")].{it}}}");
        let path =
            format!("jsonpath={} {}: {}", field("status"), field("reason"), field("message"));
        self.hub.shows(["get", "kustomization", name, "-o", &path], text);
    }

    #[track_caller]
    pub fn get(&self, objects: &str, path: &str) -> String {
        self.hub.get(format!("{objects} -o jsonpath={{{path}}}"))
    }
}
