//! Chooses the clusters that get an instance of a Kustomization or a HelmRelease.
//!
//! An instance belongs to its cluster, so nothing divides or moves it. It stays on a cluster that is
//! tainted, silent or being drained, since the workloads there may need it.

use kogge_api::policy::PolicySpec;

use crate::{
    Cluster, Policy,
    filter::{matches, show, takes_new, untolerated},
    trust::Exclusion,
};

/// Whether a cluster gets an instance, or keeps the one that it has.
pub fn selects(policy: &Policy, cluster: &Cluster, has_it: bool) -> bool {
    let placement = &policy.spec.placement;
    let tolerations = &placement.cluster_tolerations;
    // An instance takes nothing from other clusters. On one that nobody has accepted it waits at the gate,
    // and is in place to take its objects over.
    let exclusion = cluster.exclusion(policy.namespace.as_deref());
    let is_open = !cluster.deleting
        && cluster.trust.may_write()
        && matches!(exclusion, None | Some(Exclusion::NotAccepted))
        && untolerated(&cluster.taints, tolerations).is_none()
        && takes_new(cluster, tolerations);
    names(policy, cluster) && !cluster.trust.is_only_shown() && (has_it || is_open)
}

/// Whether the policy's affinity matches a cluster.
pub fn names(policy: &Policy, cluster: &Cluster) -> bool {
    policy.spec.placement.cluster_affinity.as_ref().is_none_or(|it| matches(it, cluster))
}

/// The reason why a cluster of the policy gets its first instance only later.
pub fn obstacle(policy: &Policy, cluster: &Cluster) -> Option<String> {
    if !selects(policy, cluster, true) || cluster.deleting || cluster.forbidden_by.is_some() {
        return None;
    }
    if !cluster.trust.may_write() {
        return Some("is read-only".to_owned());
    }
    let tolerations = &policy.spec.placement.cluster_tolerations;
    let taint = untolerated(&cluster.taints, tolerations);
    let is_unready = !takes_new(cluster, tolerations);
    let unready = || is_unready.then(|| "is not ready".to_owned());
    taint.map(|it| format!("has the taint {}", show(it))).or_else(unready)
}

/// The fields in use that would choose other clusters or another time, and that instances lack.
pub fn unsupported(spec: &PolicySpec) -> Vec<&'static str> {
    let placement = &spec.placement;
    let fields = [
        ("spec.placement.clusterAffinities", !placement.cluster_affinities.is_empty()),
        ("spec.placement.spreadConstraints", !placement.spread_constraints.is_empty()),
        ("spec.placement.workloadAffinity", placement.workload_affinity.is_some()),
        ("spec.suspension", spec.suspension.is_some()),
        ("spec.activationPreference", spec.activation_preference.is_some()),
    ];
    fields.into_iter().filter(|(_, is_set)| *is_set).map(|(field, _)| field).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster::Taint;

    #[test]
    fn only_the_affinity_takes_an_instance_away() {
        let spec = json!({"placement": {"clusterAffinity": {"exclude": ["other"]}}});
        let namespace = Some("shop".to_owned());
        let spec = serde_json::from_value(spec).unwrap();
        let policy = Policy { namespace, name: "dns".into(), spec };
        let open = Cluster { name: "eu-1".into(), ready: true, ..Cluster::default() };
        let taint = Taint { key: "a".into(), effect: "NoExecute".into(), ..Taint::default() };
        let both = |cluster: &Cluster| [false, true].map(|it| selects(&policy, cluster, it));
        assert_eq!(both(&open), [true, true]);
        assert_eq!(both(&Cluster { name: "other".into(), ..open.clone() }), [false, false]);
        for closed in [
            Cluster { ready: false, ..open.clone() },
            Cluster { deleting: true, ..open.clone() },
            Cluster { taints: vec![taint], ..open.clone() },
            Cluster { trust: open.trust.clone().reserving("shop"), ..open.clone() },
        ] {
            assert_eq!(both(&closed), [false, true], "{closed:?}");
        }
    }
}
