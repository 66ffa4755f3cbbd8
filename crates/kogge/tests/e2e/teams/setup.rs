//! A fleet that follows the production guide, a team's chart, and a terminal for each person.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{
    Api, Hub, Printed, git, kubectl,
    programs::{has_one_of, kogge_path},
};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    flux::notify::server::Server,
    people::issuer::{Issuer, Key},
    pulled::Member,
    support::path,
};

pub const PAGE: &str = include_str!("../../../../../docs/guide/tenants.md");
const PRODUCTION: &str = include_str!("../../../../../docs/guide/production.md");
const ON_FAILURE: &str =
    "[ $? = 0 ] || kubectl get kustomizations,helmreleases,stagedrollouts -n ledger >&2";

/// The chart has a migration, and a PVC. With the tag `stuck`, the migration crashes.
const OBJECTS: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: ledger}
data: {tag: "{{ .Values.tag }}"}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ledger}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      containers: [{name: ledger, image: "ledger:{{ .Values.tag }}"}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: ledger}}]
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: migrate, image: "ledger:{{ .Values.tag | replace "sim-" "" | replace "stuck" "sim-crash" }}"}]
{{- if eq .Values.tag "stuck" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: steps
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-weight: "-1"}
{{- end }}
"#;

/// The shell of one person, in a clone.
pub struct Terminal {
    home: PathBuf,
    clone: PathBuf,
    kubeconfig: PathBuf,
    git_url: String,
    chat_url: String,
}

impl Terminal {
    /// Saves the files and runs the commands of a section. Returns their output.
    pub fn follow(&self, title: &str) -> String {
        let (_, rest) = PAGE.split_once(&format!("\n## {title}\n")).unwrap();
        let section = rest.split("\n## ").next().unwrap();
        let section = section.replace("https://github.com/example", &self.git_url);
        let mut printed = String::new();
        for block in section.split("```").skip(1).step_by(2) {
            if let Some(file) = block.strip_prefix("yaml\n# ") {
                let (name, content) = file.split_once('\n').unwrap();
                self.save(name, content);
            } else {
                let script = block.strip_prefix("sh\n").unwrap();
                let script = script.replace("--timeout=20m", "--timeout=2m");
                printed += &self.run(&script.replace("git add fleet", SHORTER_TIMES));
            }
        }
        printed
    }

    pub fn save(&self, name: &str, content: &str) {
        let target = self.clone.join(name);
        fs::create_dir_all(target.parent().unwrap()).unwrap();
        fs::write(target, content).unwrap();
    }

    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        let tools = kubectl::path_with_helm();
        let own = [kogge_path().parent().unwrap().to_owned()];
        let programs = env::join_paths(own.into_iter().chain(env::split_paths(&tools))).unwrap();
        // With `&&`, only the last command of a line could fail the script.
        let script = format!("trap '{ON_FAILURE}' EXIT\n{}", script.replace(" && ", "\n"));
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).current_dir(&self.clone).env_clear();
        shell.env("HOME", &self.home).env("PATH", programs).env("KUBECONFIG", &self.kubeconfig);
        shell.envs([("GIT_TOKEN", "read-only"), ("SLACK_URL", &self.chat_url), ("PR", "7")]);
        Printed::of(&mut shell).ok()
    }
}

/// Replaces the guide's `git add fleet`.
const SHORTER_TIMES: &str =
    "sed -i.old -e 's/interval: 1m/interval: 1s/' -e 's/soak: 5m/soak: 1s/' fleet/teams/ledger.yaml
     rm fleet/teams/*.old && git add fleet";

pub struct Story {
    pub admin: Terminal,
    pub developer: Terminal,
    pub ci: Terminal,
    /// The hub, for a developer who has signed in with SSO.
    pub team: Api,
    pub hub: Hub,
    pub staging: Member,
    pub production: Member,
    pub chat: Server,
    _servers: (Issuer, git::Server),
    dir: TempDir,
}

impl Story {
    pub fn start_or_skip() -> Option<Self> {
        let dir = has_one_of(&["git"]).then(|| tempfile::tempdir().unwrap())?;
        let home = dir.path();
        let key = Key::rsa_or_skip(home)?;
        let mut issuer = Issuer::bind();
        issuer.serve(&key);
        let login = format!("Basic {}", STANDARD.encode("git:read-only"));
        let git_host = git::Server::start(home.to_owned(), Some(&login));
        let chat = Server::start(|_| (200, "text/plain", "ok".into()));
        let hub = hub_or_skip(home, &issuer, &[&git_host.url, &chat.url])?;
        let terminal = |clone: &str, kubeconfig: PathBuf| Terminal {
            home: home.to_owned(),
            clone: home.join(clone),
            kubeconfig,
            git_url: git_host.url.clone(),
            chat_url: chat.url.clone(),
        };
        let admin = terminal("admin", hub.api.kubeconfig.clone());
        let developer = terminal("developer", home.join("team.kubeconfig"));
        let ci = terminal("developer", home.join("ci.kubeconfig"));
        clone(&admin, "fleet");
        clone(&developer, "ledger");
        let staging = Member::start(home, "staging");
        let production = Member::start(home, "prod-eu");
        set_up_fleet(&admin);
        let claims = issuer.claims(&json!({"email": "ada@example.com", "groups": ["ledger"]}));
        let token = key.sign("RS256", &claims);
        admin.run(&format!(
            "echo {token} | kogge kubeconfig --token-file - --output ~/team.kubeconfig"
        ));
        developer.save("chart/templates/all.yaml", OBJECTS);
        save_version(&developer, "1");
        let team = hub.api.with_kubeconfig(&developer.kubeconfig);
        let servers = (issuer, git_host);
        Some(Self {
            admin,
            developer,
            ci,
            team,
            hub,
            staging,
            production,
            chat,
            _servers: servers,
            dir,
        })
    }

    pub fn home(&self) -> &Path {
        self.dir.path()
    }

    /// Pushes a new version of the chart, whose image has this tag.
    pub fn release(&self, tag: &str, reference: &str) {
        save_version(&self.developer, tag);
        self.developer
            .run(&format!("git commit -am 'Release {tag}' && git push origin HEAD:{reference}"));
    }

    /// Changes the time that staging has, in the fleet's repository.
    pub fn set_timeout(&self, time: &str) {
        let file = self.admin.clone.join("fleet/teams/ledger.yaml");
        let text = fs::read_to_string(&file).unwrap();
        let (start, rest) = text.split_once("timeout: ").unwrap();
        let (_, end) = rest.split_once(',').unwrap();
        fs::write(file, format!("{start}timeout: {time},{end}")).unwrap();
        self.admin.run("git commit -am Timeout && git push origin HEAD:main");
        let timeout = "get stagedrollout ledger -n ledger -o jsonpath={.spec.stages[0].timeout}";
        self.hub.api.shows(timeout, time);
    }
}

fn save_version(developer: &Terminal, tag: &str) {
    let chart = format!("{{apiVersion: v2, name: ledger, version: 1.0.0-v{tag}}}");
    developer.save("chart/Chart.yaml", &chart);
    developer.save("chart/values.yaml", &format!("tag: '{tag}'"));
}

fn clone(terminal: &Terminal, repository: &str) {
    fs::create_dir(&terminal.clone).unwrap();
    terminal.run(&format!(
        "git config --global user.name Ada && git config --global user.email ada@example.com
         git init --bare --initial-branch=main ~/{repository} && git clone ~/{repository} ."
    ));
}

/// `servers` are the URLs on loopback that the team may use.
fn hub_or_skip(home: &Path, issuer: &Issuer, servers: &[&str]) -> Option<Hub> {
    let ca = home.join("issuer.crt");
    fs::write(&ca, issuer.authority.certificate_pem()).unwrap();
    let address = |url: &&str| url.replace("http://", "").replace("localhost", "127.0.0.1");
    let open = servers.iter().map(address).collect::<Vec<_>>().join(",");
    let flags = "--gossip-port 0 --oidc-client-id fleet --oidc-username-claim email \
                 --oidc-groups-claim groups --oidc-groups-prefix sso:";
    let own =
        ["--oidc-issuer-url", &issuer.url, "--oidc-ca-file", path(&ca), "--open-addresses", &open];
    Hub::or_skip(&flags.split_whitespace().chain(own).collect::<Vec<_>>())
}

/// Joins the clusters, and makes the hub follow `fleet/` with the production guide's file.
fn set_up_fleet(admin: &Terminal) {
    let (_, rest) = PRODUCTION.split_once("# fleet/sync.yaml\n").unwrap();
    let sync =
        rest.split("```").next().unwrap().replace("https://github.com/example", &admin.git_url);
    admin.save("fleet/sync.yaml", &sync.replace("interval: 1m", "interval: 1s"));
    admin.run(
        "kogge join staging --cluster-kubeconfig ~/staging.kubeconfig --labels env=staging
         kogge join prod-eu --cluster-kubeconfig ~/prod-eu.kubeconfig --labels env=production
         git add fleet && git commit -m Fleet && git push origin HEAD:main
         kubectl create secret generic git -n kogge-system --from-literal=username=git --from-literal=password=$GIT_TOKEN
         kubectl apply -f fleet/sync.yaml",
    );
}
