//! `kogge backup drill`: restores a backup into a simulation, and compares the result with it.
//!
//! `simulation` starts the target in this process, `workloads` waits for its pods, and `report`
//! grades and prints the result.

mod report;
mod simulation;
mod workloads;

use std::{io::Write, time::Duration};

use kogge_backup::{Backup, Restore, RestoreSpec, names::DRILLED};
use kogge_bucket::Limits;
use kogge_model::duration::parse_flag;
use kogge_transfer::{Contents, Restoring};
use tokio::time::Instant;

use self::{
    report::{Drilled, LIMITS},
    simulation::Simulation,
};
use super::{
    Output,
    access::{Catalog, FromArgs, KeyArgs},
    verify::{self, Grade},
};
use crate::{clock, commands::follow::ProgressLine, kubeconfig::Target};

/// Restore a backup into a simulated cluster, and compare each object with the backup
///
/// The simulation runs in this process and reaches no cluster. A backup of the hub goes into a hub
/// in memory. The parts of a fleet backup are drilled too. The exit status is 1 if a backup is
/// damaged, or an object is refused or differs. It is 4 if the simulation lacks a kind.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the backup
    #[arg(value_parser = super::name)]
    name: String,
    /// Resources to leave out, as the report names them
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    exclude_resources: Vec<String>,
    /// Time to wait for the next workload to become ready
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_flag)]
    ready_timeout: Duration,
    #[command(flatten)]
    key: KeyArgs,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    from: FromArgs,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    args.key.keys()?;
    let catalog = args.from.catalog(target).await?;
    let mut all = Vec::new();
    for backup in catalog.with_parts(&args.name).await? {
        let mut progress = ProgressLine::start();
        progress.show(&format!("Drilling {}", backup.name()));
        let drilled = drill(&catalog, &backup, args).await;
        let drilled = drilled.unwrap_or_else(|error| Drilled::stopped(backup.name(), &error));
        progress.erase();
        drilled.result.record(&catalog, &backup, DRILLED).await;
        if !args.output.is_data() {
            writeln!(out, "{}", drilled.text())?;
        }
        all.push(drilled);
    }
    let limits = if all.iter().any(|it| it.compared.is_some()) { LIMITS } else { "" };
    args.output.write(&all, limits, out)?;
    verify::judge(&all.iter().map(|it| it.result).collect::<Vec<_>>())
}

async fn drill(catalog: &Catalog, backup: &Backup, args: &Args) -> anyhow::Result<Drilled> {
    let stored = catalog.open(backup, catalog.keys(backup, &args.key).await?).await?;
    // A restore reads only the tarball, but a drill must not pass with any damaged file.
    let problems = stored.verify(&Limits::default()).await?.problems;
    if !problems.is_empty() {
        return Ok(Drilled { result: Grade::Failed, problems, ..Drilled::new(backup.name()) });
    }
    let start = Instant::now();
    let contents = Contents::open(&stored, &Limits::default()).await?;
    let mut simulation = Simulation::start(backup, &contents.objects).await?;
    let mut not_assessable = simulation.lacking(&contents.objects).await?;
    not_assessable.retain(|it, _| !args.exclude_resources.contains(it));
    let left_out = not_assessable.keys().chain(&args.exclude_resources).cloned().collect();
    let client = simulation.client();
    let options = options(backup, &simulation, left_out);
    let restore = Box::pin(kogge_transfer::restore(&client, &contents, &options));
    let restored = simulation.run(restore).await?.report;
    let seconds = start.elapsed().as_secs_f64();
    let compared = kogge_transfer::compare(&client, &contents, &options).await?;
    let workloads = match simulation {
        Simulation::Cluster(_) => Some(workloads::wait(&client, args.ready_timeout).await?),
        Simulation::Hub(_) => None,
    };
    let drilled = Drilled {
        seconds,
        not_assessable,
        excluded: args.exclude_resources.clone(),
        workloads,
        problems: verify::gaps(backup).map(|it| format!("not drilled: {it}")).into_iter().collect(),
        ..Drilled::new(backup.name())
    };
    Ok(drilled.graded(&restored, &compared))
}

fn options(backup: &Backup, simulation: &Simulation, left_out: Vec<String>) -> Restoring {
    let spec = RestoreSpec {
        backup_name: backup.name().to_owned(),
        excluded_resources: left_out,
        // Like any cluster, the simulation has objects of its own.
        existing_resource_policy: "update".to_owned(),
        restore_pvs: Some(false),
        ..RestoreSpec::default()
    };
    let mut options = Restoring::new(Restore::new("drill", spec), clock::now);
    options.is_drill = true;
    options.target = Some(simulation.target());
    options
}
