//! Builds Flux's kustomize-controller for `cargo xtask judge flux`.

use std::fs;
use std::path::PathBuf;

use kogge_testkit::cache;

use crate::{
    go::{self, Module},
    run,
};

const MODULE: &str = "github.com/fluxcd/kustomize-controller";
/// The controller watches the kinds of sources, so it needs their definitions.
const SOURCES: &str = "github.com/fluxcd/source-controller";
const VERSION: &str = "v1.9.6";

/// Builds the controller once. Returns the folder with it and its CustomResourceDefinitions.
pub fn controller() -> anyhow::Result<PathBuf> {
    let folder = cache::root().join(format!("kustomize-controller-{VERSION}"));
    let program = folder.join("controller");
    if program.is_file() {
        return Ok(folder);
    }
    let module = Module::copy(MODULE, VERSION)?;
    // The module expects its API in a folder that its download lacks.
    let api = format!("{MODULE}/api={MODULE}/api@{VERSION}");
    run::checked(&mut module.go(&["mod", "edit", "-replace", &api]))?;
    let definitions = folder.join("crds");
    fs::create_dir_all(&definitions)?;
    for source in [module.path(), &go::files(SOURCES, VERSION)?] {
        for file in fs::read_dir(source.join("config/crd/bases"))? {
            let file = file?;
            fs::write(definitions.join(file.file_name()), fs::read(file.path())?)?;
        }
    }
    module.build_quickly(&["build"], ".", &program)?;
    Ok(folder)
}
