//! Published add-ons as instances on a real control plane, which has its own agent. Each object
//! equals that of a direct `helm install`.

use std::collections::BTreeMap;

use kogge_model::ObjectKey;
use kogge_testkit::{
    Api, Hub, SOON, agent, apps,
    kube::{self, Cluster, Options},
    skip,
};
use serde_json::Value;

use crate::scenarios::helm::{
    charts::{Charts, apply},
    instances::{policy, ready, release},
};

/// Each chart with its namespace. No pod runs, so nothing waits for hooks or for readiness.
const CHARTS: [(&str, &str); 3] = [
    ("cert-manager", "certificates"),
    ("ingress-nginx", "ingress"),
    ("metrics-server", "kube-system"),
];

/// The live objects of a release, without the fields that a server or an installer chooses.
fn objects(
    charts: &Charts,
    member: &Api,
    name: &str,
    namespace: &str,
) -> BTreeMap<ObjectKey, Value> {
    let file = charts.dir.path().join("manifest.yaml");
    std::fs::write(&file, charts.output(member, &format!("get manifest {name} -n {namespace}")))
        .unwrap();
    let list = member.kubectl(format!("get -f {} -o json", file.display())).ok();
    let list: Value = serde_json::from_str(&list).unwrap();
    let clean = |mut it: Value| {
        for (path, fields) in [
            ("", "status"),
            ("/metadata", "uid resourceVersion creationTimestamp generation"),
            ("/metadata/labels", "helm.toolkit.fluxcd.io/name helm.toolkit.fluxcd.io/namespace"),
            ("/metadata/annotations", "deployment.kubernetes.io/revision"),
            ("/spec", "clusterIP clusterIPs"),
            ("/spec/ports/0", "nodePort"),
            ("/spec/ports/1", "nodePort"),
        ] {
            if let Some(Value::Object(map)) = it.pointer_mut(path) {
                map.retain(|name, _| !fields.split(' ').any(|it| it == name));
            }
        }
        (ObjectKey::of(&it), it)
    };
    list["items"].as_array().unwrap().iter().cloned().map(clean).collect()
}

#[test]
fn instance_equals_a_direct_install() {
    let folder = apps::folder().filter(|it| it.join("charts").is_dir());
    let missing = format!("{} names no folder with charts", apps::FOLDER);
    let Some(data) = skip::unless_given(folder, &missing) else { return };
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let Some(charts) = Charts::or_skip(&hub.api, "shop") else { return };
    let cluster = Cluster::start(&binary, &Options::named("add-ons")).unwrap();
    let member = cluster.api();
    let mut running = agent(&dir.path().join("agent"), &member.kubeconfig, &hub.local_token("eu"));
    running.wait_log("eu is a member of the fleet", SOON);
    for (name, _) in CHARTS {
        charts.add(&hub.api, data.join("charts").join(name).to_str().unwrap(), "1.0.0");
    }
    hub.api.annotate("-n kogge-system helmrepository shop", "reconcile.fluxcd.io/requestedAt=1");
    for (name, namespace) in CHARTS {
        let install =
            format!("install {name} {name}-1.0.0.tgz -n {namespace} --create-namespace --no-hooks");
        charts.helm(&member, &install);
        let direct = objects(&charts, &member, name, namespace);
        charts.helm(&member, &format!("uninstall {name} -n {namespace} --no-hooks"));
        let spec = format!(
            "releaseName: {name}, targetNamespace: {namespace}, storageNamespace: {namespace}, \
             install: {{disableHooks: true, disableWait: true}}"
        );
        apply(
            &hub.api,
            &(policy("HelmRelease", name, "") + &release("kogge-system", name, name, &spec)),
        );
        ready(&hub.api, "kogge-system", &format!("hr/{name}"), "1 of 1 cluster");
        let by_instance = objects(&charts, &member, name, namespace);
        assert!(direct.keys().eq(by_instance.keys()), "{name}");
        for (key, object) in &direct {
            assert_eq!(by_instance[key], *object, "{key}");
        }
    }
}
