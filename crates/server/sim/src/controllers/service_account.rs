//! Creates the ServiceAccount `default` in every namespace.

use kogge_model::object;
use serde_json::json;

use super::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
};

pub(super) fn decide(cache: &Cache, key: &Key) -> Vec<Effect> {
    let name = "default".to_owned();
    let account = Key { kind: Kind::ServiceAccount, namespace: key.name.clone(), name };
    let alive = cache.get(key).is_some_and(|it| !object::is_deleting(it));
    if !alive || cache.get(&account).is_some() {
        return Vec::new();
    }
    vec![Effect::Create {
        kind: Kind::ServiceAccount,
        object: json!({"apiVersion": "v1", "kind": "ServiceAccount",
            "metadata": {"name": account.name, "namespace": account.namespace}}),
    }]
}
