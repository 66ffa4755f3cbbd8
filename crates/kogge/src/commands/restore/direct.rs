//! A restore or a dry run in this process.
//!
//! It keeps no checkpoint, since the target may have changed before the next run. That run finds
//! the restored objects unchanged, and creates the others.

use std::{
    io::Write,
    sync::{Arc, Mutex},
};

use anyhow::ensure;
use futures::{FutureExt as _, future};
use kogge_backup::{Mode, Restore};
use kogge_bucket::{Limits, Stored};
use kogge_model::text::count;
use kogge_transfer::{Checkpoint, Contents, Restoring};

use super::{Args, Destination};
use crate::{
    clock,
    commands::follow::{ProgressLine, interruptible},
};

pub async fn run(
    stored: &Stored,
    restore: Restore,
    destination: Destination,
    args: &Args,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let contents = Contents::open(stored, &Limits::default()).await?;
    let mut options = Restoring::new(restore, clock::now);
    options.target = Some(destination.target);
    let client = &destination.client;
    let (report, mode) = if args.dry_run {
        (kogge_transfer::dry_run(client, &contents, &options).await?, Mode::DryRun)
    } else {
        let options = with_progress(options);
        let restored = async { Ok(kogge_transfer::restore(client, &contents, &options).await?) };
        let interrupted = "the restore is incomplete; to finish it, run the same command again";
        (interruptible(interrupted, restored).await?.report, Mode::Restore)
    };
    args.output.write(&report, &report.text(mode), out)?;
    let subject = if args.dry_run { "dry run" } else { "restore" };
    ensure!(report.errors() == 0, "the {subject} had {}", count(report.errors(), "error"));
    Ok(())
}

fn with_progress(mut options: Restoring) -> Restoring {
    let line = Mutex::new(ProgressLine::start());
    options.save = Arc::new(move |checkpoint: Checkpoint| {
        let progress = checkpoint.progress();
        if let Ok(mut line) = line.lock() {
            line.show(&format!("{} of {}", progress.done, count(progress.total, "object")));
        }
        future::ok(()).boxed()
    });
    options
}
