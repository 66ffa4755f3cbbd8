//! Connects the API server of a simulated cluster to its kubelets, without a port of their own.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response};
use kogge_apiserver::{
    ApiServer, Body, Delegate, Encoded, Reading, RequestInfo, Source, User, View, ViewRequest,
    resource_metrics, status::Failure,
};

use super::{Action, KubeletApi, Target, proxy};
use crate::query::Query;

/// The reference is weak, because the kubelets' client keeps the API server alive.
pub(crate) struct InProcess(Weak<KubeletApi>);

impl InProcess {
    /// Lets the server answer streams of pods and `metrics.k8s.io` while `api` lives.
    pub fn connect(server: &ApiServer, api: &Arc<KubeletApi>) {
        let link = Arc::new(Self(Arc::downgrade(api)));
        server.delegate_to(link.clone());
        server.serve_views(vec![link]);
    }

    fn api(&self) -> Result<Arc<KubeletApi>, Failure> {
        let stopped = || Failure::new(503, "ServiceUnavailable", "the kubelets have stopped");
        self.0.upgrade().ok_or_else(stopped)
    }
}

fn parse(info: &RequestInfo) -> Option<(Action, Target<'_>)> {
    let action = match info.subresource.as_str() {
        "log" => Action::Log,
        "exec" => Action::Exec,
        "attach" => Action::Attach,
        "portforward" => Action::PortForward,
        _ => return None,
    };
    let is_pod = info.group.is_empty() && info.version == "v1" && info.resource == "pods";
    let namespace = info.namespace.as_deref()?;
    let pod = info.name.as_deref()?;
    is_pod.then_some((action, Target { namespace, pod, container: "" }))
}

impl Delegate for InProcess {
    fn handles(&self, _: &User, info: &RequestInfo) -> bool {
        parse(info).is_some() || proxy::handles(info)
    }

    fn answer(
        &self,
        _: Arc<User>,
        info: RequestInfo,
        request: Request<Bytes>,
    ) -> BoxFuture<'_, Result<Response<Body>, Failure>> {
        Box::pin(async move {
            if proxy::handles(&info) {
                return self.api()?.proxy(&info, request.uri().path()).await;
            }
            let (action, target) = parse(&info).ok_or_else(Failure::no_such_resource)?;
            let query = Query::of(request.uri());
            let target = Target { container: query.text("container"), ..target };
            self.api()?.answer(action, &target, &request.into_parts().0).await
        })
    }
}

impl View for InProcess {
    fn serves(&self, request: &ViewRequest<'_>) -> bool {
        request.info.group == resource_metrics::GROUP
    }

    fn read<'a>(&'a self, request: ViewRequest<'a>) -> BoxFuture<'a, Result<Reading, Failure>> {
        Box::pin(async move {
            let objects = self.api()?.metrics().list(request.info, "").await?;
            let encoded = objects.iter().map(|it| Encoded::new(request.resource, it));
            Ok(Source::Unpaged(encoded.collect()).into())
        })
    }
}
