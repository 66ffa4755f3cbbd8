//! Argo CD's functions for DNS names, and Sprig's for paths.

use super::{Call, Function, case, fixed, variadic};
use crate::error::{Error, Result};
use crate::value::Value;

const MAX_DNS_NAME: usize = 253;
const DEFAULT_SLUG_LENGTH: usize = 50;

pub const FUNCTIONS: &[Function] = &[
    fixed(&["normalize"], 1, |call| Ok(normalize(call.string(0)?).into())),
    variadic(&["slugify"], 1, slugify),
    fixed(&["base", "osBase"], 1, |call| Ok(base(call.string(0)?).into())),
    fixed(&["dir", "osDir"], 1, |call| Ok(directory(call.string(0)?).into())),
    fixed(&["ext", "osExt"], 1, |call| Ok(extension(call.string(0)?).into())),
    fixed(&["clean", "osClean"], 1, |call| Ok(clean(call.string(0)?).into())),
    fixed(&["isAbs", "osIsAbs"], 1, |call| Ok(call.string(0)?.starts_with('/').into())),
];

/// Turns a text into a DNS name, as Argo CD does for `nameNormalized` and the function `normalize`.
///
/// The result is in lower case, and has a dash for each character other than `a-z`, `0-9` and the
/// dot. It has at most 253 characters, and no dash or dot at its ends. It can be empty.
pub fn normalize(name: &str) -> String {
    let allowed = |it: char| if it.is_ascii_alphanumeric() || it == '.' { it } else { '-' };
    let name: String = case::lower(name).chars().map(allowed).take(MAX_DNS_NAME).collect();
    name.trim_matches(['-', '.']).to_owned()
}

/// The arguments are `[LENGTH [KEEPS_WORDS]] NAME`.
fn slugify(call: &Call) -> Result<Value> {
    let options = call.arguments.len() - 1;
    if options > 2 {
        return Err(Error::new("needs at most 3 arguments"));
    }
    let length = if options > 0 { call.count(0)? } else { DEFAULT_SLUG_LENGTH };
    let keeps_words = options < 2 || call.bool(1)?;
    let mut name = normalize(call.string(options)?);
    if !keeps_words {
        name.truncate(length);
    }
    let words: Vec<&str> = name.split(['-', '.']).filter(|it| !it.is_empty()).collect();
    let mut slug = words.join("-");
    if length > 0 && slug.len() > length {
        slug.truncate(slug[..=length].rfind('-').unwrap_or(length));
    }
    Ok(slug.into())
}

fn base(path: &str) -> &str {
    match path.rsplit('/').find(|it| !it.is_empty()) {
        Some(name) => name,
        None if path.is_empty() => ".",
        None => "/",
    }
}

fn directory(path: &str) -> String {
    clean(path.trim_end_matches(|it| it != '/'))
}

fn extension(path: &str) -> &str {
    let ending = path.rfind(['.', '/']).map(|it| &path[it..]);
    ending.filter(|it| it.starts_with('.')).unwrap_or_default()
}

/// Resolves `.`, `..` and repeated slashes.
fn clean(path: &str) -> String {
    let is_absolute = path.starts_with('/');
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." if is_absolute || names.last().is_some_and(|it| *it != "..") => _ = names.pop(),
            _ => names.push(name),
        }
    }
    match names.join("/") {
        joined if is_absolute => format!("/{joined}"),
        joined if joined.is_empty() => ".".to_owned(),
        joined => joined,
    }
}
