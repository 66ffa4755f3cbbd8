//! Writes objects through the client.

use std::fmt::Display;

use kogge_client::{Apply, DeleteOptions};
use kogge_model::{
    ObjectKey, object,
    yaml::{self, Reading},
};
use serde_json::{Map, Value, json};

use super::{Api, expect, query::Query};
use crate::programs::Words;

/// The options of `kubectl apply --server-side --force-conflicts`.
const APPLY: Apply<'_> = Apply { manager: MANAGER, force: true, dry_run: false };
const MANAGER: &str = "kubectl";

impl Api {
    /// Applies the objects of a YAML or JSON text in their order, by server-side apply.
    #[track_caller]
    pub fn apply(&self, manifests: impl Display) {
        expect(self.try_apply(manifests), "apply");
    }

    /// Like `apply`. It stops at the first error, and returns the last object as it is stored.
    pub fn try_apply(&self, manifests: impl Display) -> Result<Value, String> {
        let documents = yaml::objects(&manifests.to_string(), Reading::Kubectl);
        let documents = documents.map_err(|error| error.to_string())?;
        self.block_on(async {
            let session = self.session(None).await?;
            let mut stored = Value::Null;
            for mut manifest in documents.into_iter().map(|it| it.value) {
                let resource = session.resource_of(&manifest).await?;
                if resource.namespaced && object::namespace(&manifest).is_empty() {
                    manifest["metadata"]["namespace"] = session.namespace.as_str().into();
                }
                let applied = session.client.apply(&resource, &manifest, APPLY).await;
                stored = applied.map_err(|it| it.chain())?;
            }
            Ok(stored)
        })
    }

    /// Creates objects that need only their name, such as `namespace shop` or `configmap a -n shop`.
    #[track_caller]
    pub fn create(&self, objects: impl Words) {
        let query = expect(Query::parse(&objects.words()), "create");
        let created = self.block_on(async {
            let session = self.session(query.context.as_deref()).await?;
            for target in &query.targets {
                let resource = session.resource_named(&target.kind).await?;
                let mut object = json!({"apiVersion": resource.api_version(), "kind": resource.kind,
                    "metadata": {"name": target.name}});
                if resource.namespaced {
                    object["metadata"]["namespace"] = session.scope(&query).namespace.into();
                }
                let client = session.client.named(MANAGER);
                client.create(&resource, &object).await.map_err(|it| it.chain())?;
            }
            Ok(())
        });
        expect(created, "create");
    }

    /// Sets the replicas through the subresource `scale`.
    #[track_caller]
    pub fn scale(&self, objects: impl Words, replicas: u32) {
        for key in self.targets(&objects).iter().map(ObjectKey::of) {
            expect(
                self.merge(&key, Some("scale"), &json!({"spec": {"replicas": replicas}})),
                "scale",
            );
        }
    }

    /// Sends a JSON merge patch to the objects that kubectl's arguments name.
    #[track_caller]
    pub fn patch(&self, objects: impl Words, patch: impl Display) {
        let patch =
            expect(serde_json::from_str(&patch.to_string()).map_err(|it| it.to_string()), "patch");
        for key in self.targets(&objects).iter().map(ObjectKey::of) {
            expect(self.merge(&key, None, &patch), "patch");
        }
    }

    /// Sets labels with `KEY=VALUE`, and removes them with `KEY-`.
    #[track_caller]
    pub fn label(&self, objects: impl Words, changes: impl Words) {
        self.patch(objects, json!({"metadata": {"labels": assignments(&changes)}}));
    }

    /// Sets annotations with `KEY=VALUE`, and removes them with `KEY-`.
    #[track_caller]
    pub fn annotate(&self, objects: impl Words, changes: impl Words) {
        self.patch(objects, json!({"metadata": {"annotations": assignments(&changes)}}));
    }

    /// Deletes objects. Like kubectl, it waits until they are gone, unless `--wait=false` is given.
    #[track_caller]
    pub fn delete(&self, objects: impl Words) {
        let query = expect(Query::parse(&objects.words()), "delete");
        let deleted = self.targets(&objects);
        for object in &deleted {
            let key = ObjectKey::of(object);
            let result = self.remove(&key, "Background");
            // The deletion of one object may take others of the list with it.
            if result.is_err() && (deleted.len() == 1 || self.find(&key).is_some()) {
                expect(result, "delete");
            }
        }
        // A controller may create the object again, so the wait is for its uid.
        for object in deleted.iter().filter(|_| !query.skips_wait) {
            let key = ObjectKey::of(object);
            let uid = object::uid(object);
            let line = format!("get {key} --ignore-not-found -o jsonpath={{.metadata.uid}}");
            self.wait_for(line, "is deleted", |found| found != uid);
        }
    }

    /// Sends a JSON merge patch to an object, or to a subresource such as `status`.
    pub fn merge(
        &self,
        key: &ObjectKey,
        part: Option<&str>,
        patch: &Value,
    ) -> Result<Value, String> {
        self.block_on(async {
            let session = self.session(None).await?;
            let resource = session.resource_of_key(key).await?;
            let client = session.client.named(MANAGER);
            let merged = client.merge(&resource, &key.namespace, &key.name, part, patch).await;
            merged.map_err(|it| it.chain())
        })
    }

    /// Requests the deletion of an object, with the propagation `Background`, `Foreground` or `Orphan`.
    pub fn remove(&self, key: &ObjectKey, propagation: &'static str) -> Result<(), String> {
        let options = DeleteOptions { propagation: Some(propagation), ..DeleteOptions::default() };
        self.block_on(async {
            let session = self.session(None).await?;
            let resource = session.resource_of_key(key).await?;
            let deleted = session.client.delete(&resource, &key.namespace, &key.name, &options);
            deleted.await.map_err(|it| it.chain())
        })
    }

    /// The objects that a write is for.
    #[track_caller]
    fn targets(&self, objects: &impl Words) -> Vec<Value> {
        let line = objects.words().join(" ");
        let query = expect(Query::parse(&objects.words()), &line);
        let has_names = query.targets.iter().all(|it| it.name.is_some());
        assert!(has_names || query.means_all || !query.labels.is_empty(), "{line} needs --all");
        assert_eq!(query.context, None, "a write needs the Api of its cluster");
        let found = self.block_on(async { self.session(None).await?.objects(&query).await });
        expect(found, &line).into_iter().map(|(_, object)| object).collect()
    }
}

#[track_caller]
fn assignments(changes: &impl Words) -> Map<String, Value> {
    let mut all = Map::new();
    for change in changes.words() {
        match (change.split_once('='), change.strip_suffix('-')) {
            (Some((key, value)), _) => all.insert(key.to_owned(), value.into()),
            (None, Some(key)) => all.insert(key.to_owned(), Value::Null),
            (None, None) => panic!("{change} is neither KEY=VALUE nor KEY-"),
        };
    }
    all
}
