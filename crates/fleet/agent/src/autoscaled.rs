//! The workloads that HorizontalPodAutoscalers on the cluster scale, including those that kogge did
//! not create.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::StreamExt as _;
use kogge_client::{
    Client, Fault,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{ObjectKey, Resource, object};
use kogge_sync::cluster_fields::scale_target;
use serde_json::Value;
use tokio::sync::watch as channel;

/// Keys of the workloads. `None` until the cluster has answered once.
pub(crate) type Autoscaled = Option<Arc<BTreeSet<ObjectKey>>>;

/// Keeps `autoscaled` up to date. Never returns.
pub(crate) async fn follow(client: &Client, autoscaled: &channel::Sender<Autoscaled>) {
    let resource = Resource::pod_autoscalers();
    let mut targets = BTreeMap::new();
    let mut events = std::pin::pin!(watch(client.clone(), resource, Scope::default()));
    while let Some(event) = events.next().await {
        if !update(&mut targets, event) {
            continue;
        }
        let now: BTreeSet<ObjectKey> = targets.values().cloned().collect();
        autoscaled.send_if_modified(|known| {
            let changed = known.as_deref() != Some(&now);
            if changed {
                *known = Some(Arc::new(now));
            }
            changed
        });
    }
}

/// The target of each autoscaler, by the autoscaler's namespace and name.
type Targets = BTreeMap<(String, String), ObjectKey>;

/// Returns `false` if the targets are still unknown.
fn update(targets: &mut Targets, event: WatchEvent) -> bool {
    match event {
        WatchEvent::Reset { items, .. } => {
            *targets = items.iter().filter_map(|it| Some((id(it), scale_target(it)?))).collect();
        }
        WatchEvent::Applied(it) => {
            if let Some(target) = scale_target(&it) {
                targets.insert(id(&it), target);
            }
        }
        WatchEvent::Deleted(it) => {
            targets.remove(&id(&it));
        }
        // A cluster that does not serve or show autoscalers counts as one without any.
        WatchEvent::Broken(error) => {
            return matches!(error.fault, Fault::NotFound(_) | Fault::Forbidden(_));
        }
    }
    true
}

fn id(autoscaler: &Value) -> (String, String) {
    (object::namespace(autoscaler).to_owned(), object::name(autoscaler).to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn autoscaler(name: &str, target: &str) -> Value {
        json!({"metadata": {"name": name, "namespace": "shop"}, "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": target}}})
    }

    #[track_caller]
    fn check(targets: &mut Targets, event: WatchEvent, want: &[&str]) {
        assert!(update(targets, event));
        let names: Vec<&str> = targets.values().map(|it| it.name.as_str()).collect();
        assert_eq!(names, want);
        assert!(targets.values().all(|it| (&*it.group, &*it.namespace) == ("apps", "shop")));
    }

    #[test]
    fn targets_follow_the_autoscalers() {
        let mut targets = Targets::new();
        let items = vec![autoscaler("a", "web"), autoscaler("b", "api")];
        check(&mut targets, WatchEvent::Reset { items, version: "1".into() }, &["web", "api"]);
        check(&mut targets, WatchEvent::Applied(autoscaler("a", "cart")), &["cart", "api"]);
        check(&mut targets, WatchEvent::Deleted(autoscaler("b", "api")), &["cart"]);
    }
}
