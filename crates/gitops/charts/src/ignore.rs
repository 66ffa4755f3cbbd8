//! The rules of `.helmignore`. They resemble those of `.gitignore`, but have no `**`, and `!`
//! ignores every path that does not match.

use gix::glob::wildmatch::Mode;
use kogge_fetch::archive::Files;

use crate::error::{Error, Result};

const FILE: &str = ".helmignore";
/// Helm adds this rule to every chart.
const HIDDEN_TEMPLATES: &str = "templates/.?*";

struct Rule<'a> {
    pattern: &'a str,
    is_negated: bool,
    needs_directory: bool,
    /// Whether the pattern is for the whole path, and not for its last part.
    is_anchored: bool,
}

/// Removes the files that the chart's `.helmignore` excludes.
pub(crate) fn apply(files: &mut Files) -> Result<()> {
    let text = files.get(FILE).map(|it| String::from_utf8_lossy(it).into_owned());
    let lines = text.as_deref().unwrap_or_default().trim_start_matches('\u{feff}').lines();
    let lines = lines.map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('#'));
    let rules: Vec<Rule<'_>> =
        lines.chain([HIDDEN_TEMPLATES]).map(Rule::parse).collect::<Result<_>>()?;
    let ignores = |path: &str, is_directory| rules.iter().any(|it| it.ignores(path, is_directory));
    files.retain(|path, _| {
        let mut directories = path.match_indices('/').map(|(end, _)| &path[..end]);
        !ignores(path, false) && !directories.any(|it| ignores(it, true))
    });
    Ok(())
}

impl<'a> Rule<'a> {
    fn parse(line: &'a str) -> Result<Self> {
        if line.contains("**") {
            return Err(Error::Package(format!(
                "{FILE}: Helm does not support the ** of {line:?}"
            )));
        }
        let rest = line.strip_prefix('!').unwrap_or(line);
        let pattern = rest.strip_suffix('/').unwrap_or(rest);
        Ok(Self {
            pattern: pattern.strip_prefix('/').unwrap_or(pattern),
            is_negated: line.starts_with('!'),
            needs_directory: rest.ends_with('/'),
            is_anchored: pattern.contains('/'),
        })
    }

    fn ignores(&self, path: &str, is_directory: bool) -> bool {
        let text = if self.is_anchored { path } else { path.rsplit('/').next().unwrap_or(path) };
        let matches = (is_directory || !self.needs_directory)
            && gix::glob::wildmatch(self.pattern.into(), text.into(), Mode::NO_MATCH_SLASH_LITERAL);
        matches != self.is_negated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_match_as_in_helm() {
        let rules = "# comment\n*.bak\n ci/ \n/top.txt\ndocs/*.md\n.helmignore\n";
        let kept = ["a/ci", "a/top.txt", "docs/a/b.md", "templates/a.yaml", "templates/a/.b"];
        let ignored = ["a/b.bak", "a/ci/b", "top.txt", "docs/a.md", "templates/.a.swp"];
        let mut files: Files =
            kept.iter().chain(&ignored).map(|it| ((*it).into(), vec![])).collect();
        files.insert(FILE.into(), rules.into());
        apply(&mut files).unwrap();
        assert_eq!(files.keys().collect::<Vec<_>>(), kept);
    }
}
