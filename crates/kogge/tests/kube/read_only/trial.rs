//! A hub with two real read-only clusters, which log each request.

use std::{collections::BTreeSet, fs, path::Path};

use kogge_client::kubeconfig_files::{Access, Loaded};
use kogge_model::{
    object::items,
    yaml::{Reading, objects},
};
use kogge_rig::Repository;
use kogge_testkit::{
    Api, Hub, Process, SOON, agent,
    kube::{self, AuditLog, Audited, Cluster, Options},
    manifests::{NAMESPACE, deployment},
};
use serde_json::{Value, json};

use crate::{
    install::{Shell, read_only::template},
    pulled::POLICY,
    scenarios::helm::instances::policy,
    support::path,
};

const ACCOUNTS: &str = "system:serviceaccount:kogge-system:";

const AGENT: [&str; 3] = [
    "--gossip-address=127.0.0.1:0",
    "--identity-secret=kogge-system/kogge-agent-identity",
    "--lease=kogge-system/kogge-agent",
];

pub struct Trial {
    pub hub: Hub,
    pub pushed: Member,
    pub pulled: Member,
    agent: Process,
    shell: Shell,
}

pub struct Member {
    pub name: &'static str,
    pub api: Api,
    /// kogge's account.
    pub user: String,
    /// The manifests with its roles.
    printed: String,
    _nodes: Process,
    _cluster: Cluster,
    log: AuditLog,
}

fn settings(name: &str, from: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: shop}}, data: {{from: {from}}}}}\n"
    )
}

impl Trial {
    pub fn or_skip() -> Option<Self> {
        let binary = kube::or_skip()?;
        let shell = Shell::or_skip()?;
        let hub = Hub::or_skip(&[])?;
        let [mut pushed, mut pulled] = ["pushed", "pulled"].map(|it| Member::start(&binary, it));

        let join = format!(
            "join pushed --read-only --cluster-kubeconfig {}",
            path(&pushed.api.kubeconfig)
        );
        pushed.printed = hub.api.kogge(format!("{join} --dry-run")).ok();
        pushed.api.lacks("namespace kogge-system");
        hub.api.kogge(join).ok();
        let account = objects(&pushed.printed, Reading::Helm).unwrap().remove(1).value;
        pushed.user = format!("{ACCOUNTS}{}", kogge_model::object::name(&account));

        pulled.printed = shell.ok(&template("readOnly=true -s templates/rbac.yaml"));
        pulled.api.create("namespace kogge-system");
        pulled.api.kubectl_with("apply", &pulled.printed).ok();
        pulled.user = format!("{ACCOUNTS}kogge-agent");
        let token = pulled.api.kubectl("create token kogge-agent -n kogge-system").ok();
        let admin = Access::read(&Loaded::file(&pulled.api.kubeconfig).unwrap(), None).unwrap();
        let config =
            kogge_client::kubeconfig::single("a", &admin.hub, &json!({"token": token.trim()}));
        fs::write(hub.dir().join("agent.yaml"), config.to_string()).unwrap();
        let agent = start_agent(&hub, &hub.token(&["pulled", "--read-only"]));
        let trial = Self { hub, pushed, pulled, agent, shell };
        trial.await_mode("ClusterReadOnly");
        Some(trial)
    }

    pub fn members(&self) -> [&Member; 2] {
        [&self.pushed, &self.pulled]
    }

    fn await_mode(&self, reason: &str) {
        for Member { name, .. } in self.members() {
            let field =
                |kind, field| format!(r#"{{.status.conditions[?(@.type=="{kind}")].{field}}}"#);
            let path = format!(
                "{},{},{{.spec.access}}",
                field("Ready", "status"),
                field("ReadOnly", "reason")
            );
            self.hub.api.shows(
                format!("get cluster {name} -o jsonpath={path}"),
                &format!("True,{reason},ReadOnly"),
            );
        }
    }

    /// Gives the hub templates, an add-on and an autoscaler for all clusters.
    pub fn deploy(&self) -> Repository {
        let hub = &self.hub.api;
        let add_on = settings("add-on", "git") + &settings("settings", "git");
        let repository = Repository::with(&[("all.yaml", add_on)]);
        hub.apply(POLICY);
        hub.apply(NAMESPACE.to_owned() + &deployment("web", 3) + &deployment("taken", 2));
        hub.annotate("deployment taken -n shop", "work.karmada.io/conflict-resolution=overwrite");
        hub.apply(
            policy("Kustomization", "add-on", "")
                + &repository.source("kogge-system", "add-on", "1h"),
        );
        hub.apply(
            "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization,
              metadata: {name: add-on, namespace: kogge-system},
              spec: {interval: 1h, prune: true, sourceRef: {kind: GitRepository, name: add-on}}}",
        );
        hub.apply(
            "{apiVersion: autoscaling/v1beta2, kind: ClusterAutoscaler, metadata: {name: nodes},
              spec: {minAvailable: 3, maxAvailable: 5, scaleDownUnneededTime: 1s}}",
        );
        hub.shows("get gitrepository add-on -n kogge-system", "True");
        repository
    }

    /// Installs a chart on both clusters with a value that the hub's HelmRelease lacks.
    pub fn install_chart(&self) -> Repository {
        let optional =
            format!("{{{{ if .Values.more }}}}\n{}{{{{ end }}}}", settings("more", "helm"));
        let repository = Repository::with(&[
            ("chart/Chart.yaml", "{apiVersion: v2, name: app, version: 1.0.0}".to_owned()),
            ("chart/templates/all.yaml", settings("app", "helm") + &optional),
        ]);
        let chart = repository.path().join("chart");
        for Member { api, .. } in self.members() {
            let [chart, kubeconfig] = [&chart, &api.kubeconfig].map(|it| path(it));
            let flags = format!("-n shop --set more=true --kubeconfig {kubeconfig}");
            self.shell.ok(&format!("helm install app {chart} {flags}"));
        }
        let hub = &self.hub.api;
        hub.apply(
            policy("HelmRelease", "app", "") + &repository.source("kogge-system", "app", "1h"),
        );
        hub.apply(
            "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease,
              metadata: {name: app, namespace: kogge-system},
              spec: {interval: 1h, releaseName: app, targetNamespace: shop, storageNamespace: shop,
                chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, name: app}}}}}",
        );
        hub.shows("get gitrepository app -n kogge-system", "True");
        repository
    }

    pub fn restart(&mut self) {
        self.hub.restart();
        self.restart_agent(&["agent", "--read-only"]);
        self.await_mode("ClusterReadOnly");
    }

    fn restart_agent(&mut self, args: &[&str]) {
        self.agent.terminate().unwrap();
        self.await_agents_end();
        self.agent =
            start_agent(&self.hub, &args.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>());
    }

    pub fn await_agents_end(&mut self) {
        let ended = self.agent.wait_exit(SOON).unwrap().expect("the agent ends");
        assert!(ended.success(), "{}", self.agent.log_tail(20));
    }

    /// Gives kogge all rights on both clusters. Returns the output of the join.
    pub fn allow_writes(&mut self) -> String {
        let join = format!(
            "join pushed --allow-writes --cluster-kubeconfig {}",
            path(&self.pushed.api.kubeconfig)
        );
        let printed = self.hub.api.kogge(join).ok();
        self.pushed.user = format!("{ACCOUNTS}kogge");
        let roles = self.shell.ok(&template("readOnly=false -s templates/rbac.yaml"));
        self.pulled.api.kubectl_with("apply", roles).ok();
        // A node provider would create the CRD of NodeGroups.
        self.restart_agent(&["agent", "--node-provider=program", "--node-program=/bin/true"]);
        self.await_mode("ClusterNotAccepted");
        printed
    }
}

fn start_agent(hub: &Hub, args: &[String]) -> Process {
    let dir = hub.dir().join("agent");
    // The wait must not find the line of the last start.
    let _ = fs::remove_file(dir.with_extension("log"));
    let args = [args, &AGENT.map(str::to_owned)].concat();
    let mut running = agent(&dir, &hub.dir().join("agent.yaml"), &args);
    running.wait_log("pulled is a member of the fleet", SOON);
    running
}

impl Member {
    /// Another tool runs some objects that the hub has too.
    fn start(binary: &Path, name: &'static str) -> Self {
        let mut options = Options::named(name).with_scheduler();
        options.apiserver.push("--service-account-max-token-expiration=1h".to_owned());
        let log = AuditLog::enable(&mut options);
        let cluster = Cluster::start(binary, &options).unwrap();
        let api = cluster.api();
        let running = [
            NAMESPACE,
            &deployment("web", 1),
            &deployment("taken", 1),
            &settings("settings", "hand"),
        ];
        api.apply(running.concat());
        let nodes = cluster.sim_nodes(&["--nodes=2"]);
        Self {
            name,
            api,
            user: String::new(),
            printed: String::new(),
            _nodes: nodes,
            _cluster: cluster,
            log,
        }
    }

    /// Returns the requests of all accounts in kogge's namespace.
    pub fn requests(&self) -> Vec<Audited> {
        self.log.requests().into_iter().filter(|it| it.user.starts_with(ACCOUNTS)).collect()
    }

    #[track_caller]
    pub fn check_named_writes(&self) {
        assert_eq!(self.other_writes(), [], "{}", self.name);
    }

    /// Returns kogge's refused writes, and those that a read-only cluster does not allow by name.
    pub fn other_writes(&self) -> Vec<Audited> {
        let is_named = |it: &Audited| match (it.resource.as_str(), self.name) {
            // `kogge doctor --agent` also asks for the account's name.
            ("selfsubjectaccessreviews", _) | ("selfsubjectreviews", "pulled") => true,
            ("serviceaccounts/token", "pushed") => it.user == format!("{ACCOUNTS}{}", it.name),
            ("leases", "pulled") => it.name == "kogge-agent" && it.verb != "delete",
            ("secrets", "pulled") => it.name == "kogge-agent-identity" && it.verb == "patch",
            _ => false,
        };
        let requests = self.requests();
        assert!(
            requests.iter().any(|it| it.resource == "pods" && it.verb == "watch"),
            "the log is kogge's"
        );
        requests
            .into_iter()
            .filter(|it| it.is_write() && (it.code == 403 || !is_named(it)))
            .collect()
    }

    /// Returns the rights that kogge's account has beyond those of every account.
    pub fn rights(&self) -> BTreeSet<String> {
        let of = |user: &str| {
            let review = json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview",
                "spec": {"namespace": "kogge-system"}});
            // `kubectl auth can-i --list` prints this review as a table.
            let answer = self
                .api
                .kubectl_with(&format!("create --validate=false -o json --as={user}"), review);
            let answer: Value = serde_json::from_str(&answer.ok()).unwrap();
            let rules =
                ["/status/resourceRules", "/status/nonResourceRules"].map(|it| items(&answer, it));
            rules.concat()
        };
        let mut rules = of(&self.user);
        for common in of(&format!("{ACCOUNTS}default")) {
            rules.remove(rules.iter().position(|it| *it == common).expect("each account has it"));
        }
        rules.iter().map(describe).collect()
    }

    pub fn printed_rights(&self) -> BTreeSet<String> {
        let all = objects(&self.printed, Reading::Helm).unwrap();
        all.iter().flat_map(|it| items(&it.value, "/rules")).map(describe).collect()
    }
}

fn describe(rule: &Value) -> String {
    let fields = ["verbs", "apiGroups", "resources", "resourceNames", "nonResourceURLs"];
    fields.map(|it| rule[it].to_string()).join(" ")
}
