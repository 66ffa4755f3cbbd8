//! `kogge backup`: takes, shows, tests and deletes backups.
//!
//! The hub takes the backups. These commands write Velero's kinds to it, and follow their status.
//! `verify` and `drill` read the files of a backup themselves.
//!
//! Reading order: `access` reaches the hub and the files. `request` has the flags that `create`
//! and `schedule` share. Each other module is one command.

pub(super) mod access;
mod create;
mod delete;
mod describe;
mod drill;
pub(super) mod filters;
pub(super) mod grant;
mod list;
mod location;
mod request;
mod schedule;
mod verify;
pub(super) mod volumes;

use std::io::Write;

use kogge_model::names;

pub(super) use self::request::cluster;
use crate::kubeconfig::Target;
pub(super) use crate::output::Output;

/// Back up the hub and its clusters, and test the backups
///
/// A backup has Kubernetes objects, and no data of volumes: `kogge backup volumes` adds that. Its
/// files are those of Velero. To restore one, use `kogge restore`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(create::Args),
    #[command(alias = "get")]
    List(list::Args),
    Describe(describe::Args),
    Delete(delete::Args),
    Schedule(schedule::Args),
    Volumes(volumes::Args),
    Location(location::Args),
    Grant(grant::Args),
    Verify(verify::Args),
    Drill(drill::Args),
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let target = &args.target;
    match &args.command {
        Command::Create(args) => create::run(args, target, out).await,
        Command::List(args) => list::run(args, target, out).await,
        Command::Describe(args) => describe::run(args, target, out).await,
        Command::Delete(args) => delete::run(args, target, out).await,
        Command::Schedule(args) => schedule::run(args, target, out).await,
        Command::Volumes(args) => volumes::run(args, target, out).await,
        Command::Location(args) => location::run(args, target, out).await,
        Command::Grant(args) => grant::run(args, target, out).await,
        Command::Verify(args) => verify::run(args, target, out).await,
        Command::Drill(args) => Box::pin(drill::run(args, target, out)).await,
    }
}

/// Parses the name of a backup, a schedule or a location.
pub(super) fn name(text: &str) -> Result<String, String> {
    names::dns_subdomain(text).map(|()| text.to_owned()).map_err(|_| {
        "it must have up to 253 lowercase letters, digits, '-' and '.', with a letter or a digit \
         at both ends"
            .to_owned()
    })
}
