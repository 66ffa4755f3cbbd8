//! The parts that the plan of a change shares with that of a loss.

use std::collections::BTreeMap;

use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};

/// An object, or some of its replicas, leaves clusters for others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Move {
    pub object: ObjectKey,
    pub from: Vec<Share>,
    pub to: Vec<Share>,
}

/// The replicas that a cluster loses or gains. `None` for kinds without replicas.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Share {
    pub cluster: String,
    pub replicas: Option<u32>,
}

/// A message about an object, a file or a cluster. It may have several lines.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Remark {
    pub about: String,
    pub message: String,
}

/// Replicas by cluster.
type Targets = BTreeMap<String, Option<u32>>;

impl Move {
    /// Compares two placements. `None` unless one cluster loses and another one gains.
    pub fn between(object: &ObjectKey, before: &Targets, after: &Targets) -> Option<Self> {
        let from = surplus(before, after);
        let to = surplus(after, before);
        (!from.is_empty() && !to.is_empty()).then(|| Self { object: object.clone(), from, to })
    }
}

fn surplus(targets: &Targets, other: &Targets) -> Vec<Share> {
    let share = |(cluster, replicas): (&String, &Option<u32>)| {
        let replicas = match other.get(cluster) {
            Some(other) => Some((*replicas)?.checked_sub((*other)?).filter(|it| *it > 0)?),
            None => *replicas,
        };
        Some(Share { cluster: cluster.clone(), replicas })
    };
    targets.iter().filter_map(share).collect()
}

impl Remark {
    pub fn new(about: &(impl ToString + ?Sized), message: impl Into<String>) -> Self {
        Self { about: about.to_string(), message: message.into() }
    }
}
