//! The node groups, disruption budgets, volumes, quotas, Deployments and DaemonSets of the cluster.
//!
//! They are watched only while an autoscaler covers the cluster.

use std::{collections::BTreeMap, sync::Arc};

use futures::{Stream, StreamExt as _, stream};
use kogge_api::kind::NODE_GROUP;
use kogge_autoscale::Objects;
use kogge_client::{
    Client, Fault,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Resource, object};
use serde_json::Value;

pub(super) type Event = (Arc<Resource>, WatchEvent);

pub(super) fn watch_all(client: &Client) -> impl Stream<Item = Event> + Unpin + use<> {
    let one = |resource: Resource| {
        let kind = Arc::new(resource.clone());
        Box::pin(
            watch(client.clone(), resource, Scope::default()).map(move |it| (kind.clone(), it)),
        )
    };
    stream::select_all(Objects::resources().into_iter().map(one))
}

#[derive(Default)]
pub(super) struct Watched {
    objects: Arc<Objects>,
    /// The node groups as the API server has them, by name.
    groups: BTreeMap<String, Value>,
    /// The kinds that are up to date, by their plural. A refused one has its error.
    listed: BTreeMap<String, Option<String>>,
}

impl Watched {
    /// Returns whether the event can change a plan.
    pub fn update(&mut self, cluster: &str, (resource, event): Event) -> bool {
        let (items, refusal) = match event {
            WatchEvent::Applied(object) => return self.put(object),
            WatchEvent::Deleted(object) => {
                if resource.kind == NODE_GROUP.name {
                    self.groups.remove(object::name(&object));
                }
                return Arc::make_mut(&mut self.objects).update(&object, false);
            }
            WatchEvent::Reset { items, .. } => (items, None),
            WatchEvent::Broken(error) => {
                tracing::debug!(
                    cluster,
                    error = error.chain(),
                    "a watch of the node autoscaler failed"
                );
                let refusal = match error.fault {
                    // A cluster that does not serve a kind has no such objects.
                    Fault::NotFound(_) => None,
                    Fault::Forbidden(_) => Some(error.chain()),
                    _ => return self.listed.remove(&resource.plural).is_some(),
                };
                if self.listed.get(&resource.plural) == Some(&refusal) && !self.has(&resource) {
                    return false;
                }
                (Vec::new(), refusal)
            }
        };
        Arc::make_mut(&mut self.objects).clear(&resource.kind);
        if resource.kind == NODE_GROUP.name {
            self.groups.clear();
        }
        for item in items {
            self.put(item);
        }
        self.listed.insert(resource.plural.clone(), refusal);
        true
    }

    /// Whether groups remain of a definition that was deleted.
    fn has(&self, resource: &Resource) -> bool {
        resource.kind == NODE_GROUP.name && !self.groups.is_empty()
    }

    /// Records an object. A watch may still deliver a group from before kogge's own write, which
    /// would hide the nodes that it has requested.
    pub fn put(&mut self, object: Value) -> bool {
        if object["kind"] != NODE_GROUP.name {
            return Arc::make_mut(&mut self.objects).update(&object, true);
        }
        let generation = |it: &Value| object::count(it, "/metadata/generation");
        let known =
            self.group(object::name(&object)).filter(|it| object::uid(it) == object::uid(&object));
        if known.is_some_and(|it| generation(&object) < generation(it)) {
            return false;
        }
        Arc::make_mut(&mut self.objects).update(&object, true);
        self.groups.insert(object::name(&object).to_owned(), object);
        // Also a new resourceVersion matters, since a write may have failed with the old one.
        true
    }

    pub fn group(&self, name: &str) -> Option<&Value> {
        self.groups.get(name)
    }

    /// `None` while a kind is not up to date.
    pub fn objects(&self) -> Option<Arc<Objects>> {
        (self.listed.len() == Objects::resources().len()).then(|| self.objects.clone())
    }

    /// The error if kogge may not list the groups.
    pub fn groups_refused(&self) -> Option<&str> {
        self.listed.get(&NODE_GROUP.resource().plural)?.as_deref()
    }

    /// Returns the other rights that are missing.
    pub fn refused(&self, protects_lone_pods: bool) -> impl Iterator<Item = String> {
        let unused = Objects::lone_pod_resources().into_iter().filter(|_| !protects_lone_pods);
        let ignored: Vec<String> =
            unused.chain([NODE_GROUP.resource()]).map(|it| it.plural).collect();
        let refused = self
            .listed
            .iter()
            .filter(move |(plural, error)| error.is_some() && !ignored.contains(plural));
        refused.map(|(plural, _)| format!("watch {plural}"))
    }
}
