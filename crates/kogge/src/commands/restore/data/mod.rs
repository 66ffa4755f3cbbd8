//! Restores namespaces with the data of their volumes, through the Velero of a cluster.
//!
//! The order is the point: `pause` kogge's repair, `clear` the PVCs that it has created, let `velero`
//! restore, and end the pause for the `takeover`. The state is on the Cluster and in Velero's Restore, so
//! the same command goes on after an interruption. `job` has the request. All steps use the caller's rights.

mod clear;
mod job;
mod pause;
mod takeover;
mod velero;

use std::io::Write;

use anyhow::{Context as _, bail, ensure};
use kogge_model::{terminal::printable, text::count};
use serde_json::{Value, json};

pub use self::{
    job::{Flags, Job},
    pause::{Attempt, begin},
};
use crate::{commands::follow::interruptible, output::Output};

pub const INTERRUPTED: &str = "the command was interrupted; to go on, run it again";

/// Shows the data that a restore would bring back, and the objects that it would delete first.
pub async fn preview(job: &Job, output: Output, out: &mut dyn Write) -> anyhow::Result<()> {
    let obstacles = clear::find(job).await?;
    let mut lines = vec![format!(
        "Would restore the namespaces {}, and pause kogge's repair in them meanwhile.",
        job.named_namespaces()
    )];
    for claim in &job.claims {
        let data = if claim.has_data {
            "with its data"
        } else {
            "WITHOUT its data, which the backup lacks"
        };
        lines.push(format!("  PVC {claim}: {data}"));
    }
    if !obstacles.is_empty() {
        lines.push("With --replace-volumes, it would first delete these objects, and retain their volumes:".to_owned());
        lines.extend(obstacles.iter().map(|it| format!("  {}", it.key)));
    }
    let deleted: Vec<_> = obstacles.iter().map(|it| &it.key).collect();
    let text: String = lines.iter().map(|it| printable(it) + "\n").collect();
    output.write(&json!({"claims": job.claims, "deleted": deleted}), &text, out)
}

pub async fn run(job: &Job, output: Output, out: &mut dyn Write) -> anyhow::Result<()> {
    let attempt = interruptible(INTERRUPTED, prepare(job)).await?;
    let restored = interruptible(INTERRUPTED, restore(job, &attempt)).await;
    let (restore, mut rest) = restored.with_context(|| pause::stays(job))?;
    let waiting = takeover::waiting_instances(job).await?;
    pause::end(job).await?;
    let handed_over = takeover::run(job, &attempt.name, &waiting);
    if let Err(error) = interruptible("the command was interrupted", handed_over).await {
        rest.push(format!("kogge has not taken all objects over yet, and keeps trying: {error:#}"));
    }
    let filled = count(job.claims.iter().filter(|it| it.has_data).count(), "PVC");
    let text = format!(
        "The data of {filled} is back on {}, and kogge repairs {} again.\n",
        job.name,
        job.named_namespaces()
    );
    output.write(&json!({"restore": restore, "claims": job.claims, "errors": rest}), &text, out)?;
    ensure!(rest.is_empty(), "that data needs no second restore, but:\n  {}", rest.join("\n  "));
    Ok(())
}

/// Makes all checks that need no change, and then pauses the namespaces.
async fn prepare(job: &Job) -> anyhow::Result<Attempt> {
    job.check_rights().await?;
    if let Some(earlier) = Attempt::of(&job.stored_cluster().await?)
        && let Some(restore) = velero::find(job, &earlier.name).await?
    {
        if earlier.is_for(job) {
            eprintln!("Following restore {}.", earlier.name);
            return Ok(earlier);
        }
        ensure!(
            velero::is_finished(&restore),
            "a restore of {} still runs on {}; wait for its end",
            earlier.backup,
            job.name
        );
    }
    clear::check_consent(job, &clear::find(job).await?)?;
    velero::await_backup(job).await?;
    takeover::await_add_ons(job).await?;
    begin(job).await
}

/// Returns Velero's Restore, and the faults that concern no restored data.
async fn restore(job: &Job, attempt: &Attempt) -> anyhow::Result<(Value, Vec<String>)> {
    let name = &attempt.name;
    if velero::find(job, name).await?.is_none() {
        pause::await_agent(job).await?;
        clear::run(job).await?;
    }
    let restore = velero::restore_data(job, name).await?;
    let mut rest = Vec::from_iter(velero::failure(job, &restore));
    let faults = velero::faults(job, name).await?;
    let is_incomplete = faults.iter().any(|(claim, _)| claim.has_data);
    let named = faults.iter().filter(|(claim, _)| claim.has_data || !job.accepts_lack);
    rest.extend(named.map(|(claim, why)| format!("PVC {claim} lacks its data: {why}")));
    if is_incomplete {
        pause::renew(job).await?;
        bail!("the data is not back:\n  {}", rest.join("\n  "));
    }
    rest.extend(velero::failure(job, &velero::restore_cron_jobs(job, name).await?));
    velero::remove_location(job).await?;
    Ok((restore, rest))
}
