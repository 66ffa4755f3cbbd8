//! Sprig's `semverCompare`, with the rules of `Masterminds/semver` 3.4.
//!
//! The ranges of the crate `semver` are Cargo's, in which `1.2.3` and pre-releases have another meaning.

use semver::{BuildMetadata, Prerelease, Version};

use super::{Call, Function, fixed};
use crate::error::{Error, Result};
use crate::value::Value;

const WILDCARDS: [&str; 3] = ["x", "X", "*"];
/// An operator comes before its own prefixes.
const OPERATORS: [&str; 11] = [">=", "=>", "<=", "=<", "!=", "~>", ">", "<", "=", "~", "^"];

pub const FUNCTIONS: &[Function] = &[fixed(&["semverCompare"], 2, compare)];

/// One condition, such as `>=1.25`.
struct Bound {
    operator: &'static str,
    /// Has a zero for each number that is missing or a wildcard.
    version: Version,
    /// The count of the numbers before the first wildcard or the end.
    numbers: usize,
}

fn compare(call: &Call) -> Result<Value> {
    let range = call.string(0)?;
    let text = call.string(1)?;
    call.heap.spend_steps(range.len())?;
    call.heap.spend_bytes(range.len().saturating_mul(text.len()))?;
    let version = parse_version(text, &[]).map(|(version, _)| version);
    let version = version.ok_or_else(|| Error::new(format!("cannot read the version {text:?}")))?;
    let mut is_met = false;
    for alternative in range.split("||") {
        let bounds = parse_bounds(alternative)
            .ok_or_else(|| Error::new(format!("cannot read the range {range:?}")))?;
        // `>=1.25` excludes `1.30.2-eks`, and `>=1.25-0` includes it.
        let is_eligible =
            version.pre.is_empty() || bounds.iter().any(|it| !it.version.pre.is_empty());
        is_met |= is_eligible && bounds.iter().all(|it| it.allows(&version));
    }
    Ok(is_met.into())
}

/// Reads conditions that are separated by spaces or a comma.
fn parse_bounds(text: &str) -> Option<Vec<Bound>> {
    let mut bounds = Vec::new();
    for part in text.split(',') {
        let mut rest = part.trim_matches(' ');
        loop {
            let operator = OPERATORS.into_iter().find(|it| rest.starts_with(it)).unwrap_or("");
            rest = rest[operator.len()..].trim_start_matches(' ');
            let (word, after) = rest.split_once(' ').unwrap_or((rest, ""));
            let (version, numbers) = parse_version(word, &WILDCARDS)?;
            bounds.push(Bound { operator, version, numbers });
            rest = after.trim_start_matches(' ');
            if rest.is_empty() {
                break;
            }
        }
    }
    Some(bounds)
}

/// Reads a version such as `v1.2-rc.1+build`. Also returns the count of its numbers.
fn parse_version(text: &str, wildcards: &[&str]) -> Option<(Version, usize)> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let (text, build) = text.split_once('+').unwrap_or((text, "0"));
    BuildMetadata::new(build).ok().filter(|it| !it.is_empty())?;
    let (core, pre) = match text.split_once('-') {
        Some((core, pre)) => (core, Prerelease::new(pre).ok().filter(|it| !it.is_empty())?),
        None => (text, Prerelease::EMPTY),
    };
    let parts: Vec<&str> = core.splitn(3, '.').collect();
    let count = parts.iter().take_while(|it| !wildcards.contains(it)).count();
    if !parts[count..].iter().all(|it| wildcards.contains(it)) {
        return None;
    }
    let number = |index: usize| if index < count { parts[index].parse().ok() } else { Some(0) };
    Some((Version { pre, ..Version::new(number(0)?, number(1)?, number(2)?) }, count))
}

impl Bound {
    fn allows(&self, version: &Version) -> bool {
        let own = &self.version;
        let ours = [own.major, own.minor, own.patch];
        let theirs = [version.major, version.minor, version.patch];
        let order = |numbers: usize| theirs[..numbers].cmp(&ours[..numbers]);
        let is_partial = matches!(self.numbers, 1 | 2);
        match self.operator {
            ">=" | "=>" => version >= own,
            "<" => version < own,
            ">" if is_partial => order(self.numbers).is_gt(),
            ">" => version > own,
            "<=" | "=<" if is_partial => order(self.numbers).is_le(),
            "<=" | "=<" if self.numbers == 0 => order(2).is_le(),
            "<=" | "=<" => version <= own,
            "!=" if self.numbers == 1 => order(1).is_ne(),
            "!=" if self.numbers == 2 => order(2).is_ne() || version.pre != own.pre,
            "!=" => version != own,
            "" | "=" if self.numbers == 3 => version == own,
            "^" => {
                let zeros = ours.iter().take_while(|it| **it == 0).count();
                let most = if is_partial { self.numbers } else { 3 };
                version >= own && order(most.min(zeros + 1)).is_eq()
            }
            // The tilde, and a version with wildcards. `~0.0.0` and `*` allow each version.
            _ if ours == [0; 3] && !is_partial => version >= own,
            _ => version >= own && order(self.numbers.min(2)).is_eq(),
        }
    }
}
