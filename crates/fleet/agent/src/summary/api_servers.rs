//! Finds the addresses at which other members may reach the cluster's API server.
//!
//! A pod knows only the ClusterIP. The EndpointSlice `default/kubernetes` has the servers'
//! own addresses.

use kogge_api::fleet::{AgentSummary, ApiServerAddress};
use kogge_client::{Address, Client, Error};
use kogge_model::{
    Resource, object,
    well_known::{KUBE_SYSTEM, ROOT_CA},
};
use serde_json::Value;

/// Every API server has this name in its certificate.
const SERVICE_NAME: &str = "kubernetes.default.svc";

/// The sources of the addresses.
#[derive(Clone, Debug, Default)]
pub struct ApiServers {
    /// From a flag, or from the agent's kubeconfig.
    pub given: Vec<Address>,
    /// Whether the endpoints of the Service `kubernetes` are added.
    pub detects: bool,
}

impl ApiServers {
    /// Returns the addresses and their authority. That is always the cluster's own: with the
    /// authority of a kubeconfig, a proxy in front of a dead cluster would count as an answer.
    pub(super) async fn read(&self, client: &Client) -> Result<AgentSummary, Error> {
        let given = |api_server: &Address| ApiServerAddress {
            address: api_server.dial.clone(),
            server_name: api_server.host.clone(),
        };
        let mut api_servers: Vec<_> = self.given.iter().map(given).collect();
        if self.detects {
            let group = "discovery.k8s.io";
            let kind = "EndpointSlice";
            let slices = Resource::new(group, "v1", kind, "endpointslices", true);
            let listed = client.list(&slices, "default", "kubernetes.io/service-name=kubernetes");
            api_servers.extend(or_default(listed.await)?.iter().flat_map(endpoints));
        }
        api_servers.dedup_by(|a, b| a.address == b.address);
        api_servers.truncate(AgentSummary::MAX_ADDRESSES);
        if api_servers.is_empty() {
            return Ok(AgentSummary::default());
        }
        let root = client.get(&Resource::config_maps(), KUBE_SYSTEM, ROOT_CA).await;
        let root = or_default(root)?;
        let certificate_authority = object::text(&root, "/data/ca.crt").to_owned();
        Ok(AgentSummary { api_servers, certificate_authority, ..AgentSummary::default() })
    }
}

/// A role of an earlier release may lack the right, and a simulated cluster the kind.
fn or_default<T: Default>(read: Result<T, Error>) -> Result<T, Error> {
    match read {
        Err(error) if error.is_forbidden() || error.is_not_found() => Ok(T::default()),
        other => other,
    }
}

fn endpoints(slice: &Value) -> Vec<ApiServerAddress> {
    // The API server writes only this slice. A user of the namespace may have labelled others.
    if object::name(slice) != "kubernetes" {
        return Vec::new();
    }
    let port = object::number(slice, "/ports/0/port").unwrap_or(443);
    let hosts = object::items(slice, "/endpoints").iter();
    let hosts = hosts.flat_map(|it| object::items(it, "/addresses")).filter_map(Value::as_str);
    let address = |host: &str| ApiServerAddress {
        address: if host.contains(':') {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        },
        server_name: SERVICE_NAME.to_owned(),
    };
    hosts.map(address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_slice_of_the_api_server_gives_addresses() {
        let mut slice = serde_json::json!({"metadata": {"name": "kubernetes"},
            "ports": [{"name": "https", "port": 6443}],
            "endpoints": [{"addresses": ["192.0.2.1"]}, {"addresses": ["2001:db8::1"]}]});
        let found: Vec<String> = endpoints(&slice).into_iter().map(|it| it.address).collect();
        assert_eq!(found, ["192.0.2.1:6443", "[2001:db8::1]:6443"]);
        slice["metadata"]["name"] = "kubernetes-2".into();
        assert!(endpoints(&slice).is_empty());
    }
}
