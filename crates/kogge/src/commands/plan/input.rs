//! Reads the objects of a plan as `kogge apply` does. It also builds kustomizations and reads Git
//! revisions, with the user's own kustomize and git.

use std::{
    fs, io,
    path::{self, Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, bail, ensure};
use kogge_git::KUSTOMIZATIONS;

use crate::commands::apply::files::{self, Found};

/// With a `revision`, each path is read from that revision of its repository.
pub fn read(paths: &[PathBuf], recursive: bool, revision: Option<&str>) -> anyhow::Result<Found> {
    let mut found = Found::default();
    for path in paths {
        let Some(revision) = revision else {
            read_path(path, recursive, &mut found);
            continue;
        };
        let scratch = tempfile::tempdir().context("could not create a temporary directory")?;
        let root = scratch.path().join("tree");
        let failed = || format!("could not read {} at revision {revision}", path.display());
        read_path(&export(path, revision, &root).with_context(failed)?, recursive, &mut found);
        let places = found.manifests.iter_mut().map(|it| &mut it.place);
        for text in places.chain(&mut found.unreadable) {
            *text = text.replace(&format!("{}/", root.display()), &format!("{revision}:"));
        }
    }
    Ok(found)
}

fn read_path(path: &Path, recursive: bool, found: &mut Found) {
    if !KUSTOMIZATIONS.iter().any(|it| path.join(it).is_file()) {
        return files::read_path(path, recursive, found);
    }
    let built = build(path).map_err(|it| format!("{it:#}"));
    match built.and_then(|it| files::objects(&it, path)) {
        Ok(manifests) => {
            for mut it in manifests {
                it.place = path.display().to_string();
                found.add(it);
            }
        }
        Err(reason) => found.unreadable.push(format!("{}: {reason}", path.display())),
    }
}

fn build(directory: &Path) -> anyhow::Result<Vec<u8>> {
    for (program, verb) in [("kustomize", "build"), ("kubectl", "kustomize")] {
        match Command::new(program).args([verb, "."]).current_dir(directory).output() {
            Ok(output) if output.status.success() => return Ok(output.stdout),
            Ok(output) => {
                // The message may quote a Secret, so it is not a part of the plan.
                eprint!("{}", String::from_utf8_lossy(&output.stderr));
                bail!("{program} {verb} failed");
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error).context(format!("could not run {program}")),
        }
    }
    bail!("a kustomization needs kustomize or kubectl; install one of them")
}

/// Writes a whole revision to `root`, since a kustomization may refer to other directories. Returns
/// the place of `path` in it. The repository, its index and its files stay as they are.
fn export(path: &Path, revision: &str, root: &Path) -> anyhow::Result<PathBuf> {
    ensure!(path != Path::new("-"), "standard input has no revisions");
    let path = path::absolute(path)?;
    // The path itself may exist only in the revision.
    let inside = path.ancestors().find(|it| it.is_dir()).context("it is in no directory")?;
    let git = |directory: &Path, args: &[&str]| {
        let mut command = Command::new("git");
        command
            .args(args)
            .current_dir(directory)
            .env("GIT_INDEX_FILE", root.with_extension("index"));
        let output = command.output().context("could not run git")?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(PathBuf::from(String::from_utf8_lossy(&output.stdout).trim_end_matches('\n')))
    };
    let top = git(inside, &["rev-parse", "--show-toplevel"])?;
    fs::create_dir(root)?;
    git(&top, &["read-tree", "--", revision])?;
    git(&top, &["checkout-index", "--all", &format!("--prefix={}/", root.display())])?;
    let below = git(inside, &["rev-parse", "--show-prefix"])?;
    let exported = root.join(below).join(path.strip_prefix(inside)?);
    ensure!(exported.exists(), "the revision has no such path");
    Ok(exported)
}
