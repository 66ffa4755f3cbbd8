//! The paths and globs of a copy operation. Pure.

use kogge_model::glob::{self, Syntax};

/// Flux's limit for `from`, `to` and `pathPattern`.
pub(super) const MAX_LENGTH: usize = 1024;
const MAX_EXCLUDES: usize = 100;
/// Each pair of braces multiplies the alternatives of a glob.
const MAX_BRACES: usize = 4;
const MAX_COMMAS: usize = 16;

/// Splits `@ALIAS/PATH`.
pub(super) fn split_alias(text: &str) -> (&str, &str) {
    let text = text.trim_start_matches('@');
    text.split_once('/').unwrap_or((text, ""))
}

/// The path after the alias, in normal form.
pub(super) fn path_of(text: &str) -> Result<String, String> {
    check_length(text)?;
    let (_, path) = split_alias(text);
    kogge_git::path::normal(path).ok_or_else(|| format!("{text} leaves its root"))
}

pub(super) fn check_length(text: &str) -> Result<(), String> {
    if text.len() > MAX_LENGTH {
        return Err(format!("it has more than {MAX_LENGTH} characters"));
    }
    Ok(())
}

pub(super) fn is_glob(path: &str) -> bool {
    path.contains(['*', '?', '[', ']'])
}

/// The directories of a glob before its first wildcard.
pub(super) fn fixed_part(pattern: &str) -> String {
    let fixed = pattern.split('/').take_while(|it| !is_glob(it) && !it.contains('{'));
    fixed.collect::<Vec<_>>().join("/")
}

/// The alternatives of a glob in which only `**` matches slashes.
pub(super) struct Glob(Vec<String>);

impl Glob {
    pub fn new(pattern: &str) -> Result<Self, String> {
        check_length(pattern)?;
        let count = |it: char| pattern.matches(it).count();
        let fault = if pattern.contains('\\') {
            "a backslash is not supported"
        } else if pattern.rfind('[') > pattern.rfind(']') || count('{') != count('}') {
            "a bracket is not closed"
        } else if count('{') > MAX_BRACES || count(',') > MAX_COMMAS {
            "it has too many alternatives"
        } else {
            return Ok(Self(glob::alternatives(pattern)));
        };
        Err(format!("{pattern:?} is not a valid glob: {fault}"))
    }

    /// `dir/**` also matches `dir`.
    pub fn matches(&self, path: &str) -> bool {
        let is_match = |pattern: &str| Syntax::ArgoPath.matches(pattern, path);
        self.0.iter().any(|it| is_match(it) || it.strip_suffix("/**").is_some_and(is_match))
    }

    /// The steps of one match.
    pub fn steps(&self) -> usize {
        self.0.iter().map(|it| 1 + it.len() / 32).sum()
    }
}

/// The patterns of `exclude`, each with whether it also applies to the name of a file.
pub(super) struct Excludes(Vec<(Glob, bool)>);

impl Excludes {
    pub fn new(patterns: &[String]) -> Result<Self, String> {
        if patterns.len() > MAX_EXCLUDES {
            return Err(format!("it has more than {MAX_EXCLUDES} patterns"));
        }
        let read = |it: &String| Ok((Glob::new(it)?, !it.contains('/')));
        patterns.iter().map(read).collect::<Result<_, String>>().map(Self)
    }

    /// Patterns apply to the path from the source's root, and to that from the directory `base`.
    pub fn matches(&self, path: &str, base: &str) -> bool {
        let below = path.strip_prefix(base).and_then(|it| it.strip_prefix('/'));
        let (_, name) = kogge_git::path::split(path);
        self.0.iter().any(|(glob, is_name)| {
            glob.matches(path)
                || below.is_some_and(|it| glob.matches(it))
                || (*is_name && glob.matches(name))
        })
    }

    /// Whether a file is excluded, or one of its directories below `top`.
    pub fn matches_below(&self, file: &str, top: &str, base: &str) -> bool {
        let ends = file.match_indices('/').map(|(at, _)| at).chain([file.len()]);
        ends.filter(|end| *end > top.len()).any(|end| self.matches(&file[..end], base))
    }

    pub fn steps(&self) -> usize {
        self.0.iter().map(|(glob, _)| glob.steps()).sum()
    }
}
