//! Registers the simulator's metrics with a real API server on the same machine.
//!
//! An APIService without its server breaks discovery and the deletion of namespaces. So the caller
//! must unregister before it stops, also after a failed registration.

use std::time::Duration;

use kogge_apiserver::resource_metrics::{GROUP, VERSION};
use kogge_client::{Apply, Client, DeleteOptions, Error};
use kogge_model::{Resource, object::is_true, well_known::KUBE_SYSTEM};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

const SERVICE: &str = "kogge-sim-metrics";
/// Time for the API server to reach the metrics.
const TIMEOUT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(100);

/// Directs `metrics.k8s.io` to the kubelets at `port`, and waits until the API server serves it.
/// Returns false and changes nothing if the cluster has metrics of its own.
pub async fn register_metrics(client: &Client, port: u16) -> Result<bool, Error> {
    let path = format!("/apis/{GROUP}/{VERSION}");
    match registered_service(client).await? {
        Some(service) if service["name"] != SERVICE => return Ok(false),
        None if client.raw(&path).await.is_ok() => return Ok(false),
        _ => {}
    }
    // Endpoints may not have a loopback address, but an external name may be one.
    let service = json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": SERVICE, "namespace": KUBE_SYSTEM},
        "spec": {"type": "ExternalName", "externalName": "127.0.0.1"},
    });
    let api_service = json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": name()},
        "spec": {"group": GROUP, "version": VERSION, "groupPriorityMinimum": 100,
            "versionPriority": 100, "insecureSkipTLSVerify": true, "service": reference(port)},
    });
    for (resource, object) in [(services(), service), (api_services(), api_service)] {
        let options = Apply { manager: "kogge-sim", force: true, dry_run: false };
        client.apply(&resource, &object, options).await?;
    }
    let deadline = Instant::now() + TIMEOUT;
    loop {
        sleep(POLL).await;
        // The client logs an error for each request to an API that is not available.
        if !is_available(client).await? && Instant::now() < deadline {
            continue;
        }
        match client.raw(&path).await {
            Err(_) if Instant::now() < deadline => {}
            answer => return answer.map(|_| true),
        }
    }
}

/// Deletes the objects of [`register_metrics`], unless the APIService has another destination.
pub async fn unregister_metrics(client: &Client, port: u16) -> Result<(), Error> {
    let options = DeleteOptions::default();
    match registered_service(client).await? {
        Some(service) if service != reference(port) => return Ok(()),
        Some(_) => client.delete(&api_services(), "", &name(), &options).await?,
        None => {}
    }
    match client.delete(&services(), KUBE_SYSTEM, SERVICE, &options).await {
        Err(error) if error.is_not_found() => Ok(()),
        deleted => deleted,
    }
}

/// Returns `spec.service` of the APIService, if that exists.
async fn registered_service(client: &Client) -> Result<Option<Value>, Error> {
    match client.get(&api_services(), "", &name()).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => Ok(Some(found?["spec"]["service"].clone())),
    }
}

async fn is_available(client: &Client) -> Result<bool, Error> {
    let api_service = client.get(&api_services(), "", &name()).await?;
    Ok(is_true(&api_service, "Available"))
}

fn name() -> String {
    format!("{VERSION}.{GROUP}")
}

fn reference(port: u16) -> Value {
    json!({"namespace": KUBE_SYSTEM, "name": SERVICE, "port": port})
}

fn services() -> Resource {
    Resource::new("", "v1", "Service", "services", true)
}

fn api_services() -> Resource {
    Resource::new("apiregistration.k8s.io", "v1", "APIService", "apiservices", false)
}
