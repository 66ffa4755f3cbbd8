//! Collects a kustomization and all files that it refers to, and no others.
//!
//! kustomize runs with its load restriction, so a kustomization can read only files below its own
//! directory. Flux lifts that restriction. This module keeps it, and copies files from other
//! directories of the repository into the directory that refers to them. Neither a plugin nor a
//! remote base can then read a file of this machine.

mod contents;
mod fetched;

use std::collections::{BTreeMap, BTreeSet};

use gix::ObjectId;
use kogge_model::yaml;
use kogge_sops::Format;
use serde_json::Value;

use super::bases::Bases;
use super::mentions::{self, Kind, Mention, PLUGINS, is_same};
use super::plain::{invalid, text};
use super::remote::{Place, is_url, may_be_remote, place_of};
use super::{BuildError, KUSTOMIZATIONS, Options, scalars};
use crate::path::{join, lies_in, resolve, split};
use crate::remote::Access;
use crate::source::{ChildKind, Node, Source};

/// The largest size of a file for plugins. No object can contain more.
const MAX_PLUGIN_FILE: u64 = 1 << 20;
/// The directory for copies of files from other directories. It is in the directory of the
/// kustomization that refers to them.
const ELSEWHERE: &str = ".kogge-elsewhere";

/// The kustomization to build.
pub(super) struct Top {
    /// The path to which it is written.
    pub file: String,
    /// The file or directory for errors.
    pub shown: String,
    pub kustomization: Value,
    /// The built objects keep the annotation with their origin.
    pub keeps_origins: bool,
    /// The places that were read to generate it.
    pub reach: Reach,
}

/// The files of one build.
pub(super) struct BuildFiles {
    source: Source,
    /// The directory to build.
    pub directory: String,
    pub shown: String,
    pub keeps_origins: bool,
    /// The files by their paths from the root.
    files: BTreeMap<String, Content>,
    /// The files that may be encrypted, by their paths in the repository.
    formats: BTreeMap<String, Format>,
    /// Directories with kustomizations that have yet to be read, and the file that refers to each.
    to_visit: Vec<(String, String)>,
    pub reach: Reach,
    access: Access,
    remote_bases: bool,
    has_plugins: bool,
}

/// The places that a build reads. Each includes the previous ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    Directory,
    Repository,
    Network,
}

enum Content {
    /// A file of the repository and its use; `None` if only a plugin might use it.
    Stored(ObjectId, Option<Kind>),
    Written(String),
    /// A remote file, or a file of a remote base.
    Fetched(Vec<u8>),
}

impl BuildFiles {
    /// Fetches the remote bases of a tenant.
    pub(super) fn of(source: Source, top: Top, options: &Options) -> Result<Self, BuildError> {
        let Top { file, shown, kustomization, keeps_origins, reach } = top;
        let (directory, _) = split(&file);
        let empty = Self::empty(source, directory, options.access, options.remote_bases);
        let mut build = Self { shown, keeps_origins, reach, ..empty };
        let mut bases = Bases::new(options);
        build.add_kustomizations(directory)?;
        build.follow(&file, &kustomization, None, &mut bases)?;
        build.visit(Some(directory), &mut bases)?;
        Ok(build)
    }

    fn empty(source: Source, directory: &str, access: Access, remote_bases: bool) -> Self {
        Self {
            source,
            directory: directory.to_owned(),
            shown: String::new(),
            keeps_origins: false,
            files: BTreeMap::new(),
            formats: BTreeMap::new(),
            to_visit: Vec::new(),
            reach: Reach::Directory,
            access,
            remote_bases,
            has_plugins: false,
        }
    }

    /// Follows the kustomizations that have yet to be read, except that of the directory `done`.
    fn visit(&mut self, done: Option<&str>, bases: &mut Bases) -> Result<(), BuildError> {
        let mut seen = BTreeSet::from_iter(done.map(str::to_owned));
        while let Some((directory, mentioned_in)) = self.to_visit.pop() {
            if !seen.insert(directory.clone()) {
                continue;
            }
            let Some((file, id)) = self.add_kustomizations(&directory)? else {
                let reason = format!("{directory} has no {}", KUSTOMIZATIONS[0]);
                return Err(BuildError::invalid(&mentioned_in, 0, reason));
            };
            let (kustomization, has_repeats) = read(&self.source, &file, id)?;
            // kustomize must see only the fields that were checked.
            self.follow(&file, &kustomization, Some(id).filter(|_| !has_repeats), bases)?;
        }
        Ok(())
    }

    /// Adds all kustomizations of a directory, so that kustomize refuses a second one. Returns the
    /// first.
    fn add_kustomizations(
        &mut self,
        directory: &str,
    ) -> Result<Option<(String, ObjectId)>, BuildError> {
        let mut first = None;
        for name in KUSTOMIZATIONS {
            let file = join(directory, name);
            if let Node::File { id, path } = self.source.find(&file)? {
                self.extend_reach(&path);
                self.files.insert(file.clone(), Content::Stored(id, Some(Kind::Yaml)));
                first = first.or(Some((file, id)));
            }
        }
        Ok(first)
    }

    /// Adds the kustomization `file` and everything that it refers to. Rewrites it if its paths had
    /// to change.
    fn follow(
        &mut self,
        file: &str,
        kustomization: &Value,
        stored: Option<ObjectId>,
        bases: &mut Bases,
    ) -> Result<(), BuildError> {
        let mut changed = kustomization.clone();
        mentions::visit(&mut changed, &mut |it| self.add(file, it, bases))?;
        for field in PLUGINS {
            mentions::items(&mut changed, field)
                .try_for_each(|it| self.follow_plugin(file, it, bases))?;
        }
        if stored.is_none() || changed != *kustomization {
            let content = Content::Written(yaml::to_string(&changed));
            self.files.insert(file.to_owned(), content);
        }
        let mut fields = changed.as_object().into_iter().flat_map(|it| it.keys());
        if fields.any(|key| PLUGINS.iter().any(|it| is_same(key, it))) {
            self.has_plugins = true;
            self.add_neighbours(split(file).0)?;
        }
        Ok(())
    }

    /// Adds the files of other directories that the configuration of a plugin refers to. `item` of
    /// the kustomization `file` is the configuration or its path, and changes to a rewritten copy.
    fn follow_plugin(
        &mut self,
        file: &str,
        item: &mut Value,
        bases: &mut Bases,
    ) -> Result<(), BuildError> {
        let (directory, _) = split(file);
        let given = item.as_str().unwrap_or_default();
        let path = resolve(directory, given).unwrap_or_default();
        let original = original_path(&path);
        let content = match self.files.get(&path) {
            Some(Content::Stored(id, _)) => text(original, &self.source.read(original, *id)?)?,
            Some(Content::Fetched(content)) => text(original, content)?,
            _ => given.to_owned(),
        };
        // kustomize reports a configuration that is not valid.
        let mut plugins = scalars::objects(&content).unwrap_or_default();
        let mut has_changed = false;
        for plugin in &mut plugins {
            mentions::visit_plugin(&mut plugin.value, &mut |mention| {
                let leaves = mention.path.contains("../") || is_url(mention.path);
                let copy = if leaves { self.add(file, mention, bases)? } else { None };
                has_changed |= copy.is_some();
                Ok(copy)
            })?;
        }
        if !has_changed {
            return Ok(());
        }
        let plugins: Vec<String> = plugins.iter().map(|it| yaml::to_string(&it.value)).collect();
        if self.files.contains_key(&path) {
            // The copy has a directory of its own, since the original may be needed again.
            let copy = join(ELSEWHERE, &join(ELSEWHERE, original));
            self.files.insert(join(directory, &copy), Content::Written(plugins.join("---\n")));
            *item = copy.into();
        } else {
            *item = plugins.join("---\n").into();
        }
        Ok(())
    }

    /// Adds a file or directory that the kustomization `file` mentions. Returns the new path if the
    /// file was copied from another directory.
    fn add(
        &mut self,
        file: &str,
        mention: Mention<'_>,
        bases: &mut Bases,
    ) -> Result<Option<String>, BuildError> {
        let Mention { path, kind, .. } = mention;
        let refuse = |reason: &str| {
            Err(BuildError::invalid(file, 0, format!("{} {reason}", mention.shown())))
        };
        match place_of(path, self.access) {
            Place::Repository => {}
            Place::Network => return self.add_remote(file, mention, bases),
            Place::Refused(reason) => return refuse(reason),
        }
        let (directory, _) = split(file);
        let Some(at) = resolve(directory, path) else {
            return Err(BuildError::Outside {
                file: file.to_owned(),
                path: mention.shown().into(),
            });
        };
        match self.source.find(&at)? {
            Node::File { id, path: real } => {
                self.extend_reach(&real);
                if let Some(format) = mention.format {
                    self.formats.entry(at.clone()).or_insert(format);
                }
                let content = Content::Stored(id, Some(kind));
                if lies_in(&at, directory) {
                    self.files.entry(at).or_insert(content);
                    return Ok(None);
                }
                let inside = join(ELSEWHERE, &at);
                self.files.insert(join(directory, &inside), content);
                Ok(Some(inside))
            }
            Node::Directory { path: real, .. } if kind == Kind::Base => {
                self.extend_reach(&real);
                self.to_visit.push((at, file.to_owned()));
                Ok(None)
            }
            Node::Directory { .. } => refuse("is a directory, but a file is needed"),
            Node::Excluded(list) => refuse(&format!("is excluded by {list}")),
            Node::Submodule => refuse("is in a submodule, and spec.recurseSubmodules is not set"),
            Node::Missing if may_be_remote(path) && self.lets_kustomize_fetch() => {
                self.reach = Reach::Network;
                Ok(None)
            }
            Node::Missing => refuse("is not in the repository"),
        }
    }

    fn extend_reach(&mut self, path: &str) {
        if !lies_in(path, &self.directory) {
            self.reach = self.reach.max(Reach::Repository);
        }
    }

    /// Adds the files below a directory. The configuration of a plugin may refer to them in fields
    /// of its own.
    fn add_neighbours(&mut self, directory: &str) -> Result<(), BuildError> {
        let Node::Directory { id, .. } = self.source.find(directory)? else { return Ok(()) };
        let mut to_visit = vec![(directory.to_owned(), id)];
        while let Some((directory, id)) = to_visit.pop() {
            for child in self.source.children(id, &directory)? {
                let path = join(&directory, &child.name);
                match child.kind {
                    ChildKind::Directory => to_visit.push((path, child.id)),
                    ChildKind::File if self.source.size(&path, child.id)? <= MAX_PLUGIN_FILE => {
                        self.files.entry(path).or_insert(Content::Stored(child.id, None));
                    }
                    ChildKind::File | ChildKind::Symlink => {}
                }
            }
        }
        Ok(())
    }

    /// Identifies the content of all files, for the cache.
    pub(super) fn key(&self) -> String {
        let files = self.files.iter().map(|(path, content)| match content {
            Content::Stored(id, _) => format!("{path}={id}\n"),
            Content::Written(text) => format!("{path}:{text}\n"),
            // A build with fetched content is never cached.
            Content::Fetched(_) => String::new(),
        });
        files.collect()
    }

    fn lets_kustomize_fetch(&self) -> bool {
        self.remote_bases && self.access == Access::Machine
    }

    /// Whether kustomize gets connections. The configuration of a plugin may have URLs too.
    pub(super) fn needs_network(&self) -> bool {
        self.lets_kustomize_fetch() && (self.reach == Reach::Network || self.has_plugins)
    }

    /// The error of the first file with invalid YAML. It replaces kustomize's error, which has
    /// unreliable line numbers.
    pub(super) fn malformed(&self) -> Option<BuildError> {
        self.files.iter().find_map(|(path, content)| {
            let Content::Stored(id, Some(Kind::Base | Kind::Yaml)) = content else { return None };
            let path = original_path(path);
            let text = text(path, &self.source.read(path, *id).ok()?);
            let read =
                text.and_then(|it| scalars::check(&it).map_err(|error| invalid(path, &error)));
            read.err()
        })
    }
}

/// Reads a kustomization, and returns whether it repeats a field.
pub(super) fn read(source: &Source, file: &str, id: ObjectId) -> Result<(Value, bool), BuildError> {
    let text = text(file, &source.read(file, id)?)?;
    scalars::kustomization(&text).map(|it| (it, false)).or_else(|error| {
        let repeats = error.reason.starts_with("duplicate").then(|| scalars::with_repeats(&text));
        repeats.flatten().map(|it| (it, true)).ok_or_else(|| invalid(file, &error))
    })
}

/// The path in the repository of a file that was copied to another directory.
pub(super) fn original_path(path: &str) -> &str {
    path.rsplit_once(&format!("{ELSEWHERE}/")).map_or(path, |(_, original)| original)
}

/// Replaces the path of a copy by the path of its original. Both start at `directory`.
pub(super) fn original_from(directory: &str, path: &str) -> String {
    if !path.contains(ELSEWHERE) {
        return path.to_owned();
    }
    let from: Vec<&str> = directory.split('/').filter(|it| !it.is_empty()).collect();
    let to: Vec<&str> = original_path(path).split('/').collect();
    let shared = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
    "../".repeat(from.len() - shared) + &to[shared..].join("/")
}
