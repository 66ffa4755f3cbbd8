//! Pauses kogge's changes in the namespaces of a restore, and records the attempt on the Cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kogge_api::fleet::{Cluster, paused_namespaces};
use kogge_backup::names::stamped;
use kogge_model::{command, well_known::PAUSED_NAMESPACES};
use kogge_sync::gate::Wait;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Job, job::with_random_suffix};
use crate::{
    clock,
    commands::{follow::await_end, maintenance::change_cluster},
};

/// The annotation of a Cluster with an [`Attempt`] for each namespace.
const ATTEMPTS: &str = "kogge.dev/data-restore";

/// An agent that runs confirms within a second.
const AGENT_TIME: Duration = Duration::from_mins(1);

#[derive(Clone, Serialize, Deserialize)]
pub struct Attempt {
    pub backup: String,
    /// The name of Velero's Restore, which may not exist yet.
    pub name: String,
    /// See [`Job::successor`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<String>,
}

/// The attempts by namespace. One whose pause a user has ended must not pass for a later restore.
pub fn attempts(cluster: &Cluster) -> BTreeMap<String, Attempt> {
    let stored =
        cluster.metadata.annotations.get(ATTEMPTS).and_then(|it| serde_json::from_str(it).ok());
    let mut all: BTreeMap<String, Attempt> = stored.unwrap_or_default();
    let paused = paused_namespaces(&cluster.metadata);
    all.retain(|namespace, _| paused.contains(namespace));
    all
}

/// Pauses the namespaces for a new Restore, and returns its name.
pub async fn begin(job: &Job) -> anyhow::Result<String> {
    let name = with_random_suffix(&stamped("kogge", clock::now()));
    let attempt = Attempt {
        backup: job.backup.name().to_owned(),
        name: name.clone(),
        successor: job.successor.clone(),
    };
    record(job, |_| Some(attempt.clone())).await?;
    Ok(name)
}

/// Ends the pause, except where another command has begun a Restore meanwhile. Returns the
/// namespaces of the job that stay paused.
pub async fn end(job: &Job, is_own: impl Fn(&str) -> bool) -> anyhow::Result<BTreeSet<String>> {
    record(job, |stored| stored.filter(|it| !is_own(&it.name))).await
}

/// Changes the attempt in each namespace of the job. The namespaces of other restores stay as they are.
/// Returns the namespaces of the job that are paused afterwards.
async fn record(
    job: &Job,
    change: impl Fn(Option<Attempt>) -> Option<Attempt>,
) -> anyhow::Result<BTreeSet<String>> {
    let mut still_paused = BTreeSet::new();
    let patch = |cluster: Cluster| {
        let mut paused = paused_namespaces(&cluster.metadata);
        let mut all = attempts(&cluster);
        for namespace in job.namespaces() {
            if let Some(attempt) = change(all.remove(&namespace)) {
                paused.insert(namespace.clone());
                all.insert(namespace, attempt);
            } else {
                paused.remove(&namespace);
            }
        }
        still_paused = job.namespaces().into_iter().filter(|it| paused.contains(it)).collect();
        let paused = (!paused.is_empty()).then(|| Vec::from_iter(paused).join(","));
        let all = (!all.is_empty()).then(|| json!(all).to_string());
        json!({"metadata": {"annotations": {PAUSED_NAMESPACES: paused, ATTEMPTS: all}}})
    };
    change_cluster(&job.hub, &job.name, patch).await?;
    Ok(still_paused)
}

/// The message about a namespace that is still paused after a restore.
pub async fn remaining(job: &Job) -> anyhow::Result<Option<String>> {
    let paused = paused_namespaces(&job.stored_cluster().await?.metadata);
    let wait = |namespace: &String| Wait::Restore {
        cluster: job.name.clone(),
        namespace: namespace.clone(),
    };
    Ok(paused.first().map(|first| wait(first).message().text))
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
