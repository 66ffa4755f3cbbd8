//! Builds the binaries of the tests, and lists the tests in them.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};
use kogge_model::object::text;
use serde_json::Value;

use crate::run;

/// The binaries to build.
pub enum Targets {
    All,
    /// The unit tests of one crate, by its name without `kogge-`.
    Unit(String),
    Integration(Vec<String>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Test {
    /// The name of an integration binary, or `unit/CRATE`.
    pub binary: String,
    pub name: String,
    pub program: PathBuf,
    /// The folder of the package, in which cargo would run the test.
    pub folder: PathBuf,
}

impl Test {
    /// A test that is not built.
    pub fn named(binary: &str, name: &str) -> Self {
        Self { binary: binary.to_owned(), name: name.to_owned(), ..Self::default() }
    }

    /// The command that runs this test.
    pub fn command(&self) -> String {
        match self.binary.strip_prefix("unit/") {
            Some(package) => format!("cargo xtask test --unit {package} {}", self.name),
            None => format!("cargo xtask test --test {} {}", self.binary, self.name),
        }
    }
}

impl fmt::Display for Test {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.binary, self.name)
    }
}

pub fn build_and_list(targets: &Targets) -> anyhow::Result<Vec<Test>> {
    let mut cargo = run::cargo(&["test", "--no-run", "--message-format=json-render-diagnostics"]);
    select(&mut cargo, targets);
    let output = cargo.stderr(Stdio::inherit()).output().context("could not run cargo")?;
    ensure!(output.status.success(), "could not build the tests");
    let mut tests = Vec::new();
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        let message: Value = serde_json::from_str(line).unwrap_or_default();
        if message["reason"] == "compiler-artifact" && message["profile"]["test"] == true {
            tests.extend(list(&message)?);
        }
    }
    tests.sort_by(|a, b| (&a.binary, &a.name).cmp(&(&b.binary, &b.name)));
    Ok(tests)
}

fn select(cargo: &mut Command, targets: &Targets) {
    match targets {
        Targets::All => cargo.args(["--workspace", "--tests"]),
        Targets::Integration(names) => {
            cargo.arg("--workspace").args(names.iter().map(|it| format!("--test={it}")))
        }
        Targets::Unit(name) if name == "kogge" || name == "xtask" => {
            cargo.args(["--workspace", "--bin", name])
        }
        // The package `kogge` has no library. Its dependencies have the features of the workspace.
        Targets::Unit(name) => {
            cargo.args(["--package", "kogge", "--lib", "--package", &format!("kogge-{name}")])
        }
    };
}

/// Lists the tests of a binary that cargo has reported.
fn list(artifact: &Value) -> anyhow::Result<Vec<Test>> {
    let target = text(artifact, "/target/name");
    let binary = if artifact["target"]["kind"][0] == "test" {
        target.to_owned()
    } else {
        format!("unit/{}", target.trim_start_matches("kogge_").replace('_', "-"))
    };
    let program = PathBuf::from(text(artifact, "/executable"));
    let folder = Path::new(text(artifact, "/manifest_path")).parent().context("no manifest")?;
    let mut command = Command::new(&program);
    command.args(["--list", "--format=terse"]);
    let listed = run::output(&mut command)?;
    let test = |name: &str| Test {
        binary: binary.clone(),
        name: name.to_owned(),
        program: program.clone(),
        folder: folder.to_owned(),
    };
    Ok(listed.lines().filter_map(|it| it.strip_suffix(": test")).map(test).collect())
}
