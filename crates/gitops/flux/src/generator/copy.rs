//! Runs the copy operations of an artifact on lists of files. Only `Merge` and `Extract` read
//! content.
//!
//! The rules are those of Flux's source-watcher, also where its manual differs: only a glob that
//! ends in `/**` loses its directories, and only `Extract` lets `**` match several levels.

use std::collections::BTreeMap;

use kogge_api::flux::{CopyOperation, CopyStrategy};
use kogge_fetch::archive;
use kogge_git::{
    File, Listing,
    path::{join, split},
};
use kogge_model::{
    chain,
    yaml::{self, Reading},
};
use serde_json::{Value, json};

use super::{
    failure::Budget,
    patterns::{Excludes, Glob, fixed_part, is_glob, path_of, split_alias},
};

/// The hub reads no source with more entries.
const MAX_FILES: usize = 200_000;
const MAX_LEVELS: usize = 100;

/// The files of each source, by its alias.
pub(super) type Sources = BTreeMap<String, Listing>;

/// Returns the files of an artifact. An error starts with the field of the operation.
pub(super) fn run(
    operations: &[CopyOperation],
    sources: &Sources,
    budget: &mut Budget,
) -> Result<Listing, String> {
    let mut artifact = Listing::new();
    for (index, operation) in operations.iter().enumerate() {
        let field = |name: &'static str| move |why: String| format!("copy[{index}].{name}: {why}");
        let (alias, _) = split_alias(&operation.from);
        let unknown = || field("from")(format!("spec.sources has no alias {alias}"));
        let mut copier = Copier {
            source: sources.get(alias).ok_or_else(unknown)?,
            to: path_of(&operation.to).map_err(field("to"))?,
            excludes: Excludes::new(&operation.exclude).map_err(field("exclude"))?,
            strategy: operation.strategy.unwrap_or_default(),
            is_optional: operation.optional,
            artifact: &mut artifact,
            budget: &mut *budget,
        };
        let from = path_of(&operation.from).map_err(field("from"))?;
        let copied = copier.copy(&from, operation.to.ends_with('/'));
        copied.map_err(|why| format!("copy[{index}] from {}: {why}", operation.from))?;
    }
    // The patterns have applied in their source, and must not apply again at another place.
    artifact.retain(|path, _| !matches!(split(path), (_, ".sourceignore")));
    Ok(artifact)
}

/// The files of a `.tar.gz`.
pub(super) fn unpack(packed: &[u8], budget: &mut Budget) -> Result<Listing, String> {
    let files = archive::read(packed, budget.bytes()).map_err(|it| it.to_string())?;
    budget.spend_bytes(files.iter().map(|(path, content)| path.len() + content.len()).sum())?;
    Ok(files.into_iter().map(|(path, content)| (path, File::new(content))).collect())
}

/// The files at any depth below a directory.
pub(super) fn below<'a>(
    files: &'a Listing,
    directory: &str,
) -> impl Iterator<Item = (&'a String, &'a File)> + use<'a> {
    let start = if directory.is_empty() { String::new() } else { format!("{directory}/") };
    files.range(start.clone()..).take_while(move |(path, _)| path.starts_with(&start))
}

/// The first names of a path. `None` if it has fewer.
pub(super) fn first_levels(path: &str, levels: usize) -> Option<&str> {
    let mut ends = path.match_indices('/').map(|(at, _)| at).chain([path.len()]);
    Some(&path[..ends.nth(levels.checked_sub(1)?)?])
}

/// One operation.
struct Copier<'a> {
    source: &'a Listing,
    to: String,
    excludes: Excludes,
    strategy: CopyStrategy,
    is_optional: bool,
    artifact: &'a mut Listing,
    budget: &'a mut Budget,
}

impl Copier<'_> {
    fn copy(&mut self, from: &str, is_into_directory: bool) -> Result<(), String> {
        let source = self.source;
        if is_glob(from) {
            self.copy_matches(from)
        } else if let Some(file) = source.get(from) {
            self.copy_file(from, file, is_into_directory)
        } else if !from.is_empty() && below(source, from).next().is_none() {
            self.without_files("the source has no such file or directory")
        } else if self.strategy == CopyStrategy::Extract {
            Err("the strategy Extract needs an archive, not a directory".to_owned())
        } else {
            self.copy_directory(from)
        }
    }

    fn copy_file(
        &mut self,
        path: &str,
        file: &File,
        is_into_directory: bool,
    ) -> Result<(), String> {
        self.spend(path, 0)?;
        if self.excludes.matches(path, "") {
            return Ok(());
        }
        if self.strategy == CopyStrategy::Extract {
            if !is_archive(path) {
                return Err("the strategy Extract needs a .tar.gz or .tgz file".to_owned());
            }
            return self.extract(path, file);
        }
        let is_directory = is_into_directory
            || self.to.is_empty()
            || below(self.artifact, &self.to).next().is_some();
        let (_, name) = split(path);
        let target = join(&self.to, if is_directory { name } else { "" });
        self.merge_or_insert(target, path, file)
    }

    /// The directory keeps its own name, as with `cp -r`.
    fn copy_directory(&mut self, directory: &str) -> Result<(), String> {
        let (parent, _) = split(directory);
        for (path, file) in below(self.source, directory) {
            self.spend(path, 0)?;
            if !self.excludes.matches_below(path, directory, directory) {
                self.insert(join(&self.to, without(parent, path)), file.clone())?;
            }
        }
        Ok(())
    }

    /// A glob matches files, and directories with all their files.
    fn copy_matches(&mut self, pattern: &str) -> Result<(), String> {
        let base = fixed_part(pattern);
        let extracts = self.strategy == CopyStrategy::Extract;
        let glob = Glob::new(&if extracts { pattern.into() } else { pattern.replace("**", "*") })?;
        let dropped = pattern.strip_suffix("/**").filter(|it| *it == base).unwrap_or_default();
        let levels = pattern.split('/').count();
        let mut has_match = false;
        let mut has_kept = false;
        for (path, file) in below(self.source, &base) {
            self.spend(path, glob.steps())?;
            let top = if extracts { Some(path.as_str()) } else { first_levels(path, levels) };
            let Some(top) = top.filter(|it| glob.matches(it)) else { continue };
            has_match = true;
            if self.excludes.matches(top, &base) {
                continue;
            }
            has_kept = true;
            let target = join(&self.to, without(dropped, path));
            if extracts && is_archive(path) {
                self.extract(path, file)?;
            } else if !extracts && top == path {
                self.merge_or_insert(target, path, file)?;
            } else if !extracts && !self.excludes.matches_below(path, top, &base) {
                self.insert(target, file.clone())?;
            }
        }
        match (has_match, has_kept) {
            (false, _) => self.without_files("no file matches"),
            (true, false) => self.without_files("exclude leaves out all files that match"),
            (true, true) => Ok(()),
        }
    }

    fn without_files(&self, why: &str) -> Result<(), String> {
        if self.is_optional { Ok(()) } else { Err(why.to_owned()) }
    }

    fn spend(&mut self, path: &str, steps: usize) -> Result<(), String> {
        let length = path.len() + self.to.len();
        self.budget.spend_steps((1 + steps + self.excludes.steps()) * (1 + length / 128))
    }

    fn extract(&mut self, path: &str, file: &File) -> Result<(), String> {
        let packed = file.read(path).map_err(|it| chain(&it))?;
        self.budget.spend_bytes(packed.len())?;
        let files = unpack(&packed, self.budget);
        for (path, file) in files.map_err(|why| format!("could not unpack {path}: {why}"))? {
            self.spend(&path, 0)?;
            self.insert(join(&self.to, &path), file)?;
        }
        Ok(())
    }

    fn merge_or_insert(&mut self, target: String, path: &str, file: &File) -> Result<(), String> {
        let old = self.artifact.get(&target).filter(|_| self.strategy == CopyStrategy::Merge);
        let Some(old) = old else { return self.insert(target, file.clone()) };
        let mut merged = json!({});
        for (path, file) in [(target.as_str(), old), (path, file)] {
            let content = file.read(path).map_err(|it| chain(&it))?;
            self.budget.spend_bytes(content.len())?;
            merge(&mut merged, &content).map_err(|why| format!("could not merge {path}: {why}"))?;
        }
        let text = yaml::to_string(&merged);
        self.budget.spend_bytes(text.len())?;
        self.insert(target, File::new(text.into_bytes()))
    }

    fn insert(&mut self, path: String, file: File) -> Result<(), String> {
        if path.split('/').count() > MAX_LEVELS {
            return Err(format!("a path would have more than {MAX_LEVELS} levels"));
        }
        let mut parents = path.match_indices('/').map(|(at, _)| &path[..at]);
        let clash = parents.find(|it| self.artifact.contains_key(*it));
        if let Some(it) = clash.or(below(self.artifact, &path).next().map(|_| path.as_str())) {
            return Err(format!("{it} would be both a file and a directory"));
        }
        self.artifact.insert(path, file);
        if self.artifact.len() > MAX_FILES {
            return Err(format!("the artifact would have more than {MAX_FILES} files"));
        }
        Ok(())
    }
}

/// A path from one of its directories.
fn without<'a>(directory: &str, path: &'a str) -> &'a str {
    path[directory.len()..].trim_start_matches('/')
}

fn is_archive(path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    [".tar.gz", ".tgz"].iter().any(|it| path.ends_with(it))
}

/// Merges all documents of a file as Helm merges values. An error quotes no content.
fn merge(into: &mut Value, content: &[u8]) -> Result<(), String> {
    let text = str::from_utf8(content).map_err(|_| "it is not UTF-8")?;
    let documents = yaml::documents(text, Reading::Helm);
    for it in documents.map_err(|it| format!("line {} is not valid YAML", it.line))? {
        match it.value {
            Value::Null => {}
            Value::Object(_) => kogge_release::values::merge(into, &it.value),
            _ => return Err(format!("the document at line {} is not a map", it.line)),
        }
    }
    Ok(())
}
