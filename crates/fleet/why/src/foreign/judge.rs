//! Joins the applications with the workloads on their destinations, and judges both.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::flux::LiveHealth;
use kogge_model::ObjectKey;

use super::{
    Application, CRON_JOB, Contents, Families, JOB, Outcome, POD, Place, WORKLOADS,
    run::{self, Run, badness},
    workload::{Mark, unrated},
};
use crate::{OnCluster, State, instances::object_on};

const NOT_READY: &str = "the cluster is not ready";
const NOT_READ: &str = "the cluster has not been read yet";

#[derive(Debug, Default)]
pub struct Observed {
    pub fleet: Vec<Place>,
    /// The applications, by the cluster that stores them.
    pub stored: BTreeMap<String, Arc<Contents>>,
    /// The workloads and pods, by their cluster.
    pub running: BTreeMap<String, Arc<Contents>>,
}

#[derive(Debug)]
pub struct JudgedWorkload {
    pub key: ObjectKey,
    /// Its revision is that of the owner.
    pub report: OnCluster,
    pub images: Vec<String>,
    /// A position in [`Judged::runs`].
    pub owner: Option<usize>,
    /// kogge has applied it.
    pub is_own: bool,
    /// A Job of a CronJob or of an operator.
    pub is_transient: bool,
}

#[derive(Debug, Default)]
pub struct Judged {
    pub runs: Vec<Run>,
    pub workloads: Vec<JudgedWorkload>,
}

impl Observed {
    /// Each application with the cluster that stores it, and the one on which it runs.
    pub fn applications(&self) -> impl Iterator<Item = (&Arc<Application>, &str, Option<&str>)> {
        self.stored.iter().flat_map(move |(cluster, contents)| {
            let all = contents.applications.values();
            all.map(move |it| (it, cluster.as_str(), it.destination.find(cluster, &self.fleet)))
        })
    }

    /// The reason why the objects of a kind are missing or outdated.
    fn gap<'a>(&self, cluster: &str, found: Option<&'a Contents>, kind: &str) -> Option<&'a str> {
        if !self.fleet.iter().any(|it| it.name == cluster && it.is_ready) {
            return Some(NOT_READY);
        }
        found.map_or(Some(NOT_READ), |it| it.unread.get(kind).map(String::as_str))
    }
}

pub fn judge(observed: &Observed, now: Timestamp) -> Judged {
    let mut judged = Judged::default();
    for (application, stored_on, runs_on) in observed.applications() {
        let stored = observed.stored.get(stored_on).map(AsRef::as_ref);
        let gap = observed.gap(stored_on, stored, &application.key.kind);
        let status = run::current(&application.status, gap, now);
        judged.runs.push(Run::new(application.clone(), stored_on, runs_on, status));
    }
    for place in &observed.fleet {
        judged.add_cluster(observed, &place.name, now);
    }
    Families::of(observed).judge(&mut judged.runs, observed, now);
    judged
}

impl Judged {
    fn add_cluster(&mut self, observed: &Observed, cluster: &str, now: Timestamp) {
        let found = observed.running.get(cluster).map(AsRef::as_ref);
        let gap = |kind: &str| observed.gap(cluster, found, kind);
        let nothing = Contents::default();
        let contents = found.unwrap_or(&nothing);
        let faults = contents.faults(now);
        let mut failed = contents.failed_cron_jobs(&faults);
        let mut positions = BTreeMap::new();
        let mut marked = BTreeMap::<&Mark, Vec<usize>>::new();
        for (key, workload) in &contents.workloads {
            let mut rating = workload.rate(faults.get(key));
            if let Some(cause) = failed.remove(key) {
                rating.health = LiveHealth::Failed;
                rating.message = cause;
            }
            // Without its pods, a crash loop would look healthy between two crashes.
            let of_pods = gap(POD.name).filter(|_| !rating.health.is_fault());
            let of_jobs = gap(JOB.name).filter(|_| CRON_JOB.matches(key));
            if let Some(why) = gap(&key.kind).or(of_jobs).or(of_pods) {
                rating.health = LiveHealth::NotReported;
                why.clone_into(&mut rating.message);
            }
            positions.insert(key, self.workloads.len());
            for mark in &workload.marks {
                marked.entry(mark).or_default().push(self.workloads.len());
            }
            self.workloads.push(JudgedWorkload {
                key: key.clone(),
                images: std::mem::take(&mut rating.images),
                report: object_on(cluster, &key.kind, Some(rating), ""),
                owner: None,
                is_own: workload.is_own,
                is_transient: workload.is_transient,
            });
        }
        let mut strongest = BTreeMap::<usize, Claim>::new();
        let here = self.runs.iter_mut().enumerate();
        for (index, run) in here.filter(|(_, run)| run.runs_on.as_deref() == Some(cluster)) {
            let mut claims = claims(&run.application, &positions, &marked);
            let listed = run.application.workloads.iter();
            for (key, _) in listed.filter(|(key, must)| **must && !positions.contains_key(key)) {
                claims.insert(self.workloads.len(), Claim::Listed);
                self.workloads.push(missing(key, run, gap(&key.kind)));
            }
            for (position, claim) in &claims {
                if strongest.get(position).is_none_or(|known| known < claim) {
                    strongest.insert(*position, *claim);
                    self.workloads[*position].owner = Some(index);
                    self.workloads[*position].report.revision.clone_from(&run.live.revision);
                }
            }
            run.workloads = claims.into_keys().collect();
            let mut kinds = WORKLOADS.iter().filter(|kind| {
                !run.application.has_inventory
                    || run.application.workloads.keys().any(|it| kind.matches(it))
            });
            let unread = kinds.find_map(|it| gap(it.name));
            let own = run.workloads.iter().map(|it| &self.workloads[*it]);
            (run.live.state, run.live.message) = live(own, unread);
        }
    }
}

/// The strength of an application's claim to a workload. Several may list the same one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Listed,
    Labelled,
    Tracked,
}

/// Returns the existing workloads of an application, by their positions.
fn claims(
    application: &Application,
    positions: &BTreeMap<&ObjectKey, usize>,
    marked: &BTreeMap<&Mark, Vec<usize>>,
) -> BTreeMap<usize, Claim> {
    let listed = application.workloads.keys().filter_map(|it| positions.get(it));
    let mut claims: BTreeMap<_, _> = listed.map(|it| (*it, Claim::Listed)).collect();
    for mark in &application.marks {
        let (claim, is_enough) = match mark {
            Mark::Instance(_) => (Claim::Labelled, false),
            Mark::TrackingId(_) => (Claim::Tracked, true),
            // Flux leaves its labels on an object that has left the inventory without a prune.
            Mark::Flux(_) => (Claim::Tracked, !application.has_inventory),
        };
        for position in marked.get(mark).into_iter().flatten() {
            if is_enough || claims.contains_key(position) {
                let known = claims.entry(*position).or_insert(claim);
                *known = claim.max(*known);
            }
        }
    }
    claims
}

/// A workload that only the status of its application has.
fn missing(key: &ObjectKey, run: &Run, gap: Option<&str>) -> JudgedWorkload {
    let rating = match (gap, run.status.outcome) {
        (Some(why), _) => unrated(LiveHealth::NotReported, why),
        // Argo CD lists the objects of a commit before it has created them.
        (None, Outcome::InProgress | Outcome::OutOfSync | Outcome::Deleting) => {
            unrated(LiveHealth::Pending, "it does not exist")
        }
        (None, _) => unrated(LiveHealth::ObjectMissing, "it does not exist"),
    };
    let report = object_on(&run.live.name, &key.kind, Some(rating), "");
    JudgedWorkload {
        key: key.clone(),
        report,
        images: Vec::new(),
        owner: None,
        is_own: false,
        is_transient: false,
    }
}

fn live<'a>(
    workloads: impl Iterator<Item = &'a JudgedWorkload>,
    unread: Option<&str>,
) -> (State, String) {
    let worst = workloads.max_by_key(|it| badness(it.report.state));
    match (worst, unread) {
        (_, Some(why)) if worst.is_none_or(|it| it.report.state != State::Unhealthy) => {
            (State::Unknown, why.to_owned())
        }
        (None, _) => (State::Applied, String::new()),
        (Some(worst), _) if worst.report.state <= State::Complete => {
            (State::Healthy, String::new())
        }
        (Some(JudgedWorkload { key, report, .. }), _) => (
            report.state,
            format!("{} {}/{}: {}", key.kind, key.namespace, key.name, report.message),
        ),
    }
}
