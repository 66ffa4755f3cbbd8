//! Selects clusters by the patterns of `--clusters`.

use std::collections::BTreeSet;

use anyhow::ensure;
use kogge_client::Client;
use kogge_model::glob::matches;

use crate::selection::{self, cluster_names};

/// Parses a cluster's name that may contain `*`.
pub(super) fn pattern(text: &str) -> Result<String, String> {
    kogge_model::names::dns_label(&text.replace('*', "x")).map(|()| text.to_owned())
}

/// Returns the clusters that match a pattern, or all clusters if there is no pattern. Plain names
/// need no right to list Clusters.
pub(super) async fn clusters(hub: &Client, patterns: &[String]) -> anyhow::Result<Vec<String>> {
    if !patterns.is_empty() && !patterns.iter().any(|it| it.contains('*')) {
        selection::check_clusters(hub, patterns).await?;
        return Ok(patterns.iter().cloned().collect::<BTreeSet<_>>().into_iter().collect());
    }
    let mut names = cluster_names(hub).await?;
    ensure!(!names.is_empty(), "the fleet has no clusters; add one with: kogge join");
    for pattern in patterns {
        let is_used = names.iter().any(|it| matches(pattern, it));
        ensure!(is_used, "--clusters {pattern} matches no cluster; see: kubectl get clusters");
    }
    names.retain(|name| patterns.is_empty() || patterns.iter().any(|it| matches(it, name)));
    Ok(names)
}
