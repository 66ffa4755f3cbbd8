//! Pauses kogge's changes in the namespaces of a restore, and records the attempt on the Cluster.

use std::{collections::BTreeSet, time::Duration};

use kogge_api::fleet::{Cluster, paused_namespaces};
use kogge_backup::names::stamped;
use kogge_model::{command, well_known::PAUSED_NAMESPACES};
use serde::{Deserialize, Serialize};
use serde_json::json;
use uuid::Uuid;

use super::Job;
use crate::{
    clock,
    commands::{follow::await_end, maintenance::change_cluster},
};

/// The annotation of a Cluster with an [`Attempt`].
const ATTEMPT: &str = "kogge.dev/data-restore";

/// An agent that runs confirms within a second.
const AGENT_TIME: Duration = Duration::from_mins(1);

#[derive(Serialize, Deserialize)]
pub struct Attempt {
    pub backup: String,
    namespaces: BTreeSet<String>,
    /// The name of Velero's Restore, which may not exist yet.
    pub name: String,
}

impl Attempt {
    /// `None` also if a user has ended the pause. That Restore must not pass for a later one.
    pub fn of(cluster: &Cluster) -> Option<Self> {
        let attempt: Self =
            serde_json::from_str(cluster.metadata.annotations.get(ATTEMPT)?).ok()?;
        attempt.namespaces.is_subset(&paused_namespaces(&cluster.metadata)).then_some(attempt)
    }

    pub fn is_for(&self, job: &Job) -> bool {
        self.backup == job.backup.name() && self.namespaces == job.namespaces()
    }
}

/// Pauses the namespaces, unless an earlier run of the same command has done that.
pub async fn begin(job: &Job) -> anyhow::Result<Attempt> {
    if let Some(earlier) = Attempt::of(&job.stored_cluster().await?).filter(|it| it.is_for(job)) {
        return Ok(earlier);
    }
    let attempt = renew(job).await?;
    eprintln!("Paused kogge's changes in {} on {}.", job.named_namespaces(), job.name);
    Ok(attempt)
}

/// Makes the next run start a new Restore.
pub async fn renew(job: &Job) -> anyhow::Result<Attempt> {
    let name = format!("{}-{:.4}", stamped("kogge", clock::now()), Uuid::new_v4().to_string());
    let attempt =
        Attempt { backup: job.backup.name().to_owned(), namespaces: job.namespaces(), name };
    record(job, Some(&attempt)).await?;
    Ok(attempt)
}

pub async fn end(job: &Job) -> anyhow::Result<()> {
    record(job, None).await
}

/// The namespaces of another restore that has failed stay paused.
async fn record(job: &Job, attempt: Option<&Attempt>) -> anyhow::Result<()> {
    let own = job.namespaces();
    let text = attempt.map(serde_json::to_string).transpose()?;
    let patch = |cluster: Cluster| {
        let before = paused_namespaces(&cluster.metadata);
        let paused =
            Vec::from_iter(if attempt.is_some() { &before | &own } else { &before - &own });
        let paused = (!paused.is_empty()).then(|| paused.join(","));
        json!({"metadata": {"annotations": {PAUSED_NAMESPACES: paused, ATTEMPT: text}}})
    };
    change_cluster(&job.hub, &job.name, patch).await
}

pub async fn await_agent(job: &Job) -> anyhow::Result<()> {
    await_end(job.timeout().min(AGENT_TIME), async || {
        let confirmed = job.stored_cluster().await?.status.paused_namespaces;
        let lacks_one = job.namespaces().iter().any(|it| !confirmed.contains(it));
        Ok(lacks_one.then(|| {
            "the agent has not confirmed the pause; it must run, and be as new as the hub"
                .to_owned()
        }))
    })
    .await
}

/// The start of each error during the pause.
pub fn stays(job: &Job) -> String {
    format!(
        "kogge stays paused in {} on {} until this command succeeds (or: {})",
        job.named_namespaces(),
        job.name,
        command!("kubectl annotate cluster {} {}-", job.name, PAUSED_NAMESPACES)
    )
}
