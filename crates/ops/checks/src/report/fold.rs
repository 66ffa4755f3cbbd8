//! Folds findings into problems: pods into workloads, effects under causes, clusters into one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use kogge_model::{
    ObjectKey,
    text::{and_more, count, list},
};

use super::commands::Site;
use super::item::{self, Item};
use super::model::{Effect, Occurrence, Problem};
use super::origin::{self, Commit, Origin};
use crate::snapshot::{Snapshot, Target};
use crate::{finding::Cause, title};

/// The rule, the workload and the cause. Objects with different origins stay apart, since they
/// need different commands.
type FoldKey = (&'static str, Option<(ObjectKey, Origin)>, String);

/// The problems so far. They hold no reference to a cluster's objects.
pub(super) struct Folds<'a> {
    snapshot: &'a Snapshot,
    positions: BTreeMap<FoldKey, usize>,
    all: Vec<Folded<'a>>,
}

struct Folded<'a> {
    /// The texts and the first occurrence come from the first item with the highest severity.
    problem: Problem,
    /// The workload, origin and target of the first item.
    workload: ObjectKey,
    origin: Origin,
    target: Target,
    /// The further workloads of a shared cause.
    others: BTreeSet<ObjectKey>,
    /// The commit of all items. If they name different starts, this is the applied commit.
    commit: Option<Commit<'a>>,
    pods: usize,
    effects: BTreeMap<(&'static str, &'static str, ObjectKey), usize>,
}

impl<'a> Folds<'a> {
    pub fn new(snapshot: &'a Snapshot) -> Self {
        Self { snapshot, positions: BTreeMap::new(), all: Vec::new() }
    }

    /// Adds all items of one cluster.
    pub fn add(&mut self, items: &[Item<'_>]) {
        let mut pods = BTreeSet::new();
        for (index, root) in item::roots(items).into_iter().enumerate() {
            let item = &items[index];
            let position = self.position(&items[root]);
            let folded = &mut self.all[position];
            if root != index {
                let key = (item.rule.id, item.rule.title, item.workload.clone());
                *folded.effects.entry(key).or_default() += 1;
                continue;
            }
            folded.add(self.snapshot, item);
            let is_replica = item.finding.object.kind == "Pod" && item.workload.kind != "Pod";
            folded.pods += usize::from(is_replica && pods.insert((position, &item.finding.object)));
        }
    }

    /// Returns the problems in the order of a report.
    pub fn problems(self) -> Vec<Problem> {
        let mut all: Vec<_> = self.all.into_iter().map(|it| Some(it.finish())).collect();
        let mut problems: Vec<_> =
            self.positions.into_values().filter_map(|it| all[it].take()).collect();
        problems.sort_by_cached_key(|it| Reverse((it.severity, it.clusters.len(), it.findings())));
        problems
    }

    fn position(&mut self, item: &Item<'_>) -> usize {
        let workload = || Some((item.workload.clone(), item.origin.clone()));
        let key = match &item.finding.cause {
            Cause::Message => (item.rule.id, workload(), item.finding.message.clone()),
            Cause::Workload(key) => (item.rule.id, workload(), key.clone()),
            Cause::Shared(key) => (item.rule.id, None, key.clone()),
        };
        *self.positions.entry(key).or_insert_with(|| {
            self.all.push(Folded::new(self.snapshot, item));
            self.all.len() - 1
        })
    }
}

impl<'a> Folded<'a> {
    fn new(snapshot: &'a Snapshot, item: &Item<'_>) -> Self {
        Self {
            problem: problem(snapshot, item),
            workload: item.workload.clone(),
            origin: item.origin.clone(),
            target: item.cluster.target,
            others: BTreeSet::new(),
            commit: item.commit(snapshot),
            pods: 0,
            effects: BTreeMap::new(),
        }
    }

    fn add(&mut self, snapshot: &'a Snapshot, item: &Item<'_>) {
        let Problem { clusters, occurrences, .. } = &mut self.problem;
        occurrences.push(Occurrence {
            cluster: item.cluster.name.clone(),
            object: item.finding.object.clone(),
            location: item.finding.location.clone(),
            message: item.finding.message.clone(),
        });
        if item.cluster.target == Target::Cluster && clusters.last() != Some(&item.cluster.name) {
            clusters.push(item.cluster.name.clone());
        }
        if item.severity() > self.problem.severity {
            let mut occurrences = take(&mut self.problem.occurrences);
            let clusters = take(&mut self.problem.clusters);
            occurrences.rotate_right(1);
            self.problem = Problem { clusters, occurrences, ..problem(snapshot, item) };
        }
        if item.workload != self.workload {
            self.others.insert(item.workload.clone());
        }
        if self.commit.is_some() && self.commit != item.commit(snapshot) {
            let owner =
                origin::owner(snapshot, &self.origin).filter(|_| item.origin == self.origin);
            self.commit = owner.and_then(Commit::applied);
        }
    }

    fn finish(self) -> Problem {
        let reach = self.reach();
        let effect = |((rule, fault, key), objects): ((_, _, ObjectKey), _)| Effect {
            rule,
            title: fault,
            subject: title(&key),
            objects,
        };
        let mut problem = Problem {
            reach,
            revision: self.commit.map(|it| it.revision.to_owned()),
            effects: self.effects.into_iter().map(effect).collect(),
            ..self.problem
        };
        if !self.others.is_empty() {
            problem.subject = and_more(&problem.subject, self.others.len());
        }
        problem.clusters.sort();
        problem.occurrences.shrink_to_fit();
        problem
    }

    fn reach(&self) -> String {
        let locations = self.problem.occurrences.iter().filter_map(|it| it.location.as_ref());
        let places: Vec<String> =
            locations.collect::<BTreeSet<_>>().iter().map(ToString::to_string).collect();
        let mut text = match &self.problem.clusters[..] {
            _ if !places.is_empty() => format!("in {}", list(&places, 3)),
            [] if self.target == Target::Hub => "on the hub".to_owned(),
            [] => "in the manifests".to_owned(),
            [name] => format!("in {name}"),
            many => format!("the same in {} clusters", many.len()),
        };
        if let Some(commit) = self.commit {
            text += &format!(" {}", commit.phrase());
        }
        if self.pods > 0 {
            text += &format!(" ({})", count(self.pods, "pod"));
        }
        text
    }
}

/// Returns a problem with the texts of an item, and without occurrences.
fn problem(snapshot: &Snapshot, item: &Item<'_>) -> Problem {
    let site = Site {
        snapshot,
        cluster: item.cluster,
        finding: &item.finding,
        workload: &item.workload,
        origin: &item.origin,
        owner: origin::owner(snapshot, &item.origin),
    };
    let (advice, fix) = site.fix();
    Problem {
        rule: item.rule,
        severity: item.severity(),
        subject: title(&item.workload),
        reach: String::new(),
        message: item.finding.message.clone(),
        advice,
        show: site.show(),
        fix,
        clusters: Vec::new(),
        revision: None,
        occurrences: Vec::new(),
        effects: Vec::new(),
    }
}
