//! The price sheet, and the price of each node, volume and load balancer.
//!
//! A sheet never falls back to OpenCost's defaults, since it may have another currency.

mod read;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use kogge_model::{Error, Selector, well_known};

use crate::{
    fields::GIB,
    inventory::{Node, Volume},
    money::{Rate, divide},
};

/// OpenCost's `configs/default.json`, and its price of one forwarding rule on Google Cloud.
const DEFAULTS: &str = "{cpu: 0.031611, memory: 0.004237, gpu: 0.95, spotCPU: 0.006655, \
    spotMemory: 0.000892, storage: 0.00005479452, loadBalancer: 0.025}";

/// The default prices of a core, a GiB and a GPU for a month.
const DEFAULT_RATIO: [Rate; 3] = [23_076_030_000, 3_093_010_000, 693_500_000_000];

const SPOT_LABELS: [(&str, &str); 5] = [
    ("karpenter.sh/capacity-type", "spot"),
    ("eks.amazonaws.com/capacityType", "SPOT"),
    ("cloud.google.com/gke-spot", "true"),
    ("cloud.google.com/gke-preemptible", "true"),
    ("kubernetes.azure.com/scalesetpriority", "spot"),
];

#[derive(Clone, Debug)]
pub struct Sheet {
    /// The file or the ConfigMap. `None` stands for OpenCost's defaults.
    pub(crate) source: Option<String>,
    pub(crate) currency: String,
    pub(crate) clusters: BTreeMap<String, Prices>,
    /// Sentences for each report with these prices.
    pub warnings: Vec<String>,
    fleet: Prices,
    spot_label: Option<(String, String)>,
}

/// The prices of the fleet or of one cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Prices {
    /// The prices of a core and of a GiB.
    units: Option<[Rate; 2]>,
    spot_units: Option<[Rate; 2]>,
    gpu: Option<Rate>,
    spot_gpu: Option<Rate>,
    nodes: Vec<NodeEntry>,
    storage: Option<Rate>,
    storage_classes: BTreeMap<String, Rate>,
    load_balancer: Option<Rate>,
    control_plane: Option<Rate>,
}

#[derive(Clone, Debug)]
struct NodeEntry {
    field: String,
    selector: Selector,
    spot: Option<bool>,
    price: NodePrice,
    gpu: Option<Rate>,
}

#[derive(Clone, Copy, Debug)]
enum NodePrice {
    Whole(Rate),
    Units([Rate; 2]),
}

impl Default for Sheet {
    fn default() -> Self {
        let sheet = Self::read(DEFAULTS.as_bytes(), "").expect("a valid constant");
        Self { source: None, ..sheet }
    }
}

impl Sheet {
    /// Returns the first price that `find` finds for the cluster, or else for the fleet.
    fn find<'a, T>(&'a self, cluster: &str, find: impl Fn(&'a Prices) -> Option<T>) -> Option<T> {
        self.clusters.get(cluster).and_then(&find).or_else(|| find(&self.fleet))
    }

    fn is_spot(&self, node: &Node) -> bool {
        let own = self.spot_label.iter().map(|(label, value)| (label.as_str(), value.as_str()));
        own.chain(SPOT_LABELS)
            .any(|(key, value)| node.labels.get(key).is_some_and(|it| it == value))
    }

    /// Returns the cost of all CPUs, all memory and all GPUs of a node.
    pub(crate) fn node(&self, cluster: &str, node: &Node) -> Result<[Rate; 3], Error> {
        let spot = self.is_spot(node);
        let found = self.find(cluster, |prices| {
            let applies = |entry: &&NodeEntry| {
                entry.spot.is_none_or(|it| it == spot) && entry.selector.matches(&node.labels)
            };
            let entry = prices.nodes.iter().find(applies);
            let units = prices.spot_units.filter(|_| spot).or(prices.units).map(NodePrice::Units);
            entry.map(|it| it.price).or(units).map(|it| (it, entry))
        });
        let (price, entry) = found.ok_or_else(|| unpriced(cluster, node))?;
        let own_gpu = entry.and_then(|it| it.gpu);
        let gpu = || self.find(cluster, |it| it.spot_gpu.filter(|_| spot).or(it.gpu));
        let name = || format!("node {} of cluster {cluster}", node.name);
        match price {
            NodePrice::Units([cpu, memory]) => {
                let gpu = own_gpu.or_else(gpu).or((node.gpu_cards == 0).then_some(0));
                let missing =
                    || Error::new("gpu", format!("it is not set, but {} has GPUs", name()));
                Ok(at_units(node, [cpu, memory, gpu.ok_or_else(missing)?]))
            }
            NodePrice::Whole(price) => {
                let ratio = self.ratio(cluster);
                // Without cpu and memory, the sheet's gpu cannot be part of a ratio.
                let known = own_gpu.or_else(|| gpu().filter(|_| ratio.is_none()));
                split(node, price, ratio.unwrap_or(DEFAULT_RATIO), known).ok_or_else(|| {
                    let entry = entry.filter(|it| it.gpu.is_some());
                    let field = entry.map_or("gpu".to_owned(), |it| format!("{}.gpu", it.field));
                    Error::new(field, format!("the GPUs of {} cost more than the node", name()))
                })
            }
        }
    }

    /// Returns the sheet's prices of units. A node's price is split in their ratio.
    fn ratio(&self, cluster: &str) -> Option<[Rate; 3]> {
        let [cpu, memory] = self.find(cluster, |it| it.units).filter(|it| *it != [0, 0])?;
        let [default_cpu, default_memory, default_gpu] = DEFAULT_RATIO;
        let scaled = (cpu + memory) * default_gpu / (default_cpu + default_memory);
        Some([cpu, memory, self.find(cluster, |it| it.gpu).unwrap_or(scaled)])
    }

    pub(crate) fn volume(&self, cluster: &str, volume: &Volume) -> Result<Rate, Error> {
        let Volume { name, class, bytes, .. } = volume;
        let price = self.find(cluster, |it| it.storage_classes.get(class).copied().or(it.storage));
        price.map(|it| per_unit(it, *bytes, GIB)).ok_or_else(|| {
            let reason = format!(
                "it is not set, and storageClasses has no class {class:?} for volume {name} of \
                 cluster {cluster}"
            );
            Error::new("storage", reason)
        })
    }

    pub(crate) fn load_balancer(&self, cluster: &str) -> Result<Rate, Error> {
        self.find(cluster, |it| it.load_balancer).ok_or_else(|| {
            Error::new("loadBalancer", format!("it is not set, but cluster {cluster} has one"))
        })
    }

    pub(crate) fn control_plane(&self, cluster: &str) -> Rate {
        self.find(cluster, |it| it.control_plane).unwrap_or(0)
    }
}

fn unpriced(cluster: &str, node: &Node) -> Error {
    let kind = node.labels.get(well_known::INSTANCE_TYPE_LABEL);
    let kind = kind.map_or("no instance type".to_owned(), |it| format!("instance type {it:?}"));
    let reason = format!(
        "no entry matches node {} of cluster {cluster}, which has {kind}; add an entry, or set cpu \
         and memory",
        node.name
    );
    Error::new("nodes", reason)
}

/// Multiplies in two steps, since a price times a number of bytes can exceed 128 bits.
fn per_unit(price: Rate, amount: u64, unit: u64) -> Rate {
    price * Rate::from(amount / unit) + price * Rate::from(amount % unit) / Rate::from(unit)
}

fn at_units(node: &Node, [cpu, memory, gpu]: [Rate; 3]) -> [Rate; 3] {
    let [milli_cpu, bytes, _] = node.capacity;
    [per_unit(cpu, milli_cpu, 1000), per_unit(memory, bytes, GIB), gpu * Rate::from(node.gpu_cards)]
}

/// Splits a node's price as in appendix A of OpenCost's specification. A known price of a GPU is
/// subtracted first. Returns `None` if that leaves less than nothing.
fn split(node: &Node, price: Rate, ratio: [Rate; 3], gpu: Option<Rate>) -> Option<[Rate; 3]> {
    let mut weights = at_units(node, ratio);
    let gpus = gpu.unwrap_or(0) * Rate::from(node.gpu_cards);
    if gpu.is_some() {
        weights[2] = 0;
    }
    // A node that reports no capacity still has its price.
    if weights == [0; 3] {
        weights[0] = 1;
    }
    let shares = divide(price.checked_sub(gpus)?, &weights);
    Some([shares[0], shares[1], shares[2] + gpus])
}
