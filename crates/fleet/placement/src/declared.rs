//! The capacity that an administrator declares for a cluster whose agent cannot see how far it grows.

use kogge_api::nodes::FreeCapacity;
use kogge_model::{ResourceName, Resources};
use serde_json::{Map, Value};

/// The most pods of a cluster that Kubernetes supports.
const MOST_PODS: i64 = 150_000;

/// Reads the annotation [`CAPACITY`](kogge_model::well_known::CAPACITY). The error names the fault.
pub fn parse(text: &str) -> Result<Resources, String> {
    const FORM: &str = "must list cpu and memory, such as cpu=200,memory=800Gi";
    let mut list = Map::new();
    for entry in text.split(',') {
        let (name, amount) = entry.split_once('=').ok_or(FORM)?;
        let name = name.trim();
        let is_extended = name.contains('/') || name.starts_with("hugepages-");
        if matches!(ResourceName::of(name), ResourceName::Other(_)) && !is_extended {
            return Err(format!(
                "{name:?} is no resource of a node; a GPU is for example nvidia.com/gpu"
            ));
        }
        if list.insert(name.to_owned(), amount.trim().into()).is_some() {
            return Err(format!("{name} is listed twice"));
        }
    }
    if !list.contains_key("cpu") || !list.contains_key("memory") {
        return Err(FORM.to_owned());
    }
    list.entry("pods").or_insert(MOST_PODS.into());
    let total = Resources::from_value(&Value::Object(list.clone())).map_err(|it| it.to_string())?;
    match list.keys().find(|name| total.get(&ResourceName::of(name)) <= 0) {
        Some(name) => Err(format!("{name} must be more than 0")),
        None => Ok(total),
    }
}

/// The nodes that the cluster may still get, as one large node.
pub fn growth(mut total: Resources, allocatable: &Resources) -> FreeCapacity {
    total.subtract(allocatable);
    total.raise_to(&Resources::default());
    FreeCapacity { free: total, nodes: 1, unpaid: true, price: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_the_entry_and_its_fault() {
        for (more, fault) in [
            ("gpus=4", "\"gpus\" is no resource"),
            ("nvidia.com/gpu=-4", "nvidia.com/gpu must be more than 0"),
            ("pods=0", "pods must be more than 0"),
            ("cpu=2", "cpu is listed twice"),
            ("", "must list cpu and memory"),
        ] {
            let error = parse(&format!("cpu=1,memory=1Gi,{more}")).unwrap_err();
            assert!(error.contains(fault), "{error}");
        }
        assert_eq!(parse("cpu=8, memory=1Gi, nvidia.com/gpu=4").unwrap().milli_cpu(), 8_000);
    }
}
