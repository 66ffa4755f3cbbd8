//! Explains a Kustomization or a HelmRelease without instances. It runs where its templates run.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::work::ResourceBinding;
use kogge_model::text::count;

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
            placed: "as templates, of which you see none on a cluster".to_owned(),
            ..own
        };
    }
    let fault = ready(&observed.object).filter(|it| !it.is_true());
    let (state, summary) = summary(fault.as_ref(), &clusters);
    let placed = bindings.iter().filter(|it| !it.spec.clusters.is_empty()).count();
    let placed = format!("as templates: policies place {}", count(placed, "object"));
    Explanation { state, summary, placed, clusters, ..own }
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
