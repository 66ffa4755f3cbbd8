//! Patterns in the syntax of .gitignore, applied by Git's rule to commits and by Flux's rule to
//! sources.
//!
//! In Git, no pattern can include a file again once a directory above it is excluded. In Flux, the
//! last pattern that matches the file or a directory above it decides. `/*` and
//! `!/clusters/production/` therefore include only that directory.

use std::rc::Rc;

use gix::glob::Pattern;
use gix::glob::pattern::Case;
use gix::glob::wildmatch::Mode;

use crate::path::split;

/// Flux's default patterns, as far as they can match YAML. They exclude files of CI services and
/// tools.
const BUILT_IN: &str = "\
.github/
.circleci/
.travis.yml
.gitlab-ci.yml
appveyor.yml
.drone.yml
cloudbuild.yaml
codeship-services.yml
codeship-steps.yml
.goreleaser.yml
.sops.yaml
.flux.yaml
";

/// Lists of patterns, from weakest to strongest.
#[derive(Debug, Clone, Default)]
pub(crate) struct Patterns {
    lists: Vec<Rc<List>>,
}

#[derive(Debug)]
struct List {
    /// The file or field with the patterns, for messages.
    name: String,
    /// The directory to which the patterns are relative.
    directory: String,
    patterns: Vec<Pattern>,
}

impl Patterns {
    pub(crate) fn built_in() -> Self {
        let mut patterns = Self::default();
        patterns.add("the built-in list", "", BUILT_IN.as_bytes());
        patterns
    }

    /// Adds `text`, which has a pattern on each line, as the strongest list.
    pub(crate) fn add(&mut self, name: &str, directory: &str, text: &[u8]) {
        let patterns = gix::ignore::parse(text, false).map(|(pattern, ..)| pattern).collect();
        let name = name.to_owned();
        let directory = directory.to_owned();
        self.lists.push(Rc::new(List { name, directory, patterns }));
    }

    /// Applies Git's rule to an entry of a directory that is not excluded itself.
    pub(crate) fn excludes(&self, path: &str, is_directory: bool) -> bool {
        let decides = |pattern: &Pattern, path: &str| matches(pattern, path, is_directory);
        self.last(path, decides).is_some_and(|(excluded, _)| excluded)
    }

    /// Applies Flux's rule. Returns whether a file or directory is excluded, and the name of the
    /// list that decides. `None` if no pattern matches.
    pub(crate) fn decision(&self, path: &str, is_directory: bool) -> Option<(bool, &str)> {
        self.last(path, |pattern, path| {
            let mut above = path.match_indices('/').map(|(end, _)| &path[..end]);
            matches(pattern, path, is_directory) || above.any(|it| matches(pattern, it, true))
        })
    }

    /// Finds the last pattern for which `decides` is true. `decides` gets `path` relative to the
    /// pattern's directory.
    fn last(&self, path: &str, decides: impl Fn(&Pattern, &str) -> bool) -> Option<(bool, &str)> {
        self.lists.iter().rev().find_map(|list| {
            let path = match list.directory.as_str() {
                "" => path,
                directory => path.strip_prefix(directory)?.strip_prefix('/')?,
            };
            let found = list.patterns.iter().rev().find(|it| decides(it, path))?;
            Some((!found.is_negative(), list.name.as_str()))
        })
    }
}

fn matches(pattern: &Pattern, path: &str, is_directory: bool) -> bool {
    let (_, file_name) = split(path);
    let name = Some(path.len() - file_name.len()).filter(|it| *it > 0);
    let case = Case::Sensitive;
    let mode = Mode::NO_MATCH_SLASH_LITERAL;
    pattern.matches_repo_relative_path(path.into(), name, Some(is_directory), case, mode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(lists: &[(&str, &str)], excluded: &[&str], kept: &[&str]) {
        let mut patterns = Patterns::default();
        for (directory, text) in lists {
            patterns.add(".sourceignore", directory, text.as_bytes());
        }
        let out = |it: &&&str| patterns.decision(it, false).is_some_and(|(excluded, _)| excluded);
        assert_eq!(excluded.iter().filter(|it| !out(it)).collect::<Vec<_>>(), [&""; 0], "kept");
        assert_eq!(kept.iter().filter(out).collect::<Vec<_>>(), [&""; 0], "excluded");
    }

    #[test]
    fn patterns_match_as_in_gitignore() {
        check(
            &[("", "*.txt\n/docs/\n# no\n!keep.txt\n")],
            &["a/b.txt", "docs/x.yaml"],
            &["keep.txt", "a/docs/x.yaml", "a.yaml", "docs"],
        );
        check(&[("", "a/**/z.yaml\n")], &["a/z.yaml", "a/b/c/z.yaml"], &["b/z.yaml"]);
        check(&[("", "a/*/z\n")], &["a/b/z", "a/b/z/x.yaml"], &["a/z", "a/b/c/z", "c/a/b/z"]);
    }

    #[test]
    fn the_last_pattern_that_matches_a_file_or_a_directory_above_it_decides() {
        check(
            &[("", "/*\n!/clusters/production/\n")],
            &["a.yaml", "clusters/staging/a.yaml", "clusters/a.yaml"],
            &["clusters/production/a.yaml", "clusters/production/b/c.yaml"],
        );
        check(
            &[("", "docs/\n!docs/deploy/\n*.tmp.yaml\n")],
            &["docs/a.yaml", "docs/deploy/a.tmp.yaml"],
            &["docs/deploy/a.yaml", "deploy/a.yaml"],
        );
    }

    #[test]
    fn a_later_list_wins_and_is_relative_to_its_directory() {
        check(
            &[("", "*.yaml\n"), ("deploy", "!/a.yaml\n")],
            &["a.yaml", "deploy/b/a.yaml"],
            &["deploy/a.yaml"],
        );
        check(&[("", "docs/\n"), ("docs", "!a.yaml\n")], &["docs/b.yaml"], &["docs/a.yaml"]);
        check(
            &[("deploy", "/x.yaml\n")],
            &["deploy/x.yaml"],
            &["x.yaml", "deploys/x.yaml", "deploy/y/x.yaml"],
        );
    }

    #[test]
    fn git_matches_each_entry_without_the_directories_above_it() {
        let mut patterns = Patterns::default();
        patterns.add(".gitignore", "", b"logs/\n/*.log\n!/keep.log\n");
        for (path, is_directory, excluded) in [
            ("logs", true, true),
            ("logs", false, false),
            ("a/logs", true, true),
            ("a.log", false, true),
            ("keep.log", false, false),
            ("a/b.log", false, false),
        ] {
            assert_eq!(patterns.excludes(path, is_directory), excluded, "{path}");
        }
    }
}
