//! The capacity that an administrator declares for a cluster whose agent cannot see how far it grows.

use kogge_api::nodes::FreeCapacity;
use kogge_model::{ResourceName, Resources};
use serde_json::{Map, Value};

/// The most pods of a cluster that Kubernetes supports.
const MOST_PODS: i64 = 150_000;

/// Reads the annotation [`CAPACITY`](kogge_model::well_known::CAPACITY). The error names the fault.
pub fn parse(text: &str) -> Result<Resources, String> {
    const FORM: &str = "must list cpu and memory, such as cpu=200,memory=800Gi";
    let mut list = Map::from_iter([("pods".to_owned(), MOST_PODS.into())]);
    for entry in text.split(',') {
        let (name, amount) = entry.split_once('=').ok_or(FORM)?;
        list.insert(name.trim().to_owned(), amount.trim().into());
    }
    let total = Resources::from_value(&Value::Object(list)).map_err(|it| it.to_string())?;
    let needed = [ResourceName::Cpu, ResourceName::Memory, ResourceName::Pods];
    if needed.iter().all(|it| total.get(it) > 0) { Ok(total) } else { Err(FORM.to_owned()) }
}

/// The nodes that the cluster may still get, as one large node.
pub fn growth(mut total: Resources, allocatable: &Resources) -> FreeCapacity {
    total.subtract(allocatable);
    total.raise_to(&Resources::default());
    FreeCapacity { free: total, nodes: 1, unpaid: true, price: None }
}
