//! The life of a hub and an agent on one cluster, step by step.

use std::{collections::BTreeSet, fs};

use kogge_apiserver::pki::Authority;
use kogge_model::object::text;
use kogge_testkit::{Api, SOON, wait_until};
use serde_json::{Value, json};

use super::{
    Shell,
    pod::{Pod, status_of},
};

pub use super::pod::Node;

const FIXTURE: &str = "$ROOT/crates/kogge/tests/kube/install/first-release";
const HUB: &str = "kogge-hub \"$(kogge chart hub)\" -n kogge";
const AGENT: &str = "kogge-agent \"$(kogge chart agent)\" -n kogge-system";

pub struct Scenario<'a> {
    pub shell: &'a Shell,
    pub node: &'a Node<'a>,
    /// kubectl for the hub.
    pub fleet: Api,
}

impl Scenario<'_> {
    /// Installs the hub over the data of the first release.
    pub fn install_hub(&self) -> Pod {
        for namespace in ["kogge", "kogge-system"] {
            self.shell.ok(&format!(
                "kubectl create namespace {namespace}
                 kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=restricted"
            ));
        }
        let notes = self.shell.ok(&format!("helm install {HUB} --set 'names={{127.0.0.1}}'"));
        let volume = self.node.volume("kogge-hub");
        self.shell.ok(&format!(
            "tar -xzf {FIXTURE}/data.tar.gz served.json
             tar -xzf {FIXTURE}/data.tar.gz -C {} data",
            volume.display()
        ));
        let hub = self.run_hub();
        // The notes have the commands that fetch these files.
        for line in notes.lines().filter_map(|it| it.split_once(" -- ")) {
            let (command, file) = line.1.trim_end_matches(')').split_once(" > ").unwrap();
            let content = hub.exec(&command.split(' ').collect::<Vec<_>>());
            fs::write(self.shell.home().join(file), content).unwrap();
        }
        self.assert_first_objects();
        hub
    }

    /// Runs the line of `kogge token create`. The policy of the first release then fills the cluster.
    pub fn install_agent(&self) -> Pod {
        let line = self.kogge("token create eu-1 --helm");
        assert_eq!(line.lines().count(), 1, "{line}");
        let secret = line.rsplit('.').nth(1).unwrap();
        let notes = self.shell.ok(&line);
        let pods = self.shell.ok("kubectl get deployments,pods -n kogge-system -o yaml");
        assert!(!(notes + &pods).contains(secret), "only the Secret has the token");
        let agent = self.run_agent();
        for object in
            ["deployment/web", "service/web", "secret/db", "rolebinding/editor", "cart/first"]
        {
            self.cluster().shows(["get", object, "-n", "shop", "-o=name"], "/");
        }
        wait_until(SOON, "both pods exist", || {
            (self.workload().lines().count() == 3).then_some(())
        });
        self.fleet.shows("get pods -n shop", ".eu-1");
        self.shell.ok("kubectl create clusterrolebinding fleet-admins \
                       --clusterrole=cluster-admin --group=kogge:cluster-admins");
        self.fleet.shows("get --raw /clusters/eu-1/api/v1/namespaces/shop/secrets", "db");
        self.assert_agent_works("installed");
        agent
    }

    /// Replaces the agent's pod, with its files, after the token is gone.
    pub fn reschedule_agent(&self, agent: Pod) -> Pod {
        let secret = ["get", "secret", "kogge-agent-identity", "-n", "kogge-system"];
        self.cluster().shows(secret, "kogge-agent-identity");
        agent.stop();
        self.fleet.kubectl("delete secrets -n kogge-system --all").ok();
        let agent = self.run_agent();
        self.assert_agent_works("rescheduled");
        agent
    }

    /// The hub gets a second certificate and webhooks. The agent gets a volume and a new token.
    pub fn upgrade(&self, hub: Pod, agent: Pod) -> (Pod, Pod) {
        self.issue_public_certificate();
        hub.stop();
        self.shell.ok(&format!(
            "helm upgrade {HUB} --reuse-values \
             --set logFormat=json,tls.existingSecret=public,webhooks.enabled=true"
        ));
        let hub = self.run_hub();
        assert!(status_of("127.0.0.1:9292", "/").is_some(), "the port of webhooks answers");
        let public = "kubectl get --raw /version --kubeconfig fleet.yaml \
                      --tls-server-name console.example.com --certificate-authority public.crt";
        self.shell.ok(public);
        self.issue_public_certificate();
        self.shell.run(public).expect_err("the hub has the old certificate");
        self.node.refresh(&hub, "tls");
        self.shell.ok(public);
        // The second certificate has this name too, but the hub's own one comes first.
        self.fleet.kubectl("get --raw /version --tls-server-name localhost").ok();

        let line = self.kogge("token create eu-1 --helm").replace("helm install", "helm upgrade");
        agent.stop();
        self.shell.ok(&format!("{} --set persistence.enabled=true", line.trim()));
        let agent = self.run_agent();
        self.assert_agent_works("upgraded");
        (hub, agent)
    }

    /// The agent's first token comes back, although it is spent.
    pub fn roll_back(&self, hub: Pod, agent: Pod) -> (Pod, Pod) {
        hub.stop();
        agent.stop();
        self.shell
            .ok("helm rollback kogge-hub -n kogge; helm rollback kogge-agent -n kogge-system");
        // The agent starts without its hub.
        let agent = self.run_agent();
        let hub = self.run_hub();
        assert!(status_of("127.0.0.1:9292", "/").is_none(), "the port of webhooks is closed");
        self.fleet.kubectl("get configmap upgraded -n shop").ok();
        self.assert_agent_works("rolled-back");
        self.assert_first_objects();
        (hub, agent)
    }

    /// The volume outlives the release. The hub's key moves to a Secret.
    pub fn reinstall_hub(&self, hub: Pod) -> Pod {
        hub.stop();
        self.shell.ok(&format!(
            "helm uninstall kogge-hub -n kogge
             mv {}/data/hub/encryption.yaml .
             kubectl create secret generic keys -n kogge --from-file encryption.yaml
             helm install {HUB} --set 'names={{127.0.0.1}}' --set encryption.existingSecret=keys",
            self.node.volume("kogge-hub").display()
        ));
        let hub = self.run_hub();
        self.assert_first_objects();
        hub
    }

    /// The agent keeps two kinds in two namespaces, and reports the rest.
    pub fn narrow_role(&self, agent: Pod) -> Pod {
        agent.stop();
        let rbac = json!({"namespaces": ["blog", "shop"], "resources": [
            {"apiGroups": ["apps"], "resources": ["deployments"]},
            {"apiGroups": [""], "resources": ["configmaps"]}]});
        self.shell.ok(&format!(
            "kubectl create namespace blog
             helm upgrade {AGENT} --reuse-values --set-json 'rbac={rbac}'"
        ));
        let account = "--as=system:serviceaccount:kogge-system:kogge-agent";
        for right in ["get secrets -n shop", "impersonate users", "create deployments -n default"] {
            let answer = self.shell.run(&format!("kubectl auth can-i {right} {account}"));
            assert!(answer.is_err_and(|it| it.starts_with("no")), "{right}");
        }
        let agent = self.run_agent();
        for namespace in ["blog", "bank"] {
            self.fleet.kubectl(["create", "namespace", namespace]).ok();
            self.fleet
                .kubectl(["create", "deployment", "web", "--image=nginx", "-n", namespace])
                .ok();
        }
        let web = ["get", "deployment", "web", "-n", "blog"];
        self.cluster().shows(web, "0/1");
        self.cluster().kubectl("scale deployment web -n blog --replicas=5").ok();
        self.cluster().shows(web, "0/1");
        self.assert_agent_works("narrowed");
        self.wait_why("service/web", "shop", "cannot list resource \"services\"");
        self.wait_why(
            "deployment/web",
            "bank",
            "namespace bank is not in the agent's --namespaces",
        );
        self.fleet.kubectl("delete deployment web -n blog").ok();
        self.cluster().wait_gone(web);
        self.fleet.shows("get pods -n shop", ".eu-1");
        agent
    }

    pub fn leave(&self, agent: Pod) {
        self.kogge("unjoin eu-1");
        agent.wait_exit();
        let marked = self.shell.ok("kubectl get deployments -A -l kogge.dev/managed -o name");
        assert_eq!(marked, "");
    }

    /// Returns the identity and generation of the placed Deployment and its pods.
    pub fn workload(&self) -> String {
        let columns = "-o=custom-columns=:.metadata.uid,:.metadata.generation";
        self.cluster()
            .kubectl(["get", "deployments,pods", "-n", "shop", "--no-headers", columns])
            .ok()
    }

    /// Returns the resources and paths that the cluster has denied to the agent.
    pub fn denied(&self) -> BTreeSet<String> {
        let log = fs::read_to_string(self.shell.home().join("audit.log")).unwrap();
        let events = log.lines().filter_map(|it| serde_json::from_str::<Value>(it).ok());
        let denied = events.filter(|it| it["responseStatus"]["code"] == 403);
        let target = |it: Value| {
            it["objectRef"]["resource"].as_str().unwrap_or(text(&it, "/requestURI")).to_owned()
        };
        denied.map(target).collect()
    }

    fn cluster(&self) -> &Api {
        self.node.api
    }

    fn run_hub(&self) -> Pod {
        self.node.run("kogge", "kogge-hub")
    }

    fn run_agent(&self) -> Pod {
        self.node.run("kogge-system", "kogge-agent")
    }

    fn kogge(&self, args: &str) -> String {
        self.shell.ok(&format!("kogge {args} --kubeconfig fleet.yaml"))
    }

    fn wait_why(&self, object: &str, namespace: &str, reason: &str) {
        wait_until(SOON, reason, || {
            self.fleet.why(object, namespace).contains(reason).then_some(())
        });
    }

    /// A new object reaches the cluster, and the agent is a live member of the gossip.
    fn assert_agent_works(&self, step: &str) {
        self.fleet.kubectl(["create", "configmap", step, "-n", "shop"]).ok();
        self.cluster().shows(["get", "configmap", step, "-n", "shop"], step);
        wait_until(SOON, &format!("the agent gossips after it was {step}"), || {
            let members = self.kogge("gossip");
            members.lines().any(|it| it.starts_with("eu-1 ") && it.contains("Alive")).then_some(())
        });
    }

    /// Controllers may add a status and a revision. All else is as the first release served it.
    fn assert_first_objects(&self) {
        let get = format!("kubectl get -f {FIXTURE}/objects.yaml -o json --kubeconfig fleet.yaml");
        let lists = [self.shell.ok("cat served.json"), self.shell.ok(&get)];
        let [before, now] = lists.map(|list| {
            let mut items = serde_json::from_str::<Value>(&list).unwrap()["items"].take();
            for item in items.as_array_mut().unwrap() {
                item["status"].take();
                item["metadata"]["annotations"]["deployment.kubernetes.io/revision"].take();
                item["metadata"]["managedFields"].take();
                item["metadata"]["resourceVersion"].take();
            }
            items
        });
        assert_eq!(before.as_array().unwrap().len(), 11);
        for (index, before) in before.as_array().unwrap().iter().enumerate() {
            assert_eq!(now[index], *before);
        }
    }

    /// Writes a certificate of a new authority to the Secret `public`, and the authority to a file.
    #[expect(clippy::disallowed_methods, reason = "a test is its own main")]
    fn issue_public_certificate(&self) {
        let now = jiff::Timestamp::now();
        let authority = Authority::create("public", now).unwrap();
        let names = ["console.example.com", "localhost"].map(String::from);
        let issued = authority.server(&names, now).unwrap();
        let write = |name, pem: &str| fs::write(self.shell.home().join(name), pem).unwrap();
        write("public.crt", authority.certificate_pem());
        write("tls.crt", &issued.certificate_pem);
        write("tls.key", &issued.key_pem);
        self.shell.ok("kubectl create secret tls public -n kogge --cert tls.crt --key tls.key \
                       --dry-run=client -o yaml | kubectl apply -f -");
    }
}
