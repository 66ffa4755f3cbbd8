//! Answers whether a cluster, or a namespace on it, counts. Pure.
//!
//! The gate guards the writes to a cluster. This answer guards the trust in it: its share of replicas,
//! its addresses in DNS, its exports, its checks, and its pods in a tenant's view. The facts are
//! private, so that no feature composes an answer of its own.

use std::collections::BTreeSet;

use kogge_api::{fleet, hub_annotations::ADOPTED};

use crate::reserved::{self, Reserved, is_system};

/// The facts of one cluster. The default excludes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trust {
    is_unaccepted: bool,
    access: Access,
    /// The namespaces that are reserved on this cluster alone.
    reserved: BTreeSet<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Access {
    #[default]
    Managed,
    /// The cluster has taken kogge's rights back, and still has objects of the fleet.
    Revoked,
    ReadOnly,
}

impl Trust {
    pub fn of(cluster: &fleet::Cluster) -> Self {
        let annotations = &cluster.metadata.annotations;
        let access = match fleet::read_only(cluster) {
            None => Access::Managed,
            Some(_) if cluster.spec.is_read_only() => Access::ReadOnly,
            Some(_) => Access::Revoked,
        };
        Self {
            access,
            is_unaccepted: annotations.contains_key(ADOPTED),
            reserved: reserved::on_cluster(annotations),
        }
    }

    pub fn is_accepted(&self) -> bool {
        !self.is_unaccepted && self.may_write()
    }

    pub fn may_write(&self) -> bool {
        self.access == Access::Managed
    }

    /// Whether the hub only shows the cluster. It then has nothing of the fleet, and is no part of
    /// a stage, a cluster set or a majority.
    pub fn is_only_shown(&self) -> bool {
        self.access == Access::ReadOnly
    }

    #[must_use]
    pub fn reserving(mut self, namespace: &str) -> Self {
        self.reserved.insert(namespace.to_owned());
        self
    }

    /// The facts for the objects of a ClusterPropagationPolicy, which no reservation keeps out.
    #[must_use]
    pub fn without_reservations(&self) -> Self {
        Self { reserved: BTreeSet::new(), ..*self }
    }
}

/// The origin of a wish to use a cluster.
#[derive(Clone, Copy, Debug)]
pub enum Requester<'a> {
    /// A cluster-wide policy or rollout.
    Fleet,
    /// An object in this namespace of the hub, which a policy may place.
    Placed(&'a str),
    /// A user or a rollout with rights in this namespace of the hub.
    Namespace(&'a str),
    /// An object that a cluster has in this namespace, and that the hub has not placed.
    Cluster(&'a str),
}

/// The reason why a cluster does not count. The first one that applies answers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exclusion {
    /// Only cluster-wide policies use this namespace there.
    Reserved(String),
    /// The TenantPolicy of this name does not allow the cluster.
    Forbidden(String),
    /// Its labels and addresses are only the claims of its agent.
    NotAccepted,
    /// kogge may not write to the cluster.
    ReadOnly,
}

impl Exclusion {
    pub fn describe(&self, cluster: &str) -> String {
        match self {
            Self::Reserved(namespace) => format!("namespace {namespace} is reserved on {cluster}"),
            Self::Forbidden(policy) => {
                format!("TenantPolicy {policy} does not allow cluster {cluster}")
            }
            Self::NotAccepted => format!("nobody has accepted cluster {cluster}"),
            Self::ReadOnly => format!("cluster {cluster} is read-only"),
        }
    }
}

/// The proof that a cluster is accepted. The hub gives out its names and exports only for one.
#[derive(Clone, Copy, Debug)]
pub struct Accepted<'a>(pub(crate) &'a str);

impl Accepted<'_> {
    pub fn name(&self) -> &str {
        self.0
    }
}

impl Trust {
    /// `None` if the cluster counts for the requester. `forbidden_by` is a TenantPolicy of the requester
    /// that does not allow the cluster.
    pub fn exclusion(
        &self,
        requester: Requester<'_>,
        fleet: &Reserved,
        forbidden_by: Option<&str>,
    ) -> Option<Exclusion> {
        let here = |namespace: &str| self.reserved.contains(namespace);
        let reserved = match requester {
            Requester::Fleet => None,
            Requester::Placed(it) => here(it).then_some(it),
            Requester::Namespace(it) => (here(it) || fleet.has(it)).then_some(it),
            Requester::Cluster(it) => (here(it) || fleet.has(it) || is_system(it)).then_some(it),
        };
        if let Some(namespace) = reserved {
            return Some(Exclusion::Reserved(namespace.to_owned()));
        }
        if let Some(policy) = forbidden_by {
            return Some(Exclusion::Forbidden(policy.to_owned()));
        }
        if self.is_unaccepted {
            return Some(Exclusion::NotAccepted);
        }
        (!self.may_write()).then_some(Exclusion::ReadOnly)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn less_trusted_requester_is_kept_out_of_more_namespaces() {
        let trust = Trust::default().reserving("vault");
        let fleet = Reserved::new(vec!["velero".to_owned()]);
        let all = ["shop", "vault", "velero", "kube-system", "kogge-system"];
        let closed = |requester: fn(&'static str) -> Requester<'static>| {
            all.map(|it| trust.exclusion(requester(it), &fleet, None).is_some())
        };
        assert_eq!(closed(|_| Requester::Fleet), [false; 5]);
        assert_eq!(closed(Requester::Placed), [false, true, false, false, false]);
        assert_eq!(closed(Requester::Namespace), [false, true, true, false, false]);
        assert_eq!(closed(Requester::Cluster), [false, true, true, true, true]);
    }

    #[test]
    fn adopted_cluster_counts_for_nobody() {
        let mut cluster = fleet::Cluster::named("eu");
        cluster.metadata.annotations.insert(ADOPTED.to_owned(), "today".to_owned());
        let trust = Trust::of(&cluster);
        let answer =
            trust.without_reservations().exclusion(Requester::Fleet, &Reserved::default(), None);
        assert_eq!(answer, Some(Exclusion::NotAccepted));
    }
}
