//! The latest commits, and the tests that their files concern. `tests/features.txt` has the feature of
//! each test of the whole product.

use std::path::Path;

use anyhow::{Context as _, ensure};

use super::binaries::Test;
use crate::run;

const FEATURES: &str = include_str!("../../../tests/features.txt");

/// The feature of a test of the whole product that no row names.
const USUAL_FEATURE: &str = "fleet";

/// One run of CI often follows several commits.
const COMMITS: &str = "--max-count=20";

pub struct History {
    /// It grows by one with each commit.
    pub number: usize,
    /// The paths that each commit has changed, the newest commit first.
    pub commits: Vec<Vec<String>>,
}

/// A test with a lower distance is more likely to notice a fault of the latest changes.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Distance {
    commits_ago: usize,
    link: Link,
}

/// The part of a test that a commit has changed.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    OwnFile,
    Feature,
}

impl History {
    pub fn read() -> anyhow::Result<Self> {
        let git = |arguments: &[&str]| {
            run::output(&mut run::command("git", arguments)).context("the commit decides the slice")
        };
        // A shallow clone cannot count its commits, and would always get the first share.
        let number = if git(&["rev-parse", "--is-shallow-repository"])?.trim() == "true" {
            usize::from_str_radix(&git(&["rev-parse", "HEAD"])?[..6], 16)?
        } else {
            git(&["rev-list", "--count", "HEAD"])?.trim().parse()?
        };
        let log = git(&["log", COMMITS, "--no-merges", "--name-only", "--format=%x00"])?;
        let paths = |commit: &str| commit.trim().lines().map(str::to_owned).collect();
        Ok(Self { number, commits: log.split('\0').skip(1).map(paths).collect() })
    }

    /// `None` means that no commit concerns the test.
    pub fn distance(&self, test: &Test) -> Option<Distance> {
        let features = features(test);
        let link = |path: &String| {
            if is_file_of(path, test) {
                return Some(Link::OwnFile);
            }
            changed_feature(path).filter(|it| features.contains(it)).map(|_| Link::Feature)
        };
        self.commits.iter().enumerate().find_map(|(commits_ago, paths)| {
            Some(Distance { commits_ago, link: paths.iter().filter_map(link).min()? })
        })
    }
}

/// `tests/e2e/flux/mod.rs` is a file of each test in `e2e` whose name starts with `flux::`.
fn is_file_of(path: &str, test: &Test) -> bool {
    let Some((_, file)) = path.split_once(&format!("/tests/{}/", test.binary)) else {
        return false;
    };
    let module = file.trim_end_matches(".rs").trim_end_matches("/mod").replace('/', "::");
    test.name.starts_with(&format!("{module}::"))
}

/// The folder in `crates` of a file that is no test. The binary embeds the charts of `deploy`.
fn changed_feature(path: &str) -> Option<&str> {
    if path.starts_with("deploy/") {
        return Some("kogge");
    }
    path.strip_prefix("crates/").filter(|it| !it.contains("/tests/"))?.split('/').next()
}

/// Each feature, with the start of a test's name.
fn rows() -> impl Iterator<Item = (&'static str, &'static str)> {
    FEATURES.lines().filter(|line| !line.starts_with('#')).flat_map(|line| {
        let mut words = line.split_whitespace();
        let feature = words.next().unwrap_or_default();
        words.map(move |prefix| (feature, prefix))
    })
}

fn is_of_whole_product(test: &Test) -> bool {
    ["e2e", "kube", "rig", "real"].contains(&test.binary.as_str())
}

fn features(test: &Test) -> Vec<&str> {
    if !is_of_whole_product(test) {
        let folder = test.folder.parent().and_then(Path::file_name);
        return folder.and_then(|it| it.to_str()).into_iter().collect();
    }
    let named = rows().filter(|(_, prefix)| test.name.starts_with(prefix));
    let named: Vec<_> = named.map(|(feature, _)| feature).collect();
    if named.is_empty() { vec![USUAL_FEATURE] } else { named }
}

/// Fails if a row names a feature or tests that do not exist.
pub fn check(all: &[Test]) -> anyhow::Result<()> {
    for (feature, prefix) in rows() {
        let is_folder = run::root().join("crates").join(feature).is_dir();
        ensure!(is_folder, "tests/features.txt: crates/{feature} does not exist");
        let has_test = all.iter().any(|it| is_of_whole_product(it) && it.name.starts_with(prefix));
        ensure!(has_test, "tests/features.txt: the name of no test starts with {prefix}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_concerns_the_tests_of_its_files_and_of_its_features() {
        let paths = [
            "docs/README.md",
            "crates/gitops/git/src/lib.rs",
            "crates/kogge/tests/e2e/backups/cli/mod.rs",
            "crates/nodes/aws/tests/aws/moto.rs",
            "crates/fleet/agent/src/run.rs",
        ];
        let history = History { number: 0, commits: paths.map(|it| vec![it.to_owned()]).into() };
        let distance = |binary, name| history.distance(&Test::named(binary, name));
        assert_eq!(
            distance("e2e", "flux::health::a"),
            Some(Distance { commits_ago: 1, link: Link::Feature })
        );
        assert_eq!(
            distance("e2e", "backups::cli::files::a"),
            Some(Distance { commits_ago: 2, link: Link::OwnFile })
        );
        assert_eq!(distance("e2e", "backups::hub::a"), None);
        assert_eq!(distance("e2e", "autoscale::a"), None);
        assert_eq!(
            distance("kube", "unlisted::a"),
            Some(Distance { commits_ago: 4, link: Link::Feature })
        );
        let of_crate = Test { folder: "crates/gitops/git".into(), ..Test::named("git", "a") };
        assert_eq!(
            history.distance(&of_crate),
            Some(Distance { commits_ago: 1, link: Link::Feature })
        );
    }
}
