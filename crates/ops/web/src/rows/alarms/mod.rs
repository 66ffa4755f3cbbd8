//! The problems of the fleet, one for each cause, and the worst first.
//!
//! `clusters` finds those of the hub and its clusters, `foreign` those of other tools' objects, and
//! `applications` all others. An object that only repeats the problem of another one has no alarm.

mod applications;
mod clusters;
mod foreign;

use std::sync::Arc;

use kogge_api::kind;
use kogge_model::ObjectKey;

pub use self::foreign::{add_foreign, unread};
use super::{Application, Catalog, GitObject, Rollout, Tone, Workload};
use crate::{
    data::{Query, Visit},
    problem::Result,
};

/// With more alarms than this, those of a rank share a banner.
const MAX_BANNERS: usize = 5;

/// The variants are ordered from the most urgent one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    Recovery,
    ClusterDown,
    /// No pod is ready in production, or else on any cluster.
    Outage,
    /// Pods fail in the last stage of a rollout.
    Production,
    Failure,
    /// A change fails before its pods do.
    Delivery,
    Warning,
}

impl Rank {
    pub fn tone(self) -> Tone {
        if self == Self::Warning { Tone::Warn } else { Tone::Bad }
    }

    /// Whether somebody must act now.
    pub fn is_urgent(self) -> bool {
        self <= Self::Outage
    }

    /// The title for several alarms.
    pub fn title(self, number: usize) -> String {
        let rest = match self {
            Self::Recovery | Self::ClusterDown => "problems of clusters",
            Self::Outage => "applications are down",
            Self::Production => "applications fail in production",
            Self::Failure => "applications fail",
            Self::Delivery => "changes cannot be delivered",
            Self::Warning => "warnings",
        };
        format!("{number} {rest}")
    }
}

#[derive(Debug)]
pub struct Alarm {
    pub rank: Rank,
    /// The cause. `None` for the hub, and for several clusters.
    pub subject: Option<ObjectKey>,
    pub title: String,
    /// The symptom, without advice.
    pub detail: String,
    /// The stage in which it fails, or empty.
    pub stage: String,
    pub rollout: Option<Arc<Rollout>>,
    /// A command that helps, and that the user may run. Often empty.
    pub command: String,
    /// The subject is on clusters, and kogge has not deployed it.
    pub is_foreign: bool,
}

impl Alarm {
    fn new(rank: Rank, subject: Option<ObjectKey>, title: String, detail: String) -> Self {
        Self {
            rank,
            subject,
            title,
            detail,
            stage: String::new(),
            rollout: None,
            command: String::new(),
            is_foreign: false,
        }
    }
}

/// The alarms that the user may see, in the order of their ranks.
pub async fn read(
    visit: &Visit,
    catalog: &Catalog,
    applications: &[Application],
    workloads: &[Workload],
) -> Result<Vec<Alarm>> {
    let mut sources = Vec::new();
    for it in [kind::GIT_REPOSITORY, kind::OCI_REPOSITORY, kind::ARTIFACT_GENERATOR] {
        sources.extend(visit.visible::<GitObject>(Query::all(it.resource())).await?);
    }
    let mut all = Vec::from_iter(clusters::recovery(visit, &catalog.clusters).await?);
    all.extend(clusters::problems(visit, catalog, workloads));
    all.extend(applications::problems(catalog, applications, workloads, &sources));
    // A shared banner names only its first alarms, and those with stages have a known production.
    all.sort_by_key(|it| (it.rank, it.stage.is_empty()));
    Ok(all)
}

/// The alarms of each banner. The least urgent ranks are joined first, so each rank stays in sight.
pub fn banners(alarms: &[Alarm]) -> Vec<&[Alarm]> {
    let mut excess = alarms.len().saturating_sub(MAX_BANNERS);
    let mut banners = Vec::new();
    for rank in alarms.chunk_by(|a, b| a.rank == b.rank).rev() {
        if excess == 0 {
            banners.extend(rank.chunks(1).rev());
        } else {
            banners.push(rank);
            excess = excess.saturating_sub(rank.len() - 1);
        }
    }
    banners.reverse();
    banners
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(ranks: &[(Rank, usize)], want: &[usize]) {
        let ranks = ranks.iter().flat_map(|(rank, number)| vec![*rank; *number]);
        let all: Vec<_> =
            ranks.map(|it| Alarm::new(it, None, String::new(), String::new())).collect();
        assert_eq!(banners(&all).iter().map(|it| it.len()).collect::<Vec<_>>(), want);
    }

    #[test]
    fn many_alarms_of_a_rank_share_a_banner_and_hide_no_other_rank() {
        check(&[(Rank::Outage, 2), (Rank::Failure, 3)], &[1; 5]);
        check(&[(Rank::Outage, 2), (Rank::Failure, 40)], &[1, 1, 40]);
        check(&[(Rank::ClusterDown, 1), (Rank::Outage, 40), (Rank::Delivery, 2)], &[1, 40, 2]);
    }
}
