//! The namespaces of an agent whose role does not cover the whole cluster.

use std::{sync::Arc, time::Duration};

use futures::{
    StreamExt as _,
    stream::{self, BoxStream, SelectAll},
};
use kogge_client::{
    Client,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{ObjectKey, Resource};
use tokio::time::{Instant, sleep_until};

/// The shortest time between two lists of a kind in all namespaces.
const LIST_INTERVAL: Duration = Duration::from_secs(1);

/// The namespaces in which an agent manages objects. Without any, it manages all.
#[derive(Clone, Debug, Default)]
pub struct Namespaces(Arc<[String]>);

impl Namespaces {
    pub fn new(mut names: Vec<String>) -> Self {
        names.sort();
        names.dedup();
        Self(names.into())
    }

    pub(crate) fn is_limited(&self) -> bool {
        !self.0.is_empty()
    }

    /// Returns the namespaces in which to list a resource. An empty name stands for all.
    pub(crate) fn of(&self, resource: &Resource) -> Vec<&str> {
        if self.0.is_empty() || !resource.namespaced {
            return vec![""];
        }
        self.0.iter().map(String::as_str).collect()
    }

    /// Watches a resource in these namespaces. The events are like those of a single watch.
    pub(crate) fn watch(
        &self,
        client: Client,
        resource: Resource,
        scope: &Scope,
    ) -> BoxStream<'static, WatchEvent> {
        let scope_of = |it: &str| Scope { namespace: it.to_owned(), ..scope.clone() };
        let scopes: Vec<Scope> = self.of(&resource).into_iter().map(scope_of).collect();
        if let [only] = &scopes[..] {
            return watch(client, resource, only.clone()).boxed();
        }
        let watches = SelectAll::new();
        let next_list = Instant::now();
        let combined = Combined { client, resource, scopes, watches, next_list };
        stream::unfold(combined, |mut it| async move { Some((it.next().await?, it)) }).boxed()
    }

    /// Returns the reason if the agent must not manage this object.
    pub(crate) fn refusal(&self, key: &ObjectKey) -> Option<String> {
        let is_namespace = key.is_namespace();
        let namespace = if is_namespace { &key.name } else { &key.namespace };
        let is_covered = self.0.is_empty() || namespace.is_empty() || self.0.contains(namespace);
        (!is_covered).then(|| {
            format!("namespace {namespace} is not in the agent's --namespaces={}", self.0.join(","))
        })
    }
}

/// One watch for each namespace.
struct Combined {
    client: Client,
    resource: Resource,
    scopes: Vec<Scope>,
    /// Empty until all namespaces are listed.
    watches: SelectAll<BoxStream<'static, WatchEvent>>,
    next_list: Instant,
}

impl Combined {
    /// A reset stands for all objects of the kind. So if one watch starts over, all of them do.
    async fn next(&mut self) -> Option<WatchEvent> {
        match self.watches.next().await {
            Some(WatchEvent::Reset { .. }) | None => self.list().await,
            Some(broken @ WatchEvent::Broken(_)) => {
                self.watches.clear();
                Some(broken)
            }
            change => change,
        }
    }

    async fn list(&mut self) -> Option<WatchEvent> {
        self.watches.clear();
        sleep_until(self.next_list).await;
        self.next_list = Instant::now() + LIST_INTERVAL;
        let mut all = Vec::new();
        let mut oldest = None;
        let mut watches = SelectAll::new();
        for scope in &self.scopes {
            let mut events =
                watch(self.client.clone(), self.resource.clone(), scope.clone()).boxed();
            match events.next().await? {
                WatchEvent::Reset { items, version } => {
                    all.extend(items);
                    oldest.get_or_insert(version);
                }
                broken => return Some(broken),
            }
            watches.push(events);
        }
        self.watches = watches;
        // Each change after the oldest version is in a list, or its event follows.
        Some(WatchEvent::Reset { items: all, version: oldest? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_of_other_namespaces_are_refused() {
        let some = Namespaces::new(vec!["shop".into(), "blog".into()]);
        let is_refused = |group, kind, namespace, name| {
            let key = ObjectKey::new(group, kind, namespace, name);
            assert_eq!(Namespaces::default().refusal(&key), None);
            some.refusal(&key).is_some()
        };
        assert!(!is_refused("apps", "Deployment", "shop", "web"));
        assert!(!is_refused("", "Namespace", "", "blog"));
        assert!(!is_refused("storage.k8s.io", "StorageClass", "", "fast"));
        assert!(is_refused("apps", "Deployment", "bank", "web"));
        assert!(is_refused("", "Namespace", "", "bank"));
    }
}
