//! The stream of one cluster's agent, and the messages in it that are no works.

use std::{collections::BTreeMap, future::ready, sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::BoxStream};
use kogge_agent::link::Desired;
use kogge_api::fleet::AgentTimes;
use kogge_model::ObjectKey;
use kogge_sync::{
    gate::{self, Change, Standing, Wait},
    live::Watchlist,
};
use serde_json::Value;
use tokio::time::sleep;

use super::{
    Works,
    cluster::{ClusterWorks, Completeness},
};

/// The time after which the agent of a cluster that gets nothing opens a new stream.
const NEXT_QUESTION: Duration = Duration::from_secs(5);

impl Works {
    /// The stream for one cluster's agent: the whole set, then its changes. Without a pass of the gate
    /// it is silent, and ends when the agent should ask again.
    pub fn listen(&self, standing: &Standing) -> BoxStream<'static, Desired> {
        let (first, changes) = self.open(standing);
        futures::stream::iter(first).chain(changes).boxed()
    }

    /// The two parts of [`Works::listen`]. The works have the versions that the gate has let through.
    pub fn open(&self, standing: &Standing) -> (Vec<Desired>, BoxStream<'static, Desired>) {
        let mut inner = self.lock();
        // For the agents, a recovery ends only when the hub has rendered all works again.
        let is_recovering = standing.is_recovering || inner.is_paused;
        let standing = Standing { is_recovering, ..standing.clone() };
        let answer = gate::decide(&standing, Change::Repair);
        if let Err(Wait::ReadOnly(_)) = answer {
            return self.open_read_only(inner.clusters.entry(standing.cluster).or_default());
        }
        let Ok(pass) = answer else {
            let silent = if inner.is_paused {
                inner.paused_streams.open()
            } else {
                futures::stream::pending().take_until(sleep(NEXT_QUESTION)).boxed()
            };
            return (Vec::new(), silent);
        };
        let works = inner.clusters.entry(pass.cluster().to_owned()).or_default();
        let mut first = vec![Desired::Begin { hub: self.store_id.clone() }];
        first.extend(works.times.clone().map(Desired::Times));
        first.extend(works.messages());
        let lists = works.watchlists.clone().into_iter();
        first.extend(lists.map(|(owner, list)| Desired::Watch { owner, list: Some(list) }));
        first.extend(works.sharing().map(Desired::Sharing));
        let released = std::mem::take(&mut works.released).into_iter();
        first.extend(released.map(|key| Desired::Release { key, asked: true }));
        // Before that, an empty list does not mean that there are no autoscalers.
        if works.completeness == Completeness::Complete {
            first.push(Desired::Autoscalers(works.autoscalers.clone()));
            first.push(Desired::Complete);
        }
        (first, works.listeners.open())
    }

    /// A read-only cluster gets only its autoscalers.
    fn open_read_only(
        &self,
        works: &mut ClusterWorks,
    ) -> (Vec<Desired>, BoxStream<'static, Desired>) {
        let hub = self.store_id.clone();
        let message = move |autoscalers| Desired::ReadOnly { hub: hub.clone(), autoscalers };
        // A hub that starts has none yet, and the agent would drop the savings that it has summed up.
        let first = message(Some(works.autoscalers.clone()).filter(|it| !it.is_empty()));
        let changes = works.listeners.open().filter_map(move |desired| {
            ready(if let Desired::Autoscalers(all) = desired {
                Some(message(Some(all)))
            } else {
                None
            })
        });
        (vec![first], changes.boxed())
    }

    /// Makes the agent of a cluster open a new stream, since the gate has another answer for it.
    pub fn end_streams(&self, cluster: &str) {
        if let Some(works) = self.lock().clusters.get_mut(cluster) {
            // An agent of 0.4 cannot read the stream of a read-only cluster, and would go on scaling.
            works.notify(&Desired::Autoscalers(BTreeMap::new()));
            works.listeners.close();
        }
    }

    /// Replaces the autoscalers that cover a cluster.
    pub fn set_autoscalers(&self, cluster: &str, autoscalers: BTreeMap<String, Value>) {
        let mut inner = self.lock();
        let works = inner.clusters.entry(cluster.to_owned()).or_default();
        if works.autoscalers != autoscalers {
            works.autoscalers.clone_from(&autoscalers);
            works.notify(&Desired::Autoscalers(autoscalers));
        }
    }

    /// Like [`Self::set_times`], unless the cluster has times. Call it before a stream opens.
    pub fn set_first_times(&self, cluster: &str, times: AgentTimes) {
        self.lock().clusters.entry(cluster.to_owned()).or_default().times.get_or_insert(times);
    }

    /// Replaces the freezes and windows of a cluster.
    pub fn set_times(&self, cluster: &str, times: AgentTimes) {
        let mut inner = self.lock();
        let works = inner.clusters.entry(cluster.to_owned()).or_default();
        if works.times.as_ref() != Some(&times) {
            works.times = Some(times.clone());
            works.notify(&Desired::Times(times));
        }
    }

    /// Replaces the objects of an instance whose health the agent reports. `None` ends that.
    pub fn set_watchlist(&self, cluster: &str, instance: &ObjectKey, list: Option<Watchlist>) {
        let mut inner = self.lock();
        let known = inner.clusters.get(cluster).and_then(|it| it.watchlists.get(instance));
        if known.map(AsRef::as_ref) == list.as_ref() {
            return;
        }
        let owner = instance.clone();
        let list = list.map(Arc::new);
        let works = inner.clusters.entry(cluster.to_owned()).or_default();
        works.watchlists.remove(instance);
        works.watchlists.extend(list.clone().map(|it| (owner.clone(), it)));
        works.notify(&Desired::Watch { owner, list });
    }

    pub fn approve_deletions(&self, cluster: &str) {
        if let Some(works) = self.lock().clusters.get_mut(cluster) {
            works.notify(&Desired::DeletionsApproved);
        }
    }
}
