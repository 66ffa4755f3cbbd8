//! Prometheus' HTTP service discovery for the exporters on clusters.
//!
//! The hub lists their objects at each request, as the calling user. It starts no watch and keeps
//! nothing, so discovery does not keep a mirror of the fleet view alive. Clusters send only metadata
//! if names and annotations suffice.
//!
//! Reading order: `query`, [`Discovery`], `targets`. `routes/targets` serves it.

mod query;
mod targets;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderValue, Request, header};
use kogge_apiserver::{User, status::Failure};
use kogge_client::encode;
use kogge_model::{object, well_known::SERVICE_NAME_LABEL};
use kogge_view::{
    access::ClusterApi,
    view::responses::{self, MAX_PAGE, Page},
};
use serde_json::Value;
use tokio::time::timeout;

pub use self::{query::Query, targets::Target};
use self::{
    query::Role,
    targets::{Route, is_scraped},
};

/// The time limit for all lists of one cluster.
const TIMEOUT: Duration = Duration::from_secs(20);

const PAGE_SIZE: usize = 500;

/// The most JSON that one list of one cluster may keep in memory.
const MAX_KEPT: usize = 32 << 20;

/// The targets of one role on one cluster.
const MAX_TARGETS: usize = 20_000;

/// The number of Services in one label selector. It keeps the URL below 4 KiB.
const SELECTED_SERVICES: usize = 50;

const WHOLE: &str = "application/json";
const METADATA: &str =
    "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";

#[derive(Default)]
pub(crate) struct Found {
    pub targets: Vec<Target>,
    /// A line for each object with an invalid annotation.
    pub warnings: Vec<String>,
}

/// One request, on one cluster.
pub(crate) struct Discovery<'a> {
    pub api: &'a ClusterApi,
    pub user: &'a User,
    pub query: &'a Query,
    /// The host and port at which the user reaches the hub.
    pub hub: &'a str,
}

impl Discovery<'_> {
    pub async fn run(self) -> Result<Found, Failure> {
        timeout(TIMEOUT, self.discover()).await.map_err(|_| self.api.too_slow(TIMEOUT))?
    }

    async fn discover(&self) -> Result<Found, Failure> {
        let is_direct = self.query.is_direct;
        let route = Route { hub: self.hub, cluster: &self.api.name, is_direct };
        match self.query.role {
            Role::ApiServers => self.gather([Ok(vec![route.api_server()])]),
            role @ (Role::Kubelets | Role::Cadvisors) => {
                let path = if role == Role::Kubelets { "metrics" } else { "metrics/cadvisor" };
                let nodes = self.list("/api/v1", "nodes?", METADATA, |_| true).await?;
                self.gather(nodes.iter().map(|it| Ok(Vec::from_iter(route.kubelet(it, path)))))
            }
            Role::Pods => {
                let running = "pods?fieldSelector=status.phase%3DRunning&";
                let form = if is_direct { WHOLE } else { METADATA };
                let pods = self.list("/api/v1", running, form, is_scraped).await?;
                self.gather(pods.iter().map(|it| route.pod(it)))
            }
            Role::Services => {
                let services = self.list("/api/v1", "services?", METADATA, is_scraped).await?;
                let slices = self.slices(&services).await?;
                let mut by_service = by_service(&slices);
                self.gather(services.iter().map(|service| {
                    let own =
                        by_service.remove(&(object::namespace(service), object::name(service)));
                    route.service(service, &own.unwrap_or_default())
                }))
            }
        }
    }

    /// `objects` has the targets of each object, or the reason why it has none.
    fn gather(
        &self,
        objects: impl IntoIterator<Item = Result<Vec<Target>, String>>,
    ) -> Result<Found, Failure> {
        let mut found = Found::default();
        let cluster = &self.api.name;
        for object in objects {
            match object {
                Ok(targets) => found.targets.extend(targets),
                Err(why) => found.warnings.push(format!("cluster {cluster}: {why}")),
            }
            if found.targets.len() > MAX_TARGETS {
                let message = format!("cluster {cluster} has more than {MAX_TARGETS} targets");
                return Err(Failure::new(413, "RequestEntityTooLarge", message));
            }
        }
        Ok(found)
    }

    /// The EndpointSlices of all Services with these names, in any namespace.
    async fn slices(&self, services: &[Value]) -> Result<Vec<Value>, Failure> {
        let names: BTreeSet<&str> = services.iter().map(object::name).collect();
        let names = Vec::from_iter(names);
        let mut slices = Vec::new();
        for names in names.chunks(SELECTED_SERVICES) {
            let selector = encode(&format!("{SERVICE_NAME_LABEL} in ({})", names.join(",")));
            let selected = format!("endpointslices?labelSelector={selector}&");
            slices
                .extend(self.list("/apis/discovery.k8s.io/v1", &selected, WHOLE, |_| true).await?);
        }
        Ok(slices)
    }

    /// Lists a resource page by page. `resource` includes the start of the query.
    async fn list(
        &self,
        root: &str,
        resource: &str,
        accept: &'static str,
        keep: fn(&Value) -> bool,
    ) -> Result<Vec<Value>, Failure> {
        let api = self.api;
        let scope = self.query.namespace.as_ref().map(|it| format!("/namespaces/{it}"));
        let path = format!("{root}{}/{resource}limit={PAGE_SIZE}", scope.unwrap_or_default());
        let mut kept = Vec::new();
        let mut size = 0;
        let mut target = path.clone();
        loop {
            let mut request = Request::new(Bytes::new());
            request.headers_mut().insert(header::ACCEPT, HeaderValue::from_static(accept));
            let response = api.forward(self.user, &target, request).await?;
            let json = api.collect(responses::success(api, response).await?, MAX_PAGE).await?;
            let page: Page<'_> = responses::parse(api, &json)?;
            for item in page.items.into_iter().flatten() {
                let object: Value = responses::parse(api, item.get().as_bytes())?;
                if keep(&object) {
                    size += item.get().len();
                    kept.push(without_managed_fields(object));
                }
            }
            if size > MAX_KEPT {
                return Err(api.too_large(MAX_KEPT));
            }
            if page.metadata.next.is_empty() {
                return Ok(kept);
            }
            target = format!("{path}&continue={}", encode(&page.metadata.next));
        }
    }
}

/// Groups slices by the namespace and the name of their Service.
fn by_service(slices: &[Value]) -> BTreeMap<(&str, &str), Vec<&Value>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for slice in slices {
        let service = object::label(slice, SERVICE_NAME_LABEL).unwrap_or_default();
        groups.entry((object::namespace(slice), service)).or_default().push(slice);
    }
    groups
}

fn without_managed_fields(mut object: Value) -> Value {
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.remove("managedFields");
    }
    object
}
