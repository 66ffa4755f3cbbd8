//! The effect of clusters that die or are drained. Its JSON is output, so the names are stable.

use kogge_api::nodes::decimal;
use kogge_model::{ObjectKey, text::count};
use serde::{Deserialize, Serialize};

use crate::parts::{Move, Remark};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Loss {
    /// The terms that select the clusters, such as `region=eu`.
    pub subject: String,
    pub clusters: Vec<String>,
    pub is_drain: bool,
    /// The reason why nothing moves before an approval. The other fields show the time after it.
    pub held: Option<String>,
    /// The reason why no hub is left. Nothing moves then.
    pub hub_lost: Option<String>,
    /// The number of objects that move. A check of all losses leaves their list out.
    pub moved: usize,
    pub moves: Vec<Move>,
    /// The workloads that stay, or whose replicas find no capacity. The worst come first.
    pub stranded: Vec<Stranded>,
    /// The objects whose data stays on the clusters.
    pub data: Vec<Remark>,
    /// The names in DNS that point to the clusters, and their targets afterwards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<Remark>,
    pub purchases: Vec<Purchase>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Stranded {
    pub object: ObjectKey,
    pub impact: Impact,
    pub reason: String,
    /// For the workload of an instance, its cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance_on: Option<String>,
}

/// The state of a workload without the clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Impact {
    /// It runs nowhere.
    Down,
    /// It runs with fewer of its divided replicas.
    Reduced,
    /// Its owner has accepted one of these two.
    Accepted,
    /// Other clusters have whole copies.
    Covered,
}

impl Impact {
    pub fn is_harm(self) -> bool {
        self < Self::Accepted
    }
}

/// The nodes that the autoscaler of a cluster would add.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Purchase {
    pub cluster: String,
    pub nodes: u32,
    /// For all of them, as a decimal number. `None` if a node group has no price.
    pub hourly_price: Option<String>,
}

impl Loss {
    pub fn count(&self, impact: Impact) -> usize {
        self.stranded.iter().filter(|it| it.impact == impact).count()
    }

    /// Whether every workload keeps running, with all of its divided replicas.
    pub fn is_survived(&self) -> bool {
        !self.stranded.iter().any(|it| it.impact.is_harm())
    }

    /// Returns `2 nodes, 0.40 an hour`, or nothing.
    pub fn bought(&self) -> String {
        let prices = self
            .purchases
            .iter()
            .map(|it| it.hourly_price.as_deref().map(kogge_api::nodes::millionths));
        match self.purchases.iter().map(|it| it.nodes).sum() {
            0 => String::new(),
            nodes => cost(nodes, prices.sum::<Option<u64>>().map(decimal).as_deref()),
        }
    }

    /// The verdict in a few words.
    pub fn verdict(&self) -> &'static str {
        match self.stranded.first().map(|it| it.impact) {
            Some(Impact::Down) => "outage",
            Some(Impact::Reduced) => "fewer replicas",
            _ if self.held.is_some() => "needs an approval",
            _ if self.hub_lost.is_some() => "survives without a hub",
            _ => "survives",
        }
    }
}

impl Purchase {
    pub fn cost(&self) -> String {
        cost(self.nodes, self.hourly_price.as_deref())
    }
}

fn cost(nodes: u32, price: Option<&str>) -> String {
    let price = price.map_or_else(|| " without a price".to_owned(), |it| format!(", {it} an hour"));
    count(nodes, "node") + &price
}
