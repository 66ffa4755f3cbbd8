//! The watched fleet and its faults: `kogge up --demo=shop`, and a fourth cluster with an agent.

use std::{fs, process::Command};

use kogge_testkit::{Api, Fleet, Process, SOON, Setup, Wire, agent, ports};

use super::{
    files,
    server::{Prometheus, Targets, lint},
};
use crate::pulled::Member;

/// A pod that discovery finds.
const EXPORTER: &str = "
apiVersion: v1
kind: Pod
metadata:
  name: exporter
  namespace: shop
  annotations: {prometheus.io/scrape: 'true', prometheus.io/port: '9100'}
spec: {containers: [{name: exporter, image: exporter}]}
";

/// A ConfigMap that no cluster but member2 may have.
const PINNED: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: pinned, namespace: default}
spec:
  resourceSelectors: [{apiVersion: v1, kind: ConfigMap, name: pinned}]
  placement: {clusterAffinity: {clusterNames: [member2]}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: pinned, namespace: default}
";

const AUDIT: &str = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n";

pub struct Scraped {
    hub: Api,
    running: Fleet,
    /// The settings of the hub that replaces the fleet.
    broken: Option<Setup>,
    /// The addresses of the hub's API and metrics, and of the agent's metrics.
    api: String,
    metrics: String,
    status: String,
    /// From the hub to member2 and member3.
    to_members: [Wire; 2],
    /// From the agent to the hub.
    pub to_hub: Wire,
    /// From Prometheus to the agent.
    pub to_agent: Wire,
    _edge: (Process, Member),
}

fn free_address() -> String {
    format!("127.0.0.1:{}", ports::free().expect("a port"))
}

fn endpoint(hub: &Api, cluster: &str) -> String {
    hub.get(format!("cluster {cluster} -o jsonpath={{.spec.apiEndpoint}}"))
}

fn config_map(name: &str, rest: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: faults}}, {rest}}}\n"
    )
}

impl Scraped {
    pub fn or_skip() -> Option<Self> {
        let metrics = free_address();
        let status = free_address();
        let running = Fleet::or_skip(&["--demo=shop", "--metrics-address", &metrics])?;
        let hub = running.hub.clone();
        let dir = running.dir();
        let api = hub.kubectl("config view --minify -o jsonpath={..server}").ok();
        let api = api.trim_start_matches("https://").to_owned();
        let to_hub = Wire::to(&api);
        let to_agent = Wire::to(&status);

        let member = Member::start(dir, "edge");
        let join = hub.kogge(format!("token create edge --hub https://{}", to_hub.address)).ok();
        let line = format!("{join} --gossip-address=127.0.0.1:0 --status-address={status}");
        let args: Vec<_> = line.split_whitespace().skip(1).map(str::to_owned).collect();
        let mut agent = agent(&dir.join("agent"), &member.api.kubeconfig, &args);
        let to_members = ["member2", "member3"].map(|it| running.wire(it));
        agent.wait_log("gossip started", SOON);
        let edge = (agent, member);
        Some(Self {
            hub,
            running,
            broken: None,
            api,
            metrics,
            status,
            to_members,
            to_hub,
            to_agent,
            _edge: edge,
        })
    }

    /// Starts a Prometheus that scrapes the hub, the agent, and a pod on member1.
    pub fn watch(&self) -> Prometheus {
        let dir = self.running.dir();
        let member = self.hub.member("member1");
        member.apply(EXPORTER);
        let guide = files::read("docs/operations/monitoring.md");
        let account = guide.split("```").find_map(|it| it.strip_prefix("yaml"));
        self.hub.apply(account.expect("the guide has the account"));
        member.shows("auth can-i list pods --as=system:serviceaccount:scraping:prometheus", "yes");
        member.shows("get pod exporter -n shop", "Running");
        let token = self.hub.kubectl("create token prometheus -n scraping").ok();
        fs::write(dir.join("token"), token).expect("written");
        fs::copy(self.running.data().join("hub/pki/ca.crt"), dir.join("ca.crt")).expect("copied");
        let agent = &self.to_agent.address;
        Prometheus::start(dir, &Targets { api: &self.api, metrics: &self.metrics, agent })
    }

    pub fn lint_metrics(&self) {
        lint(&self.metrics, self.running.dir());
        lint(&self.status, self.running.dir());
    }

    pub fn pin_an_object_to_member2(&self) {
        self.hub.apply(PINNED);
        self.hub.member("member2").shows("get configmaps -n default", "pinned");
    }

    /// Cuts member2 or member3 off. The hub declares it dead after two seconds.
    pub fn lose_member(&self, number: usize) {
        self.hub.annotate(format!("cluster member{number}"), "kogge.dev/dead-after=2s");
        self.to_members[number - 2].cut();
    }

    /// Applies objects that cannot be placed, applied, fetched or built.
    pub fn apply_faulty_objects(&self) {
        let member = self.hub.member("member1");
        member.create("namespace faults");
        member.apply(config_map("taken", "") + &config_map("frozen", "immutable: true"));
        self.hub.create("namespace faults");
        self.hub.apply(include_str!("faults.yaml"));
    }

    pub fn list_a_member_in_two_federations(&self) {
        let url = endpoint(&self.hub, "member1");
        let federation = |name| {
            format!(
                "---\napiVersion: federation.k8s.io/v1beta1\nkind: Federation\n\
                 metadata: {{name: {name}}}\nmembers: [{{name: member1, url: '{url}'}}]\n"
            )
        };
        self.hub.apply(["first", "second"].map(federation).concat());
    }

    /// Changes an object on member1 again each time that its agent has restored it.
    pub fn fight_the_agent(&self) {
        let member = self.hub.member("member1");
        for _ in 0..7 {
            member.shows("get service web -n my-project", "web");
            member.delete("service web -n my-project --wait=false");
        }
    }

    /// Removes most objects from `edge` by a change of their policy.
    pub fn empty_a_cluster(&self) {
        let policy = |cluster| {
            format!(
                "apiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\n\
                 metadata: {{name: many, namespace: many}}\nspec:\n  \
                 resourceSelectors: [{{apiVersion: v1, kind: ConfigMap}}]\n  \
                 placement: {{clusterAffinity: {{clusterNames: [{cluster}]}}}}\n"
            )
        };
        let maps: Vec<_> = (0..40).map(|it| config_map(&format!("map-{it}"), "")).collect();
        self.hub.create("namespace many");
        self.hub
            .kubectl_with("create", &(policy("edge") + &maps.concat().replace("faults", "many")))
            .ok();
        self.hub.shows("get rb map-39-configmap -n many", "True True");
        self.hub.apply(policy("member1"));
    }

    /// Runs `during` while member3 refuses the hub's token, and has the marks that a recovery leaves.
    pub fn with_estranged_member3(&self, during: impl FnOnce()) {
        let secret = "secret cluster-member3 -n kogge-system";
        let good = self.hub.get(format!("{secret} -o jsonpath={{.data.token}}"));
        let set = |token: &str, mark: &str| {
            let patch = format!(r#"{{"data":{{"token":"{token}"}}}}"#);
            self.hub.patch(secret, &patch);
            self.hub.kubectl(format!("annotate cluster member3 kogge.dev/adopted{mark}")).ok();
            self.hub.kubectl(format!("annotate cluster member3 kogge.dev/ahead-of-hub{mark}")).ok();
        };
        set("YmFk", "=now");
        during();
        set(&good, "-");
        self.hub.shows("get cluster member3", "Push True");
    }

    pub fn create_a_workload_without_a_policy(&self) {
        self.hub.delete("clusterpropagationpolicy everywhere");
        self.hub.kubectl("create deployment forgotten -n faults --image=nginx").ok();
    }

    pub fn kill_the_hub(&mut self) {
        self.running.process.kill().expect("killed");
    }

    /// Starts the hub without its store. It has an audit log, and an issuer that does not answer.
    pub fn start_a_broken_hub(&mut self) {
        let data = self.running.data();
        fs::remove_dir_all(data.join("hub/store")).expect("removed");
        fs::write(data.join("audit.yaml"), AUDIT).expect("written");
        let issuer = format!("--oidc-issuer-url=https://{}", self.to_hub.address);
        let mut setup =
            Setup::new(&["--metrics-address", &self.metrics, &issuer, "--oidc-client-id=kogge"]);
        setup.args.push(format!("--audit-policy-file={}", data.join("audit.yaml").display()));
        setup.args.push(format!("--audit-log-path={}", data.join("audit.log").display()));
        // Without the trap, the limit of `fill_the_disk` would kill the hub.
        let setup = self.broken.insert(setup.with_data(&data).after_shell("trap '' XFSZ"));
        self.running.process = setup.spawn("hub");
        self.running.process.wait_log("RECOVERING", SOON);
    }

    /// Limits the size of the hub's files, so that its writes fail.
    pub fn fill_the_disk(&self) {
        let pid = format!("--pid={}", self.running.process.pid());
        let status = Command::new("prlimit").args([&pid, "--fsize=1"]).status();
        assert!(status.expect("prlimit runs").success());
        assert!(!self.hub.kubectl("create namespace refused").is_success);
    }
}
