//! Installs the CustomResourceDefinition of NodeGroups, and updates that of an older release.

use std::time::Duration;

use kogge_client::{Client, Error};
use kogge_model::object;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{ignore_conflict, objects};
use crate::kinds;

const SCHEMA: &str = "/spec/versions/0/schema/openAPIV3Schema";

pub(super) async fn ensure(client: &Client) -> Result<(), Error> {
    let (kind, rows) = (kinds::node_groups(), kogge_api::rows());
    let row = rows.iter().find(|it| it.kind == kind.kind && it.group == kind.group);
    let definition = objects::definition(row.expect("the api crate has this kind"));
    if client.list(&kind, "", "").await.is_ok() {
        return match update(client, &definition).await {
            Err(error) if error.is_forbidden() => {
                let error = error.chain();
                tracing::warn!(error, "could not update the definition of node groups");
                Ok(())
            }
            Err(error) if error.is_not_found() => Ok(()),
            updated => updated,
        };
    }
    ignore_conflict(client.create(&kinds::definitions(), &definition).await)?;
    // The API server serves a new kind a moment after its definition.
    let deadline = Instant::now() + Duration::from_secs(10);
    while let Err(error) = client.list(&kind, "", "").await {
        if deadline < Instant::now() {
            return Err(error);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

/// Replaces a schema that would prune a field. The schema of a newer release stays.
async fn update(client: &Client, definition: &Value) -> Result<(), Error> {
    let (definitions, name) = (kinds::definitions(), object::name(definition));
    let live = client.get(&definitions, "", name).await?;
    let schemas = live.pointer(SCHEMA).zip(definition.pointer(SCHEMA));
    if schemas.is_some_and(|(live, own)| has_fields(live, own)) {
        return Ok(());
    }
    let patch = json!({"spec": {"versions": definition["spec"]["versions"]}});
    client.merge(&definitions, "", name, None, &patch).await.map(drop)
}

/// Whether the schema `live` has every field of `own`.
fn has_fields(live: &Value, own: &Value) -> bool {
    let mut fields = own["properties"].as_object().into_iter().flatten();
    live.is_object()
        && fields.all(|(name, field)| has_fields(&live["properties"][name], field))
        && own.get("items").is_none_or(|items| has_fields(&live["items"], items))
}
