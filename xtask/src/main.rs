//! `cargo xtask`: the chores of this repository that cargo does not cover.
//!
//! The package in `launcher` builds and starts this program.

mod bench;
mod ci;
mod cluster;
mod decide;
mod dist;
mod docs;
mod fuzz;
mod go;
mod judge;
mod kube;
mod run;
mod schemas;
mod soak;
mod test;
mod tidy;
mod tools;
mod upstream;
mod velero;

use std::process::ExitCode;

use clap::Parser;

#[derive(Parser)]
#[command(name = "cargo xtask", about = "Chores of this repository")]
enum Task {
    /// Run `kogge up` from the build that the tests use too
    Up,
    Test(test::Args),
    Ci(ci::Args),
    Tidy(tidy::Args),
    Docs(docs::Args),
    Kube(kube::Args),
    Cluster(cluster::Args),
    Judge(judge::Args),
    Velero(velero::Args),
    Tools(tools::Args),
    Bench(bench::Args),
    Dist(dist::Args),
    Schemas(schemas::Args),
    Upstream(upstream::Args),
    Decide(decide::Args),
    Soak(soak::Args),
    Fuzz(fuzz::Args),
}

fn main() -> ExitCode {
    let done = match Task::parse() {
        Task::Up => Err(anyhow::anyhow!("run this task as cargo xtask up")),
        Task::Test(args) => test::run(&args),
        Task::Ci(args) => ci::run(&args),
        Task::Tidy(args) => tidy::run(&args),
        Task::Docs(args) => docs::run(&args),
        Task::Kube(args) => kube::run(&args),
        Task::Cluster(args) => cluster::run(&args),
        Task::Judge(args) => judge::run(&args),
        Task::Velero(args) => velero::run(&args),
        Task::Tools(args) => tools::run(&args),
        Task::Bench(args) => bench::run(&args),
        Task::Dist(args) => dist::run(&args),
        Task::Schemas(args) => schemas::run(&args),
        Task::Upstream(args) => upstream::run(&args),
        Task::Decide(args) => decide::run(&args),
        Task::Soak(args) => soak::run(&args),
        Task::Fuzz(args) => fuzz::run(&args),
    };
    done.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}
