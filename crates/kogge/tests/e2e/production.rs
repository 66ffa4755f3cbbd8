//! docs/guide/production.md, run in its order, with simulated clusters and servers on loopback.
//!
//! The test saves each `yaml` block under the name in its first line, and runs each `sh` block.
//! It starts the hub in place of systemd, and the agents in place of Helm. A script that prints an
//! ID token stands in for kubelogin.

use std::{env, fs, os::unix::fs::PermissionsExt as _, path::Path, process::Command};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_engine::recovery::{self, Recovering};
use kogge_testkit::{
    Api, Hub, Printed, Process, agent, git, kubectl,
    programs::{has_one_of, kogge_path},
    s3::{self, Moto},
};
use serde_json::json;

use crate::{
    flux::notify::server::Server,
    people::issuer::{Issuer, Key},
    pulled::{Member, now},
    support::path,
};

const PAGE: &str = include_str!("../../../../docs/guide/production.md");
const ISSUER: &str = "https://login.example.com";
const ON_FAILURE: &str =
    "[ $? = 0 ] || kubectl get kustomizations,helmreleases,stagedrollouts -A >&2";
const IMAGE: &str = "get deploy web -n shop -o jsonpath={.spec.template.spec.containers[0].image}";

/// The reader's terminal, in the clone of the repository.
struct Reader<'a> {
    home: &'a Path,
    hub: &'a Api,
    /// The page with the test's addresses, and with shorter times.
    page: String,
}

impl Reader<'_> {
    fn clone_repository(&self) {
        fs::create_dir(self.home.join("clone")).unwrap();
        self.run(
            "git config --global user.name Ada && git config --global user.email ada@example.com
             git init --bare --initial-branch=main ~/fleet && git clone ~/fleet .",
        );
    }

    /// Follows a numbered section, and returns the agents that it has installed.
    fn follow(&self, section: u8) -> Vec<Process> {
        let (_, rest) = self.page.split_once(&format!("\n## {section}. ")).unwrap();
        let text = rest.split("\n## ").next().unwrap();
        let mut agents = Vec::new();
        // The judge on real nodes runs the block with Helm.
        let blocks = text.split("```").skip(1).step_by(2);
        for block in blocks.filter(|it| !it.starts_with("sh\nhelm install ")) {
            assert!(!block.contains("example"), "the test lacks a server for {block}");
            if let Some(file) = block.strip_prefix("yaml\n# ") {
                let (name, content) = file.split_once('\n').unwrap();
                let target = self.home.join("clone").join(name);
                fs::create_dir_all(target.parent().unwrap()).unwrap();
                fs::write(target, content).unwrap();
            } else {
                let printed = self.run(block.strip_prefix("sh\n").unwrap());
                let installs = printed.lines().filter(|line| line.starts_with("helm install "));
                agents.extend(installs.map(|line| self.install_agent(line)));
            }
        }
        agents
    }

    fn run(&self, script: &str) -> String {
        let own = [self.home.to_owned(), kogge_path().parent().unwrap().to_owned()];
        let tools = kubectl::path_with_helm();
        let programs = env::join_paths(own.into_iter().chain(env::split_paths(&tools))).unwrap();
        let mut shell = Command::new("sh");
        // With `&&`, only the last command of a line could fail the script.
        let script = format!("trap '{ON_FAILURE}' EXIT\n{}", script.replace(" && ", "\n"));
        shell.args(["-ec", &script]).current_dir(self.home.join("clone"));
        shell.env_clear().env("HOME", self.home).env("PATH", programs);
        Printed::of(shell.env("KUBECONFIG", &self.hub.kubeconfig)).ok()
    }

    /// Starts an agent with the values of a printed `helm install`.
    fn install_agent(&self, line: &str) -> Process {
        let value = |key: &str| line.split(' ').find_map(|word| word.strip_prefix(key)).unwrap();
        let name = value("cluster.name=");
        let args = [
            "agent".to_owned(),
            "--gossip-address=127.0.0.1:0".to_owned(),
            "--status-address=none".to_owned(),
            format!("--name={name}"),
            format!("--hub={}", value("hub=")),
            format!("--token={}", value("token=")),
        ];
        agent(&self.home.join(name), &self.home.join(format!("{name}.kubeconfig")), &args)
    }

    /// Makes `kubectl oidc-login` print the token of a member of `group`.
    fn sign_in(&self, issuer: &Issuer, key: &Key, group: &str) {
        let claims = issuer.claims(&json!({"email": "ada@example.com", "groups": [group]}));
        let credential = json!({"apiVersion": "client.authentication.k8s.io/v1beta1",
            "kind": "ExecCredential", "status": {"token": key.sign("RS256", &claims)}});
        let plugin = self.home.join("kubectl-oidc_login");
        fs::write(&plugin, format!("#!/bin/sh\necho '{credential}'\n")).unwrap();
        fs::set_permissions(plugin, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn may(&self, action: &str) -> bool {
        let ask = format!("kubectl --kubeconfig ~/team.kubeconfig auth can-i {action} || true");
        let answer = self.run(&ask);
        assert!(answer.starts_with("yes") || answer.starts_with("no"), "{action}: {answer}");
        answer.starts_with("yes")
    }

    fn push_change(&self, file: &str, old: &str, new: &str) {
        let file = self.home.join("clone").join(file);
        fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
        self.run("git commit -am Change && git push origin HEAD:main");
    }
}

fn replaced(text: &str, replacements: &[(&str, &str)]) -> String {
    replacements.iter().fold(text.to_owned(), |text, (old, new)| {
        assert!(text.contains(old), "the page lacks {old}");
        text.replace(old, new)
    })
}

/// Starts a hub with the page's flags, but on free ports of loopback.
fn hub_or_skip(home: &Path, issuer: &Issuer, git_host: &git::Server) -> Option<Hub> {
    let (_, rest) = PAGE.split_once("ARGS=\"").unwrap();
    let public = "--port 6443 --gossip-port 7946 --bind-address 0.0.0.0 --name hub.example.com";
    let flags = replaced(
        rest.split('"').next().unwrap(),
        &[(public, "--gossip-port 0"), (ISSUER, &issuer.url), ("10.0.0.5:9464", "127.0.0.1:0")],
    );
    let ca = home.join("issuer.crt");
    fs::write(&ca, issuer.authority.certificate_pem()).unwrap();
    let address = git_host.url.replace("http://localhost", "127.0.0.1");
    let args: Vec<_> = flags
        .split_whitespace()
        .chain(["--oidc-ca-file", path(&ca), "--open-addresses", &address])
        .collect();
    Hub::or_skip(&args)
}

fn check_backups(hub: &Api, store: &Moto) {
    hub.shows("get schedule nightly -n kogge-system -o jsonpath={.status.phase}", "Enabled");
    let files = store.keys("fleet-backups");
    for name in ["first", "first.staging", "first.prod-eu"] {
        let phase = format!("backup {name} -n kogge-system -o jsonpath={{.status.phase}}");
        assert_eq!(hub.get(phase), "Completed");
        assert!(files.iter().any(|file| file.contains(&format!("/{name}/"))), "{files:?}");
    }
}

fn check_bad_release(reader: &Reader<'_>, chat: &Server, staging: &Api) {
    assert!(chat.requests("POST").is_empty(), "the setup itself has caused an alert");
    reader.push_change("fleet/shop.yaml", "timeout: 10m", "timeout: 2s");
    reader.hub.shows("get stagedrollout shop -n shop -o jsonpath={.spec.stages[0].timeout}", "2s");
    reader.push_change("apps/shop/values.yaml", "nginx:1.29", "nginx:sim-crash");
    reader.push_change("apps/shop/Chart.yaml", "1.0.0", "1.0.1");
    chat.wait("POST", "revision 4");
    reader.run("kubectl wait stagedrollout/shop -n shop --for=condition=RolledBack --timeout=2m");
    assert_eq!(staging.kubectl(IMAGE).ok(), "nginx:1.29");

    reader.push_change("apps/shop/templates/web.yaml", "namespace: shop", "namespace: default");
    reader.push_change("apps/shop/Chart.yaml", "1.0.1", "1.0.2");
    chat.wait("POST", "system:serviceaccount:shop:helm");
    staging.lacks("deploy web -n default");
}

/// The admin kubeconfig needs rights on the clusters for the list of changes.
fn check_recovery(hub: &mut Hub) {
    hub.stop();
    let mark = Recovering { since: now(), why: "the hub was restored".into(), epoch: 0 };
    recovery::mark(&hub.data().join("hub"), &mark).unwrap();
    hub.restart();
    for cluster in ["staging", "prod-eu"] {
        hub.api.shows(["get", "cluster", cluster], "HubRecovering");
    }
    hub.api.kogge("identity recovered --dry-run").ok();
    hub.api.kogge("identity recovered").ok();
}

#[test]
fn a_fleet_is_set_up_for_production_as_the_guide_shows() {
    if !has_one_of(&["git"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path();
    let Some(key) = Key::rsa_or_skip(home) else { return };
    let mut issuer = Issuer::bind();
    issuer.serve(&key);
    let login = format!("Basic {}", STANDARD.encode("git:read-only"));
    let git_host = git::Server::start(home.to_owned(), Some(&login));
    let Some(mut hub) = hub_or_skip(home, &issuer, &git_host) else { return };
    let Some(store) = Moto::start_or_skip() else { return };
    store.create_bucket("fleet-backups");
    fs::write(home.join("aws.ini"), s3::CREDENTIALS).unwrap();
    let chat = Server::start(|_| (200, "text/plain", "ok".into()));
    let staging = Member::start(home, "staging");
    let production = Member::start(home, "prod-eu");
    let page = replaced(
        PAGE,
        &[
            ("https://hub.example.com:6443", &hub.api.url()),
            ("https://github.com/example", &git_host.url),
            (ISSUER, &issuer.url),
            ("s3://fleet-backups", &format!("s3://fleet-backups --s3-url {}", store.url())),
            ("$SLACK_URL", &chat.url),
            ("$GIT_TOKEN", "read-only"),
            ("interval: 1m", "interval: 1s"),
            ("soak: 5m", "soak: 1s"),
            ("--timeout=5m", "--timeout=1m"),
            ("--timeout=20m", "--timeout=1m"),
        ],
    );
    let reader = Reader { home, hub: &hub.api, page };
    reader.clone_repository();
    reader.sign_in(&issuer, &key, "shop");

    let _agents: Vec<_> = (3..=8).flat_map(|section| reader.follow(section)).collect();

    for cluster in [&staging, &production] {
        assert_eq!(cluster.api.kubectl(IMAGE).ok(), "nginx:1.29");
    }
    let logs = reader.run("kubectl --kubeconfig ~/team.kubeconfig logs deploy/web.prod-eu -n shop");
    assert!(logs.contains("nginx:1.29"), "{logs}");
    assert!(!reader.may("patch deployments -n shop"));
    reader.sign_in(&issuer, &key, "platform");
    assert!(reader.may("'*' '*'"));
    check_backups(&hub.api, &store);
    check_bad_release(&reader, &chat, &staging.api);
    let migration = "job migrate -n shop -o jsonpath={.spec.template.spec.containers[0].image}";
    assert_eq!(production.api.get(migration), "nginx:1.29");
    assert_eq!(production.api.get("deploy web -n shop -o jsonpath={.metadata.generation}"), "1");
    check_recovery(&mut hub);
}
