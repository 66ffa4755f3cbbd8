//! The objects that a join writes to the hub.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::{
    fleet::{SyncMode, TOKEN_ACCESS, TOKEN_READ_ONLY},
    kind::CLUSTER,
};
use kogge_client::Credentials;
use kogge_model::well_known::SYSTEM_NAMESPACE;
use kogge_protocol::{
    endpoint::{ENDPOINT, Record as EndpointRecord},
    set_location,
};
use serde_json::{Value, json};

use super::Facts;

/// Returns the namespace of kogge's own objects.
pub fn namespace_object() -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SYSTEM_NAMESPACE}})
}

/// Returns the Secret on the hub with a cluster's credentials.
pub fn secret_object(cluster: &str, credentials: &Credentials) -> Value {
    let Credentials { server, ca, token, tls_server_name, proxy_url, .. } = credentials;
    let fields = [
        ("token", Some(token.as_bytes())),
        ("caBundle", ca.as_deref()),
        ("tlsServerName", tls_server_name.as_deref().map(str::as_bytes)),
        ("proxyURL", proxy_url.as_deref().map(str::as_bytes)),
        (TOKEN_ACCESS, credentials.is_read_only.then_some(TOKEN_READ_ONLY.as_bytes())),
    ];
    let data: BTreeMap<&str, String> =
        fields.into_iter().filter_map(|(key, it)| Some((key, STANDARD.encode(it?)))).collect();
    let insecure = credentials.insecure_skip_tls_verification;
    let record = EndpointRecord::new(server, insecure, token.as_bytes());
    json!({"apiVersion": "v1", "kind": "Secret", "data": data,
        "metadata": {"name": secret_name(cluster), "namespace": SYSTEM_NAMESPACE,
            "annotations": {ENDPOINT: record.text()}}})
}

pub(super) fn cluster_object(
    name: &str,
    facts: Facts<'_>,
    address: &Credentials,
    uid: &str,
) -> Value {
    let labels: BTreeMap<&String, &String> = facts.labels.iter().map(|(k, v)| (k, v)).collect();
    let mut cluster = json!({
        "apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
        "metadata": {"name": name, "labels": labels},
        "spec": {
            "id": uid, "syncMode": SyncMode::Push, "apiEndpoint": address.server,
            "secretRef": {"namespace": SYSTEM_NAMESPACE, "name": secret_name(name)},
        },
    });
    if address.insecure_skip_tls_verification {
        cluster["spec"]["insecureSkipTLSVerification"] = true.into();
    }
    set_location(&mut cluster, facts.location);
    cluster
}

/// Returns the name of the Secret on the hub that contains a cluster's token.
pub fn secret_name(cluster: &str) -> String {
    format!("cluster-{cluster}")
}
