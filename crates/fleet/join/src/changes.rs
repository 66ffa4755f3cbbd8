//! Records the writes of a join, so that a failed join can undo them.

use std::time::Duration;

use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::APPLY;

/// The longest wait for a deleted object to disappear.
const DELETION: Duration = Duration::from_secs(30);

/// The written objects, oldest first.
#[derive(Default)]
pub(super) struct Changes(Vec<Change>);

struct Change {
    on: Client,
    resource: Resource,
    namespace: String,
    name: String,
    /// `None` if the object did not exist.
    before: Option<Value>,
}

impl Changes {
    pub async fn apply(
        &mut self,
        on: &Client,
        resource: &Resource,
        object: &Value,
    ) -> Result<(), Error> {
        // The record precedes the write, since a write without a response may have happened.
        self.record(on, resource, object::namespace(object), object::name(object)).await?;
        on.apply(resource, object, APPLY).await.map(drop)
    }

    /// Records an object's state before the caller changes it.
    pub async fn record(
        &mut self,
        on: &Client,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<(), Error> {
        let before = match on.get(resource, namespace, name).await {
            Err(error) if error.is_not_found() => None,
            found => Some(found?),
        };
        let namespace = namespace.to_owned();
        let name = name.to_owned();
        self.0.push(Change { on: on.clone(), resource: resource.clone(), namespace, name, before });
        Ok(())
    }

    /// Undoes all writes, newest first. Goes on after a failure, and returns the first.
    pub async fn undo(self) -> Result<(), Error> {
        let mut result = Ok(());
        for change in self.0.into_iter().rev() {
            match change.undo().await {
                Err(error) if !error.is_not_found() => result = result.and(Err(error)),
                _ => {}
            }
        }
        result
    }
}

impl Change {
    async fn undo(&self) -> Result<(), Error> {
        let Self { on, resource, namespace, name, before } = self;
        let Some(before) = before else {
            on.delete(resource, namespace, name, &DeleteOptions::default()).await?;
            // A namespace that is terminating would refuse the objects of the next join.
            let gone = async {
                while on.get(resource, namespace, name).await.is_ok() {
                    sleep(Duration::from_millis(200)).await;
                }
            };
            return timeout(DELETION, gone).await.or(Ok(()));
        };
        let now = on.get(resource, namespace, name).await?;
        let mut before = before.clone();
        // Only a write of its own ends the mode of a read-only Cluster.
        if let Some(access) = now.pointer("/spec/access") {
            before["spec"]["access"] = access.clone();
        }
        let mut operations = Vec::new();
        for path in ["/spec", "/data", "/rules", "/metadata/labels", "/metadata/annotations"] {
            operations.extend(match (before.pointer(path), now.pointer(path)) {
                (old, new) if old == new => None,
                (Some(old), _) => Some(json!({"op": "add", "path": path, "value": old})),
                (None, _) => Some(json!({"op": "remove", "path": path})),
            });
        }
        if operations.is_empty() {
            return Ok(());
        }
        on.json_patch(resource, namespace, name, &operations.into()).await.map(drop)
    }
}
