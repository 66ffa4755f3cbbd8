//! Installs the CustomResourceDefinition of one of kogge's kinds, or updates that of an older release.

use std::time::Duration;

use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{Client, Error};

const SCHEMA: &str = "/spec/versions/0/schema/openAPIV3Schema";

impl Client {
    /// Returns when the cluster serves `kind`. The inner error is the refused update of a
    /// definition that exists, and may be too old.
    pub async fn define(
        &self,
        kind: &Resource,
        definition: &Value,
    ) -> Result<Result<(), Error>, Error> {
        if self.list(kind, "", "").await.is_ok() {
            return match self.update_definition(definition).await {
                Err(error) if error.is_forbidden() => Ok(Err(error)),
                Err(error) if !error.is_not_found() => Err(error),
                _ => Ok(Ok(())),
            };
        }
        match self.create(&Resource::definitions(), definition).await {
            Err(error) if !error.is_conflict() => return Err(error),
            _ => {}
        }
        // The API server serves a new kind a moment after its definition.
        let deadline = Instant::now() + Duration::from_secs(10);
        while let Err(error) = self.list(kind, "", "").await {
            if deadline < Instant::now() {
                return Err(error);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(Ok(()))
    }

    /// Replaces a schema that would prune a field. The schema of a newer release stays.
    async fn update_definition(&self, definition: &Value) -> Result<(), Error> {
        let definitions = Resource::definitions();
        let name = object::name(definition);
        let live = self.get(&definitions, "", name).await?;
        let schemas = live.pointer(SCHEMA).zip(definition.pointer(SCHEMA));
        if schemas.is_some_and(|(live, own)| has_fields(live, own)) {
            return Ok(());
        }
        let patch = json!({"spec": {"versions": definition["spec"]["versions"]}});
        self.merge(&definitions, "", name, None, &patch).await.map(drop)
    }
}

/// Whether the schema `live` has every field of `own`.
fn has_fields(live: &Value, own: &Value) -> bool {
    let mut fields = own["properties"].as_object().into_iter().flatten();
    live.is_object()
        && fields.all(|(name, field)| has_fields(&live["properties"][name], field))
        && own.get("items").is_none_or(|items| has_fields(&live["items"], items))
}
