//! Selects the version of a chart.

use kogge_git::{Range, version_of};

use crate::error::{Error, Result};

/// The most versions that an error lists.
const LISTED: usize = 3;

/// Selects the candidate whose version is spelled as `wanted`, else the highest in that range. The
/// last of several equal versions counts.
pub(crate) fn select<'a, T>(
    chart: &str,
    candidates: &'a [T],
    version: impl Fn(&T) -> &str,
    wanted: &str,
) -> Result<&'a T> {
    if let Some(exact) = candidates.iter().rev().find(|it| version(it) == wanted) {
        return Ok(exact);
    }
    let range = range(wanted)?;
    let mut all: Vec<_> =
        candidates.iter().filter_map(|it| Some((version_of(version(it))?, it))).collect();
    all.sort_by(|(a, _), (b, _)| a.cmp_precedence(b));
    all.iter()
        .rev()
        .find(|(parsed, _)| range.matches(parsed))
        .map(|(_, candidate)| *candidate)
        .ok_or_else(|| {
            let newest: Vec<&str> =
                all.iter().rev().take(LISTED).map(|&(_, candidate)| version(candidate)).collect();
            let hint = match newest.join(", ") {
                none if none.is_empty() => none,
                some => format!("; the newest versions are {some}"),
            };
            Error::Reference(format!(
                "no '{chart}' chart with version matching '{wanted}' found{hint}"
            ))
        })
}

pub(crate) fn range(text: &str) -> Result<Range> {
    Range::parse(if text.trim().is_empty() { "*" } else { text }).map_err(Error::Reference)
}

/// Completes the version of a Chart.yaml, which may be `1` or `v1.2`. Drops its build metadata.
pub(crate) fn complete(version: &str) -> Result<String> {
    let (rest, _) = version.split_once('+').unwrap_or((version, ""));
    let (numbers, prerelease) = rest.split_at(rest.find('-').unwrap_or(rest.len()));
    let mut tries = ["", ".0", ".0.0"].into_iter();
    let found = tries.find_map(|zeros| version_of(&format!("{numbers}{zeros}{prerelease}")));
    let invalid = || Error::Package(format!("its version {version:?} is not a semantic version"));
    found.map(|it| it.to_string()).ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_spelling_comes_before_the_range() {
        let all = ["1.2", "1.2.5", "v1.3.0+a", "v1.3.0+b", "2.0.0-rc.1", "latest"];
        let select = |wanted| select("web", &all, |it| it, wanted).map_err(|it| it.to_string());
        for (wanted, expected) in [
            ("1.2", "1.2"),
            ("1.2.x", "1.2.5"),
            ("", "v1.3.0+b"),
            ("v1.3.0+a", "v1.3.0+a"),
            (">=1.0.0-0", "2.0.0-rc.1"),
            ("latest", "latest"),
        ] {
            assert_eq!(select(wanted), Ok(&expected), "{wanted}");
        }
        let expected = "no 'web' chart with version matching '3.x' found; the newest versions are \
                        2.0.0-rc.1, v1.3.0+b, v1.3.0+a";
        assert_eq!(select("3.x").unwrap_err(), expected);
    }

    #[test]
    fn short_versions_are_completed() {
        let found = ["1", "v1.2", "1.2-rc.1", "1.2.3+old"].map(|it| complete(it).unwrap());
        assert_eq!(found, ["1.0.0", "1.2.0", "1.2.0-rc.1", "1.2.3"]);
        assert!(complete("latest").is_err());
    }
}
