//! Finds Secrets that no known object refers to.
//!
//! Every doubt counts as a use. Custom resources other than Gateways are not read, so the finding
//! proposes no deletion.

use std::collections::BTreeMap;

use kogge_api::Kind;
use kogge_model::json::{entries, items, text};
use serde_json::Value;

use super::about_secret;
use crate::finding::Finding;
use crate::kinds;
use crate::object::Object;
use crate::security::workloads::{self, is_system};
use crate::snapshot::{Cluster, Snapshot};

const GATEWAY: Kind = Kind::namespaced("gateway.networking.k8s.io", "v1", "Gateway", "gateways");

/// Secrets, and the kinds besides workloads that can refer to one.
pub const KINDS: [Kind; 7] = [
    kinds::SECRET,
    kinds::SERVICE_ACCOUNT,
    kinds::INGRESS,
    GATEWAY,
    kinds::ROLE,
    kinds::VOLUME,
    kinds::STORAGE_CLASS,
];

/// Any other type belongs to a program that finds its Secrets by type, such as Helm.
const PLAIN_TYPES: [&str; 7] = [
    "",
    "Opaque",
    "kubernetes.io/tls",
    "kubernetes.io/dockerconfigjson",
    "kubernetes.io/dockercfg",
    "kubernetes.io/basic-auth",
    "kubernetes.io/ssh-auth",
];

/// Programs that read or own the Secrets with their labels or annotations.
const READERS: [&str; 5] = [
    "argocd.argoproj.io/",
    "cert-manager.io/",
    "sealedsecrets.bitnami.com/",
    "cluster.x-k8s.io/",
    "reflector.v1.k8s.emberstack.com/",
];

/// A search for more names takes longer than to parse the object.
const MAX_SEARCHED_NAMES: usize = 64;

/// The Secrets without a reference so far, by name.
struct Unused<'a>(BTreeMap<&'a str, Vec<&'a Object>>);

impl Unused<'_> {
    fn may_be_used_by(&self, object: &Object) -> bool {
        self.0.len() > MAX_SEARCHED_NAMES || self.0.keys().any(|it| object.may_mention(it))
    }

    /// Records each name below a key that mentions secrets, which covers all volume types and most
    /// annotations. It also records each word of arguments and variables, and a Role's names.
    fn collect(&mut self, namespace: &str, value: &Value, is_reference: bool) {
        if is_reference {
            self.record(namespace, text(value));
        }
        for item in items(value) {
            self.collect(namespace, item, is_reference);
        }
        let namespace = value["namespace"].as_str().filter(|_| is_reference).unwrap_or(namespace);
        for (key, inner) in entries(value) {
            let refers = key.contains("secret")
                || key.contains("Secret")
                || matches!(
                    key.as_str(),
                    "certificateRefs" | "resourceNames" | "args" | "command" | "value"
                )
                || is_reference && key == "name";
            self.collect(namespace, inner, refers);
        }
    }

    /// The empty namespace stands for all.
    fn record(&mut self, namespace: &str, words: &str) {
        for word in words.split(|it: char| !it.is_ascii_alphanumeric() && !"-./".contains(it)) {
            let (namespace, name) = word.split_once('/').unwrap_or((namespace, word));
            let Some(secrets) = self.0.get_mut(name) else { continue };
            secrets.retain(|it| !namespace.is_empty() && it.namespace() != namespace);
            if secrets.is_empty() {
                self.0.remove(name);
            }
        }
    }
}

pub fn check(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let mut unused = Unused(BTreeMap::new());
    for secret in cluster.all(kinds::SECRET).iter().filter(|it| is_users(it)) {
        unused.0.entry(secret.name()).or_default().push(secret);
    }
    let referrers = workloads::KINDS.into_iter().chain(KINDS).filter(|it| *it != kinds::SECRET);
    for alike in referrers.flat_map(|kind| cluster.all(kind).chunk_by(Object::is_like)) {
        if unused.may_be_used_by(&alike[0]) {
            unused.collect(alike[0].namespace(), &alike[0], false);
        }
    }
    let report = |secret| {
        let message = "No workload, ServiceAccount, Role, Ingress, Gateway or volume refers to it.";
        about_secret(secret, message.to_owned())
            .advice("A custom resource or a program may still read it. If none does, delete it and revoke its credentials.")
    };
    let mut secrets: Vec<&Object> = unused.0.into_values().flatten().collect();
    secrets.sort_by_key(|it| it.namespace());
    secrets.into_iter().map(report).collect()
}

/// Whether a user made the Secret for workloads, and no program manages it.
fn is_users(secret: &Object) -> bool {
    let metadata = &secret["metadata"];
    let mut marks = entries(&metadata["labels"]).chain(entries(&metadata["annotations"]));
    PLAIN_TYPES.contains(&text(&secret["type"]))
        && !is_system(secret.namespace())
        && items(&metadata["ownerReferences"]).is_empty()
        && !marks.any(|(key, _)| READERS.iter().any(|it| key.contains(it)))
}
