//! The objects that a restore leaves out, each with a reason.

use std::fmt;

use kogge_api::flux::Instance;
use kogge_model::{
    json::{items, text},
    object::{annotation, label, name, namespace},
    well_known::{
        ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE, AUTOSCALER_STATE, BOOTSTRAPPING_LABEL, IMPORTED_LABEL,
        KUBE_NODE_LEASE, KUBE_SYSTEM, ROOT_CA, SLICE_MANAGER_LABEL, SYSTEM_NAMESPACE,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::resources::{
    BINDINGS, CLUSTER_ROLES, DECISIONS, JOBS, NEVER_RESTORED, PODS, SNAPSHOTS, WORKS,
};

const API_SERVER_MAPS: [&str; 2] =
    ["extension-apiserver-authentication", "kube-apiserver-legacy-service-account-token-tracking"];

/// The reason why a selected object is not restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Skip {
    NeverRestored,
    Generated,
    Finished,
    Terminating,
    Controlled,
    Reprovisioned,
    Snapshot,
    AgentOwn,
    AgentManaged,
    HubState,
    FleetRights,
}

impl Skip {
    /// Whether every restore skips an object, whatever its target.
    pub fn is_certain(resource: &str, object: &Value) -> bool {
        anywhere(resource, object).is_some()
    }

    /// Returns the name of the variant.
    pub fn reason(self) -> String {
        format!("{self:?}")
    }
}

impl fmt::Display for Skip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NeverRestored => "nodes, events and records of backups are never restored",
            Self::Generated => "Kubernetes creates these objects itself",
            Self::Finished => "finished Jobs and pods do not run again",
            Self::Terminating => "these objects were being deleted",
            Self::Controlled => "their controllers create these objects again",
            Self::Reprovisioned => "the reclaim policy is Delete, so PVCs get new, EMPTY volumes",
            Self::Snapshot => "kogge restores no snapshots of volumes",
            Self::AgentOwn => "these objects connect a cluster to its hub",
            Self::AgentManaged => "kogge manages these objects, so change them on the hub",
            Self::FleetRights => "these would give rights in the whole fleet; see --import-rights",
            Self::HubState => "only `kogge restore --data-dir` restores the hub's own state",
        })
    }
}

/// Returns the reason to skip an object in any target.
pub(super) fn anywhere(resource: &str, object: &Value) -> Option<Skip> {
    if NEVER_RESTORED.contains(&resource) {
        Some(Skip::NeverRestored)
    } else if !object["metadata"]["deletionTimestamp"].is_null() {
        Some(Skip::Terminating)
    } else if is_finished(resource, object) {
        Some(Skip::Finished)
    } else if resource.ends_with(".fluxcd.io") && Instance::is_derived(object) {
        // The hub writes instances again, for the clusters that the policies select now.
        Some(Skip::Controlled)
    } else if label(object, IMPORTED_LABEL).is_some() && !namespace(object).is_empty() {
        // The imports of a cluster set follow its present exports.
        Some(Skip::Controlled)
    } else {
        is_generated(resource, object).then_some(Skip::Generated)
    }
}

pub(super) fn is_snapshot(resource: &str) -> bool {
    SNAPSHOTS.contains(&resource)
        || ["datauploads.velero.io", "podvolumebackups.velero.io"].contains(&resource)
}

fn is_finished(resource: &str, object: &Value) -> bool {
    let status = &object["status"];
    let is_failure = |it: &Value| it["type"] == "Failed" && it["status"] == "True";
    match resource {
        PODS => matches!(text(&status["phase"]), "Succeeded" | "Failed"),
        JOBS => {
            status["completionTime"].is_string()
                || items(&status["conditions"]).iter().any(is_failure)
        }
        _ => false,
    }
}

fn is_generated(resource: &str, object: &Value) -> bool {
    let namespace = namespace(object);
    let name = name(object);
    let has_label = |key| label(object, key).is_some();
    let has_annotation = |key| annotation(object, key).is_some();
    let is_api_server = (namespace, name) == ("default", "kubernetes");
    match resource {
        PODS => has_annotation("kubernetes.io/config.mirror"),
        "configmaps" => {
            name == ROOT_CA || (namespace == KUBE_SYSTEM && API_SERVER_MAPS.contains(&name))
        }
        "secrets" => {
            token_account(object).is_some_and(|it| name.starts_with(&format!("{it}-token-")))
        }
        "services" => is_api_server,
        "endpoints" => {
            is_api_server
                || has_label("endpoints.kubernetes.io/managed-by")
                || has_annotation("endpoints.kubernetes.io/last-change-trigger-time")
        }
        "endpointslices.discovery.k8s.io" => {
            let manager = label(object, SLICE_MANAGER_LABEL).unwrap_or_default();
            is_api_server
                || manager.ends_with("-controller.k8s.io")
                || manager.ends_with(".karmada.io")
        }
        "leases.coordination.k8s.io" => matches!(namespace, KUBE_NODE_LEASE | KUBE_SYSTEM),
        "apiservices.apiregistration.k8s.io" => {
            has_label("kube-aggregator.kubernetes.io/automanaged")
        }
        // Another cluster must not trust the authority of this API server.
        "clustertrustbundles.certificates.k8s.io" => {
            object["spec"]["signerName"] == "kubernetes.io/kube-apiserver-serving"
        }
        "servicecidrs.networking.k8s.io" => name == "kubernetes",
        "ipaddresses.networking.k8s.io"
        | "csistoragecapacities.storage.k8s.io"
        | "certificatesigningrequests.certificates.k8s.io" => true,
        _ => ["rbac.authorization.kubernetes.io/autoupdate", "apf.kubernetes.io/autoupdate-spec"]
            .iter()
            .any(|key| annotation(object, key) == Some("true") && is_built_in(resource, object)),
    }
}

/// Charts copy the annotation `autoupdate` of roles, but rarely the label.
fn is_built_in(resource: &str, object: &Value) -> bool {
    resource.ends_with(".flowcontrol.apiserver.k8s.io")
        || label(object, BOOTSTRAPPING_LABEL) == Some("rbac-defaults")
}

/// Returns the ServiceAccount of a Secret that holds its token.
fn token_account(secret: &Value) -> Option<&str> {
    annotation(secret, ACCOUNT_NAME).filter(|_| secret["type"] == ACCOUNT_TOKEN_TYPE)
}

/// Whether the object is the agent's inventory, installation or identity, or a grant to the hub.
pub(crate) fn is_agents_own(resource: &str, object: &Value) -> bool {
    let is_system = namespace(object) == SYSTEM_NAMESPACE;
    let name = name(object);
    label(object, "app.kubernetes.io/name") == Some("kogge-agent")
        || match resource {
            "configmaps" => is_system && ["kogge-inventory", AUTOSCALER_STATE].contains(&name),
            "serviceaccounts" => is_system && name == "kogge",
            "secrets" => {
                let is_identity = ["identity.json", "used-tokens"]
                    .iter()
                    .all(|it| object["data"][it].is_string());
                // The manual gives these names to the credentials of a provider of nodes.
                let is_provider = ["management", "provider"].contains(&name);
                is_identity || is_system && (is_provider || token_account(object) == Some("kogge"))
            }
            BINDINGS | CLUSTER_ROLES => matches!(name, "kogge" | "kogge-backup" | "kogge-restore"),
            _ => false,
        }
}

/// Whether the object records a decision, a member or a key of a hub.
pub(super) fn is_hub_state(resource: &str, object: &Value) -> bool {
    let managers = items(&object["metadata"]["managedFields"]);
    // The hub applies the objects of Git, and updates its own.
    let is_internal = |it: &Value| it["manager"] == "kogge-hub" && it["operation"] == "Update";
    match resource {
        WORKS | "clusters.cluster.karmada.io" | "dnsnames.kogge.dev" => true,
        // Without them, external-dns would delete the records until the clusters have joined.
        "dnsendpoints.externaldns.k8s.io" => false,
        _ if DECISIONS.contains(&resource) => true,
        // A token that was revoked must not become valid again.
        "secrets" if object["type"] == kogge_model::well_known::JOIN_TOKEN_TYPE => true,
        _ => {
            namespace(object) == SYSTEM_NAMESPACE
                && !managers.is_empty()
                && managers.iter().all(is_internal)
        }
    }
}
