//! The free capacity of the clusters, while moved replicas take it.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::nodes::{FreeCapacity, decimal};
use kogge_model::Resources;
use kogge_plan::Purchase;
use kogge_state::reports::Reports;

type Free = Arc<Vec<FreeCapacity>>;

#[derive(Clone)]
pub(super) struct Capacity {
    reported: Arc<BTreeMap<String, Free>>,
    /// The clusters that have got replicas.
    changed: BTreeMap<String, Free>,
}

impl Capacity {
    pub fn new<'a>(
        reports: &Reports,
        clusters: impl Iterator<Item = &'a String>,
        now: Timestamp,
    ) -> Self {
        let reported =
            clusters.filter_map(|it| Some((it.clone(), reports.free_capacity(it, now)?)));
        Self { reported: Arc::new(reported.collect()), changed: BTreeMap::new() }
    }

    /// `None` if the cluster has not reported it.
    pub fn free(&self, cluster: &str) -> Option<Free> {
        self.changed.get(cluster).or_else(|| self.reported.get(cluster)).cloned()
    }

    /// Adds pods with the requests `one`. Returns the number of those that find no node.
    pub fn occupy(&mut self, cluster: &str, one: &Resources, pods: u32) -> Option<u32> {
        let mut free =
            self.changed.remove(cluster).or_else(|| self.reported.get(cluster).cloned())?;
        let fitting = FreeCapacity::count(free.iter(), one);
        FreeCapacity::occupy(Arc::make_mut(&mut free), one, pods);
        self.changed.insert(cluster.to_owned(), free);
        Some(pods.saturating_sub(fitting))
    }

    /// The unpaid nodes that have got pods. Each of them has less capacity than it had.
    pub fn purchases(&self) -> Vec<Purchase> {
        let purchase = |(cluster, now): (&String, &Free)| {
            let mut nodes = 0;
            let mut price = Some(0);
            for offer in self.reported.get(cluster)?.iter().filter(|it| it.unpaid) {
                let is_same = |it: &&FreeCapacity| {
                    it.unpaid && (&it.free, it.price) == (&offer.free, offer.price)
                };
                let bought =
                    offer.nodes.saturating_sub(now.iter().find(is_same).map_or(0, |it| it.nodes));
                if bought > 0 {
                    nodes += bought;
                    price =
                        price.zip(offer.price).map(|(sum, each)| sum + each * u64::from(bought));
                }
            }
            (nodes > 0).then(|| Purchase {
                cluster: cluster.clone(),
                nodes,
                hourly_price: price.map(decimal),
            })
        };
        self.changed.iter().filter_map(purchase).collect()
    }
}
