//! Gives Kustomizations and HelmReleases the rights on the hub that they have in Flux. Pure.

use std::collections::BTreeMap;

use kogge_model::{ObjectKey, object, well_known::RBAC_GROUP};
use serde_json::{Value, json};

use super::{
    combined::Combined, edits::Edits, installation::Installation, instances::writer, marks,
    risks::chart_source,
};

pub fn add(combined: &mut Combined, edits: &Edits<'_>) {
    for (_, account) in add_known(combined, edits) {
        if account.name != "default" && !edits.found.manifests.contains_key(&account) {
            combined.risks.insert(format!(
                "{account} is not from Flux; create it and its role bindings on the hub"
            ));
        }
    }
}

/// An instance has the rights of its ServiceAccount on the cluster. It needs rights on the hub only
/// for instances in other namespaces.
pub fn add_for_instances(combined: &mut Combined, edits: &Edits<'_>) {
    let accounts = add_known(combined, edits);
    for (key, _) in edits.kept() {
        let account = writer(edits.found, key).and_then(|it| accounts.get(&it));
        if let Some(account) = account.filter(|it| it.namespace != key.namespace) {
            combined.risks.insert(format!(
                "{account} applies {key}; give it the rights to create and patch that on the hub"
            ));
        }
    }
}

/// The objects that let each Kustomization run in a sandbox. Its real rights are on its cluster.
pub fn for_trial(found: &Installation) -> Vec<Value> {
    let owners = found.flux.iter().filter(|(key, _)| marks::is_owner(key));
    let accounts = owners.flat_map(|(key, it)| {
        let named = it["spec"]["serviceAccountName"].as_str().filter(|it| !it.is_empty());
        administrator(&key.namespace, named.unwrap_or("default"))
    });
    accounts.collect()
}

/// Adds the rights that Flux's own controllers have. Returns the ServiceAccount of each other owner.
fn add_known(combined: &mut Combined, edits: &Edits<'_>) -> BTreeMap<ObjectKey, ObjectKey> {
    let mut others = BTreeMap::new();
    for (key, it) in edits.kept().filter(|(key, _)| marks::is_owner(key)) {
        let namespace = key.namespace.as_str();
        let named = it["spec"]["serviceAccountName"].as_str().filter(|it| !it.is_empty());
        let default = edits.found.flag(&key.kind, "--default-service-account").pop();
        let Some(name) = named.or(default.filter(|it| !it.is_empty())) else {
            trust(combined, namespace);
            continue;
        };
        if chart_source(it)["namespace"].as_str().is_some_and(|it| it != namespace) {
            combined
                .risks
                .insert(format!("{key} needs a hub with --no-cross-namespace-refs=false"));
        }
        let account = ObjectKey::new("", "ServiceAccount", namespace, name);
        let is_controllers = |controller: &Value| {
            let own = object::text(controller, "/spec/template/spec/serviceAccountName");
            (object::namespace(controller), own) == (namespace, name)
        };
        if named.is_none() && name != "default" {
            combined
                .risks
                .insert(format!("the hub must run with --default-service-account={name}"));
        } else if edits.found.controllers.iter().any(is_controllers) {
            for it in administrator(namespace, name) {
                combined.add_new(&it);
            }
            combined.notes.insert(format!("{account} becomes cluster-admin of the hub"));
        } else {
            others.insert(key.clone(), account);
        }
    }
    others
}

/// Flux gave such a namespace one cluster. The hub gives it the whole fleet.
fn trust(combined: &mut Combined, namespace: &str) {
    if !combined.start.trusted.insert(namespace.to_owned()) {
        return;
    }
    combined.notes.insert(format!(
        "namespace {namespace} gets admin rights in the fleet, since Flux acts as cluster-admin there"
    ));
    for (key, (_, it)) in &combined.items {
        let mut subjects = object::items(&it.object, "/subjects").iter();
        if (key.kind.as_str(), key.namespace.as_str()) == ("RoleBinding", namespace)
            && subjects.any(|it| it["kind"] != "ServiceAccount")
        {
            combined.risks.insert(format!(
                "{key} may let its users control the whole fleet; set serviceAccountName in each \
                 Kustomization and HelmRelease of {namespace}"
            ));
        }
    }
}

fn administrator(namespace: &str, name: &str) -> [Value; 2] {
    let account = json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"namespace": namespace, "name": name}});
    let binding = json!({"apiVersion": format!("{RBAC_GROUP}/v1"), "kind": "ClusterRoleBinding",
        "metadata": {"name": format!("{namespace}-{name}")},
        "roleRef": {"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "namespace": namespace, "name": name}]});
    [account, binding]
}
