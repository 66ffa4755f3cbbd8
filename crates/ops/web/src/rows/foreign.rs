//! The applications that Argo CD and Flux run on clusters, and the workloads of read-only clusters.
//!
//! A fleet with neither gets no request from here.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::{Kind, kind::CLUSTER};
use kogge_model::{
    ObjectKey,
    text::{count, list},
};
use kogge_why::{
    State,
    foreign::{self, Contents, Judged, JudgedWorkload, Observed, Outcome, POD, Run, WORKLOADS},
};

use super::{Cluster, Share, Status, Tone, Workload, short_revision};
use crate::{
    data::{
        Visit,
        foreign::{Wanted, read},
    },
    problem::{Optional as _, Result},
    text::matches,
};

/// A cluster takes two entries of the user's cache, and up to nine watches.
const MOST_CLUSTERS: usize = 60;
const MOST_NAMED: usize = 4;

const NOT_READY: &str = "the cluster is not ready";

/// The clusters whose workloads a page needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// The destinations of applications.
    Destinations,
    /// The read-only clusters too.
    AllWorkloads,
}

#[derive(Default)]
pub struct Foreign {
    pub judged: Judged,
    read_only: BTreeSet<String>,
    /// The clusters whose first lists have yet to arrive.
    loading: BTreeSet<String>,
    /// The clusters that are not ready or that were not asked, by the reason.
    absent: BTreeMap<&'static str, BTreeSet<String>>,
    /// The kinds that a cluster that is ready has not sent, and the first reason.
    failed: BTreeMap<String, (Vec<String>, String)>,
}

impl Foreign {
    /// Empty for a user who may not list clusters.
    pub async fn read(visit: &Visit, reach: Reach) -> Result<Self> {
        let clusters = Cluster::all(visit).await.optional()?.unwrap_or_default();
        let mut fleet: Vec<_> = clusters.iter().map(|it| it.place.clone()).collect();
        let read_only = fleet.iter().filter(|it| it.is_read_only).map(|it| it.name.clone());
        let mut own = Self { read_only: read_only.collect(), ..Self::default() };
        if own.read_only.is_empty() && fleet.iter().all(|it| it.tools.is_empty()) {
            return Ok(own);
        }
        // The clusters of the filter come before the limit.
        fleet.sort_by_key(|it| !matches(visit.param("cluster"), &it.name));
        let mut observed = Observed { fleet, ..Observed::default() };
        let with_tools = observed.fleet.iter().filter(|it| !it.tools.is_empty());
        let wanted = with_tools.map(|it| (it.name.clone(), it.tools.clone())).collect();
        observed.stored = own.contents(visit, &observed, wanted).await?;
        let destinations: BTreeSet<&str> =
            observed.applications().filter_map(|(_, _, runs_on)| runs_on).collect();
        let needed = observed.fleet.iter().filter(|place| {
            place.is_read_only && reach == Reach::AllWorkloads
                || destinations.contains(place.name.as_str())
        });
        let kinds: Vec<_> = WORKLOADS.iter().chain([&POD]).map(Kind::resource).collect();
        let wanted = needed.map(|it| (it.name.clone(), kinds.clone())).collect();
        observed.running = own.contents(visit, &observed, wanted).await?;
        own.judged = foreign::judge(&observed, visit.now);
        Ok(own)
    }

    async fn contents(
        &mut self,
        visit: &Visit,
        observed: &Observed,
        all: Vec<Wanted>,
    ) -> Result<BTreeMap<String, Arc<Contents>>> {
        let rights = visit.rights("").await?;
        let is_down = |name: &str| observed.fleet.iter().any(|it| it.name == name && !it.is_ready);
        let mut wanted = Vec::new();
        for (name, kinds) in all {
            let why = if !rights.allow("get", &CLUSTER.resource(), &format!("{name}/proxy")) {
                "your roles do not allow clusters/proxy"
            } else if wanted.len() >= MOST_CLUSTERS {
                "a page reads only so many clusters. Choose them with the filter of a list"
            } else {
                wanted.push((name, kinds));
                continue;
            };
            self.absent
                .entry(if is_down(&name) { NOT_READY } else { why })
                .or_default()
                .insert(name);
        }
        let mut found = BTreeMap::new();
        let answers = read(visit, &wanted).await?;
        for ((name, _), contents) in wanted.into_iter().zip(answers) {
            if is_down(&name) {
                self.absent.entry(NOT_READY).or_default().insert(name.clone());
            } else if let Some(contents) = &contents {
                for (kind, why) in &contents.unread {
                    let first = || (Vec::new(), why.clone());
                    let (kinds, _) = self.failed.entry(name.clone()).or_insert_with(first);
                    kinds.push(format!("{kind}s"));
                }
            } else {
                self.loading.insert(name.clone());
            }
            found.extend(contents.map(|it| (name, it)));
        }
        Ok(found)
    }

    /// A sentence for each cluster that has refused or failed a list.
    pub fn failures(&self) -> impl Iterator<Item = (&String, String)> {
        self.failed.iter().map(|(cluster, (kinds, why))| {
            (cluster, format!("The {} of {cluster} cannot be read: {why}.", kinds.join(", ")))
        })
    }

    /// The number of ready clusters that were not asked, and a sentence, for each reason.
    pub fn skipped(&self) -> impl Iterator<Item = (usize, String)> {
        let ready = self.absent.iter().filter(|(why, _)| **why != NOT_READY);
        ready.map(|(why, clusters)| (clusters.len(), absence(clusters, why)))
    }

    /// `None` once all clusters have answered.
    pub fn progress(&self) -> Option<Status> {
        let clusters = count(self.loading.len(), "cluster");
        let text = format!("Still reading {clusters}: {}.", list(&self.loading, MOST_NAMED));
        (!self.loading.is_empty()).then(|| Status::new(Tone::Busy, text))
    }

    /// The reasons why a page may lack rows.
    pub fn notices(&self) -> Vec<Status> {
        let absent = self.absent.iter().map(|(why, clusters)| absence(clusters, why));
        let failures = self.failures().map(|(_, text)| text);
        let failures = kogge_model::text::first_lines(failures, MOST_NAMED);
        let warnings = absent.chain(failures).map(|it| Status::new(Tone::Warn, it));
        self.progress().into_iter().chain(warnings).collect()
    }

    /// The runs of each application. Runs with the same name on several clusters are one application.
    pub fn applications(&self) -> BTreeMap<&ObjectKey, Vec<&Run>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for run in &self.judged.runs {
            all.entry(&run.application.key).or_default().push(run);
        }
        all
    }

    /// The workloads of applications and of read-only clusters, without the copies among `own`.
    pub fn listed(&self, own: &[Workload]) -> Vec<&JudgedWorkload> {
        if self.judged.workloads.is_empty() {
            return Vec::new();
        }
        let own: BTreeMap<_, _> = own.iter().map(|it| (it.key(), it)).collect();
        let is_listed = |found: &&JudgedWorkload| {
            let cluster = &found.report.name;
            if self.read_only.contains(cluster) {
                return !found.is_transient;
            }
            let is_shown = own.get(&found.key).is_some_and(|it| it.on(cluster).is_some());
            found.owner.is_some() && !found.is_own && !found.is_transient && !is_shown
        };
        self.judged.workloads.iter().filter(is_listed).collect()
    }

    /// Joins the copies of each workload into a row of the matrix.
    pub fn rows(&self, copies: &[&JudgedWorkload]) -> Vec<Workload> {
        let mut owners = BTreeMap::<_, BTreeSet<_>>::new();
        let mut shares = Vec::new();
        for JudgedWorkload { key, report, images, owner, .. } in copies {
            let owner = owner.map(|it| &self.judged.runs[it].application.key);
            owners.entry(key).or_default().extend(owner);
            shares.push((key.clone(), Share::of_instance(report.clone(), images.clone())));
        }
        let mut all = Workload::of_shares(shares.iter());
        for workload in &mut all {
            let own = owners.get(workload.key()).into_iter().flatten();
            workload.foreign = Some(own.map(|it| (*it).clone()).collect());
        }
        all
    }
}

fn absence(clusters: &BTreeSet<String>, why: &str) -> String {
    format!("Nothing current is known about {}: {why}.", list(clusters, MOST_NAMED))
}

/// The worse of the tool's verdict and kogge's.
pub fn status(run: &Run) -> Status {
    let is_idle = run.is_suspended() || run.is_unjudged();
    Status::new(if is_idle { Tone::Idle } else { run.overall.state.into() }, run.word())
}

/// The status of an application on all its clusters.
pub fn summary(runs: &[&Run]) -> Status {
    let tone = runs.iter().map(|it| status(it).tone).max().unwrap_or(Tone::Idle);
    let word = |run: &&Run| {
        let state = if status(run).tone == tone { run.overall.state } else { State::Healthy };
        (state, run.word())
    };
    let (_, text) = foreign::summary(&runs.iter().map(word).collect::<Vec<_>>());
    Status::new(tone, text)
}

pub fn tone_of(outcome: Outcome) -> Tone {
    if outcome == Outcome::Suspended { Tone::Idle } else { outcome.state().into() }
}

/// Shortens the commits among revisions. Argo CD and older versions of Flux write them without `sha1:`.
pub fn short_revisions(revisions: &[String]) -> String {
    let short = |revision: &String| {
        let name = revision.trim_end_matches(|it: char| it.is_ascii_hexdigit());
        let is_bare = revision.len() - name.len() >= 40 && !name.ends_with(':');
        if is_bare { revision[..name.len() + 7].to_owned() } else { short_revision(revision) }
    };
    revisions.iter().map(short).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_cluster_that_was_not_read_has_a_banner() {
        let absent = [(NOT_READY, "eu"), ("no right", "us")];
        let absent = absent.map(|(why, name)| (why, [name.to_owned()].into())).into();
        let foreign = Foreign { absent, ..Foreign::default() };
        let details: Vec<_> = crate::rows::alarms::unread(&foreign).map(|it| it.detail).collect();
        assert_eq!(details, ["Nothing current is known about us: no right."]);
    }

    #[test]
    fn commits_are_short_and_versions_stay() {
        let id = "0123456789".repeat(4);
        let all = [id.clone(), format!("main/{id}"), format!("main@sha1:{id}"), "1.20.3".into()];
        assert_eq!(short_revisions(&all), "0123456, main/0123456, main@0123456, 1.20.3");
    }
}
