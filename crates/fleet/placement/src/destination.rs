//! The cluster of an Application of Argo CD. Its destination takes the place of a policy.

use kogge_api::{
    argo::{Definition, Destination, IN_CLUSTER, is_same_server, only_cluster, runs_set},
    policy::{ClusterAffinity, PolicySpec},
};
use kogge_model::{object, well_known::KNOWN_AS};
use serde_json::Value;

use crate::{Cluster, Policy};

/// The names and URLs by which Argo CD has known a cluster.
pub fn aliases(cluster: &Cluster) -> impl Iterator<Item = &str> {
    cluster.annotations.get(KNOWN_AS).into_iter().flat_map(|it| it.split(',')).map(str::trim)
}

/// `None` if no cluster matches, or several do.
pub fn find<'a>(destination: &Destination, fleet: &'a [Cluster]) -> Option<&'a Cluster> {
    let given = [destination.cluster()];
    let given = if destination.is_in_cluster() { &IN_CLUSTER[..] } else { &given[..] };
    let is_given = |known: &str| given.iter().any(|it| is_same_server(known, it));
    // Each cluster has the URL of `in-cluster` for itself.
    let has_url = |it: &Cluster| !destination.is_in_cluster() && is_given(&it.endpoint);
    only_cluster(fleet, |it| aliases(it).any(is_given), |it| is_given(&it.name) || has_url(it))
}

/// Like [`find`]. For the Applications of a set from Git, `in-cluster` is the cluster of the set's writer.
pub fn find_from<'a>(
    stored_on: &str,
    destination: &Destination,
    fleet: &'a [Cluster],
) -> Option<&'a Cluster> {
    if destination.is_in_cluster() && !stored_on.is_empty() {
        return fleet.iter().find(|it| it.name == stored_on);
    }
    find(destination, fleet)
}

/// The policy of a parent. `stored` is the user's policy that selects it.
///
/// An Application for `in-cluster` follows a policy that has its name, as if each of the policy's
/// clusters had an Argo CD.
pub fn policy(parent: &Value, stored: Option<&Policy>, fleet: &[Cluster]) -> Option<Policy> {
    // An ApplicationSet runs once, on the hub.
    let Some(definition) = Definition::of(parent) else {
        return stored.filter(|_| !runs_set(parent)).cloned();
    };
    let destination = &definition.spec.destination;
    let has_name = |policy: &&Policy| {
        policy.spec.resource_selectors.iter().any(|it| it.name == object::name(parent))
    };
    let is_open = destination.is_in_cluster() || destination.cluster().is_empty();
    if let Some(stored) = stored.filter(has_name).filter(|_| is_open) {
        return Some(stored.clone());
    }
    // An affinity without names would select all clusters.
    let name = find_from(&definition.stored_on, destination, fleet).map(|it| it.name.clone());
    let affinity =
        ClusterAffinity { cluster_names: vec![name.unwrap_or_default()], ..Default::default() };
    let mut spec = PolicySpec::default();
    spec.placement.cluster_affinity = Some(affinity);
    // A stage may still run an earlier spec, whereas this field reaches an instance at once.
    spec.preserve_resources_on_deletion = Some(parent["spec"]["deletionPolicy"] == "Orphan");
    let namespace = Some(object::namespace(parent).to_owned());
    Some(Policy { namespace, name: object::name(parent).to_owned(), spec })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destination_is_an_alias_a_name_or_a_url_of_one_cluster() {
        let cluster = |name: &str, endpoint: &str, known_as: &str| Cluster {
            name: name.into(),
            endpoint: endpoint.into(),
            annotations: [(KNOWN_AS.to_owned(), known_as.to_owned())].into(),
            ..Cluster::default()
        };
        let fleet = [
            cluster("eu", "https://eu:443/", "in-cluster, twin"),
            cluster("us", "", "prod,twin"),
            cluster("prod", IN_CLUSTER[1], ""),
        ];
        for (given, want) in [
            ("us", Some("us")),
            ("prod", Some("us")),
            ("https://eu", Some("eu")),
            (IN_CLUSTER[1], Some("eu")),
            ("twin", None),
            ("", None),
        ] {
            let destination = Destination { name: given.into(), ..Destination::default() };
            assert_eq!(find(&destination, &fleet).map(|it| it.name.as_str()), want, "{given}");
        }
    }
}
