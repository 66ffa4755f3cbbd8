//! Reads a chart from the files of a source, and adds the dependencies that it lacks.

use std::collections::{BTreeMap, btree_map::Entry};

use kogge_git::{Tree, TreeError, version_of};

use crate::{
    chart::{Chart, Dependency, MAX_UNPACKED_BYTES},
    error::{Error, Result},
    ignore,
    repository::Repository,
    version,
};

/// The files of a GitRepository.
pub struct Source<'a> {
    pub root: &'a Tree,
    /// `spec.ignore` of the source.
    pub ignore: Option<&'a str>,
    /// Returns the repository that a dependency names by its URL.
    pub repository: &'a dyn Fn(&str) -> Result<Repository>,
}

impl Source<'_> {
    /// Reads the chart at a path. If the path is an archive, returns that too.
    pub(crate) fn chart(&self, path: &str) -> Result<(Chart, Option<Vec<u8>>)> {
        let path = clean(path);
        if let Some(archive) = self.file(&path)? {
            return Ok((Chart::from_archive(archive.as_slice())?, Some(archive)));
        }
        let directory = self.root.at(&path).map_err(|it| Error::Reference(it.to_string()))?;
        let mut files = directory.list(self.ignore).map_err(|it| Error::Package(it.to_string()))?;
        ignore::apply(&mut files)?;
        if !files.contains_key("Chart.yaml") {
            return Err(Error::Reference(format!("./{path} has no Chart.yaml")));
        }
        Ok((Chart::from_files(files)?, None))
    }

    /// Packs the chart in a directory with the dependencies from this source, and fetches nothing.
    /// The result changes with each file that [`Source::pack`] reads.
    pub fn pack_local(&self, path: &str) -> Result<Vec<u8>> {
        let (mut chart, _) = self.chart(path)?;
        let is_local =
            |it: &Dependency| it.repository.is_empty() || it.repository.starts_with("file://");
        self.add_selected(&mut chart, path, is_local)?;
        Ok(chart.to_archive())
    }

    /// Packs the chart in a directory after the work of `helm dependency build`.
    pub fn pack(&self, path: &str) -> Result<Vec<u8>> {
        let (mut chart, _) = self.chart(path)?;
        chart.check_lock()?;
        self.add_dependencies(&mut chart, path)?;
        Ok(chart.to_archive())
    }

    /// `None` if the path is not a file.
    pub(crate) fn file(&self, path: &str) -> Result<Option<Vec<u8>>> {
        match self.root.read(path) {
            Ok(content) => Ok(Some(content)),
            Err(TreeError::Object { .. } | TreeError::PathMissing { .. }) => Ok(None),
            Err(error) => Err(Error::Package(error.to_string())),
        }
    }

    /// Adds the direct dependencies of the chart at `path`, as `helm dependency build` does.
    pub(crate) fn add_dependencies(&self, chart: &mut Chart, path: &str) -> Result<()> {
        self.add_selected(chart, path, |_| true)
    }

    fn add_selected(
        &self,
        chart: &mut Chart,
        path: &str,
        is_selected: fn(&Dependency) -> bool,
    ) -> Result<()> {
        let mut repositories = BTreeMap::new();
        let mut size = chart.size();
        for it in chart.missing_dependencies()?.into_iter().filter(is_selected) {
            let failed =
                |error| Error::Dependency { name: it.name.clone(), source: Box::new(error) };
            let found = self.dependency(&it, path, &mut repositories).map_err(failed)?;
            size += found.size();
            if size > MAX_UNPACKED_BYTES {
                let reason =
                    format!("with its dependencies it has more than {MAX_UNPACKED_BYTES} bytes");
                return Err(Error::Package(reason));
            }
            chart.add_dependency(&found);
        }
        Ok(())
    }

    /// `repositories` has those of earlier dependencies, so that each index is fetched once.
    fn dependency(
        &self,
        declared: &Dependency,
        parent: &str,
        repositories: &mut BTreeMap<String, Repository>,
    ) -> Result<Chart> {
        let Dependency { name, version, repository } = declared;
        if let Some(path) = repository.strip_prefix("file://") {
            return self.local_dependency(&format!("{parent}/{path}"), version);
        } else if repository.is_empty() {
            return self.local_dependency(&format!("{parent}/charts/{name}"), version);
        } else if repository.starts_with('@') || repository.starts_with("alias:") {
            let reason = format!("{repository} is an alias of a repository; write its URL instead");
            return Err(Error::Reference(reason));
        }
        let repository = match repositories.entry(repository.trim_end_matches('/').to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert((self.repository)(repository)?),
        };
        repository.with_chart(&repository.find(name, version)?, |chart, _| Ok(chart))
    }

    fn local_dependency(&self, path: &str, wanted: &str) -> Result<Chart> {
        let (chart, _) = self.chart(path)?;
        let range = version::range(wanted)?;
        if version_of(&version::complete(chart.version())?).is_some_and(|it| range.matches(&it)) {
            return Ok(chart);
        }
        let path = clean(path);
        let found = chart.version();
        Err(Error::Reference(format!("./{path} has version {found}, which is not in '{wanted}'")))
    }
}

/// Resolves `.` and `..`. The result cannot leave the root.
pub(crate) fn clean(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    parts.join("/")
}
