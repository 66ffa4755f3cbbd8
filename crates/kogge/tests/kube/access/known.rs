//! Intended differences between the hub and a real server, each with its reason.

use std::fmt;

use super::Compared;

/// Differences that a failure prints. The rest is counted.
const PRINTED: usize = 25;

/// A question with two answers.
#[derive(Clone, Debug)]
pub struct Difference {
    pub what: String,
    pub real: String,
    pub hub: String,
}

impl Difference {
    fn allows_more(&self) -> bool {
        let is_refused = |it: &str| ["no", "401", "403"].iter().any(|word| it.starts_with(word));
        let is_allowed = |it: &str| ["yes", "200", "201"].iter().any(|word| it.starts_with(word));
        is_refused(&self.real) && is_allowed(&self.hub)
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n  real: {}\n  hub:  {}", self.what, self.real, self.hub)
    }
}

/// Patterns of questions and the reason of their difference. A `*` stands for any text.
pub type Known = [(&'static str, &'static str)];

/// Kinds and subresources that the hub does not serve.
pub const DISCOVERY: &Known = &[
    ("bindings", "pods run on clusters"),
    ("pods/*", "pods run on clusters"),
    ("services/proxy", "pods run on clusters"),
    ("nodes/proxy", "nodes are on clusters"),
    ("componentstatuses", "deprecated"),
];

pub const REVIEWS: &Known = &[];

pub const RULES: &Known = &[
    ("* extensions/*", "no kind is left in this group"),
    ("* certificates.k8s.io/clustertrustbundles *", "only pods need them"),
    ("* /openid/*", "the key of the hub's tokens is not public"),
    ("* /.well-known/openid-configuration*", "the key of the hub's tokens is not public"),
];

pub const REQUESTS: &Known = &[];

pub const GRANTS: &Known = &[
    ("* sends PUT */new?dryRun=All*", "not yet: a PUT does not create roles and bindings"),
    ("patches sends PATCH */new?*", "the hub asks for the right to create before all others"),
    ("*clusterrolebindings*\"kind\":\"Role\"*", "both refuse it, with different codes"),
];

pub const IMPERSONATION: &Known = &[];

pub const ANONYMOUS: &Known = &[
    ("* with \"Bearer*\"", "the hub refuses an empty token. A real server ignores it"),
    ("* with \"Basic *", "the hub refuses passwords. A real server ignores them"),
];

/// Fails if a difference is not known, or a known one is gone. That the hub allows more than a real
/// server is never a known difference.
#[track_caller]
pub fn judge(compared: Compared, known: &Known) {
    let Compared { asked, differences } = compared;
    let is_known = |it: &Difference| {
        !it.allows_more() && known.iter().any(|(pattern, _)| matches(pattern, &it.what))
    };
    let count = differences.len();
    let new: Vec<String> =
        differences.iter().filter(|it| !is_known(it)).map(ToString::to_string).collect();
    eprintln!("{asked} questions, {count} answers differ, {} not on purpose", new.len());
    let printed = new[..new.len().min(PRINTED)].join("\n");
    assert!(new.is_empty(), "{} of {asked} answers differ:\n{printed}", new.len());
    let gone = |pattern: &str| !differences.iter().any(|it| matches(pattern, &it.what));
    let gone: Vec<&str> = known.iter().map(|(it, _)| *it).filter(|it| gone(it)).collect();
    assert!(gone.is_empty(), "no difference any more, so remove it from `known`: {gone:?}");
}

fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let Some(text) = text.strip_prefix(start) else { return false };
    rest.is_empty() || text.char_indices().any(|(at, _)| matches(rest, &text[at..]))
}
