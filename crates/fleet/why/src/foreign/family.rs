//! Applications that deploy other applications: a Kustomization with HelmReleases, or an app of apps.
//!
//! A child is stored on the cluster on which its parent runs. There may be cycles, since Flux's first
//! Kustomization deploys itself.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_model::ObjectKey;

use super::{Observed, Outcome, Run, run::badness};
use crate::State;

/// The children of each application, in the order of [`Observed::applications`].
pub struct Families(Vec<Children>);

#[derive(Default)]
struct Children {
    found: Vec<usize>,
    /// The first child that should exist, and that kogge has not read.
    missing: Option<ObjectKey>,
}

impl Families {
    pub fn of(observed: &Observed) -> Self {
        let all: Vec<_> = observed.applications().collect();
        let keys = all.iter().map(|(application, stored_on, _)| (*stored_on, &application.key));
        let positions: BTreeMap<_, _> = keys.zip(0..).collect();
        let mut families = Vec::new();
        for (application, _, runs_on) in &all {
            let mut children = Children::default();
            for (key, must_exist) in &application.children {
                match runs_on.and_then(|cluster| positions.get(&(cluster, key))) {
                    Some(position) => children.found.push(*position),
                    None if *must_exist && runs_on.is_some() && children.missing.is_none() => {
                        children.missing = Some(key.clone());
                    }
                    None => {}
                }
            }
            families.push(children);
        }
        Self(families)
    }

    /// Returns the children of an application, their children, and so on.
    pub fn descendants(&self, position: usize) -> BTreeSet<usize> {
        let mut all = BTreeSet::new();
        let mut open = vec![position];
        while let Some(parent) = open.pop() {
            let children = self.0[parent].found.iter().copied();
            open.extend(children.filter(|it| *it != position && all.insert(*it)));
        }
        all
    }

    /// Sets the overall verdict of each run. The worst descendant counts like a workload.
    pub(super) fn judge(&self, runs: &mut [Run], observed: &Observed, now: Timestamp) {
        for (run, children) in runs.iter_mut().zip(&self.0) {
            if let Some(key) = &children.missing {
                add_missing(run, key, observed);
            }
            run.overall = run.worse_verdict(now);
        }
        let worst = |position| {
            let all = self.descendants(position).into_iter().map(|it| &runs[it]);
            let rated = all.filter_map(|child| Some((for_parent(child)?, child)));
            let (state, child) = rated.max_by_key(|(state, _)| badness(*state))?;
            Some((state, about(&child.application.key, &child.overall.message)))
        };
        let verdicts: Vec<_> = (0..runs.len()).map(worst).collect();
        for (run, verdict) in runs.iter_mut().zip(verdicts) {
            let Some((state, message)) = verdict else { continue };
            if run.live.state == State::Applied || badness(state) > badness(run.live.state) {
                run.live.state = state;
                run.live.message = if state == State::Healthy { String::new() } else { message };
                run.is_inherited = true;
                run.overall = run.worse_verdict(now);
            }
        }
    }
}

/// A child without workloads counts no more than a ConfigMap. One outside the fleet has workloads that
/// kogge cannot see, so its parent is not judged either.
fn for_parent(child: &Run) -> Option<State> {
    match child.overall.state {
        State::Applied => None,
        _ if child.is_unjudged() => Some(State::Applied),
        state => Some(state),
    }
}

/// The user may lack the right for the child's namespace, so a missing child is no failure.
fn add_missing(run: &mut Run, child: &ObjectKey, observed: &Observed) {
    // Argo CD lists the objects of a commit before it has created them.
    let may_lack = [Outcome::InProgress, Outcome::OutOfSync, Outcome::Deleting];
    if may_lack.contains(&run.status.outcome) || badness(run.live.state) >= badness(State::Unknown)
    {
        return;
    }
    let stored = observed.stored.get(&run.live.name);
    let gap = stored.and_then(|it| it.unread.get(&child.kind));
    run.live.state = State::Unknown;
    run.live.message = about(child, gap.map_or("kogge cannot find it", String::as_str));
}

fn about(child: &ObjectKey, message: &str) -> String {
    format!("{} {}/{}: {message}", child.kind, child.namespace, child.name)
}
