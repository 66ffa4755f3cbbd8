//! Chooses the tests of tiers 2 and 3 that CI runs for a commit, besides the fixed set.
//!
//! Up to half of the slice goes to the tests of the latest changes. The other half rotates: the tests
//! are cut into shares of that size, and the number of the commit selects one. More tests make more
//! shares, and never a longer slice.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use super::{binaries::Test, changes::History, tiers, times::Times};

/// The committed time of a slice.
const SIZE: Duration = Duration::from_mins(10);
const HALF: Duration = Duration::from_secs(SIZE.as_secs() / 2);

pub struct Slice<'a> {
    /// In the order of their start.
    pub tests: Vec<&'a Test>,
    /// The number of the first tests, which are those of the latest changes.
    pub changed: usize,
    /// The reasons for the choice, as a sentence.
    pub description: String,
}

/// `others` are the tests that CI does not run for every commit, sorted by their names.
pub fn choose<'a>(others: &[&'a Test], times: &Times, history: &History) -> Slice<'a> {
    let shares = cut(others, times);
    let own = history.number % shares.len();
    let mut share = shares[own].clone();
    let mut left = SIZE.saturating_sub(share.iter().map(|it| times.cost(it)).sum());

    let mut concerned = others.to_vec();
    concerned.retain(|it| !share.contains(it) && history.distance(it).is_some());
    // A feature has more tests than fit, so each commit takes other ones.
    concerned.sort_by_cached_key(|it| (history.distance(it), shuffled(it, history.number)));
    let mut changed = take(&concerned, times, left.min(HALF));
    left -= changed.iter().map(|it| times.cost(it)).sum::<Duration>();

    // The opposite shares have waited long, and have long to wait.
    let opposite = shares.iter().cycle().skip(own + shares.len() / 2).take(shares.len());
    let mut later: Vec<_> = opposite.flatten().copied().collect();
    later.retain(|it| !share.contains(it) && !changed.contains(it));
    let mut further = take(&later, times, left);

    let description = format!(
        "the slice has {} of {} tests: {} for the latest changes, {} of the share {} of {}, and {} \
         of other shares",
        changed.len() + share.len() + further.len(),
        others.len(),
        changed.len(),
        share.len(),
        own + 1,
        shares.len(),
        further.len(),
    );
    for part in [&mut changed, &mut share, &mut further] {
        tiers::sort(part);
    }
    Slice { changed: changed.len(), tests: [changed, share, further].concat(), description }
}

/// Cuts the tests into shares of about equal time. Neighbours stay together, so a new test moves only
/// the tests at the borders.
fn cut<'a>(tests: &[&'a Test], times: &Times) -> Vec<Vec<&'a Test>> {
    let total: u128 = tests.iter().map(|it| times.cost(it).as_millis()).sum();
    let count = total / HALF.as_millis() + 1;
    let index = |number: u128| usize::try_from(number).expect("there are few shares");
    let mut shares = vec![Vec::new(); index(count)];
    let mut before = 0;
    for test in tests {
        let cost = times.cost(test).as_millis();
        shares[index((before + cost / 2) * count / (total + 1))].push(*test);
        before += cost;
    }
    shares
}

/// Takes each test that still fits into the time.
fn take<'a>(tests: &[&'a Test], times: &Times, mut time: Duration) -> Vec<&'a Test> {
    let mut taken = Vec::new();
    for test in tests {
        if let Some(left) = time.checked_sub(times.cost(test)) {
            time = left;
            taken.push(*test);
        }
    }
    taken
}

fn shuffled(test: &Test, seed: usize) -> u64 {
    let mut hasher = DefaultHasher::new();
    (seed, &test.binary, &test.name).hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Each test costs 10 s. Every third is one of Flux.
    fn suite(count: usize) -> (Vec<Test>, Times) {
        let module = |number| if number < count / 3 { "flux" } else { "join" };
        let tests: Vec<_> =
            (0..count).map(|it| Test::named("e2e", &format!("{}::t{it:04}", module(it)))).collect();
        let rows: Vec<_> = tests.iter().map(|it| format!("0 20 {it}")).collect();
        (tests, Times::parse(&rows.join("\n")).unwrap())
    }

    fn names(count: usize, number: usize, path: &str) -> Vec<String> {
        let (tests, times) = suite(count);
        let history = History { number, commits: vec![vec![path.to_owned()]] };
        let slice = choose(&tests.iter().collect::<Vec<_>>(), &times, &history);
        slice.tests.iter().map(|it| it.name.clone()).collect()
    }

    #[test]
    fn ten_commits_in_a_row_cover_all_tests() {
        let path = "crates/gitops/flux/src/lib.rs";
        let seen: BTreeSet<_> = (37..47).flat_map(|it| names(290, it, path)).collect();
        assert_eq!(seen.len(), 290);
    }

    #[test]
    fn more_tests_make_no_longer_slice() {
        for count in [100, 290, 900] {
            for path in ["README.md", "crates/gitops/flux/src/lib.rs"] {
                let names = names(count, 7, path);
                assert_eq!(names.len(), 60, "{count} tests, {path}");
                assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), 60);
            }
        }
    }

    #[test]
    fn the_changed_feature_comes_first_and_gets_half() {
        let names = names(290, 9, "crates/gitops/flux/src/lib.rs");
        assert!(names[..30].iter().all(|it| it.starts_with("flux::")), "{names:?}");
        assert!(names[30..].iter().all(|it| it.starts_with("join::")), "{names:?}");
    }

    #[test]
    fn a_small_suite_runs_whole() {
        assert_eq!(names(0, 3, "README.md").len(), 0);
        assert_eq!(names(50, 3, "README.md").len(), 50);
    }
}
