//! Starts a sync of an Application of Argo CD.

use std::io::Write;

use anyhow::{Context as _, ensure};
use kogge_api::{flux::Kustomization, kind::KUSTOMIZATION, read};
use kogge_client::Client;
use kogge_model::command;
use kogge_plan::Hold;
use kogge_sync::inventory::Id;
use serde_json::{Value, json};

use crate::commands::{follow::warn_in_recovery, preview::DryRun};

/// The approval names the render that `found` reports, so it starts no later one.
pub async fn run(
    hub: &Client,
    found: &Value,
    hold: &Hold,
    dry_run: &DryRun,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let key = &hold.key;
    let Kustomization { spec, status, .. } = read(found)?;
    writeln!(out, "{key}: {}", hold.cause)?;
    let differing = status.sync.unwrap_or_default().out_of_sync;
    for id in differing.iter().filter_map(|id| Id::parse(id)) {
        writeln!(out, "  out of sync: {}", id.key())?;
    }
    if dry_run.is_set() {
        return Ok(());
    }
    ensure!(!spec.suspend, "{key} is suspended, so nothing was approved; resume it first");
    let approval = hold.approval(found)?;
    let patch = json!({"metadata": {"annotations": {approval.annotation: approval.value}}});
    let resource = KUSTOMIZATION.resource();
    let written = hub.merge(&resource, &key.namespace, &key.name, None, &patch).await;
    written.with_context(|| format!("could not approve the sync of {key}"))?;
    warn_in_recovery(hub).await;
    let watch = command!("kubectl get {} --watch", key);
    Ok(writeln!(out, "the sync of {key} is approved. To follow it, run: {watch}")?)
}
