//! Restores a recorded installation of Karmada on real control planes. `record.py` describes it.

use std::{collections::BTreeSet, fs};

use kogge_model::object::text;
use kogge_testkit::{Api, SOON, wait_until};
use serde_json::{Value, json};

pub const NAMES: [&str; 2] = ["member1", "member2"];

pub fn restore(karmada: &Api, members: &[Api; 2]) {
    create(&members[0], &parse(include_str!("member1.jsonl")));
    create(&members[1], &parse(include_str!("member2.jsonl")));
    let mut objects = parse(include_str!("karmada.jsonl"));
    let own = objects.iter().filter(|it| text(it, "/apiVersion").contains(".karmada.io/"));
    let definitions: BTreeSet<String> = own.map(|it| definition(it).to_string()).collect();
    objects.extend(definitions.iter().flat_map(|it| parse(it)));
    karmada.create("namespace karmada-cluster");
    for (name, member) in NAMES.iter().zip(members) {
        karmada.create(["namespace", &format!("karmada-es-{name}")]);
        let config: Value = member.kubectl("config view --flatten -o=json").ok().parse().unwrap();
        let server = &config["clusters"][0]["cluster"];
        let cluster = objects.iter_mut().find(|it| it["metadata"]["name"] == *name).unwrap();
        cluster["spec"]["apiEndpoint"] = server["server"].clone();
        objects.push(json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"namespace": "karmada-cluster", "name": name},
            "data": {"caBundle": server["certificate-authority-data"]},
            "stringData": {"token": create_account(member, name)}}));
    }
    create(karmada, &objects);
}

fn parse(lines: &str) -> Vec<Value> {
    lines.lines().map(|it| it.parse().unwrap()).collect()
}

/// A definition without a schema for the kind of an object.
fn definition(object: &Value) -> Value {
    let (group, version) = text(object, "/apiVersion").split_once('/').unwrap();
    let plural = format!("{}s", text(object, "/kind").to_lowercase()).replace("cys", "cies");
    let scope = if object["metadata"]["namespace"].is_null() { "Cluster" } else { "Namespaced" };
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {"group": group, "scope": scope, "names": {"kind": object["kind"], "plural": plural},
            "versions": [{"name": version, "served": true, "storage": true,
                "schema": {"openAPIV3Schema": schema}}]}})
}

/// Creates Karmada's account with the names that `karmadactl join` uses. Returns a token.
fn create_account(member: &Api, name: &str) -> String {
    let role = format!("karmada-controller-manager:karmada-{name}");
    let run = |line: &str| member.kubectl(line.split(' ').collect::<Vec<_>>()).ok();
    run("create namespace karmada-cluster");
    run(&format!("create serviceaccount karmada-{name} -n karmada-cluster"));
    run(&format!("create clusterrole {role} --verb=* --resource=*.*"));
    let account = format!("--serviceaccount=karmada-cluster:karmada-{name}");
    run(&format!("create clusterrolebinding {role} --clusterrole={role} {account}"));
    run(&format!("create token karmada-{name} -n karmada-cluster"))
}

/// Creates the objects with their recorded field managers.
fn create(server: &Api, objects: &[Value]) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let config = fs::read_to_string(&server.kubeconfig).unwrap();
    let client = runtime.block_on(kogge_client::from_kubeconfig(&config, None)).unwrap();
    let mut objects = objects.to_vec();
    kogge_sync::order::sort(&mut objects);
    for it in &objects {
        let resource = wait_until(SOON, "the kind is served", || {
            runtime.block_on(client.resource(text(it, "/apiVersion"), text(it, "/kind"))).ok()
        });
        runtime.block_on(client.create(&resource, it)).unwrap();
        if it["metadata"]["managedFields"].is_array() {
            let owners = json!({"metadata": it["metadata"]});
            runtime.block_on(client.merge_as(&resource, &owners, "restore")).unwrap();
        }
    }
}
