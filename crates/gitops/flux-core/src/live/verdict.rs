//! The health of one instance's own objects, from its agent's last report.

use kogge_api::flux::{LiveHealth, LiveObject};
use kogge_engine::cache::Cache;
use kogge_model::text::count;
use kogge_owners::owner::{Owner, ReleaseVersion};
use kogge_sync::{inventory::Id, live::Sight};

use super::watchlist;
use crate::context::Fleet;

const PENDING: &str = "its agent has not reported the last change yet";

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Verdict {
    pub health: LiveHealth,
    /// Names the worst object, and its cause.
    pub message: String,
    pub objects: Vec<LiveObject>,
    /// The report is about the objects from before the last run.
    pub is_outdated: bool,
    /// The hub has had no report since it started.
    pub is_unreported: bool,
}

impl Verdict {
    pub fn new(health: LiveHealth, message: &str) -> Self {
        let message = message.to_owned();
        Self { health, message, objects: Vec::new(), is_outdated: false, is_unreported: false }
    }

    /// `objects` has the worst one first.
    pub(super) fn of_objects(objects: Vec<LiveObject>) -> Self {
        let troubled: Vec<_> =
            objects.iter().filter(|it| it.health > LiveHealth::Pending).collect();
        let Some((worst, others)) = troubled.split_first() else {
            return Self { objects, ..Self::new(LiveHealth::Healthy, "all objects are healthy") };
        };
        let key = Id::parse(&worst.id).unwrap_or_default().key();
        let mut message = format!("{key}: {}", worst.message);
        let alike = others.iter().filter(|it| it.health.status() == worst.health.status()).count();
        if alike > 0 {
            message.push_str(&format!(" (and {})", count(alike, "other object")));
        }
        let verdict = Self::new(worst.health, &message);
        Self { objects, ..verdict }
    }

    /// Keeps the names and images of the last known objects, without their health.
    fn unknown(health: LiveHealth, message: &str, last: impl Iterator<Item = LiveObject>) -> Self {
        let blurred = |it| LiveObject { health, message: message.to_owned(), ready: None, ..it };
        let workloads = last.filter(|it| !it.images.is_empty());
        Self { objects: workloads.map(blurred).collect(), ..Self::new(health, message) }
    }
}

pub(crate) fn of_instance(fleet: &dyn Fleet, cache: &Cache, instance: &Owner) -> Verdict {
    let cluster = instance.instance().map_or("", |it| it.cluster);
    let unknown =
        |health, message| Verdict::unknown(health, message, LiveObject::all(&instance.stored));
    match fleet.sight(cluster, &instance.key) {
        Sight::ClusterNotReady => unknown(LiveHealth::ClusterNotReady, "the cluster is not ready"),
        Sight::OldAgent => unknown(
            LiveHealth::NotReported,
            "its agent is too old to report the health of instances",
        ),
        Sight::NoReport => {
            Verdict { is_unreported: true, ..unknown(LiveHealth::ReportPending, PENDING) }
        }
        Sight::Report(report) => {
            let found = Verdict::of_objects(report.objects.clone());
            if report.stamp != watchlist::of(cache, instance).stamp {
                // A run does not end a fault, so that stays until the next report.
                let is_bad = found.health >= LiveHealth::Progressing;
                let found =
                    if is_bad { found } else { unknown(LiveHealth::ReportPending, PENDING) };
                return Verdict { is_outdated: true, ..found };
            }
            if found.health == LiveHealth::Healthy && !has_applied(instance) {
                return Verdict {
                    objects: found.objects,
                    ..Verdict::new(LiveHealth::ReportPending, "it has applied no revision yet")
                };
            }
            found
        }
    }
}

fn has_applied(instance: &Owner) -> bool {
    !instance.entries().is_empty()
        || !instance.status.last_applied_revision.is_empty()
        || instance.status.history.iter().any(ReleaseVersion::is_deployed)
}
