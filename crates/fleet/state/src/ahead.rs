//! The mark of a cluster that is ahead of a restored hub.
//!
//! A backup has the revisions that stages ran at its time. A cluster that has got a newer one since
//! would be rolled back, and the hub cannot render the lost revision. So the namespaces and instances of
//! that rollout get nothing there, as during the recovery, until the rollout reaches the cluster again.
//! The mark is an annotation of the Cluster.

use std::collections::BTreeMap;

use kogge_api::{
    Message, ObjectMeta,
    fleet::{AgentTimes, Cluster},
    kind::CLUSTER,
};
use kogge_client::Error;
use kogge_model::{ObjectKey, command, text::list};
use kogge_sync::gate::{self, Held, Hold};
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
    /// The part that waits for that. `None` stands for the whole cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_until_open: Option<Held>,
}

/// The last revision of a restored rollout that is older than the hub's objects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OutdatedRevision {
    pub rollout: ObjectKey,
    pub number: u32,
    /// `None` stands for the whole cluster: an earlier release has written the mark, or the cluster's
    /// agent cannot hold single namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<Held>,
    /// The cluster's stage has a newer revision, which this parent has not given to its instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<ObjectKey>,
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

    /// The held part for each cause. `None` stands for the whole cluster.
    fn parts(&self) -> impl Iterator<Item = Option<&Held>> {
        let of_times = self.until_open.then_some(self.held_until_open.as_ref());
        self.revisions.iter().map(|it| it.held.as_ref()).chain(of_times)
    }

    /// All held parts together. `None` if the whole cluster is held.
    pub fn held(&self) -> Option<Held> {
        let mut all = Held::default();
        for part in self.parts() {
            all.namespaces.extend(part?.namespaces.iter().cloned());
            all.parents.extend(part?.parents.iter().cloned());
        }
        (!self.is_empty()).then_some(all)
    }

    /// `key` is that of a template or a parent.
    pub fn holds(&self, key: &ObjectKey) -> bool {
        self.is_empty() || self.parts().any(|part| part.is_none_or(|it| it.covers(key)))
    }

    /// The holds for the gate. The message of each names only its own cause.
    pub(crate) fn holds_for_gate(&self, cluster: &str) -> Vec<Hold> {
        let of_rollouts =
            self.revisions.iter().map(|it| Self { revisions: vec![it.clone()], ..Self::default() });
        let of_times = Self { revisions: Vec::new(), ..self.clone() };
        let hold = |part: Self| Some(Hold { held: part.held()?, message: part.message(cluster) });
        of_rollouts.chain([of_times]).filter_map(hold).collect()
    }

    pub fn message(&self, cluster: &str) -> Message {
        let mut ends = Vec::new();
        if let Some(first) = self.revisions.first() {
            let status = gate::rollout_command("status", &first.rollout);
            let rollouts = list(self.revisions.iter().map(|it| &it.rollout), MOST_NAMED);
            ends.push(format!(" until it gets the newest revision of {rollouts} (see: {status})"));
        }
        ends.extend(self.until_open.then(|| " until it is open for changes".to_owned()));
        let mut cause = format!(
            "{cluster} may run a newer release than the restored hub would give it, so it keeps its \
             workloads and gets no changes and no further replicas{}{}",
            self.held().map(|it| describe(&it)).unwrap_or_default(),
            ends.join(" and")
        );
        if let Some(parent) = self.revisions.iter().find_map(|it| it.blocked_by.as_ref()) {
            let why = command!("kogge why {}", parent);
            cause = format!("{cause}; {parent} has not passed that revision on (see: {why})");
        }
        let accept = command!("kubectl annotate cluster {} {}-", cluster, ANNOTATION);
        Message::from(cause).admin_to("accept a rollback instead", accept)
    }
}

fn describe(Held { namespaces, parents }: &Held) -> String {
    let name = |namespace: &String| match namespace.as_str() {
        "" => "objects without a namespace".to_owned(),
        name => format!("namespace {name}"),
    };
    let all = namespaces.iter().map(name).chain(parents.iter().map(ObjectKey::to_string));
    format!(" for {}", list(all, MOST_NAMED))
}

/// The times of a cluster for its agent, with the namespaces that the agent must hold.
pub fn agent_times(cluster: &Cluster) -> AgentTimes {
    let held = Ahead::of(&cluster.metadata).and_then(|it| it.held()).unwrap_or_default();
    AgentTimes::of(&cluster.spec.changes, &cluster.metadata).with_ahead(held.namespaces)
}

/// A held namespace would keep its old copies, so a drain could never end. A drain moves no instances.
pub fn drain_refusal(cluster: &ObjectMeta) -> Option<String> {
    let keeps_copies = |mark: &Ahead| mark.held().is_none_or(|held| !held.namespaces.is_empty());
    let mark = Ahead::of(cluster).filter(keeps_copies);
    Some(format!("a drain cannot begin: {}", mark?.message(&cluster.name)))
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
    // A stream may open before the controller of the windows has run.
    if let Some(stored) = stored_cluster(&hub.cache, cluster) {
        hub.works.set_times(cluster, agent_times(&stored));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_of_an_earlier_release_holds_the_whole_cluster() {
        let rollout = ObjectKey::new("kogge.dev", "StagedRollout", "shop", "shop");
        let mut stored =
            json!({"revisions": [{"rollout": rollout, "number": 3}], "untilOpen": false});
        let bank = ObjectKey::new("apps", "Deployment", "bank", "web");
        let holds = |mark: &serde_json::Value| Ahead::deserialize(mark).unwrap().holds(&bank);
        assert!(holds(&stored) && holds(&json!({})));
        stored["revisions"][0]["held"] = json!({"namespaces": ["shop"]});
        assert!(!holds(&stored));
    }
}
