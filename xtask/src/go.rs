//! Builds the programs of other projects from their Go modules.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::run;

/// Fails if Go is missing for the build of a program.
pub fn require(program: &str) -> anyhow::Result<()> {
    ensure!(
        run::exists("go", "version"),
        "the build of {program} needs Go 1.26, which is not installed"
    );
    Ok(())
}

/// Downloads a module, and returns the folder with its files in Go's cache.
///
/// For a module that needs a newer Go, the download reports an error and names only the archive. Its files are there
/// all the same.
pub fn files(name: &str, version: &str) -> anyhow::Result<PathBuf> {
    require(name)?;
    let release = format!("{name}@{version}");
    let mut download = run::command("go", &["mod", "download", "-json", &release]);
    let printed = download.current_dir(std::env::temp_dir()).output()?.stdout;
    let found: serde_json::Value = serde_json::from_slice(&printed).unwrap_or_default();
    let unpacked = || {
        let archive = found["Zip"].as_str()?.strip_suffix(".zip")?;
        Some(archive.replacen("/cache/download/", "/", 1).replacen("/@v/", "@", 1))
    };
    let folder = found["Dir"].as_str().map(str::to_owned).or_else(unpacked).map(PathBuf::from);
    folder
        .filter(|it| it.is_dir())
        .with_context(|| format!("Go has no {release}: {}", found["Error"]))
}

/// A writable copy of a Go module. `go install` refuses modules that replace others.
pub struct Module(tempfile::TempDir);

impl Module {
    pub fn copy(name: &str, version: &str) -> anyhow::Result<Self> {
        Self::copy_of(&files(name, version)?)
    }

    pub fn copy_of(folder: &Path) -> anyhow::Result<Self> {
        let source = folder.join(".");
        let module = Self(tempfile::tempdir_in(kogge_testkit::cache::root())?);
        run::checked(run::command("cp", &["-R"]).arg(source).arg(module.0.path()))?;
        run::checked(run::command("chmod", &["-R", "u+w"]).arg(module.0.path()))?;
        Ok(module)
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    pub fn go(&self, arguments: &[&str]) -> Command {
        let mut go = run::command("go", arguments);
        go.current_dir(self.0.path()).env("CGO_ENABLED", "0");
        go
    }

    pub fn build(&self, package: &str, flags: &str, program: &Path) -> anyhow::Result<()> {
        let flags = format!("-s -w {flags}");
        let arguments = ["build", "-mod=mod", "-ldflags", &flags, "-o", "built", package];
        run::checked(&mut self.go(&arguments))?;
        self.install(program)
    }

    /// Builds with this subcommand of Go and without optimisation, which takes much less time.
    pub fn build_quickly(
        &self,
        subcommand: &[&str],
        package: &str,
        program: &Path,
    ) -> anyhow::Result<()> {
        let flags = ["-gcflags=all=-N -l -dwarf=false", "-mod=mod", "-ldflags=-s -w", "-trimpath"];
        run::checked(self.go(subcommand).args(flags).args(["-o", "built", package]))?;
        self.install(program)
    }

    /// The program gets its name only when it is complete.
    fn install(&self, program: &Path) -> anyhow::Result<()> {
        fs::rename(self.0.path().join("built"), program)
            .with_context(|| format!("could not install {}", program.display()))
    }
}
