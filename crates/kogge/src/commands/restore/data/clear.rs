//! Removes the PVCs that Velero is to restore, with their pods and workloads. No volume is deleted.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{bail, ensure};
use kogge_backup::data::{Obstacle, obstacles};
use kogge_client::DeleteOptions;
use kogge_model::{ObjectKey, Resource, command, object, text::list};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{Job, job::apps};
use crate::commands::follow::await_end;

/// The time in which an operator would create an object again.
const REACTION: Duration = Duration::from_secs(2);
/// A deleted workload may create a last pod, so one return proves nothing.
const MOST_ROUNDS: usize = 3;
const MOST_NAMED: usize = 10;

async fn live(job: &Job) -> anyhow::Result<Vec<Value>> {
    let workloads = ["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"].map(apps);
    job.list(&[&workloads[..], &[Resource::pods(), Resource::claims()]].concat(), "").await
}

/// Fails for an object that would be lost.
pub async fn find(job: &Job) -> anyhow::Result<Vec<Obstacle>> {
    let all = obstacles(&job.claims, &live(job).await?);
    if let Some(lost) =
        all.iter().find(|it| !it.comes_back && !it.is_claim() && !job.is_saved(&it.key))
    {
        bail!(
            "{} uses a PVC of the restore, and neither the backup nor the hub has it; save it and delete it first",
            lost.key
        );
    }
    Ok(all)
}

pub fn check_consent(job: &Job, all: &[Obstacle]) -> anyhow::Result<()> {
    ensure!(
        all.is_empty() || job.flags.replace_volumes,
        "Velero fills only PVCs and pods that it creates, but {} has {}; to replace them, add \
         --replace-volumes, which retains the present volumes",
        job.name,
        list(all.iter().rev().map(|it| it.key.to_string()), MOST_NAMED)
    );
    Ok(())
}

pub async fn run(job: &Job) -> anyhow::Result<()> {
    let mut all = find(job).await?;
    check_consent(job, &all)?;
    // The PVCs stay until it is clear that nothing starts their pods again.
    for removes_claims in [false, true] {
        for round in 0.. {
            let is_due = |it: &&Obstacle| removes_claims || !it.is_claim();
            let Some(first) = all.iter().find(is_due) else { break };
            ensure!(
                round < MOST_ROUNDS,
                "{} returns after each deletion; stop the program that creates it{}",
                first.key,
                first.owner.as_ref().map(|it| format!(" for {it}")).unwrap_or_default()
            );
            // A pod may own its PVC, so this comes before any deletion.
            retain_volumes(job, &all).await?;
            remove(job, &all.iter().filter(is_due).collect::<Vec<_>>()).await?;
            sleep(REACTION).await;
            all = obstacles(&job.claims, &live(job).await?);
        }
    }
    Ok(())
}

async fn retain_volumes(job: &Job, all: &[Obstacle]) -> anyhow::Result<()> {
    let retain = json!({"spec": {"persistentVolumeReclaimPolicy": "Retain"}});
    for volume in all.iter().filter_map(|it| it.volume.as_ref()) {
        match job.cluster.merge(&Resource::volumes(), "", volume, None, &retain).await {
            Err(error) if !error.is_not_found() => return Err(error.into()),
            _ => {}
        }
    }
    Ok(())
}

async fn remove(job: &Job, all: &[&Obstacle]) -> anyhow::Result<()> {
    for it in all {
        delete(job, &it.key, it.propagation()).await?;
        let volume = it.volume.as_ref().map(|name| {
            format!(
                " Its volume stays until you run: {}",
                command!("kubectl --context {} delete pv {}", job.name, name)
            )
        });
        eprintln!("Deleted {}.{}", it.key, volume.unwrap_or_default());
    }
    let keys: BTreeSet<&ObjectKey> = all.iter().map(|it| &it.key).collect();
    await_end(job.timeout(), async || {
        let ending = live(job).await?.into_iter().filter(object::is_deleting);
        Ok(ending
            .map(|it| ObjectKey::of(&it))
            .find(|it| keys.contains(it))
            .map(|it| format!("{it} is still terminating")))
    })
    .await
}

pub async fn delete(job: &Job, key: &ObjectKey, propagation: &'static str) -> anyhow::Result<()> {
    let resource = job.cluster.resource_of_kind(&key.group, &key.kind).await?;
    let options = DeleteOptions { propagation: Some(propagation), ..DeleteOptions::default() };
    match job.cluster.delete(&resource, &key.namespace, &key.name, &options).await {
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(()),
    }
}
