//! Keeps workloads in place whose policy got a constraint without `spreadByField` in an earlier
//! release.
//!
//! That release could not write such a constraint into a binding. It would now count as a change
//! of the placement. Once the binding has it, it waits like the other rules in `rebalance`.

use std::collections::BTreeMap;

use kogge_api::{
    ObjectMeta,
    kind::BINDING,
    policy::{ActivationPreference, PropagationPolicy},
};
use kogge_client::{Client, Error};
use kogge_engine::upgrades::{is_done, list, mark_done};
use kogge_model::{
    ObjectKey,
    object::{name, namespace},
};
use kogge_state::{policies, writes::ignore_not_found};
use serde::Deserialize as _;
use serde_json::{Value, json};

const DONE: &str = "kogge.dev/spread-recorded";

/// Must run before the controller starts.
pub async fn record_spread(client: &Client) -> Result<(), Error> {
    if is_done(client, DONE).await? {
        return Ok(());
    }
    let mut patches = BTreeMap::new();
    for kind in ["PropagationPolicy", "ClusterPropagationPolicy"] {
        let resource = client.resource("policy.karmada.io/v1alpha1", kind).await?;
        for it in list(client, &resource).await? {
            let key = ObjectKey::new(policies::GROUP, kind, namespace(&it), name(&it));
            patches.extend(binding_patch(&it).map(|patch| (key, patch)));
        }
    }
    for kind in ["ResourceBinding", "ClusterResourceBinding"] {
        let resource = client.resource(&BINDING.api_version(), kind).await?;
        for it in list(client, &resource).await? {
            let policy = ObjectMeta::deserialize(&it["metadata"])
                .ok()
                .and_then(|it| kogge_api::work::policy_key(&it));
            let Some(patch) = policy.and_then(|key| patches.get(&key)) else { continue };
            ignore_not_found(
                client.merge(&resource, namespace(&it), name(&it), None, patch).await,
            )?;
        }
    }
    mark_done(client, DONE).await
}

/// The bindings of a lazy policy keep their own placement until their templates change.
fn binding_patch(policy: &Value) -> Option<Value> {
    let spec = kogge_api::read::<PropagationPolicy>(policy).ok()?.spec;
    let lacks_field =
        spec.placement.spread_constraints.iter().any(|it| it.spread_by_field.is_empty());
    let is_lazy = spec.activation_preference == Some(ActivationPreference::Lazy);
    // The type would add the fields that the author has left out.
    let all = &policy["spec"]["placement"]["spreadConstraints"];
    (lacks_field && !is_lazy).then(|| json!({"spec": {"placement": {"spreadConstraints": all}}}))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_spread_without_a_field_is_copied_to_bindings() {
        let by = |key: &str| json!({"spec": {"placement": {"spreadConstraints": [{key: "zone"}]}}});
        assert_eq!(binding_patch(&by("spreadByLabel")), Some(by("spreadByLabel")));
        let bounded = json!({"spec": {"placement": {"spreadConstraints": [{"maxGroups": 2}]}}});
        assert!(binding_patch(&bounded).is_some());
        assert_eq!(binding_patch(&by("spreadByField")), None);
    }
}
