//! Get, list and watch on the fleet view. Only the hub's RBAC applies to them. A cluster's objects in
//! a reserved namespace need the right in all namespaces.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::Request;
use kogge_apiserver::{
    LabelColumn, Mirror, Reading, RequestInfo, Resource, Source, User, View, ViewRequest, Withheld,
    resource_metrics, status::Failure,
};
use kogge_model::well_known::CLUSTER_LABEL;
use tokio::time::timeout;

use super::{
    FleetView, Located, instance_reads, is_viewed, metrics, names,
    responses::{self, MAX_OBJECT},
};
use crate::access::ClusterApi;

const COLUMN: LabelColumn = LabelColumn { name: "Cluster", label: CLUSTER_LABEL, absent: "<hub>" };

/// Kinds that objects of the view refer to. `kubectl drain` gets the DaemonSet of a pod, and
/// `kubectl describe node` the Lease of a node. A quota has its usage only on its cluster.
const REFERENCED: [(&str, &str); 9] = [
    ("", "replicationcontrollers"),
    ("", "resourcequotas"),
    ("", "services"),
    ("apps", "daemonsets"),
    ("apps", "deployments"),
    ("apps", "statefulsets"),
    ("batch", "cronjobs"),
    ("batch", "jobs"),
    ("coordination.k8s.io", "leases"),
];

/// The time limit for one object.
pub(super) const GET_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of clusters with a warning of their own, and of those that one more warning lists.
const EXPLAINED: usize = 5;
const LISTED: usize = 100;

impl View for FleetView {
    fn serves(&self, request: &ViewRequest<'_>) -> bool {
        self.is_about_clusters(request.info)
            || !self.with_instances(request).is_empty()
            || self.may_hint(request)
    }

    fn read<'a>(&'a self, request: ViewRequest<'a>) -> BoxFuture<'a, Result<Reading, Failure>> {
        Box::pin(async move {
            let reading = self.read_clusters(request).await?;
            if matches!(reading.source, Source::Store) && self.may_hint(&request) {
                self.hint(request).await?;
            }
            Ok(reading)
        })
    }

    fn limits_itself(&self, request: &ViewRequest<'_>) -> bool {
        self.locate(request.info).is_some()
    }

    fn mirror(&self, resource: &Resource) -> Option<Arc<Mirror>> {
        self.mirrors.get(resource)
    }
}

impl FleetView {
    async fn read_clusters(&self, request: ViewRequest<'_>) -> Result<Reading, Failure> {
        let clusters = self.with_instances(&request);
        if !clusters.is_empty()
            && let Some(reading) = self.read_instances(request, clusters).await?
        {
            return Ok(reading);
        }
        if !self.is_about_clusters(request.info) {
            return Ok(Reading::default());
        }
        if let Some(reading) = self.endpoints_of_instance(request).await? {
            return Ok(reading);
        }
        let reading = match request.info.name {
            Some(_) => self.get(request).await?,
            None => self.with_claims_of_instances(&request, self.list(request).await?),
        };
        Ok(Reading { column: Some(COLUMN), ..reading })
    }

    fn is_about_clusters(&self, info: &RequestInfo) -> bool {
        is_viewed(info) || is_reference(info) && self.locate(info).is_some()
    }

    /// Reads one object from its cluster, so that a client sees its own writes.
    async fn get(&self, request: ViewRequest<'_>) -> Result<Reading, Failure> {
        let info = request.info;
        // These commands check whether a template exists before they create it.
        let is_deploying = matches!(info.command.as_str(), "kubectl apply" | "kubectl diff");
        let Some(at) = self.locate(info).filter(|_| !is_deploying) else {
            return Ok(Reading::default());
        };
        // The cluster's own RBAC decides on references.
        if !is_reference(info) && self.withheld(&request).is_some_and(|it| (it.has)(&at.api.name)) {
            return Ok(Reading::default());
        }
        let found = timeout(GET_TIMEOUT, fetch(&at, request.user, is_reference(info))).await;
        match found.unwrap_or_else(|_| Err(at.api.too_slow(GET_TIMEOUT))) {
            Ok(json) => {
                let object = responses::object(&at.api, &at.resource, &json)?;
                Ok(Source::Computed(vec![object]).into())
            }
            Err(failure) if failure.code == 404 => Ok(Reading::default()),
            // The name may also be that of a template that the client is about to create.
            Err(failure) if is_reference(info) => {
                Ok(Reading { warnings: vec![failure.message], ..Reading::default() })
            }
            Err(failure) => Err(failure),
        }
    }

    async fn list(&self, request: ViewRequest<'_>) -> Result<Reading, Failure> {
        let resource = request.resource;
        let namespace = request.namespace();
        if request.excludes_label(CLUSTER_LABEL) || !namespace.is_none_or(names::is_segment) {
            return Ok(Reading::default());
        }
        let name = request.selected_name().map(str::to_owned);
        let single = self.locate(&RequestInfo { name, ..request.info.clone() });
        let mut clusters = match (&single, request.label_values(CLUSTER_LABEL)) {
            (Some(located), _) => vec![located.api.clone()],
            (None, [only]) => Vec::from_iter(self.apis.get(only)),
            (None, _) => self.apis.all(),
        };
        clusters.retain(|it| request.allows_label(CLUSTER_LABEL, &it.name));
        let withheld = self.withheld(&request);
        let is_withheld =
            |it: &mut Arc<ClusterApi>| withheld.as_ref().is_some_and(|all| (all.has)(&it.name));
        let reserving = clusters.extract_if(.., is_withheld).count();
        let (source, warnings) = if resource.group == resource_metrics::GROUP {
            let (objects, warnings) =
                metrics::list(resource, namespace, &clusters, &self.metrics).await;
            (Source::Unpaged(objects), warnings)
        } else {
            let (mirror, mut warnings) = self.mirrors.read(resource, &clusters).await;
            warnings.extend(self.mirrors.omissions(resource, &clusters, namespace));
            (Source::Mirror(mirror), warnings)
        };
        // `kubectl delete` would take an empty list for a finished deletion.
        if let (Some(_), Some((_, why))) = (single, warnings.first()) {
            return Err(Failure::new(503, "ServiceUnavailable", why));
        }
        let mut warnings = summarize(warnings);
        if reserving > 0 {
            warnings.push(format!(
                "the namespace is reserved on {reserving} of the clusters, or nobody has accepted \
                 them; to see their {}, you need this right in all namespaces",
                resource.plural
            ));
        }
        Ok(Reading { warnings, withheld, ..source.into() })
    }

    /// Selects the clusters that reserve the namespace of a request, unless the user may see them.
    pub(super) fn withheld(&self, request: &ViewRequest<'_>) -> Option<Withheld> {
        let namespace = request.info.namespace.as_deref();
        let is_in_namespace =
            request.namespace().is_some() || instance_reads::is_namespace(request.info);
        let namespace =
            namespace.filter(|_| is_in_namespace && !request.is_allowed_everywhere())?;
        let apis = self.apis.clone();
        let namespace = namespace.to_owned();
        let has = Arc::new(move |cluster: &str| apis.withholds(cluster, &namespace));
        Some(Withheld { label: CLUSTER_LABEL, has })
    }
}

pub(super) fn is_reference(info: &RequestInfo) -> bool {
    !info.is_local
        && info.subresource.is_empty()
        && REFERENCED.contains(&(&info.group, &info.resource))
}

/// GETs an object for a user, with the user's rights or with those of the agent.
async fn fetch(at: &Located, user: &User, impersonates: bool) -> Result<Bytes, Failure> {
    let (_permit, response) = if impersonates {
        (None, at.api.forward(user, &at.path, Request::default()).await?)
    } else {
        (Some(at.api.permit(user)?), at.api.read(&at.path).await?)
    };
    at.api.collect(responses::success(&at.api, response).await?, MAX_OBJECT).await
}

/// Shortens the warnings of many clusters. Each comes with the name of its cluster.
pub(super) fn summarize(mut warnings: Vec<(String, String)>) -> Vec<String> {
    let rest = warnings.split_off(warnings.len().min(EXPLAINED));
    let mut texts: Vec<String> = warnings.into_iter().map(|(_, text)| text).collect();
    if !rest.is_empty() {
        let names: Vec<&str> =
            rest.iter().take(LISTED).map(|(cluster, _)| cluster.as_str()).collect();
        let more = if rest.len() > LISTED { ", ..." } else { "" };
        texts.push(format!("also missing or outdated: {}{more}", names.join(", ")));
    }
    texts
}
