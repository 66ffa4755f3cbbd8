//! Finds the root of the repository. Paths in errors and patterns start there.

use std::{
    env,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use kogge_api::flux::Kustomization;
use kogge_git::{BuildError, Options, RenderedObject, Tree};

/// A directory and its root. Both are absolute and have no symlinks.
pub struct Place {
    directory: PathBuf,
    root: PathBuf,
    /// There is neither a repository nor a flag, so the root may be any directory above.
    is_guess: bool,
}

impl Place {
    pub fn find(
        directory: Option<&Path>,
        root: Option<&Path>,
        kustomization: &Kustomization,
    ) -> anyhow::Result<Self> {
        let current = real(&env::current_dir().context("could not find the current directory")?)?;
        let root = root.map(real).transpose()?;
        let path = kustomization.spec.path.as_str();
        let directory = match directory {
            Some(it) => real(it)?,
            None if kustomization.metadata.name.is_empty() => current.clone(),
            None => {
                let root = root.clone().or_else(|| repository(&current));
                real(&root.as_ref().unwrap_or(&current).join(path.trim_start_matches('/')))?
            }
        };
        let Some(root) = root.or_else(|| repository(&directory)) else {
            let root = if directory.starts_with(&current) { current } else { directory.clone() };
            return Ok(Self { directory, root, is_guess: true });
        };
        if !directory.starts_with(&root) {
            bail!("{} is not below the root {}", directory.display(), root.display());
        }
        Ok(Self { directory, root, is_guess: false })
    }

    /// Renders the directory. A guessed root moves up until it has all files of the build.
    pub fn render(&self, options: &Options) -> Result<Vec<RenderedObject>, BuildError> {
        let render = |root: &Path| {
            let path = self.directory.strip_prefix(root).unwrap_or(&self.directory);
            kogge_git::render(&Tree::of_directory(root).at(&path.to_string_lossy())?, options)
        };
        let is_inside =
            |it: &Result<_, BuildError>| !it.as_ref().is_err_and(BuildError::leaves_root);
        let first = render(&self.root);
        if is_inside(&first) || !self.is_guess {
            return first;
        }
        self.root.ancestors().skip(1).map(render).find(is_inside).unwrap_or(first)
    }
}

fn repository(directory: &Path) -> Option<PathBuf> {
    directory.ancestors().find(|it| it.join(".git").exists()).map(Path::to_owned)
}

fn real(directory: &Path) -> anyhow::Result<PathBuf> {
    let shown = directory.display();
    let real = directory.canonicalize().with_context(|| format!("could not read {shown}"))?;
    if !real.is_dir() {
        bail!("{shown} is not a directory");
    }
    Ok(real)
}
