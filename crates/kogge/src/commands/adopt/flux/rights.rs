//! Gives Kustomizations and HelmReleases the rights on the hub that they have in Flux. Pure.

use kogge_client::{ObjectKey, object};
use serde_json::{Value, json};

use super::{edits::Edits, estate::Estate, marks, risks::chart_source};

const RBAC: &str = "rbac.authorization.k8s.io";

pub fn add(estate: &mut Estate, edits: &Edits<'_>) {
    for (key, it) in edits.kept().filter(|it| marks::is_owner(it.0)) {
        let namespace = key.namespace.as_str();
        let named = it["spec"]["serviceAccountName"].as_str().filter(|it| !it.is_empty());
        let Some(name) = named.or(edits.found.flag("--default-service-account")) else {
            estate.start.trusted.insert(namespace.to_owned());
            estate.notes.insert(format!(
                "namespace {namespace} gets the hub's rights, since Flux acts as cluster-admin there"
            ));
            continue;
        };
        if chart_source(it)["namespace"].as_str().is_some_and(|it| it != namespace) {
            estate.risks.insert(format!("{key} needs a hub with --no-cross-namespace-refs=false"));
        }
        let account = ObjectKey::new("", "ServiceAccount", namespace, name);
        let is_controllers = |it: &Value| {
            let own = object::text(it, "/spec/template/spec/serviceAccountName");
            (object::namespace(it), own) == (namespace, name)
        };
        if named.is_none() && name != "default" {
            estate.risks.insert(format!("the hub must run with --default-service-account={name}"));
        } else if edits.found.controllers.iter().any(is_controllers) {
            for it in administrator(namespace, name) {
                estate.add_new(&it);
            }
            estate.notes.insert(format!("{account} becomes cluster-admin of the hub"));
        } else if name != "default" && !edits.found.manifests.contains_key(&account) {
            estate.risks.insert(format!(
                "{account} is not from Flux; create it and its role bindings on the hub"
            ));
        }
    }
}

fn administrator(namespace: &str, name: &str) -> [Value; 2] {
    let account = json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"namespace": namespace, "name": name}});
    let binding = json!({"apiVersion": format!("{RBAC}/v1"), "kind": "ClusterRoleBinding",
        "metadata": {"name": format!("{namespace}-{name}")},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "namespace": namespace, "name": name}]});
    [account, binding]
}
