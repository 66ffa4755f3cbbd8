//! Creates the objects that every cluster has from the start.

use http::Method;
use kogge_model::well_known::{KUBE_NODE_LEASE, KUBE_PUBLIC, KUBE_SYSTEM};
use serde_json::{Value, json};

use crate::{authz, object::meta, server::ApiServer, status::Failure};

const NAMESPACES: [&str; 4] = ["default", KUBE_SYSTEM, KUBE_PUBLIC, KUBE_NODE_LEASE];
const SERVICES: &str = "/api/v1/namespaces/default/services";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

/// Creates missing objects through the API. Leaves existing ones unchanged.
pub(crate) async fn run(server: &ApiServer) -> Result<(), Failure> {
    for name in NAMESPACES {
        let object = json!({"metadata": {"name": name}});
        ensure(server, "/api/v1/namespaces", &object).await?;
    }
    ensure(server, SERVICES, &api_service()).await?;
    for object in authz::bootstrap::objects() {
        let plural = match object["kind"].as_str() {
            Some("ClusterRole") => "clusterroles",
            _ => "clusterrolebindings",
        };
        ensure(server, &format!("{RBAC}/{plural}"), &object).await?;
    }
    Ok(())
}

/// The Service through which pods reach the API server. It has the first address of a cluster's
/// service range.
fn api_service() -> Value {
    json!({
        "metadata": {
            "name": "kubernetes", "labels": {"component": "apiserver", "provider": "kubernetes"},
        },
        "spec": {
            "clusterIP": "10.96.0.1",
            "ports": [{"name": "https", "port": 443, "protocol": "TCP", "targetPort": 6443}],
        },
    })
}

async fn ensure(server: &ApiServer, path: &str, object: &Value) -> Result<(), Failure> {
    let path = path.to_owned();
    let name = meta(object, "name");
    if server.ask(Method::GET, &format!("{path}/{name}"), None).await.0 == 200 {
        return Ok(());
    }
    match server.ask(Method::POST, &path, Some(object)).await {
        (201 | 409, _) => Ok(()),
        (code, status) => {
            let why = status["message"].as_str().unwrap_or_default();
            Err(Failure::new(
                code,
                "InternalError",
                format!("could not create {path}/{name}: {why}"),
            ))
        }
    }
}
