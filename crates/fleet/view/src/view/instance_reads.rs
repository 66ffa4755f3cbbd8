//! Get, list and watch for the objects of instances.
//!
//! Programs that manage templates must never meet these objects. So a list has them only if it is a
//! table, or if it selects a cluster or a name with one.

use std::collections::BTreeSet;

use kogge_apiserver::{Reading, RequestInfo, Source, ViewRequest, status::Failure};
use kogge_model::{
    ObjectKey, command, object,
    text::list,
    well_known::{CLUSTER_LABEL, SERVICE_NAME_LABEL},
};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    FleetView, instances, names,
    reads::{GET_TIMEOUT, summarize},
    responses::{self, MAX_OBJECT},
};

pub(super) const MOST_NAMED: usize = 5;

/// These commands of kubectl only work on objects that run.
const INSPECTING: [&str; 8] =
    ["attach", "cp", "describe", "exec", "logs", "port-forward", "rollout", "scale"];

fn is_inspecting(info: &RequestInfo) -> bool {
    info.command.split(' ').nth(1).is_some_and(|it| INSPECTING.contains(&it))
}

/// Whether kubectl shows the answer to a person, and creates nothing after a 404.
pub(super) fn is_shown(info: &RequestInfo) -> bool {
    info.verb == "get" && (info.command == "kubectl get" || is_inspecting(info))
}

pub(super) fn is_namespace(info: &RequestInfo) -> bool {
    !info.is_local && info.group.is_empty() && info.resource == "namespaces"
}

/// Whether the objects of instances may be in the answer to a request.
pub(super) fn may_include(info: &RequestInfo) -> bool {
    let is_kind = instances::kind_of(info).is_some();
    let includes = match info.name.as_deref() {
        Some(name) => {
            is_kind && names::split(name).is_some()
                || (is_kind || is_namespace(info)) && is_shown(info)
        }
        None => {
            is_kind
                && (info.is_table
                    || info.selects_cluster
                    || is_inspecting(info)
                    || info.command == "kubectl wait")
        }
    };
    includes && info.subresource.is_empty()
}

impl FleetView {
    /// The clusters whose instances add to the answer of a request. Empty if the store answers alone.
    pub(super) fn with_instances(&self, request: &ViewRequest<'_>) -> BTreeSet<String> {
        let info = request.info;
        let resource = request.resource;
        let name = info.name.as_deref().or(request.selected_name());
        let named =
            name.and_then(names::split).filter(|(_, cluster)| self.apis.get(cluster).is_some());
        let is_wanted = match (name, named) {
            (_, Some(_)) => instances::kind_of(info).is_some() && info.subresource.is_empty(),
            (Some(_), None) => info.name.is_some() && may_include(info),
            (None, None) => may_include(info) && (info.is_table || info.selects_cluster),
        };
        let is_stored = |name| self.store.get(&resource.key(request.namespace(), name)).is_some();
        if !is_wanted || name.is_some_and(is_stored) || request.excludes_label(CLUSTER_LABEL) {
            return BTreeSet::new();
        }
        let Some(name) = name else {
            let listed =
                instances::clusters_with_kind(&self.cache, &resource.group, &resource.kind);
            return &listed | &self.with_unlisted(request);
        };
        if is_namespace(info) {
            return instances::clusters_with_namespace(&self.cache, name);
        }
        let Some((plain, cluster)) = named else { return BTreeSet::new() };
        let mut clusters = self.with_listed(request, plain);
        // A program that looks for a template of this name must not depend on the cluster.
        if is_shown(info) {
            clusters.extend(self.with_unlisted(request));
        }
        clusters.retain(|it| it == cluster);
        clusters
    }

    /// The clusters whose instances name an object of the request's kind and namespace.
    pub(super) fn with_listed(&self, request: &ViewRequest<'_>, name: &str) -> BTreeSet<String> {
        let resource = request.resource;
        let namespace = request.namespace().unwrap_or_default();
        let key = ObjectKey::new(&resource.group, &resource.kind, namespace, name);
        instances::owners(&self.cache, &key).into_iter().map(|(cluster, _)| cluster).collect()
    }

    pub(super) fn with_unlisted(&self, request: &ViewRequest<'_>) -> BTreeSet<String> {
        instances::clusters_with_unlisted(&self.cache, &request.resource.kind, request.namespace())
    }

    /// `None` if the request is for no object of an instance after all.
    pub(super) async fn read_instances(
        &self,
        request: ViewRequest<'_>,
        mut clusters: BTreeSet<String>,
    ) -> Result<Option<Reading>, Failure> {
        let info = request.info;
        let withheld = self.withheld(&request);
        clusters.retain(|name| withheld.as_ref().is_none_or(|it| !(it.has)(name)));
        let Some(name) = info.name.as_deref() else {
            clusters.retain(|it| request.allows_label(CLUSTER_LABEL, it));
            let apis: Vec<_> = clusters.iter().filter_map(|it| self.apis.get(it)).collect();
            let (mirror, warnings) = self.mirrors.read(request.resource, &apis).await;
            let warnings = summarize(warnings);
            return Ok(Some(Reading { warnings, withheld, ..Source::Mirror(mirror).into() }));
        };
        if clusters.is_empty() {
            return Ok(None);
        }
        if is_namespace(info) {
            return only_on_clusters(info, name, &clusters).map(Some);
        }
        let Some((plain, cluster)) = names::split(name) else { return Ok(None) };
        self.get_of_instance(request, plain, cluster).await
    }

    /// `kubectl describe service/web.eu` selects its EndpointSlices by that name, and they have the plain one.
    pub(super) async fn endpoints_of_instance(
        &self,
        request: ViewRequest<'_>,
    ) -> Result<Option<Reading>, Failure> {
        let resource = request.resource;
        let is_list = resource.kind == "EndpointSlice" && request.info.verb == "list";
        let [service] = request.label_values(SERVICE_NAME_LABEL) else { return Ok(None) };
        let Some((plain, cluster)) = names::split(service).filter(|_| is_list) else {
            return Ok(None);
        };
        let key = ObjectKey::new("", "Service", request.namespace().unwrap_or_default(), plain);
        let is_visible =
            instances::owners(&self.cache, &key).iter().any(|(name, _)| name == cluster)
                && self.withheld(&request).is_none_or(|it| !(it.has)(cluster));
        let Some(api) = self.apis.get(cluster).filter(|_| is_visible) else { return Ok(None) };
        let _permit = api.permit(request.user)?;
        let path = responses::collection(resource, request.namespace());
        let path = format!("{path}?labelSelector={SERVICE_NAME_LABEL}%3D{plain}");
        let json = timeout(GET_TIMEOUT, responses::get(&api, &path, MAX_OBJECT)).await;
        let listed = responses::value(&api, &json.map_err(|_| api.too_slow(GET_TIMEOUT))??)?;
        let renamed = |slice: &Value| {
            let mut slice = names::on_fleet(slice.clone(), resource, cluster)?;
            slice["metadata"]["labels"][SERVICE_NAME_LABEL] = service.as_str().into();
            Some(slice)
        };
        Ok(Some(
            Source::Computed(object::items(&listed, "/items").iter().filter_map(renamed).collect())
                .into(),
        ))
    }

    pub(super) async fn get_of_instance(
        &self,
        request: ViewRequest<'_>,
        name: &str,
        cluster: &str,
    ) -> Result<Option<Reading>, Failure> {
        let resource = request.resource;
        let namespace = request.namespace();
        let api = self.apis.get(cluster).filter(|_| namespace.is_some_and(names::is_segment));
        // These commands check whether a template exists before they create it.
        let is_deploying =
            matches!(request.info.command.as_str(), "kubectl apply" | "kubectl diff");
        let Some(api) = api.filter(|_| !is_deploying) else { return Ok(None) };
        let read = async {
            let _permit = api.permit(request.user)?;
            let response = api.read_as_agent(&resource.path(namespace, name)).await?;
            api.collect(responses::success(&api, response).await?, MAX_OBJECT).await
        };
        let json = match timeout(GET_TIMEOUT, read)
            .await
            .unwrap_or_else(|_| Err(api.too_slow(GET_TIMEOUT)))
        {
            Err(failure) if failure.code == 404 => return Ok(Some(Reading::default())),
            other => other?,
        };
        let mut object = responses::object(&api, resource, &json)?;
        let owner = instances::owner_by_labels(&self.cache, &object, cluster);
        let Some(instance) = owner.and_then(|it| self.cache.value(&it)) else { return Ok(None) };
        let key = ObjectKey { name: name.to_owned(), ..ObjectKey::of(&object) };
        instances::annotate(&mut object, &key, &instance);
        Ok(Some(Source::Computed(vec![object]).into()))
    }
}

/// After a missing object kubectl reads its namespace, and shows that error if there is one. A script
/// may ask with `get` or `describe` whether it has to create the namespace, so these get their 404.
fn only_on_clusters(
    info: &RequestInfo,
    name: &str,
    clusters: &BTreeSet<String>,
) -> Result<Reading, Failure> {
    if is_inspecting(info) && info.command != "kubectl describe" {
        let namespace: Value = json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": name}, "status": {"phase": "Active"}});
        return Ok(Source::Computed(vec![namespace]).into());
    }
    let mut failure = Failure::not_found("", "namespaces", name);
    failure.message.push_str(&format!(
        " on the hub, but instances use it on {}; their objects have the name NAME.CLUSTER: {}",
        list(clusters, MOST_NAMED),
        command!("kubectl get deployments,services -n {}", name)
    ));
    Err(failure)
}
