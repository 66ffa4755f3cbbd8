//! `kogge sim fail` and `kogge sim recover`: marks a cluster of `kogge up`, which acts on the mark.

use std::io::Write;

use anyhow::ensure;
use kogge_api::fleet::Cluster;
use kogge_model::well_known::DEAD_AFTER;
use kogge_sim::PROVIDER;
use serde_json::{Value, json};

use crate::commands::{maintenance::Clusters, up::outage::FAILED};

/// The hub would otherwise wait five minutes for a server that refuses connections.
const PATIENCE: &str = "5s";

pub(super) async fn run(
    clusters: &Clusters,
    fails: bool,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let selected = clusters.select().await?;
    for Cluster { metadata, spec, .. } in &selected.clusters {
        ensure!(spec.provider == PROVIDER, "{} is no simulated cluster of kogge up", metadata.name);
    }
    let patch = |cluster: Cluster| {
        let mut patch = json!({"metadata": {"labels": {FAILED: fails.then_some("true")}}});
        match cluster.metadata.annotations.get(DEAD_AFTER).map(String::as_str) {
            None if fails => patch["metadata"]["annotations"][DEAD_AFTER] = PATIENCE.into(),
            Some(PATIENCE) if !fails => patch["metadata"]["annotations"][DEAD_AFTER] = Value::Null,
            _ => {}
        }
        patch
    };
    for name in selected.names() {
        selected.change(name, patch).await?;
        writeln!(
            out,
            "cluster/{name} {}{}",
            if fails { "fails" } else { "recovers" },
            selected.note()
        )?;
    }
    Ok(writeln!(out, "Follow it with: kogge failover status")?)
}
