//! Builds Argo CD for `cargo xtask judge argocd`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use kogge_testkit::cache;

use crate::{go::Module, run};

const VERSION: &str = "3.5.1";
/// Argo CD keeps its cache in Redis, whose protocol this server speaks.
const CACHE: &str = "valkey-server=9.1";

/// Builds it once. Returns the folder with `argocd`, its scripts in `hack`, `crds` and `cache/bin/valkey-server`.
pub fn programs(source: Option<&Path>) -> anyhow::Result<PathBuf> {
    let folder = cache::root().join(format!("argocd-{VERSION}"));
    let program = folder.join("argocd");
    if program.is_file() {
        return Ok(folder);
    }
    let source = source.with_context(|| {
        format!(
            "Argo CD's Go module lacks its engine; name a checkout of v{VERSION} with --source DIR"
        )
    })?;
    let file = source.join("VERSION");
    let found = fs::read_to_string(&file);
    let found = found.with_context(|| format!("could not read {}", file.display()))?;
    ensure!(found.trim() == VERSION, "the checkout has version {}, not {VERSION}", found.trim());
    let module = Module::copy_of(source)?;
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    let mut create = run::command("micromamba", &["create", "--quiet", "--yes", CACHE]);
    create.args(["--override-channels", "--channel", "conda-forge", "--prefix"]);
    run::checked(create.arg(folder.join("cache")))?;
    let parts = ["manifests/crds", "hack"].map(|it| module.path().join(it));
    run::checked(run::command("cp", &["-R"]).args(parts).arg(&folder))?;
    module.build_quickly(&["build"], "./cmd", &program)?;
    Ok(folder)
}
