//! Selects clusters by the patterns of `--cluster`.

use std::collections::BTreeSet;

use anyhow::ensure;
use kogge_client::Client;
use kogge_model::glob::matches;

use crate::selection::{self, cluster_names};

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
        ensure!(names.iter().any(|it| matches(pattern, it)), selection::no_match(pattern, &names));
    }
    names.retain(|name| patterns.is_empty() || patterns.iter().any(|it| matches(it, name)));
    Ok(names)
}
