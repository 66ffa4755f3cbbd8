//! The request for a snapshot, and the errors that leave it without one.

use std::{collections::BTreeSet, time::Duration};

use kogge_api::{Kind, kind};
use kogge_checks::{Rule, Target, kinds};

use crate::list::Failure;

/// The contents of a snapshot.
#[derive(Debug, Clone)]
pub struct Request {
    /// The kinds to read from each cluster.
    pub kinds: BTreeSet<Kind>,
    pub hub_kinds: BTreeSet<Kind>,
    /// Names of clusters, in which `*` stands for any text. Without names, all are read.
    pub clusters: Vec<String>,
    pub namespace: Option<String>,
    /// Whether a fix may suggest `-n`.
    pub offers_namespace: bool,
    /// The time limit for each response.
    pub timeout: Duration,
}

/// The reason why nothing could be read. Faults of one cluster or kind are part of the snapshot.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("could not list the clusters")]
    Clusters(#[source] Failure),
    #[error("you may not list the clusters; select a namespace of yours with -n")]
    Denied,
    #[error("you may list neither the clusters nor the pods of namespace {0}")]
    NamespaceDenied(String),
    #[error("no cluster matches {pattern:?}{hint}; {known}")]
    NoSuchCluster { pattern: String, hint: String, known: String },
    #[error("only hubs match --contexts; to read a hub's fleet, select it with --context")]
    OnlyHubs,
}

impl Default for Request {
    fn default() -> Self {
        Self {
            kinds: BTreeSet::new(),
            hub_kinds: BTreeSet::new(),
            clusters: Vec::new(),
            namespace: None,
            offers_namespace: false,
            timeout: Duration::from_secs(30),
        }
    }
}

impl Request {
    /// Returns a request for the kinds of the rules, and for those that a report needs to find the
    /// workload and the commit of a finding.
    pub fn for_rules(rules: &[&Rule]) -> Self {
        let of = |target| -> BTreeSet<Kind> {
            let rules = rules.iter().filter(|it| it.targets.contains(&target));
            rules.flat_map(|it| it.needs.iter().chain(it.uses)).copied().collect()
        };
        let mut kinds = of(Target::Cluster);
        let mut hub_kinds = of(Target::Hub);
        hub_kinds.extend([kind::HELM_RELEASE, kind::KUSTOMIZATION]);
        // Only the hub's Backups show whether a PVC has a copy.
        hub_kinds.extend(kinds.contains(&kinds::VOLUME_CLAIM).then_some(kind::BACKUP));
        if [kinds::POD, kinds::REPLICA_SET, kinds::JOB].iter().any(|it| kinds.contains(it)) {
            kinds.extend(kinds::WORKLOADS.into_iter().chain([kinds::REPLICA_SET]));
            hub_kinds.extend(kinds::WORKLOADS);
        }
        Self { kinds, hub_kinds, offers_namespace: true, ..Self::default() }
    }
}
