//! The files of one source, which is a repository or a packed chart. No path leaves them.

use kogge_api::argo::Source;
use kogge_fetch::archive;
use kogge_git::{Tree, path};

use crate::error::Error;

pub(crate) const CHART: &str = "Chart.yaml";

/// Helm's limit for a chart after decompression, in bytes.
const LARGEST_CHART: u64 = 100 << 20;

pub enum Content {
    /// The root of a repository.
    Tree(Box<Tree>),
    /// A packed chart.
    Chart(Vec<u8>),
}

pub(crate) enum Files<'a> {
    /// The directory of the source's `path`.
    Tree(Box<Tree>),
    Chart {
        archive: &'a [u8],
        files: archive::Files,
    },
}

impl<'a> Files<'a> {
    pub fn of(content: &'a Content, source: &Source) -> Result<Self, Error> {
        let files = Self::root(content)?;
        let Self::Tree(root) = &files else { return Ok(files) };
        let tree = root.at(&source.path)?;
        if source.repo_url.starts_with("oci://")
            && tree.path().is_empty()
            && let Some(directory) = packed_chart(&tree)?
        {
            return Ok(Self::Tree(Box::new(tree.at(&directory)?)));
        }
        Ok(Self::Tree(Box::new(tree)))
    }

    pub fn root(content: &'a Content) -> Result<Self, Error> {
        let archive = match content {
            Content::Tree(tree) => return Ok(Self::Tree(Box::new(tree.checkout([])))),
            Content::Chart(archive) => archive,
        };
        let files = archive::read(archive.as_slice(), LARGEST_CHART)
            .map_err(|it| Error::Invalid(format!("could not unpack the chart: {it}")))?;
        let below = |(path, content): (String, _)| {
            path.split_once('/').map(|(_, inside)| (inside.to_owned(), content))
        };
        Ok(Self::Chart { archive, files: files.into_iter().filter_map(below).collect() })
    }

    /// The path of the source's directory from the root.
    pub fn directory(&self) -> &str {
        match self {
            Self::Tree(tree) => tree.path(),
            Self::Chart { .. } => "",
        }
    }

    /// Turns a path from the source's directory into one from the root. A leading slash stands for the root.
    pub fn resolve(&self, given: &str) -> Result<String, Error> {
        let from = if given.starts_with('/') { "" } else { self.directory() };
        path::normal(&path::join(from, given))
            .ok_or_else(|| Error::Invalid(format!("{given} lies outside of the repository")))
    }

    /// Reads a path from the root. `None` if it is no file.
    pub fn read(&self, file: &str) -> Result<Option<Vec<u8>>, Error> {
        match self {
            Self::Tree(tree) => Ok(tree.file(file)?),
            Self::Chart { files, .. } => Ok(files.get(file).cloned()),
        }
    }

    /// The paths from the root of all files below a directory, which may be missing.
    pub fn below(&self, directory: &str) -> Result<Vec<String>, Error> {
        match self {
            Self::Tree(tree) => {
                let Ok(found) = tree.at(directory) else { return Ok(Vec::new()) };
                Ok(found.paths(true)?.iter().map(|it| path::join(directory, it)).collect())
            }
            Self::Chart { files, .. } => Ok(files.keys().cloned().collect()),
        }
    }
}

/// The layer of a chart in a registry has all its files in one directory.
fn packed_chart(root: &Tree) -> Result<Option<String>, Error> {
    let paths = root.paths(true)?;
    let Some((top, _)) = paths.first().and_then(|it| it.split_once('/')) else { return Ok(None) };
    let is_only = paths.iter().all(|it| it.split('/').next() == Some(top));
    Ok((is_only && paths.contains(&path::join(top, CHART))).then(|| top.to_owned()))
}
