//! Runs Cluster API's core manager on a real control plane, which is also its workload cluster.

use std::{fs, path::Path, process::Command, time::Duration};

use kogge_client::{Client, Credentials};
use kogge_model::{
    Resource, object,
    yaml::{self, Reading},
};
use kogge_testkit::{
    Process,
    kube::{Cluster, Options},
    ports,
    process::Leash,
    wait_until_async,
};
use serde_json::{Value, json};

use super::infrastructure;
use crate::objects::{CLUSTER_LABEL, GROUP, reference};

pub const LIMIT: Duration = Duration::from_mins(3);

const PAGE: &str = include_str!("../../../../../../docs/reference/node-cluster-api.md");

pub struct Management {
    pub admin: Client,
    /// Has only the Role of the reference page.
    pub agent: Client,
    _manager: Process,
    _cluster: Cluster,
}

fn objects(text: &str) -> Vec<Value> {
    yaml::objects(text, Reading::Kubectl).unwrap().into_iter().map(|it| it.value).collect()
}

/// Creates an object as soon as its kind and its webhooks are served.
pub async fn create(client: &Client, object: Value) {
    let create = async || {
        let api_version = object::text(&object, "/apiVersion");
        let kind = object::text(&object, "/kind");
        let resource = client.resource(api_version, kind).await.ok()?;
        match client.create(&resource, &object).await {
            Err(error) if !error.is_conflict() => {
                let is_early = matches!(error.fault, kogge_client::Fault::Server(_));
                assert!(is_early || error.is_not_found(), "{}", error.chain());
                None
            }
            _ => Some(()),
        }
    };
    wait_until_async(LIMIT, &format!("{} is created", object::name(&object)), create).await;
}

pub fn named(api_version: &str, kind: &str, name: &str) -> Value {
    json!({"apiVersion": api_version, "kind": kind,
        "metadata": {"namespace": "default", "name": name, "labels": {CLUSTER_LABEL: "eu"}}})
}

impl Management {
    /// `folder` has the program `manager` and its `config`.
    pub async fn start(kube: &Path, folder: &Path) -> Self {
        let options = Options { runs_controllers: false, ..Options::default() };
        let cluster = Cluster::start(kube, &options).unwrap();
        let kubeconfig = fs::read_to_string(cluster.kubeconfig()).unwrap();
        let admin = kogge_client::from_kubeconfig(&kubeconfig, None).await.unwrap();
        let port = ports::free().unwrap();
        let pki = cluster.kubeconfig().with_file_name("pki");
        install(&admin, &folder.join("config"), port, &kubeconfig).await;
        let mut command = Command::new(folder.join("manager"));
        command.arg("--kubeconfig").arg(cluster.kubeconfig()).arg("--webhook-cert-dir").arg(&pki);
        command.args(["--webhook-cert-name=server.crt", "--webhook-key-name=server.key"]);
        // The address 0 turns a server off.
        command.args([
            "--health-addr=0",
            "--diagnostics-address=0",
            &format!("--webhook-port={port}"),
        ]);
        let log = cluster.logs().join("manager.log");
        let mut manager = Process::spawn("manager", command, &log, Leash::Watchdog).unwrap();
        manager.wait_log("Serving webhook server", LIMIT);
        create_cluster(&admin, &kubeconfig).await;
        let agent = agent(&admin, cluster.url(), fs::read(pki.join("ca.crt")).unwrap()).await;
        Self { admin, agent, _manager: manager, _cluster: cluster }
    }
}

/// The webhooks use the certificate of the API server.
async fn install(admin: &Client, config: &Path, port: u16, kubeconfig: &str) {
    let ca =
        kubeconfig.lines().find_map(|it| it.trim().strip_prefix("certificate-authority-data: "));
    let endpoint =
        |path: &str| json!({"url": format!("https://127.0.0.1:{port}{path}"), "caBundle": ca});
    let read = |path: &Path| objects(&fs::read_to_string(path).unwrap());
    for file in fs::read_dir(config.join("crd/bases")).unwrap() {
        for mut definition in read(&file.unwrap().path()) {
            definition["spec"]["conversion"] = json!({"strategy": "Webhook", "webhook":
                {"conversionReviewVersions": ["v1"], "clientConfig": endpoint("/convert")}});
            admin.create(&Resource::definitions(), &definition).await.unwrap();
        }
    }
    for definition in infrastructure::definitions() {
        admin.create(&Resource::definitions(), &definition).await.unwrap();
    }
    for mut configuration in read(&config.join("webhook/manifests.yaml")) {
        for webhook in configuration["webhooks"].as_array_mut().unwrap() {
            webhook["clientConfig"] = endpoint(object::text(webhook, "/clientConfig/service/path"));
            webhook["timeoutSeconds"] = 30.into();
        }
        create(admin, configuration).await;
    }
}

async fn create_cluster(admin: &Client, kubeconfig: &str) {
    for name in ["eu-kubeconfig", "bootstrap"] {
        let mut secret = named("v1", "Secret", name);
        secret["stringData"]["value"] = if name == "bootstrap" { "" } else { kubeconfig }.into();
        create(admin, secret).await;
    }
    let mut plane = infrastructure::object("StandInControlPlane", "eu");
    plane["status"] = json!({"externalManagedControlPlane": true,
        "initialization": {"controlPlaneInitialized": true}});
    create(admin, plane).await;
    let mut cluster = named(&format!("{GROUP}/v1beta2"), "Cluster", "eu");
    cluster["spec"]["controlPlaneRef"] = reference("StandInControlPlane", "eu");
    create(admin, cluster).await;
}

async fn agent(admin: &Client, server: &str, ca: Vec<u8>) -> Client {
    let block = PAGE.split("```").find(|block| block.contains("kind: Role\n")).unwrap();
    let mut role = objects(block.strip_prefix("yaml").unwrap()).remove(0);
    role["metadata"]["namespace"] = "default".into();
    let mut binding = named(object::text(&role, "/apiVersion"), "RoleBinding", "agent");
    binding["roleRef"] = json!({"kind": "Role", "name": object::name(&role)});
    binding["subjects"] = json!([{"kind": "ServiceAccount", "name": "agent"}]);
    for object in [role, binding, named("v1", "ServiceAccount", "agent")] {
        create(admin, object).await;
    }
    let request =
        json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}});
    let answer =
        admin.post(&Resource::service_accounts(), "default", "agent", "token", &request).await;
    let token = object::text(&answer.unwrap(), "/status/token").to_owned();
    let credentials =
        Credentials { server: server.to_owned(), ca: Some(ca), token, ..Credentials::default() };
    kogge_client::from_token_without_proxy(&credentials).await.unwrap()
}
