//! Version ranges as in Flux: `>=1.0.0 <2.0.0`, `1.x`, `~1.2`, `^1.2.3`, `1.2 - 1.4`, and `||`
//! between alternatives.
//!
//! The ranges of the semver crate are Cargo's, where `1.2.3` means `^1.2.3` and a blank separates
//! nothing.

use semver::{BuildMetadata, Prerelease, Version};

/// Matches versions in any of the intervals.
#[derive(Debug)]
pub struct Range {
    any_of: Vec<Interval>,
}

/// Matches versions that meet every bound. Matches pre-releases only if a bound has one.
#[derive(Debug, Default)]
struct Interval {
    bounds: Vec<(Bound, Version)>,
    /// The versions that `!=` excludes: from the first one on, and below the second one if there is
    /// one.
    gaps: Vec<(Version, Option<Version>)>,
    prereleases: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Bound {
    AtLeast,
    Above,
    Below,
    AtMost,
}

impl Range {
    pub fn parse(text: &str) -> Result<Self, String> {
        let any_of = text.split("||").map(interval).collect::<Result<_, _>>();
        Ok(Self { any_of: any_of.map_err(|reason| format!("semver {text:?}: {reason}"))? })
    }

    pub fn matches(&self, version: &Version) -> bool {
        self.any_of.iter().any(|it| it.matches(version))
    }
}

impl Interval {
    fn matches(&self, version: &Version) -> bool {
        let meets = |(bound, limit): &(Bound, Version)| {
            let order = version.cmp_precedence(limit);
            match bound {
                Bound::AtLeast => order.is_ge(),
                Bound::Above => order.is_gt(),
                Bound::Below => order.is_lt(),
                Bound::AtMost => order.is_le(),
            }
        };
        let falls_in = |(from, to): &(Version, Option<Version>)| {
            version.cmp_precedence(from).is_ge()
                && to.as_ref().is_none_or(|it| version.cmp_precedence(it).is_lt())
        };
        (self.prereleases || version.pre.is_empty())
            && self.bounds.iter().all(meets)
            && !self.gaps.iter().any(falls_in)
    }

    fn add(&mut self, operator: &str, partial: &Partial) -> Result<(), String> {
        self.prereleases |= !partial.version.pre.is_empty();
        let low = partial.version.clone();
        let mut between = |bound: Option<Version>| {
            self.bounds.push((Bound::AtLeast, low.clone()));
            self.bounds.extend(bound.map(|it| (Bound::Below, it)));
        };
        match operator {
            "" | "=" if partial.is_whole() => {
                self.bounds.extend([(Bound::AtLeast, low.clone()), (Bound::AtMost, low)]);
            }
            "" | "=" => between(partial.next()),
            "~" | "~>" => between(partial.capped(2).next()),
            "^" => between(partial.capped(partial.significant_parts()).next()),
            ">=" | "=>" => self.bounds.push((Bound::AtLeast, low)),
            "<" => self.bounds.push((Bound::Below, low)),
            ">" if partial.is_whole() => self.bounds.push((Bound::Above, low)),
            ">" => self.bounds.extend(partial.next().map(|it| (Bound::AtLeast, it))),
            "<=" | "=<" if partial.is_whole() => self.bounds.push((Bound::AtMost, low)),
            "<=" | "=<" => self.bounds.extend(partial.next().map(|it| (Bound::Below, it))),
            "!=" => self.gaps.push((low, partial.next())),
            other => return Err(format!("{other:?} is not an operator")),
        }
        Ok(())
    }
}

fn interval(text: &str) -> Result<Interval, String> {
    let mut interval = Interval::default();
    if let Some((low, high)) = text.split_once(" - ") {
        interval.add(">=", &Partial::parse(low.trim())?)?;
        interval.add("<=", &Partial::parse(high.trim())?)?;
        return Ok(interval);
    }
    let mut operator = String::new();
    for word in text.split([' ', ',']).filter(|it| !it.is_empty()) {
        let start = word.find(|c: char| !"=<>!~^".contains(c)).unwrap_or(word.len());
        operator.push_str(&word[..start]);
        if start < word.len() {
            interval.add(&operator, &Partial::parse(&word[start..])?)?;
            operator.clear();
        }
    }
    let is_empty = interval.bounds.is_empty() && interval.gaps.is_empty();
    if is_empty || !operator.is_empty() {
        return Err("a version is missing".to_owned());
    }
    Ok(interval)
}

/// A version with only the first `parts` numbers given.
#[derive(Clone)]
struct Partial {
    version: Version,
    parts: usize,
}

impl Partial {
    /// Allows leading zeros, since calendar versions have them.
    fn parse(text: &str) -> Result<Self, String> {
        let bad = || format!("{text:?} is not a version");
        let rest = text.strip_prefix('v').unwrap_or(text);
        let (rest, build) = rest.split_once('+').unwrap_or((rest, ""));
        let (numbers, pre) = rest.split_once('-').unwrap_or((rest, ""));
        let given: Vec<&str> =
            numbers.split('.').take_while(|it| !matches!(*it, "x" | "X" | "*")).collect();
        let mut fields = [0; 3];
        if given.len() > fields.len() {
            return Err(bad());
        }
        for (field, digits) in fields.iter_mut().zip(&given) {
            if !digits.bytes().all(|it| it.is_ascii_digit()) {
                return Err(bad());
            }
            *field = digits.parse().map_err(|_| bad())?;
        }
        let detail = |error: semver::Error| format!("{text:?}: {error}");
        let mut version = Version::new(fields[0], fields[1], fields[2]);
        version.pre = Prerelease::new(pre).map_err(detail)?;
        version.build = BuildMetadata::new(build).map_err(detail)?;
        Ok(Self { version, parts: given.len() })
    }

    fn is_whole(&self) -> bool {
        self.parts == 3
    }

    /// The same version with at most `parts` fixed numbers.
    fn capped(&self, parts: usize) -> Self {
        Self { parts: self.parts.min(parts), ..self.clone() }
    }

    /// The count of numbers that `^` fixes: those up to the first that is not zero.
    fn significant_parts(&self) -> usize {
        let Version { major, minor, .. } = self.version;
        if major > 0 {
            1
        } else if minor > 0 {
            2
        } else {
            3
        }
    }

    /// The first version after all that start with the fixed numbers; `None` if no number is fixed.
    fn next(&self) -> Option<Version> {
        let Version { major, minor, patch, .. } = self.version;
        let mut next = match self.parts {
            0 => return None,
            1 => Version::new(major + 1, 0, 0),
            2 => Version::new(major, minor + 1, 0),
            _ => Version::new(major, minor, patch + 1),
        };
        // `<2.0.0` excludes the pre-releases of 2.0.0 as well.
        next.pre = Prerelease::new("0").ok()?;
        Some(next)
    }
}

/// The version of a tag such as `v1.2.3` or `1.2.3`. `v1.2` has none, as in Flux.
pub fn version_of(tag: &str) -> Option<Version> {
    Partial::parse(tag).ok().filter(Partial::is_whole).map(|it| it.version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(range: &str, yes: &[&str], no: &[&str]) {
        let parsed = Range::parse(range).expect(range);
        let matches = |tag: &&&str| parsed.matches(&version_of(tag).expect(tag));
        assert_eq!(
            yes.iter().filter(|it| !matches(it)).collect::<Vec<_>>(),
            [&""; 0],
            "not in {range}"
        );
        assert_eq!(no.iter().filter(matches).collect::<Vec<_>>(), [&""; 0], "in {range}");
    }

    #[test]
    fn ranges_match_as_in_flux() {
        check(">=1.0.0 <2.0.0", &["1.0.0", "v1.9.9"], &["0.9.0", "2.0.0", "1.5.0-rc.1"]);
        check(">= 1.0.0, < 2.0.0", &["1.0.0"], &["2.0.0"]);
        check("1.2.3", &["1.2.3", "v1.2.3+build"], &["1.2.4"]);
        check("1.x", &["1.0.0", "1.9.0"], &["2.0.0", "0.9.0"]);
        check("1.2", &["1.2.0", "1.2.9"], &["1.3.0"]);
        check("*", &["0.0.1", "9.9.9"], &["1.0.0-rc.1"]);
        check("~1.2.3", &["1.2.3", "1.2.9"], &["1.2.2", "1.3.0"]);
        check("~1", &["1.0.0", "1.9.0"], &["2.0.0"]);
        check("^1.2.3", &["1.2.3", "1.9.0"], &["1.2.2", "2.0.0"]);
        check("^0.2.3", &["0.2.9"], &["0.3.0"]);
        check("^0.0.3", &["0.0.3"], &["0.0.4"]);
        check("^0", &["0.9.0"], &["1.0.0"]);
        check("1.2 - 1.4", &["1.2.0", "1.4.9"], &["1.5.0"]);
        check("1.2.0 - 1.4.0", &["1.4.0"], &["1.4.1"]);
        check("<1.0.0 || >=2.0.0", &["0.9.0", "2.1.0"], &["1.5.0"]);
        check(">=1.0.0-0", &["1.0.0-rc.1", "1.1.0-rc.1", "1.1.0"], &["0.9.0"]);
        check(">1.2", &["1.3.0"], &["1.2.9"]);
        check("<=1.2", &["1.2.9"], &["1.3.0"]);
        check(">=1.0.0 !=1.1.0", &["1.0.0", "1.2.0"], &["1.1.0"]);
        check("^1.2.0-0", &["1.2.0-a", "1.9.0"], &["2.0.0-rc.1"]);
        check("=>1.1.0 =<1.2.0", &["1.1.0", "1.2.0"], &["1.0.0", "1.2.1"]);
        check("!=1.x", &["0.9.0", "2.0.0"], &["1.0.0", "1.9.9"]);
        check(">=1.0.0, !=1.2", &["1.1.9", "1.3.0"], &["1.2.0", "1.2.7"]);
    }

    #[test]
    fn calendar_versions_can_have_leading_zeros() {
        check(">=2024.0.0", &["2024.12.10", "2025.02.03", "v2025.07.08"], &["2023.09.09"]);
        check(">=2025.02.01 <2025.03.01", &["2025.02.03"], &["2025.01.05", "2025.10.01"]);
    }

    #[test]
    fn invalid_ranges_are_refused() {
        for text in ["", "latest", ">=", "1.2.3.4", ">=1.0.0 <", "><1.0.0", "1.+2.3"] {
            assert!(Range::parse(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn only_complete_versions_are_accepted_as_tags() {
        assert_eq!(version_of("v1.2.3"), Some(Version::new(1, 2, 3)));
        for tag in
            ["v1.2", "v2", "latest", "release-1.2.3", "*", "1.2.x", "1.2.3.4", "vv1.2.3", "1.2."]
        {
            assert_eq!(version_of(tag), None, "{tag}");
        }
    }
}
