//! A hub and agents that log at debug level, and secrets that a member refuses.

use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use kogge_testkit::{Process, kubectl, process::Leash, wait_until};

use super::{
    Shown,
    commands::{all_failed, fails},
    marked,
};
use crate::{
    common::{Kubectl, SOON, kogge},
    pulled::{self, Member},
};

/// Secrets of the namespace `keep` stay as the cluster has them, those of `take` are overwritten.
const POLICIES: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: keep}
---
apiVersion: v1
kind: Namespace
metadata: {name: take}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all, namespace: keep}
spec: {resourceSelectors: [{apiVersion: v1, kind: Secret}], placement: {}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all, namespace: take}
spec:
  resourceSelectors: [{apiVersion: v1, kind: Secret}]
  conflictResolution: Overwrite
  placement: {}
";

/// An audit policy that logs requests for Secrets with their bodies.
const AUDIT: &str = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [\
    {level: RequestResponse, resources: [{group: '', resources: [secrets]}]}, {level: Metadata}]}";

/// A Secret of the hub, and one of the same name that the cluster has already.
const DISPUTED: [(&str, &str, &str, &str); 3] = [
    ("keep", "conflict", "stringData: {a: theirs-MARK}", "stringData: {a: ours-MARK}"),
    (
        "take",
        "immutable",
        "immutable: true\nstringData: {a: theirs-immutable-MARK}",
        "stringData: {a: ours-immutable-MARK}",
    ),
    (
        "take",
        "type",
        "type: example.com/a\nstringData: {a: theirs-type-MARK}",
        "type: example.com/b\nstringData: {a: ours-type-MARK}",
    ),
];

pub struct Hub {
    pub kubectl: Kubectl,
    pub process: Process,
    dir: PathBuf,
}

impl Hub {
    /// `None` without kubectl, which also builds kustomizations for the hub.
    pub fn or_skip(dir: &Path, open_ports: [u16; 2]) -> Option<Self> {
        let data = dir.join("hub-data");
        let kubectl = Kubectl::or_skip(data.join("kubeconfig"))?;
        let path = env::var_os("PATH").unwrap_or_default();
        let tools = kubectl.binary.parent().expect("a folder").to_owned();
        let path = env::join_paths([tools].into_iter().chain(env::split_paths(&path)));
        let mut command = kogge();
        command.args(["hub", "-vv", "--port", "0", "--data-dir"]).arg(&data);
        command.args(open_ports.map(|it| format!("--open-addresses=127.0.0.1:{it}")));
        command.env("PATH", path.expect("folders"));
        let policy = dir.join("policy.yaml");
        fs::write(&policy, AUDIT).expect("written");
        command.arg("--audit-policy-file").arg(policy);
        command.arg("--audit-log-path").arg(dir.join("audit.log"));
        let log = dir.join("hub.log");
        let mut process = Process::spawn("hub", command, &log, Leash::Watchdog).expect("it starts");
        process.wait_log("kogge token create", SOON);
        Some(Self { kubectl, process, dir: dir.to_owned() })
    }

    /// The audit log, which has an entry for each request.
    pub fn audit_log(&self) -> String {
        let log = fs::read_to_string(self.dir.join("audit.log")).expect("a log");
        assert!(log.contains("/secrets/fixed"), "the audit log has no request for a Secret");
        log
    }

    /// `kubectl ...` or `kogge ...` against this hub.
    pub fn command(&self, args: &str) -> Command {
        let (program, args) = args.split_once(' ').expect("a program and its arguments");
        let kubeconfig = &self.kubectl.kubeconfig;
        let mut command = if program == "kogge" {
            let mut command = kogge();
            command.env("KUBECONFIG", kubeconfig);
            command
        } else {
            kubectl::command(&self.kubectl.binary, kubeconfig)
        };
        command.args(args.split(' '));
        command
    }

    /// Creates or changes objects without an annotation that repeats them.
    pub fn apply(&self, objects: &str) {
        apply(&self.kubectl, &self.dir, objects);
    }

    /// A new token in a file, and the address of the hub.
    fn token(&self, name: &str) -> (String, String) {
        let output = self.command("kogge token create").output().expect("kogge runs");
        let printed = String::from_utf8(output.stdout).expect("text");
        let value = |flag: &str| {
            let mut args = printed.split_whitespace().skip_while(|it| *it != flag);
            args.nth(1).unwrap_or_else(|| panic!("no {flag} in {printed}")).to_owned()
        };
        let token = if printed.contains("--token-file") {
            fs::read_to_string(value("--token-file")).expect("a token")
        } else {
            value("--token")
        };
        let file = self.dir.join(name);
        fs::write(&file, token).expect("written");
        (value("--hub"), file.display().to_string())
    }

    /// Starts an agent beside a member, and another one with the same token, which is used by then.
    pub fn agents(&self, member: &Member) -> (Process, Vec<Shown>) {
        let (hub, token) = self.token("token");
        let kubeconfig = &member.kubectl.kubeconfig;
        let args = |token: &str| -> Vec<String> {
            ["agent", "-vv", "--hub", &hub, "--token-file", token].map(str::to_owned).into()
        };
        let wrong = self.dir.join("wrong-token");
        let text = fs::read_to_string(&token).expect("written");
        let (id, rest) = text.split_once('.').expect("an id");
        let pin = rest.rsplit('.').next().expect("a pin");
        fs::write(&wrong, marked(&format!("{id}.wrong-token-MARK.{pin}"))).expect("written");
        let mut shown = Vec::new();
        let mut fail = |name: &str, token: &str, expected: &str| {
            let mut agent = pulled::agent(&self.dir.join(name), kubeconfig, &args(token));
            let ended = agent.wait_exit(SOON).expect("waited").expect("the agent ends");
            let log = agent.log();
            assert!(!ended.success() && log.contains(expected), "{name}: {log}");
            shown.push(Shown::new(name, log));
        };
        fail("agent-wrong", &wrong.display().to_string(), "token");
        let mut agent = pulled::agent(&self.dir.join("agent"), kubeconfig, &args(&token));
        agent.wait_log("is a member of the fleet", SOON);
        fail("agent-used", &token, "already used");
        (agent, shown)
    }

    /// Joins with kubeconfigs that have wrong credentials.
    pub fn joins(&self, member: &Member) -> Vec<Shown> {
        let config = fs::read_to_string(&member.kubectl.kubeconfig).expect("a kubeconfig");
        let mut config: serde_json::Value = serde_json::from_str(&config).expect("JSON");
        config["users"][0]["user"] = serde_json::json!({"token": marked("join-token-MARK")});
        let token = config.to_string();
        let broken = format!("users: [{{user: {{token: {}", marked("join-broken-MARK"));
        config["clusters"][0]["cluster"]["certificate-authority-data"] =
            marked("join-authority-MARK").into();
        let authority = config.to_string();
        let failing = [("token", token), ("broken", broken), ("authority", authority)];
        let joined = failing.map(|(name, config)| {
            let file = self.dir.join("join.yaml");
            fs::write(&file, config).expect("written");
            let mut command = self.command(&format!("kogge join -vv {name} --cluster-kubeconfig"));
            command.arg(&file);
            fails(command, "error: ")
        });
        all_failed(joined.into())
    }

    /// Secrets that are in conflict on the member, refused by it, and changed there.
    pub fn disputes(&self, member: &Member) {
        self.apply(POLICIES);
        let secret = |namespace: &str, name: &str, more: &str| {
            let head = format!("metadata: {{name: {name}, namespace: {namespace}}}");
            marked(&format!("apiVersion: v1\nkind: Secret\n{head}\n{more}\n"))
        };
        for namespace in ["keep", "take"] {
            self.apply(&secret(namespace, "drift", "stringData: {a: drift-MARK}"));
            member.kubectl.wait(&["get", "secret", "drift", "-n", namespace], "drift");
        }
        for (namespace, name, theirs, ours) in DISPUTED {
            apply(&member.kubectl, &self.dir, &secret(namespace, name, theirs));
            self.apply(&secret(namespace, name, ours));
        }
        let changed = self.dir.join("changed.json");
        fs::write(&changed, marked(r#"{"stringData": {"a": "changed-MARK"}}"#)).expect("written");
        let patch = ["patch", "secret", "drift", "-n", "keep", "--patch-file"];
        member.kubectl.ok(&[&patch[..], &[changed.to_str().expect("text")]].concat());
        self.kubectl.wait(&["get", "events", "-n", "keep"], "DriftHealed");
        for (namespace, name, ..) in DISPUTED {
            wait_until(SOON, &format!("{name} fails on the member"), || {
                let why = self.kubectl.why(&format!("secret/{name}"), namespace);
                (why.contains("conflict") || why.contains("immutable")).then_some(())
            });
        }
    }
}

/// The address of a member's API.
pub fn url(member: &Member) -> String {
    let config = fs::read_to_string(&member.kubectl.kubeconfig).expect("a kubeconfig");
    let config: serde_json::Value = serde_json::from_str(&config).expect("JSON");
    config["clusters"][0]["cluster"]["server"].as_str().expect("an address").to_owned()
}

fn apply(kubectl: &Kubectl, dir: &Path, objects: &str) {
    let path = dir.join("objects.yaml");
    fs::write(&path, objects).expect("written");
    let path = path.to_str().expect("text");
    kubectl.ok(&["apply", "--server-side", "--force-conflicts", "-f", path]);
}

/// The values of some fields of all Secrets: tokens that kogge made itself.
pub fn tokens(hub: &Kubectl) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for field in ["token", "token-secret"] {
        let template = format!(
            "{{{{range .items}}}}{{{{with .data}}}}{{{{with index . \"{field}\"}}}}\
             {{{{. | base64decode}}}}{{{{\"\\n\"}}}}{{{{end}}}}{{{{end}}}}{{{{end}}}}"
        );
        let values = hub.ok(&["get", "secrets", "-A", "-o", &format!("go-template={template}")]);
        found.extend(values.lines().filter(|it| !it.is_empty()).map(str::to_owned));
    }
    found
}
