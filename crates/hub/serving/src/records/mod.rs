//! The objects that Karmada stores for each template or cluster, and that the hub computes for a read.
//!
//! They cost no write, and cannot be watched. Reading order: `works`, `bindings`, `events`.

mod bindings;
mod events;
mod works;

use std::sync::Arc;

use futures::future::BoxFuture;
use kogge_api::kind::{BINDING, CLUSTER_BINDING, WORK};
use kogge_apiserver::{Reading, RequestInfo, Source, View, ViewRequest, status::Failure};
use kogge_engine::cache::Cache;
use kogge_model::ObjectKey;
use kogge_state::{
    context::{Context, Shared},
    reports::Reports,
    works::Works,
};
use kogge_view::view::FleetView;

/// The field by which `kubectl describe` and Karmada's tools select the events of one object.
const INVOLVED: &str = "involvedObject.name";

pub struct Records {
    /// The reference is weak, since the hub holds the API server, which holds this view.
    hub: std::sync::Weak<Context>,
    works: Works,
    reports: Reports,
    cache: Cache,
    /// Supplies the events that exist.
    fleet: Arc<FleetView>,
}

impl Records {
    pub fn new(hub: &Shared, reports: Reports, fleet: Arc<FleetView>) -> Self {
        let works = hub.works.clone();
        let cache = hub.cache.clone();
        Self { hub: Arc::downgrade(hub), works, reports, cache, fleet }
    }
}

/// Whether a read may be for a work or for a computed binding.
pub fn may_serve(info: &RequestInfo) -> bool {
    let is_binding = [BINDING.plural, CLUSTER_BINDING.plural].contains(&info.resource.as_str());
    let is_get = info.verb == "get" && info.subresource.is_empty() && !info.is_local;
    info.group == WORK.group && (info.resource == WORK.plural || is_binding && is_get)
}

fn is_about_one_object(request: &ViewRequest<'_>) -> bool {
    let RequestInfo { group, resource, verb, is_local, .. } = request.info;
    group.is_empty()
        && resource == "events"
        && verb == "list"
        && !is_local
        && request.selected(INVOLVED).is_some()
}

impl View for Records {
    fn serves(&self, request: &ViewRequest<'_>) -> bool {
        may_serve(request.info) || is_about_one_object(request)
    }

    fn read<'a>(&'a self, request: ViewRequest<'a>) -> BoxFuture<'a, Result<Reading, Failure>> {
        Box::pin(async move {
            let namespace = request.namespace().unwrap_or_default();
            let kind = &request.resource.kind;
            if let Some(name) = request.selected(INVOLVED).filter(|_| kind == "Event") {
                return Ok(Reading {
                    more: self.events(namespace, name),
                    ..self.fleet.read(request).await?
                });
            }
            let source = match &request.info.name {
                None => Source::Computed(self.works(request.namespace())),
                Some(name) if kind == WORK.name => {
                    Source::Computed(Vec::from_iter(self.work(namespace, name)))
                }
                Some(name) => {
                    let computed =
                        self.unstored_binding(&ObjectKey::new(WORK.group, kind, namespace, name));
                    computed.map_or(Source::Store, |it| Source::Computed(vec![it.object]))
                }
            };
            Ok(source.into())
        })
    }
}
