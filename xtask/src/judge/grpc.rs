//! `cargo xtask judge grpc`: the node provider `grpc` against a server on Google's gRPC library.

use std::process::ExitCode;

use anyhow::ensure;

use crate::{run, test};

pub fn run() -> anyhow::Result<ExitCode> {
    ensure!(run::exists("go", "version"), "Go is not installed: the gRPC server needs Go 1.26");
    let folder = tempfile::tempdir()?;
    let server = folder.path().join("server");
    // With the testbed's modules and flags, Go takes the libraries from its cache.
    let mut go = run::command("go", &["build", "-C", "tests/kube", "-trimpath", "-o"]);
    run::checked(go.arg(&server).arg("../grpc/main.go").env("CGO_ENABLED", "0"))?;
    let mut vet = run::command("go", &["vet", "-C", "tests/kube", "-trimpath", "../grpc/main.go"]);
    run::checked(vet.env("CGO_ENABLED", "0"))?;
    let mut tests = run::cargo(&["test", "--workspace", "--test", "grpc", "judge::"]);
    test::run_tests(tests.env("KOGGE_GRPC_SERVER", &server))?;
    Ok(ExitCode::SUCCESS)
}
