//! Deletes the copy of a source once its last user is gone. A user with a finalizer, such as a
//! Terraform object, still needs the source after its owner has pruned it.

use std::time::Duration;

use kogge_api::{
    condition,
    flux::Instance,
    kind::{CLUSTER, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_client::{DeleteOptions, Error, Fault};
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{context::Shared, reader::Reader};
use kogge_model::{
    ObjectKey,
    json::{entries, time},
    object,
};
use kogge_owners::tenancy::Identity;
use kogge_sync::gate::{self, Change};
use serde_json::Value;

use super::{
    copies::{COPY, USER},
    needs,
};
use crate::source;

const NEXT_SWEEP: Duration = Duration::from_mins(2);

/// A copy stays at least this long.
const NEW: Duration = Duration::from_mins(5);

pub struct CopyController(pub Shared);

impl Controller for CopyController {
    const NAME: &'static str = "source-copies";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        if !KUSTOMIZATION.matches(&change.key) && !HELM_RELEASE.matches(&change.key) {
            return Vec::new();
        }
        let mut versions = change.object.iter().chain(&change.previous);
        if !versions.any(|it| it.mentions(condition::PREREQUISITES)) {
            return Vec::new();
        }
        let instance = change.last_value().and_then(Instance::of);
        instance.map(|it| CLUSTER.key("", it.cluster)).into_iter().collect()
    }

    async fn reconcile(&self, cluster: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0;
        if hub.cache.get(cluster).is_none() {
            return Ok(None);
        }
        let Ok(pass) =
            gate::decide(&hub.fleet.standing(&cluster.name).about_all(), Change::Removal)
        else {
            return Ok(Some(NEXT_SWEEP));
        };
        if hub.fleet.outage(&cluster.name).await.is_some() {
            return Ok(Some(NEXT_SWEEP));
        }
        let client = hub.clients.of_cluster(hub, &cluster.name, &Identity::Hub);
        let mut has_copies = false;
        for kind in needs::KINDS {
            let Some(resource) = existing(client.resource(source::API_VERSION, kind).await)? else {
                continue;
            };
            let copies = match client.list(&resource, "", COPY).await {
                Err(error) if error.is_forbidden() => continue,
                listed => existing(listed)?.unwrap_or_default(),
            };
            for copy in copies {
                has_copies = true;
                // A release copies a source before it applies the users.
                let created = time(&copy["metadata"]["creationTimestamp"]);
                let is_new = created.is_some_and(|it| it + NEW > (hub.now)());
                if !is_new && !is_used(&client, &copy).await? {
                    let ObjectKey { namespace, name, .. } = ObjectKey::of(&copy);
                    let options = DeleteOptions {
                        uid: Some(object::uid(&copy).to_owned()),
                        ..DeleteOptions::default()
                    };
                    existing(
                        client.writing(&pass).delete(&resource, &namespace, &name, &options).await,
                    )?;
                }
            }
        }
        Ok(has_copies.then_some(NEXT_SWEEP))
    }
}

/// A user whose key cannot be read counts as present.
async fn is_used(client: &Reader, copy: &Value) -> Result<bool, Error> {
    let source = ObjectKey::of(copy);
    let listed =
        entries(&copy["metadata"]["annotations"]).filter(|(name, _)| name.starts_with(USER));
    let users: Vec<Option<ObjectKey>> =
        listed.map(|(_, it)| serde_json::from_str(it.as_str()?).ok()).collect();
    for user in users {
        let Some(key) = user else { return Ok(true) };
        let Some(resource) = existing(client.resource_of_kind(&key.group, &key.kind).await)? else {
            continue;
        };
        let live = existing(client.get(&resource, &key.namespace, &key.name).await)?;
        if live.as_ref().and_then(needs::source).as_ref() == Some(&source) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// `None` if the cluster lacks the object or its kind.
fn existing<T>(answer: Result<T, Error>) -> Result<Option<T>, Error> {
    match answer {
        Err(error) if error.is_not_found() || matches!(error.fault, Fault::NoSuchKind { .. }) => {
            Ok(None)
        }
        found => found.map(Some),
    }
}
