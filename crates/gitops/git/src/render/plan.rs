//! Decides how to render a tree: read its manifests in process, or build it with one run of
//! kustomize.

use std::collections::BTreeSet;

use gix::ObjectId;
use serde_json::{Value, json};

use super::build_files::{self, BuildFiles, Reach, Top};
use super::{BuildError, KUSTOMIZATIONS, Options, RenderedObject, merge, origin, plain};
use crate::error::TreeError;
use crate::path::{join, resolve};
use crate::source::{ChildKind, Node, Source};
use crate::tree::Tree;

/// The number of files and directories that a directory can have, at any depth.
const MAX_ENTRIES: usize = 1_000_000;

pub(super) enum Plan {
    /// The objects of a directory without a kustomization, if no option needs kustomize.
    Plain(Vec<RenderedObject>),
    Build(Box<BuildFiles>),
}

impl Plan {
    pub(super) fn of(tree: &Tree, options: &Options) -> Result<Self, BuildError> {
        let source = Source::of(tree, options.ignore.as_deref());
        let (components, reach) = components(&source, tree.path(), options)?;
        let top = kustomization_in(&source, tree.path())?;
        let (file, shown, kustomization) = if let Some((file, id)) = top {
            (file.clone(), file.clone(), build_files::read(&source, &file, id)?.0)
        } else {
            let found = Listing::of(&source, tree)?;
            let objects = plain::read(&source, &found.manifests, &options.owner)?;
            super::refuse_duplicates(&objects)?;
            if found.kustomizations.is_empty() && !options.needs_kustomize() {
                return Ok(Self::Plain(objects));
            }
            let shown = if tree.path().is_empty() { "." } else { tree.path() };
            let kustomization = found.kustomization(tree.path(), &objects);
            (join(tree.path(), KUSTOMIZATIONS[0]), shown.to_owned(), kustomization)
        };
        let mut fields = match kustomization {
            // Only Flux drops unknown fields, and reads numbers as text.
            Value::Object(fields) if source.is_checkout() => fields,
            other => merge::into(other, &file, &components, options)?,
        };
        let keeps_origins = origin::is_requested(&fields);
        if !keeps_origins {
            merge::append(&mut fields, "buildMetadata", [json!(origin::BUILD_METADATA)]);
        }
        let kustomization = Value::Object(fields);
        let top = Top { file, shown, kustomization, keeps_origins, reach };
        Ok(Self::Build(Box::new(BuildFiles::of(source, top, options)?)))
    }

    pub(super) fn reach(&self) -> Reach {
        match self {
            Self::Plain(_) => Reach::Directory,
            Self::Build(files) => files.reach,
        }
    }
}

/// The path and the content of the kustomization in a directory, which is a path from the root.
pub fn read_kustomization(
    tree: &Tree,
    directory: &str,
) -> Result<Option<(String, Value)>, BuildError> {
    let source = Source::of(tree, None);
    let Some((file, id)) = kustomization_in(&source, directory)? else { return Ok(None) };
    let (kustomization, _) = build_files::read(&source, &file, id)?;
    Ok(Some((file, kustomization)))
}

fn kustomization_in(
    source: &Source,
    directory: &str,
) -> Result<Option<(String, ObjectId)>, BuildError> {
    for name in KUSTOMIZATIONS {
        let file = join(directory, name);
        if let Node::File { id, .. } = source.find(&file)? {
            return Ok(Some((file, id)));
        }
    }
    Ok(None)
}

/// Returns `spec.components` without those that are missing, if the options allow that. The result
/// then depends on other directories of the repository.
fn components(
    source: &Source,
    directory: &str,
    options: &Options,
) -> Result<(Vec<String>, Reach), BuildError> {
    let mut found = Vec::new();
    let mut reach = Reach::Directory;
    for path in &options.components {
        let refuse =
            |reason: &str| BuildError::invalid("spec.components", 0, format!("{path} {reason}"));
        let outside = || BuildError::Outside { file: "spec.components".into(), path: path.clone() };
        let at = resolve(directory, path).ok_or_else(outside)?;
        match source.find(&at)? {
            Node::Directory { .. } => found.push(path.clone()),
            Node::Missing if options.ignore_missing_components => reach = Reach::Repository,
            _ => return Err(refuse("is not a directory of the repository")),
        }
    }
    Ok((found, reach))
}

/// The resources of a directory without a kustomization, by path.
#[derive(Default)]
struct Listing {
    manifests: Vec<(String, ObjectId)>,
    /// The topmost directories with a kustomization. Files below them are not resources of their
    /// own.
    kustomizations: Vec<String>,
}

impl Listing {
    fn of(source: &Source, tree: &Tree) -> Result<Self, BuildError> {
        let mut listing = Self::default();
        let mut to_visit = vec![(tree.path().to_owned(), tree.id())];
        let mut seen = 0;
        let mut is_empty = true;
        while let Some((directory, id)) = to_visit.pop() {
            let children = source.children(id, &directory)?;
            seen += children.len();
            if seen > MAX_ENTRIES {
                let limit = format!("{MAX_ENTRIES} files and directories");
                return Err(TreeError::TooLarge { path: tree.path().to_owned(), limit }.into());
            }
            let is_file =
                |it: &str| children.iter().any(|at| at.kind == ChildKind::File && at.name == it);
            if KUSTOMIZATIONS.into_iter().any(is_file) {
                listing.kustomizations.push(directory);
                is_empty = false;
                continue;
            }
            for child in children {
                let path = join(&directory, &child.name);
                let extension = child.name.rsplit_once('.').map(|(_, it)| it);
                let is_manifest = matches!(extension, Some("yaml" | "yml"));
                is_empty &= child.kind == ChildKind::Directory;
                match child.kind {
                    ChildKind::Directory => to_visit.push((path, child.id)),
                    ChildKind::File if is_manifest => listing.manifests.push((path, child.id)),
                    // A symlink is not read as a manifest, but a broken one is still an error.
                    ChildKind::Symlink if is_manifest => drop(source.find(&path)?),
                    ChildKind::File | ChildKind::Symlink => {}
                }
            }
        }
        if let Some(list) = source.excludes_directory(tree.path())?.filter(|_| is_empty) {
            let reason = format!("the directory is excluded by {list}");
            return Err(BuildError::invalid(tree.path(), 0, reason));
        }
        listing.manifests.sort();
        listing.kustomizations.sort();
        Ok(listing)
    }

    /// Generates the same kustomization for the directory as Flux.
    fn kustomization(&self, directory: &str, objects: &[RenderedObject]) -> Value {
        let files: BTreeSet<&str> = objects.iter().map(|it| it.file.as_str()).collect();
        let all = files.into_iter().chain(self.kustomizations.iter().map(String::as_str));
        let resource = |file: &str| {
            let below = file.strip_prefix(directory).unwrap_or(file);
            format!("./{}", below.trim_start_matches('/'))
        };
        json!({"resources": all.map(resource).collect::<Vec<String>>()})
    }
}
