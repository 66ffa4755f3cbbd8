//! Finds Secrets that no known object refers to.
//!
//! Every doubt counts as a use. Custom resources other than Gateways are not read, so the finding
//! proposes no deletion.

use std::collections::BTreeSet;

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

/// Namespaces and names. The empty namespace stands for all.
#[derive(Default)]
struct References<'a>(BTreeSet<(&'a str, &'a str)>);

impl<'a> References<'a> {
    /// Records each name below a key that mentions secrets, which covers all volume types and most
    /// annotations. It also records each word of arguments and variables, and a Role's names.
    fn collect(&mut self, namespace: &'a str, value: &'a Value, is_reference: bool) {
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

    fn record(&mut self, namespace: &'a str, words: &'a str) {
        for word in words.split(|it: char| !it.is_ascii_alphanumeric() && !"-./".contains(it)) {
            self.0.insert(word.split_once('/').unwrap_or((namespace, word)));
        }
    }

    fn contains(&self, secret: &'a Object) -> bool {
        [secret.namespace(), ""].into_iter().any(|it| self.0.contains(&(it, secret.name())))
    }
}

pub fn check(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let mut references = References::default();
    let referrers = workloads::KINDS.into_iter().chain(KINDS).filter(|it| *it != kinds::SECRET);
    for object in referrers.flat_map(|kind| cluster.all(kind)) {
        references.collect(object.namespace(), object, false);
    }
    let report = |secret| {
        let message = "No workload, ServiceAccount, Role, Ingress, Gateway or volume refers to it.";
        about_secret(secret, message.to_owned())
            .advice("A custom resource or a program may still read it. If none does, delete it and revoke its credentials.")
    };
    cluster
        .all(kinds::SECRET)
        .iter()
        .filter(|it| is_users(it) && !references.contains(it))
        .map(report)
        .collect()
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
