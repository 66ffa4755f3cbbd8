//! A hub and agents that log at debug level, and secrets that a member refuses.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use kogge_testkit::{Api, Hub, Process, SOON, Setup, wait_until};

use super::{
    Shown,
    commands::{all_failed, fails},
    marked,
};
use crate::pulled::Member;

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

/// A hub with its most detailed logs, and an audit log.
pub struct Audited {
    pub hub: Hub,
    dir: PathBuf,
}

impl Audited {
    /// `None` without kubectl, which also builds kustomizations for the hub.
    pub fn or_skip(dir: &Path, open_ports: [u16; 2]) -> Option<Self> {
        let policy = dir.join("policy.yaml");
        fs::write(&policy, AUDIT).expect("written");
        let mut setup = Setup::or_skip(&["-vv"])?;
        setup.args.extend(open_ports.map(|it| format!("--open-addresses=127.0.0.1:{it}")));
        setup.args.push(format!("--audit-policy-file={}", policy.display()));
        setup.args.push(format!("--audit-log-path={}", dir.join("audit.log").display()));
        Some(Self { hub: setup.hub(), dir: dir.to_owned() })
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
        let api = &self.hub.api;
        let mut command =
            if program == "kogge" { api.kogge_command() } else { api.kubectl_command() };
        command.args(args.split(' '));
        command
    }

    /// Creates or changes objects without an annotation that repeats them.
    pub fn apply(&self, objects: &str) {
        apply(&self.hub.api, objects);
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
        let kubeconfig = &member.api.kubeconfig;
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
            let mut agent = kogge_testkit::agent(&self.dir.join(name), kubeconfig, &args(token));
            let ended = agent.wait_exit(SOON).expect("waited").expect("the agent ends");
            let log = agent.log();
            assert!(!ended.success() && log.contains(expected), "{name}: {log}");
            shown.push(Shown::new(name, log));
        };
        fail("agent-wrong", &wrong.display().to_string(), "token");
        let mut agent = kogge_testkit::agent(&self.dir.join("agent"), kubeconfig, &args(&token));
        agent.wait_log("is a member of the fleet", SOON);
        fail("agent-used", &token, "already used");
        (agent, shown)
    }

    /// Joins with kubeconfigs that have wrong credentials.
    pub fn joins(&self, member: &Member) -> Vec<Shown> {
        let config = fs::read_to_string(&member.api.kubeconfig).expect("a kubeconfig");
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
            member.api.shows(["get", "secret", "drift", "-n", namespace], "drift");
        }
        for (namespace, name, theirs, ours) in DISPUTED {
            apply(&member.api, &secret(namespace, name, theirs));
            self.apply(&secret(namespace, name, ours));
        }
        let changed = self.dir.join("changed.json");
        fs::write(&changed, marked(r#"{"stringData": {"a": "changed-MARK"}}"#)).expect("written");
        let patch = ["patch", "secret", "drift", "-n", "keep", "--patch-file"];
        member.api.kubectl([&patch[..], &[changed.to_str().expect("text")]].concat()).ok();
        self.hub.api.shows("get events -n keep", "DriftHealed");
        for (namespace, name, ..) in DISPUTED {
            wait_until(SOON, &format!("{name} fails on the member"), || {
                let why = self.hub.api.why(&format!("secret/{name}"), namespace);
                (why.contains("conflict") || why.contains("immutable")).then_some(())
            });
        }
    }
}

fn apply(api: &Api, objects: &str) {
    api.kubectl_with("apply --server-side --force-conflicts", objects).ok();
}

/// The values of some fields of all Secrets: tokens that kogge made itself.
pub fn tokens(hub: &Api) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for field in ["token", "token-secret"] {
        let template = format!(
            "{{{{range .items}}}}{{{{with .data}}}}{{{{with index . \"{field}\"}}}}\
             {{{{. | base64decode}}}}{{{{\"\\n\"}}}}{{{{end}}}}{{{{end}}}}{{{{end}}}}"
        );
        let values =
            hub.kubectl(["get", "secrets", "-A", "-o", &format!("go-template={template}")]).ok();
        found.extend(values.lines().filter(|it| !it.is_empty()).map(str::to_owned));
    }
    found
}
