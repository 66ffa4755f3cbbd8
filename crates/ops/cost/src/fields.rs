//! Reads names and amounts from Kubernetes objects.

use kogge_model::{Resources, json, object, terminal::printable};
use serde_json::Value;

pub(crate) const GIB: u64 = 1 << 30;

/// Thousandths of a core, bytes of memory, and GPUs.
pub(crate) type Amounts = [u64; 3];

/// Larger numbers of millicores and GPUs count as this one, so that no sum of money overflows.
const MAX_COUNT: u64 = 1 << 32;

/// Returns a string of an object without the characters that control a terminal.
pub(crate) fn shown(value: &Value) -> String {
    printable(json::text(value))
}

pub(crate) fn key(object: &Value) -> (String, String) {
    (printable(object::namespace(object)), printable(object::name(object)))
}

/// Reads a resource list. API servers accept only valid ones.
pub(crate) fn amounts(list: &Value) -> Amounts {
    amounts_of(&Resources::from_value(list).unwrap_or_default())
}

pub(crate) fn amounts_of(resources: &Resources) -> Amounts {
    let positive = |it: i64| u64::try_from(it).unwrap_or(0);
    let count = |it: i64| positive(it).min(MAX_COUNT);
    let gpus = resources.iter().filter(|(name, _)| name.is_gpu()).map(|(_, amount)| amount);
    let gpus = gpus.fold(0, i64::saturating_add);
    [count(resources.milli_cpu()), positive(resources.memory()), count(gpus)]
}
