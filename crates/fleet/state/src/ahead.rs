//! The mark of a cluster that is ahead of a restored hub.
//!
//! A backup has the revisions that stages ran at its time. A cluster that has got a newer one since
//! would be rolled back, and the hub cannot render the lost revision. So the cluster gets nothing, as
//! during the recovery, until its rollouts reach it again. The mark is an annotation of the Cluster.

use std::collections::BTreeMap;

use kogge_api::{Message, ObjectMeta, kind::CLUSTER};
use kogge_client::Error;
use kogge_model::{ObjectKey, command, text::list};
use kogge_sync::gate;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{context::Context, kinds::stored_cluster};

const ANNOTATION: &str = kogge_api::hub_annotations::AHEAD_OF_HUB;

const MOST_NAMED: usize = 5;

/// Later releases must be able to read this form.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Ahead {
    pub revisions: Vec<OutdatedRevision>,
    /// The cluster also waits for the end of its freeze, or for its next window.
    pub until_open: bool,
}

/// The last revision of a restored rollout that is older than the hub's objects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutdatedRevision {
    pub rollout: ObjectKey,
    pub number: u32,
}

/// By cluster.
pub type Marks = BTreeMap<String, Ahead>;

impl Ahead {
    /// An unreadable mark is empty, and only a user ends it.
    pub fn of(cluster: &ObjectMeta) -> Option<Self> {
        Some(serde_json::from_str(cluster.annotations.get(ANNOTATION)?).unwrap_or_default())
    }

    pub fn stored(hub: &Context, cluster: &str) -> Option<Self> {
        Self::of(&stored_cluster(&hub.cache, cluster)?.metadata)
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn waits_for(&self, rollout: &ObjectKey) -> bool {
        self.revisions.iter().any(|it| it.rollout == *rollout)
    }

    pub fn message(&self, cluster: &str) -> Message {
        let mut ends = Vec::new();
        if let Some(first) = self.revisions.first() {
            let status = gate::rollout_command("status", &first.rollout);
            let rollouts = list(self.revisions.iter().map(|it| &it.rollout), MOST_NAMED);
            ends.push(format!(" until it gets the newest revision of {rollouts} (see: {status})"));
        }
        ends.extend(self.until_open.then(|| " until it is open for changes".to_owned()));
        let cause = format!(
            "{cluster} may run a newer release than the restored hub would give it, so it keeps its \
             workloads and gets no changes and no further replicas{}",
            ends.join(" and")
        );
        let accept = command!("kubectl annotate cluster {} {}-", cluster, ANNOTATION);
        Message::from(cause).to("accept a rollback instead", accept)
    }
}

/// A marked cluster would keep its old copies, so its drain could never end.
pub fn drain_refusal(cluster: &ObjectMeta) -> Option<String> {
    let why = Ahead::of(cluster)?.message(&cluster.name);
    Some(format!("a drain cannot begin: {why}"))
}

/// Sets or removes the mark of a cluster. Returns when the gate has the result.
pub async fn write(hub: &Context, cluster: &str, mark: Option<&Ahead>) -> Result<(), Error> {
    if Ahead::stored(hub, cluster).as_ref() == mark {
        return Ok(());
    }
    let value = mark.map(|it| json!(it).to_string());
    let patch = json!({"metadata": {"annotations": {ANNOTATION: value}}});
    let written = hub.client.merge(&CLUSTER.resource(), "", cluster, None, &patch).await?;
    hub.revisions.reached(&written).await;
    Ok(())
}
