//! The API of simulated kubelets: logs, exec, attach and port forwarding.
//!
//! A real API server calls it over TLS (`listener`). The API server of a simulated cluster calls it
//! in this process (`delegate`). `options` reads the parameters of both. `proxy` answers scrapes.

mod delegate;
mod listener;
mod options;
mod proxy;

use std::sync::Arc;

use futures::StreamExt as _;
use http::{HeaderValue, Method, Response, header, request::Parts};
use kogge_apiserver::{Body, serve::Draining, status::Failure, websocket};
use kogge_model::{Resource, object};
use serde_json::{Value, json};

pub(crate) use self::delegate::InProcess;
pub use self::listener::{KubeletListener, ListenError};
use crate::{
    config::NodesConfig,
    container::{Log, LogOptions, Sandbox, Sandboxes},
    kubelet::{EXIT_CODE, Kubelet, SimulatedNodes},
    metrics::Metrics,
    query::Query,
    streams::{
        port_forward,
        remote_command::{self, OnExit, Program},
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Log,
    Exec,
    Attach,
    PortForward,
}

/// The subject of a request. `container` is empty if the request names none.
struct Target<'a> {
    namespace: &'a str,
    pod: &'a str,
    container: &'a str,
}

/// The API of all simulated nodes of a cluster.
pub(crate) struct KubeletApi {
    config: NodesConfig,
    nodes: SimulatedNodes,
    sandboxes: Arc<Sandboxes>,
}

impl KubeletApi {
    pub fn new(config: NodesConfig, kubelet: &Kubelet) -> Arc<Self> {
        Arc::new(Self { config, nodes: kubelet.nodes(), sandboxes: kubelet.sandboxes() })
    }

    fn metrics(&self) -> Metrics<'_> {
        Metrics { config: &self.config, nodes: &self.nodes }
    }

    async fn answer(
        &self,
        action: Action,
        target: &Target<'_>,
        request: &Parts,
    ) -> Result<Response<Body>, Failure> {
        if request.method != Method::GET
            && (request.method != Method::POST || action == Action::Log)
        {
            return Err(Failure::method_not_allowed());
        }
        let pod = self.pod(target).await?;
        let node = object::text(&pod, "/spec/nodeName");
        match (node, action) {
            // As in Kubernetes, so that a pending pod does not fail `kubectl logs --selector`.
            ("", Action::Log) => return Ok(Response::new(Body::empty())),
            ("", _) => return Err(not_running(&pod)),
            _ => self.require_running(node)?,
        }
        if action == Action::Log {
            return self.log(&pod, target, request).await;
        }
        let sandbox = self.sandbox(&pod, target).await?.ok_or_else(|| not_running(&pod))?;
        if action == Action::PortForward {
            return port_forward::serve(request, &pod, sandbox);
        }
        let status = options::container_status(&pod, target.container)?;
        if !status["state"]["running"].is_object() {
            return Err(Failure::bad_request(format!("container {} has ended", status["name"])));
        }
        let query = Query::of(&request.uri);
        let streams = options::streams(&query)?;
        let program = match action {
            Action::Attach if streams.stdin => {
                Program::Command(vec!["sh".to_owned()], self.end_with_shell(&pod))
            }
            Action::Attach => self.new_lines(&pod, status, sandbox.clone())?,
            _ if query.text("command").is_empty() => Err(query.invalid("command", "a program"))?,
            _ => Program::Command(query.all("command"), None),
        };
        remote_command::serve(request, streams, program, sandbox)
    }

    fn require_running(&self, node: &str) -> Result<(), Failure> {
        if self.nodes.is_running(node, &self.config.faults) {
            return Ok(());
        }
        let message = format!("the kubelet of node {node} does not respond");
        Err(Failure::new(503, "ServiceUnavailable", message))
    }

    async fn pod(&self, target: &Target<'_>) -> Result<Value, Failure> {
        match self.config.client.get(&Resource::pods(), target.namespace, target.pod).await {
            Err(error) if error.is_not_found() => Err(Failure::not_found("", "pods", target.pod)),
            found => found.map_err(|error| Failure::internal(error.chain())),
        }
    }

    /// Returns `None` if the pod does not run.
    async fn sandbox(&self, pod: &Value, target: &Target<'_>) -> Result<Option<Sandbox>, Failure> {
        let sandbox = self.sandboxes.open(pod);
        // The kubelet's watch may have reported the pod's end just before the sandbox was opened.
        match self.pod(target).await {
            Ok(it)
                if object::uid(&it) == object::uid(pod) && it["status"]["phase"] == "Running" =>
            {
                Ok(sandbox)
            }
            Err(failure) if failure.code != 404 => Err(failure),
            _ => {
                self.sandboxes.close(pod);
                Ok(None)
            }
        }
    }

    async fn log(
        &self,
        pod: &Value,
        target: &Target<'_>,
        request: &Parts,
    ) -> Result<Response<Body>, Failure> {
        let query = Query::of(&request.uri);
        let now = self.config.now;
        let options = options::log(&query, now())?;
        let status = options::container_status(pod, target.container)?;
        let status = &options::logged_run(pod, status, query.flag("previous")?)?;
        let log = Log::open(pod, status, options, now()).map_err(Failure::bad_request)?;
        let follow = if query.flag("follow")? { self.sandbox(pod, target).await? } else { None };
        // A followed log must not delay the shutdown of its API server.
        let draining = request.extensions.get::<Draining>().filter(|_| follow.is_some()).cloned();
        let lines = log.stream(follow, now);
        let body = match draining {
            Some(mut it) => Body::stream(lines.take_until(async move { it.begun().await })),
            None => Body::stream(lines),
        };
        if websocket::is_requested(&request.headers) {
            return websocket::send_bytes(request, body);
        }
        let mut response = Response::new(body);
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain"));
        Ok(response)
    }

    /// Lets the kubelet end a pod after its shell, if its only container has `stdinOnce`.
    fn end_with_shell(&self, pod: &Value) -> Option<OnExit> {
        let [container] = &pod["spec"]["containers"].as_array()?[..] else { return None };
        if container["stdinOnce"] != true || pod["spec"]["restartPolicy"] == "Always" {
            return None;
        }
        let client = self.config.client.clone();
        let pod = pod.clone();
        let end = move |code: u8| async move {
            let patch = json!({"metadata": {
                "uid": object::uid(&pod), "annotations": {EXIT_CODE: code.to_string()}}});
            let namespace = object::namespace(&pod);
            let name = object::name(&pod);
            if let Err(error) = client.merge(&Resource::pods(), namespace, name, None, &patch).await
            {
                tracing::debug!(error = %error.chain(), "could not end a pod");
            }
        };
        Some(Box::new(|code| Box::pin(end(code))))
    }

    /// Returns a program that prints the container's log from now on.
    fn new_lines(&self, pod: &Value, status: &Value, sandbox: Sandbox) -> Result<Program, Failure> {
        let options = LogOptions { tail_lines: Some(0), ..LogOptions::default() };
        let now = self.config.now;
        let log = Log::open(pod, status, options, now()).map_err(Failure::bad_request)?;
        Ok(Program::Output(log.stream(Some(sandbox), now).boxed()))
    }
}

fn not_running(pod: &Value) -> Failure {
    Failure::bad_request(format!("pod {} is not running", object::name(pod)))
}
