//! The processors that packages are built for, and the build of the binary for each.

use std::{
    env::consts,
    path::{Path, PathBuf},
    process::Stdio,
};

use anyhow::{Context as _, bail};
use clap::ValueEnum as _;
use serde_json::Value;

use crate::run;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Platform {
    Amd64,
    Arm64,
}

impl Platform {
    pub fn host() -> anyhow::Result<Self> {
        match (consts::OS, consts::ARCH) {
            ("linux", "x86_64") => Ok(Self::Amd64),
            ("linux", "aarch64") => Ok(Self::Arm64),
            (os, arch) => bail!("packages are built on Linux for x86-64 or arm64, not {os} {arch}"),
        }
    }

    /// Returns `named`, or without names all that can be built. A missing tool fails a named
    /// platform, and skips any other.
    pub fn select(named: &[Self]) -> anyhow::Result<Vec<Self>> {
        let mut selected = Vec::new();
        for &platform in Self::value_variants() {
            let is_named = named.contains(&platform);
            if !is_named && !named.is_empty() {
                continue;
            }
            let name = platform.name();
            match platform.missing_tool()? {
                None => selected.push(platform),
                Some(install) if is_named => bail!("could not build for {name}; run: {install}"),
                Some(install) => eprintln!("{name} is skipped. To build it, run: {install}"),
            }
        }
        Ok(selected)
    }

    /// The name in Debian and in container images.
    pub fn name(self) -> &'static str {
        match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        }
    }

    /// The name in Rust and GCC.
    fn processor(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64",
            Self::Arm64 => "aarch64",
        }
    }

    pub fn target(self) -> String {
        format!("{}-unknown-linux-gnu", self.processor())
    }

    /// The name of a program of GCC or binutils, such as `strip`, that works for this platform.
    pub fn tool(self, program: &str) -> String {
        if self.is_host() {
            return program.to_owned();
        }
        format!("{}-linux-gnu-{program}", self.processor())
    }

    fn is_host(self) -> bool {
        self.processor() == consts::ARCH
    }

    /// Returns the command that installs a missing part of the toolchain.
    fn missing_tool(self) -> anyhow::Result<Option<String>> {
        if self.is_host() {
            return Ok(None);
        }
        let target = self.target();
        let print = ["--print", "target-libdir", "--target", &target];
        if !Path::new(run::output(&mut run::command("rustc", &print))?.trim()).is_dir() {
            return Ok(Some(format!("rustup target add {target}")));
        }
        let install = format!("apt install crossbuild-essential-{}", self.name());
        Ok((!run::exists(&self.tool("gcc"), "--version")).then_some(install))
    }

    /// Builds `kogge` and returns its path.
    pub fn build(self, profile: &str) -> anyhow::Result<PathBuf> {
        eprintln!("+ build kogge for {} with the profile {profile}", self.name());
        // With the features of the whole workspace, this is the binary that the benches measure.
        let mut cargo = run::cargo(&["build", "--locked", "--workspace", "--bin", "kogge"]);
        cargo.args(["--profile", profile, "--message-format", "json-render-diagnostics"]);
        if !self.is_host() {
            let target = self.target();
            let linker = format!("target.{target}.linker = {:?}", self.tool("gcc"));
            cargo.args(["--target", &target, "--config", &linker]);
        }
        let messages = run::output(cargo.stderr(Stdio::inherit()))?;
        let messages = messages.lines().filter_map(|it| serde_json::from_str::<Value>(it).ok());
        let mut binaries = messages.filter_map(|it| it["executable"].as_str().map(PathBuf::from));
        binaries.next_back().context("cargo reported no binary")
    }
}
