//! The order in which the Kustomizations of a large source get a new revision. Pure.
//!
//! Each of them has to report the revision, but few have anything to apply. These few go first. The
//! others follow one by one, so that they delay no other work. The order is a guess from the
//! changed directories. A wrong guess costs time only.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kogge_model::ObjectKey;
use tokio::time::Instant;

/// The time between two Kustomizations whose directory did not change.
const PACE: Duration = Duration::from_millis(5);
/// This many of them go ahead because they are close to a change, such as overlays beside a base.
const NEAREST: usize = 32;

/// A Kustomization that has not seen the revision yet.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    /// `spec.path`
    pub path: String,
    pub dependencies: Vec<ObjectKey>,
    /// The start of the Kustomization's wait, possibly for an earlier revision. The oldest go
    /// first, so that none starves.
    pub since: Instant,
}

/// Returns the delay of each candidate. `changed` has the directories with a change at any depth.
pub(super) fn delays(
    candidates: &BTreeMap<ObjectKey, Candidate>,
    changed: &BTreeSet<String>,
) -> BTreeMap<ObjectKey, Duration> {
    let ranked = candidates.iter().map(|(key, it)| (closeness(&it.path, changed), it.since, key));
    let (touched, mut others): (Vec<_>, Vec<_>) =
        ranked.partition(|(rank, ..)| *rank == usize::MAX);
    others.sort_by_key(|(rank, since, _)| (Reverse(*rank), *since));
    if let Some(distant) = others.get_mut(NEAREST..) {
        distant.sort_by_key(|(_, since, _)| *since);
    }
    let mut delays = BTreeMap::new();
    let mut delay = Duration::ZERO;
    for (closeness, _, key) in touched.into_iter().chain(others) {
        if closeness != usize::MAX && !delays.contains_key(key) {
            delay += PACE;
        }
        // A Kustomization waits until its dependencies have reported the revision.
        let mut needed = vec![key];
        while let Some(key) = needed.pop() {
            if let Some(it) = candidates.get(key).filter(|_| !delays.contains_key(key)) {
                delays.insert(key.clone(), delay);
                needed.extend(&it.dependencies);
            }
        }
    }
    delays
}

/// The number of leading directories of `path` that have changed. `usize::MAX` if all have.
fn closeness(path: &str, changed: &BTreeSet<String>) -> usize {
    let parts: Vec<&str> = path.split('/').filter(|it| !matches!(*it, "" | ".")).collect();
    let unchanged = (0..=parts.len()).find(|it| !changed.contains(&parts[..*it].join("/")));
    unchanged.unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new("", "Kustomization", "infra", name)
    }

    /// 100 applications with an overlay each. The last one depends on `infra`.
    fn candidates() -> BTreeMap<ObjectKey, Candidate> {
        let since = Instant::now();
        let candidate = |path| Candidate { path, dependencies: Vec::new(), since };
        let app = |it| (key(&format!("a{it:02}")), candidate(format!("./apps/a{it:02}/prod/")));
        let mut all: BTreeMap<_, _> = (0..100).map(app).collect();
        all.insert(key("infra"), candidate("infra".to_owned()));
        all.get_mut(&key("a99")).unwrap().dependencies = vec![key("infra"), key("a99")];
        all
    }

    fn first(all: &BTreeMap<ObjectKey, Candidate>, changed: &[&str], turns: u32) -> Vec<String> {
        let delays = delays(all, &changed.iter().map(|it| (*it).to_owned()).collect());
        assert_eq!(delays.len(), all.len());
        delays.into_iter().filter(|it| it.1 <= PACE * turns).map(|it| it.0.name).collect()
    }

    #[test]
    fn changed_directory_and_its_dependencies_go_at_once() {
        let changed = ["", "apps", "apps/a99", "apps/a99/prod"];
        assert_eq!(first(&candidates(), &changed, 0), ["a99", "infra"]);
    }

    #[test]
    fn overlay_beside_a_changed_base_is_next() {
        assert_eq!(first(&candidates(), &["", "apps", "apps/a50", "apps/a50/base"], 1), ["a50"]);
    }

    #[test]
    fn candidate_of_an_earlier_revision_does_not_starve() {
        let mut all = candidates();
        let apps = all.iter_mut().filter(|it| it.0.name != "infra");
        apps.for_each(|it| it.1.since += Duration::from_secs(1));
        assert!(first(&all, &["", "apps"], 33).contains(&"infra".to_owned()));
    }
}
