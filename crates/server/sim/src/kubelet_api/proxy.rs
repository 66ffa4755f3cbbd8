//! The subresource `proxy` of pods and nodes. Each answers a scrape with one series.

use http::{HeaderValue, Response, header};
use kogge_apiserver::{Body, RequestInfo, status::Failure};
use kogge_model::{Resource, object};

use super::{KubeletApi, Target, not_running};

pub(super) fn handles(info: &RequestInfo) -> bool {
    let is_served = matches!(info.resource.as_str(), "pods" | "nodes");
    info.group.is_empty() && is_served && info.subresource == "proxy"
}

impl KubeletApi {
    /// `path` is the whole path of the request.
    pub(super) async fn proxy(
        &self,
        info: &RequestInfo,
        path: &str,
    ) -> Result<Response<Body>, Failure> {
        if info.verb != "get" {
            return Err(Failure::method_not_allowed());
        }
        let address = info.name.as_deref().unwrap_or_default();
        let parts: Vec<&str> = address.split(':').collect();
        let ([name] | [name, _] | [_, name, _]) = parts[..] else {
            return Err(Failure::bad_request("the name must be [SCHEME:]NAME[:PORT]"));
        };
        // The segments before it are /api/v1[/namespaces/NAME]/RESOURCE/NAME/proxy.
        let skipped = if info.namespace.is_some() { 8 } else { 6 };
        let path = path.splitn(skipped + 1, '/').nth(skipped).unwrap_or_default();
        let (node, family) = match (info.resource.as_str(), path) {
            ("pods", "metrics") => (self.node_of(info, name).await?, "kogge_sim_pod_info"),
            ("nodes", "metrics") => (self.node(name).await?, "kogge_sim_kubelet_info"),
            ("nodes", "metrics/cadvisor") => (self.node(name).await?, "kogge_sim_cadvisor_info"),
            _ => return Err(Failure::new(404, "NotFound", "the simulator serves only /metrics")),
        };
        self.require_running(&node)?;
        let text = format!(
            "# HELP {family} The simulated object that answers.\n# TYPE {family} gauge\n\
             {family}{{name=\"{name}\"}} 1\n"
        );
        let mut response = Response::new(Body::whole(text));
        let format = HeaderValue::from_static("text/plain; version=0.0.4");
        response.headers_mut().insert(header::CONTENT_TYPE, format);
        Ok(response)
    }

    /// The name of a running pod's node.
    async fn node_of(&self, info: &RequestInfo, pod: &str) -> Result<String, Failure> {
        let namespace = info.namespace.as_deref().unwrap_or_default();
        let pod = self.pod(&Target { namespace, pod, container: "" }).await?;
        if pod["status"]["phase"] != "Running" {
            return Err(not_running(&pod));
        }
        Ok(object::text(&pod, "/spec/nodeName").to_owned())
    }

    /// The name of a node that exists.
    async fn node(&self, name: &str) -> Result<String, Failure> {
        match self.config.client.get(&Resource::nodes(), "", name).await {
            Ok(_) => Ok(name.to_owned()),
            Err(error) if error.is_not_found() => Err(Failure::not_found("", "nodes", name)),
            Err(error) => Err(Failure::internal(error.chain())),
        }
    }
}
