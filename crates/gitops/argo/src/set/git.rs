//! The Git generator: an entry for each directory, or for each map in some files.

use std::collections::BTreeSet;

use kogge_gotemplate::normalize;
use kogge_model::{
    glob::Syntax,
    yaml::{self, Reading, decode_text},
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{template::Style, values::merge};

/// The bytes of all files that one generator reads.
const LARGEST: usize = 16 << 20;

/// Returns the content of a file.
pub type Read<'a> = Box<dyn Fn(&str) -> Result<Vec<u8>, String> + 'a>;

/// One commit of a repository.
pub struct Checkout<'a> {
    files: BTreeSet<String>,
    directories: BTreeSet<String>,
    read: Read<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Pattern {
    pub path: String,
    pub exclude: bool,
}

/// The names of the parameters for a path.
#[derive(Clone, Copy)]
pub struct Naming<'a> {
    /// The generator's `pathParamPrefix`.
    pub prefix: &'a str,
    pub style: Style,
}

impl<'a> Checkout<'a> {
    pub fn new(files: BTreeSet<String>, read: Read<'a>) -> Self {
        let all = files.iter().flat_map(|path| path.match_indices('/').map(|(at, _)| &path[..at]));
        // Argo CD skips hidden directories.
        let visible = all.filter(|path| !path.split('/').any(|name| name.starts_with('.')));
        Self { directories: visible.map(str::to_owned).collect(), files, read }
    }

    pub(super) fn paths(&self) -> usize {
        self.files.len()
    }

    pub fn directories(&self, patterns: &[Pattern], naming: Naming<'_>) -> Vec<Value> {
        // Go's path.Match has no `**`.
        let matches = |pattern: &str, path: &str| {
            pattern.matches('/').count() == path.matches('/').count()
                && Syntax::ArgoPath.matches(pattern, path)
        };
        let selected = self.directories.iter().filter(|it| is_selected(patterns, it, matches));
        selected.map(|it| naming.params(it, None)).collect()
    }

    pub fn files(&self, patterns: &[Pattern], naming: Naming<'_>) -> Result<Vec<Value>, String> {
        let mut all = Vec::new();
        let mut size = 0;
        for path in self.files.iter().filter(|it| is_selected(patterns, it, is_in_pathspec)) {
            let content = (self.read)(path)?;
            size += content.len();
            if size > LARGEST {
                return Err(format!("all files together are larger than {} MiB", LARGEST >> 20));
            }
            let (directory, name) = path.rsplit_once('/').unwrap_or((".", path));
            for mut params in maps(&content).map_err(|why| format!("{path}: {why}"))? {
                if !naming.style.is_plain() {
                    params.as_object_mut().map(|it| it.remove(naming.root()));
                }
                let mut params = naming.style.params(params);
                merge(&mut params, naming.params(directory, Some(name)));
                all.push(params);
            }
        }
        Ok(all)
    }
}

/// By default Argo CD passes the pattern to `git ls-files`. There a star also matches slashes, so `a/**/b`
/// needs a directory between the two, and the name of a directory stands for all its files.
fn is_in_pathspec(pattern: &str, path: &str) -> bool {
    let pattern = pattern.trim_start_matches("./");
    let below = path.strip_prefix(pattern.trim_end_matches('/'));
    below.is_some_and(|rest| rest.starts_with('/')) || Syntax::Velero.matches(pattern, path)
}

/// An exclusion wins in any order.
fn is_selected(patterns: &[Pattern], path: &str, matches: impl Fn(&str, &str) -> bool) -> bool {
    let has =
        |excludes| patterns.iter().any(|it| it.exclude == excludes && matches(&it.path, path));
    has(false) && !has(true)
}

/// A file has one map or a list of them.
fn maps(content: &[u8]) -> Result<Vec<Value>, String> {
    let documents = decode_text(content).and_then(|text| yaml::documents(&text, Reading::Kubectl));
    let first = documents.map_err(|it| it.to_string())?.into_iter().next();
    let all = match first.map(|it| it.value) {
        None | Some(Value::Null) => vec![json!({})],
        Some(Value::Array(items)) => items,
        Some(other) => vec![other],
    };
    let is_valid = all.iter().all(Value::is_object);
    if is_valid { Ok(all) } else { Err("the file needs a map, or a list of maps".to_owned()) }
}

impl Naming<'_> {
    fn root(&self) -> &str {
        if self.prefix.is_empty() { "path" } else { self.prefix }
    }

    fn params(self, directory: &str, file: Option<&str>) -> Value {
        let segments: Vec<&str> = directory.split('/').collect();
        let base = segments.last().copied().unwrap_or_default();
        let mut parts = json!({"basename": base, "basenameNormalized": normalize(base)});
        if let Some(file) = file {
            merge(&mut parts, json!({"filename": file, "filenameNormalized": normalize(file)}));
        }
        let mut params = json!({});
        if self.style.is_plain() {
            params["path"] = directory.into();
            for (name, value) in kogge_model::json::entries(&parts) {
                params[format!("path.{name}")] = value.clone();
            }
            for (at, segment) in segments.into_iter().enumerate() {
                params[format!("path[{at}]")] = segment.into();
            }
        } else {
            merge(&mut parts, json!({"path": directory, "segments": segments}));
            params["path"] = parts;
        }
        self.style.params(if self.prefix.is_empty() {
            params
        } else {
            json!({self.prefix: params})
        })
    }
}
