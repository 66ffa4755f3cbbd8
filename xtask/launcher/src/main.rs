//! The program behind `cargo xtask`. It builds `kogge` for the task `up` and `xtask` for all other
//! tasks, and runs that program.
//!
//! `cargo run` would build a program with only its own features, and the tests would then compile
//! tokio and all crates above it a second time. This program builds with the features of the whole
//! workspace. It has no dependencies, so it shares no crate with them.

use std::env;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    let is_up = env::args_os().nth(1).is_some_and(|task| task == "up");
    let program = if is_up { "kogge" } else { "xtask" };
    launch(program).unwrap_or_else(|error| {
        eprintln!("error: could not run {program}: {error}");
        ExitCode::FAILURE
    })
}

/// Returns only if the program does not start.
fn launch(program: &str) -> io::Result<ExitCode> {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut build = without_own_variables(Command::new(cargo));
    if !build.args(["build", "--workspace", "--bin", program]).status()?.success() {
        return Ok(ExitCode::FAILURE);
    }
    let built = env::current_exe()?.with_file_name(program);
    Err(without_own_variables(Command::new(built)).args(env::args_os().skip(1)).exec())
}

/// Removes the variables with which cargo describes this package. The build script of ring watches
/// them, so cargo would build ring and all its dependents again.
fn without_own_variables(mut command: Command) -> Command {
    for name in env::vars_os().filter_map(|(name, _)| name.into_string().ok()) {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command
}
