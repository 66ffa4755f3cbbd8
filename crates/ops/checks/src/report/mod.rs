//! Runs rules on a snapshot, and folds their findings into ranked problems.
//!
//! Reading order: `model`, this file, `origin` (workload, owner and commit of an object), `item`,
//! `fold`, `commands`. Each thread has the objects and findings of one cluster in memory.
//!
//! Invariants: each finding is counted once, as an occurrence, an effect or an excepted finding.
//! A rule passes only if it ran on all its targets and found nothing.

mod commands;
mod fold;
mod item;
mod model;
mod origin;
#[cfg(test)]
mod tests;
mod turns;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use kogge_api::kind::CLUSTER;

use self::fold::Folds;
use self::item::Item;
pub use self::model::{Effect, ExceptionState, ExceptionUse, Gap, Occurrence, Problem, Report};
use crate::exceptions::Exceptions;
use crate::finding::Finding;
use crate::object::scope;
use crate::rule::Rule;
use crate::snapshot::{Cluster, Snapshot, Target, Unread};

/// Returns the report of some rules.
pub fn report(snapshot: &Snapshot, rules: &[&'static Rule], exceptions: &Exceptions) -> Report {
    let run = Run {
        snapshot,
        exceptions,
        matches: vec![0; exceptions.0.len()],
        gaps: BTreeMap::new(),
        ran: BTreeMap::new(),
        flagged: BTreeSet::new(),
    };
    let targets: Vec<&Cluster> = snapshot.clusters.iter().chain(&snapshot.hub).collect();
    let (mut run, folds) = turns::in_turns(
        &targets,
        if snapshot.saves_memory { 1 } else { turns::MAX_THREADS },
        (run, Folds::new(snapshot)),
        |cluster| {
            // The hub stays unpacked, since the findings of all clusters read it.
            let is_hub = cluster.target == Target::Hub;
            let cluster = if is_hub { Cow::Borrowed(*cluster) } else { cluster.scratch() };
            let rules = rules.iter().filter(|it| it.targets.contains(&cluster.target));
            let found: Vec<_> = rules.map(|it| (*it, findings(snapshot, it, &cluster))).collect();
            (cluster, found)
        },
        |(run, folds), target, (cluster, found)| {
            folds.add(&run.assess(std::mem::take(found), &target.name, cluster));
        },
    );
    if let Some(unread) = &snapshot.unlisted {
        for rule in rules.iter().filter(|it| it.targets.contains(&Target::Cluster)) {
            run.flagged.insert(rule.id);
            run.add_gap(rule, None, unread.clone(), false);
        }
    }
    let clean = rules.iter().copied().filter(|it| !run.flagged.contains(it.id));
    let (passed, skipped) = clean.partition(|it| run.ran.contains_key(it.id));
    let unreached = snapshot.clusters.iter().filter(|it| it.outage.is_some());
    Report {
        rules: rules.to_vec(),
        clusters: snapshot.clusters.iter().filter_map(cluster_name).collect(),
        unreached: unreached.map(|it| it.name.clone()).collect(),
        left_out: snapshot.left_out.clone(),
        problems: folds.problems(),
        exceptions: run.exception_uses(),
        not_assessable: gaps(run.gaps),
        passed,
        skipped,
        errors: Vec::new(),
    }
}

fn cluster_name(cluster: &Cluster) -> Option<String> {
    (cluster.target == Target::Cluster).then(|| cluster.name.clone())
}

/// The rules that could not be assessed, by [`Gap::manual`], reason and cluster.
type Gaps<'a> = BTreeMap<(bool, Unread), BTreeMap<Option<&'a str>, BTreeSet<&'static str>>>;

struct Run<'a> {
    snapshot: &'a Snapshot,
    exceptions: &'a Exceptions,
    /// The number of findings of each exception.
    matches: Vec<usize>,
    gaps: Gaps<'a>,
    /// The clusters on which each rule ran.
    ran: BTreeMap<&'static str, Vec<&'a str>>,
    /// The rules with a finding or a gap, even an excepted one.
    flagged: BTreeSet<&'static str>,
}

impl<'a> Run<'a> {
    /// Returns the findings of one cluster that no exception accepts. `name` outlives `cluster`.
    fn assess<'c>(
        &mut self,
        found: Vec<(&'static Rule, Result<Vec<Finding>, Unread>)>,
        name: &'a str,
        cluster: &'c Cluster,
    ) -> Vec<Item<'c>> {
        let snapshot = self.snapshot;
        let mut items = Vec::new();
        for (rule, findings) in found {
            if findings.is_ok() {
                self.ran.entry(rule.id).or_default().push(name);
            }
            let findings =
                findings.unwrap_or_else(|it| vec![Finding::not_assessable(it.reason, it.fix)]);
            for finding in findings.into_iter().filter(|it| is_selected(it, snapshot)) {
                self.flagged.insert(rule.id);
                let item = Item::new(snapshot, rule, cluster, finding);
                let objects = [&item.finding.object, &item.workload];
                if let Some(index) = self.exceptions.find(rule.id, name, objects, snapshot.now) {
                    self.matches[index] += 1;
                } else if item.finding.not_assessable {
                    let Finding { message, advice, manual, .. } = item.finding;
                    let name = (cluster.target != Target::Manifests).then_some(name);
                    self.add_gap(rule, name, Unread { reason: message, fix: advice }, manual);
                } else {
                    items.push(item);
                }
            }
        }
        items
    }

    fn add_gap(&mut self, rule: &Rule, cluster: Option<&'a str>, why: Unread, manual: bool) {
        self.gaps.entry((manual, why)).or_default().entry(cluster).or_default().insert(rule.id);
    }

    /// Leaves out the exceptions whose rule did not run within their scope.
    fn exception_uses(&self) -> Vec<ExceptionUse> {
        let namespace = self.snapshot.namespace.as_deref();
        let all = self.exceptions.0.iter().zip(&self.matches);
        let uses = all.filter_map(|(exception, &findings)| {
            let mut clusters = self.ran.get(&*exception.rule).into_iter().flatten();
            let state = if exception.has_expired(self.snapshot.now) {
                ExceptionState::Expired
            } else if findings > 0 {
                ExceptionState::Used
            } else if clusters.any(|it| exception.is_within(it, namespace)) {
                ExceptionState::Unused
            } else {
                return None;
            };
            Some(ExceptionUse { exception: exception.clone(), state, findings })
        });
        uses.collect()
    }
}

/// Runs a rule, or returns the reason why it cannot run.
fn findings(snapshot: &Snapshot, rule: &Rule, cluster: &Cluster) -> Result<Vec<Finding>, Unread> {
    let lacking = rule.needs.iter().find_map(|it| cluster.unread.get(it));
    if let Some(unread) = cluster.outage.as_ref().or(lacking) {
        return Err(unread.clone());
    }
    let mut findings = (rule.check)(snapshot, cluster);
    if cluster.target == Target::Hub {
        let kinds = rule.needs.iter().chain(rule.uses);
        let unreadable = kinds.filter_map(|it| cluster.unreadable(*it));
        findings.extend(unreadable.map(|it| Finding::not_assessable(it.reason, it.fix)));
    }
    Ok(findings)
}

/// Whether a finding concerns the selected namespace, and no cluster outside the selection.
fn is_selected(finding: &Finding, snapshot: &Snapshot) -> bool {
    let object = &finding.object;
    let is_cluster = snapshot.hub.is_some() && CLUSTER.matches(object);
    if is_cluster && snapshot.cluster(&object.name).is_none() {
        return false;
    }
    finding.not_assessable || snapshot.namespace.as_ref().is_none_or(|it| scope(object) == it)
}

/// Folds the clusters that have the same reason for the same rules.
fn gaps(all: Gaps<'_>) -> Vec<Gap> {
    let mut gaps = Vec::new();
    for ((manual, Unread { reason, fix }), clusters) in all {
        let mut by_rules: BTreeMap<Vec<&str>, Vec<String>> = BTreeMap::new();
        for (cluster, rules) in clusters {
            by_rules
                .entry(rules.into_iter().collect())
                .or_default()
                .extend(cluster.map(Into::into));
        }
        let gap = |(rules, clusters)| Gap {
            rules,
            clusters,
            reason: reason.clone(),
            fix: fix.clone(),
            manual,
        };
        gaps.extend(by_rules.into_iter().map(gap));
    }
    gaps.sort_by_key(|it| (it.manual, std::cmp::Reverse(it.rules.len())));
    gaps
}
