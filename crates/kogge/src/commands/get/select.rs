//! Selects clusters by the patterns of `--clusters`.

use std::collections::BTreeSet;

use anyhow::ensure;
use kogge_client::Client;

use crate::{kubeconfig::cluster_names, selection};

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

fn matches(pattern: &str, name: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == name };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(inner) = name.strip_prefix(first).and_then(|it| it.strip_suffix(last)) else {
        return false;
    };
    middle.split('*').try_fold(inner, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn star_matches_any_text() {
        for pattern in ["eu-1", "*", "eu-*", "*-1", "e*-*", "eu-1**"] {
            assert!(matches(pattern, "eu-1"), "{pattern}");
        }
        for pattern in ["eu", "us-*", "*-2", "eu-*-1", "*1*u*"] {
            assert!(!matches(pattern, "eu-1"), "{pattern}");
        }
    }
}
