//! Finds imported EndpointSlices that the hub would never update. Pure.
//!
//! The sandbox reads no cluster, so it has no works for slices.

use kogge_api::{
    read,
    services::{EXPORT, GROUP},
    work::ResourceBinding,
};
use kogge_model::{ObjectKey, object, well_known::SERVICE_NAME_LABEL};
use serde_json::Value;

use super::marks;
use crate::adopt::{Objects, copy::Item};

const RISK: &str = "no policy places a ServiceExport on its source cluster, so its endpoints \
                    would get no more changes";

/// Returns a risk for each such slice that Karmada has `sent` to a cluster.
pub fn risks(cluster: &str, sent: &Objects, items: &[Item]) -> Vec<String> {
    let slices = sent.iter().filter(|(_, object)| marks::is_imported_slice(object));
    let frozen = slices.filter(|(_, slice)| !is_exported(slice, items));
    frozen.map(|(key, _)| format!("{key} on {cluster}: {RISK}")).collect()
}

fn is_exported(slice: &Value, items: &[Item]) -> bool {
    let service = object::label(slice, SERVICE_NAME_LABEL);
    let name = service.and_then(|it| it.strip_prefix("derived-")).unwrap_or_default();
    let export = ObjectKey::new(GROUP, EXPORT, object::namespace(slice), name);
    let binding = items.iter().find(|it| it.key == export).and_then(|it| it.binding.as_ref());
    // A binding that cannot be read proves no export, so the plan lists the risk.
    let binding = binding.and_then(|it| read::<ResourceBinding>(it).ok()).unwrap_or_default();
    let is_source = |name: &str| object::name(slice).starts_with(&format!("imported-{name}-"));
    binding.spec.clusters.iter().any(|it| is_source(&it.name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn slice_without_a_placed_export_is_a_risk() {
        let (label, manager) = kogge_agent::IMPORTED_SLICE_LABEL;
        let labels = json!({label: manager, "kubernetes.io/service-name": "derived-web"});
        let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {"namespace": "shop", "name": "imported-eu-web-x1", "labels": labels}});
        let sent = Objects::from([(ObjectKey::of(&slice), slice)]);
        for (name, cluster, want) in [("web", "eu", 0), ("web", "asia", 1), ("db", "eu", 1)] {
            let export = json!({"apiVersion": "multicluster.x-k8s.io/v1alpha1", "kind": EXPORT,
                "metadata": {"namespace": "shop", "name": name}});
            let mut item = Item::new(&export, None);
            item.binding = Some(json!({"spec": {"clusters": [{"name": cluster}]}}));
            assert_eq!(risks("us", &sent, &[item]).len(), want, "{name} on {cluster}");
        }
    }
}
