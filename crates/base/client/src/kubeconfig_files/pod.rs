//! The credentials that Kubernetes gives to a pod.

use std::{env, path::Path};

use serde_json::json;

use crate::{
    Client,
    command_error::{Context as _, Result, require},
};

/// The directory with the token of the pod's ServiceAccount.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// Returns a client of the cluster that runs this process, or `None` outside of a pod. The client
/// reads the token again each minute, since the kubelet replaces it.
pub async fn in_pod() -> Result<Option<Client>> {
    let [host, port] = ["KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"].map(env::var);
    let (Ok(host), Ok(port)) = (host, port) else { return Ok(None) };
    let token = format!("{ACCOUNT}/token");
    require(
        Path::new(&token).exists(),
        format!(
            "{token} is missing; set automountServiceAccountToken: true in the pod, or use --kubeconfig"
        ),
    )?;
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let cluster = json!({"server": format!("https://{host}:{port}"),
        "certificate-authority": format!("{ACCOUNT}/ca.crt")});
    let config = crate::kubeconfig::single("pod", &cluster, &json!({"tokenFile": token}));
    let client = crate::from_kubeconfig(&config.to_string(), None).await;
    client.map(Some).context("could not use the ServiceAccount of this pod")
}
