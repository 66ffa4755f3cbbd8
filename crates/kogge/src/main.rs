//! The `kogge` binary: parses the command line and runs one command.

/// Replaces the macro of the standard library in all modules below, since messages quote users'
/// text.
macro_rules! eprint {
    ($($argument:tt)*) => {
        std::eprint!("{}", kogge_model::terminal::filtered(&format!($($argument)*)))
    };
}

macro_rules! eprintln {
    ($($argument:tt)*) => {
        std::eprintln!("{}", kogge_model::terminal::filtered(&format!($($argument)*)))
    };
}

mod cli;
mod clock;
mod closed_addresses;
mod commands;
mod console;
mod data_dir;
mod examples;
mod flags;
mod gossip_port;
mod hub_identity;
mod kinds;
mod kubeconfig;
mod logs;
mod memory;
mod metrics_port;
mod output;
mod plain_http;
mod plugin;
mod progress;
mod replica;
mod selection;
mod serving;
mod source;
mod stop;
mod tenancy;
mod text;
mod trial;
mod webhooks;

use std::{io, process::ExitCode};

use kogge_model::terminal::Filter;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::commands::{check::Failed, plan::HasChanges};

fn main() -> ExitCode {
    if let Some(code) = kogge_git::try_system_calls() {
        return code;
    }
    kogge_identity::jwt::use_clock(clock::now);
    let cli = cli::Cli::of(cli::with_target_last(plugin::arguments().into_iter().collect()));
    if cli.saves_memory()
        && let Err(error) = memory::return_freed_memory()
    {
        return failed(&anyhow::Error::new(error).context("could not start"));
    }
    cli.log();
    raise_open_file_limit();
    select_tls_provider();
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    if cli.is_agent() {
        // An agent has little to do, and each thread costs memory.
        runtime.worker_threads(1);
    }
    let runtime = match runtime.enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&error.into()),
    };
    let done = runtime.block_on(cli.run(&mut Filter(io::stdout())));
    let code = match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => match error.downcast_ref::<Failed>() {
            Some(verdict) => (*verdict as u8).into(),
            None if error.is::<HasChanges>() => HasChanges::CODE.into(),
            None if !cli.serves() && is_closed_pipe(&error) => ExitCode::SUCCESS,
            None => {
                let error = format!("{error:#}");
                let advice = runtime.block_on(kubeconfig::advice::after(&error));
                failed(&anyhow::Error::msg(
                    [error].into_iter().chain(advice).collect::<Vec<_>>().join("\n"),
                ))
            }
        },
    };
    // Does not wait for blocking tasks, such as a Git fetch: they are safe to interrupt.
    runtime.shutdown_background();
    code
}

/// rustls panics if its features name two providers and none is selected. A build without
/// `Cargo.lock`, such as that of `cargo install`, can get a dependency that turns on a second one.
fn select_tls_provider() {
    // An error means that a provider is selected already.
    let _ = tokio_rustls::rustls::crypto::ring::default_provider().install_default();
}

/// Raises the soft limit to the hard one, as Go programs do. Each forwarded watch needs a socket,
/// and the usual soft limit is 1,024.
fn raise_open_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }) {
        tracing::debug!(%error, "could not raise the limit of open files");
    }
}

/// Returns whether the reader of the output closed it early, as `head` does.
fn is_closed_pipe(error: &anyhow::Error) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|it| it.kind() == io::ErrorKind::BrokenPipe)
}

fn failed(error: &anyhow::Error) -> ExitCode {
    logs::fatal(&format!("{error:#}"));
    ExitCode::FAILURE
}
