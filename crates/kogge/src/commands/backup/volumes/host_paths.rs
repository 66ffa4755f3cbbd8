//! Finds out whether a cluster admits Velero's node agent, which mounts the kubelet's directory.
//!
//! The cluster gets dry runs of two pods that differ only in that volume. If it refuses both, for
//! example because the user has no rights there, nothing is known, and the installation goes on.

use anyhow::bail;
use kogge_api::fleet::Cluster;
use kogge_client::{Apply, Client, Error, Fault, through_hub};
use kogge_model::{Resource, command, object::group_of};
use serde_json::{Value, json};

use super::{
    APPLY,
    add_on::{NAMESPACE, VERSION},
};

/// Autopilot serves this group. Standard clusters of GKE may serve it too, and admit the volume.
const AUTOPILOT_GROUP: &str = "auto.gke.io";
const KUBELET_PODS: &str = "/var/lib/kubelet/pods";

pub struct Probe {
    hub: Client,
    /// `None` if the values ask for no such volume.
    path: Option<String>,
}

impl Probe {
    /// `values` are those of Velero's chart.
    pub fn new(hub: &Client, values: &Value) -> Self {
        let agent = &values["nodeAgent"];
        let is_needed = values["deployNodeAgent"] == true && agent["disableHostPath"] != true;
        let path = agent["podVolumePath"].as_str().unwrap_or(KUBELET_PODS);
        Self { hub: hub.clone(), path: is_needed.then(|| path.to_owned()) }
    }

    /// Fails with the cluster's own reason, and with the way out.
    pub async fn check(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let name = &cluster.metadata.name;
        let client = through_hub(&self.hub, name, |_| {});
        let may_be_autopilot = serves(cluster, AUTOPILOT_GROUP);
        let mut namespace = NAMESPACE;
        let mut plain = dry_run(&client, &pod(namespace, None)).await;
        if may_be_autopilot && plain.as_ref().is_err_and(Error::is_not_found) {
            // Autopilot has the same rules for all namespaces of users.
            namespace = "default";
            plain = dry_run(&client, &pod(namespace, None)).await;
        }
        if plain.is_err() {
            return Ok(());
        }
        let refusal = match dry_run(&client, &pod(namespace, Some(path))).await {
            Err(error) if is_refusal(&error) => error.fault,
            _ => return Ok(()),
        };
        let advice = if may_be_autopilot {
            "GKE Autopilot never allows that volume, so leave such a cluster out with --cluster"
                .to_owned()
        } else {
            let label = command!(
                "kubectl label namespace {} pod-security.kubernetes.io/enforce=privileged --overwrite",
                NAMESPACE
            );
            format!(
                "Leave the cluster out with --cluster, or allow the volume. For Pod Security, run there: {label}"
            )
        };
        bail!(
            "{name} refuses Velero's node agent, which needs the hostPath {path}: {refusal}\n{advice}"
        )
    }
}

pub fn serves(cluster: &Cluster, group: &str) -> bool {
    let mut served = cluster.status.api_enablements.iter();
    served.any(|it| group_of(&it.group_version) == group)
}

/// Pod Security answers with 403, webhooks with 400, and admission policies with 422.
fn is_refusal(error: &Error) -> bool {
    matches!(error.fault, Fault::Forbidden(_) | Fault::Invalid(_))
}

async fn dry_run(cluster: &Client, pod: &Value) -> Result<Value, Error> {
    cluster.apply(&Resource::pods(), pod, Apply { dry_run: true, ..APPLY }).await
}

/// Without the volume, the pod meets the Pod Security Standard `restricted`. It has the name and the
/// labels by which a policy may exempt the node agent.
fn pod(namespace: &str, host_path: Option<&str>) -> Value {
    let volume = match host_path {
        Some(path) => json!({"name": "pods", "hostPath": {"path": path}}),
        None => json!({"name": "pods", "emptyDir": {}}),
    };
    let context = json!({"runAsNonRoot": true, "allowPrivilegeEscalation": false,
        "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}});
    json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "node-agent-trial", "namespace": namespace,
            "labels": {"name": "node-agent", "role": "node-agent", "app.kubernetes.io/name": "velero"}},
        "spec": {"volumes": [volume], "containers": [{
            "name": "node-agent", "image": format!("docker.io/velero/velero:{VERSION}"),
            "securityContext": context, "volumeMounts": [{"name": "pods", "mountPath": "/host_pods"}]}]}})
}
