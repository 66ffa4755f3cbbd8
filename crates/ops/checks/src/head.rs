//! The facts about an object that rules read without parsing it.

use std::net::IpAddr;

use kogge_model::{
    ObjectKey,
    json::{items, text},
    object::{group, is_deleting, is_ready, namespace},
};
use kogge_sync::fault::Container;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Head {
    pub key: ObjectKey,
    pub controller: Option<ObjectKey>,
    /// Whether the object is a ready pod that is not being deleted, and in which nothing has failed.
    pub is_calm: bool,
    /// The node of a pod.
    pub node: Option<String>,
    pub addresses: Vec<IpAddr>,
    pub node_addresses: Vec<IpAddr>,
}

impl Head {
    pub fn of(object: &Value) -> Self {
        let owners = items(&object["metadata"]["ownerReferences"]);
        let controller = owners.iter().find(|it| it["controller"] == true);
        let controller = controller.map(|it| referenced(namespace(object), it));
        let head = Self { key: ObjectKey::of(object), controller, ..Self::default() };
        if head.key.kind != "Pod" {
            return head;
        }
        Self {
            is_calm: is_calm(object),
            node: object["spec"]["nodeName"].as_str().map(str::to_owned),
            addresses: addresses(&object["status"], "podIP", "podIPs"),
            node_addresses: addresses(&object["status"], "hostIP", "hostIPs"),
            ..head
        }
    }
}

/// Returns the key in a reference to an object of this namespace.
pub(crate) fn referenced(namespace: &str, reference: &Value) -> ObjectKey {
    ObjectKey::new(group(reference), text(&reference["kind"]), namespace, text(&reference["name"]))
}

fn is_calm(pod: &Value) -> bool {
    let mut exits = Container::all(pod).map(Container::last_exit);
    pod["status"]["phase"] == "Running"
        && is_ready(pod)
        && !is_deleting(pod)
        && exits.all(|it| it.is_null() || it["reason"] == "Completed")
}

/// Returns the addresses in a field, and in the list for both IP families.
fn addresses(status: &Value, field: &str, list: &str) -> Vec<IpAddr> {
    let all = items(&status[list]).iter().map(|it| &it["ip"]).chain([&status[field]]);
    let mut all: Vec<IpAddr> = all.filter_map(|it| text(it).parse().ok()).collect();
    all.dedup();
    all
}
