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

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
};

use anyhow::{Context as _, bail, ensure};
use kogge_model::{ObjectKey, object::items, terminal::printable, text::count};
use serde_json::{Value, json};

pub use self::{
    job::{Flags, Job},
    pause::{attempts, begin, remaining},
    velero::missing_part,
};
use crate::{commands::follow::interruptible, output::Output};

const INTERRUPTED: &str = "the command was interrupted; to go on, run it again";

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
    output.write(&json!({"claims": job.claims, "deleted": deleted}), &text, out)?;
    job.check_gaps(Vec::new()).await
}

pub async fn run(job: &Job, output: Output, out: &mut dyn Write) -> anyhow::Result<()> {
    let parts = interruptible(INTERRUPTED, prepare(job)).await?;
    let mut restores = Vec::new();
    let mut rest = Vec::new();
    for (name, part) in &parts {
        let restored = interruptible(INTERRUPTED, restore(part, name)).await;
        for restore in restored.with_context(|| pause::stays(job))? {
            match velero::failure(job, &restore) {
                Some(failure) if was_repeated(job, part, &restore) => {
                    eprintln!("warning: in the earlier attempt, {failure}");
                    let again =
                        interruptible(INTERRUPTED, velero::restore_objects(part, name)).await;
                    let again = again.with_context(|| pause::stays(job))?;
                    rest.extend(velero::failure(job, &again));
                    restores.push(again);
                }
                failure => rest.extend(failure),
            }
            restores.push(restore);
        }
    }
    let placed = interruptible(INTERRUPTED, clean_up(job, &parts, &mut rest)).await;
    let placed = placed.with_context(|| pause::stays(job))?;
    let waiting = takeover::waiting_instances(job).await?;
    let still_paused = pause::end(job, |name| parts.contains_key(name)).await?;
    if let Err(error) =
        interruptible("the command was interrupted", takeover::run(job, &placed, &waiting)).await
    {
        rest.push(format!("kogge has not taken all objects over yet, and keeps trying: {error:#}"));
    }
    let filled = count(job.claims.iter().filter(|it| it.has_data).count(), "PVC");
    let resumed: BTreeSet<String> = job.namespaces().difference(&still_paused).cloned().collect();
    let text = summary(&filled, &job.name, &job.only(&resumed).named_namespaces());
    output.write(
        &json!({"restores": restores, "claims": job.claims, "errors": rest}),
        &text,
        out,
    )?;
    ensure!(rest.is_empty(), "that data needs no second restore, but:\n  {}", rest.join("\n  "));
    Ok(())
}

/// The last line of a restore. `resumed` names the namespaces whose pause has ended, if any.
fn summary(filled: &str, cluster: &str, resumed: &str) -> String {
    if resumed.is_empty() {
        format!("The data of {filled} is back on {cluster}.\n")
    } else {
        format!("The data of {filled} is back on {cluster}, and kogge repairs {resumed} again.\n")
    }
}

/// Whether a Restore also had a namespace that a later one has restored again.
fn was_repeated(job: &Job, part: &Job, restore: &Value) -> bool {
    let had = items(restore, "/spec/includedNamespaces");
    job.namespaces().difference(&part.namespaces()).any(|it| had.contains(&json!(it)))
}

/// The last steps of the pause, so that a second run repeats them. Returns the restored templates that stay.
async fn clean_up(
    job: &Job,
    parts: &BTreeMap<String, Job>,
    errors: &mut Vec<String>,
) -> anyhow::Result<Vec<ObjectKey>> {
    let placed = takeover::sort_copies(job, errors).await?;
    let own = job.namespaces();
    let all = attempts(&job.stored_cluster().await?);
    for (namespace, attempt) in all.iter().filter(|(namespace, _)| own.contains(*namespace)) {
        ensure!(parts.contains_key(&attempt.name), "another restore has begun in {namespace}");
    }
    // Another restore may read from the same location.
    if all.keys().all(|it| own.contains(it)) {
        velero::remove_location(job).await?;
    }
    Ok(placed)
}

/// Makes all checks that need no change, and then pauses the namespaces. Returns the name of each Restore
/// with its part of the job. A namespace that an earlier run has restored keeps its Restore.
async fn prepare(job: &Job) -> anyhow::Result<BTreeMap<String, Job>> {
    job.check_rights().await?;
    let mut earlier = attempts(&job.stored_cluster().await?);
    let mut open = job.namespaces();
    earlier.retain(|namespace, _| open.contains(namespace));
    let mut started = BTreeMap::<String, BTreeSet<String>>::new();
    for (namespace, attempt) in earlier {
        match velero::find(job, &attempt.name).await? {
            Some(restore)
                if attempt.backup == job.backup.name() && velero::suffices(job, &restore) =>
            {
                eprintln!("Following restore {} for {namespace}.", attempt.name);
                open.remove(&namespace);
                started.entry(attempt.name).or_default().insert(namespace);
            }
            Some(other) => ensure!(
                velero::is_finished(&other),
                "a restore of {} still runs in {namespace}; wait for its end",
                attempt.backup
            ),
            None => {}
        }
    }
    let mut parts: BTreeMap<_, _> =
        started.into_iter().map(|(name, namespaces)| (name, job.only(&namespaces))).collect();
    if !open.is_empty() {
        let part = job.only(&open);
        part.check_gaps(Vec::new()).await?;
        clear::check_consent(&part, &clear::find(&part).await?)?;
        velero::await_backup(&part).await?;
        takeover::await_add_ons(&part).await;
        parts.insert(begin(&part).await?, part);
        eprintln!("kogge's changes are paused in {} on {}.", job.named_namespaces(), job.name);
    }
    Ok(parts)
}

/// Returns Velero's Restores. Fails unless each PVC has its data.
async fn restore(job: &Job, name: &str) -> anyhow::Result<[Value; 2]> {
    // The end of an earlier run, or of another restore, may have removed a borrowed location.
    velero::await_backup(job).await?;
    if velero::find(job, name).await?.is_none() {
        pause::await_agent(job).await?;
        clear::run(job).await?;
    }
    let restore = velero::restore_data(job, name).await?;
    let faults = velero::faults(job, name).await?;
    if !faults.is_empty() {
        let failed = job.only(&faults.iter().map(|(claim, _)| claim.namespace.clone()).collect());
        begin(&failed).await?;
        let lines = faults.iter().map(|(claim, why)| format!("PVC {claim} lacks its data: {why}"));
        let lines: Vec<String> = lines.chain(velero::failure(job, &restore)).collect();
        bail!(
            "the data is not back:\n  {}\nto try again, run the command with --replace-volumes",
            lines.join("\n  ")
        );
    }
    Ok([restore, velero::restore_cron_jobs(job, name).await?])
}

#[cfg(test)]
mod tests {
    use super::summary;

    #[test]
    fn repair_is_announced_only_if_a_pause_has_ended() {
        assert_eq!(summary("1 PVC", "eu", ""), "The data of 1 PVC is back on eu.\n");
        assert_eq!(
            summary("1 PVC", "eu", "shop"),
            "The data of 1 PVC is back on eu, and kogge repairs shop again.\n"
        );
    }
}
