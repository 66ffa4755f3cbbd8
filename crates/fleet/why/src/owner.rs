//! Explains a Kustomization or a HelmRelease without instances. It runs where its templates run.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::{
    kind::{HELM_RELEASE, KUSTOMIZATION},
    work::ResourceBinding,
};
use kogge_model::{
    ObjectKey, command,
    object::{items, text},
    text::{count, list},
};
use kogge_sync::inventory::Id;
use serde_json::Value;

use crate::{
    Explanation, Observed, OnCluster, State,
    explain::{clusters, explain},
    instances::{ready, summary},
};

/// `bindings` are those of the owner's templates that the user may read.
pub fn explain_owner(
    observed: &Observed,
    bindings: &[ResourceBinding],
    now: Timestamp,
) -> Explanation {
    let own = explain(observed, now);
    let clusters = worst_on_each_cluster(bindings);
    if clusters.is_empty() {
        return Explanation {
            summary: "is applied by the hub, and not by instances".to_owned(),
            placed: written_owners(&observed.object)
                .unwrap_or_else(|| "as templates, of which you see none on a cluster".to_owned()),
            ..own
        };
    }
    let fault = ready(&observed.object).filter(|it| !it.is_true());
    let (state, summary) = summary(fault.as_ref(), &clusters);
    let placed = bindings.iter().filter(|it| !it.spec.clusters.is_empty()).count();
    let placed = format!("as templates: policies place {}", count(placed, "object"));
    Explanation { state, summary, placed, clusters, ..own }
}

/// Leads to the HelmReleases and Kustomizations in an inventory, which have clusters of their own.
fn written_owners(owner: &Value) -> Option<String> {
    let entries = items(owner, "/status/inventory/entries").iter();
    let keys = entries.filter_map(|entry| Some(Id::parse(text(entry, "/id"))?.key()));
    let own = ObjectKey::of(owner);
    let is_owner = |it: &ObjectKey| HELM_RELEASE.matches(it) || KUSTOMIZATION.matches(it);
    let written: Vec<_> = keys.filter(|it| is_owner(it) && *it != own).collect();
    let ObjectKey { kind, namespace, name, .. } = written.first()?;
    let all = list(written.iter().map(|it| format!("{} {}", it.kind, it.name)), 1);
    let why = command!("kogge why {}/{} -n {}", kind.to_lowercase(), name, namespace);
    Some(format!("by {all}, which it writes; for the clusters, run: {why}"))
}

fn worst_on_each_cluster(bindings: &[ResourceBinding]) -> Vec<OnCluster> {
    // A ConfigMap is only applied, and a Job complete. Neither hides that a workload is healthy.
    let rank = |it: &OnCluster| (it.state.max(State::Complete), it.state == State::Healthy);
    let mut worst: BTreeMap<String, OnCluster> = BTreeMap::new();
    for binding in bindings {
        let key = binding.spec.resource.key();
        for found in clusters(&key.kind, binding) {
            if worst.get(&found.name).is_some_and(|known| rank(known) >= rank(&found)) {
                continue;
            }
            let message = match found.message.as_str() {
                _ if found.state <= State::Complete => String::new(),
                "" => key.to_string(),
                message => format!("{key}: {message}"),
            };
            let found = OnCluster { message, ready: None, replicas: None, ..found };
            worst.insert(found.name.clone(), found);
        }
    }
    worst.into_values().collect()
}
